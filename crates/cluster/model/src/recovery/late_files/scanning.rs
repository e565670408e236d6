//! Carries the verdicts of the old site's virus scanners over to the new site.

use std::collections::BTreeSet;

use super::change::LateEffect;
use super::omission::Omission;
use super::plan::Planner;
use super::runs::RunMerge;
use super::tables::LateRemark;
use crate::files::QuarantinedFile;
use crate::ids::{BlobId, TransferId};
use crate::step_report::{StepReport, StepResult};

impl Planner<'_> {
    /// Whether the new site's scanner has refused the upload for the same reason, and a person has since released or deleted it.
    fn is_refusal_decided(&self, refused: &QuarantinedFile, merges: &[RunMerge<'_>]) -> bool {
        let sites = self.sites;
        let file = &refused.original.file;
        let rows = sites.old.state.transfers.get(&file.transfer).zip(sites.new.transfers.get(&file.transfer));
        let Some((old_row, new_row)) = rows else { return false };
        let is_refusal = |one: &&StepReport| one.kind == "scan" && matches!(one.result, StepResult::Failed { .. });
        let Some(refusal) = old_row.steps.iter().rfind(is_refusal) else { return false };

        new_row.blob == file.blob
            && !sites.new.contents.is_held(file.blob)
            && merges.iter().all(|merge| matches!(merge, RunMerge::Keep { .. }))
            && new_row.steps.iter().any(|one| one.started_ms >= sites.promoted_ms() && one.result == refusal.result)
    }

    /// The remark for a restored quarantine, if work of the new site on the file stays in force.
    pub(super) fn remark_on_quarantine(&self, id: TransferId, effects: &[LateEffect]) -> Option<LateRemark> {
        let sites = self.sites;
        let is_overtaken = |effect: &LateEffect| {
            let LateEffect::Quarantine(row) = effect else { return false };
            let is_kept = !sites.is_late_event(row.event)
                && matches!(sites.merge_of(row.event), None | Some(RunMerge::Keep { .. }));
            !sites.new.contents.is_held(row.original.file.blob)
                && (is_kept || sites.own_runs_of(id).next().is_some() || sites.is_delivered_at_new(id))
        };
        let remark = if sites.accepts_all_changes() {
            LateRemark::QuarantinedAtOldSite
        } else {
            LateRemark::ProcessedAtBothSites
        };
        (!sites.old.is_late(id) && effects.iter().any(is_overtaken)).then_some(remark)
    }

    /// Carries over the holds and the quarantine. They precede the end of a run, which would quarantine a file that is still held.
    pub(super) fn add_scanning(
        &self,
        id: TransferId,
        merges: &[RunMerge<'_>],
        effects: &mut Vec<LateEffect>,
    ) -> Result<(), Omission> {
        let sites = self.sites;
        let old = &sites.old.state;
        let mut scanning = Vec::new();
        let mut contents = BTreeSet::new();
        for row in self.quarantined.get(&id).into_iter().flatten() {
            let blob = row.original.file.blob;
            let was_inherited = sites.old.base.as_ref().is_some_and(|base| base.files.quarantine().contains(&blob));
            if !sites.new.files.quarantine().contains(&blob) && !was_inherited && !self.is_refusal_decided(row, merges)
            {
                sites.check_account(&row.original.account)?;
                contents.insert(blob);
                let since_ms = sites.since_creation_of(&row.original.account, row.since_ms);
                scanning.push(LateEffect::Quarantine(QuarantinedFile { since_ms, ..(*row).clone() }));
            }
        }
        contents.extend(
            effects
                .iter()
                .filter_map(|effect| if let LateEffect::Place(one) = effect { Some(one.file.blob) } else { None }),
        );
        for merge in merges {
            match merge {
                RunMerge::Take(event) => contents.extend(old.runs.work_files(event).iter().map(|one| one.file.blob)),
                RunMerge::End(event) => {
                    contents.extend(sites.new.runs.work_files(event).iter().map(|one| one.file.blob))
                }
                RunMerge::Keep { .. } => {}
            }
        }
        // Contents that the new site has scanned itself keep its verdict.
        let is_open = |blob: &BlobId| {
            let is_known = sites.new.contents.has_contents(*blob) && !sites.new.recovery.late.staged.contains(blob);
            let is_cleared = is_known && !sites.new.contents.is_held(*blob) && !old.files.quarantine().contains(blob);
            !is_cleared
                && !sites.new.files.quarantine().contains(blob)
                && sites.new.contents.is_held(*blob) != old.contents.is_held(*blob)
        };
        let holds = contents.into_iter().filter(is_open);
        let holds =
            holds.map(|contents| LateEffect::Hold { contents, scanner: old.contents.held().get(&contents).cloned() });
        let at = effects.iter().position(|effect| !matches!(effect, LateEffect::Log(_))).unwrap_or(effects.len());
        effects.splice(at..at, holds.chain(scanning).collect::<Vec<_>>());
        Ok(())
    }
}
