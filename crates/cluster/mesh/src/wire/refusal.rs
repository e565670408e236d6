//! The reasons for closing a connection deliberately. The reason is sent to the peer in a goodbye frame or, if the connection is stuck, in
//! the hello of the next connection.
//!
//! The body of a `Refused` frame is `class u8, code u16, text`. The class shows whether the request may have had an effect, which
//! determines whether it may be retried.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use serde::{Deserialize, Serialize};

/// Why one side ended a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum CutReason {
    /// The process is shutting down gracefully.
    #[error("the node is shutting down")]
    ShuttingDown,
    /// The peer did not read the data sent to it in time.
    #[error("too slow: it did not read the data in time")]
    SlowPeer,
    /// The peer was silent for too long.
    #[error("silent: nothing was received in time")]
    Silent,
    /// A frame exceeded the limit of the traffic class.
    #[error("it sent a frame that exceeds the lane's size limit")]
    FrameTooLong,
    /// A frame was malformed or unexpected.
    #[error("it sent a malformed frame")]
    Malformed,
    /// The peer kept sending requests beyond all limits.
    #[error("it kept sending requests beyond its limits")]
    Flood,
    /// The peer's certificate is no longer trusted, its release has become too old, or it was removed from the cluster.
    #[error("its certificate is no longer trusted, its release is too old, or the node was removed")]
    Distrusted,
    /// The peer opened a newer connection for the same traffic class.
    #[error("replaced by a newer connection")]
    Superseded,
    /// A reason from a newer version.
    #[error("for a reason that is unknown to this version")]
    Other,
}

impl CutReason {
    pub(crate) fn code(self) -> u64 {
        match self {
            Self::ShuttingDown => 1,
            Self::SlowPeer => 2,
            Self::Silent => 3,
            Self::FrameTooLong => 4,
            Self::Malformed => 5,
            Self::Flood => 6,
            Self::Distrusted => 7,
            Self::Superseded => 8,
            Self::Other => 0,
        }
    }

    pub(crate) fn from_code(code: u64) -> Self {
        match code {
            1 => Self::ShuttingDown,
            2 => Self::SlowPeer,
            3 => Self::Silent,
            4 => Self::FrameTooLong,
            5 => Self::Malformed,
            6 => Self::Flood,
            7 => Self::Distrusted,
            8 => Self::Superseded,
            _ => Self::Other,
        }
    }
}

/// Longer texts are truncated, since they are only for display.
const TEXT_MAX_BYTES: usize = 1024;

/// The class of a refusal: how far the request was processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RefusedClass {
    /// The handler refused the request.
    Application,
    /// The request was not processed.
    NotProcessed,
    /// Processing started but produced no response.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RefusedBody {
    pub(crate) class: RefusedClass,
    pub(crate) code: u16,
    pub(crate) text: String,
}

impl RefusedBody {
    pub(crate) fn new(class: RefusedClass, code: u16, text: impl Into<String>) -> Self {
        Self { class, code, text: text.into() }
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut buffer = BytesMut::with_capacity(3 + self.text.len().min(TEXT_MAX_BYTES));
        buffer.put_u8(match self.class {
            RefusedClass::Application => 0,
            RefusedClass::NotProcessed => 1,
            RefusedClass::Unknown => 2,
        });
        buffer.put_u16(self.code);
        buffer.put_slice(&self.text.as_bytes()[..self.text.floor_char_boundary(TEXT_MAX_BYTES)]);
        buffer.freeze()
    }

    /// Decodes leniently: anything unrecognised from a newer peer counts as an unknown outcome.
    pub(crate) fn decode(mut body: Bytes) -> Self {
        if body.len() < 3 {
            return Self::new(RefusedClass::Unknown, 0, "");
        }
        let class = match body.get_u8() {
            0 => RefusedClass::Application,
            1 => RefusedClass::NotProcessed,
            _ => RefusedClass::Unknown,
        };
        let code = body.get_u16();
        body.truncate(TEXT_MAX_BYTES);
        Self { class, code, text: String::from_utf8_lossy(&body).into_owned() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_survives_a_round_trip_and_its_text_is_bounded() {
        let refused = RefusedBody::new(RefusedClass::Application, 409, "exists");
        assert_eq!(RefusedBody::decode(refused.encode()), refused);
        let long = RefusedBody::new(RefusedClass::NotProcessed, 1, "ü".repeat(2000));
        let cut = RefusedBody::decode(long.encode());
        assert_eq!(cut.text, "ü".repeat(512));
        assert_eq!(RefusedBody::decode(Bytes::from_static(b"\0")).class, RefusedClass::Unknown);
    }
}
