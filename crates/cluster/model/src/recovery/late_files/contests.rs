//! Keeps the conflicts that the report names in the rows of their transfers, so that a reconciliation lists them too.

use super::change::{LateEffect, LateTransfer};
use super::new_site::Sites;
use super::progress::LateDeliveryState;
use super::tables::LateRemark;
use crate::ids::TransferId;
use crate::reconciliation::{Attempts, ContestKind};

impl Sites<'_> {
    /// `twin` is the new site's transfer of the file, which is `id` itself unless the file was sent again.
    fn contested_destinations(&self, id: TransferId, twin: TransferId, kind: ContestKind) -> Attempts {
        let Some(new_row) = self.new.transfers.get(&twin) else { return Attempts::new() };
        let mut tried = new_row.destinations_tried_since(self.promoted_ms(), |run| self.is_own_event(run));
        // An attempt that the old site had not finished has left no fact.
        let is_recorded = self.old.deliveries_of(id).iter().all(|one| one.state != LateDeliveryState::OutcomeUnknown);
        if let Some(old_row) = self.old.state.transfers.get(&id).filter(|_| is_recorded && kind == ContestKind::Sent) {
            let reached = old_row.destinations_reached_after(self.old.promotion.left_ms);
            tried.retain(|destination, _| reached.contains_key(destination));
        }
        tried
    }

    pub(super) fn record_contests(
        &self,
        id: TransferId,
        twin: TransferId,
        remarks: &[LateRemark],
        effects: &mut Vec<LateEffect>,
    ) {
        let kind = if remarks.contains(&LateRemark::DeliveredAtBothSites) {
            ContestKind::Sent
        } else if remarks.contains(&LateRemark::RefusedAtOldSite) {
            ContestKind::Refused
        } else {
            return;
        };
        let destinations = self.contested_destinations(id, twin, kind);
        if destinations.is_empty() || !self.new.formats().has(crate::Feature::BalancedDays) {
            return;
        }
        if !effects.iter().any(|effect| matches!(effect, LateEffect::Log(_)))
            && let Some(row) = self.new.transfers.get(&id).cloned()
        {
            effects.insert(0, LateEffect::Log(Box::new(LateTransfer { row, received: None, sent: Vec::new() })));
        }
        if let Some(LateEffect::Log(logged)) = effects.iter_mut().find(|effect| matches!(effect, LateEffect::Log(_))) {
            logged.row.note_contests(kind, destinations);
        }
    }
}
