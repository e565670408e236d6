//! The work of the new site since the promotion. The restore never undoes or repeats any of it.

use std::collections::{BTreeMap, BTreeSet};

use super::old_site::{NamedPlaces, OldSiteState, RunsOfTransfers, own_file};
use super::omission::Omission;
use super::receivers::FormerReceiver;
use super::runs::RunMerge;
use super::tables::LateKey;
use crate::files::FileRecord;
use crate::ids::{EventId, Sha256, TransferId};
use crate::names::{AccountName, FilePath};
use crate::parameters::{FormerCluster, end_of_skipped_ids};
use crate::queue::{EventRecord, EventState};
use crate::recovery::promotion::reason_for_holding;
use crate::runs;
use crate::state::State;
use crate::step_report::{StepReport, StepResult};
use crate::transfers::{KnownName, NameScope, Transfer};

/// Both sites, as the comparison sees them.
pub(super) struct Sites<'a> {
    pub(super) old: &'a OldSiteState,
    pub(super) new: &'a State,
    pub(super) former: FormerCluster,
    pub(super) new_runs: RunsOfTransfers,
    pub(super) named_at_new: NamedPlaces,
    pub(super) former_receivers: Vec<FormerReceiver>,
    /// For each transfer of the old site, the new site's transfer of the same file.
    pub(super) repetitions: BTreeMap<TransferId, TransferId>,
    /// The late transfers that resemble one which a guard of the new site has judged, or may have forgotten.
    pub(super) judged_twice: BTreeSet<TransferId>,
    /// Those of them whose twins it may have forgotten.
    pub(super) outlived: BTreeSet<TransferId>,
    /// The files that the old site's guards have judged late.
    pub(super) judged: BTreeMap<TransferId, crate::guards::JudgedFile>,
    /// The accounts and checksums of the new site's other uploads, except empty ones.
    unmatched: BTreeSet<(&'a AccountName, Sha256)>,
}

/// The names that a transfer's file has had in its account.
fn own_names(row: &Transfer) -> impl Iterator<Item = &FilePath> {
    let is_own = |name: &&KnownName| matches!(&name.place, NameScope::Account(account) if *account == row.account);
    std::iter::once(&row.path).chain(row.names().iter().filter(is_own).map(|name| &name.path))
}

pub(super) fn first_own_transfer(old: &OldSiteState) -> TransferId {
    TransferId(end_of_skipped_ids(old.promotion.last_transfer.0) + 1)
}

impl<'a> Sites<'a> {
    pub(super) fn new(old: &'a OldSiteState, new: &'a State, former: FormerCluster) -> Self {
        let new_runs = RunsOfTransfers::of(new);
        let named_at_new = NamedPlaces::since(new, old.promotion.promoted_ms);
        let repetitions = BTreeMap::new();
        let unmatched = BTreeSet::new();
        let mut judged_twice =
            old.state.guards.also_judged_by(&new.guards, old.promotion.left_ms, first_own_transfer(old));
        let outlived = super::outlived::outlived_files(old, new);
        judged_twice.extend(&outlived);
        let judged = old.state.guards.judged_since(old.promotion.left_ms);
        let mut sites = Self {
            old,
            new,
            former,
            judged,
            judged_twice,
            outlived,
            new_runs,
            named_at_new,
            former_receivers: Vec::new(),
            repetitions,
            unmatched,
        };
        sites.repetitions = sites.find_repetitions();
        sites.former_receivers = sites.find_former_receivers();
        let matched: BTreeSet<TransferId> = sites.repetitions.values().copied().collect();
        let own = new.transfers.range(first_own_transfer(old)..).map(|(_, row)| row);
        let own = own.filter(|row| row.length > 0 && !matched.contains(&row.id));
        sites.unmatched = own.map(|row| (&row.account, row.sha256)).collect();
        sites
    }

