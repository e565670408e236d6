//! Downloads.
//!
//! Clients request many pieces before reading the first, and some request the whole file. One task per open file answers the requests in
//! order from a single stream, as fast as the client reads. Consecutive requests are queued as one entry.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use flotilla_file_space::activity::TrackedDownload;
use flotilla_file_space::{Direction, Permit, Problem};
use flotilla_files::ChunkStream;
use flotilla_model::FileRecord;
use futures::StreamExt;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::read_ranges::ReadRanges;
use crate::responses::{ResponseQueue, StatusCode};
use crate::session::Partner;

/// The most data in a response, as in OpenSSH. Some clients lose data if they get less than they requested, and Apache MINA ends the
/// session if a whole packet exceeds 256 KiB.
pub(crate) const READ_BYTES_MAX: u32 = 255 << 10;
/// The maximum number of queued request groups. Each represents any number of consecutive requests.
const WAITING_MAX: usize = 50_000;

/// Requests with consecutive ids and offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ReadSequence {
    id: u32,
    offset: u64,
    length: u32,
    count: u32,
}

#[derive(Default)]
struct PendingReads {
    runs: VecDeque<ReadSequence>,
    /// The request that closes the file.
    close: Option<u32>,
    is_gone: bool,
}

enum Next {
    Read { id: u32, offset: u64, length: u32 },
    Close(u32),
    Gone,
}

impl PendingReads {
    /// Returns `false` if the queue is full.
    fn push(&mut self, id: u32, offset: u64, length: u32) -> bool {
        if let Some(last) = self.runs.back_mut()
            && last.length == length
            && last.id.wrapping_add(last.count) == id
            && last.offset.checked_add(u64::from(last.count) * u64::from(length)) == Some(offset)
            && last.count < u32::MAX
        {
            last.count += 1;
            return true;
        }
        let has_room = self.runs.len() < WAITING_MAX;
        if has_room {
            self.runs.push_back(ReadSequence { id, offset, length, count: 1 });
        }
        has_room
    }

    fn pop(&mut self) -> Option<Next> {
        if self.is_gone {
            return Some(Next::Gone);
        }
        let Some(first) = self.runs.front_mut() else { return self.close.take().map(Next::Close) };
        let next = Next::Read { id: first.id, offset: first.offset, length: first.length };
        first.count -= 1;
        first.id = first.id.wrapping_add(1);
        first.offset = first.offset.saturating_add(u64::from(first.length));
        if first.count == 0 {
            self.runs.pop_front();
        }
        Some(next)
    }
}

#[derive(Default)]
struct Queue {
    waiting: Mutex<PendingReads>,
    changed: Notify,
}

impl Queue {
    fn change(&self, change: impl FnOnce(&mut PendingReads) -> bool) -> bool {
        let result = change(&mut self.waiting.lock());
        self.changed.notify_one();
        result
    }

    async fn next(&self) -> Next {
        loop {
            let next = self.waiting.lock().pop();
            if let Some(next) = next {
                return next;
            }
            self.changed.notified().await;
        }
    }
}

/// The session's handle to a file that is open for reading.
pub(crate) struct Download {
    pub(crate) record: FileRecord,
    pub(crate) path: String,
    queue: Arc<Queue>,
}

impl Download {
    pub(crate) fn begin(partner: &Arc<Partner>, answers: &ResponseQueue, permit: Permit, record: FileRecord) -> Self {
        let queue = Arc::new(Queue::default());
        let path = permit.path().to_owned();
        let reading = DownloadTask {
            answers: answers.clone(),
            permit,
            record: record.clone(),
            stream: None,
            position: 0,
            rest: Bytes::new(),
            lowest_offset: u64::MAX,
            sent_ranges: ReadRanges::default(),
            delivery: None,
            is_complete: false,
        };
        // The task ends with the file's CLOSE or with the session.
        partner.shared.port.tasks.spawn(reading.run(Arc::clone(&queue)));
        Self { record, path, queue }
    }

    /// Returns `false` if the client has requested too many separate ranges without reading the responses.
    pub(crate) fn read(&self, id: u32, offset: u64, length: u32) -> bool {
        self.queue.change(|waiting| waiting.push(id, offset, length))
    }

    /// The task answers the CLOSE after all earlier requests.
    pub(crate) fn close(self, id: u32) {
        self.queue.change(|waiting| {
            waiting.close = Some(id);
            true
        });
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        self.queue.change(|waiting| {
            waiting.is_gone = waiting.close.is_none();
            true
        });
    }
}

