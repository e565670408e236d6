//! Failure detection and failover: which nodes are alive, which becomes primary next, and whether this node may stay primary.
//!
//! `health` judges one peer, `core` decides, `actor` acts. Raft alone makes a primary: everything here only tells it
//! earlier what its timers would find out later, so that a wrong suspicion costs an election and nothing else.
//!
//! | file | what it holds |
//! |---|---|
//! | `core` | the decisions |
//! | `health` | what a link says about its peer |
//! | `candidates`, `steady` | which node could be the next primary, and for how long it has been so |
//! | `round_trips` | how near a node is to its majority |
//! | `beats` | the latest heartbeat of each peer |
//! | `actor`, `status` | the shell, and what it publishes |

mod actor;
mod beats;
mod candidates;
mod core;
mod health;
mod round_trips;
mod status;
mod steady;

pub use actor::{FailoverPorts, start};
pub use beats::Beats;
pub use core::{Effect, FailoverConfig, FailoverCore, Observed, Patience};
pub use health::Health;
pub use status::{FailoverStatus, PeerStatus};

#[cfg(test)]
mod tests;