    /// Whether the new site has received the bytes of a late file under another name. The partner may have meant it as a repetition.
    pub(super) fn has_same_bytes(&self, transfer: TransferId) -> bool {
        self.old.state.transfers.get(&transfer).is_some_and(|row| {
            (self.old.is_late(transfer) || self.is_named_late(row))
                && self.unmatched.contains(&(&row.account, row.sha256))
        })
    }

    /// Whether the new site's formats have the changes for the gate, the archive and links.
    pub(super) fn accepts_all_changes(&self) -> bool {
        self.new.formats().has(crate::Feature::SafeRecovery)
    }

    pub(super) fn promoted_ms(&self) -> u64 {
        self.old.promotion.promoted_ms
    }

    /// Whether the new site has created the event.
    pub(super) fn is_own_event(&self, event: EventId) -> bool {
        event.0 > end_of_skipped_ids(self.former.last_event.0)
    }

    /// Whether the old site has created the event after the reserve's last entry.
    pub(super) fn is_late_event(&self, event: EventId) -> bool {
        event > self.former.last_event && !self.is_own_event(event)
    }

    /// Whether only the old site has got the transfer or one of its runs from a still older one. Their ids look as if the reserve had had them.
    pub(super) fn is_restored_late(&self, old_row: &Transfer) -> bool {
        let lacks_run = |own: &Transfer| own.event < old_row.event || self.lacks_earlier_run(own, old_row);
        old_row.is_restored_after(self.old.promotion.left_ms)
            && self.new.transfers.get(&old_row.id).is_none_or(lacks_run)
    }

    /// Whether the old site has got the transfer as a late file, and has an open run for it that the new site lacks.
    pub(super) fn lacks_restored_run(&self, transfer: TransferId) -> bool {
        let is_missing = |id: &EventId| !self.is_late_event(*id) && !self.new.queue.events().contains(id);
        self.old.state.recovery.late.restored.contains(&LateKey::Transfer(transfer))
            && self.old.runs.get(transfer).iter().any(is_missing)
    }

    /// Whether a run with a number from before the parting is open at the old site, and has never had the file here.
    fn lacks_earlier_run(&self, own: &Transfer, old_row: &Transfer) -> bool {
        let open = self.old.runs.get(own.id).iter().filter_map(|id| self.old.state.queue.events().get(id));
        let is_missing = |id: EventId| !self.is_late_event(id) && !self.new.queue.events().contains(&id);
        let mut missing = open.filter(|event| is_missing(event.id) || is_missing(event.run_id()));
        missing.any(|event| {
            let run = event.run_id();
            old_row.has_plan_of(run) && !own.has_plan_of(run)
        })
    }

    /// Whether the file was deleted, overwritten, replaced or continued at the old site before a schedule of either site took it.
    pub(super) fn has_lost_its_name(&self, old_row: &Transfer) -> bool {
        use crate::transfers::Undelivered::{ContinuedBy, Gone, GoneInDoubt, PartGone, Replaced, ReplacedInDoubt};
        let mut runs = self.new_runs.get(old_row.id).iter().filter_map(|event| self.new.queue.events().get(event));
        matches!(old_row.mark(), Some(Gone | GoneInDoubt | PartGone | Replaced | ReplacedInDoubt | ContinuedBy(_)))
            && self.accepts_all_changes()
            && !self.new.gate.has_records(old_row.id)
            && !self.is_renamed_at_new(old_row)
            && runs.all(|run| {
                run.file().is_some() || matches!(self.merge_of(run.id), Some(RunMerge::End(_) | RunMerge::Take(_)))
            })
    }

    /// Whether the reserve knew the transfer under its temporary name only.
    pub(super) fn is_named_late(&self, old_row: &Transfer) -> bool {
        let is_temporary =
            |row: &Transfer| crate::parameters::temporary_names(&self.old.state).contain(row.path.file_name());
        !is_temporary(old_row) && self.new.transfers.get(&old_row.id).is_some_and(is_temporary)
    }

