//! Keeps new files out of the moment after a suspension. Until the log has recorded the jump of the clocks, a file would get a date from
//! before it, and its periods of retention would end early.

use std::time::Duration;

use flotilla_model::REST_MS;

use crate::ReplicatedLog;

/// The time in which a node compares its clock with the others. If it has no doubt by then, only its own clock has jumped.
const COMPARISON_TIME: Duration = Duration::from_secs(5);
const WAIT_MAX: Duration = Duration::from_millis(REST_MS);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns immediately, unless this machine's clock has just jumped. Call this before you propose a file.
pub async fn await_verdict_on_clock(log: &dyn ReplicatedLog) {
    while let Some(age) = flotilla_clock::since_step() {
        let limit = if flotilla_clock::is_in_doubt() { WAIT_MAX } else { COMPARISON_TIME };
        if age >= limit || log.view().state.clock_doubt().is_some() {
            return;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
