//! The data of events that came last. It is in memory, as parts of the log's entries that brought it.

use std::collections::VecDeque;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};

use flotilla_model::{Command, Payload, PayloadFile, WeakPayload};

use super::file::DataFile;
use crate::log::{Located, LogReader};
use crate::pieces::Pieces;

/// Memory overhead of one event's payload, in addition to its bytes.
const PAYLOAD_BYTES: u64 = 96;

pub(super) struct Recent {
    /// Oldest first.
    entries: VecDeque<RecentEntry>,
    /// Bytes of all entries that there ever were.
    brought_bytes: u64,
    segments: Segments,
}

/// An entry that has brought data. All of it is in memory as long as one of its events has its data there.
struct RecentEntry {
    index: u64,
    /// Bytes of all entries before it.
    before_bytes: u64,
    /// With their places in the entry.
    payloads: Vec<(u64, WeakPayload)>,
}

impl Recent {
    /// `total` counts what is read from files.
    pub(super) fn new(total: &Arc<AtomicU64>) -> Self {
        let segments = Segments { last: Weak::new(), total: Arc::clone(total) };
        Self { entries: VecDeque::new(), brought_bytes: 0, segments }
    }

    /// Adds what the entry at `index` has brought as `batch`.
    pub(super) fn add(&mut self, index: u64, batch: &Pieces, commands: &[Command]) {
        let place = |payload: &Payload| Some((batch.place_of(&payload.read().ok()?)?, payload.downgrade()));
        let payloads: Vec<_> = commands.iter().flat_map(Command::payloads).filter_map(place).collect();
        if !payloads.is_empty() {
            let before_bytes = self.brought_bytes;
            self.brought_bytes += batch.len() as u64 + payloads.len() as u64 * PAYLOAD_BYTES;
            self.entries.push_back(RecentEntry { index, before_bytes, payloads });
        }
    }

    /// Lets go of what nobody needs any more, and of what came before the last `bytes_max`. However few of an entry's events are left,
    /// they may keep all of it in memory, and what came in with it.
    pub(super) fn settle(&mut self, bytes_max: u64, log: &LogReader) {
        while let Some(entry) = self.entries.front() {
            let is_needed = entry.payloads.iter().any(|(_, payload)| !payload.is_gone());
            let is_recent = self.brought_bytes - entry.before_bytes <= bytes_max;
            if is_needed && (is_recent || !self.segments.take(entry, log)) {
                return;
            }
            self.entries.pop_front();
        }
    }
}

/// The log's files, for who reads data of events from them.
struct Segments {
    /// The one that the last entry lies in.
    last: Weak<DataFile>,
    total: Arc<AtomicU64>,
}

impl Segments {
    /// From now on the entry's data is read from the log. One that this node has not written yet waits for that.
    fn take(&mut self, entry: &RecentEntry, log: &LogReader) -> bool {
        let (file, offset, end) = match log.locate(entry.index) {
            Located::Coming => return false,
            // A snapshot has it, and has told its data so.
            Located::Gone => return true,
            Located::There { file, offset, end } => (file, offset, end),
        };
        let known = self.last.upgrade().filter(|segment| segment.is(&file));
        let segment = known.unwrap_or_else(|| Arc::new(DataFile::new(file, 0, &self.total)));
        segment.grow_to(end);
        self.last = Arc::downgrade(&segment);
        let segment: Arc<dyn PayloadFile> = segment;
        entry.payloads.iter().for_each(|(place, payload)| payload.leave_memory(&segment, offset + place));
        true
    }
}
