//! Remembers a change by hand, and forgets it when a file takes it over.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::fields::{ENTRIES, EXISTS, Fields, SSH_KEYS, fields_of_item, holds_keys, is_secret, key_of};
use super::item::ConfigurationItem;
use super::review::overwritten_digests;
use super::{ManualChange, ManualChanges, is_partner};
use crate::command::Command;
use crate::configuration::Configuration;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::table::row_digest;
use crate::text::shortened_to;
use crate::{BatchRefused, Feature, PutAccount, SettleItems, StageBatch, legacy};

/// The former values that are kept for one field: the first one, and the latest ones.
const FORMER_VALUES_MAX: usize = 8;
/// The limits of one item.
const CHANGES_MAX: usize = 256;
const ENTRIES_MAX: usize = 20_000;
/// Beyond this many items, a twentieth of them is forgotten, so that the search for the oldest ones is rare.
const ITEMS_MAX: usize = 200_000;
const AUTHOR_BYTES_MAX: usize = 128;
/// The items of one [`crate::ConfigurationCommand::SettleItems`], which has to fit in one part of a batch.
const SETTLED_MAX: usize = 100;

/// The fields whose author matters even if the change is older than the record.
const LOCK_OUTS: [&str; 3] = ["is_enabled", "paused", "expires_at"];

/// The parts of an item that a file may leave as they are, and whether it has described them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stated {
    pub secrets: bool,
    pub ssh_keys: bool,
}

/// An item of a file, with the changes by hand that its plan has seen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileItem {
    pub item: ConfigurationItem,
    pub stated: Stated,
    /// The digest of all of the item's changes by hand. The file takes them over only if there is no newer one.
    pub seen: u64,
    /// A digest for each one that the batch overwrites; `None` if it does not change the item. The batch is rejected if it would overwrite
    /// others.
    pub overwrites: Option<Vec<u64>>,
    /// The emergencies that the requester has allowed the file to undo, in words for the approver and the audit log.
    pub undoes: Option<String>,
}

impl ManualChanges {
    fn add(&mut self, old: &Fields, new: &Fields, by: &str, at_ms: u64, formats: crate::Release) {
        let change = |field: &str| ManualChange {
            field: field.to_owned(),
            by: shortened_to(by.to_owned(), AUTHOR_BYTES_MAX),
            at_ms,
            ..ManualChange::default()
        };
        if old.exists() != new.exists() {
            self.is_applied = false;
            self.changes.retain(|earlier| earlier.field != EXISTS);
        }
        if !old.exists() && new.exists() {
            self.changes.push(change(EXISTS));
        } else {
            let fields: BTreeSet<&String> = old.values.keys().chain(new.values.keys()).collect();
            for field in fields.into_iter().filter(|field| old.value(field) != new.value(field)) {
                self.add_former(ManualChange { former: old.value(field).clone(), ..change(field) });
            }
            for field in old.sets.keys().chain(new.sets.keys()).collect::<BTreeSet<_>>() {
                if field.ends_with(ENTRIES) && !formats.has(Feature::StaffPermits) {
                    continue;
                }
                let left = old.entries_beyond(new, field);
                let joined = new.entries_beyond(old, field);
                self.changes
                    .extend(Some(ManualChange { left, joined, ..change(field) }).filter(ManualChange::is_of_set));
            }
        }
        self.follow(new);
        let entries = |row: &Self| row.changes.iter().map(|one| one.left.len() + one.joined.len()).sum::<usize>();
        while self.changes.len() > CHANGES_MAX || entries(self) > ENTRIES_MAX {
            // A partner must not be able to push an administrator's changes out.
            self.changes.remove(self.changes.iter().position(|one| is_partner(&one.by)).unwrap_or(0));
        }
    }

    fn add_former(&mut self, change: ManualChange) {
        self.changes.retain(|earlier| (&earlier.field, &earlier.former) != (&change.field, &change.former));
        let earlier: Vec<usize> =
            (0..self.changes.len()).filter(|at| self.changes[*at].field == change.field).collect();
        if earlier.len() >= FORMER_VALUES_MAX {
            self.changes.remove(earlier[1]);
        }
        self.changes.push(change);
    }

