//! Merges the files and folders of both sites. All paths are those of the owner, also in shared folders.

use std::collections::{BTreeMap, BTreeSet};

use super::change::{LateEffect, PlacedFile};
use super::new_site::Sites;
use super::old_site::own_file;
use super::omission::Omission;
use super::tables::{LateKey, LateRemark};
use crate::files::{self, Entry, FileRecord, Folder, Walk};
use crate::ids::{BlobId, EventId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::state::State;
use crate::transfers::Transfer;

/// A file that only one site has under this name.
pub(super) struct NamedFile<'a> {
    pub(super) owner: &'a AccountName,
    pub(super) path: FilePath,
    pub(super) file: &'a FileRecord,
}

/// The names of one transfer's files in which the sites differ.
#[derive(Default)]
pub(super) struct NameDifference<'a> {
    pub(super) only_old: Vec<NamedFile<'a>>,
    /// The old site has renamed, replaced or deleted these.
    pub(super) outdated: Vec<NamedFile<'a>>,
    /// A partner has renamed one of the files at the new site.
    pub(super) is_renamed_at_new: bool,
    /// A file that the new site has made stays.
    has_own_result: bool,
}

pub(super) struct Names<'a> {
    pub(super) by_transfer: BTreeMap<TransferId, NameDifference<'a>>,
    /// The contents under each outdated name, and whether the old site has merely overwritten them.
    outdated: BTreeMap<(&'a AccountName, FilePath), (BlobId, bool)>,
    /// The transfers that have a file at the old site, each with the owner and name of one.
    with_files: BTreeMap<TransferId, (&'a AccountName, FilePath)>,
    expiries: BTreeMap<(BlobId, u64), (u64, EventId)>,
}

/// The effects on a transfer's names.
#[derive(Default)]
pub(super) struct NameEffects {
    pub(super) effects: Vec<LateEffect>,
    pub(super) remarks: Vec<LateRemark>,
    /// The files that got a number, each with its owner and both names.
    pub(super) numbered: Vec<(AccountName, FilePath, FilePath)>,
}

fn lacks(state: &State, owner: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    own_file(state, owner, path).is_none_or(|other| other.blob != file.blob)
}

fn has_folder(state: &State, owner: &AccountName, path: &str) -> bool {
    state.files.top(owner).and_then(|top| top.entry(path)).and_then(Entry::folder).is_some()
}

impl<'a> Names<'a> {
    pub(super) fn compare(sites: &Sites<'a>) -> Self {
        let old = &sites.old.state;
        let new = sites.new;
        let mut by_transfer = BTreeMap::<_, NameDifference<'a>>::new();
        let mut with_files = BTreeMap::new();
        for (owner, path, file) in old.files.iter() {
            if !with_files.contains_key(&file.transfer)
                || old.transfers.get(&file.transfer).is_some_and(|row| row.account == *owner && row.blob == file.blob)
            {
                with_files.insert(file.transfer, (owner, path.clone()));
            }
            if lacks(new, owner, &path, file) {
                by_transfer.entry(file.transfer).or_default().only_old.push(NamedFile { owner, path, file });
            }
        }
        let replaced: BTreeSet<_> =
            new.runs.files().iter().flat_map(|(id, _)| sites.names_of_replaced_run(*id)).collect();
        let mut outdated = BTreeMap::new();
        let is_inherited = |file: &FileRecord| !sites.old.is_late(file.transfer);
        for (owner, path, file) in
            new.files.iter().filter(|(owner, path, file)| is_inherited(file) && lacks(old, owner, path, file))
        {
            if new.recovery.late.restored.contains(&LateKey::Transfer(file.transfer)) {
                continue;
            }
            let is_made_here = file.arrived_ms >= sites.promoted_ms();
            let is_replaced = is_made_here
                && (replaced.contains(&(owner.clone(), path.clone())) || sites.is_used_up_at_old(owner, &path, file));
            if is_replaced || !sites.is_named_at_new(owner, &path, file) {
                // Such a file stays until its successor is in place. A delivered one must not wait for that.
                let is_overwritten = own_file(old, owner, &path)
                    .is_some_and(|successor| sites.old.is_late(successor.transfer))
                    && !with_files.contains_key(&file.transfer)
                    && !sites.old.may_have_delivered(file.transfer);
                outdated.insert((owner, path.clone()), (file.blob, is_overwritten));
                if !is_overwritten {
                    by_transfer.entry(file.transfer).or_default().outdated.push(NamedFile { owner, path, file });
                }
            } else if is_made_here {
                by_transfer.entry(file.transfer).or_default().has_own_result = true;
            } else {
                by_transfer.entry(file.transfer).or_default().is_renamed_at_new = true;
            }
        }
        let expiries = old
            .files
            .expiries()
            .iter()
            .map(|((due_ms, blob, ..), row)| ((*blob, row.arrived_ms), (*due_ms, row.event)));
        Self { by_transfer, outdated, with_files, expiries: expiries.collect() }
    }

    /// The name under which the old site last had the transfer's file in its account.
    pub(super) fn last_name<'r>(&'r self, old: &State, row: &'r Transfer) -> &'r FilePath {
        let is_unmoved = old.file(&row.account, &row.path).is_some_and(|file| file.transfer == row.id);
        let moved = self.with_files.get(&row.id).filter(|(owner, _)| **owner == row.account && !is_unmoved);
        moved.map_or(&row.path, |(_, path)| path)
    }

    /// Whether the new site keeps a result of its own steps, although the old site has none of the transfer's files left.
    pub(super) fn has_leftover(&self, transfer: TransferId) -> bool {
        self.by_transfer.get(&transfer).is_some_and(|names| names.has_own_result)
            && !self.with_files.contains_key(&transfer)
    }

    /// With `keeps_both`, a file whose name is taken gets a number. A transfer that `is_repeated` only loses its outdated names.
    pub(super) fn effects(
        &self,
        sites: &Sites<'a>,
        transfer: TransferId,
        is_repeated: bool,
        keeps_both: bool,
    ) -> Result<NameEffects, Omission> {
        let mut found = NameEffects::default();
        let Some(difference) = self.by_transfer.get(&transfer) else { return Ok(found) };
        for NamedFile { owner, path, file } in &difference.outdated {
            let account = (*owner).clone();
            found.effects.push(LateEffect::Remove {
                account: account.clone(),
                path: path.clone(),
                contents: file.blob,
            });
            let gone = path.folders().find(|folder| !has_folder(&sites.old.state, owner, folder));
            found.effects.extend(
                gone.map(|path| LateEffect::RemoveFolder { account, path: FilePath::unchecked(path.to_owned()) }),
            );
        }
        // A delivered file must leave its old name, where a schedule would select it again.
        let keeps_both = keeps_both || (!difference.outdated.is_empty() && sites.old.may_have_delivered(transfer));
        let mut is_changed_twice = difference.is_renamed_at_new && !self.with_files.contains_key(&transfer);
        for one in difference.only_old.iter().filter(|_| !is_repeated) {
            if self.is_wanted(sites, difference, one) {
                self.place(sites, one, keeps_both, &mut found)?;
            } else if difference.is_renamed_at_new {
                is_changed_twice |= sites.old.has_late_name(one.owner, &one.path, one.file);
            }
        }
        found.remarks.extend(is_changed_twice.then_some(LateRemark::ChangedAtBothSites));
        Ok(found)
    }

    /// Whether the new site lacks the name because it never had it, and not because it has since renamed or deleted the file.
    fn is_wanted(&self, sites: &Sites<'a>, difference: &NameDifference<'a>, one: &NamedFile<'a>) -> bool {
        let NamedFile { owner, path, file } = one;
        let old_row = sites.old.state.transfers.get(&file.transfer);
        let new_row = sites.new.transfers.get(&file.transfer);
        let is_known = new_row.is_some_and(|row| sites.has_had_name(row, owner, path));
        let is_former_name =
            |other: &NamedFile<'a>| other.file.blob == file.blob && (other.owner == *owner || !is_known);
        if sites.old.is_late(file.transfer) || difference.outdated.iter().any(is_former_name) {
            return sites.old.base.is_none() || sites.old.has_late_name(owner, path, file);
        }
        let is_replacing = difference.outdated.iter().any(|other| other.owner == *owner && other.path == *path);
        if difference.is_renamed_at_new && file.arrived_ms <= sites.old.promotion.left_ms {
            return false;
        }
        // The same step has run at both sites, and the receiver may have collected the file.
        if is_known && !is_replacing {
            return false;
        }
        sites.old.has_late_name(owner, path, file)
            || old_row.zip(new_row).is_some_and(|(row, _)| sites.has_had_name(row, owner, path))
    }

    fn place(
        &self,
        sites: &Sites<'a>,
        one: &NamedFile<'a>,
        keeps_both: bool,
        found: &mut NameEffects,
    ) -> Result<(), Omission> {
        let NamedFile { owner, path, file } = one;
        sites.check_account(owner)?;
        if sites.new.files.quarantine().contains(&file.blob) {
            return Err(Omission::Quarantined);
        }
        let is_in_the_way = |folder: &&str| {
            let folder = FilePath::unchecked((*folder).to_owned());
            own_file(sites.new, owner, &folder).is_some() && !self.outdated.contains_key(&(*owner, folder))
        };
        if let Some(folder) = path.folders().find(is_in_the_way) {
            return Err(Omission::FolderIsFile { folder: folder.to_owned() });
        }
        let outdated = self.outdated.get(&(*owner, path.clone()));
        let mut placed = PlacedFile {
            account: (*owner).clone(),
            path: path.clone(),
            file: (*file).clone(),
            replaces: outdated.filter(|(_, is_overwritten)| *is_overwritten).map(|(blob, _)| *blob),
            expiry: self.expiries.get(&(file.blob, file.arrived_ms)).copied(),
        };
        // The receiver may have downloaded the file here, under its former name.
        for former in self.by_transfer.get(&file.transfer).into_iter().flat_map(|names| &names.outdated) {
            if former.owner == *owner && former.file.blob == file.blob && former.file.arrived_ms == file.arrived_ms {
                placed.file.fetched_ms = placed.file.fetched_ms.max(former.file.fetched_ms);
            }
        }
        if outdated.is_none() && sites.new.entry(owner, path.as_str()).is_some() {
            let is_guarded = |site: &State| site.gate.is_guarded(file.identity());
            let is_payment = is_guarded(&sites.old.state) || is_guarded(sites.new) || file.is_imported();
            if is_payment && sites.old.state.share_around(owner, path).is_some() {
                return Err(Omission::NameTakenInShare { owner: (*owner).clone(), path: path.clone() });
            }
            if !keeps_both {
                let other = if has_folder(sites.new, owner, path.as_str()) { "a folder" } else { "another file" };
                return Err(Omission::NameTaken { owner: (*owner).clone(), path: path.clone(), other });
            }
            placed.path = files::free_name(sites.new, owner, path)
                .map_err(|rejection| Omission::NoFreeName(Box::new(rejection)))?;
            found.numbered.push(((*owner).clone(), path.clone(), placed.path.clone()));
            found.remarks.push(LateRemark::Numbered);
        }
        found.effects.push(LateEffect::Place(placed));
        Ok(())
    }
}

/// The folders without files that `state` has and `other` lacks.
fn empty_folders_missing_in<'a>(state: &'a State, other: &State) -> Vec<(&'a AccountName, FilePath, &'a Folder)> {
    let mut found: Vec<(&AccountName, FilePath, &Folder)> = Vec::new();
    for (owner, top) in state.files.tops() {
        let mut walk = Walk::of(top);
        while let Some(entry) = walk.next() {
            let folder =
                entry.folder().filter(|folder| folder.usage().files == 0 && !has_folder(other, owner, walk.path()));
            found.extend(folder.map(|folder| (owner, FilePath::unchecked(walk.path().to_owned()), folder)));
        }
    }
    found
}

