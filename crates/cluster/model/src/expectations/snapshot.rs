//! The stored tables of the expected files.

use crate::snapshot::{Part, table_part};

pub(crate) const EXPECTATIONS: Part = table_part!(always_named, |state| state.expectations.rows);
pub(crate) const WATCHES: Part = table_part!(positional, |state| state.expectations.watches);
pub(crate) const COUNTS: Part = table_part!(positional, |state| state.expectations.results.counts);
pub(crate) const KNOWN_SINCE: Part = table_part!(positional, |state| state.expectations.results.known_since);
