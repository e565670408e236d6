//! How much the guards remember. Only expiry removes a row: when a limit is reached, new files are held instead.

use std::hash::Hash;

use super::{GuardMemory, GuardSeries, Guards};
use crate::indexed_table::{IndexedRow, IndexedTable};
use crate::names::AccountName;
use crate::parameter_names;
use crate::parameters::Parameters;
use crate::state::State;

/// A decision removes further rows in proportion to its files, so expiry keeps up with any rate.
pub(crate) const EXPIRED_PER_TICK: usize = 500;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemoryUsage {
    pub files: u64,
    pub series: u64,
}

/// The limits on entries. A file and a series are one entry each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GuardBudget {
    pub cluster: u64,
    pub account: u64,
}

impl GuardBudget {
    pub fn of(parameters: &Parameters) -> Self {
        Self {
            cluster: parameters.number(parameter_names::MAX_GUARD_ENTRIES, 10_000_000),
            account: parameters.number(parameter_names::MAX_GUARD_ENTRIES_PER_ACCOUNT, 1_000_000),
        }
    }
}

impl Guards {
    pub fn usage(&self) -> MemoryUsage {
        MemoryUsage { files: self.files.len() as u64, series: self.series.len() as u64 }
    }

    pub fn memories(&self) -> impl Iterator<Item = (&GuardMemory, MemoryUsage)> {
        self.usage_of_memories.iter().map(|(memory, usage)| (memory, *usage))
    }

    pub(super) fn shared_memories(&self) -> impl Iterator<Item = &GuardMemory> {
        self.usage_of_memories.range(GuardMemory::Shared(String::new())..).map(|(memory, _)| memory)
    }

    /// The entries that each account has added, to its own memory and to shared ones.
    pub fn entries_of_accounts(&self) -> impl Iterator<Item = (&AccountName, u64)> {
        self.entries_of_accounts.iter().map(|(account, entries)| (account, *entries))
    }

    /// Whether another memory has files of the account.
    pub fn has_files_outside(&self, account: &AccountName, memory: &GuardMemory) -> bool {
        self.memories_with_files_of(account).any(|other| other != memory)
    }

    pub fn memories_with_files_of(&self, account: &AccountName) -> impl Iterator<Item = &GuardMemory> {
        // The account's own memory sorts before the shared ones.
        let first = (account.clone(), GuardMemory::Account(account.clone()));
        let keys = self.files_of_accounts.range(first..).map(|(key, _)| key);
        keys.take_while(move |(owner, _)| owner == account).map(|(_, memory)| memory)
    }

    pub(super) fn count(&mut self, account: Option<&AccountName>, memory: GuardMemory, files: i64, series: i64) {
        let usage = self.usage_of_memories.get_or_default(&memory);
        usage.files = usage.files.saturating_add_signed(files);
        usage.series = usage.series.saturating_add_signed(series);
        if *usage == MemoryUsage::default() {
            self.usage_of_memories.remove(&memory);
        }
        let Some(account) = account else { return };
        let entries = self.entries_of_accounts.get_or_default(account);
        *entries = entries.saturating_add_signed(files + series);
        if *entries == 0 {
            self.entries_of_accounts.remove(account);
        }

        if files != 0 {
            let key = (account.clone(), memory);
            let count = self.files_of_accounts.get_or_default(&key);
            *count = count.saturating_add_signed(files);
            if *count == 0 {
                self.files_of_accounts.remove(&key);
            }
        }
    }

    /// The parameter that leaves no room for `added` entries of the account.
    pub(super) fn exceeded_limit(
        &self,
        budget: GuardBudget,
        account: &AccountName,
        added: u64,
    ) -> Option<&'static str> {
        let own = self.entries_of_accounts.get(account).copied().unwrap_or(0);
        let all = self.usage();
        match added {
            0 => None,
            _ if own + added > budget.account => Some(parameter_names::MAX_GUARD_ENTRIES_PER_ACCOUNT),
            _ => (all.files + all.series + added > budget.cluster).then_some(parameter_names::MAX_GUARD_ENTRIES),
        }
    }

    /// Removes up to `most` rows of each table whose time is over.
    pub(crate) fn expire(&mut self, now_ms: u64, most: usize) {
        expire_rows(&mut self.recent_lengths, now_ms, most);
        expire_rows(&mut self.recent_prefixes, now_ms, most);
        expire_rows(&mut self.prefixes, now_ms, most);
        expire_rows(&mut self.imported, now_ms, most);
        for _ in 0..most {
            let slot = self.files.first().map(|(slot, _)| *slot).filter(|slot| slot.until_ms() <= now_ms);
            let series = self.series_by_expiry.first().filter(|(until_ms, _)| *until_ms <= now_ms).cloned();
            if slot.is_none() && series.is_none() {
                return;
            }
            if let Some(slot) = slot {
                self.forget_file(slot);
            }
            if let Some((_, key)) = series {
                self.forget_series(&key);
            }
        }
    }

    pub(super) fn rebuild_indexes(&mut self) {
        *self = Self {
            files: self.files.clone(),
            series: self.series.clone(),
            recent_lengths: self.recent_lengths.clone(),
            recent_prefixes: self.recent_prefixes.clone(),
            prefixes: self.prefixes.clone(),
            imported: self.imported.clone(),
            unread_imports: self.unread_imports.clone(),
            ..Self::default()
        };
        self.index_files();
        self.index_series();
    }
}

fn expire_rows<K: Ord + Clone + Hash, V: IndexedRow<Term = u64>>(
    table: &mut IndexedTable<K, V>,
    now_ms: u64,
    most: usize,
) {
    let due = table.by_term().take_while(|(until_ms, _)| **until_ms <= now_ms);
    for key in due.take(most).map(|(_, key)| key.clone()).collect::<Vec<_>>() {
        table.remove(&key);
    }
}

pub(crate) fn guard_violation(state: &State) -> Option<String> {
    let own = &state.guards;
    let mut rebuilt = state.guards.clone();
    rebuilt.rebuild_indexes();
    let rules = [
        (own.by_fingerprint == rebuilt.by_fingerprint, "a fingerprint is not indexed"),
        (own.series_by_expiry == rebuilt.series_by_expiry, "a series is not indexed"),
        (own.entries_of_accounts == rebuilt.entries_of_accounts, "an account is miscounted"),
        (own.usage_of_memories == rebuilt.usage_of_memories, "a memory is miscounted"),
        (own.files_of_accounts == rebuilt.files_of_accounts, "an account's files are miscounted"),
        (own.memories().map(|(_, usage)| usage.files).sum::<u64>() == own.usage().files, "a file is unreadable"),
        (own.series.values().all(GuardSeries::is_sound), "a series is unsound"),
    ];
    rules.into_iter().find(|(holds, _)| !holds).map(|(_, text)| format!("guards: {text}"))
}