impl Sites<'_> {
    /// The empty folders that the old site has created, renamed or removed, each with its owner and path.
    pub(super) fn folder_effects(&self) -> Vec<(AccountName, FilePath, LateEffect)> {
        let old = &self.old.state;
        let base = self.old.base.as_ref();
        let mut effects = Vec::new();
        for (owner, path, folder) in empty_folders_missing_in(old, self.new) {
            let seems_late =
                || folder.record().modified_ms > self.old.promotion.left_ms || self.old.named.cover(owner, &path);
            if base.map_or_else(seems_late, |base| !has_folder(base, owner, path.as_str()))
                && self.check_account(owner).is_ok()
            {
                effects.push((owner.clone(), path.clone(), LateEffect::MakeFolder { account: owner.clone(), path }));
            }
        }
        for (owner, path, folder) in empty_folders_missing_in(self.new, old) {
            let seems_inherited = || !self.named_at_new.cover(owner, &path) && self.may_have_lost_entry(owner, &path);
            let is_unused = folder.record().modified_ms < self.promoted_ms();
            if is_unused && base.map_or_else(seems_inherited, |base| has_folder(base, owner, path.as_str())) {
                effects.push((owner.clone(), path.clone(), LateEffect::RemoveFolder { account: owner.clone(), path }));
            }
        }
        effects
    }
}
