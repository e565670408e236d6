//! The supervised actors of a node. Each has a pure core that decides and a thin shell that acts.
//!
//! Actors on different nodes exchange heartbeats and commands over the TLS mesh. A message updates state and wakes the receiving actor, so
//! a restarted actor misses nothing.

pub mod acme;
pub mod certificates;
pub mod config_sync;
pub mod failover;
pub mod gmp;
pub mod membership;
pub mod mesh_listener;
mod parameters;
pub mod ports;
pub mod secret_rotation;
pub mod supervision;
#[cfg(test)]
mod testing;
pub mod ticker;
