//! The parts of the original cluster that an operator has to check after a restore.

use flotilla_api::from_ms;
use flotilla_model::{State, recovery};
use flotilla_routes::{CounterGap, counter_gaps};
use serde::Serialize;

use super::RestoreOptions;
use super::counter_note::CounterNote;
use crate::setup::promote::host_clock;

/// A `{counter}` that was advanced past any numbers that the original cluster may have used.
#[derive(Clone, Debug, Serialize)]
pub struct ContinuedCounter {
    pub account: String,
    pub pattern: String,
    /// The last number that the original cluster is known to have used.
    pub last_known: u64,
    pub next: u64,
    /// `next` has more digits than the pattern specifies.
    pub exceeds_width: bool,
}

#[derive(Clone, Debug, Serialize)]
pub struct FollowUp {
    pub is_isolated: bool,
    pub counters: Vec<ContinuedCounter>,
    /// Set if an earlier restore has widened the gaps, or if a later one cannot.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub counter_warnings: Vec<String>,
    /// Set if guarded files are held, because the memory of `guard` steps lacks the later ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guard_warning: Option<String>,
    /// Set if the host's clock is far ahead of the state. In an isolated copy, the harm comes when the isolation ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_warning: Option<String>,
    /// Edges that serve the new cluster only after `edge take-over`.
    pub edges: Vec<String>,
    /// The folder of the original cluster's objects in its buckets, if it had any.
    pub former_object_prefix: Option<String>,
    /// The zones in which the original cluster stored files. The new cluster does not inherit them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub former_zones: Vec<String>,
    /// The zone of the new node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
}

impl FollowUp {
    /// Advances the counters in the original cluster's state. Call this before the state is settled.
    pub(super) fn prepare(state: &mut State, options: &RestoreOptions, note: &CounterNote, now_ms: u64) -> Self {
        let counters = note.skip(state, options.safeguards.counter_gap, now_ms);
        let mut counter_warnings = Vec::new();
        if let Some(folder) = options.source_folder.as_ref().filter(|_| note.is_unknown_to(state)) {
            counter_warnings.push(format!(
                "counters also skip the numbers of an earlier restore; if its cluster has never run, you may delete {} and repeat this",
    CounterNote::path(folder, state).display()));
        }
        let edges = state.integrations.iter().filter(|(_, row)| row.kind == flotilla_edge::KIND);
        Self {
            is_isolated: options.is_stopped,
            counters,
            counter_warnings,
            guard_warning: None,
            clock_warning: host_clock::warning(state, now_ms),
            edges: edges.map(|(name, _)| name.to_string()).collect(),
            former_object_prefix: (!state.contents.objects().is_empty())
                .then(|| format!("{:032x}/", state.cluster().id)),
            former_zones: state.members.data_zones().into_iter().map(ToString::to_string).collect(),
            zone: options.place.zone.as_ref().map(ToString::to_string),
        }
    }

    /// Leaves the note for a later restore. A failure is only reported, because archives and old disks are often read-only.
    pub(super) fn leave_note(&mut self, note: CounterNote, state: &State, options: &RestoreOptions) {
        if options.is_stopped {
            return;
        }
        let problem = match options.source_folder.as_ref().map(|folder| note.write(folder, state, &self.counters)) {
            Some(Ok(())) => return,
            _ if self.counters.is_empty() => return,
            Some(Err(error)) => error.to_string(),
            None => "the archive is not in a folder".to_owned(),
        };
        self.counter_warnings.push(format!(
            "the counters were not noted ({problem}): if you use this source again, choose a larger --counter-gap, or numbers repeat"
    ));
    }
}

/// The warning for a new cluster whose guards may lack their last decisions.
pub(in crate::setup) fn guard_warning(state: &State) -> Option<String> {
    let since = from_ms(recovery::guards_doubt(state)?.left_ms);
    Some(format!(
        "guards do not know the files that arrived after {since:.0}, so guarded files are held for a person: compare with your \
         partners, then run 'flotilla guard trust'"
    ))
}

/// Advances each counter past the numbers that the original cluster may have used. Without `chosen_gap`, they are estimated.
pub(in crate::setup) fn skip_counters(
    state: &mut State,
    chosen_gap: Option<u64>,
    now_ms: u64,
) -> Vec<ContinuedCounter> {
    flotilla_model::recovery::choose_counter_gap(state, chosen_gap);
    let mut counters = Vec::new();
    for gap in counter_gaps(state, now_ms, chosen_gap) {
        let CounterGap { account, pattern, last, skipped_until, exceeds_width } = gap;
        recovery::skip_counter(state, &account, &pattern, skipped_until);
        let account = account.to_string();
        let next = skipped_until.saturating_add(1);
        counters.push(ContinuedCounter { account, pattern, last_known: last, next, exceeds_width });
    }
    counters
}
