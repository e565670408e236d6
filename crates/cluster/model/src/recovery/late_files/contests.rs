//! Keeps the conflicts that the report names in the rows of their transfers, so that a reconciliation lists them too.

use super::change::LateEffect;
use super::new_site::Sites;
use super::old_site::OldSiteState;
use super::progress::LateDeliveryState;
use super::tables::LateRemark;
use crate::ids::TransferId;
use crate::reconciliation::{Addressee, ContestKind, LateAttempt};

impl OldSiteState {
    /// The attempts that may have arrived since the sites parted; `None` if the records show none.
    fn late_attempts(&self, id: TransferId) -> Option<Vec<LateAttempt>> {
        let mut attempts = self.state.transfers.get(&id)?.attempts_after(self.promotion.left_ms);
        // An attempt that the site had not finished has left no fact.
        for event in self.runs.get(id).iter().filter_map(|event| self.state.queue.events().get(event)) {
            let deliveries = self.deliveries_in_run(event, id);
            for one in deliveries.iter().filter(|one| one.state == LateDeliveryState::OutcomeUnknown) {
                let index = one.step - 1;
                let destinations = match event.delivery() {
                    Some(origin) => vec![origin.destination.clone().into()],
                    None => Addressee::all_of(&self.state, &event.account, event.route.steps.get(index as usize)?),
                };
                let step = event.delivery().is_none().then_some(index);
                attempts.extend(destinations.into_iter().map(|destination| LateAttempt { destination, step }));
            }
        }
        (!attempts.is_empty()).then_some(attempts)
    }
}

impl Sites<'_> {
    /// `twin` is the new site's transfer of the file, which is `id` itself unless the file was sent again. Drops the remark about a
    /// double delivery if each site has provably served other destinations.
    pub(super) fn contests(
        &self,
        id: TransferId,
        twin: TransferId,
        remarks: &mut Vec<LateRemark>,
    ) -> Option<LateEffect> {
        let kind = if remarks.contains(&LateRemark::DeliveredAtBothSites) {
            ContestKind::Sent
        } else {
            remarks.contains(&LateRemark::RefusedAtOldSite).then_some(ContestKind::Refused)?
        };
        let row = self.new.transfers.get(&twin).filter(|_| self.new.formats().has(crate::Feature::BalancedDays))?;
        let mut contests = row.attempts_since(self.promoted_ms(), kind, |event| self.is_own_event(event));
        let earlier = self.old.late_attempts(id).filter(|_| kind == ContestKind::Sent && !contests.is_empty());
        if let Some(earlier) = earlier {
            let has_only_sites = contests.iter().all(|one| matches!(one.destination, Addressee::Site(_)));
            contests.retain(|one| earlier.iter().any(|other| one.may_repeat(other)));
            if contests.is_empty() && has_only_sites && self.has_same_run(id, twin) {
                remarks.retain(|remark| *remark != LateRemark::DeliveredAtBothSites);
            }
        }
        (!contests.is_empty()).then_some(LateEffect::Contests { file: twin, contests })
    }

    /// Whether both clusters have worked on one run with the same steps, so that two deliveries of it have two receivers.
    fn has_same_run(&self, id: TransferId, twin: TransferId) -> bool {
        let rows = self.old.state.transfers.get(&id).zip(self.new.transfers.get(&id));
        let left_ms = self.old.promotion.left_ms;
        id == twin
            && self.old.is_complete
            && rows.is_some_and(|(old, new)| {
                old.event == new.event
                    && old.event.is_some_and(|run| [old, new].iter().all(|row| !row.has_restarted_after(run, left_ms)))
            })
    }
}
