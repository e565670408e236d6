//! Frames: `length u32, kind u8, id u64, [deadline_ms u32 in requests], body`, all big-endian. The length counts what
//! follows it. Pure: bytes in, frames out.

use bytes::{Buf, BufMut, Bytes, BytesMut};

const LENGTH_BYTES: usize = 4;
const KIND_AND_ID_BYTES: usize = 9;
const DEADLINE_BYTES: usize = 4;
/// The size of the longest frame header, which is a request's.
pub(crate) const HEAD_MAX_BYTES: usize = LENGTH_BYTES + KIND_AND_ID_BYTES + DEADLINE_BYTES;

/// The type of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FrameKind {
    /// A request. The id identifies it, and `deadline_ms` is the time left.
    Request = 1,
    /// The response to the request with this id.
    Response = 2,
    /// The refusal of the request with this id.
    Refused = 3,
    /// The client is no longer waiting for the response.
    Cancel = 4,
    /// Requests a pong.
    Ping = 5,
    /// The response to a ping.
    Pong = 6,
    /// The sender is closing the connection; the id is the reason.
    Goodbye = 7,
    /// Opens an upload; the body is its header.
    Upload = 8,
    /// Requests a download; the body is its header.
    Download = 9,
    /// Precedes the chunks of a download.
    Header = 10,
    /// A piece of a stream.
    Chunk = 11,
    /// The stream is complete; the id is its length in bytes.
    End = 12,
    /// The accepting side has a new certificate, so the dialling side should open a new connection.
    Renew = 13,
}

impl FrameKind {
    fn from_code(code: u8) -> Option<Self> {
        let kinds = [
            Self::Request,
            Self::Response,
            Self::Refused,
            Self::Cancel,
            Self::Ping,
            Self::Pong,
            Self::Goodbye,
            Self::Upload,
            Self::Download,
            Self::Header,
            Self::Chunk,
            Self::End,
            Self::Renew,
        ];
        kinds.get(usize::from(code).checked_sub(1)?).copied()
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    pub(crate) kind: FrameKind,
    pub(crate) id: u64,
    /// Only used in requests; 0 otherwise.
    pub(crate) deadline_ms: u32,
    pub(crate) body: Bytes,
    /// Additional pieces of the body, in outgoing requests.
    pub(crate) more: Vec<Bytes>,
}

/// Why a frame could not be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FrameError {
    #[error("a frame of {length_bytes} bytes exceeds the limit of {limit_bytes}")]
    TooLong { length_bytes: usize, limit_bytes: usize },
    #[error("a frame of {length_bytes} bytes is too short for its kind")]
    TooShort { length_bytes: usize },
    #[error("unknown frame kind {code}")]
    UnknownKind { code: u8 },
}

impl Frame {
    pub(crate) fn new(kind: FrameKind, id: u64, body: Bytes) -> Self {
        Self { kind, id, deadline_ms: 0, body, more: Vec::new() }
    }

    pub(crate) fn bare(kind: FrameKind, id: u64) -> Self {
        Self::new(kind, id, Bytes::new())
    }

    /// The encoded size.
    pub(crate) fn wire_bytes(&self) -> usize {
        self.head_bytes() + self.body_bytes()
    }

    pub(crate) fn body_pieces(&self) -> impl Iterator<Item = &Bytes> {
        std::iter::once(&self.body).chain(&self.more)
    }

    fn body_bytes(&self) -> usize {
        self.body_pieces().map(Bytes::len).sum()
    }

    fn head_bytes(&self) -> usize {
        if self.kind == FrameKind::Request { HEAD_MAX_BYTES } else { HEAD_MAX_BYTES - DEADLINE_BYTES }
    }

    /// Appends everything except the body.
    pub(crate) fn put_head(&self, buffer: &mut BytesMut) {
        let length = self.head_bytes() - LENGTH_BYTES + self.body_bytes();
        // Bodies are limited to far less than 4 GiB before they get here, and the peer would refuse a longer one.
        buffer.put_u32(u32::try_from(length).unwrap_or(u32::MAX));
        buffer.put_u8(self.kind as u8);
        buffer.put_u64(self.id);
        if self.kind == FrameKind::Request {
            buffer.put_u32(self.deadline_ms);
        }
    }
}

