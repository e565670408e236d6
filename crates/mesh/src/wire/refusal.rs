//! Why a connection is ended on purpose. Told to the peer in a farewell frame, or, when the connection is stuck and
//! can carry nothing, in the hello of the next one.
//!
//! The body of a `Refused` frame: `class u8, code u16, text`. The class tells the caller whether its request may have
//! had an effect, which decides whether it may be repeated.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use serde::{Deserialize, Serialize};

/// Why one side ended a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum CutReason {
    /// The process ends in order.
    #[error("the node shuts down")]
    ShuttingDown,
    /// The peer did not read the data sent to it in time.
    #[error("too slow: it did not take what was sent to it in time")]
    SlowPeer,
    /// The peer sent no sign of life.
    #[error("silent: no sign of life in time")]
    Silent,
    /// A frame beyond the limit of the lane.
    #[error("it sent a frame beyond the limit of the lane")]
    FrameTooLong,
    /// A frame that cannot be read or makes no sense here.
    #[error("it sent a frame that cannot be understood")]
    Malformed,
    /// The peer kept sending requests beyond all limits.
    #[error("it kept asking beyond its limits")]
    Flood,
    /// Its certificate is no longer trusted, or it was removed from the cluster.
    #[error("its certificate is not trusted any longer, or the node was removed")]
    Distrusted,
    /// The peer opened a newer connection for the same lane.
    #[error("replaced by a newer connection")]
    Superseded,
    /// A reason that a newer version gave.
    #[error("for a reason that this version does not know")]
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

/// Longer texts are cut: they are for people.
const TEXT_MAX_BYTES: usize = 1024;

/// The class of a refusal: how far the request was processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RefusedClass {
    /// The handler looked at it and said no.
    Application,
    /// The request was not processed.
    NotProcessed,
    /// Processing started but produced no answer.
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

    /// Lenient: whatever a newer peer says is at least an unknown outcome.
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
    fn a_refusal_is_read_back_and_its_text_is_bounded() {
        let refused = RefusedBody::new(RefusedClass::Application, 409, "exists");
        assert_eq!(RefusedBody::decode(refused.encode()), refused);
        let long = RefusedBody::new(RefusedClass::NotProcessed, 1, "ü".repeat(2000));
        let cut = RefusedBody::decode(long.encode());
        assert_eq!(cut.text, "ü".repeat(512));
        assert_eq!(RefusedBody::decode(Bytes::from_static(b"\0")).class, RefusedClass::Unknown);
    }
}
