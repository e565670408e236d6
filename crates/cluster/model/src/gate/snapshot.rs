//! The stored tables of the gate.

use crate::snapshot::{Part, table_part};

pub(crate) const STANDINGS: Part = table_part!(always_named, |state| state.gate.standings);
pub(crate) const DELIVERIES: Part = table_part!(named_with_key, |state| state.gate.deliveries);
pub(crate) const FLIGHTS: Part = table_part!(always_named, |state| state.gate.flights);
pub(crate) const VERSIONS: Part = table_part!(always_named, |state| state.gate.versions);
pub(crate) const ADOPTION: Part = table_part!(always_named, |state| state.gate.adoption);
pub(crate) const NEXT_TO_EXAMINE: Part = table_part!(always_named, |state| state.gate.next_to_examine);
