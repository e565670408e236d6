//! The stored tables of the parameters.

use crate::snapshot::{Part, table_part};

/// The formats decide how the files are read and digested.
pub(crate) const PARAMETERS: Part = Part {
    is_kept: true,
    ..table_part!(named, |state| state.parameters.rows, read: |state, reader| {
        state.parameters.rows = reader.named()?;
        state.parameters.index_formats();
        Ok(())
    })
};
pub(crate) const HISTORY: Part = table_part!(named, |state| state.parameters.history);
