//! Counts received files in short time steps, for charts.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use flotilla_api::{RecordGap, TransferStatistics};

use super::CountedAccounts;
use crate::records::Records;

/// The start of each step and its files, oldest first. Steps without files are omitted. At most the newest `most` files are counted.
pub(crate) fn arrivals(
    records: Records<'_>,
    since_ms: u64,
    step_ms: u64,
    most: usize,
    accounts: CountedAccounts<'_>,
) -> (Vec<(u64, TransferStatistics)>, Vec<RecordGap>) {
    let mut found: BTreeMap<u64, TransferStatistics> = BTreeMap::new();
    let gaps = accounts.visit(records, since_ms, None, most, |row, one| {
        *found.entry(row.stored_ms - row.stored_ms % step_ms).or_default() += one;
        ControlFlow::Continue(())
    });
    (found.into_iter().collect(), gaps)
}
