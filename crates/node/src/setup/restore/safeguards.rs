//! The choices, the refusal and the report that a restore, a recovery, a promotion and a rehearsal share.

use flotilla_api::from_ms;
use flotilla_model::State;
use flotilla_model::recovery::{self, Effect, RecoveryReport, Waivers};
use flotilla_pki::ClusterSecret;
use flotilla_routes::counter_gaps;

use super::RestoreError;
use super::sealed::{unopened, unopened_data_keys};

/// The clocks of two hosts may differ by this much before `doctor` fails.
const CLOCK_TOLERANCE_MS: u64 = 60_000;

/// The operator's choices for continuing from an earlier state.
#[derive(Clone, Copy, Debug, Default)]
pub struct SafeguardOptions {
    pub waivers: Waivers,
    /// How many numbers each `{counter}` skips. If `None`, the gap is estimated for each counter.
    pub counter_gap: Option<u64>,
}

impl SafeguardOptions {
    /// Fails if gaps have to be estimated from a period that this host cannot measure. Other uses are not refused, because the wrong
    /// clock may have been that of the original cluster.
    pub(in crate::setup) fn check_clock(&self, state: &State, now_ms: u64) -> Result<(), RestoreError> {
        let is_behind = now_ms.saturating_add(CLOCK_TOLERANCE_MS) < state.clock_ms();
        if is_behind && self.counter_gap.is_none() && !counter_gaps(state, now_ms, None).is_empty() {
            return Err(RestoreError::ClockBehind { state_time: format!("{:.0}", from_ms(state.clock_ms())) });
        }
        Ok(())
    }
}

/// The report in the new cluster's state, and the values that its `secrets` cannot decrypt.
pub(in crate::setup) fn report_of(state: &State, secrets: &[ClusterSecret]) -> Result<RecoveryReport, RestoreError> {
    let mut report = recovery::latest_report(state).ok_or(RestoreError::NoReport)?;
    report.add(
        Effect::Lost,
        "data-keys",
        unopened_data_keys(state, secrets).len(),
        "data keys that cannot be decrypted, with the files and event data under them",
        "use another backup or folder, or have the files sent again",
    );
    report.add(
        Effect::Lost,
        "sealed-values",
        unopened(state, secrets).len(),
        "passwords and keys that cannot be decrypted",
        "set them again",
    );
    Ok(report)
}

/// Adds the files that the state has not counted, because it has no row for their contents.
pub(in crate::setup) fn add_unrecorded_losses(report: &mut RecoveryReport, missing_files: usize) {
    if report.consequences.iter().all(|one| !matches!(one.effect, Effect::Lost)) {
        let remedy = "see 'flotilla file list --unavailable', and have the files sent again";
        report.add(Effect::Lost, "files", missing_files, "files without contents", remedy);
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{AccountName, Command, CreateCluster};

    use super::*;

    #[test]
    fn gaps_are_not_estimated_with_a_clock_that_is_behind_the_state() {
        let now_ms = 1_000_000;
        let mut state = State::default();
        let create = CreateCluster { id: 1, name: "x".to_owned(), parameters: Vec::new(), now_ms };
        state.apply(&Command::Members(create)).unwrap();
        state.apply(&Command::Tick { now_ms }).unwrap();
        let estimated = SafeguardOptions::default();
        estimated.check_clock(&state, 0).unwrap();
        state.runs.continue_counter(&AccountName::parse("alice").unwrap(), "{counter}", 7);
        assert!(matches!(estimated.check_clock(&state, 0), Err(RestoreError::ClockBehind { .. })));
        estimated.check_clock(&state, now_ms - CLOCK_TOLERANCE_MS).unwrap();
        SafeguardOptions { counter_gap: Some(5), ..estimated }.check_clock(&state, 0).unwrap();
    }
}