    /// A file is the same if it has the same Message-ID, is the same version of a remote file, or has the same account, name and bytes. Each
    /// upload to the new site stands for one upload to the old site.
    fn find_repetitions(&self) -> BTreeMap<TransferId, TransferId> {
        let old = &self.old.state;
        let new = self.new;
        let mut uploads: BTreeMap<(&AccountName, Sha256), Vec<&Transfer>> = BTreeMap::new();
        // An upload that still has its temporary name may never be finished.
        let is_temporary = |row: &Transfer| crate::parameters::temporary_names(new).contain(row.path.file_name());
        for (_, row) in new.transfers.range(first_own_transfer(self.old)..).filter(|(_, row)| !row.is_run()) {
            uploads.entry((&row.account, row.sha256)).or_default().push(row);
        }
        let at_sites = old.runs.fetched().iter().filter(|(key, _)| key.0 != crate::FetchedFile::RECENT_FILES);
        let fetched_twice = at_sites.filter_map(|(key, row)| {
            let other =
                new.runs.fetched().get(key).filter(|other| other.version == row.version && other.blob != row.blob)?;
            Some((row.blob, new.transfers.by_blob().get(&other.blob).copied().unwrap_or_default()))
        });
        let fetched_twice: BTreeMap<_, _> = fetched_twice.collect();
        let mut repetitions = BTreeMap::new();
        for row in old.transfers.values().filter(|row| self.old.is_late(row.id) || self.is_named_late(row)) {
            let is_same = |other: &&Transfer| {
                (is_temporary(row) || !is_temporary(other))
                    && own_names(other).any(|name| own_names(row).any(|own| own == name))
            };
            let again = match old.as2.inbox().messages.get(&row.id) {
                Some(message) => new.as2.message(&message.partner, &message.message_id).map(|(id, _)| id),
                None => fetched_twice.get(&row.blob).copied(),
            };
            let again = again.filter(|id| *id != row.id).or_else(|| {
                let candidates = uploads.get_mut(&(&row.account, row.sha256))?;
                candidates.iter().position(is_same).map(|at| candidates.remove(at).id)
            });
            repetitions.extend(again.map(|again| (row.id, again)));
        }
        repetitions
    }

    /// Whether a file that the old site lacks under this name got the name at the new site.
    pub(super) fn is_named_at_new(&self, owner: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
        if file.arrived_ms >= self.promoted_ms() {
            return true;
        }
        if let Some(base) = &self.old.base {
            return own_file(base, owner, path).is_none_or(|former| former.blob != file.blob);
        }
        let rows = self.old.state.transfers.get(&file.transfer).zip(self.new.transfers.get(&file.transfer));
        let has_name = |row: &Transfer| self.has_had_name(row, owner, path);
        rows.is_some_and(|(old_row, new_row)| has_name(new_row) && !has_name(old_row))
            || self.named_at_new.cover(owner, path)
            || !self.may_have_lost_entry(owner, path)
    }

    /// Whether the old site has changed its deepest folder on this path since the reserve's last entry.
    pub(super) fn may_have_lost_entry(&self, owner: &AccountName, path: &FilePath) -> bool {
        let Some(top) = self.old.state.files.top(owner) else { return true };
        let deepest = path.folders().filter_map(|folder| top.entry(folder)?.folder()).last().unwrap_or(top);
        deepest.record().modified_ms >= self.old.promotion.left_ms
    }

    /// Whether the transfer's row lists this name.
    pub(super) fn has_had_name(&self, row: &Transfer, owner: &AccountName, path: &FilePath) -> bool {
        let is_meant =
            |account: &AccountName, name: &FilePath| runs::is_same_place(self.new, (account, name), (owner, path));
        is_meant(&row.account, &row.path)
            || row
                .names()
                .iter()
                .any(|name| matches!(&name.place, NameScope::Account(account) if is_meant(account, &name.path)))
    }

