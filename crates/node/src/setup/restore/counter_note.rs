//! A note beside an archive, or in a survivor's folder, of the `{counter}` values that earlier restores have continued from.
//!
//! The gaps follow from the state, so without the note two clusters from one archive would use the same numbers. Both could also run
//! the same pending steps.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use flotilla_model::{State, recovery};
use flotilla_routes::counter_gaps;
use serde::{Deserialize, Serialize};

use super::RestoreError;
use super::follow_up::{ContinuedCounter, skip_counters};
use crate::data_dir::{DataDir, DataDirError};

const FORMAT_VERSION: u32 = 1;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct CounterNote {
    /// The cluster that the latest restore has created.
    cluster_id: String,
    /// The highest number that a restore has continued with, by account and pattern.
    next: BTreeMap<String, BTreeMap<String, u64>>,
}

impl CounterNote {
    /// The time of creation survives a restore, so a cluster and its descendants share one note, and unrelated clusters do not.
    pub(super) fn path(folder: &Path, state: &State) -> PathBuf {
        folder.join(format!("restored-counters-{}.json", state.cluster().created_ms))
    }

    /// Returns an empty note if there is no file.
    pub(super) fn read(folder: &Path, state: &State) -> Result<Self, RestoreError> {
        let note = DataDir::new(folder).read_versioned::<Self>(&Self::path(folder, state), FORMAT_VERSION);
        Ok(note.map_err(RestoreError::CounterNote)?.unwrap_or_default())
    }

    /// Whether an earlier restore has created a cluster whose work `state` does not know.
    pub(super) fn has_other_cluster(&self, state: &State) -> bool {
        let former = recovery::restore_points(state).into_iter().map(|point| point.cluster);
        !self.cluster_id.is_empty()
            && former.chain([state.cluster().id]).all(|id| format!("{id:032x}") != self.cluster_id)
    }

    /// Like [`Self::has_other_cluster`], if that cluster has counters.
    pub(super) fn is_unknown_to(&self, state: &State) -> bool {
        !self.next.is_empty() && self.has_other_cluster(state)
    }

    /// Advances each counter past the numbers of the original cluster, and past those of the earlier restores.
    pub(super) fn skip(&self, state: &mut State, chosen_gap: Option<u64>, now_ms: u64) -> Vec<ContinuedCounter> {
        if !self.is_unknown_to(state) {
            return skip_counters(state, chosen_gap, now_ms);
        }
        let estimates = counter_gaps(state, now_ms, None);
        let mut counters = skip_counters(state, chosen_gap, now_ms);
        for (counter, estimate) in counters.iter_mut().zip(estimates) {
            let earlier = self.next.get(&counter.account).and_then(|patterns| patterns.get(&counter.pattern));
            let Some(earlier) = earlier else { continue };
            counter.next = counter.next.max(earlier.saturating_add(estimate.skipped_until - estimate.last));
            state.runs.continue_counter(&estimate.account, &estimate.pattern, counter.next - 1);
        }
        for (counter, continued) in counters.iter_mut().zip(counter_gaps(state, now_ms, Some(0))) {
            counter.exceeds_width = continued.exceeds_width;
        }
        counters
    }

    /// Adds the counters of the new cluster, whose state is `state`.
    pub(super) fn write(
        mut self,
        folder: &Path,
        state: &State,
        counters: &[ContinuedCounter],
    ) -> Result<(), DataDirError> {
        self.cluster_id = format!("{:032x}", state.cluster().id);
        for counter in counters {
            let patterns = self.next.entry(counter.account.clone()).or_default();
            let next = patterns.entry(counter.pattern.clone()).or_default();
            *next = counter.next.max(*next);
        }
        DataDir::new(folder).write_versioned(&Self::path(folder, state), FORMAT_VERSION, &self)
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{AccountName, Command, CreateCluster};

    use super::*;

    fn cluster(id: u128, last: u64) -> State {
        let mut state = State::default();
        let create = CreateCluster { id, name: "x".to_owned(), parameters: Vec::new(), now_ms: 1 };
        state.apply(&Command::Members(create)).unwrap();
        state.runs.continue_counter(&AccountName::parse("alice").unwrap(), "{counter:4}", last);
        state
    }

    #[test]
    fn each_restore_of_one_state_continues_after_the_previous_one() {
        let folder = tempfile::tempdir().unwrap();
        for (new_id, mut state, gap, next) in [
            (2, cluster(1, 7), None, 1008),
            (3, cluster(1, 7), None, 2008),
            (4, cluster(1, 7), Some(0), 3008),
            // A backup of the latest cluster knows the numbers of that cluster.
            (5, cluster(4, 3010), Some(0), 3011),
            (6, cluster(1, 7), Some(9000), 9008),
            (7, cluster(1, 7), None, 10_008),
        ] {
            let note = CounterNote::read(folder.path(), &state).unwrap();
            let counters = note.skip(&mut state, gap, 2);
            assert_eq!((counters[0].next, counters[0].exceeds_width), (next, next > 9999));
            assert_eq!(counter_gaps(&state, 2, None)[0].last, next - 1);
            note.write(folder.path(), &cluster(new_id, 0), &counters).unwrap();
        }
    }

    #[test]
    fn the_first_format_version_is_read_and_a_damaged_note_is_refused() {
        let sample = r#"{"format_version": 1, "cluster_id": "0b", "next": {"alice": {"{counter:4}": 1008}}}"#;
        let folder = tempfile::tempdir().unwrap();
        let state = cluster(1, 7);
        let path = CounterNote::path(folder.path(), &state);
        std::fs::write(&path, sample).unwrap();
        assert_eq!(CounterNote::read(folder.path(), &state).unwrap().next["alice"]["{counter:4}"], 1008);
        std::fs::write(&path, &sample[..40]).unwrap();
        assert!(CounterNote::read(folder.path(), &state).is_err());
    }
}
