//! The crate from outside: real disks, other nodes in memory.
//!
//! | file | subject |
//! |---|---|
//! | `support` | stores, and replicators that can fail |
//! | `store`, `model`, `space`, `deleted` | one disk |
//! | `missing` | files of a state without contents |
//! | `durability`, `crash`, `damage`, `care` | syncs, crashes, damage and repair |
//! | `read_only` | the directory of a stopped node |
//! | `upload`, `download` | several nodes |

// The helpers are tests too, though clippy cannot see it.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod care;
mod crash;
mod damage;
mod deleted;
mod download;
mod durability;
mod missing;
mod model;
mod read_only;
mod space;
mod store;
mod support;
mod upload;
