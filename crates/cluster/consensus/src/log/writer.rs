//! The log writer: all pending operations become one frame, one write and one sync.
//!
//! After the first disk failure, nothing more is written. The state after a failed sync is unknown, so continuing could acknowledge lost
//! data. All current and future callers get the error.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::entry::RaftEntry;
use tokio::time::Instant;

use super::blocks::Blocks;
use super::frame::{FRAME_HEADER_BYTES, FrameBuilder};
use super::index::Location;
use super::operation::{Operation, Request, Waiter};
use super::record::{RECORD_HEADER_BYTES, Record};
use super::recovery::{ClosedSegment, OpenSegment, Recovered};
use super::sectors::Sectors;
use super::segment::{
    Manifest, SEGMENT_HEADER_BYTES, SegmentHeader, segment_name, used_name, write_end, write_manifest,
};
use super::segment_file::{LogSegmentFile, lacks_descriptors};
use super::shared::Shared;
use super::spare_segment::{Prepared, RecycledSegment, Spare, Zeros};
use crate::disk::{Disk, ExecutionMode};
use crate::entry_codec;
use crate::runtime::random_u64;
use crate::types::{LogId, Vote};

/// Space reserved for the seal.
const SEAL_BYTES: usize = FRAME_HEADER_BYTES + RECORD_HEADER_BYTES;
/// The maximum size of a segment's head, excluding the sector checksums: the header and a frame of four records.
const HEAD_BYTES: usize = SEGMENT_HEADER_BYTES + FRAME_HEADER_BYTES + 4 * RECORD_HEADER_BYTES;

/// A frame that has been written but not yet synced.
pub(super) struct Written {
    waiters: Vec<Waiter>,
    locations: Vec<(LogId, Location)>,
    purged: Option<LogId>,
    /// The callers that wait for a new segment after this frame.
    renewals: Vec<Waiter>,
}

pub(super) struct Writer {
    disk: Arc<dyn Disk>,
    shared: Arc<Shared>,
    spare: Spare,
    open: Option<OpenSegment>,
    closed: Vec<ClosedSegment>,
    next_segment: u64,
    /// Segments with a lower number are stale; see [`Operation::Renew`].
    fresh_from: u64,
    next_frame: u64,
    manifest: Option<Manifest>,
    /// The state as of the last write. Every segment starts with a copy of it.
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
    last: Option<LogId>,
    failure: Option<(io::ErrorKind, String)>,
    is_closing: bool,
    /// When the open segment was started, if this process started it.
    begun: Option<Instant>,
    /// The zeroing method for the next segment.
    zeros: Zeros,
    /// Holds the buffer for the next segment while no segment is open.
    blocks: Blocks,
}

impl Writer {
    pub(super) fn new(disk: Arc<dyn Disk>, shared: Arc<Shared>, recovered: Recovered, segment_bytes: u64) -> Self {
        let index = shared.index();
        let vote = index.vote;
        let committed = index.committed;
        let purged = index.purged;
        let last = index.last_log_id();
        drop(index);
        recovered.closed.iter().for_each(|segment| segment.file.release(&disk));
        Self {
            spare: Spare::new(Arc::clone(&disk), segment_bytes, recovered.used),
            disk,
            shared,
            open: recovered.open,
            closed: recovered.closed,
            next_segment: recovered.next_segment,
            fresh_from: 0,
            next_frame: recovered.next_frame,
            manifest: recovered.manifest,
            vote,
            committed,
            purged,
            last,
            failure: None,
            is_closing: false,
            begun: None,
            zeros: Zeros::Written,
            blocks: Blocks::default(),
        }
    }

    /// Writes all `requests` as one frame. Returns `None` on failure.
    pub(super) fn write(&mut self, requests: Vec<Request>) -> Option<Written> {
        let mut waiters = Vec::new();
        let mut renewals = Vec::new();
        let mut records = Vec::new();
        let mut purged = None;
        let mut newly_committed = self.committed;
        for Request { operation, committed } in requests {
            newly_committed = committed;
            match operation {
                Operation::Append { entries, callback } => {
                    waiters.push(Waiter::Append(callback));
                    for entry in entries {
                        match entry_codec::encode(&entry.payload) {
                            Ok((kind, payload)) => records.push(Record::Entry { id: entry.log_id(), kind, payload }),
                            Err(error) => self.fail(&io::Error::other(error)),
                        }
                    }
                }
                Operation::SaveVote { vote, done } => {
                    waiters.push(Waiter::Done(done));
                    records.push(Record::Vote(vote));
                }
                Operation::TruncateAfter(last) => records.push(Record::TruncatedAfter(last)),
                Operation::Purge(upto) => {
                    purged = Some(upto);
                    records.push(Record::Purged(upto));
                }
                Operation::Renew { done } => renewals.push(Waiter::Done(done)),
                Operation::Close { done } => {
                    self.is_closing = true;
                    waiters.push(Waiter::Done(done));
                }
            }
        }
        if newly_committed != self.committed {
            records.push(Record::Committed(newly_committed));
        }
        match self.write_frame(records) {
            Ok(locations) => {
                #[cfg(feature = "planted-bugs")]
                if flotilla_model::PlantedBug::AcknowledgeBeforeSync.is_planted() {
                    waiters.drain(..).for_each(|waiter| waiter.complete(Ok(())));
                }
                Some(Written { waiters, locations, purged, renewals })
            }
            Err(error) => {
                self.fail(&error);
                self.refuse(waiters);
                None
            }
        }
    }

