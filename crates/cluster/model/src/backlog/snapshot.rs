//! The stored tables of the work that later commands finish.

use crate::snapshot::{Part, table_part};

pub(crate) const JOBS: Part = table_part!(positional, |state| state.backlog.jobs);
