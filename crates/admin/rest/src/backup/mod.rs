//! The parts of a backup, served to the client that makes it: the state, and the file contents that the state refers to.
//!
//! The client has to read every partner's files. An administrator is authorised once, with a row in the audit log, and gets a permission
//! that is valid on every node for as long as the backup of a large cluster takes.

mod parts;
mod permission;
mod state;

pub(crate) use parts::parts;
pub(crate) use permission::{LIFETIME_MS, check, permit};
pub(crate) use state::encoded;
