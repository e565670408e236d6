//! Snapshots: the whole state in one file, so that the log behind it can be dropped.
//!
//! A snapshot is written from a clone of the state while writes go on. It gets its name only when it is durable and has been read
//! back from the disk. The newest one is kept. Sending one to a follower is in `crate::network`.
//!
//! | file | subject |
//! |---|---|
//! | `store` | the current snapshot, and how the next one replaces it |
//! | `file`, `reader` | the format, written and read |
//! | `incoming` | the pieces that a primary sends |
//! | `failure` | a snapshot that could not be made |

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
