//! The stored tables of the parameters.

use crate::snapshot::{Part, table_part};

/// The formats decide how the files are read and digested.
pub(crate) const PARAMETERS: Part = Part { is_kept: true, ..table_part!(named, |state| state.parameters.rows) };
pub(crate) const HISTORY: Part = table_part!(named, |state| state.parameters.history);
