//! Recent uploads whose rows have left the transfer log. A node that has missed the answer to its command proposes it again, and that
//! must not become a second upload.

use serde::{Deserialize, Serialize};

use super::{Transfer, Transfers};
use crate::ids::{BlobId, TransferId};
use crate::indexed_table::IndexedRow;
use crate::state::State;

/// A node repeats a proposal for ten seconds, and the nodes' clocks may differ by a minute.
const KEPT_MS: u64 = 300_000;
/// Each new row ends more old ones than it adds.
const FORGOTTEN_PER_ROW: usize = 2;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RecentUpload {
    transfer: TransferId,
    pub(super) stored_ms: u64,
}

impl IndexedRow for RecentUpload {
    type Term = u64;

    fn terms(&self) -> impl Iterator<Item = u64> {
        std::iter::once(self.stored_ms)
    }
}

impl Transfers {
    /// The transfer that has brought these contents, for at least as long as its command can be repeated.
    pub(crate) fn committed_as(&self, contents: BlobId) -> Option<TransferId> {
        self.by_blob.get(&contents).copied().or_else(|| Some(self.recent_uploads.get(&contents)?.transfer))
    }

    pub(crate) fn forget_uploads(&mut self, now_ms: u64, most: usize) {
        let old = self.recent_uploads.by_term().take_while(|(at_ms, _)| at_ms.saturating_add(KEPT_MS) <= now_ms);
        for blob in old.take(most).map(|(_, blob)| *blob).collect::<Vec<_>>() {
            self.recent_uploads.remove(&blob);
        }
    }
}

pub(super) fn keep_if_recent(state: &mut State, row: &Transfer) {
    let now_ms = state.clock_ms();
    if row.stored_ms.saturating_add(KEPT_MS) > now_ms && crate::legacy::has_gate(state) {
        state.transfers.forget_uploads(now_ms, FORGOTTEN_PER_ROW);
        state.transfers.recent_uploads.insert(row.blob, RecentUpload { transfer: row.id, stored_ms: row.stored_ms });
    }
}
