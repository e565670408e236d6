//! Merges the events of both clusters. The one that has come further decides where a run continues.

use std::collections::BTreeSet;

use super::change::{LateEffect, LateRun, RunStart};
use super::lone_deliveries::has_same_steps;
use super::new_site::{Sites, first_own_transfer};
use super::old_site::transfers_of_run;
use super::omission::Omission;
use super::progress::{OldProgress, deliveries_ahead};
use crate::ids::{EventId, TransferId};
use crate::named::encode;
use crate::names::{AccountName, FilePath, LaneName};
use crate::queue::{EventKind, EventRecord, EventState};
use crate::recovery::{guards_doubt, lost_period};
use crate::routes::{ActionKind, Step};
use crate::runs::DeliveryState;
use crate::transfers::{Transfer, Undelivered};

/// The fate of an event in the merge.
pub(super) enum RunMerge<'a> {
    /// The old cluster's run is added, or replaces that of the new cluster.
    Take(&'a EventRecord),
    /// The old cluster has finished the event.
    End(&'a EventRecord),
    /// The new cluster's run continues.
    Keep { old: &'a EventRecord, new: &'a EventRecord },
}

impl<'a> Sites<'a> {
    /// `None` if the event needs no change.
    pub(super) fn merge_of(&self, id: EventId) -> Option<RunMerge<'a>> {
        let (old, new) = match (self.old.state.queue.events().get(&id), self.new.queue.events().get(&id)) {
            _ if self.is_own_event(id) => return None,
            (None, Some(new)) if self.withholds_skipped_upload(new) || self.has_only_own_files(new) => return None,
            (None, Some(new)) => return (!self.is_late_event(id)).then_some(RunMerge::End(new)),
            (Some(old), _) if matches!(old.kind, EventKind::Own(_)) => return None,
            (Some(old), None) if self.is_made_up_for(old) => return None,
            (Some(old), None) => return (self.is_late_event(id) && self.has_work(old)).then_some(RunMerge::Take(old)),
            (Some(old), Some(new)) => (old, new),
            (None, None) => return None,
        };
        let step = self.old.progress_of(old).step;
        let is_dead = matches!(new.state, EventState::Dead { .. });
        let is_refused_here =
            self.new.runs.work_files(new).iter().any(|one| self.new.files.quarantine().contains(&one.file.blob));
        // Copied disks hold their answers before their time moves.
        let is_held_here =
            self.new.runs.hold(id).is_some_and(|hold| hold.since_ms >= self.promoted_ms() || new.is_answer());
        let keeps = !has_same_steps(old, new)
            || new.next_step > step
            || (is_dead && new.next_step == step)
            || is_refused_here
            || is_held_here
            || (new.next_step == step && self.awaits_own_delivery(new))
            || self.awaits_ended_delivery(old)
            || self.has_tried_delivery(new, step);
        Some(if keeps { RunMerge::Keep { old, new } } else { RunMerge::Take(old) })
    }

    /// Whether a schedule's run has only selected files that the old cluster never had. Its end there says nothing about them.
    fn has_only_own_files(&self, new: &EventRecord) -> bool {
        let files = self.new.runs.work_files(new);
        let is_own = |file: TransferId| file.recorded() != TransferId(0) && file >= first_own_transfer(self.old);
        new.file().is_none() && !files.is_empty() && files.iter().all(|one| is_own(one.file.transfer))
    }

    /// Whether only the open run keeps an upload from the readers of a shared folder, where the old cluster had lost it unread.
    fn withholds_skipped_upload(&self, new: &EventRecord) -> bool {
        let Some(own) = new.file().filter(|own| self.new.share_around(&new.account, &own.path).is_some()) else {
            return false;
        };
        let old = &self.old.state;
        let has_lost_account = !old.partners.accounts().contains(&new.account)
            || crate::partners::check_same_account(old, &new.account, new.created_ms).is_err();
        let was_lost = match old.transfer(own.transfer) {
            Some(row) => row.mark() == Some(&Undelivered::Gone),
            None if has_lost_account => {
                !old.gate.has_records(own.transfer) && crate::routes::passing_steps(&new.route.steps).next().is_none()
            }
            None => old.gate.is_unsent(own.transfer) && crate::gate::unshared_upload(self.new, new).is_some(),
        };
        // The restore removes only the name that the old cluster knew, in an account that it still has.
        let is_renamed = !crate::runs::is_in_folder(self.new, &new.account, &own.path, own.blob);
        let is_held = self.new.runs.hold(new.id).is_some_and(|hold| hold.since_ms >= self.promoted_ms());
        was_lost && (is_renamed || has_lost_account || is_held)
    }

    /// Whether the old cluster's run waits for a delivery that the new cluster has ended. Nothing would wake that run here.
    fn awaits_ended_delivery(&self, old: &EventRecord) -> bool {
        let has_ended = |id: &EventId| !self.is_late_event(*id) && !self.new.queue.events().contains(id);
        self.old.state.runs.awaited_deliveries(old).iter().any(has_ended)
    }

    /// Whether the run waits for a delivery that the new cluster has started. The old cluster's run would not learn of its end or failure.
    fn awaits_own_delivery(&self, new: &EventRecord) -> bool {
        self.new.runs.awaited_deliveries(new).iter().any(|id| self.is_own_event(*id))
    }

    /// Whether the event is a late delivery of a step that the new cluster has finished or given up without it.
    fn is_left_behind(&self, old: &EventRecord) -> bool {
        let run = self.new.queue.events().get(&old.run_id());
        self.is_late_event(old.id)
            && !self.is_late_event(old.run_id())
            && run.is_none_or(|run| self.new.runs.open_step(run) > old.next_step)
    }

    /// A run of a schedule that has no files yet has nothing to continue.
    fn has_work(&self, event: &EventRecord) -> bool {
        let is_receipt = |step: &Step| matches!(step, Step::Action { kind: ActionKind::As2Receipt, .. });
        !transfers_of_run(&self.old.state, event).is_empty()
            || event.route.steps.iter().any(is_receipt)
            || crate::outcomes::is_closing_mail(event)
    }

    /// The names of the files that a run of the new cluster works on, if the old cluster's run takes its place.
    pub(super) fn names_of_replaced_run(&self, id: EventId) -> Vec<(AccountName, FilePath)> {
        let is_replaced = matches!(self.merge_of(id), Some(RunMerge::Take(_) | RunMerge::End(_)));
        let files = self.new.runs.files().get(&id).filter(|_| is_replaced).into_iter().flatten();
        let place = |account: &AccountName, path: &FilePath| {
            let at = self.new.place(account, path.as_str());
            (at.owner, FilePath::unchecked(at.path.into_owned()))
        };
        files.map(|one| place(&one.account, &one.file.path)).collect()
    }

    /// The effects on an event. A run with files of several transfers is not started, because it has to wait for them.
    pub(super) fn run_effects(&self, merge: &RunMerge<'_>) -> Result<Vec<LateEffect>, Omission> {
        Ok(match *merge {
            RunMerge::End(new) => self.end_effects(new)?,
            RunMerge::Keep { old, new } => self.doubts_of_kept(old, new),
            RunMerge::Take(old) => {
                self.check_account(&old.account)?;
                let progress = self.progress_with_new_site(old);
                let put = LateEffect::PutRun(Box::new(self.run_of(old, &progress)?));
                let doubt = LateEffect::Doubt { event: old.id, steps: progress.doubts };
                let own = old.file().map(|file| file.transfer);
                let is_alone = transfers_of_run(&self.old.state, old).iter().all(|id| Some(*id) == own);
                let flights = self.flights_effect(old.id)?;
                [put, doubt].into_iter().chain(flights).chain(is_alone.then(|| self.start_of(old))).collect()
            }
        })
    }

    /// Adds the doubt about files that the new cluster has received again, or has worked on in a run of its own.
    fn progress_with_new_site(&self, old: &EventRecord) -> OldProgress {
        let mut progress = self.old.progress_of(old);
        let is_contested = |id: TransferId| {
            self.repetitions.contains_key(&id)
                || self.has_same_bytes(id)
                || self.judged_twice.contains(&id)
                || self.is_left_behind(old)
                || self.own_runs_of(id).next().is_some()
                || (self.is_late_event(old.id) && self.is_delivered_at_new(id))
        };
        if transfers_of_run(&self.old.state, old).into_iter().any(is_contested)
            || self.has_earlier_doubt(old)
            || self.old.has_disabled(self.new, &old.account)
            || self.old.paused_lane_of(self.new, old).is_some()
        {
            progress.doubts = deliveries_ahead(&self.old.state, old, progress.step);
        }
        progress
    }

    /// Whether the old cluster's gate could have held the run because of that cluster's own recovery. The new cluster's gate leaves the
    /// unsafe steps of a former cluster's runs to their doubts.
    fn has_earlier_doubt(&self, old: &EventRecord) -> bool {
        let state = &self.old.state;
        let Some(period) = lost_period(state).filter(|period| !period.had_event(old.run_id())) else { return false };
        let is_guarded = old.route.has_guard() || crate::gate::has_guarded_file(state, old);
        (is_guarded && guards_doubt(state).is_some())
            || transfers_of_run(state, old).into_iter().any(|file| period.had_file(file))
    }

    /// The unfinished runs that the new cluster has started for a transfer's files.
    pub(super) fn own_runs_of(&self, transfer: TransferId) -> impl Iterator<Item = &'a EventRecord> {
        let own = self.new_runs.get(transfer).iter().filter(|id| self.is_own_event(**id));
        own.filter_map(|id| self.new.queue.events().get(id))
    }

    pub(super) fn start_of(&self, old: &EventRecord) -> LateEffect {
        let progress = self.progress_with_new_site(old);
        let has_files = !self.old.state.runs.files().get(&old.id).is_some_and(Vec::is_empty);
        let unknown = |reason: &str| RunStart::OutcomeUnknown { reason: reason.to_owned() };
        let start = match &old.state {
            // The restored run has the hold, and so waits for its decision again.
            _ if self.old.state.runs.hold(old.id).is_some() => RunStart::Ready,
            EventState::Dead { reason, .. } => RunStart::Dead { reason: reason.clone() },
            EventState::OutcomeUnknown { reason, .. } => unknown(&format!("in the old cluster: {reason}")),
            _ if self.old.state.runs.has_started_deliveries(old.id, progress.step) => RunStart::Ready,
            _ if has_files && progress.doubts.contains(&progress.step) => {
                unknown(&self.reason_for_doubt(old, progress.step))
            }
            // The run has no place in a line of the new cluster.
            EventState::Waiting { .. } if old.awaited_site().is_some() => RunStart::Ready,
            EventState::Waiting { not_before_ms } => RunStart::Waiting { not_before_ms: *not_before_ms },
            _ => RunStart::Ready,
        };
        LateEffect::StartRun { event: old.id, start }
    }

    fn reason_for_doubt(&self, old: &EventRecord, step: u32) -> String {
        if !self.old.is_complete {
            return "the step may have been carried out: the logs that were read do not cover the whole time since"
                .to_owned();
        }
        if !self.old.progress_of(old).doubts.contains(&step) {
            if self.old.has_disabled(self.new, &old.account) {
                return format!(
                    "the old cluster has disabled the account {}, and may have stopped this delivery",
                    old.account
                );
            }
            if let Some(lane) = self.old.paused_lane_of(self.new, old) {
                return format!("the old cluster has paused the lane {lane}, and may have stopped this delivery");
            }
            if self.has_earlier_doubt(old) {
                return "the file or a twin may have been delivered before the old cluster's own recovery".to_owned();
            }
            return "the new cluster has also received or selected a file of this run, and may have delivered it"
                .to_owned();
        }
        let known = self.old.state.runs.deliveries(old.id, step);
        let files = self.old.state.runs.work_files(old);
        let first = known.in_doubt().next().and_then(|position| files.get(position as usize));
        let about = first.map(|one| format!("; outcome unknown: {}", one.file.path)).unwrap_or_default();
        format!("the old cluster was lost while it carried out the step{about}")
    }

    /// Whether the old cluster has completed the file's run without a delivery, and that run is still open here.
    pub(super) fn has_ended_undelivered(&self, old_row: &Transfer) -> bool {
        use Undelivered::{ConditionsNotMet, DeliverySkipped, NothingLeft, Outdated};
        matches!(old_row.mark(), Some(ConditionsNotMet | DeliverySkipped(_) | NothingLeft | Outdated))
            && matches!(old_row.event.and_then(|id| self.merge_of(id)), Some(RunMerge::End(_)))
            && self.accepts_all_changes()
            && !self.is_delivered_at_new(old_row.id)
    }

    /// The steps that the old cluster has reached wait for an operator. The promotion's doubt about the others ends.
    fn doubts_of_kept(&self, old: &EventRecord, new: &EventRecord) -> Vec<LateEffect> {
        let progress = self.old.progress_of(old);
        let runs = &self.old.state.runs;
        let may_have_delivered = |step: u32| {
            runs.deliveries(old.id, step).delivered().next().is_some()
                || (runs.has_started_deliveries(old.id, step) && self.awaits_ended_delivery(old))
        };
        let mut steps = deliveries_ahead(self.new, new, new.next_step);
        if old.route.steps == new.route.steps && !self.has_earlier_doubt(old) {
            steps.retain(|step| *step < progress.step || progress.doubts.contains(step) || may_have_delivered(*step));
        }
        let is_free = |step: &u32| !steps.contains(step) && *step == new.next_step && self.is_held_by_promotion(new);
        let is_released = matches!(&new.state, EventState::OutcomeUnknown { step, .. } if is_free(step));
        let start = is_released.then_some(LateEffect::StartRun { event: new.id, start: RunStart::Ready });
        [LateEffect::Doubt { event: new.id, steps }].into_iter().chain(start).collect()
    }

    fn run_of(&self, old: &EventRecord, progress: &OldProgress) -> Result<LateRun, Omission> {
        let state = &self.old.state;
        let mut run = state.runs.rows().get(&old.id).cloned();
        let rows = state.runs.delivery_states().range((old.id, 0)..=(old.id, u32::MAX));
        let mut deliveries: Vec<_> = rows
            .map(|((_, step), _)| *step)
            .chain([progress.step])
            .collect::<BTreeSet<_>>()
            .into_iter()
            .map(|step| {
                let rest = if step == progress.step {
                    state.runs.deliveries(old.id, step).rest
                } else {
                    state.runs.delivery_states().get(&(old.id, step)).cloned().unwrap_or_default()
                };
                (step, rest)
            })
            .collect();
        // If only some files are in doubt, an operator answers for each. Otherwise one answer covers all that remain.
        let is_by_file = self.old.is_complete && progress.doubts == self.old.progress_of(old).doubts;
        let is_send =
            matches!(old.route.steps.get(progress.step as usize), Some(Step::Action { kind: ActionKind::Send, .. }));
        for (_, files) in deliveries.iter_mut().filter(|(step, _)| *step == progress.step) {
            files.retain(|_, state| *state == DeliveryState::Delivered || (is_by_file && is_send));
            // The site's answer proves nothing, because the partner has had time to collect the file.
            files.values_mut().for_each(|state| *state = DeliveryState::AwaitsOperator.max(*state));
        }
        deliveries.retain(|(_, files)| !files.is_empty());
        if let Some(run) = &mut run {
            run.progress.is_in_doubt &= is_by_file;
        }
        let data = old.data().map(|data| data.read()).transpose();
        let lane =
            state.queue.lanes().get(&old.lane).map_or_else(|| LaneName::of(&old.account), |lane| lane.name.clone());
        Ok(LateRun {
            event: old.id,
            kind: old.kind.clone(),
            account: old.account.clone(),
            lane,
            route: encode(&self.restored_route(old))?,
            file: old.file().cloned(),
            data: data.map_err(Omission::UnreadableData)?.unwrap_or_default().to_vec(),
            created_ms: self.since_creation_of(&old.account, old.created_ms),
            next_step: progress.step,
            attempt: old.attempt,
            run,
            files: state.runs.files().get(&old.id).cloned(),
            placements: state.runs.placements().get(&old.id).cloned(),
            deliveries,
        })
    }
}
