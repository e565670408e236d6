//! Rows that have left the full transfer log while their files wait for a name or a route. A row ends with its contents.

use std::sync::Arc;

use super::transfer::Transfer;
use crate::ids::{BlobId, TransferId};
use crate::names::AccountName;
use crate::ordered_map::OrderedMap;
use crate::state::State;
use crate::table::Table;

/// The number of rows that are kept beyond the transfer log. Accounts can hold millions of waiting files.
const WAITING_ROWS_MAX: usize = 200_000;
/// The same limit for one account, so that one partner's files cannot displace those of the others.
const ACCOUNT_ROWS_MAX: usize = 10_000;

#[derive(Clone, Default)]
pub(crate) struct WaitingTransfers {
    rows: Table<TransferId, Transfer>,
    /// The waiting files for whose rows there was no room.
    omitted: Table<BlobId, AccountName>,
    // Derived from the tables.
    by_contents: OrderedMap<BlobId, TransferId>,
    counts: AccountCounts,
    omitted_counts: AccountCounts,
}

#[derive(Clone, Default)]
struct AccountCounts(OrderedMap<AccountName, usize>);

impl AccountCounts {
    fn of<'a>(accounts: impl Iterator<Item = &'a AccountName>) -> Self {
        let mut counts = Self::default();
        accounts.for_each(|account| counts.add(account));
        counts
    }

    fn add(&mut self, account: &AccountName) {
        *self.0.get_or_default(account) += 1;
    }

    fn subtract(&mut self, account: &AccountName) {
        if let Some(count) = self.0.remove(account).filter(|count| *count > 1) {
            self.0.insert(account.clone(), count - 1);
        }
    }
}

impl WaitingTransfers {
    pub(crate) fn rows(&self) -> &Table<TransferId, Transfer> {
        &self.rows
    }

    pub(crate) fn set_rows(&mut self, rows: Table<TransferId, Transfer>) {
        self.by_contents = rows.values().map(|row| (row.blob, row.id)).collect();
        self.counts = AccountCounts::of(rows.values().map(|row| &row.account));
        self.rows = rows;
    }

    pub(crate) fn omitted(&self) -> &Table<BlobId, AccountName> {
        &self.omitted
    }

    pub(crate) fn set_omitted(&mut self, omitted: Table<BlobId, AccountName>) {
        self.omitted_counts = AccountCounts::of(omitted.values());
        self.omitted = omitted;
    }

    pub(crate) fn is_full_for(&self, account: &AccountName) -> bool {
        self.rows.len() >= WAITING_ROWS_MAX
            || self.counts.0.get(account).is_some_and(|count| *count >= ACCOUNT_ROWS_MAX)
    }

    /// Drops the row if the table is full.
    pub(crate) fn insert(&mut self, row: Transfer) {
        if !self.is_full_for(&row.account) {
            self.counts.add(&row.account);
            self.by_contents.insert(row.blob, row.id);
            self.rows.insert(row.id, row);
        }
    }

    pub(crate) fn omit(&mut self, row: &Transfer) {
        self.forget_omitted(row.blob);
        self.omitted_counts.add(&row.account);
        self.omitted.insert(row.blob, row.account.clone());
    }

    pub(crate) fn forget_omitted(&mut self, contents: BlobId) {
        if let Some(account) = self.omitted.get(&contents).cloned() {
            self.omitted.remove(&contents);
            self.omitted_counts.subtract(&account);
        }
    }

    pub(crate) fn remove(&mut self, contents: BlobId) -> Option<Transfer> {
        self.forget_omitted(contents);
        let id = *self.by_contents.get(&contents)?;
        self.by_contents.remove(&contents);
        let row = self.rows.remove(&id)?;
        self.counts.subtract(&row.account);
        Some(Arc::unwrap_or_clone(row))
    }
}

/// The rows that have left the transfer log while their files wait for a name or a route.
pub fn waiting_transfers(state: &State) -> &Table<TransferId, Transfer> {
    state.contents.waiting().rows()
}

/// The accounts that have waiting files without a row, each with the number of these files.
pub fn omitted_waiting_files(state: &State) -> impl Iterator<Item = (&AccountName, usize)> {
    state.contents.waiting().omitted_counts.0.iter().map(|(account, count)| (account, *count))
}

/// The accounts whose waiting files do not all have a row, or would not get one when they leave the transfer log.
pub fn accounts_with_too_many_waiting_files(state: &State) -> impl Iterator<Item = &AccountName> {
    let waiting = state.contents.waiting();
    let full = waiting.counts.0.iter().map(|(account, _)| account).filter(|account| waiting.is_full_for(account));
    let others = omitted_waiting_files(state).map(|(account, _)| account);
    full.chain(others.filter(|account| !waiting.is_full_for(account) || waiting.counts.0.get(*account).is_none()))
}
