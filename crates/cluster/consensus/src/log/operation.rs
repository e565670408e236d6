//! Operations queued for the log writer, in the order they were requested.

use std::io;

use openraft::storage::IOFlushed;
use tokio::sync::oneshot;

use crate::types::{Entry, EntryPayload, LogId, TypeConfig, Vote};

/// An operation, with the commit position at the time of the request. The position is written along with the next operation: it only saves
/// work after a restart, so it does not justify its own sync or waking the writer.
pub(super) struct Request {
    pub(super) operation: Operation,
    pub(super) committed: Option<LogId>,
}

pub(super) enum Operation {
    Append {
        entries: Vec<Entry>,
        callback: IOFlushed<TypeConfig>,
    },
    SaveVote {
        vote: Vote,
        done: oneshot::Sender<io::Result<()>>,
    },
    TruncateAfter(Option<LogId>),
    Purge(LogId),
    /// Continues the log in a file of zeros. The earlier segments become *stale*: they are deleted, not reused, once they are purged.
    Renew {
        done: oneshot::Sender<io::Result<()>>,
    },
    /// The final operation. Once it completes, everything before it is durable, including the commit position.
    Close {
        done: oneshot::Sender<io::Result<()>>,
    },
}

impl Request {
    /// The operation's approximate size in a frame.
    pub(super) fn size_bytes(&self) -> usize {
        match &self.operation {
            Operation::Append { entries, .. } => entries.iter().map(entry_bytes).sum(),
            _ => 64,
        }
    }
}

fn entry_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(batch) => batch.0.len() + 32,
        _ => 64,
    }
}

/// A caller that is waiting for its write to become durable.
pub(super) enum Waiter {
    Append(IOFlushed<TypeConfig>),
    Done(oneshot::Sender<io::Result<()>>),
}

impl Waiter {
    pub(super) fn complete(self, result: io::Result<()>) {
        match self {
            Self::Append(callback) => callback.io_completed(result),
            // The caller may have stopped waiting.
            Self::Done(done) => drop(done.send(result)),
        }
    }
}
