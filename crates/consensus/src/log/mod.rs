//! The log of Raft on disk: append-only segments of checksummed records, one sync for everything that waits.
//!
//! | file | subject |
//! |---|---|
//! | `record`, `frame`, `segment` | the format, from the inside out |
//! | `operation`, `writer`, `pump` | writing: what is asked, how it is done, where it runs |
//! | `blocks`, `spare` | the end of the file that is written, the next file |
//! | `recovery`, `torn`, `sectors` | reading at start: a torn tail is cut, damage is refused |
//! | `index`, `reader`, `store`, `shared` | what openraft sees, and what it shares with the writer |
//! | `fuzzing` | entry points for the fuzz targets |
//!
//! Not here: snapshots and the state machine.

mod blocks;
mod error;
mod frame;
pub mod fuzzing;
mod index;
mod operation;
mod pump;
mod reader;
mod record;
mod recovery;
mod sectors;
mod segment;
mod shared;
mod spare;
mod store;
mod torn;
mod writer;

#[cfg(test)]
mod tests;

pub use error::LogError;
pub(crate) use reader::{Located, LogReader};
pub(crate) use recovery::stored::StoredLog;
pub(crate) use store::{LogSettings, LogStore};
