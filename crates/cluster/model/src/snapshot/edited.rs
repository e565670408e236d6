//! The tables whose rows people edit. From version 19 on, these rows have named fields; earlier versions hold their old forms.

use std::borrow::Borrow;
use std::hash::Hash;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::SnapshotError;
use super::rows::{Reader, Writer};
use crate::account::{Account, Accounts};
use crate::legacy::{HasOldForm, OldAccount, OldAccountRow};
use crate::named;
use crate::names::AccountName;
use crate::table::Table;

const NAMED_SINCE: u32 = 19;

/// A row that people edit.
pub(super) trait Edited: HasOldForm<Old: Serialize + DeserializeOwned> + Serialize + DeserializeOwned {}

impl<T: HasOldForm<Old: Serialize + DeserializeOwned> + Serialize + DeserializeOwned> Edited for T {}

/// A cluster rejects commands that need the named encoding until its snapshots can hold their rows, so this fails only after a bug.
pub(super) fn old_form<T: HasOldForm>(row: &T) -> Result<T::Old, SnapshotError> {
    row.to_old().ok_or(SnapshotError::NoOldForm)
}

impl Writer<'_, '_> {
    /// Writes one row. For a row without a key, `key` is `()`, which takes no bytes.
    pub(super) fn edited<T: Edited>(&mut self, key: &impl Serialize, row: &T) -> Result<(), SnapshotError> {
        if self.version >= NAMED_SINCE {
            self.row(&(key, named::encode(row)?))
        } else {
            self.row(&(key, old_form(row)?))
        }
    }

    pub(super) fn edited_table<T: Edited>(
        &mut self,
        table: &Table<impl Ord + Clone + Serialize, impl Borrow<T>>,
    ) -> Result<(), SnapshotError> {
        self.count(table.len() as u64)?;
        table.iter().try_for_each(|(key, row)| self.edited(key, row.borrow()))
    }

    /// Writes a table whose rows have no old form.
    pub(super) fn table_of_named_rows(
        &mut self,
        table: &Table<impl Ord + Clone + Serialize, impl Serialize>,
    ) -> Result<(), SnapshotError> {
        self.count(table.len() as u64)?;
        table.iter().try_for_each(|(key, row)| self.row(&(key, named::encode(row)?)))
    }

    pub(super) fn accounts(&mut self, accounts: &Accounts) -> Result<(), SnapshotError> {
        self.count(accounts.len() as u64)?;
        accounts.iter().try_for_each(|(name, account)| match self.version {
            NAMED_SINCE.. => self.row(&(name, named::encode(account)?)),
            _ => self.row(&(name, old_form(account)?.row)),
        })
    }

    /// Writes the table in which versions 14 to 18 keep the accounts' settings.
    pub(super) fn account_settings(&mut self, accounts: &Accounts) -> Result<(), SnapshotError> {
        if self.version >= NAMED_SINCE {
            return Ok(());
        }
        let rows = || accounts.values().filter(|account| !account.settings.is_empty());
        self.count(rows().count() as u64)?;
        rows().try_for_each(|account| self.row(&(&account.name, &account.settings)))
    }
}

impl Reader<'_, '_> {
    pub(super) fn edited<K: DeserializeOwned, T: Edited>(&mut self) -> Result<(K, T), SnapshotError> {
        if self.version >= NAMED_SINCE { self.named() } else { self.row().map(|(key, old)| (key, T::from_old(old))) }
    }

    fn named<K: DeserializeOwned, T: DeserializeOwned>(&mut self) -> Result<(K, T), SnapshotError> {
        let (key, json): (K, String) = self.row()?;
        Ok((key, named::decode(&json)?))
    }

    /// `wrap` turns a row into the table's type of value.
    pub(super) fn edited_table<K, T, V>(&mut self, wrap: impl Fn(T) -> V) -> Result<Table<K, V>, SnapshotError>
    where
        K: Ord + Clone + Hash + DeserializeOwned,
        T: Edited,
        V: Clone + Hash,
    {
        self.rows(self.keeps_all, |reader| reader.edited().map(|(key, row)| (key, wrap(row))))
    }

    pub(super) fn table_of_named_rows<K, V>(&mut self) -> Result<Table<K, V>, SnapshotError>
    where
        K: Ord + Clone + Hash + DeserializeOwned,
        V: Clone + Hash + DeserializeOwned,
    {
        self.rows(self.keeps_all, |reader| reader.named())
    }

    pub(super) fn accounts(&mut self) -> Result<Accounts, SnapshotError> {
        let mut accounts = Accounts::default();
        for _ in 0..self.count()? {
            accounts.insert(match self.version {
                NAMED_SINCE.. => self.named::<AccountName, Account>()?.1,
                _ => {
                    let (_, row): (AccountName, OldAccountRow) = self.row()?;
                    Account::from_old(OldAccount { row, settings: Vec::new() })
                }
            });
        }
        Ok(accounts)
    }

    pub(super) fn account_settings(&mut self, accounts: &mut Accounts) -> Result<(), SnapshotError> {
        if self.version >= NAMED_SINCE {
            return Ok(());
        }
        for _ in 0..self.count()? {
            let (name, settings) = self.row()?;
            let account = accounts.get(&name).ok_or(SnapshotError::Reference("an account"))?;
            accounts.insert(Account { settings, ..account.clone() });
        }
        Ok(())
    }
}
