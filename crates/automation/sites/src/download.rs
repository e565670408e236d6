//! Reads a range of a file whose size is known, such as an object that Flotilla stored. Resumes after failures and detects changes.

use std::io;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use ring::digest::{Context, SHA256};

use crate::error::{Result, SiteError};
use crate::names::check_path;
use crate::protocol::SiteLink;
use crate::throttle::Pieces;
use crate::{Chunks, RemoteFile, Session};

/// The maximum number of consecutive retries.
const RETRIES_MAX: u32 = 3;
/// The amount of progress that resets the count of consecutive failures.
const RECOVERY_BYTES: u64 = 1024 * 1024;
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// Counts the failures of one download.
pub(crate) struct Retries {
    failures: u32,
    failed_at: u64,
}

impl Retries {
    pub(crate) fn at(offset: u64) -> Self {
        Self { failures: 0, failed_at: offset }
    }

    /// Pauses before a retry, or returns the error if no retry is due.
    pub(crate) async fn pause_or_give_up(&mut self, error: SiteError, offset: u64) -> Result<()> {
        if offset - self.failed_at >= RECOVERY_BYTES {
            self.failures = 0;
        }
        let may_pass = matches!(
            error,
            SiteError::Interrupted(_) | SiteError::Unreachable(_) | SiteError::Failed(_) | SiteError::NotOpened(_)
        );
        if !may_pass || self.failures == RETRIES_MAX {
            return Err(error);
        }
        tokio::time::sleep(RETRY_PAUSE * self.failures.pow(2)).await;
        self.failures += 1;
        self.failed_at = offset;
        Ok(())
    }
}

impl Session {
    /// Reads a range, resuming after lost connections. Each error wraps a [`SiteError`].
    ///
    /// The last chunk is yielded only after the version and checksum are verified, so a reader that receives every byte can trust the
    /// contents.
    pub fn read(&self, file: &RemoteFile, range: Range<u64>) -> Chunks {
        self.pieces(file, range).map_err(io::Error::other).boxed()
    }

    pub(crate) fn pieces(&self, file: &RemoteFile, range: Range<u64>) -> Pieces {
        let reader = ResumingReader {
            session: self.clone(),
            file: file.clone(),
            retries: Retries::at(range.start),
            left: range,
            pieces: None,
            checksum: None,
            last: Bytes::new(),
        };
        let pieces = stream::try_unfold(Some(reader), |reader| async {
            let Some(mut reader) = reader else { return Ok(None) };
            let piece = reader.next().await?;
            Ok(Some((piece, (!reader.left.is_empty()).then_some(reader))))
        });
        self.site.pacer.pace(pieces.boxed())
    }
}

struct ResumingReader {
    session: Session,
    file: RemoteFile,
    left: Range<u64>,
    pieces: Option<Pieces>,
    /// The server's checksum, and the running checksum of the bytes read so far.
    checksum: Option<([u8; 32], Context)>,
    /// The last piece, held back while the final checks run.
    last: Bytes,
    retries: Retries,
}

impl ResumingReader {
    async fn next(&mut self) -> Result<Bytes> {
        loop {
            match self.advance().await {
                Err(error) => self.retries.pause_or_give_up(error, self.left.start).await?,
                piece => return piece,
            }
        }
    }

    async fn advance(&mut self) -> Result<Bytes> {
        if !self.left.is_empty() {
            let mut pieces = match self.pieces.take() {
                Some(pieces) => pieces,
                None => self.open().await?,
            };
            let short = || SiteError::Interrupted(format!("{:?} ended early", self.file.path));
            let mut piece = pieces.try_next().await?.ok_or_else(short)?;
            piece.truncate((self.left.end - self.left.start).min(piece.len() as u64) as usize);
            self.left.start += piece.len() as u64;
            if let Some((_, hash)) = &mut self.checksum {
                hash.update(&piece);
            }
            if !self.left.is_empty() {
                self.pieces = Some(pieces);
                return Ok(piece);
            }
            self.last = piece;
        }
        check_unchanged(&self.session, &self.file, !self.last.is_empty()).await?;
        if self.checksum.take().is_some_and(|(offered, hash)| hash.finish().as_ref() != offered) {
            return Err(SiteError::Damaged(self.file.path.clone()));
        }
        Ok(std::mem::take(&mut self.last))
    }

    async fn open(&mut self) -> Result<Pieces> {
        check_path(&self.file.path)?;
        if self.left.end > self.file.length {
            return Err(SiteError::Invalid(format!("{:?} is shorter than the requested range", self.file.path)));
        }
        check_unchanged(&self.session, &self.file, true).await?;
        let incoming = self.session.link().await?.protocol().open(&self.file, self.left.clone()).await?;
        if self.left == (0..self.file.length) {
            self.checksum = incoming.sha256.map(|offered| (offered, Context::new(&SHA256)));
        }
        Ok(incoming.pieces)
    }
}

async fn check_unchanged(session: &Session, file: &RemoteFile, is_opened: bool) -> Result<()> {
    // A bucket serves a single version of an object, and `open` has checked that version.
    if is_opened && matches!(session.link().await?, SiteLink::Bucket(_)) {
        return Ok(());
    }
    match session.stat(&file.path).await? {
        Some(now) if now.version == file.version => Ok(()),
        Some(_) => Err(SiteError::Changed(file.path.clone())),
        None => Err(SiteError::Missing(file.path.clone())),
    }
}
