//! Decides whether a file is lost when its download has failed and the site no longer has it.
//!
//! Another run may have fetched and deleted the file in the meantime. Reporting that as a loss would make the partner send it twice.

use flotilla_model::{BlobId, FetchedFile, RemoteFate};
use flotilla_sites::{Listing, RemoteFile};

use super::super::StepFailure;
use super::Fetching;
use super::known::listed_version;
use super::one_file::OTHER_CHECKSUM;
use super::tally::Tally;

pub(super) const FETCHED_ELSEWHERE: &str = "another run has fetched it";
const MAY_BE_LOST: &str = "it looked like a stored file, and is gone after a failed download. \
                           In a mailbox, a further message is lost: ask the partner how many were sent";
const GONE_ELSEWHERE: &str = "stored earlier; another run has removed it or found it gone while it was read again. \
                              If this is a mailbox, ask the partner how many were sent";
const NO_CONTENTS: BlobId = BlobId(0);

/// A download that has begun, and whose file is not stored.
#[derive(Clone)]
pub(super) struct OpenDownload {
    pub path: String,
    /// The contents that the cluster had fetched from this path before, or [`NO_CONTENTS`]. Release 0.9 did not record them.
    pub earlier: Option<BlobId>,
}

impl OpenDownload {
    /// The line in the run's list of downloads. Paths on a site contain no tab.
    pub(super) fn line(&self) -> String {
        self.earlier.map_or_else(|| self.path.clone(), |blob| format!("{}\t{blob}", self.path))
    }

    fn parse(line: &str) -> Self {
        let (path, earlier) = line.split_once('\t').unwrap_or((line, ""));
        Self { path: path.to_owned(), earlier: earlier.parse().ok() }
    }
}

impl Fetching<'_> {
    /// Adds a download to the tally, unless it only reads a stored version again.
    pub(super) fn begin_download(&self, file: &RemoteFile, tally: &mut Tally) {
        if !self.has_version(file) {
            tally.begin_download(self.open_download(file));
        }
    }

    fn open_download(&self, file: &RemoteFile) -> OpenDownload {
        let earlier = self.latest_row(&file.path).map_or(NO_CONTENTS, |row| row.blob);
        OpenDownload { path: file.path.clone(), earlier: Some(earlier) }
    }

    pub(super) fn latest_row(&self, path: &str) -> Option<FetchedFile> {
        self.known.sources.find(self.run.state().runs.fetched(), path).map(|(_, row)| row)
    }

    /// Whether the cluster has stored this version, and has not deleted it at the site. Without a time, a version proves nothing.
    fn has_version(&self, file: &RemoteFile) -> bool {
        let row = self.latest_row(&file.path);
        row.is_some_and(|row| row.version == listed_version(file) && row.fate != RemoteFate::Deleted)
    }

    /// Adds a file to the tally that has disappeared during its download. `is_new` is false for a stored version.
    pub(super) async fn judge_disappearance(
        &self,
        file: &RemoteFile,
        is_new: bool,
        cause: &str,
        tally: &mut Tally,
    ) -> Result<(), StepFailure> {
        if let Some(row) = self.latest_row(&file.path).filter(|_| !is_new && cause != OTHER_CHECKSUM)
            && self.was_removed_elsewhere(&file.path, row).await?
        {
            tally.doubt(&file.path, GONE_ELSEWHERE);
            return Ok(());
        }
        if !is_new && (cause == OTHER_CHECKSUM || tally.is_second_read || self.is_in_mailbox(&file.path)) {
            tally.fail_without_retry(&file.path, MAY_BE_LOST);
            return Ok(());
        }
        if !is_new {
            tally.doubt(&file.path, "stored earlier; it disappeared while it was read again");
            return Ok(());
        }
        // The other run has stored the file before it deleted it, but this node may not have applied that yet.
        self.run.steps.log.latest().await?;
        let is_same_file = |row: &FetchedFile| file.modified_ms.is_none() || row.version == listed_version(file);
        // Another run deletes a file only after comparing its contents with the stored ones.
        let known = self.known.row(&file.path);
        let is_news = |row: &FetchedFile| {
            known.is_none_or(|known| {
                known.blob != row.blob || (row.fate == RemoteFate::Deleted && known.fate != row.fate)
            })
        };
        let is_own = tally.fetched.contains(&file.path);
        if !is_own && self.latest_row(&file.path).is_some_and(|row| is_same_file(&row) && is_news(&row)) {
            tally.note(&file.path, FETCHED_ELSEWHERE);
        } else {
            tally.lose(self.open_download(file), cause);
        }
        Ok(())
    }

    /// The downloads that earlier attempts have not finished.
    pub(super) fn earlier_downloads(&self) -> Vec<OpenDownload> {
        self.run.state().runs.downloads_of(self.run.work.event.id).map(OpenDownload::parse).collect()
    }

    /// Adds the unfinished downloads of earlier attempts to the tally, if their files are no longer listed.
    pub(super) async fn judge_earlier_downloads(
        &self,
        listing: &Listing,
        tally: &mut Tally,
    ) -> Result<(), StepFailure> {
        let event = &self.run.work.event;
        let mut unlisted = self.earlier_downloads();
        unlisted.retain(|download| listing.find(&download.path).is_none());
        if !unlisted.is_empty() {
            self.run.steps.log.latest().await?;
        }
        for download in unlisted {
            let is_stored_since = |row: FetchedFile| match download.earlier {
                Some(earlier) => row.blob != earlier,
                None => row.since_ms >= event.created_ms && row.fate != RemoteFate::Missing,
            };
            if self.latest_row(&download.path).is_some_and(is_stored_since) {
                tally.note(&download.path, FETCHED_ELSEWHERE);
            } else {
                tally.lose(download, "this happened in an earlier attempt");
            }
        }
        Ok(())
    }
}
