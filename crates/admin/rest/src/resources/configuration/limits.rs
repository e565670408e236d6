//! The limits of a request, which bound the memory and the time that reading it takes. A few bytes of a file can stand for a table, or for
//! a long value, so the size of the text alone bounds neither. `docs/reference/limits.md` lists them.

use serde_json::Value;

pub(super) const FILES_MAX: usize = 1000;
/// All files together.
pub(super) const TEXT_BYTES_MAX: usize = 24 << 20;
/// One key, or one part of a table's name.
pub(super) const KEY_BYTES_MAX: usize = 256;
/// A key with the keys and positions above it in its item. This also limits the depth of dotted keys.
pub(super) const PATH_BYTES_MAX: usize = 512;

/// Enough for 20,000 partners with 12 tables and 60 values each.
const ALL_MAX: Amount = Amount { bytes: 48 << 20, values: 1_200_000, tables: 250_000 };
/// An item is copied while it is checked, and its command has to fit in a log entry anyway.
pub(super) const ITEM_MAX: Amount = Amount { bytes: 1 << 20, values: 30_000, tables: 2000 };

/// The size of some contents, after their references are replaced.
#[derive(Clone, Copy, Default)]
pub(super) struct Amount {
    pub(super) bytes: usize,
    pub(super) values: usize,
    pub(super) tables: usize,
}

impl Amount {
    pub(super) const TABLE: Self = Self { bytes: 0, values: 0, tables: 1 };

    /// One value with this much text.
    pub(super) fn value(bytes: usize) -> Self {
        Self { bytes, values: 1, tables: 0 }
    }

    /// The contents of a value, without the value itself. JSON's parser has limited the depth.
    pub(super) fn within(value: &Value) -> Self {
        match value {
            Value::String(text) => Self { bytes: text.len(), ..Self::default() },
            Value::Array(all) => {
                all.iter().fold(Self::default(), |sum, one| sum.plus(Self::value(0)).plus(Self::within(one)))
            }
            Value::Object(all) => {
                all.iter().fold(Self::TABLE, |sum, (key, one)| sum.plus(Self::value(key.len())).plus(Self::within(one)))
            }
            _ => Self::default(),
        }
    }

    fn plus(self, other: Self) -> Self {
        Self { bytes: self.bytes + other.bytes, values: self.values + other.values, tables: self.tables + other.tables }
    }

    /// Names the limit that is exceeded.
    fn excess(self, limit: Self) -> Option<String> {
        if self.bytes > limit.bytes {
            Some(format!("{} MiB of text with the values that it refers to", limit.bytes >> 20))
        } else if self.values > limit.values {
            Some(format!("{} values", limit.values))
        } else {
            (self.tables > limit.tables).then(|| format!("{} tables", limit.tables))
        }
    }
}

/// Each variant names the limit.
#[derive(Debug, thiserror::Error)]
pub(super) enum BudgetError {
    #[error("one item can have at most {0}")]
    Item(String),
    #[error("a configuration can have at most {0}: apply it in parts")]
    All(String),
}

/// Counts the contents that have been read.
#[derive(Default)]
pub(super) struct Budget {
    all: Amount,
    item: Amount,
}

impl Budget {
    pub(super) fn begin_item(&mut self) {
        self.item = Amount::default();
    }

    pub(super) fn spend(&mut self, amount: Amount) -> Result<(), BudgetError> {
        (self.all, self.item) = (self.all.plus(amount), self.item.plus(amount));
        if let Some(limit) = self.item.excess(ITEM_MAX) {
            return Err(BudgetError::Item(limit));
        }
        self.all.excess(ALL_MAX).map_or(Ok(()), |limit| Err(BudgetError::All(limit)))
    }
}
