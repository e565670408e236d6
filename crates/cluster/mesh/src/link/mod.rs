//! The persistent connections to one peer: dialling, redialling, and the peer's health.

mod backoff;
mod dialler;
mod reachability;
mod replacement;
mod status;

pub(crate) use dialler::{Link, LinkEvent, dial};
pub use reachability::PeerReachability;
pub(crate) use reachability::Tracker;
pub use status::{LinkState, LinkStatus};
