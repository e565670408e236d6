//! An open file or folder, with pipelined reads and writes.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use flotilla_sftp_codec::kind;
use futures::{StreamExt, TryStreamExt, stream};

use super::entries::version_of;
use super::packets::{AwaitedAnswer, SftpChannel, SftpRequest};
use crate::error::{Result, SiteError};
use crate::protocol::Incoming;
use crate::throttle::Pieces;

/// The block size that every server must accept.
const BLOCK_BYTES: usize = 32 * 1024;
/// The maximum number of outstanding requests per transfer: 2 MiB, as in OpenSSH.
const DEPTH_MAX: usize = 64;
const FSYNC: &str = "fsync@openssh.com";

pub(super) struct SftpHandle {
    channel: Arc<SftpChannel>,
    handle: Bytes,
    path: String,
    is_open: bool,
}

impl Drop for SftpHandle {
    fn drop(&mut self) {
        if self.is_open {
            drop(self.channel.send(self.request(kind::CLOSE)));
        }
    }
}

impl SftpHandle {
    pub(super) async fn open(channel: &Arc<SftpChannel>, request: SftpRequest, path: &str) -> Result<Self> {
        let handle = channel.call(request, kind::HANDLE, path).await?.string()?;
        Ok(Self { channel: channel.clone(), handle, path: path.into(), is_open: true })
    }

    pub(super) fn request(&self, kind: u8) -> SftpRequest {
        SftpRequest::new(kind, &self.handle)
    }

    fn ask_for(&self, block: Range<u64>) -> (Range<u64>, AwaitedAnswer) {
        let request = self.request(kind::READ).u64(block.start).u32((block.end - block.start) as u32);
        (block, self.channel.send(request))
    }

    /// Reads a range, or less if the server reports the end earlier.
    pub(super) fn read(self, range: Range<u64>, is_ordered: bool) -> Pieces {
        let expected_end = range.end;
        PipelinedRead::new(self, range, expected_end, is_ordered).pieces()
    }

    /// Reads until the server reports the end of the file, then records the file's version and closes it.
    pub(super) fn read_to_end(self, offset: u64, expected_end: u64, is_ordered: bool) -> Incoming {
        let mut reading = PipelinedRead::new(self, offset..u64::MAX, expected_end, is_ordered);
        let last_version = Arc::clone(reading.last_version.insert(Arc::default()));
        let is_end_assumed = Arc::clone(&reading.is_end_assumed);
        Incoming { last_version, is_end_assumed, ..Incoming::new(reading.pieces(), None) }
    }

    /// Writes the file, syncs it if the server supports that, and closes it.
    pub(super) async fn write(mut self, mut offset: u64, mut pieces: Pieces) -> Result<()> {
        let mut open = VecDeque::new();
        while let Some(piece) = pieces.try_next().await? {
            for block in piece.chunks(BLOCK_BYTES) {
                if open.len() == DEPTH_MAX
                    && let Some(oldest) = open.pop_front()
                {
                    self.confirm(oldest).await?;
                }
                open.push_back(self.channel.send(self.request(kind::WRITE).u64(offset).string(block)));
                offset += block.len() as u64;
            }
        }
        for awaited in open {
            self.confirm(awaited).await?;
        }
        if self.channel.offers(FSYNC) {
            match self.confirm(self.channel.send(SftpRequest::new(kind::EXTENDED, FSYNC).string(&self.handle))).await {
                Err(SiteError::Refused(_)) => {}
                synced => synced?,
            }
        }
        self.is_open = false;
        let closed = self.channel.receive(self.channel.send(self.request(kind::CLOSE))).await;
        closed.map_err(|error| SiteError::NotClosed(error.to_string()))?.require(kind::STATUS, &self.path).map(drop)
    }

    async fn confirm(&self, awaited: AwaitedAnswer) -> Result<()> {
        self.channel.receive(awaited).await?.require(kind::STATUS, &self.path).map(drop)
    }
}