    /// Forgets the entries that have come back or gone again, and the settings of SSH keys that are gone.
    fn follow(&mut self, now: &Fields) {
        self.changes.retain_mut(|change| {
            if !change.is_of_set() {
                return key_of(&change.field).is_none_or(|key| now.has_entry(SSH_KEYS, key));
            }
            change.left.retain(|entry| !now.has_entry(&change.field, entry));
            change.joined.retain(|entry| now.has_entry(&change.field, entry));
            change.is_of_set()
        });
    }

    /// The row after a file has turned the item from `old` into `new`. `stated` is `None` if the plan has not seen all of these changes.
    fn settled(mut self, old: &Fields, new: &Fields, stated: Option<Stated>) -> Self {
        // Otherwise removing an item and reverting that would end its lock-out.
        let is_lock_out = |change: &&ManualChange| {
            matches!(change.field.as_str(), "is_enabled" | "paused") && old.values.contains_key(&change.field)
        };
        let lock_out = self.changes.iter().rfind(is_lock_out).filter(|_| !new.exists());
        let removal =
            lock_out.map(|change| ManualChange { field: EXISTS.to_owned(), former: "locked".into(), ..change.clone() });
        self.changes.retain_mut(|change| {
            let is_stated = stated.is_some_and(|stated| match change.field.as_str() {
                _ if old.exists() && !new.exists() => true,
                field if is_secret(field) => stated.secrets,
                field if field.starts_with(SSH_KEYS) => stated.ssh_keys,
                _ => true,
            });
            if !change.is_of_set() {
                return !is_stated && old.value(&change.field) == new.value(&change.field);
            }
            if is_stated {
                change.joined.clear();
                change.left.retain(|_| holds_keys(&change.field));
            }
            change.is_of_set()
        });
        self.follow(new);
        self.changes.extend(removal);
        let has_lock_out = LOCK_OUTS.iter().any(|field| new.values.contains_key(*field));
        self.is_applied = has_lock_out && (self.is_applied || stated.is_some());
        self
    }
}

impl Configuration {
    fn put_manual_changes(&mut self, item: ConfigurationItem, row: ManualChanges) {
        if row == ManualChanges::default() {
            self.manual_changes.remove(&item);
            return;
        }
        self.manual_changes.insert(item, row);
        if self.manual_changes.len() > ITEMS_MAX {
            // The creation of an item is never an emergency, so it is forgotten first.
            let rank = |row: &ManualChanges| {
                (!row.changes.iter().all(ManualChange::is_creation), row.changes.last().map(|change| change.at_ms))
            };
            let mut ranked: Vec<_> = self.manual_changes.iter().map(|(item, row)| (rank(row), item.clone())).collect();
            ranked.sort_unstable();
            for (_, item) in ranked.iter().take(ITEMS_MAX / 20) {
                self.manual_changes.remove(item);
            }
        }
    }
}

/// Runs `apply`, which applies a user's command, and records the changes as made by hand.
pub(crate) fn noting_manual_changes(
    state: &mut State,
    by: &str,
    command: &Command,
    apply: impl FnOnce(&mut State) -> Result<Outcome, Rejection>,
) -> Result<Outcome, Rejection> {
    // A login replaces a weak hash with another one of the same password.
    let is_same_password = matches!(command, Command::Partners(PutAccount(put)) if put.is_same_password);
    let mut items = command.configuration_items();
    if is_same_password || (!items.is_empty() && !legacy::records_manual_changes(state)) {
        items.clear();
    }
    let before: Vec<Fields> = items.iter().map(|item| fields_of_item(state, item)).collect();
    let outcome = apply(state)?;
    for (item, old) in items.into_iter().zip(before) {
        note_manual_change(state, item, &old, by);
    }
    Ok(outcome)
}

