//! The reactions of all subjects to a partner's activity.

use crate::tracking::{Activity, ActivityKind, TrackingCommand, add_activity, feed_read, forget_activity};
use crate::{NoSuchIntegration, Outcome, Rejection, State, expectations, files, legacy, reviews};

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
        if !crate::links::is_by_third_party(state, &row) {
            expectations::count_expected_download(state, &row, now_ms);
        }
        // A fetched file may be replaced or cleaned up, and the recipient of our own link need not be the partner.
        if let Some(blob) = row.fetched.filter(|_| !row.is_through_staff_link()) {
            files::note_download(state, &row.account, &row.path, blob, row.at_ms);
        }
        match (row.kind, &row.failure) {
            (ActivityKind::Login, None) => reviews::note_login(state, &row),
            (_, None) => state.reviews.note_session_use(row.login().unwrap_or(&row.account), row.protocol, row.at_ms),
            (_, Some(_)) => {}
        }
        add_activity(state, if has_limits { row.shortened() } else { row });
    }
    // Remove up to twice as many records as were added. If the limit was lowered, the log then shrinks gradually, without a long
    // pause.
    let came = if has_limits { rows.iter().map(Activity::records).sum() } else { rows.len() };
    forget_activity(state, 2 * came + 1);
    Ok(Outcome::Done)
}
