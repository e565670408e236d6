//! Decides whether a merged row marks its file as undelivered. Each site's mark covers only the work of that site.

use super::change::LateEffect;
use super::plan::Planner;
use super::runs::RunMerge;
use crate::files::Receiver;
use crate::ids::{EventId, TransferId};
use crate::transfers::Undelivered::{ContinuedBy, Gone, GoneInDoubt, PublicationDropped, Replaced, ReplacedInDoubt};
use crate::transfers::{NameScope, Transfer, TransferState};

impl Planner<'_> {
    pub(super) fn settle_mark(&self, row: &mut Transfer, old_row: &Transfer, new_row: &Transfer) {
        let has_lost_name =
            matches!(new_row.mark(), Some(Gone | GoneInDoubt | Replaced | ReplacedInDoubt | ContinuedBy(_)));
        let has_begun_here = new_row.names().iter().any(|name| matches!(name.place, NameScope::Site { .. }));
        let mark = match row.mark() {
            Some(Gone | GoneInDoubt) if self.is_completed_late(old_row) => None,
            Some(Gone) if !has_lost_name && has_begun_here => Some(GoneInDoubt),
            None if has_lost_name && !self.has_way_out(row.id) => new_row.mark().cloned(),
            None if old_row.awaited_run().is_some() && self.loses_selection(new_row) => old_row.mark().cloned(),
            _ => return,
        };
        row.set_mark(mark);
    }

    /// Whether a guarded file has lost the name that its schedule needs. The new site's mark has left the log with its row.
    pub(super) fn is_gone_unlogged(&self, old_row: &Transfer) -> bool {
        let sites = self.sites;
        let Transfer { id, account, path, blob, .. } = old_row;
        !sites.old.is_late(*id)
            && (old_row.mark().is_none() || old_row.awaited_run().is_some())
            && sites.old.state.gate.is_guarded(*id)
            && crate::routes::wait_for_run(sites.new, account, path).is_some()
            && !crate::runs::is_in_folder(sites.new, account, path, *blob)
            && !sites.new.gate.has_records(*id)
            && sites.own_runs_of(*id).all(|run| run.file().is_some())
            && !self.has_way_out(*id)
    }

    /// Whether the new site has ended a run that both sites had, and none of its deliveries comes back. Its row has left the log there.
    pub(super) fn has_ended_unlogged(&self, old_row: &Transfer, run: EventId) -> bool {
        let sites = self.sites;
        let is_of_run = |id: &EventId| sites.old.state.queue.events().get(id).is_some_and(|one| one.run_id() == run);
        let returns =
            |id: &EventId| is_of_run(id) && (sites.is_late_event(*id) || sites.new.queue.events().contains(id));
        sites.accepts_all_changes()
            && !sites.old.is_late(old_row.id)
            && !sites.is_late_event(run)
            && !sites.new.queue.events().contains(&run)
            && !sites.old.runs.get(old_row.id).iter().any(returns)
    }

    /// Whether the old site has delivered the file after the reserve's last entry, and has nothing left to do.
    pub(super) fn is_completed_late(&self, old_row: &Transfer) -> bool {
        let old = self.sites.old;
        let left_ms = old.promotion.left_ms;
        (old_row.is_sent_after(left_ms) || old_row.receivers().iter().any(|one| one.at_ms > left_ms))
            && old_row.standing().state == TransferState::Processed
            && old_row.mark().is_none()
            && old.runs.get(old_row.id).is_empty()
    }

    /// Whether the old site contributes a delivery of the file, a run that delivers it, or a name that a schedule can find.
    fn has_way_out(&self, id: TransferId) -> bool {
        let names = self.names.effects(self.sites, id, false, self.keeps_both);
        names.is_ok_and(|names| names.effects.iter().any(|effect| matches!(effect, LateEffect::Place(_))))
            || self.sites.old.state.gate.has_records(id)
            || self.sites.old.deliveries_of(id).iter().any(|one| one.kind != "notify")
    }

    /// Whether the restore ends all runs that have the file here, before any has delivered it.
    fn loses_selection(&self, new_row: &Transfer) -> bool {
        let runs = self.sites.new_runs.get(new_row.id);
        !runs.is_empty()
            && runs.iter().all(|id| matches!(self.sites.merge_of(*id), Some(RunMerge::End(_))))
            && !self.sites.is_delivered_at_new(new_row.id)
            && new_row.receivers().is_empty()
    }

    /// The files of a repeated transfer are not restored, so a receiver that had not collected its copy depends on `again`.
    pub(super) fn mark_dropped_publication(&self, row: &mut Transfer, again: TransferId) {
        let repeated = self.sites.new.transfers.get(&again);
        let is_dropped = |one: &Receiver| {
            let copy = self.sites.old.state.file(&one.account, &one.path);
            copy.is_some_and(|file| file.transfer == row.id && file.fetched_ms.is_none())
                && repeated.is_none_or(|twin| twin.receivers().iter().all(|other| other.account != one.account))
        };
        if row.receivers().iter().any(is_dropped) {
            row.set_mark(Some(PublicationDropped));
        }
    }
}