/// Records that an import has created the account.
pub(crate) fn note_manual_account(state: &mut State, name: &crate::AccountName, by: &str) {
    if legacy::records_manual_changes(state) {
        note_manual_change(state, ConfigurationItem::Account(name.clone()), &Fields::default(), by);
    }
}

fn note_manual_change(state: &mut State, item: ConfigurationItem, old: &Fields, by: &str) {
    let new = fields_of_item(state, &item);
    if *old == new {
        return;
    }
    let mut row = state.configuration.manual_changes.get(&item).cloned().unwrap_or_default();
    // No file describes a lane, so nothing else would forget an ended pause.
    if matches!(item, ConfigurationItem::Lane(_)) && new.values.is_empty() {
        row.changes.clear();
    } else {
        row.add(old, &new, by, state.header.clock_ms, state.formats());
    }
    state.configuration.put_manual_changes(item, row);
}

/// The commands that end the batch of a file. `commands` turn this state into `after`, and `items` are all items of the file. Empty if
/// there is nothing to change and no change by hand to take over.
pub fn settlement(
    state: &State,
    after: &State,
    commands: &[Command],
    mut items: BTreeMap<ConfigurationItem, Stated>,
) -> Vec<Command> {
    if !legacy::records_manual_changes(state) {
        return Vec::new();
    }
    let changed: BTreeSet<_> = commands.iter().flat_map(Command::configuration_items).collect();
    for item in &changed {
        items.entry(item.clone()).or_default();
    }
    let mut settled = Vec::new();
    for (item, stated) in items {
        let row = state.configuration.manual_changes.get(&item).cloned().unwrap_or_default();
        let seen = row_digest(&(), &row);
        let old = fields_of_item(state, &item);
        if changed.contains(&item) {
            let overwrites = Some(overwritten_digests(state, after, &item));
            settled.push(FileItem { item, stated, seen, overwrites, undoes: None });
        } else if row.clone().settled(&old, &old, Some(stated)) != row {
            settled.push(FileItem { item, stated, seen, overwrites: None, undoes: None });
        }
    }
    settled.chunks(SETTLED_MAX).map(|items| Command::Configuration(SettleItems { items: items.to_vec() })).collect()
}

/// The emergencies that an open request for approval would undo, in words.
pub fn undone_by_request(state: &State, request: u64) -> Vec<String> {
    let stored = state.approvals.commands().range((request, 0)..=(request, u32::MAX));
    let mut undone = Vec::new();
    for part in stored.filter_map(|(_, part)| part.decode()) {
        let Command::Configuration(StageBatch { commands, .. }) = part else { continue };
        for command in commands.iter().filter_map(crate::EncodedCommand::decode) {
            let Command::Configuration(SettleItems { items }) = command else { continue };
            undone.extend(items.into_iter().filter_map(|item| item.undoes));
        }
    }
    undone.iter().map(|words| format!("this undoes an emergency change: {words}")).collect()
}

/// Call this after the commands of a file's batch, which started from `before`. After a rejection, the state must be discarded.
pub(crate) fn settle_item(state: &mut State, before: &State, settled: &FileItem) -> Result<(), Rejection> {
    let FileItem { item, stated, seen, overwrites, .. } = settled;
    let old = fields_of_item(before, item);
    let new = fields_of_item(state, item);
    let planned = overwrites.as_deref().unwrap_or_default();
    if overwritten_digests(before, state, item).iter().any(|lost| !planned.contains(lost)) {
        let reason = format!(
            "{item} was changed by hand after the file was compared with it, or its groups or members have changed: apply the file again"
        );
        return Err(BatchRefused { reason }.into());
    }
    let row = before.configuration.manual_changes.get(item).cloned().unwrap_or_default();
    // An approval can leave a change out, and the item then differs from the file.
    let is_left_out = overwrites.is_some() && old == new;
    let stated = (row_digest(&(), &row) == *seen && !is_left_out).then_some(*stated);
    state.configuration.put_manual_changes(item.clone(), row.settled(&old, &new, stated));
    Ok(())
}
