//! The stored tables of the approvals.

use crate::snapshot::{Part, table_part};

pub(crate) const SETTINGS: Part = table_part!(named, |state| state.approvals.settings);
pub(crate) const REQUESTS: Part = table_part!(named, |state| state.approvals.requests);
pub(crate) const COMMANDS: Part = table_part!(positional, |state| state.approvals.commands);
