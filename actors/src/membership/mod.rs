//! Keeps Raft and the mesh in line with the `servers` list: which nodes are dialled, which replicate, which vote, and which is promoted
//! first. The actor also announces this node's process in the log.

mod actor;
mod core;
mod status;
mod voters;

pub use actor::{MembershipPorts, start};
pub use core::{Announcement, Effect, MembershipConfig, MembershipCore};
pub use status::MembershipStatus;

#[cfg(test)]
mod tests;
