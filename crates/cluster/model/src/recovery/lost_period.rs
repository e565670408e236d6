//! The time in which a former cluster may have received and delivered files that this one knows nothing of.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::notes::{read_note, write_note};
use super::numbers::LOST_ROUTES_RETURN_MS;
use super::routine::Gap;
use crate::command::Command;
use crate::correction::Correction;
use crate::ids::{EventId, TransferId};
use crate::limits::CLOCK_TOLERANCE_MS;
use crate::names::AccountName;
use crate::parameter_names::{GUARDS_DOUBT, GUARDS_DOUBTS, LOST_PERIOD, RESUMED_FETCHES};
use crate::routes::guarded_routes;
use crate::state::State;
use crate::{ParameterChange, ParameterChanges, SetParameters};

/// The period of a guard without `within`.
pub(super) const USUAL_MEMORY_MS: u64 = 30 * 86_400_000;
/// A doubt about more senders applies to all, so that its note stays short.
const DOUBTED_SENDERS_MAX: usize = 20;
/// A clock that is set forward this soon after a recovery may already have been behind at the recovery.
const EARLY_CORRECTION_MS: u64 = 7 * 86_400_000;

/// The latest such period. Its ids include the files and events of all earlier ones.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct LostPeriod {
    pub(crate) left_ms: u64,
    pub(crate) continued_ms: u64,
    pub(crate) last_transfer: TransferId,
    pub(super) last_event: EventId,
    /// The cluster's own transfers follow this id.
    #[serde(default)]
    pub(super) last_skipped: u64,
}

impl LostPeriod {
    /// Whether the former cluster had this event too. That includes the events of late files.
    pub(crate) fn had_event(self, event: EventId) -> bool {
        event.0 <= crate::parameters::end_of_skipped_ids(self.last_event.0)
    }

    pub(super) fn is_recent(self, now_ms: u64) -> bool {
        now_ms < self.continued_ms.saturating_add(LOST_ROUTES_RETURN_MS)
    }

    /// Like [`Self::had_file`], but a late file counts too unless its restore has accounted for all deliveries.
    pub(crate) fn may_hide_run_of(self, state: &State, file: TransferId) -> bool {
        let is_proven = state.recovery.late.restored.contains(&super::late_files::LateKey::LostPeriod);
        self.had_file(file) || (file.0 <= self.last_skipped && !is_proven)
    }

    /// The number of an imported file does not show its age.
    pub(crate) fn had_file(self, file: TransferId) -> bool {
        file <= self.last_transfer || file.is_imported()
    }
}

/// The span of all lost periods whose files the guards lack, and for which nobody has vouched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GuardsDoubt {
    pub left_ms: u64,
    pub continued_ms: u64,
}

/// The note of a doubt that has returned after `guard trust`. It also reads as a [`GuardsDoubt`].
#[derive(Serialize, Deserialize)]
struct SendersDoubt {
    left_ms: u64,
    continued_ms: u64,
    /// `None` stands for all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    senders: Option<BTreeSet<AccountName>>,
}

pub(crate) fn lost_period(state: &State) -> Option<LostPeriod> {
    read_note(state, LOST_PERIOD)
}

/// The doubt, however old it is. The gate compares it with the period of each file's guard.
pub(crate) fn lost_memory(state: &State) -> Option<GuardsDoubt> {
    read_note(state, GUARDS_DOUBT)
}

/// The doubt, if it applies to this sender's files.
pub(crate) fn lost_memory_of(state: &State, sender: &AccountName) -> Option<GuardsDoubt> {
    let SendersDoubt { left_ms, continued_ms, senders } = read_note(state, GUARDS_DOUBT)?;
    senders.is_none_or(|names| names.contains(sender)).then_some(GuardsDoubt { left_ms, continued_ms })
}

/// The senders to which the doubt is limited, if it is.
pub fn doubted_senders(state: &State) -> Option<BTreeSet<AccountName>> {
    read_note::<SendersDoubt>(state, GUARDS_DOUBT)?.senders
}

/// Takes `guard trust` back for one sender, or for all.
pub(crate) fn renew_guards_doubt(state: &mut State, period: LostPeriod, sender: Option<&AccountName>) {
    let LostPeriod { left_ms, continued_ms, .. } = period;
    let blank = SendersDoubt { left_ms, continued_ms, senders: Some(BTreeSet::new()) };
    let mut doubt = read_note(state, GUARDS_DOUBT).unwrap_or(blank);
    let Some(mut senders) = doubt.senders.take() else { return };
    senders.extend(sender.cloned());
    doubt.senders = (sender.is_some() && senders.len() <= DOUBTED_SENDERS_MAX).then_some(senders);
    write_note(state, GUARDS_DOUBT, &doubt);
}

/// The doubt, while it makes new files wait.
pub fn guards_doubt(state: &State) -> Option<GuardsDoubt> {
    let doubt = lost_memory(state)?;
    let memory_ms = state.guards.longest_period_ms().unwrap_or(USUAL_MEMORY_MS);
    (state.clock_ms() < doubt.continued_ms.saturating_add(memory_ms) && guarded_routes(state) > 0).then_some(doubt)
}

/// The end of the doubt moves with the files that the gate compares with it.
pub(crate) fn redate_guards_doubt(state: &mut State, by: Correction) {
    let Some(mut doubt) = read_note::<SendersDoubt>(state, GUARDS_DOUBT) else { return };
    if by.covers(doubt.continued_ms) {
        by.redate(&mut doubt.continued_ms);
        if !by.is_forward() {
            // A state with a wrong date may be from any moment since the clocks went wrong.
            doubt.left_ms = doubt.left_ms.min(*by.true_dates().start());
        }
    } else if by.is_forward()
        && by.true_dates().start().saturating_sub(doubt.continued_ms) <= EARLY_CORRECTION_MS
        && state.formats().has(crate::formats::Feature::SafeRecovery)
    {
        doubt.continued_ms = doubt.continued_ms.saturating_add(by.to_ms - by.from_ms).min(by.to_ms);
    } else {
        return;
    }
    write_note(state, GUARDS_DOUBT, &doubt);
}

