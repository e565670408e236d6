//! The parts of the original cluster that an operator has to check after a restore.

use flotilla_model::State;
use flotilla_routes::{CounterGap, counter_gaps};
use serde::Serialize;

use super::RestoreOptions;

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
    /// Set if `guard` steps remember files: their memory lacks the later ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guard_warning: Option<String>,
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
    pub(super) fn prepare(state: &mut State, options: &RestoreOptions, now_ms: u64) -> Self {
        let counters = skip_counters(state, options.counter_gap, now_ms);
        let edges = state.integrations.iter().filter(|(_, row)| row.kind == flotilla_edge::KIND);
        Self {
            is_isolated: options.is_stopped,
            counters,
            guard_warning: guard_warning(state),
            edges: edges.map(|(name, _)| name.to_string()).collect(),
            former_object_prefix: (!state.contents.objects().is_empty())
                .then(|| format!("{:032x}/", state.cluster().id)),
            former_zones: state.members.data_zones().into_iter().map(ToString::to_string).collect(),
            zone: options.place.zone.as_ref().map(ToString::to_string),
        }
    }
}

/// The warning for a state that may lack the last decisions of its guards.
pub(in crate::setup) fn guard_warning(state: &State) -> Option<String> {
    let text = "guards do not know the files that the original cluster judged later, so a repetition of one passes: \
                compare with your partners before they send files again";
    (state.guards.usage().files > 0).then(|| text.to_owned())
}

/// Advances each counter past the numbers that the original cluster may have used. Without `chosen_gap`, they are estimated.
pub(in crate::setup) fn skip_counters(
    state: &mut State,
    chosen_gap: Option<u64>,
    now_ms: u64,
) -> Vec<ContinuedCounter> {
    let mut counters = Vec::new();
    for gap in counter_gaps(state, now_ms, chosen_gap) {
        let CounterGap { account, pattern, last, skipped_until, exceeds_width } = gap;
        state.runs.continue_counter(&account, &pattern, skipped_until);
        let (account, next) = (account.to_string(), skipped_until.saturating_add(1));
        counters.push(ContinuedCounter { account, pattern, last_known: last, next, exceeds_width });
    }
    counters
}
