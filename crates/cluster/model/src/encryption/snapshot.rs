//! The stored tables of the data keys and erasures.

use crate::snapshot::{Part, table_part};

pub(crate) const ERASURE: Part = table_part!(named, |state| state.encryption.erasures);
pub(crate) const DATA_KEYS: Part = table_part!(named, |state| state.encryption.data_keys);
