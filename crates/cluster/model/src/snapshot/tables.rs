//! The encodings of a table: its row count, followed by each key and row.
//!
//! | encoding | rows |
//! |---|---|
//! | `positional` | fields by position |
//! | `named` | named fields from version 27 on, and by position before |
//! | `edited` | named fields from version 19 on, and an [old form](HasOldForm) before |
//! | `always_named` | named fields |
//! | `named_with_key` | named fields, from version 42 on also in the key |

use std::hash::Hash;
use std::iter::Peekable;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::SnapshotError;
use super::rows::{Reader, Writer};
use crate::legacy::HasOldForm;
use crate::named;
use crate::state::State;
use crate::table::{RowSlot, Table};

pub(super) const NAMED_SINCE: u32 = 27;
const NAMED_KEYS_SINCE: u32 = 42;

/// A key or a row of a table.
pub(crate) trait Stored: Clone + Hash + Serialize + DeserializeOwned {}

impl<T: Clone + Hash + Serialize + DeserializeOwned> Stored for T {}

/// Advances the ascending keys of an earlier table past `key`, which a snapshot has next, and visits those that the snapshot lacks.
pub(crate) fn skip_past<K: Ord>(earlier: &mut Peekable<impl Iterator<Item = K>>, key: &K, mut gone: impl FnMut(K)) {
    while let Some(passed) = earlier.next_if(|next| next <= key) {
        if passed != *key {
            gone(passed);
        }
    }
}

impl Writer<'_, '_> {
    pub(crate) fn positional<K: Stored + Ord, V: Stored, S: RowSlot<V>>(
        &mut self,
        table: &Table<K, V, S>,
    ) -> Result<(), SnapshotError> {
        self.count(table.len() as u64)?;
        table.iter().try_for_each(|row| self.row(&row))
    }

    pub(crate) fn named<K: Stored + Ord, V: Stored>(&mut self, table: &Table<K, V>) -> Result<(), SnapshotError> {
        if self.version < NAMED_SINCE { self.positional(table) } else { self.always_named(table) }
    }

    pub(crate) fn edited<K: Stored + Ord, V: Stored>(&mut self, table: &Table<K, V>) -> Result<(), SnapshotError> {
        self.always_named(table)
    }

    pub(crate) fn always_named<K: Stored + Ord, V: Stored>(
        &mut self,
        table: &Table<K, V>,
    ) -> Result<(), SnapshotError> {
        self.count(table.len() as u64)?;
        table.iter().try_for_each(|(key, row)| self.named_row(key, row))
    }

    pub(crate) fn named_with_key<K: Stored + Ord, V: Stored>(
        &mut self,
        table: &Table<K, V>,
    ) -> Result<(), SnapshotError> {
        self.count(table.len() as u64)?;
        table.iter().try_for_each(|entry| self.named_row(&(), &entry))
    }

    /// For a row without a key, `key` is `()`, which takes no bytes.
    pub(crate) fn named_row(&mut self, key: &impl Serialize, row: &impl Serialize) -> Result<(), SnapshotError> {
        self.row(&(key, named::encode(row)?))
    }

    /// Writes an optional field of the rows as a table of its own.
    pub(crate) fn field<K: Stored + Ord, V, F: Stored>(
        &mut self,
        table: &Table<K, V>,
        field: fn(&V) -> Option<&F>,
    ) -> Result<(), SnapshotError> {
        let rows = || table.iter().filter_map(|(key, row)| Some((key, field(row)?)));
        self.count(rows().count() as u64)?;
        rows().try_for_each(|row| self.row(&row))
    }
}

impl Reader<'_, '_> {
    pub(crate) fn positional<K: Stored + Ord, V: Stored>(&mut self) -> Result<Table<K, V>, SnapshotError> {
        self.table(Self::row)
    }

    /// Like [`Reader::positional`], for a table that grows with the files. Unchanged rows are shared with the [earlier](Reader::earlier) one.
    pub(crate) fn positional_sharing<K: Stored + Ord, V: Stored + PartialEq>(
        &mut self,
        table_of: fn(&State) -> &Table<K, V>,
    ) -> Result<Table<K, V>, SnapshotError> {
        let earlier = table_of(&self.earlier).clone();
        if earlier.is_empty() {
            return self.positional();
        }
        let mut table = earlier.clone();
        let mut keys = earlier.iter().map(|(key, _)| key.clone()).peekable();
        for _ in 0..self.count()? {
            let (key, row): (K, V) = self.row()?;
            skip_past(&mut keys, &key, |gone| drop(table.remove(&gone)));
            if table.get(&key) != Some(&row) {
                table.insert(key, row);
            }
        }
        keys.for_each(|gone| drop(table.remove(&gone)));
        Ok(table)
    }

    pub(crate) fn named<K: Stored + Ord, V: Stored>(&mut self) -> Result<Table<K, V>, SnapshotError> {
        if self.version < NAMED_SINCE { self.positional() } else { self.always_named() }
    }

    pub(crate) fn edited<K: Stored + Ord, V: Stored + HasOldForm<Old: DeserializeOwned>>(
        &mut self,
    ) -> Result<Table<K, V>, SnapshotError> {
        self.table(Self::edited_row)
    }

    pub(crate) fn always_named<K: Stored + Ord, V: Stored>(&mut self) -> Result<Table<K, V>, SnapshotError> {
        self.table(Self::named_row)
    }

    pub(crate) fn named_with_key<K: Stored + Ord, V: Stored>(&mut self) -> Result<Table<K, V>, SnapshotError> {
        if self.version < NAMED_KEYS_SINCE {
            return self.always_named();
        }
        self.table(|reader| reader.named_row().map(|((), entry)| entry))
    }

    pub(crate) fn named_row<K: Stored, V: Stored>(&mut self) -> Result<(K, V), SnapshotError> {
        let (key, json): (K, String) = self.row()?;
        Ok((key, named::decode(&json)?))
    }

    pub(crate) fn edited_row<K: Stored, V: Stored + HasOldForm<Old: DeserializeOwned>>(
        &mut self,
    ) -> Result<(K, V), SnapshotError> {
        if self.version < 19 { self.row().map(|(key, old)| (key, V::from_old(old))) } else { self.named_row() }
    }

    /// Reads what [`Writer::field`] wrote into the rows.
    pub(crate) fn field<K: Stored + Ord, V: Stored, F: Stored>(
        &mut self,
        table: &mut Table<K, V>,
        set: fn(&mut V, F),
    ) -> Result<(), SnapshotError> {
        for _ in 0..self.count()? {
            let (key, value) = self.row()?;
            table.update(&key, |row| set(row, value)).ok_or(SnapshotError::Reference("an owner"))?;
        }
        Ok(())
    }

    fn table<K: Stored + Ord, V: Stored>(
        &mut self,
        read: impl Fn(&mut Self) -> Result<(K, V), SnapshotError>,
    ) -> Result<Table<K, V>, SnapshotError> {
        let mut table = Table::default();
        for _ in 0..self.count()? {
            let (key, row) = read(self)?;
            if self.keeps_rows {
                table.insert(key, row);
            } else {
                table.count_in(&key, &row);
            }
        }
        Ok(table)
    }
}
