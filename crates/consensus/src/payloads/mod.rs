//! The data of events, when it is in memory no more: the `file` that it is read from, the `recent` data that leaves the memory
//! next, and the `moves` to a new snapshot. Nothing is written for it: the log and the snapshots hold it anyway.
//!
//! | file | subject |
//! |---|---|
//! | `store` | where the data of an event lies on this node |
//! | `recent`, `file` | in memory, or in a file |

mod file;
mod recent;
mod store;

#[cfg(test)]
mod tests;

pub(crate) use file::{Counted, Moves};
pub(crate) use store::PayloadStore;
