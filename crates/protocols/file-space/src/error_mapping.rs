//! Converts errors from lower layers into problems for partners.

use flotilla_files::{ReadError, StoreError, StreamError, UploadError};
use flotilla_model::{
    AccountDisabled, EventExpired, FileHeld, FolderNotEmpty, FolderShared, HandedOver, IntoItself, LockOwnerTooLong,
    Locked, NameTaken, NoSuchAccount, NoSuchDataKey, NoSuchFile, NoSuchFolder, NoSuchLock, NoSuchUpload, NotRouted,
    ParentIsFile, PathIsFolder, PathTooDeep, PathTooLong, PropertiesTooLong, QueueBytesFull, QueueFull, QuotaBytes,
    QuotaFiles, Rejection, TimeTooLate, TooFewReplicas, TooFewZones, TooManyAccountFiles, TooManyFolders, TooManyLanes,
    TooManyLocks, TooManyParts, TooManyProperties, TooManyUploads, UploadChecksum, UploadLength, UploadOffset,
};
use http::header::HeaderName;

use crate::codes::{self, Code};
use crate::problem::Problem;

/// The tus header that reports how much of an upload has been received.
pub const UPLOAD_OFFSET: &str = "upload-offset";

/// The ways in which a client's body can fail.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    #[error("fewer than {progress_bytes} bytes arrived in {timeout_s} s")]
    Stalled { progress_bytes: u64, timeout_s: u64 },
    #[error("the body ended after {received} bytes, before its announced end")]
    CutOff { received: u64 },
    #[error("the body does not have the announced SHA-1")]
    WrongSha1,
}

/// Seconds after which a shed request may be retried. Uploads take seconds, so an earlier retry would be pointless.
pub const RETRY_AFTER_S: u64 = 2;

impl From<Rejection> for Problem {
    fn from(rejection: Rejection) -> Self {
        if let Rejection::Link(refusal) = rejection {
            return refusal.into();
        }
        let code: &'static Code = match &rejection {
            Rejection::Files(NoSuchFile { .. } | NoSuchFolder { .. }) => &codes::NOT_FOUND,
            Rejection::Files(
                FolderShared { .. }
                | flotilla_model::SharedAgain { .. }
                | flotilla_model::TooManyWaitingFiles { .. }
                | flotilla_model::TooOldToFollow { .. },
            ) => &codes::NO_RIGHT,
            Rejection::Routes(NotRouted { .. }) | Rejection::Files(flotilla_model::NameNotAccepted { .. }) => {
                &codes::NOT_ROUTED
            }
            Rejection::Files(FileHeld { .. }) => &codes::FILE_HELD,
            Rejection::Files(NameTaken { .. }) => &codes::FOLDER_EXISTS,
            Rejection::Files(FolderNotEmpty { .. }) => &codes::PATH_IS_FOLDER,
            Rejection::Files(IntoItself) => &codes::INTO_ITSELF,
            Rejection::Files(Locked { .. }) => &codes::LOCKED,
            Rejection::Files(NoSuchLock) => &codes::NO_SUCH_LOCK,
            Rejection::Files(TooManyFolders { .. }) => &codes::TOO_MANY_FOLDERS,
            Rejection::Files(TooManyLocks { .. }) => &codes::TOO_MANY_LOCKS,
            Rejection::Files(PropertiesTooLong { .. } | TooManyProperties { .. } | LockOwnerTooLong { .. }) => {
                &codes::NOTES_TOO_LONG
            }
            Rejection::Files(PathTooLong { .. } | PathTooDeep { .. }) => &codes::BAD_PATH,
            Rejection::Files(TimeTooLate) => &codes::BAD_HEADER,
            Rejection::FeatureNotActive { .. } => &codes::UPGRADE_UNFINISHED,
            Rejection::Partners(NoSuchAccount { .. } | AccountDisabled { .. }) => &codes::ACCOUNT_DISABLED,
            Rejection::Files(PathIsFolder { .. }) => &codes::PATH_IS_FOLDER,
            Rejection::Files(ParentIsFile { .. }) => &codes::PARENT_IS_FILE,
            Rejection::ConditionFailed => &codes::PRECONDITION_FAILED,
            Rejection::Files(QuotaBytes { .. } | QuotaFiles { .. } | TooManyAccountFiles { .. }) => {
                &codes::QUOTA_EXCEEDED
            }
            // A node that was marked as down during an upload is not asked before its data key is forgotten.
            Rejection::Encryption(NoSuchDataKey { .. }) => &codes::NO_QUORUM,
            Rejection::Contents(TooFewReplicas { .. }) => &codes::TOO_FEW_NODES,
            Rejection::Contents(TooFewZones { .. }) => &codes::TOO_FEW_ZONES,
            Rejection::Queue(QueueFull { .. } | QueueBytesFull { .. }) | Rejection::BacklogFull => &codes::QUEUE_FULL,
            Rejection::Routes(flotilla_model::RouteAwaitsClock { .. }) => &codes::TIME_IN_DOUBT,
            Rejection::Members(HandedOver { .. }) => &codes::STANDBY,
            Rejection::Queue(EventExpired) => &codes::EVENT_EXPIRED,
            Rejection::Uploads(NoSuchUpload { .. }) => &codes::NO_SUCH_UPLOAD,
            Rejection::Uploads(UploadOffset { .. }) => &codes::UPLOAD_OFFSET,
            Rejection::Uploads(UploadLength { .. }) => &codes::UPLOAD_LENGTH,
            Rejection::Uploads(UploadChecksum { .. }) => &codes::DIGEST_MISMATCH,
            Rejection::Uploads(TooManyUploads { .. }) => &codes::TOO_MANY_UPLOADS,
            Rejection::Uploads(TooManyParts { .. }) => &codes::TOO_MANY_PARTS,
            Rejection::Queue(TooManyLanes { .. }) => &codes::TOO_MANY_LANES,
            Rejection::Migration(
                flotilla_model::NotInImportList { .. }
                | flotilla_model::NotImported { .. }
                | flotilla_model::NoOpenImport { .. },
            ) => &codes::NO_RIGHT,
            Rejection::NoCluster => &codes::NO_QUORUM,
            _ => &codes::INTERNAL,
        };
        if *code == codes::INTERNAL {
            tracing::error!(%rejection, "a gateway command was refused for an unexpected reason");
        }
        let problem = Self::new(code, &rejection).retryable();
        match rejection {
            Rejection::Uploads(UploadOffset { offset }) => {
                problem.field(UPLOAD_OFFSET).with(HeaderName::from_static(UPLOAD_OFFSET), offset)
            }
            _ => problem,
        }
    }
}

