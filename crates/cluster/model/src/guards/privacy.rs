//! The memory of removed accounts and of erased records. Fingerprints stay, so that neither lets a payment pass twice.

use super::remembered::{RememberedFile, Slot};
use super::{GuardMemory, Guards, SeriesKey};
use crate::formats::Feature;
use crate::names::AccountName;
use crate::state::State;

/// Stored in place of a file's name.
pub(super) const ERASED: &str = "an erased file";
/// Shown in place of a file's name.
pub(super) const OF_REMOVED_ACCOUNT: &str = "a removed account's file";
/// The rows that one command of an erasure reads.
const VISITED_MAX: usize = 2048;

/// Rows of this name up to this time belong to a removed account.
pub(super) fn predecessor_until_ms(state: &State, account: &AccountName) -> u64 {
    let row = state.partners.accounts().get(account).filter(|_| state.formats().has(Feature::StaffPermits));
    row.map_or(0, |row| row.created_ms.saturating_sub(1))
}

impl RememberedFile {
    pub(super) fn is_of_predecessor(&self, state: &State) -> bool {
        self.judged_ms <= predecessor_until_ms(state, &self.account)
    }

    /// The row of a late file, as the erasures so far would have left it. The old site may have moved its date past an erasure that it
    /// does not know, so one that reaches `continued_ms` covers all dates.
    pub(super) fn after_erasures(&self, state: &State, continued_ms: u64) -> Self {
        let erasure = state.history.erasures().get(&self.account);
        let is_erased = erasure.is_some_and(|row| self.judged_ms <= row.until_ms || row.until_ms >= continued_ms)
            && state.formats().has(Feature::StaffPermits);
        if is_erased { Self { name: ERASED.to_owned(), ..self.clone() } } else { self.clone() }
    }
}

/// Forgets the sequence numbers and the usual sizes in the own memory of a removed account.
pub(crate) fn forget_series_of(state: &mut State, account: &AccountName) {
    if !state.formats().has(Feature::StaffPermits) {
        return;
    }
    let memory = GuardMemory::Account(account.clone());
    let first = SeriesKey { memory: memory.clone(), name: String::new() };
    let keys = state.guards.series.range(first..).map(|(key, _)| key.clone());
    for key in keys.take_while(|key| key.memory == memory).collect::<Vec<_>>() {
        state.guards.forget_series(&key);
    }
}

pub(crate) fn has_names_to_erase(state: &State) -> bool {
    let is_empty = state.guards.files.is_empty() && state.guards.imported.is_empty();
    !is_empty && state.formats().has(Feature::StaffPermits)
}

/// Erases the account's names in the next remembered files. Returns the position at which to continue.
pub(crate) fn erase_judged_names(state: &mut State, account: &AccountName, until_ms: u64, from: u64) -> Option<u64> {
    // Only a late file, from a site whose time was ahead, has a date in the future.
    let future_ms = state.clock_ms().saturating_add(crate::CLOCK_TOLERANCE_MS);
    let is_covered = |file: &RememberedFile| file.judged_ms <= until_ms || file.judged_ms > future_ms;
    let guards = &mut state.guards;
    if !guards.entries_of_accounts.contains(account) {
        return None;
    }
    let before = guards.files.clone();
    let mut rows = before.range(Slot(from)..);
    for (slot, row) in rows.by_ref().take(VISITED_MAX) {
        let file = RememberedFile::unpack(row).filter(|file| file.account == *account && is_covered(file));
        if let Some(file) = file {
            let erased = RememberedFile { name: ERASED.to_owned(), ..file };
            guards.files.insert(*slot, postcard::to_vec(&erased).unwrap_or_default().as_slice().into());
        }
    }
    rows.next().map(|(slot, _)| slot.0)
}

/// Like [`erase_judged_names`], for imported files.
pub(crate) fn erase_imported_names(
    guards: &mut Guards,
    account: &AccountName,
    until_ms: u64,
    from: u64,
) -> Option<u64> {
    let before = guards.imported.clone();
    for (visited, (key, row)) in before.range((from.to_be_bytes(), None)..).enumerate() {
        // A position has one row for each account, and a command finishes at least its first position.
        let position = u64::from_be_bytes(key.0);
        if visited >= VISITED_MAX && position > from {
            return Some(position);
        }
        if let Some(erased) = row.erased(account, until_ms) {
            guards.imported.insert(*key, erased);
        }
    }
    None
}
