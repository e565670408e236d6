//! Keeps Raft and the mesh in line with the `servers` list: which nodes are dialled, which replicate, which vote, and which is promoted
//! first. The actor also announces this node's process in the log.
//!
//! | file | what it holds |
//! |---|---|
//! | `core` | the decisions |
//! | `voters`, `zoned_voters` | which members should vote, in clusters without and with zones |
//! | `actor`, `status` | the shell and its published status |

mod actor;
mod core;
mod status;
mod voters;
mod zoned_voters;

pub use actor::{MembershipPorts, start};
pub use core::{Announcement, Effect, MembershipConfig, MembershipCore};
pub use status::MembershipStatus;

#[cfg(test)]
mod tests;
