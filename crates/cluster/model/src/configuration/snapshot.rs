//! The stored tables of the marks of changes by hand.

use crate::snapshot::{Part, table_part};

pub(crate) const MANUAL_CHANGES: Part = table_part!(always_named, |state| state.configuration.manual_changes);
