//! Joins the parts of a resumed download, so that it meets a deadline and shows on the partner's page.
//!
//! The file itself is not marked as fetched: that allows its removal, and the last bytes of an interrupted part may never have arrived.

use std::collections::BTreeMap;

use super::expectation::{ExpectationKind, expectations_for};
use crate::formats::Feature;
use crate::ids::{BlobId, Sha256, TransferId};
use crate::names::{AccountName, FilePath};
use crate::protocol::Protocol;
use crate::state::State;
use crate::tracking::Activity;

/// The account's newest actions among which the earlier parts are sought.
const ACTIONS_MAX: usize = 200;

/// The files that an account has recently downloaded in parts, with the time of the last part.
pub struct ResumedDownloads(BTreeMap<(TransferId, [u8; 32]), u64>);

impl ResumedDownloads {
    pub fn of(state: &State, account: &AccountName) -> Self {
        let mut by_file: BTreeMap<_, Vec<&Activity>> = BTreeMap::new();
        for (_, action) in state.tracking.actions_of(account, u64::MAX).take(ACTIONS_MAX) {
            let is_part = action.fetched.is_none() && action.protocol != Protocol::Link;
            if let Some(file) = action.downloaded_file().filter(|_| is_part) {
                by_file.entry((file.transfer, file.sha256.0)).or_default().push(action);
            }
        }
        let complete = by_file.into_iter().filter_map(|(key, parts)| {
            let parts = parts.iter().copied().skip_while(|part| part.failure.is_some());
            let last = parts.clone().next()?;
            covers(parts, last.downloaded_file()?.length).then_some((key, last.at_ms))
        });
        Self(complete.collect())
    }

    pub fn completed_ms(&self, transfer: TransferId, sha256: Sha256) -> Option<u64> {
        self.0.get(&(transfer, sha256.0)).copied()
    }
}

/// The contents whose download this row completes, unless earlier parts had already done so.
pub(super) fn first_fetched(state: &State, row: &Activity) -> Option<BlobId> {
    if state.expectations.is_empty() {
        return None;
    }
    // A link joins its own ranges.
    let joins = row.protocol != Protocol::Link && state.formats().has(Feature::BalancedDays);
    let Some(file) = row.downloaded_file().filter(|_| joins) else { return row.fetched };
    if row.failure.is_some()
        || expectations_for(state, &row.account).all(|(_, one)| one.files.kind != ExpectationKind::Fetch)
    {
        return None;
    }
    let actions = state.tracking.actions_of(&row.account, u64::MAX).take(ACTIONS_MAX).map(|(_, action)| action);
    let is_part = |action: &&Activity| {
        action.path == row.path && action.protocol != Protocol::Link && action.downloaded_file() == Some(file)
    };
    // Parts from before a whole download belong to that one.
    let parts: Vec<_> = actions.filter(is_part).take_while(|part| part.fetched.is_none()).collect();
    if covers(parts.iter().copied().skip_while(|part| part.failure.is_some()), file.length) {
        return None;
    }
    if row.fetched.is_some() || !covers(parts.iter().copied().chain([row]), file.length) {
        return row.fetched;
    }
    // The partner may already have deleted the file. The id only tells counted files apart, so the checksum can stand in.
    let path = FilePath::parse(&row.path).ok()?;
    let stored = state.file(&row.account, &path).filter(|stored| stored.sha256 == file.sha256);
    Some(stored.map_or(BlobId(super::counting::contents_of(file.sha256)), |stored| stored.blob))
}

fn covers<'a>(parts: impl Iterator<Item = &'a Activity>, length: u64) -> bool {
    let mut ranges: Vec<_> = parts.map(Activity::sent_range).collect();
    ranges.sort_unstable_by_key(|range| range.start);
    let end = ranges.iter().fold(0, |end: u64, range| if range.start <= end { end.max(range.end) } else { end });
    end > 0 && end >= length
}
