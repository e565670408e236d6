//! The data of the most recent events. It is held in memory as slices of the log entries that carried it.

use std::collections::VecDeque;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};

use flotilla_model::{Command, Payload, PayloadFile, WeakPayload};

use super::file::DataFile;
use crate::log::{LogReader, PayloadLocation};
use crate::pieces::Pieces;

/// Memory overhead of one event's payload, in addition to its bytes.
const PAYLOAD_BYTES: u64 = 96;

pub(super) struct Recent {
    /// Oldest first.
    entries: VecDeque<RecentEntry>,
    /// Total size of all entries ever added.
    brought_bytes: u64,
    segments: Segments,
}

/// A log entry that carried event data. The whole entry stays in memory as long as any of its events refers to it.
struct RecentEntry {
    index: u64,
    /// Total size of all earlier entries.
    before_bytes: u64,
    /// Each payload with its offset in the entry.
    payloads: Vec<(u64, WeakPayload)>,
}

impl Recent {
    /// `total` counts the bytes that are served from files.
    pub(super) fn new(total: &Arc<AtomicU64>) -> Self {
        let segments = Segments { last: Weak::new(), total: Arc::clone(total) };
        Self { entries: VecDeque::new(), brought_bytes: 0, segments }
    }

    /// Adds the event data that the entry at `index` carried in `batch`.
    pub(super) fn add(&mut self, index: u64, batch: &Pieces, commands: &[Command]) {
        let place = |payload: &Payload| Some((batch.place_of(&payload.read().ok()?)?, payload.downgrade()));
        let payloads: Vec<_> = commands.iter().flat_map(Command::payloads).filter_map(place).collect();
        if !payloads.is_empty() {
            let before_bytes = self.brought_bytes;
            self.brought_bytes += batch.len() as u64 + payloads.len() as u64 * PAYLOAD_BYTES;
            self.entries.push_back(RecentEntry { index, before_bytes, payloads });
        }
    }

    /// Evicts data that is no longer needed or is older than the most recent `bytes_max` bytes. Even one remaining event can keep its whole
    /// entry in memory, along with anything received in the same buffer.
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

/// The log's segment files, as sources of event data.
struct Segments {
    /// The segment that holds the last entry.
    last: Weak<DataFile>,
    total: Arc<AtomicU64>,
}

impl Segments {
    /// Makes the entry's payloads read their data from the log. This must wait if the node has not written the entry yet.
    fn take(&mut self, entry: &RecentEntry, log: &LogReader) -> bool {
        let (file, offset, end) = match log.locate(entry.index) {
            PayloadLocation::Coming => return false,
            // A snapshot has the data, and the payloads already point to it.
            PayloadLocation::Gone => return true,
            PayloadLocation::There { file, offset, end } => (file, offset, end),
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
