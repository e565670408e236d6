//! Connects the actors' ports to the mesh and to Raft. Used by both the node and the simulation (`tests/sim`).

mod heartbeat;
mod links;
mod raft;

pub use heartbeat::decode as decode_heartbeat;
pub use links::{Links, Listening};
pub use raft::RaftLevers;
