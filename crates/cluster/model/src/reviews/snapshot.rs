//! The stored tables of the reviews.

use crate::snapshot::{Part, table_part};

pub(crate) const REMINDERS: Part = table_part!(positional, |state| state.reviews.reminders);
pub(crate) const USE_RECORDS: Part = table_part!(always_named, |state| state.reviews.use_records);
pub(crate) const ADMINISTRATOR_USES: Part = table_part!(always_named, |state| state.reviews.last_uses.administrators);
pub(crate) const ALERTS: Part = table_part!(always_named, |state| state.reviews.alerts);
pub(crate) const ENABLED: Part = table_part!(positional, |state| state.reviews.last_uses.enabled_ms);
pub(crate) const SIGN_ONS: Part = table_part!(always_named, |state| state.reviews.sign_ons);
pub(crate) const LOGIN_USES: Part = table_part!(always_named, |state| state.reviews.last_uses.partners);
