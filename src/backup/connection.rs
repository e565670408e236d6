//! The connection to the cluster being backed up. If a node fails midway, the rest is fetched from another node.

use std::collections::VecDeque;
use std::io::{self, Read};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use flotilla_api::{BackupContent, BackupContentsRequest, BackupStateRequest};
use flotilla_backup::{ArchiveError, ContentName, SMALL_PART_BYTES, StateFile, read_parts};
use flotilla_client::{AnswerReader, Client, ClientError};
use flotilla_model::{BlobId, BlobRecord, NodeId};
use tokio::runtime::Handle;

use super::resuming::Resuming;

/// How long to keep trying while no node returns any data.
const PATIENCE: Duration = Duration::from_secs(600);
const PAUSE: Duration = Duration::from_secs(1);

/// A blob to fetch.
#[derive(Clone, Debug)]
pub(super) struct BlobRequest {
    pub(super) name: ContentName,
    pub(super) length: u64,
    holders: Vec<NodeId>,
    /// The number of copies that have arrived with a wrong hash.
    skipped_copies: u32,
}

impl BlobRequest {
    pub(super) fn of(id: BlobId, row: &BlobRecord, skipped_copies: u32) -> Self {
        Self {
            name: ContentName { id, hash: row.hash },
            length: row.length,
            holders: row.holders.clone(),
            skipped_copies,
        }
    }

    fn starting_at(&self, from: u64) -> BackupContent {
        BackupContent {
            id: self.name.id.to_string(),
            sha256: self.name.hash.to_string(),
            size_bytes: self.length,
            from,
            nodes: self.holders.clone(),
            skipped_copies: self.skipped_copies,
        }
    }
}

/// A connection for use on a thread that may block.
pub(crate) struct Connection {
    pub(crate) client: Client,
    pub(crate) runtime: Handle,
    pub(crate) permission: String,
}

impl Connection {
    pub(super) fn state(&self, scratch: &Path) -> Result<(u64, StateFile)> {
        let request = BackupStateRequest { permission: self.permission.clone() };
        let begun = Instant::now();
        loop {
            let (index, mut answer) = self.until_answered(|| self.client.back_up_state(&request))?;
            match StateFile::read(&mut answer, scratch) {
                Ok(file) => return Ok((index, file)),
                Err(ArchiveError::Io(error)) if begun.elapsed() < PATIENCE => self.pause(&error),
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Passes each blob to the caller at most once. Returns the blobs that no node has.
    pub(super) fn contents(
        &self,
        wanted: Vec<BlobRequest>,
        mut take: impl FnMut(&ContentName, u64, &mut dyn Read) -> Result<(), ArchiveError>,
    ) -> Result<Vec<BlobId>> {
        let mut left = VecDeque::from(wanted);
        let mut absent = Vec::new();
        let mut advanced = Instant::now();
        while !left.is_empty() {
            let answer = self.ask(left.iter().map(|content| content.starting_at(0)).collect())?;
            let mut failure = None;
            let read = read_parts(answer, |name, _, bytes| {
                // The server skipped the blobs before this one.
                while let Some(other) = left.pop_front_if(|first| first.name != *name) {
                    absent.push(other.name.id);
                }
                let Some(content) = left.front() else { return Ok(()) };
                self.take(content, bytes, &mut take, &mut failure)?;
                left.pop_front();
                advanced = Instant::now();
                Ok(())
            });
            match (read, failure) {
                (_, Some(failure)) => return Err(failure.into()),
                (Ok(()), None) => absent.extend(left.drain(..).map(|content| content.name.id)),
                (Err(error), None) if advanced.elapsed() < PATIENCE => self.pause(&error),
                (Err(error), None) => return Err(error.into()),
            }
        }
        Ok(absent)
    }

    /// An error is a connection error unless it is stored in `failure`.
    fn take(
        &self,
        content: &BlobRequest,
        bytes: &mut dyn Read,
        take: &mut impl FnMut(&ContentName, u64, &mut dyn Read) -> Result<(), ArchiveError>,
        failure: &mut Option<ArchiveError>,
    ) -> Result<(), ArchiveError> {
        let taken = if content.length <= SMALL_PART_BYTES {
            let mut whole = Vec::new();
            bytes.read_to_end(&mut whole)?;
            if (whole.len() as u64) < content.length {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
            }
            take(&content.name, content.length, &mut whole.as_slice())
        } else {
            take(&content.name, content.length, &mut Resuming::new(self, content, bytes))
        };
        taken.map_err(|error| {
            *failure = Some(error);
            io::Error::other("the archive cannot be written").into()
        })
    }

    /// Fetches the rest of a blob, if any node has it.
    pub(super) fn rest(&self, content: &BlobRequest, from: u64) -> Result<Option<impl Read + use<>>> {
        let mut answer = self.ask(vec![content.starting_at(from)])?;
        // The header of the requested part. If the part is absent, the response holds only the end marker.
        let mut head = [0; 512];
        answer.read_exact(&mut head)?;
        Ok((head[0] != 0).then(|| answer.take(content.length - from)))
    }

    fn ask(&self, contents: Vec<BackupContent>) -> Result<AnswerReader> {
        let request = BackupContentsRequest { permission: self.permission.clone(), contents };
        self.until_answered(|| self.client.back_up_contents(&request))
    }

    /// Retries while no node responds, since one may come back shortly.
    fn until_answered<T, F: Future<Output = Result<T, ClientError>>>(&self, ask: impl Fn() -> F) -> Result<T> {
        let begun = Instant::now();
        loop {
            match self.runtime.block_on(ask()) {
                Err(error) if error.is_retryable() && begun.elapsed() < PATIENCE => self.pause(&error),
                answer => return Ok(answer?),
            }
        }
    }

    pub(super) fn pause(&self, reason: &dyn std::fmt::Display) {
        tracing::debug!(%reason, "reconnecting");
        std::thread::park_timeout(PAUSE);
    }
}