/// Takes one frame from the front of `buffer`. An inner `Err(missing)` gives the number of bytes still needed.
pub(crate) fn decode(buffer: &mut BytesMut, body_max_bytes: usize) -> Result<Result<Frame, usize>, FrameError> {
    let Some(length) = buffer.first_chunk::<LENGTH_BYTES>() else {
        return Ok(Err(HEAD_MAX_BYTES - buffer.len()));
    };
    let length_bytes = u32::from_be_bytes(*length) as usize;
    let limit_bytes = KIND_AND_ID_BYTES + DEADLINE_BYTES + body_max_bytes;
    if length_bytes > limit_bytes {
        return Err(FrameError::TooLong { length_bytes, limit_bytes });
    }
    if length_bytes < KIND_AND_ID_BYTES {
        return Err(FrameError::TooShort { length_bytes });
    }
    let total = LENGTH_BYTES + length_bytes;
    if buffer.len() < total {
        return Ok(Err(total - buffer.len()));
    }
    let mut body = buffer.split_to(total).freeze();
    body.advance(LENGTH_BYTES);
    let code = body.get_u8();
    let kind = FrameKind::from_code(code).ok_or(FrameError::UnknownKind { code })?;
    let id = body.get_u64();
    let deadline_ms = match kind {
        FrameKind::Request if body.len() < DEADLINE_BYTES => return Err(FrameError::TooShort { length_bytes }),
        FrameKind::Request => body.get_u32(),
        _ => 0,
    };
    Ok(Ok(Frame { deadline_ms, ..Frame::new(kind, id, body) }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn encode(frame: &Frame) -> BytesMut {
        let mut buffer = BytesMut::new();
        frame.put_head(&mut buffer);
        buffer.extend_from_slice(&frame.body);
        buffer
    }

    fn frames() -> impl Strategy<Value = Frame> {
        (1u8..=12, any::<u64>(), any::<u32>(), proptest::collection::vec(any::<u8>(), 0..200)).prop_map(
            |(code, id, deadline_ms, body)| {
                let kind = FrameKind::from_code(code).expect("a known kind");
                let deadline_ms = if kind == FrameKind::Request { deadline_ms } else { 0 };
                Frame { deadline_ms, ..Frame::new(kind, id, body.into()) }
            },
        )
    }

    #[test]
    fn the_layout_of_version_1_is_stable() {
        let request = Frame { deadline_ms: 250, ..Frame::new(FrameKind::Request, 7, Bytes::from_static(b"ab")) };
        assert_eq!(&encode(&request)[..], b"\0\0\0\x0f\x01\0\0\0\0\0\0\0\x07\0\0\0\xfaab");
        let response = Frame::new(FrameKind::Response, 7, Bytes::from_static(b"ab"));
        assert_eq!(&encode(&response)[..], b"\0\0\0\x0b\x02\0\0\0\0\0\0\0\x07ab");
    }

    proptest! {
        #[test]
        fn frames_survive_a_round_trip(frames in proptest::collection::vec(frames(), 1..5)) {
            let mut buffer = BytesMut::new();
            for frame in &frames {
                let encoded = encode(frame);
                prop_assert_eq!(encoded.len(), frame.wire_bytes());
                buffer.extend_from_slice(&encoded);
            }
            for frame in &frames {
                let decoded = decode(&mut buffer, 200);
                prop_assert_eq!(decoded.unwrap().unwrap(), frame.clone());
            }
            prop_assert!(buffer.is_empty());
        }

        #[test]
        fn decoding_a_partial_frame_consumes_nothing_and_reports_the_missing_length(frame in frames(), cut in 0usize..220) {
            let whole = encode(&frame);
            let mut part = BytesMut::from(&whole[..cut % whole.len()]);
            let before = part.clone();
            let missing = decode(&mut part, 200).unwrap().unwrap_err();
            prop_assert!(missing > 0 && (before.len() < 4 || before.len() + missing == whole.len()));
            prop_assert_eq!(part, before);
        }

        #[test]
        fn random_bytes_never_cause_a_panic_or_exceed_the_limit(bytes in proptest::collection::vec(any::<u8>(), 0..400)) {
            let mut buffer = BytesMut::from(&bytes[..]);
            while let Ok(Ok(frame)) = decode(&mut buffer, 64) {
                prop_assert!(frame.body.len() <= 64 + DEADLINE_BYTES);
            }
        }

        #[test]
        fn an_oversized_length_is_refused_before_the_body_arrives(excess in 1u32..1_000_000) {
            let mut buffer = BytesMut::new();
            buffer.put_u32(64 + 13 + excess);
            let refused = decode(&mut buffer, 64);
            let is_too_long = matches!(refused, Err(FrameError::TooLong { .. }));
            prop_assert!(is_too_long);
        }
    }
}
