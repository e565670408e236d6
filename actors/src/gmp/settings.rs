//! The pool's parameters, read from the view.

use super::sizing::Bounds;
use crate::parameters::StoredParameters;
use crate::ports::closes_after_ms;
use flotilla_config::parameters::ClusterMode;

/// The default lease timeout.
pub(crate) const LEASE_TIMEOUT_MS: u64 = 300_000;

/// The cluster parameters that the pool uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Settings {
    pub(crate) bounds: Bounds,
    pub(crate) mode: ClusterMode,
    pub(crate) lease_timeout_ms: u64,
    /// How long running work may continue after the Transaction Manager is stopped.
    pub(crate) drain_ms: u64,
    /// How long work continues without a majority.
    pub(crate) fence_ms: u64,
}

impl Settings {
    pub(crate) fn read(parameters: &StoredParameters<'_>) -> Self {
        let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        let bounds = Bounds {
            sizing: parameters.gmp_sizing(),
            min: count(parameters.gmp_threads_min()),
            max: count(parameters.gmp_threads_max()),
        };
        let lease_timeout_ms = parameters.event_lease_timeout().as_millis() as u64;
        let drain_ms = parameters.transaction_manager_shutdown_timeout().as_millis() as u64;
        let fence_ms = closes_after_ms(parameters.cluster_connection_timeout().as_millis() as u64);
        Self { bounds, mode: parameters.cluster_mode(), lease_timeout_ms, drain_ms, fence_ms }
    }
}
