//! The pieces in which the owner of a shared folder downloads a file. The activity log cannot tell, because it drops old rows.

use serde::{Deserialize, Serialize};

use super::{Gate, has_entered_share};
use crate::ids::{Sha256, TransferId};
use crate::protocol::Protocol;
use crate::state::State;
use crate::tracking::Activity;
use crate::tracking::sent_ranges::take_touching;

/// A client has far fewer requests in flight. Beyond this number, the smallest gap counts as sent.
const RANGES_MAX: usize = 256;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct SentPieces {
    /// Sorted, and apart from each other.
    ranges: Vec<(u64, u64)>,
    /// A successful request has left no byte unsent.
    is_complete: bool,
}

impl SentPieces {
    fn add(&mut self, download: &Activity, length: u64) {
        let joined = take_touching(&mut self.ranges, download.sent_range());
        self.is_complete |= download.failure.is_none() && joined.start == 0 && joined.end >= length;
        self.ranges.push((joined.start, joined.end));
        self.ranges.sort_unstable();

        let gap_before = |index: &usize| self.ranges[*index].0 - self.ranges[index - 1].1;
        if self.ranges.len() > RANGES_MAX
            && let Some(index) = (1..self.ranges.len()).min_by_key(gap_before)
        {
            self.ranges[index - 1].1 = self.ranges.remove(index).1;
        }
    }
}

fn key_of(sha256: Sha256) -> u64 {
    u64::from_le_bytes(sha256.0.first_chunk().copied().unwrap_or_default())
}

impl Gate {
    pub(super) fn has_sent_all_pieces(&self, file: TransferId, sha256: Sha256) -> bool {
        let pieces = self.standings.get(&file).and_then(|row| row.sent_pieces.get(&key_of(sha256)));
        pieces.is_some_and(|pieces| pieces.is_complete)
    }
}

/// Call this for each download by the owner of the file's folder.
pub(super) fn note_piece(state: &mut State, download: &Activity) {
    let is_piece = download.fetched.is_none() && download.protocol != Protocol::Link && download.bytes > 0;
    let Some(file) = download.downloaded_file().filter(|_| is_piece) else { return };
    if has_entered_share(state, file.transfer) && !state.gate.has_sent_all_pieces(file.transfer, file.sha256) {
        state.gate.change_standing(file.transfer, |row| {
            row.sent_pieces.entry(key_of(file.sha256)).or_default().add(download, file.length);
        });
    }
}
