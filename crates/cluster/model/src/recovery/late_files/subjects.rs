//! The fate of each subject of the old cluster's state, and the report's lines about those that the plan does not merge.

use super::old_site::OldSiteState;
use super::tables::LateKey;
use crate::recovery::{Effect, RecoveryReport};
use crate::state::State;

impl OldSiteState {
    /// The transfers without a row that the old cluster may itself have restored after the sites parted. Their numbers and times look early.
    fn unlogged_restores(&self) -> usize {
        let audit = &self.state.audit;
        let left_ms = self.promotion.left_ms;
        let may_have_restored = audit.values().next().is_none_or(|oldest| oldest.at_ms >= left_ms)
            || audit.values().any(|row| row.at_ms >= left_ms && row.operation == "late-files.restore");
        let unlogged = self.state.recovery.late.restored.iter().filter(|(key, _)| {
            matches!(key, LateKey::Transfer(id) if self.state.transfer(*id).is_none())
                && self.base.as_ref().map_or(may_have_restored, |base| !base.recovery.late.restored.contains(*key))
        });
        unlogged.count()
    }

    /// Adds the late changes that hold no file, and that a person may want to repeat.
    pub fn report_unmerged(&self, report: &mut RecoveryReport) {
        // The pattern names every subject, so that a new one does not compile until it is decided here.
        #[rustfmt::skip]
        let State {
            // `plan` merges these with each transfer or run.
            files: _, contents: _, queue: _, runs: _, transfers: _, history: _, as2: _,
            // `memory` merges these.
            guards: _, gate: _,
            // `holders` restores or names the contents of these.
            archive: _, uploads: _, grants,
            // The new cluster derives these from the restored transfers.
            tracking: _, expectations: _,
            // Administrators change these, and the audit log counts their changes.
            audit, parameters: _, partners: _, administrators: _, approvals: _, configuration: _, routes: _,
            integrations: _, reviews: _, migration: _, trust: _,
            // These belong to the old cluster's nodes and log.
            header: _, members: _, encryption: _, recovery: _, backlog: _, limits: _, is_repaired: _,
            bypasses_gate: _,
        } = &self.state;
        let left_ms = self.promotion.left_ms;
        report.add(
            Effect::Lost,
            "late-twice",
            self.unlogged_restores(),
            "transfers that the old cluster had itself restored and no longer records, so this report may be incomplete",
            "save the old cluster's files with --all --export, and compare them with the report of that restore",
        );
        report.add(
            Effect::Cancelled,
            "late-changes",
            audit.values().filter(|row| row.at_ms > left_ms && !row.changes.is_empty()).count(),
            "changes by administrators that only the old cluster has",
            "read them in the audit log of a copy ('flotilla recover --stopped'), and repeat those that still matter",
        );
        report.add(
            Effect::Cancelled,
            "late-grants",
            grants
                .values()
                .filter(|row| row.created_ms > left_ms && row.end.is_none() && !row.keeps_contents())
                .count(),
            "invitations, password resets and links by people that only the old cluster has",
            "send them again",
        );
    }
}
