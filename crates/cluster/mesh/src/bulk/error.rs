//! Errors of bulk streams.

use crate::error::{CallError, Refusal, UnknownReason};

/// Why a stream failed. Any data already read from it must be discarded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StreamError {
    /// The sender aborted the stream with this reason.
    #[error("aborted by the sender: {0}")]
    Aborted(Refusal),
    /// The receiver refused the stream or failed.
    #[error("ended by the receiver: {0}")]
    Receiver(CallError),
    /// The connection ended before the end of the stream.
    #[error("cut off before the end: {0}")]
    Cut(String),
    /// No data was transferred for too long.
    #[error("stalled: no data was transferred for too long")]
    Stalled,
    /// The length in the end frame differs from the number of bytes received.
    #[error("received {received_bytes} bytes, but {announced_bytes} were announced")]
    Short {
        received_bytes: u64,
        /// The number of bytes that the sender claims to have sent.
        announced_bytes: u64,
    },
    /// An unexpected frame arrived.
    #[error("the peer violated the stream protocol")]
    Malformed,
    /// [`crate::ChunkWriter::start`] was not called, or was called twice.
    #[error("the header of a download must be sent once, before its chunks")]
    Header,
}

impl From<StreamError> for CallError {
    fn from(error: StreamError) -> Self {
        match error {
            StreamError::Receiver(error) => error,
            StreamError::Aborted(refusal) => Self::Refused(refusal),
            other => Self::Unknown(UnknownReason::ConnectionEnded(other.to_string())),
        }
    }
}