    /// Syncs the frame and notifies the waiters.
    pub(super) fn sync(&mut self, written: Written) {
        if let Err(error) = self.make_durable() {
            self.fail(&error);
            return self.refuse(written.waiters);
        }
        if !written.locations.is_empty() {
            let mut index = self.shared.index();
            for (id, location) in written.locations {
                index.set_location(id, location);
            }
        }
        written.waiters.into_iter().for_each(|waiter| waiter.complete(Ok(())));
        if let Some(upto) = written.purged
            && let Err(error) = self.remove_segments(upto)
        {
            self.fail(&error);
        }
        if !written.renewals.is_empty()
            && let Err(error) = self.renew()
        {
            self.fail(&error);
        }
        written.renewals.into_iter().for_each(|waiter| waiter.complete(self.check()));
    }

    fn renew(&mut self) -> io::Result<()> {
        self.check()?;
        self.spare.discard_used()?;
        self.seal()?;
        self.fresh_from = self.next_segment;
        // A segment starts with its first frame.
        self.write_frame(vec![Record::Committed(self.committed)])?;
        self.make_durable()?;
        self.publish_stale();
        self.purged.map_or(Ok(()), |upto| self.remove_segments(upto))
    }

    fn publish_stale(&self) {
        let stale = self.closed.iter().filter(|segment| segment.number < self.fresh_from);
        self.shared.set_last_stale_index(stale.map(|segment| segment.entries_end.saturating_sub(1)).max());
    }

    fn make_durable(&mut self) -> io::Result<()> {
        self.check()?;
        let Some(open) = &self.open else { return Ok(()) };
        open.file.sync()?;
        self.shared.count_sync();
        let newest = open.number;
        // The manifest must name this segment, so that the next startup detects a loss of the data that was just synced.
        if self.manifest.is_none_or(|manifest| manifest.newest != newest) {
            write_manifest(self.disk.as_ref(), newest)?;
            self.manifest = Some(Manifest { newest, frames: 0 });
            self.spare.prepare(self.zeros);
        }
        let end = Manifest { newest, frames: self.next_frame };
        if self.is_closing && self.manifest != Some(end) {
            write_end(self.disk.as_ref(), end)?;
            self.manifest = Some(end);
        }
        self.shared.progress.advance(self.disk.as_ref(), self.next_frame);
        Ok(())
    }

    fn write_frame(&mut self, records: Vec<Record>) -> io::Result<Vec<(LogId, Location)>> {
        self.check()?;
        if records.is_empty() {
            return Ok(Vec::new());
        }
        let size: usize = records.iter().map(record_bytes).sum::<usize>() + FRAME_HEADER_BYTES + SEAL_BYTES;
        if self.open.as_ref().is_some_and(|open| open.blocks.end() + size as u64 > open.capacity) {
            self.seal()?;
        }
        if self.open.is_none() {
            self.begin_segment(size)?;
        }
        let Some(mut open) = self.open.take() else { return Err(io::Error::other("no open segment")) };
        let base = open.blocks.start();
        let buffer = open.blocks.buffer();
        let mut frame = FrameBuilder::begin(buffer);
        let mut places = Vec::new();
        for record in &records {
            let (at, length) = frame.push(buffer, record);
            if let Record::Entry { id, .. } = record {
                places.push((*id, at as u64, length as u32));
            }
            self.remember(record);
        }
        frame.finish(buffer, open.salt, self.next_frame);
        open.blocks.write(open.file.as_ref())?;
        self.next_frame += 1;
        let last_index = places.iter().map(|(id, ..)| id.index + 1).max().unwrap_or(0);
        open.entries_end = open.entries_end.max(last_index);
        let file = &open.readable;
        let locate = |(id, at, length)| (id, Location { file: Arc::clone(file), offset: base + at, length });
        let locations = places.into_iter().map(locate).collect();
        self.open = Some(open);
        Ok(locations)
    }

    /// Closes the open segment: its seal is durable before anything is written to the next one.
    fn seal(&mut self) -> io::Result<()> {
        let Some(mut open) = self.open.take() else { return Ok(()) };
        let buffer = open.blocks.buffer();
        let mut frame = FrameBuilder::begin(buffer);
        frame.push(buffer, &Record::Seal);
        frame.finish(buffer, open.salt, self.next_frame);
        open.blocks.write(open.file.as_ref())?;
        open.file.sync()?;
        if let Some(begun) = self.begun {
            self.zeros = Zeros::after(open.blocks.end(), begun.elapsed());
        }
        let sectors = open.blocks.take_sectors();
        self.blocks = open.blocks;
        self.next_frame += 1;
        let file = open.readable;
        file.release(&self.disk);
        self.closed.push(ClosedSegment { number: open.number, entries_end: open.entries_end, file, sectors });
        Ok(())
    }