/// A host whose clock is behind the state records an empty lost period. The correction that follows reveals its length.
///
/// Any other early correction may as well end an outage, so it only widens the period in which records may be missing.
pub(crate) fn measure_lost_period(state: &mut State, by: Correction) {
    if !by.is_forward() {
        return super::restore_point::correct_latest_gap(state, by);
    }
    let Some(period) = lost_period(state) else { return };
    // A promotion is always dated after its state.
    let is_empty = period.continued_ms <= period.left_ms.saturating_add(1);
    let since_ms = by.true_dates().start().abs_diff(period.continued_ms);
    let is_latest = crate::parameters::former_clusters(state).last().is_some_and(|former| former.holds_steps);
    if is_empty && since_ms <= CLOCK_TOLERANCE_MS {
        extend_lost_period(state, by.to_ms);
    } else if is_latest && since_ms <= EARLY_CORRECTION_MS && state.formats().has(crate::formats::Feature::SafeRecovery)
    {
        let until_ms = period.continued_ms.saturating_add(by.to_ms - by.from_ms).min(by.to_ms);
        super::restore_point::extend_latest_gap(state, until_ms);
    }
}

/// The command that ends the doubts after a recovery, a wrong clock and an import, if there is one.
pub fn trust_guards(state: &State, changed_by: &str, now_ms: u64) -> Option<Command> {
    let end_of = |name: &str| {
        let expected_version = Some(state.parameters.effective(name, None)?.version);
        Some(ParameterChange { name: name.to_owned(), node: None, value: None, expected_version })
    };
    let mut ends: Vec<_> = GUARDS_DOUBTS.into_iter().filter_map(end_of).collect();
    let changes = if ends.len() > 1 { ParameterChanges::Import(ends) } else { ParameterChanges::One(ends.pop()?) };
    Some(Command::Parameters(SetParameters { changes, changed_by: changed_by.to_owned(), now_ms }))
}

/// Call this before the ids and the time move on.
pub(super) fn note_lost_period(state: &mut State, gap: &Gap) {
    if gap.holds_work() {
        let left_ms = gap.start_ms(state);
        let continued_ms = gap.now_ms.max(state.header.clock_ms);
        let last_event = EventId(state.header.last_event);
        let last_skipped = super::numbers::skipped_id(&state.header, gap, state.header.last_transfer);
        let period =
            LostPeriod { last_skipped, left_ms, continued_ms, last_transfer: state.last_transfer(), last_event };
        begin_doubts(state, period);
    }
    if gap.waivers.trusts_guards {
        state.parameters.unset_without_history(GUARDS_DOUBT);
    }
}

pub(super) fn begin_doubts(state: &mut State, period: LostPeriod) {
    let LostPeriod { left_ms, continued_ms, .. } = period;
    write_note(state, LOST_PERIOD, &period);
    state.parameters.unset_without_history(RESUMED_FETCHES);

    let left_ms = guards_doubt(state).map_or(left_ms, |earlier| earlier.left_ms);
    write_note(state, GUARDS_DOUBT, &GuardsDoubt { left_ms, continued_ms });
}

/// The original cluster may have worked for as long as its copy was isolated, or was not started. Waivers stay in force.
pub fn extend_lost_period(state: &mut State, now_ms: u64) {
    let holds_work = crate::parameters::former_clusters(state).last().is_some_and(|former| former.holds_steps);
    let is_extended = holds_work && state.formats().has(crate::formats::Feature::SafeRecovery);
    let Some(period) = lost_period(state).filter(|_| is_extended) else { return };

    super::numbers::skip_counters_again(state, period, now_ms);
    super::restore_point::extend_latest_gap(state, now_ms);
    write_note(state, LOST_PERIOD, &LostPeriod { continued_ms: period.continued_ms.max(now_ms), ..period });
    if let Some(doubt) = lost_memory(state) {
        write_note(state, GUARDS_DOUBT, &GuardsDoubt { continued_ms: doubt.continued_ms.max(now_ms), ..doubt });
    }
    if let Some(mut report) = super::latest_report(state) {
        report.continued_ms = now_ms;
        report.store(state);
    }
}

/// The id after which the cluster has numbered its own transfers.
pub fn last_skipped_transfer(state: &State) -> u64 {
    let round = state.last_transfer().0 / crate::parameters::ROUND_IDS * crate::parameters::ROUND_IDS;
    lost_period(state).map_or(round, |period| period.last_skipped.max(round))
}

/// Records that all deliveries of the `former` cluster are known. The files of earlier periods stay in doubt.
pub(super) fn account_for_lost_period(state: &mut State, former: &crate::parameters::FormerCluster) {
    let Some(period) = lost_period(state) else { return };
    let mut doubting: Vec<_> = crate::parameters::former_clusters(state).filter(|one| one.holds_steps).collect();
    if doubting.pop() != Some(*former) {
        return;
    }

    let points = crate::parameters::restore_points(state);
    let last_transfer = doubting.last().map_or(TransferId(0), |earlier| {
        let point = points.iter().find(|point| point.cluster == earlier.id);
        point.map_or(period.last_transfer, |point| point.last_transfer)
    });
    write_note(state, LOST_PERIOD, &LostPeriod { last_transfer, ..period });
}
