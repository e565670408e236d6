//! Verifies that all nodes hold the same configuration by comparing digests of the replicated state at equal log indexes.
//!
//! This actor does not apply parameters: each component reads them from the view at every use.

mod actor;
mod drift;
mod status;

pub use actor::{ConfigSyncPorts, start};
pub use drift::DriftDetector;
pub use status::{Agreement, ConfigSyncStatus, Drift};

#[cfg(test)]
mod tests;