    /// Whether the new site has sent one of the transfer's files to another system.
    pub(super) fn is_delivered_at_new(&self, transfer: TransferId) -> bool {
        let is_delivery = |report: &StepReport| {
            let has_succeeded = matches!(report.result, StepResult::Succeeded { .. });
            let is_outside = report.is_of_delivery()
                && (report.kind != "publish" || self.old.is_late(transfer) || self.is_collected_twice(transfer));
            is_outside && has_succeeded && report.started_ms >= self.promoted_ms()
        };
        let is_sent = |name: &KnownName| matches!(name.place, NameScope::Site { sent_ms: Some(ms), .. } if ms >= self.promoted_ms());
        let Some(row) = self.new.transfers.get(&transfer) else { return false };
        let reports_failure = |mail: &StepReport| {
            let has_failed = |step: u32| {
                let last = row.steps.iter().rfind(|one| one.step == step && one.started_ms <= mail.started_ms);
                last.is_some_and(|one| matches!(one.result, StepResult::Failed { .. }))
            };
            mail.kind == "notify" && (0..mail.step).any(has_failed)
        };
        row.steps.iter().any(|one| is_delivery(one) && !reports_failure(one)) || row.names().iter().any(is_sent)
    }

    fn is_reason_for_holding(&self, text: &str, event: EventId) -> bool {
        let reason = reason_for_holding(self.new, event);
        text == reason || (reason == FormerCluster::DOUBT && text == FormerCluster::DOUBT_OF_0_10)
    }

    /// Whether the event waits for an operator only because of the promotion.
    pub(super) fn is_held_by_promotion(&self, event: &EventRecord) -> bool {
        matches!(&event.state, EventState::OutcomeUnknown { since_ms, reason, .. }
            if *since_ms <= self.promoted_ms() || self.is_reason_for_holding(reason, event.id))
    }

    /// Whether the report only says that the promotion has held the step.
    pub(super) fn is_holding(&self, report: &StepReport, event: EventId) -> bool {
        matches!(&report.result, StepResult::Failed { message } if self.is_reason_for_holding(message, event))
    }

    /// Whether the new site has tried one of the event's deliveries from this step onwards.
    pub(super) fn has_tried_delivery(&self, event: &EventRecord, first: u32) -> bool {
        let row = event.file().and_then(|file| self.new.transfers.get(&file.transfer));
        let is_attempt = |report: &StepReport| {
            let is_holding = self.is_holding(report, event.id);
            report.is_of_delivery() && report.step >= first && report.started_ms >= self.promoted_ms() && !is_holding
        };
        let here = self.new.runs.deliveries(event.id, first);
        let there = self.old.state.runs.deliveries(event.id, first);
        let delivered_there: BTreeSet<u32> = there.delivered().collect();
        row.map_or(event.steps(), |row| &row.steps).iter().any(is_attempt)
            || here.delivered().any(|position| !delivered_there.contains(&position))
            || (matches!(event.state, EventState::OutcomeUnknown { .. }) && !self.is_held_by_promotion(event))
    }

    /// Why the old site's account has no counterpart here.
    pub(super) fn check_account(&self, name: &AccountName) -> Result<(), Omission> {
        let Some(new) = self.new.partners.accounts().get(name) else {
            return Err(Omission::AccountMissing(name.clone()));
        };
        let Some(old) = self.old.state.partners.accounts().get(name) else {
            return Err(Omission::AccountRemoved(name.clone()));
        };
        // An administrator has repeated a creation that the reserve had missed.
        let is_repeated = old.created_ms >= self.old.promotion.left_ms && new.created_ms >= self.promoted_ms();
        if old.incarnation() == new.incarnation() || is_repeated {
            return Ok(());
        }
        Err(Omission::AccountReplaced(name.clone()))
    }

    /// The time from which an event of the old site counts, so that it does not belong to a former account.
    pub(super) fn since_creation_of(&self, account: &AccountName, time_ms: u64) -> u64 {
        self.new.partners.accounts().get(account).map_or(time_ms, |row| time_ms.max(row.created_ms))
    }
}
