//! The fate of each subject of the old site's state, and the report's lines about those that the plan does not merge.

use super::old_site::OldSiteState;
use crate::recovery::{Effect, RecoveryReport};
use crate::state::State;

impl OldSiteState {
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
            // The new site derives these from the restored transfers.
            tracking: _, expectations: _,
            // Administrators change these, and the audit log counts their changes.
            audit, parameters: _, partners: _, administrators: _, approvals: _, configuration: _, routes: _,
            integrations: _, reviews: _, migration: _, trust: _,
            // These belong to the old site's nodes and log.
            header: _, members: _, encryption: _, recovery: _, backlog: _, limits: _, is_repaired: _,
        } = &self.state;
        let left_ms = self.promotion.left_ms;
        report.add(
            Effect::Cancelled,
            "late-changes",
            audit.values().filter(|row| row.at_ms > left_ms && !row.changes.is_empty()).count(),
            "changes by administrators that only the old site has",
            "read them in the audit log of a copy ('flotilla recover --stopped'), and repeat those that still matter",
        );
        report.add(
            Effect::Cancelled,
            "late-grants",
            grants
                .values()
                .filter(|row| row.created_ms > left_ms && row.end.is_none() && !row.keeps_contents())
                .count(),
            "invitations, password resets and links by people that only the old site has",
            "send them again",
        );
    }
}
