//! Deletes the files that an `afterwards` step has kept for a limited time.

use std::ops::Bound;

use crate::activity::{Activity, ActivityKind};
use crate::ids::EventId;
use crate::outcome::{Outcome, Rejection};
use crate::route_run::WorkFile;
use crate::state::State;
use crate::transfer::Protocol;
use crate::work_area::{ExpiryKey, FileExpiry};

/// The maximum number of rows that one tick ends.
const EXPIRED_MAX: usize = 256;
/// The number of rows examined for each new one. Rows of files that were deleted early are thus removed faster than they can be added.
const EXAMINED_ROWS: usize = 3;

impl State {
    pub(super) fn expire_after(&mut self, event: EventId, one: &WorkFile, keep_ms: u64) {
        let Some(arrived_ms) = self.record_of(one).map(|row| row.arrived_ms) else { return };
        self.forget_stale_expiries();
        let due_ms = self.header.clock_ms.saturating_add(keep_ms);
        let key = (due_ms, one.file.blob, one.account.clone(), one.file.path.clone());
        self.file_expiries.insert(key, FileExpiry { arrived_ms, event });
    }

    /// Whether the name still has the very file that was kept.
    fn is_still_kept(&self, (_, blob, account, path): &ExpiryKey, expiry: &FileExpiry) -> bool {
        self.file(account, path).is_some_and(|row| row.blob == *blob && row.arrived_ms == expiry.arrived_ms)
    }

    fn forget_stale_expiries(&mut self) {
        let after = self.expiry_sweep.remove(&()).map_or(Bound::Unbounded, |key| Bound::Excluded((*key).clone()));
        let rows = self.file_expiries.range((after, Bound::Unbounded)).take(EXAMINED_ROWS);
        let examined: Vec<_> = rows.map(|(key, row)| (key.clone(), self.is_still_kept(key, row))).collect();
        if let Some((last, _)) = examined.get(EXAMINED_ROWS - 1) {
            self.expiry_sweep.insert((), last.clone());
        }
        for (key, _) in examined.iter().filter(|(_, is_kept)| !is_kept) {
            self.file_expiries.remove(key);
        }
    }

    /// Each deletion is recorded as activity of the account, because the file's transfer may have left the log long ago.
    pub(super) fn expire_files(&mut self) -> Result<Outcome, Rejection> {
        let now_ms = self.header.clock_ms;
        let due = self.file_expiries.iter().take_while(|(key, _)| key.0 <= now_ms).take(EXPIRED_MAX);
        let due: Vec<_> = due.map(|(key, row)| (key.clone(), *row)).collect();
        let mut deletions = Vec::new();
        for (key, expiry) in due {
            self.file_expiries.remove(&key);
            if self.is_still_kept(&key, &expiry) {
                let (_, _, account, path) = key;
                self.drop_file(&account, &path);
                deletions.push(Activity {
                    account,
                    kind: ActivityKind::Delete,
                    // The only protocol that stands for the cluster itself.
                    protocol: Protocol::Fetch,
                    remote: format!("expiry set by event {}", expiry.event),
                    path: path.to_string(),
                    target: None,
                    bytes: 0,
                    fetched: None,
                    failure: None,
                    at_ms: now_ms,
                });
            }
        }
        if deletions.is_empty() { Ok(Outcome::Done) } else { self.record_activity(&deletions, now_ms) }
    }
}
