//! Pipelined reads. All files of a connection share one window, so that more files need neither more memory nor more bandwidth.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use flotilla_config::SiteSettings;
use flotilla_sftp_codec::kind;
use futures::{StreamExt, stream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::entries::version_of;
use super::handle::{BLOCK_BYTES, SftpHandle};
use super::packets::{AwaitedAnswer, SftpChannel};
use crate::error::{Result, SiteError};
use crate::protocol::Incoming;
use crate::throttle::Pieces;

/// 2 MiB. OpenSSH's client sends this many requests, so every server has met them.
const WINDOW_BLOCKS: usize = 64;
/// 8 MiB, which allows 160 MB/s at a round trip of 50 ms.
const WIDE_WINDOW_BLOCKS: usize = 256;
/// OpenSSH's client requests at least the wide window from a server with this extension, if the server's limits allow it.
const LIMITS: &str = "limits@openssh.com";
/// The requests that a file may always have outstanding: enough for a small file and its end.
const OWN_BLOCKS: usize = 2;
/// The window of the SSH channel. It is refilled when half of it is used, so it must be twice the wide window.
pub(super) const CHANNEL_WINDOW_BYTES: u32 = (2 * WIDE_WINDOW_BLOCKS * BLOCK_BYTES) as u32;

/// Limits the blocks that the files of a connection have requested, but not consumed.
#[derive(Clone)]
pub(super) struct ReadWindow {
    blocks: Arc<Semaphore>,
    /// Each file has only one outstanding request.
    is_ordered: bool,
}

impl ReadWindow {
    pub(super) fn new(channel: &SftpChannel, settings: &SiteSettings) -> Self {
        // A full window arrives at the speed of the link, whatever the rate limit.
        let is_wide = channel.offers(LIMITS) && settings.max_rate.is_none();
        let blocks = if is_wide { WIDE_WINDOW_BLOCKS } else { WINDOW_BLOCKS };
        Self { blocks: Arc::new(Semaphore::new(blocks)), is_ordered: settings.ordered_reads }
    }

    /// Reads a range, or less if the server reports the end earlier.
    pub(super) fn read(&self, file: SftpHandle, range: Range<u64>) -> Pieces {
        let expected_end = range.end;
        PipelinedRead::new(file, range, expected_end, self.clone()).pieces()
    }

    /// Reads until the server reports the end of the file, then records the file's version and closes it.
    pub(super) fn read_to_end(&self, file: SftpHandle, offset: u64, expected_end: u64) -> Incoming {
        let mut reading = PipelinedRead::new(file, offset..u64::MAX, expected_end, self.clone());
        let last_version = Arc::clone(reading.last_version.insert(Arc::default()));
        let is_end_assumed = Arc::clone(&reading.is_end_assumed);
        Incoming { last_version, is_end_assumed, ..Incoming::new(reading.pieces(), None) }
    }
}

struct RequestedBlock {
    block: Range<u64>,
    awaited: AwaitedAnswer,
    /// The block's place in the window.
    place: Option<OwnedSemaphorePermit>,
}

struct PipelinedRead {
    file: SftpHandle,
    /// The bytes that have not been requested yet.
    left: Range<u64>,
    expected_end: u64,
    window: ReadWindow,
    open: VecDeque<RequestedBlock>,
    last_version: Option<Arc<OnceLock<String>>>,
    /// The offset after the first read that returned fewer bytes than requested.
    first_short_end: Option<u64>,
    was_last_read_short: bool,
    is_end_assumed: Arc<AtomicBool>,
}

impl PipelinedRead {
    fn new(file: SftpHandle, left: Range<u64>, expected_end: u64, window: ReadWindow) -> Self {
        Self {
            file,
            left,
            expected_end,
            window,
            open: VecDeque::new(),
            last_version: None,
            first_short_end: None,
            was_last_read_short: false,
            is_end_assumed: Arc::default(),
        }
    }

    fn pieces(self) -> Pieces {
        stream::try_unfold(self, |mut reading| async move { Ok(reading.next().await?.map(|data| (data, reading))) })
            .boxed()
    }

    fn ask_for(&self, block: Range<u64>, place: Option<OwnedSemaphorePermit>) -> RequestedBlock {
        let request = self.file.request(kind::READ).u64(block.start).u32((block.end - block.start) as u32);
        RequestedBlock { block, awaited: self.file.channel.send(request), place }
    }

    /// Requests the expected bytes plus one block. More requests follow if the file turns out to be longer, since some servers reject reads
    /// far past the end.
    fn ask(&mut self) {
        let reached = self.open.front().map_or(self.left.start, |first| first.block.start);
        let horizon = self.expected_end.saturating_add(reached.saturating_sub(self.expected_end).saturating_mul(2));
        let depth = if self.window.is_ordered { 1 } else { usize::MAX };
        while self.open.len() < depth && !self.left.is_empty() && self.left.start <= horizon {
            let place = Arc::clone(&self.window.blocks).try_acquire_owned().ok();
            if place.is_none() && self.open.len() >= OWN_BLOCKS {
                break;
            }
            // An ordered read crosses the expected end, so that a short response can prove the end before a mailbox drops the file.
            let stops_at_expected_end = !self.window.is_ordered && self.left.start < self.expected_end;
            let limit = if stops_at_expected_end { self.expected_end } else { self.left.end };
            let end = limit.min(self.left.start.saturating_add(BLOCK_BYTES as u64));
            self.open.push_back(self.ask_for(self.left.start..end, place));
            self.left.start = end;
        }
    }

    async fn next(&mut self) -> Result<Option<Bytes>> {
        self.ask();
        let Some(RequestedBlock { block, awaited, place }) = self.open.pop_front() else { return Ok(None) };
        let answer = self.file.channel.receive(awaited).await?;
        if answer.is_end() {
            return self.finish(block.start).await;
        }
        let data = answer.require(kind::DATA, &self.file.path).and_then(|mut answer| answer.string());
        let is_at_expected_end = block.start == self.expected_end;
        // Only if no other read was in flight can the previous one have reached an end beyond the listed size.
        let may_be_end = is_at_expected_end || (self.window.is_ordered && block.start > self.expected_end);
        let data = match data {
            // A mailbox server deletes a file when a read reaches its end. A file that is removed earlier gets the same response.
            Err(SiteError::Missing(_)) if may_be_end && block.start > 0 => {
                self.is_end_assumed.store(!self.short_read_proves_end(block.start), Ordering::Relaxed);
                return self.finish(block.start).await;
            }
            // Some servers respond to a read past the last byte with an error or with no data.
            Err(SiteError::Failed(_)) if is_at_expected_end && block.start > 0 => {
                let behind = self.read_across(&block).await?;
                if behind.is_empty() {
                    return self.finish(block.start).await;
                }
                behind
            }
            Ok(data) if data.is_empty() && is_at_expected_end => return self.finish(block.start).await,
            data => data?,
        };
        let end = block.start.saturating_add(data.len() as u64);
        if data.is_empty() || end > block.end {
            return Err(SiteError::malformed("SFTP"));
        }
        self.was_last_read_short = end < block.end;
        if self.was_last_read_short {
            self.first_short_end.get_or_insert(end);
            self.open.push_front(self.ask_for(end..block.end, place));
        }
        Ok(Some(data))
    }

    /// If the server has also shortened earlier reads, a short read counts only where it agrees with the listed size.
    fn short_read_proves_end(&self, end: u64) -> bool {
        self.was_last_read_short && (self.first_short_end == Some(end) || end == self.expected_end)
    }

    /// Reads a block together with the preceding byte, to distinguish the real end of a file from a failure at its listed size.
    async fn read_across(&mut self, block: &Range<u64>) -> Result<Bytes> {
        let awaited = self.ask_for(block.start - 1..block.end - 1, None).awaited;
        let data = self.file.channel.receive(awaited).await?.require(kind::DATA, &self.file.path)?.string()?;
        Ok(data.slice(data.len().min(1)..))
    }

    /// Errors after the end of the file are ignored unless the file ended early, because gateways report a back-end failure only on close.
    async fn finish(&mut self, end: u64) -> Result<Option<Bytes>> {
        let Some(last_version) = &self.last_version else { return Ok(None) };
        let channel = Arc::clone(&self.file.channel);
        let file = &mut self.file;
        let examining = channel.send(file.request(kind::FSTAT));
        // A server handles the requests for one file in order, so the close need not wait for the attributes.
        let closing = (!self.window.is_ordered).then(|| file.close());
        let examined = channel.receive(examining).await;
        if let Ok(attributes) = examined.and_then(|answer| answer.require(kind::ATTRS, &file.path)?.attributes()) {
            last_version.get_or_init(|| version_of(&attributes));
        }
        let closing = closing.unwrap_or_else(|| file.close());
        match file.confirm(closing).await {
            Err(SiteError::Failed(why)) if end < self.expected_end => Err(SiteError::Unexpected(format!(
                "the download ended after {end} of {} bytes with an error: {why}",
                self.expected_end
            ))),
            _ => Ok(None),
        }
    }
}
