//! Serves event data that is no longer held in memory. This module tracks which file holds the data, evicts old data from memory, and
//! switches to a new snapshot. No extra writes are needed, because the log and the snapshots already contain the data.
//!
//! | file | subject |
//! |---|---|
//! | `store` | where an event's data is stored on this node |
//! | `recent`, `file` | data in memory, and data in a file |

mod file;
mod recent;
mod store;

#[cfg(test)]
mod tests;

pub(crate) use file::{ByteCounter, Moves};
pub(crate) use store::PayloadStore;
