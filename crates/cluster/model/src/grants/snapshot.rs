//! The stored tables of the grants.

use crate::snapshot::{Part, table_part};

pub(crate) const GRANTS: Part =
    Part { index: |state| state.grants.rebuild_indexes(), ..table_part!(always_named, |state| state.grants.rows) };
pub(crate) const MAIL_COUNTS: Part = table_part!(always_named, |state| state.grants.mail_counts.rows);