/// For event data that cannot be read from this node's disk.
impl From<std::io::Error> for Problem {
    fn from(error: std::io::Error) -> Self {
        Self::new(&codes::INTERNAL, format!("cannot read the event's data: {error}; use another node"))
    }
}

impl From<UploadError> for Problem {
    fn from(error: UploadError) -> Self {
        if let UploadError::Source(source) = &error
            && let Some(problem) = source.downcast_ref::<Self>()
        {
            return problem.clone();
        }
        let code: &'static Code = match &error {
            UploadError::TooFewNodes { .. } => &codes::TOO_FEW_NODES,
            UploadError::ZoneDown | UploadError::TooFewZones => &codes::TOO_FEW_ZONES,
            UploadError::TooLarge { .. } => &codes::TOO_LARGE,
            UploadError::WrongLength { .. } => &codes::BODY_CUT_OFF,
            UploadError::WrongChecksum { actual } => {
                let detail = format!("received {} bytes with the SHA-256 {}", actual.length, actual.hash);
                return Self::new(&codes::DIGEST_MISMATCH, detail);
            }
            UploadError::Source(source) => match source.downcast_ref::<BodyError>() {
                Some(error @ BodyError::Stalled { .. }) => return Self::new(&codes::BODY_STALLED, error),
                Some(error @ BodyError::WrongSha1) => return Self::new(&codes::DIGEST_MISMATCH, error),
                // No node that holds the upload's parts can be reached.
                None if source.is::<StreamError>() => return Self::new(&codes::NO_HOLDER, source).retryable(),
                _ => return Self::new(&codes::BODY_CUT_OFF, source),
            },
            UploadError::Key(_) => &codes::INTERNAL,
            UploadError::Store(error) => return Self::store(error),
        };
        Self::new(code, error).retryable()
    }
}

impl From<ReadError> for Problem {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::InvalidRange { .. } => Self::new(&codes::RANGE_NOT_SATISFIABLE, error),
            ReadError::Held => Self::new(&codes::FILE_HELD, error).retry_after_s(RETRY_AFTER_S),
            ReadError::NoHolder { .. } => Self::new(&codes::NO_HOLDER, error).retryable(),
        }
    }
}

impl Problem {
    fn store(error: &StoreError) -> Self {
        tracing::error!(%error, "an upload could not be stored");
        Self::new(&codes::STORAGE_FAILED, error).retryable()
    }

    /// Adds `Retry-After` to temporary problems.
    pub fn retryable(self) -> Self {
        if self.code().status.as_u16() == 503 { self.retry_after_s(RETRY_AFTER_S) } else { self }
    }
}
