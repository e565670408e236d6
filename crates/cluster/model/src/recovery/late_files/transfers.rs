//! Plans the change for each transfer in which the two sites differ.

use std::collections::BTreeSet;

use super::change::LateEffect;
use super::new_site::{Sites, first_own_transfer};
use super::omission::Omission;
use super::plan::{Draft, LateItem, Planner};
use super::progress::deliveries_ahead;
use super::runs::RunMerge;
use super::tables::{LateKey, LateRemark};
use crate::ids::{EventId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::EventRecord;
use crate::recovery::late_runs::selecting_runs;
use crate::runs;
use crate::state::State;
use crate::table::row_digest;
use crate::transfers::{KnownName, NameBound, Transfer};

impl Planner<'_> {
    /// The transfers in which the sites may differ.
    pub(super) fn transfers(&self) -> BTreeSet<TransferId> {
        let Sites { old, new, new_runs, .. } = self.sites;
        let differs = |row: &&Transfer| new.transfers.get(&row.id).map_or(old.is_late(row.id), |own| own != *row);
        let rows = old
            .state
            .transfers
            .values()
            .filter(|row| differs(row) || self.sites.is_restored_late(row))
            .map(|row| row.id);
        let restored = new
            .recovery
            .late
            .restored
            .iter()
            .filter_map(|(key, _)| if let LateKey::Transfer(id) = key { Some(*id) } else { None });
        let pending = old.runs.transfers().chain(new_runs.transfers().filter(|id| !old.is_late(*id)));
        let with_files =
            self.names.by_transfer.keys().chain(self.quarantined.keys()).chain(self.unlogged.keys()).copied();
        let watched = old.state.runs.watches.iter().map(|((file, _), _)| *file);
        rows.chain(restored).chain(pending).chain(with_files).chain(watched).collect()
    }

    pub(super) fn transfer(&self, id: TransferId) -> Option<LateItem> {
        let Sites { old, new, .. } = self.sites;
        let old_row = old.state.transfers.get(&id);
        if old_row.is_some_and(Transfer::is_run) {
            return None;
        }
        let difference = self.names.by_transfer.get(&id);
        let named = difference.and_then(|names| names.only_old.first().or(names.outdated.first()));
        let row = old_row.or(new.transfers.get(&id));
        let quarantined = self.quarantined.get(&id).and_then(|rows| rows.first()).map(|row| &row.original);
        // A failed run outlives the row and the name of its file.
        let late_runs = old.runs.get(id).iter().filter(|event| self.sites.is_late_event(**event));
        let in_run = late_runs.filter_map(|event| old.state.queue.events().get(event)).find_map(|event| {
            event.file().filter(|file| file.transfer == id).map(|file| (&event.account, file.path.as_str()))
        });
        let (account, path) = row
            .map(|row| (&row.account, self.names.last_name(&old.state, row).as_str()))
            .or(named.map(|one| (one.owner, one.path.as_str())))
            .or(self.unlogged.get(&id).map(|(account, path)| (account, path.as_str())))
            .or(quarantined.map(|one| (&one.account, one.file.path.as_str())))
            .or(in_run)
            .or_else(|| crate::outcomes::watches_of(&old.state, id).next().map(|row| row.subject()))?;
        let source = row_digest(&old_row, &old_row.and_then(|row| old.state.queue.events().get(&row.event?)));
        self.item(LateKey::Transfer(id), source, account, path, || self.draft(id, old_row))
    }

    /// The transfer of the new site that has taken over the file: a repetition, or the same transfer with an event of the new site.
    fn successor_of(&self, id: TransferId, old_row: Option<&Transfer>) -> Option<TransferId> {
        let sites = self.sites;
        let has_own_event =
            sites.new.transfers.get(&id).and_then(|row| row.event).is_some_and(|event| sites.is_own_event(event));
        let has_late_event = old_row.and_then(|row| row.event).is_some_and(|event| sites.is_late_event(event));
        sites.repetitions.get(&id).copied().or((has_own_event && has_late_event).then_some(id))
    }

    /// Refuses to drop the old site's work for a run under the file's former name, which may have another route.
    fn check_same_name(&self, old_row: &Transfer) -> Result<(), Omission> {
        let sites = self.sites;
        let id = old_row.id;
        let Some(new_row) = sites.new.transfers.get(&id) else { return Ok(()) };
        let is_renamed = new_row.path != old_row.path && sites.has_had_name(old_row, &new_row.account, &new_row.path);
        let is_unfinished = sites.old.runs.get(id).iter().any(|event| sites.is_late_event(*event));
        let delivers_here =
            sites.is_delivered_at_new(id) || sites.own_runs_of(id).any(|event| sites.may_deliver_at_new(event));
        // A possible repetition needs the change, which holds or reports it.
        let drops_work = !sites.old.may_have_delivered(id) || (is_unfinished && !delivers_here);
        if is_renamed && drops_work {
            return Err(Omission::RunUnderFormerName(new_row.path.clone()));
        }
        Ok(())
    }

    fn draft(&self, id: TransferId, old_row: Option<&Transfer>) -> Result<Draft, Omission> {
        let sites = self.sites;
        let successor = self.successor_of(id, old_row);
        if old_row.is_some_and(|row| sites.is_released_late(row)) {
            return Err(Omission::ReleasedLate);
        }
        if old_row.is_some_and(|row| sites.is_restored_late(row)) {
            return Err(Omission::RestoredLate);
        }
        if let Some(row) = old_row.filter(|_| successor == Some(id)) {
            self.check_same_name(row)?;
        }
        let names = self.names.effects(sites, id, successor.is_some(), self.keeps_both)?;
        let places_file = names.effects.iter().any(|effect| matches!(effect, LateEffect::Place(_)));
        if old_row.is_none() && places_file && sites.lacks_restored_run(id) {
            return Err(Omission::RestoredLate);
        }
        let mut effects = Vec::new();
        let mut remarks = names.remarks;
        let is_own = |event: &EventId, state: &State| {
            state.queue.events().get(event).and_then(EventRecord::file).is_some_and(|file| file.transfer == id)
        };
        let events = sites.new_runs.get(id).iter().filter(|event| is_own(event, sites.new));
        let events: BTreeSet<_> =
            events.chain(sites.old.runs.get(id).iter().filter(|event| is_own(event, &sites.old.state))).collect();
        let merges = events.into_iter().filter(|event| successor.is_none() || !sites.is_late_event(**event));
        let merges: Vec<_> = merges.filter_map(|event| sites.merge_of(*event)).collect();
        let logged = old_row.map(|row| self.log(row, successor)).transpose()?.flatten();
        let has_news = logged.is_some() || !names.effects.is_empty();
        effects.extend(logged);
        effects.extend(sites.watch_effects(id, successor)?);
        let late_row = old_row.filter(|row| sites.old.is_late(row.id) && successor.is_none());
        effects.extend(late_row.and_then(|row| self.fetched.get(&row.blob)).into_iter().flatten().cloned());
        effects.extend(names.effects);
        for merge in &merges {
            effects.extend(sites.run_effects(merge)?);
        }
        rename_in_runs(&mut effects, &names.numbered, &sites.old.state);
        if successor.is_none() {
            self.add_scanning(id, &merges, &mut effects)?;
            remarks.extend(self.remark_on_quarantine(id, &effects));
            old_row.map_or(Ok(()), |row| sites.require_scan(row, &mut effects))?;
        }
        remarks.extend(successor.filter(|successor| *successor != id).map(LateRemark::SentAgain));
        remarks.extend(merges.iter().find_map(|merge| sites.remark_on_end(merge)));
        remarks.extend(sites.has_skipped_delivery(id).then_some(LateRemark::DeliverySkipped));
        remarks.extend(sites.has_overtaken_restart(id).then_some(LateRemark::RestartedAtOldSite));
        remarks.extend(sites.has_overruled_refusal(id).then_some(LateRemark::RefusedAtOldSite));
        let unlogged = if sites.accepts_all_changes() { LateRemark::DeliveryUnlogged } else { LateRemark::CopyNotHeld };
        remarks.extend(self.unlogged.contains_key(&id).then_some(unlogged));
        if has_news && successor.is_none() {
            let is_replaced = merges.iter().any(|merge| !matches!(merge, RunMerge::Keep { .. }));
            let is_doubled = !is_replaced && sites.has_different_results(id);
            remarks.extend(is_doubled.then_some(LateRemark::ProcessedAtBothSites));
            remarks.extend(sites.has_same_bytes(id).then_some(LateRemark::SameBytes));
            remarks.extend(sites.judged_twice.contains(&id).then_some(LateRemark::JudgedAtBothSites));
        }
        if has_news || sites.has_doubt_at_old(id) || sites.was_interrupted_at_old(id) {
            self.guard_against_repetition(id, successor, &mut effects, &mut remarks);
        }
        self.hold_copies(id, successor, &remarks, &mut effects);
        let twin = successor.unwrap_or(id);
        let contested = sites.contests(id, twin, &mut remarks);
        let interrupted = sites.interruptions(id, twin != id, contested.as_ref(), &mut remarks);
        effects.extend(contested.into_iter().chain(interrupted));
        remarks.extend((has_news && sites.has_refused_delivered_file(id)).then_some(LateRemark::RefusedAtNewSite));
        if !effects.is_empty() {
            effects.extend(sites.standing_effect(id, &merges)?);
            effects.extend(sites.forgotten_twin(id)?);
            for merge in &merges {
                effects.extend(sites.selection_doubt(merge)?);
                effects.extend(sites.withdrawal(merge, &effects)?);
            }
            let is_taken = |event: &&EventId| {
                let has_no_file = sites.old.state.queue.events().get(event).is_some_and(|event| event.file().is_none());
                has_no_file && matches!(sites.merge_of(**event), Some(RunMerge::Take(_)))
            };
            effects.extend(sites.old.runs.get(id).iter().filter(is_taken).map(|event| LateEffect::AfterRun(*event)));
        }
        Ok((effects, remarks))
    }

    /// Holds the new site's own runs of a file that the old site may have delivered, and notes what cannot be held.
    fn guard_against_repetition(
        &self,
        id: TransferId,
        successor: Option<TransferId>,
        effects: &mut Vec<LateEffect>,
        remarks: &mut Vec<LateRemark>,
    ) {
        let sites = self.sites;
        let placed = effects
            .iter()
            .filter_map(|effect| if let LateEffect::Place(one) = effect { Some(&one.account) } else { None });
        let has_schedule =
            |account: &&AccountName| sites.new.routes.schedules().iter().any(|((owner, _), _)| owner == *account);
        let exposed: BTreeSet<_> = placed.filter(|_| !sites.old.is_complete).filter(has_schedule).cloned().collect();
        remarks.extend((!exposed.is_empty()).then_some(LateRemark::MayHaveBeenSelected));
        effects.extend(exposed.into_iter().map(LateEffect::SuspendSchedules));
        if !sites.old.may_have_delivered(id) && !sites.has_doubt_at_old(id) {
            return;
        }
        let twin = successor.unwrap_or(id);
        // A run that only moves the file leaves it to a schedule.
        let is_held = sites.own_runs_of(twin).any(|run| run.route.has_guard() || sites.may_deliver_at_new(run));
        effects.extend(sites.own_runs_of(twin).map(|run| sites.doubt_of_run(run)));
        let has_copy =
            successor.is_some() || remarks.contains(&LateRemark::ChangedAtBothSites) || self.names.has_leftover(id);
        if sites.may_have_delivered_at_new(twin) {
            remarks.push(LateRemark::DeliveredAtBothSites);
        } else if !is_held && has_copy {
            remarks.push(LateRemark::CopyNotHeld);
        }
    }

    /// Keeps schedules and queued runs from sending a file that a person has to check, or its counterpart at the new site.
    fn hold_copies(
        &self,
        id: TransferId,
        successor: Option<TransferId>,
        remarks: &[LateRemark],
        effects: &mut Vec<LateEffect>,
    ) {
        use LateRemark::{CopyNotHeld, EndUnknown, JudgedAtBothSites, ProcessedAtBothSites, SameBytes};
        let sites = self.sites;
        let needs_check = remarks.iter().any(|remark| {
            matches!(remark, CopyNotHeld | EndUnknown | JudgedAtBothSites | ProcessedAtBothSites | SameBytes)
        });
        let is_unlogged =
            !sites.old.state.transfers.contains(&id) && effects.iter().any(|one| matches!(one, LateEffect::Place(_)));
        if !needs_check && !is_unlogged {
            return;
        }

        let mut copies = vec![successor.unwrap_or(id)];
        let old_row = sites.old.state.transfers.get(&id);
        if let Some(old) = old_row.filter(|_| remarks.contains(&SameBytes) && sites.old.may_have_delivered(id)) {
            let rows = sites.new.transfers.range(first_own_transfer(sites.old)..).map(|(_, row)| row);
            copies.extend(rows.filter(|row| row.account == old.account && row.sha256 == old.sha256).map(|row| row.id));
        }
        if remarks.contains(&SameBytes) {
            effects.extend(sites.doubt_of_files(copies.iter().copied().collect()));
        }
        let mut holders = BTreeSet::new();
        for effect in effects.iter() {
            if let LateEffect::Place(one) = effect {
                holders.insert(one.account.clone());
            }
        }
        for copy in copies {
            holders.extend(sites.accounts_at_new(copy).cloned());
            effects.extend(sites.own_runs_of(copy).map(|run| sites.doubt_of_run(run)));
        }
        holders.retain(|account| self.may_select_in(account));
        effects.extend(holders.into_iter().map(LateEffect::SuspendSchedules));
    }

    fn may_select_in(&self, account: &AccountName) -> bool {
        let new = self.sites.new;
        new.routes.schedules().iter().any(|((owner, _), _)| owner == account)
            || selecting_runs(new, account).next().is_some()
    }
}