struct DownloadTask {
    answers: ResponseQueue,
    permit: Permit,
    record: FileRecord,
    stream: Option<ChunkStream>,
    /// The offset in the stream, excluding `rest`.
    position: u64,
    rest: Bytes,
    /// The client is taken to want the file from this offset to its end, as when it resumes a download.
    lowest_offset: u64,
    sent_ranges: ReadRanges,
    delivery: Option<TrackedDownload>,
    /// Whether every byte has been sent, and that has been recorded.
    is_complete: bool,
}

impl DownloadTask {
    async fn run(mut self, queue: Arc<Queue>) {
        loop {
            match queue.next().await {
                Next::Read { id, offset, length } => self.answer(id, offset, length).await,
                Next::Close(id) => break self.answers.ok(id),
                Next::Gone => break,
            }
        }
        if let Some(delivery) = &mut self.delivery {
            delivery.skipped(self.lowest_offset.min(self.record.length));
        }
    }

    async fn answer(&mut self, id: u32, offset: u64, length: u32) {
        let caller = self.permit.caller();
        if self.delivery.is_none() && !self.is_complete {
            let file = &self.record;
            self.delivery = Some(TrackedDownload::new(caller, self.permit.path(), file.length, file));
        }
        self.lowest_offset = self.lowest_offset.min(offset);
        if offset >= self.record.length {
            return self.answers.status(id, StatusCode::EndOfFile, "");
        }
        let wanted = u64::from(length.min(READ_BYTES_MAX)).min(self.record.length - offset) as usize;
        // Requests may have been queued for a long time.
        if let Err(problem) = self.permit.keep_pace(Direction::Download, wanted).await {
            return self.answers.problem(id, &problem);
        }
        let room = self.answers.room(wanted).await;
        match self.read(offset, wanted).await {
            Ok(data) => {
                self.answers.data(id, data, room);
                self.sent(offset, wanted);
            }
            Err(problem) => {
                tracing::warn!(path = self.permit.path(), %problem, "a download was interrupted");
                self.stream = None;
                self.answers.problem(id, &problem);
            }
        }
    }

    /// Counts each byte once. A whole download is recorded immediately, because a client may delete the file before it closes it.
    fn sent(&mut self, offset: u64, length: usize) {
        let new_bytes = self.sent_ranges.add(offset..offset + length as u64);
        if let Some(delivery) = &mut self.delivery {
            delivery.sent(new_bytes as usize);
        }
        if self.sent_ranges.covers(self.record.length) {
            self.is_complete = true;
            self.delivery = None;
        }
    }

    async fn read(&mut self, offset: u64, wanted: usize) -> Result<Vec<Bytes>, Problem> {
        if offset != self.position - self.rest.len() as u64 || self.stream.is_none() {
            let download = self.permit.open(&self.record, offset..self.record.length).await?;
            (self.stream, self.position, self.rest) = (Some(download.chunks), offset, Bytes::new());
        }
        let mut data = Vec::new();
        let mut missing = wanted;
        while missing > 0 {
            if self.rest.is_empty() {
                let next = match &mut self.stream {
                    Some(stream) => stream.next().await,
                    None => None,
                };
                let ended = || Problem::new(&flotilla_file_space::codes::NO_HOLDER, "the file ended early");
                let chunk = next.ok_or_else(ended)?;
                self.rest = chunk.map_err(|error| Problem::new(&flotilla_file_space::codes::NO_HOLDER, error))?;
                self.position += self.rest.len() as u64;
                continue;
            }
            let piece = self.rest.split_to(self.rest.len().min(missing));
            missing -= piece.len();
            data.push(piece);
        }
        Ok(data)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pipelined_reads_of_a_whole_file_are_queued_as_one_entry() {
        let mut waiting = PendingReads::default();
        for number in 0..10_000 {
            assert!(waiting.push(number, u64::from(number) * 32_768, 32_768));
        }
        assert!(waiting.push(10_000, 5, 7));
        waiting.close = Some(10_001);
        assert_eq!(waiting.runs.len(), 2);
        for number in 0..10_000 {
            let Some(Next::Read { id, offset, length }) = waiting.pop() else { panic!("{number}") };
            assert_eq!((id, offset, length), (number, u64::from(number) * 32_768, 32_768));
        }
        assert!(matches!(waiting.pop(), Some(Next::Read { id: 10_000, offset: 5, length: 7 })));
        assert!(matches!(waiting.pop(), Some(Next::Close(10_001))));
        assert!(waiting.pop().is_none());
    }
}
