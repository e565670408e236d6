//! Keeps new files out of the moment after a suspension or a long outage. Until the log has recorded the doubt, a file would get a date from
//! before it, and its periods of retention would end early.

use std::time::Duration;

use flotilla_model::{Feature, REST_MS, State};

use crate::ReplicatedLog;

/// The time in which a node compares its clock with the others. If it has no doubt by then, only its own clock has jumped.
const COMPARISON_TIME: Duration = Duration::from_secs(5);
const WAIT_MAX: Duration = Duration::from_millis(REST_MS);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

fn is_verdict_due(waited: Duration) -> bool {
    let limit = if flotilla_clock::is_in_doubt() { WAIT_MAX } else { COMPARISON_TIME };
    // An older doubt may have lacked a primary until now, or it may be this node's alone.
    let is_unrecorded = |age: Duration| age < WAIT_MAX || waited < COMPARISON_TIME;
    flotilla_clock::since_step().is_some_and(|age| age < limit)
        || flotilla_clock::age_of_doubt().is_some_and(is_unrecorded)
}

/// Returns immediately, unless this machine's clock has just jumped or is in doubt. Call this before you propose a file.
pub async fn await_verdict_on_clock(log: &dyn ReplicatedLog) {
    let lacks_doubt = |state: &State| state.clock_doubt().is_none() && state.formats().has(Feature::SafeRecovery);
    let mut waited = Duration::ZERO;
    while is_verdict_due(waited) && lacks_doubt(&log.view().state) {
        tokio::time::sleep(POLL_INTERVAL).await;
        waited += POLL_INTERVAL;
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{ClockDoubt, Command, CreateCluster, Release, parameter_names};
    use futures::FutureExt;

    use super::*;
    use crate::{MemoryLog, View};

    #[tokio::test]
    async fn a_file_waits_until_the_log_has_the_doubt_of_its_node() {
        let log = MemoryLog::new(View::default());
        let parameters = vec![(parameter_names::FORMATS.to_owned(), Release::newest().to_string())];
        log.apply(Command::from(CreateCluster { id: 1, name: "bank".to_owned(), parameters, now_ms: 1 }));
        let waits = || await_verdict_on_clock(&log).now_or_never().is_none();
        assert!(!waits());

        flotilla_clock::set_in_doubt(true);
        assert!(waits());
        log.apply(Command::SetClockDoubt { doubt: Some(ClockDoubt::Behind), now_ms: 1 });
        assert!(!waits());
        flotilla_clock::set_in_doubt(false);
    }
}