    /// Starts the next segment, with room for `size` bytes. Its head is written together with the first frame.
    fn begin_segment(&mut self, size: usize) -> io::Result<()> {
        let number = self.next_segment;
        // The checksums of a file's previous contents take less than a hundredth of its size.
        let needed = (size + HEAD_BYTES) as u64;
        let Prepared { file, capacity, before, .. } =
            self.spare.take(&segment_name(number), needed + needed / 64 + SEGMENT_HEADER_BYTES as u64)?;
        let header = SegmentHeader {
            number,
            salt: random_u64() as u32,
            first_frame: self.next_frame,
            sectors: before.as_ref().map_or(0, Sectors::count),
            file_bytes: capacity,
        };
        let mut head = header.encode().to_vec();
        if let Some(before) = &before {
            before.encode(&mut head);
        }
        let holds = before.unwrap_or_else(|| Sectors::of_zeros(capacity));
        let mut blocks = std::mem::take(&mut self.blocks).begin(holds);
        let buffer = blocks.buffer();
        buffer.extend_from_slice(&head);
        let mut frame = FrameBuilder::begin(buffer);
        frame.push(buffer, &Record::LastBefore(self.last));
        if let Some(purged) = self.purged {
            frame.push(buffer, &Record::Purged(purged));
        }
        if let Some(vote) = self.vote {
            frame.push(buffer, &Record::Vote(vote));
        }
        frame.push(buffer, &Record::Committed(self.committed));
        frame.finish(buffer, header.salt, self.next_frame);
        self.next_frame += 1;
        self.next_segment += 1;
        self.begun = Some(Instant::now());
        let readable = LogSegmentFile::new(number, &file);
        self.open = Some(OpenSegment { number, file, readable, salt: header.salt, blocks, capacity, entries_end: 0 });
        Ok(())
    }

    fn remember(&mut self, record: &Record) {
        match record {
            Record::Entry { id, .. } => self.last = Some(*id),
            Record::Vote(vote) => self.vote = Some(*vote),
            Record::Committed(committed) => self.committed = *committed,
            Record::TruncatedAfter(last) => self.last = *last,
            Record::Purged(upto) => {
                self.purged = Some(*upto);
                self.last = self.last.max(Some(*upto));
            }
            Record::LastBefore(_) | Record::Seal => {}
        }
    }

    /// Releases closed segments whose entries are all purged, oldest first. Some are kept for reuse, unless they still have readers.
    fn remove_segments(&mut self, upto: LogId) -> io::Result<()> {
        let mut unread = Vec::new();
        for segment in self.closed.iter().take_while(|segment| segment.entries_end <= upto.index + 1) {
            match segment.file.retire() {
                // The next purge removes the rest.
                Err(error) if lacks_descriptors(&error) => break,
                result => unread.push(result?),
            }
        }
        if unread.is_empty() {
            return Ok(());
        }
        let mut used = Vec::new();
        for (segment, is_unread) in self.closed.drain(..unread.len()).zip(unread) {
            let name = segment_name(segment.number);
            if segment.number >= self.fresh_from && is_unread && self.spare.wants_used(used.len()) {
                let new_name = used_name(segment.number);
                self.disk.rename(&name, &new_name)?;
                used.push(RecycledSegment { name: new_name, sectors: segment.sectors });
            } else {
                self.disk.remove(&name)?;
            }
        }
        // Sync before any of them is overwritten: a crash must not bring back an old name with new contents.
        self.disk.sync_directory()?;
        self.spare.keep_used(used);
        self.publish_stale();
        Ok(())
    }

    fn check(&self) -> io::Result<()> {
        match &self.failure {
            Some((kind, message)) => Err(io::Error::new(*kind, message.clone())),
            None => Ok(()),
        }
    }

    fn fail(&mut self, error: &io::Error) {
        if self.failure.is_none() {
            let message = format!("the log cannot be written: {error}");
            tracing::error!(%error, "the log cannot be written; this node stops participating in the cluster");
            self.shared.set_failure(error.kind(), &message);
            self.failure = Some((error.kind(), message));
        }
    }

    fn refuse(&self, waiters: Vec<Waiter>) {
        for waiter in waiters {
            waiter.complete(self.check());
        }
    }

    /// Whether closing the log has been requested.
    pub(super) fn is_closing(&self) -> bool {
        self.is_closing
    }

    /// How long a simulated disk takes for this batch.
    pub(super) fn latency(&self) -> Option<Duration> {
        match self.disk.pace() {
            ExecutionMode::Inline { latency } => Some(latency),
            ExecutionMode::Threads => None,
        }
    }

    /// Waits for background work to finish.
    pub(super) fn close(self) {
        self.spare.close();
    }
}

fn record_bytes(record: &Record) -> usize {
    match record {
        Record::Entry { payload, .. } => RECORD_HEADER_BYTES + payload.len(),
        _ => RECORD_HEADER_BYTES,
    }
}
