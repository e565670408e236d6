//! Partners' activity is kept for a while.

use std::sync::Arc;

use crate::activity::{Activity, ActivityKind};
use crate::folder::Entry;
use crate::outcome::{Outcome, Rejection};
use crate::state::{State, parameter_names};

impl State {
    pub(super) fn record_activity(&mut self, rows: &[Activity], now_ms: u64) -> Result<Outcome, Rejection> {
        self.advance_clock(now_ms);
        for row in rows.iter().filter(|row| self.accounts.contains(&row.account)).cloned().collect::<Vec<_>>() {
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
            // Numbers follow the time, so that none comes again when all rows have left.
            let last = self.activity.last().map_or(0, |(number, _)| *number);
            let number = (last + 1).max(self.header.clock_ms * 1000);
            self.activity.insert(number, row);
            if let Some(row) = self.activity.shared(&number).cloned() {
                self.add_to_feed(crate::FeedFact::Activity { number, row });
            }
        }
        // Twice as many as came catch up with a lowered bound without one long pause.
        self.forget_activity(2 * rows.len() + 1);
        Ok(Outcome::Done)
    }

    /// Removes at most so many of the rows that are too old, or too many.
    pub(super) fn forget_activity(&mut self, most: usize) {
        if self.activity.is_empty() {
            return;
        }
        let limit = self.number(parameter_names::MAX_ACTIVITY, 100_000) as usize;
        let retention_ms = self.number(parameter_names::ACTIVITY_RETENTION, 90 * 86_400).saturating_mul(1000);
        let oldest_ms = self.header.clock_ms.saturating_sub(retention_ms);
        for _ in 0..most {
            let Some((number, row)) = self.activity.first() else { break };
            if self.activity.len() <= limit && row.at_ms >= oldest_ms {
                break;
            }
            let number = *number;
            self.activity.remove(&number);
        }
    }
}
