//! The stored tables of the runs of routes.

use crate::snapshot::{Part, table_part};

pub(crate) const RUNS: Part = table_part!(positional, |state| state.runs);
pub(crate) const FILES: Part = table_part!(positional, |state| state.run_files);
pub(crate) const RESULTS: Part = table_part!(positional, |state| state.run_results);
pub(crate) const COUNTERS: Part = table_part!(positional, |state| state.counters);
pub(crate) const FETCHED: Part = table_part!(positional, |state| state.fetched);
pub(crate) const DOWNLOADS: Part = table_part!(positional, |state| state.downloads);
pub(crate) const PLACEMENTS: Part = table_part!(positional, |state| state.run_placements);
pub(crate) const DELIVERIES: Part = table_part!(positional, |state| state.run_deliveries);