impl Sites<'_> {
    fn may_deliver_at_new(&self, event: &EventRecord) -> bool {
        !deliveries_ahead(self.new, event, event.next_step).is_empty()
    }

    fn doubt_of_run(&self, event: &EventRecord) -> LateEffect {
        LateEffect::Doubt { event: event.id, steps: deliveries_ahead(self.new, event, event.next_step) }
    }
}

/// Lets the restored runs work on the names that their files get.
fn rename_in_runs(effects: &mut [LateEffect], numbered: &[(AccountName, FilePath, FilePath)], old: &State) {
    let rename = |account: &AccountName, path: &mut FilePath| {
        if let Some((.., to)) =
            numbered.iter().find(|(owner, from, _)| runs::is_same_place(old, (account, path), (owner, from)))
        {
            let folder = path.folders().last().unwrap_or_default();
            *path = FilePath::unchecked(to.file_name().to_owned()).inside(folder).unwrap_or_else(|_| to.clone());
        }
    };
    for effect in effects {
        match effect {
            LateEffect::PutRun(run) => {
                run.file.iter_mut().for_each(|file| rename(&run.account, &mut file.path));
                run.files.iter_mut().flatten().for_each(|one| rename(&one.account, &mut one.file.path));
            }
            LateEffect::Log(transfer) => {
                let names: Vec<_> = numbered.iter().map(|(owner, _, to)| KnownName::in_account(owner, to)).collect();
                transfer.row.add_names(&names, NameBound::OF_STEPS);
            }
            _ => {}
        }
    }
}
