//! Messages between nodes. All input is untrusted: lengths are limited, contents are validated, and nothing panics.
//!
//! A request is a version, a kind and a body; a response is a version, a status and a body. Small bodies use postcard. `AppendEntries` has
//! custom framing, so that large payloads are not copied.
//!
//! | file | subject |
//! |---|---|
//! | `envelope`, `reader` | the version and kind of a message, and its fields |
//! | `append`, `candidacy`, `snapshot_piece` | Raft's messages |

mod append;
mod candidacy;
mod envelope;
mod reader;
mod snapshot_piece;

#[cfg(test)]
mod tests;

pub(crate) use append::{AppendAnswer, decode_append, encode_append};
pub(crate) use candidacy::Candidacy;
pub(crate) use envelope::{
    Refusal, RequestKind, accept_answer, accept_request, answer, body_of, head, refuse, request,
};
pub(crate) use snapshot_piece::{SnapshotPiece, SnapshotPieceAnswer};

/// The version of all messages; incremented when a format changes.
const VERSION: u8 = 1;
/// The maximum message size. An `AppendEntries` holds about 1 MiB of entries, or a single entry.
pub(crate) const MESSAGE_BYTES_MAX: usize = 8 << 20;

/// Why a message was refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WireError {
    /// The message exceeds the maximum size.
    #[error("a message of {length} bytes is too long")]
    TooLong { length: usize },
    /// The message ends too early.
    #[error("the message is truncated")]
    Truncated,
    /// There are bytes after the end of the message.
    #[error("{count} bytes follow the end of the message")]
    TrailingBytes { count: usize },
    /// The peer uses a different protocol version.
    #[error("the message has version {found}; this node supports version {VERSION}")]
    UnknownVersion { found: u8 },
    /// The request kind is unknown.
    #[error("unknown kind of message: {found}")]
    UnknownKind { found: u8 },
    /// A field has an invalid value.
    #[error("field {field} is invalid")]
    InvalidField { field: &'static str },
    /// The body is malformed.
    #[error("malformed body")]
    Body(#[from] flotilla_model::PositionalReadError),
    #[error("the body cannot be encoded")]
    UnwritableBody(#[from] flotilla_model::PositionalWriteError),
    /// A log entry in the message is malformed.
    #[error(transparent)]
    Entry(#[from] crate::entry_codec::EntryCodecError),
    /// A batch of commands in the message is malformed.
    #[error(transparent)]
    Batch(#[from] crate::batch::BatchError),
    /// The peer refused the request.
    #[error("refused by the peer: {message}")]
    Refused {
        /// The peer's error message.
        message: String,
    },
}