struct PipelinedRead {
    file: SftpHandle,
    /// The bytes that have not been requested yet.
    left: Range<u64>,
    expected_end: u64,
    is_ordered: bool,
    open: VecDeque<(Range<u64>, AwaitedAnswer)>,
    last_version: Option<Arc<OnceLock<String>>>,
    /// The offset after the first read that returned fewer bytes than requested.
    first_short_end: Option<u64>,
    was_last_read_short: bool,
    is_end_assumed: Arc<AtomicBool>,
}

impl PipelinedRead {
    fn new(file: SftpHandle, left: Range<u64>, expected_end: u64, is_ordered: bool) -> Self {
        Self {
            file,
            left,
            expected_end,
            is_ordered,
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

    /// Requests the expected bytes plus one block. More requests follow if the file turns out to be longer, since some servers reject reads
    /// far past the end.
    fn ask(&mut self) {
        let reached = self.open.front().map_or(self.left.start, |(block, _)| block.start);
        let horizon = self.expected_end.saturating_add(reached.saturating_sub(self.expected_end).saturating_mul(2));
        let depth = if self.is_ordered { 1 } else { DEPTH_MAX };
        while self.open.len() < depth && !self.left.is_empty() && self.left.start <= horizon {
            // An ordered read crosses the expected end, so that a short response can prove the end before a mailbox drops the file.
            let stops_at_expected_end = !self.is_ordered && self.left.start < self.expected_end;
            let limit = if stops_at_expected_end { self.expected_end } else { self.left.end };
            let end = limit.min(self.left.start.saturating_add(BLOCK_BYTES as u64));
            self.open.push_back(self.file.ask_for(self.left.start..end));
            self.left.start = end;
        }
    }

    async fn next(&mut self) -> Result<Option<Bytes>> {
        self.ask();
        let Some((block, awaited)) = self.open.pop_front() else { return Ok(None) };
        let answer = self.file.channel.receive(awaited).await?;
        if answer.is_end() {
            return self.finish(block.start).await;
        }
        let data = answer.require(kind::DATA, &self.file.path).and_then(|mut answer| answer.string());
        let is_at_expected_end = block.start == self.expected_end;
        // Only if no other read was in flight can the previous one have reached an end beyond the listed size.
        let may_be_end = is_at_expected_end || (self.is_ordered && block.start > self.expected_end);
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
            self.open.push_front(self.file.ask_for(end..block.end));
        }
        Ok(Some(data))
    }

    /// If the server has also shortened earlier reads, a short read counts only where it agrees with the listed size.
    fn short_read_proves_end(&self, end: u64) -> bool {
        self.was_last_read_short && (self.first_short_end == Some(end) || end == self.expected_end)
    }

    /// Reads a block together with the preceding byte, to distinguish the real end of a file from a failure at its listed size.
    async fn read_across(&mut self, block: &Range<u64>) -> Result<Bytes> {
        let (_, awaited) = self.file.ask_for(block.start - 1..block.end - 1);
        let data = self.file.channel.receive(awaited).await?.require(kind::DATA, &self.file.path)?.string()?;
        Ok(data.slice(data.len().min(1)..))
    }

    /// Errors after the end of the file are ignored unless the file ended early, because gateways report a back-end failure only on close.
    async fn finish(&mut self, end: u64) -> Result<Option<Bytes>> {
        let Some(last_version) = &self.last_version else { return Ok(None) };
        let (channel, file) = (Arc::clone(&self.file.channel), &mut self.file);
        let examined = channel.call(file.request(kind::FSTAT), kind::ATTRS, &file.path).await;
        if let Ok(attributes) = examined.and_then(|mut answer| answer.attributes()) {
            last_version.get_or_init(|| version_of(&attributes));
        }
        file.is_open = false;
        match file.confirm(channel.send(file.request(kind::CLOSE))).await {
            Err(SiteError::Failed(why)) if end < self.expected_end => Err(SiteError::Unexpected(format!(
                "the download ended after {end} of {} bytes with an error: {why}",
                self.expected_end
            ))),
            _ => Ok(None),
        }
    }
}
