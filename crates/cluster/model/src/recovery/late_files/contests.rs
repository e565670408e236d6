//! Keeps the conflicts that the report names in the rows of their transfers, so that a reconciliation lists them too.

use std::collections::BTreeSet;

use super::change::LateEffect;
use super::new_site::Sites;
use super::old_site::OldSiteState;
use super::progress::LateDeliveryState;
use super::tables::LateRemark;
use crate::ids::TransferId;
use crate::queue::{EventRecord, EventState};
use crate::reconciliation::{Addressee, Contest, ContestKind};
use crate::routes::Step;
use crate::transfers::DeliveryId;

impl OldSiteState {
    fn attempts_in_flight(&self, id: TransferId) -> Vec<(&EventRecord, DeliveryId)> {
        let events = self.runs.get(id).iter().filter_map(|event| self.state.queue.events().get(event));
        let mut attempts = Vec::new();
        for event in events.filter(|event| matches!(event.state, EventState::Leased(_))) {
            let deliveries = self.deliveries_in_run(event, id);
            let unknown = deliveries.iter().filter(|one| one.state == LateDeliveryState::OutcomeUnknown);
            attempts
                .extend(unknown.map(|one| (event, DeliveryId { event: event.id, step: one.step - 1, position: 0 })));
        }
        attempts
    }

    /// The destinations that may have got the file since the sites parted, by this site's own settings.
    fn unknown_outcomes(&self, id: TransferId) -> Vec<Contest> {
        let row = self.state.transfers.get(&id);
        let mut contests = row.map(|row| row.doubts_since(self.promotion.left_ms + 1)).unwrap_or_default();
        for (event, attempt) in self.attempts_in_flight(id) {
            let destinations = match event.delivery() {
                Some(origin) => vec![origin.destination.clone().into()],
                None => Addressee::all_of(&self.state, &event.account, &event.route.steps[attempt.step as usize]),
            };
            contests.extend(destinations.into_iter().map(|one| Contest::interrupted(event.run_id(), attempt, one)));
        }
        contests
    }

    /// Whether the event may have been carrying out the contested delivery, or another way to its receiver. That leaves no fact.
    fn may_have_begun(&self, event: &EventRecord, id: TransferId, contest: &Contest) -> bool {
        let is_contested = |step: u32| match event.delivery() {
            Some(origin) => {
                event.id == contest.id.event || Addressee::from(origin.destination.clone()) == contest.destination
            }
            None => step == contest.id.step || event.route.steps[..step as usize].contains(&Step::OnFailure),
        };
        let deliveries = self.deliveries_in_run(event, id);
        let mut unknown = deliveries.iter().filter(|one| one.state == LateDeliveryState::OutcomeUnknown);
        unknown.any(|one| event.run_id() != contest.run || is_contested(one.step - 1))
    }

    /// Whether the records prove that the site has served only other destinations of the same run.
    fn has_left_out(&self, id: TransferId, contest: &Contest) -> bool {
        let mut events = self.runs.get(id).iter().filter_map(|event| self.state.queue.events().get(event));
        self.is_complete
            && self.state.transfers.get(&id).is_some_and(|row| row.has_left_out(contest, self.promotion.left_ms))
            && !events.any(|event| self.may_have_begun(event, id, contest))
    }
}

impl Sites<'_> {
    /// The old site's attempts in flight whose deliveries a person has ended at the new site, for example by a rejection.
    fn ended_attempts(&self, id: TransferId) -> Vec<Contest> {
        let Some(row) = self.new.transfers.get(&id) else { return Vec::new() };
        let mut contests = Vec::new();
        for (event, attempt) in self.old.attempts_in_flight(id) {
            let destination = event.delivery().map(|origin| Addressee::from(origin.destination.clone()));
            contests.extend(row.ended_unasked(event.run_id(), attempt, destination.as_ref()));
        }
        contests
    }

    /// The old site's unknown outcomes that no run will ask about. `contested` is the effect of [`Self::contests`].
    pub(super) fn interruptions(
        &self,
        id: TransferId,
        is_sent_again: bool,
        contested: Option<&LateEffect>,
        remarks: &mut Vec<LateRemark>,
    ) -> Option<LateEffect> {
        if !self.new.formats().has(crate::Feature::BalancedDays) {
            return None;
        }
        let mut contests;
        if is_sent_again || remarks.contains(&LateRemark::DeliveredAtBothSites) {
            let listed = if let Some(LateEffect::Contests { contests, .. }) = contested { &contests[..] } else { &[] };
            let mut seen: BTreeSet<_> = listed.iter().map(|one| one.destination.clone()).collect();
            contests = self.old.unknown_outcomes(id);
            contests.retain(|one| seen.insert(one.destination.clone()));
        } else {
            contests = self.ended_attempts(id);
            remarks.extend((!contests.is_empty()).then_some(LateRemark::InterruptedAtOldSite));
        }
        (!contests.is_empty()).then_some(LateEffect::Contests { file: id, contests })
    }

    /// `twin` is the new site's transfer of the file, which is `id` itself unless the file was sent again. Drops the remark about a
    /// double delivery if the sites have provably divided the destinations of one run between them.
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
        let since_ms = self.promoted_ms();
        let mut contests = row.attempts_since(since_ms, kind, |event| self.is_own_event(event));
        if kind == ContestKind::Sent && !contests.is_empty() && id == twin && !row.has_fallback_since(since_ms) {
            contests.retain(|one| row.has_restarted_after(one.run, since_ms) || !self.old.has_left_out(id, one));
            if contests.is_empty() {
                remarks.retain(|remark| *remark != LateRemark::DeliveredAtBothSites);
            }
        }
        (!contests.is_empty()).then_some(LateEffect::Contests { file: twin, contests })
    }
}
