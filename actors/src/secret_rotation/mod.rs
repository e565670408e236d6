//! Rotates the cluster secret while the cluster is running. Each node adopts the new secret and announces that it has done so. When all
//! nodes have the new secret, the primary reseals the values in the state and ends the rotation. Each node then discards the old secret.
//!
//! No connection is dropped: the secret is only checked when a connection is made, and both secrets are valid during the rotation.

mod actor;
mod core;
mod status;

pub use actor::{RotationPorts, start};
pub use core::{Effect, RotationCore};
pub use status::RotationStatus;

#[cfg(test)]
mod tests;
