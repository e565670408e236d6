//! An open file or folder, with pipelined reads and writes.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};

use super::packets::{AwaitedAnswer, SftpChannel, SftpRequest, kind};
use crate::error::{Result, SiteError};
use crate::flow::Pieces;

/// The size that every server must accept.
const BLOCK_BYTES: usize = 32 * 1024;
/// Most open requests of a transfer: 2 MiB, as with OpenSSH.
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

    pub(super) fn read(self, range: Range<u64>) -> Pieces {
        stream::try_unfold((self, range, VecDeque::new()), |(file, mut left, mut open)| async move {
            while open.len() < DEPTH_MAX && !left.is_empty() {
                let end = left.end.min(left.start.saturating_add(BLOCK_BYTES as u64));
                open.push_back(file.ask_for(left.start..end));
                left.start = end;
            }
            let Some((block, awaited)) = open.pop_front() else { return Ok(None) };
            let answer = file.channel.receive(awaited).await?;
            if answer.is_end() {
                return Ok(None);
            }
            let data = answer.require(kind::DATA, &file.path)?.string()?;
            let end = block.start.saturating_add(data.len() as u64);
            if data.is_empty() || end > block.end {
                return Err(SiteError::malformed("SFTP"));
            }
            if end < block.end {
                open.push_front(file.ask_for(end..block.end));
            }
            Ok(Some((data, (file, left, open))))
        })
        .boxed()
    }

    /// Writes, syncs where the server can, and closes the file.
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
        self.confirm(self.channel.send(self.request(kind::CLOSE))).await
    }

    async fn confirm(&self, awaited: AwaitedAnswer) -> Result<()> {
        self.channel.receive(awaited).await?.require(kind::STATUS, &self.path).map(drop)
    }
}
