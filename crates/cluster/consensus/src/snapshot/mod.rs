//! Snapshots: the whole state in one file, so that the log entries it covers can be dropped.
//!
//! A snapshot is written from a clone of the state while writes continue. It gets its final name only once it is durable and has been read
//! back from disk. Only the newest one is kept. `crate::network` sends snapshots to followers.
//!
//! | file | subject |
//! |---|---|
//! | `store` | the current snapshot, and how the next one replaces it |
//! | `file`, `reader` | writing and reading the format |
//! | `incoming` | the pieces that a primary sends |
//! | `failure` | failed snapshots |

mod failure;
mod file;
mod incoming;
mod reader;
mod store;

#[cfg(test)]
mod tests;

pub(crate) use failure::Failure;
pub use file::SnapshotError;
pub(crate) use file::SnapshotFile;
pub(crate) use incoming::{Incoming, Received};
pub(crate) use store::{PREFIX as SNAPSHOT_PREFIX, SnapshotStore};
