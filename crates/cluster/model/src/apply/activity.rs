//! The reactions of all subjects to a partner's activity.

use std::collections::BTreeMap;

use crate::tracking::{Activity, ActivityKind, TrackingCommand, add_activity, feed_read, forget_activity};
use crate::{
    AccountName, BlobId, Feature, FilePath, NoSuchIntegration, Outcome, Rejection, State, expectations, files, gate,
    legacy, reviews,
};

/// Each node gathers its rows for a second, so a download and a rename are recorded this close to each other, in either order.
const RECENT_MS: u64 = 10_000;
/// Bounds the rows of earlier commands that one command reads.
const RECENT_ROWS_MAX: usize = 1000;

impl TrackingCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::RecordActivity { rows, now_ms } => record_activity(state, rows, *now_ms),
            Self::FeedRead { reader, position } => {
                feed_read(state, reader, *position).ok_or_else(|| NoSuchIntegration { name: reader.clone() })?;
                Ok(Outcome::Done)
            }
        }
    }
}

pub(crate) fn record_activity(state: &mut State, rows: &[Activity], now_ms: u64) -> Result<Outcome, Rejection> {
    state.advance_clock(now_ms);
    let has_limits = legacy::has_limits(state);
    let is_kept = |row: &&Activity| row.owner().is_none_or(|account| state.partners.accounts().contains(account));
    for mut row in rows.iter().filter(is_kept).cloned().collect::<Vec<_>>() {
        if state.predates_correction(row.at_ms) {
            row.at_ms = state.header.clock_ms;
        }
        crate::links::note_download(state, &mut row);
        crate::outcomes::note_link_download(state, &row);
        if !crate::links::is_by_third_party(state, &row) {
            expectations::count_expected_download(state, &row, now_ms);
        }
        // A fetched file may be replaced or cleaned up, and the recipient of our own link need not be the partner.
        if let Some(blob) = row.fetched.filter(|_| !row.is_through_staff_link()) {
            note_download(state, &row.account, &row.path, blob, row.at_ms);
        }
        match (row.kind, &row.failure) {
            (ActivityKind::Login, None) => reviews::note_login(state, &row),
            (_, None) => state.reviews.note_session_use(row.login().unwrap_or(&row.account), row.protocol, row.at_ms),
            (_, Some(_)) => {}
        }
        add_activity(state, if has_limits { row.shortened() } else { row });
    }
    rows.iter().for_each(|row| gate::follow_download(state, row));
    if rows.iter().any(|row| row.kind == ActivityKind::Rename || row.fetched.is_some()) {
        follow_renames(state, rows.len());
    }
    // Remove up to twice as many records as were added. If the limit was lowered, the log then shrinks gradually, without a long
    // pause.
    let came = if has_limits { rows.iter().map(Activity::records).sum() } else { rows.len() };
    forget_activity(state, 2 * came + 1);
    Ok(Outcome::Done)
}

fn note_download(state: &mut State, account: &AccountName, path: &str, blob: BlobId, at_ms: u64) {
    if !gate::is_read_back(state, account, path) {
        files::note_download(state, account, path, blob, at_ms);
    }
}

/// Marks the files that were renamed before their download was recorded. `added` is the number of new rows.
fn follow_renames(state: &mut State, added: usize) {
    if !state.formats().has(Feature::SafeRecovery) {
        return;
    }
    let since_ms = state.header.clock_ms.saturating_sub(RECENT_MS);
    let newest_first = state.tracking.activity().values().rev().take(added + RECENT_ROWS_MAX);
    let recent = newest_first.enumerate().take_while(|(age, row)| *age < added || row.at_ms >= since_ms);
    let recent: Vec<_> = recent.map(|(_, row)| row).filter(|row| row.failure.is_none()).collect();
    let renames = recent.iter().rev().filter(|row| row.kind == ActivityKind::Rename);
    let targets: BTreeMap<_, _> =
        renames.filter_map(|row| Some(((&row.account, row.path.as_str()), row.target.as_deref()?))).collect();
    if targets.is_empty() {
        return;
    }

    let mut moved = Vec::new();
    for row in recent.iter().filter(|row| !row.is_through_staff_link()) {
        let Some(blob) = row.fetched else { continue };
        // The file may have moved with one of its folders.
        for end in row.path.match_indices('/').map(|(at, _)| at).chain([row.path.len()]) {
            let (renamed, rest) = row.path.split_at(end);
            let Some(target) = targets.get(&(&row.account, renamed)) else { continue };
            let Ok(path) = FilePath::parse(&format!("{target}{rest}")) else { continue };
            if state.file(&row.account, &path).is_some_and(|file| file.fetched_ms.is_none()) {
                moved.push((row.account.clone(), path, blob, row.at_ms));
            }
        }
    }
    for (account, path, blob, at_ms) in moved {
        note_download(state, &account, path.as_str(), blob, at_ms);
    }
}
