//! Retention of partner activity. When the log is full, the account with the most rows loses its oldest row. Refusals only displace other
//! refusals.

use std::sync::Arc;

use crate::activity::{Activity, ActivityKind};
use crate::folder::Entry;
use crate::outcome::{Outcome, Rejection};
use crate::parameter_names;
use crate::state::State;

impl State {
    pub(super) fn record_activity(&mut self, rows: &[Activity], now_ms: u64) -> Result<Outcome, Rejection> {
        self.advance_clock(now_ms);
        let has_limits = self.has_limits();
        let is_kept = |row: &&Activity| row.owner().is_none_or(|account| self.accounts.contains(account));
        for mut row in rows.iter().filter(is_kept).cloned().collect::<Vec<_>>() {
            if self.predates_correction(row.at_ms) {
                row.at_ms = self.header.clock_ms;
            }
            self.count_expected_download(&row, now_ms);
            if let Some(blob) = row.fetched {
                let at = self.place(&row.account, &row.path);
                self.files.change(&at.owner, |top| {
                    top.change(&at.path, |entry| match entry {
                        Entry::File(file) if file.blob == blob => Arc::make_mut(file).fetched_ms = Some(row.at_ms),
                        _ => {}
                    });
                });
            }
            if let (ActivityKind::Login, Some(key), None) = (row.kind, &row.target, &row.failure) {
                self.ssh_keys.update(&(row.account.clone(), key.clone()), |key| key.used_ms = Some(row.at_ms));
            }
            self.add_activity(if has_limits { row.shortened() } else { row });
        }
        // Remove up to twice as many records as were added. If the limit was lowered, the log then shrinks gradually, without a long
        // pause.
        let came = if has_limits { rows.iter().map(Activity::records).sum() } else { rows.len() };
        self.forget_activity(2 * came + 1);
        Ok(Outcome::Done)
    }

    pub(super) fn add_activity(&mut self, row: Activity) {
        // Row numbers track the clock, so that none is reused even after all rows have been removed.
        let last = self.activity.last().map_or(0, |(number, _)| *number);
        let number = (last + 1).max(self.header.clock_ms * 1000);
        self.activity_index.add(number, &row);
        self.activity.insert(number, row);
        if let Some(row) = self.activity.shared(&number).cloned() {
            self.add_to_feed(crate::FeedFact::Activity { number, row });
        }
    }

    /// Whether the log may have removed a row from `since_ms` or later. Judged by the current limits, because removals leave no trace.
    pub fn may_lack_activity_since(&self, since_ms: u64) -> bool {
        let (limit, oldest_ms) = self.activity_limits();
        since_ms < oldest_ms || self.activity_index.is_full(limit)
    }

    /// The maximum number of records, and the time of the oldest row that is kept.
    fn activity_limits(&self) -> (usize, u64) {
        let limit = self.number(parameter_names::MAX_ACTIVITY, 100_000) as usize;
        let retention_ms = self.number(parameter_names::ACTIVITY_RETENTION, 90 * 86_400).saturating_mul(1000);
        (limit, self.header.clock_ms.saturating_sub(retention_ms))
    }

    /// Removes up to `most` rows that are too old or over the limit.
    pub(super) fn forget_activity(&mut self, most: usize) {
        if self.activity.is_empty() {
            return;
        }
        let (limit, oldest_ms) = self.activity_limits();
        let has_limits = self.has_limits();
        for _ in 0..most {
            let Some((oldest, row)) = self.activity.first() else { break };
            let number = if row.at_ms < oldest_ms {
                Some(*oldest)
            } else if has_limits {
                self.activity_index.surplus(limit)
            } else {
                (self.activity.len() > limit).then_some(*oldest)
            };
            let Some(number) = number else { break };
            if let Some(row) = self.activity.remove(&number) {
                self.activity_index.remove(number, &row);
            }
        }
    }
}
