//! The interface to the replicated log. All parts of a node use it to propose commands and to read views of the state.
//!
//! The consensus layer implements [`ReplicatedLog`]. Tests run on a [`MemoryLog`]. All ports record refused logins through a
//! [`RefusalLog`].

mod clock_steps;
mod freshness;
mod memory;
mod refused_logins;

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{Command, Outcome, Rejection, State};
use futures::future::BoxFuture;
use futures::{Stream, StreamExt};
use thiserror::Error;
use tokio::sync::watch;

pub use clock_steps::await_verdict_on_clock;
pub use freshness::{Freshness, STALE_HEADER, StateExpired};
pub use memory::{MemoryLog, ProposalFault, apply};
pub use refused_logins::{RefusalKind, RefusalLog, RefusedAttempt};

/// The reason for a refusal while the node [is busy](ReplicatedLog::is_busy).
pub const BUSY_REASON: &str = "this node is busy applying earlier changes";

/// The state at an index of the log. Cheap to clone, immutable.
#[derive(Clone, Default)]
pub struct View {
    /// Index of the last applied entry; 0 before the first.
    pub index: u64,
    /// Term of that entry.
    pub term: u64,
    /// Digest of the state: equal on all nodes at equal indices.
    pub digest: u64,
    pub state: Arc<State>,
}

impl fmt::Debug for View {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "View(index {}, term {}, digest {:016x})", self.index, self.term, self.digest)
    }
}

/// The result of commands that were applied together.
#[derive(Debug, Clone, PartialEq)]
pub struct Applied {
    /// Log index of the commands' entry.
    pub index: u64,
    /// One result for each command.
    pub answers: Vec<Result<Outcome, Rejection>>,
}

/// The result of a command that took effect.
#[derive(Debug, Clone, PartialEq)]
pub struct Committed {
    /// Log index of the command's entry.
    pub index: u64,
    pub outcome: Outcome,
}

/// Why a command has no outcome. A `reason` names only the cause: the message adds the outcome, and each interface its own remedy.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ProposalError {
    /// The state machine rejected the command; nothing was changed.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The command did not enter the log and never will: there is no primary or no majority, or the queue is full.
    #[error("the cluster cannot accept changes right now: {reason}")]
    NotDone { reason: String },
    /// The command may or may not take effect, now or later.
    #[error("it is not known whether the change was made: {reason}")]
    Unknown { reason: String },
}

/// A stream of change notifications. One item may represent many changes. The stream ends when the owner of the watched value is dropped.
pub type Changes = Pin<Box<dyn Stream<Item = ()> + Send>>;

/// Turns a watch receiver into a stream of change notifications.
pub fn changes<T: Send + Sync + 'static>(receiver: watch::Receiver<T>) -> Changes {
    Box::pin(futures::stream::unfold(receiver, |mut receiver| async move {
        receiver.changed().await.ok()?;
        Some(((), receiver))
    }))
}

/// The replicated log.
pub trait ReplicatedLog: Send + Sync + 'static {
    /// This node's latest view. Never blocks.
    fn view(&self) -> View;

    /// Returns a view that includes every write acknowledged on any node before the call. Fails with [`ProposalError::NotDone`] if no
    /// primary with a majority responds, or if this node is far behind.
    fn latest(&self) -> BoxFuture<'_, Result<View, ProposalError>>;

    /// Like [`ReplicatedLog::latest`], for a caller that keeps a fence open with the result. The primary itself contacts a majority, so
    /// that its successor can tell when that fence closes at the latest. On a follower, this takes one more round trip.
    fn probe_majority(&self) -> BoxFuture<'_, Result<View, ProposalError>> {
        Box::pin(async move { self.latest().await })
    }

    /// [`ReplicatedLog::view`] includes every write that was acknowledged more than this long ago. `None` until a majority has confirmed
    /// a view of this process. The default is for a log without other nodes.
    fn state_age(&self) -> Option<Duration> {
        Some(Duration::ZERO)
    }

    /// Whether a majority responds, and this node has yet to apply what it has confirmed. This explains a timeout or an old state.
    fn is_busy(&self) -> bool {
        false
    }

    /// Notifies the caller of newer views.
    fn changes(&self) -> Changes;

    /// Proposes commands as one entry and waits until this node has applied it. Never returns [`ProposalError::Rejected`], because each
    /// command has its own result.
    fn propose_many<'a>(&'a self, commands: &'a [Command]) -> BoxFuture<'a, Result<Applied, ProposalError>>;

    /// Like [`ReplicatedLog::propose_many`], for commands that are valid only while this node is the primary. Fails immediately if no
    /// majority is responding to this node, since the commands would otherwise wait and reach the next primary.
    fn propose_as_primary<'a>(&'a self, commands: &'a [Command]) -> BoxFuture<'a, Result<Applied, ProposalError>>;

    /// Proposes one command and waits until this node has applied it.
    fn propose(&self, command: Command) -> BoxFuture<'_, Result<Committed, ProposalError>> {
        Box::pin(async move {
            let applied = self.propose_many(std::slice::from_ref(&command)).await?;
            match applied.answers.into_iter().next() {
                Some(answer) => Ok(Committed { index: applied.index, outcome: answer? }),
                None => Err(ProposalError::Unknown { reason: "the entry has no result for the command".to_owned() }),
            }
        })
    }

    /// Waits until [`ReplicatedLog::view`] is past `index`. Never returns if the log shuts down first.
    fn later_than(&self, index: u64) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut changes = self.changes();
            while self.view().index <= index {
                if changes.next().await.is_none() {
                    std::future::pending::<()>().await;
                }
            }
        })
    }
}
