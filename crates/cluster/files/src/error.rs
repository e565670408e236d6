//! Error types, one per operation. Causes are reference-counted, because one failed sync fails many blobs.

use std::{io, sync::Arc};

use flotilla_model::{BlobId, NodeId};
use rustix::io::Errno;

use crate::{BlobDigest, KeyError};

/// The directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("the blob directory is in use by another process")]
    InUse,
    #[error("cannot {step} in the blob directory")]
    Io { step: &'static str, source: io::Error },
}

/// A limit at which the file system has refused a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiskLimit {
    #[error("the file system has no space left")]
    Space,
    #[error("the file system has no free inodes")]
    Inodes,
    #[error("the file system refuses another name in the folder, although it has free space and inodes")]
    Folder,
    #[error("the disk quota is used up")]
    Quota,
}

/// The cause of an error of the file system. The words of the system differ between its C libraries, and some are obscure.
pub(crate) fn cause_of(error: &io::Error) -> String {
    match Errno::from_io_error(error) {
        Some(Errno::ROFS) => "the file system is read-only".to_owned(),
        Some(Errno::MFILE) => "the process has too many open files".to_owned(),
        Some(Errno::NFILE) => "the machine has too many open files".to_owned(),
        Some(Errno::FBIG) => "the file exceeds the size that the file system or the process's limits allow".to_owned(),
        _ => error.to_string(),
    }
}

/// A blob cannot be written to or read from the local disk.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StoreError {
    #[error("blob {0} is not stored on this node")]
    NotFound(BlobId),
    #[error("blob {0} is already stored with different contents")]
    Conflict(BlobId),
    #[error("blob {0} was removed before it was stored")]
    Removed(BlobId),
    #[error("the disk is full: its {free_bytes} free bytes are too few for the file and the space kept for the log")]
    NoSpace { free_bytes: u64, needed_bytes: u64 },
    #[error("the disk has no free inodes besides those kept for the log")]
    NoInodes,
    #[error("the contents of blob {blob} do not match what was announced")]
    Mismatch { blob: BlobId, expected: BlobDigest, actual: BlobDigest },
    #[error("the bytes of blob {blob} differ from those that the sender hashed")]
    Unsealed { blob: BlobId },
    #[error("blob {blob} is damaged on the disk")]
    Corrupt { blob: BlobId },
    #[error("the range extends beyond the blob's {length} bytes")]
    InvalidRange { length: u64 },
    #[error("cannot {step}: {limit}")]
    Exhausted { step: &'static str, limit: DiskLimit },
    #[error("cannot {step}: {}", cause_of(.source))]
    Io { step: &'static str, source: Arc<io::Error> },
    #[error("the blob store is closed")]
    Closed,
}

impl StoreError {
    pub(crate) fn io(step: &'static str) -> impl FnOnce(io::Error) -> Self {
        move |source| match source.kind() {
            io::ErrorKind::StorageFull => Self::Exhausted { step, limit: DiskLimit::Space },
            io::ErrorKind::QuotaExceeded => Self::Exhausted { step, limit: DiskLimit::Quota },
            io::ErrorKind::TooManyLinks => Self::Exhausted { step, limit: DiskLimit::Folder },
            _ => Self::Io { step, source: Arc::new(source) },
        }
    }

    pub fn is_disk_full(&self) -> bool {
        matches!(self, Self::NoSpace { .. } | Self::Exhausted { limit: DiskLimit::Space, .. })
    }

    /// Whether the error means that the bytes are permanently lost, rather than temporarily unavailable.
    pub(crate) fn is_loss(&self) -> bool {
        let Self::Io { source, .. } = self else { return false };
        let is_bad_sector = [Errno::IO, Errno::NODATA].map(|errno| Some(errno.raw_os_error()));
        matches!(source.kind(), io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof)
            || is_bad_sector.contains(&source.raw_os_error())
    }
}

/// A request to another node failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ReplicaError {
    #[error("the node cannot be reached: {0}")]
    Unreachable(String),
    #[error("the node stopped responding")]
    Stalled,
    #[error("the node does not have the blob")]
    NotFound,
    #[error("node refused: {0}")]
    Refused(String),
    #[error("the node stored bytes that differ from those sent")]
    Mismatch,
}

/// A chunk stream was interrupted.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StreamError {
    #[error("the source aborted: {0}")]
    Aborted(String),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Replica(#[from] ReplicaError),
    #[error("blob {blob} arrived damaged")]
    Damaged { blob: BlobId },
    #[error(transparent)]
    Key(#[from] KeyError),
}

/// An upload failed before it became durable, and left nothing behind.
#[derive(Debug, thiserror::Error)]
pub enum UploadError {
    #[error("{wanted} nodes must hold the file, but only {reached} can")]
    TooFewNodes { wanted: usize, reached: usize },
    #[error("the file must be stored in two zones, but only one is running: try again later")]
    ZoneDown,
    #[error("the file must be stored in two zones, but no node in a second zone could store it: try again later")]
    TooFewZones,
    #[error("the upload exceeds the limit of {limit_bytes} bytes")]
    TooLarge { limit_bytes: u64 },
    #[error("received {actual} bytes, but {announced} were announced")]
    WrongLength { announced: u64, actual: u64 },
    #[error("the checksum does not match the announced one")]
    WrongChecksum { actual: BlobDigest },
    #[error("the source was interrupted")]
    Source(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the contents cannot be encrypted: {0}")]
    Key(#[from] KeyError),
}

/// No node could serve the bytes.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("the range extends beyond the file's {length} bytes")]
    InvalidRange { length: u64 },
    #[error("no node or object store could serve the file ({tried} tried; the server log has the reasons)")]
    NoHolder { tried: usize },
    #[error("the file is waiting for the virus scanner")]
    Held,
}

/// A lost or damaged copy could not be repaired.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    #[error("no node with a copy could send it; the last one tried was node {node}: {source}")]
    NoHolder { node: NodeId, source: StreamError },
    #[error("there is no holder to fetch the blob from")]
    NoCandidate,
    #[error("the copy is no longer wanted")]
    Unwanted,
    #[error(transparent)]
    Store(#[from] StoreError),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_the_file_system_names_its_cause() {
        for (errno, cause) in [
            (Errno::NOSPC, "no space left"),
            (Errno::DQUOT, "quota"),
            (Errno::MLINK, "another name in the folder"),
            (Errno::ROFS, "read-only"),
            (Errno::MFILE, "the process has too many open files"),
            (Errno::ACCESS, "Permission denied"),
        ] {
            let error = StoreError::io("write a blob")(errno.into());
            assert!(error.to_string().contains(cause), "{error}");
            assert_eq!(error.is_disk_full(), errno == Errno::NOSPC, "{error}");
        }
    }

    #[test]
    fn data_loss_is_distinguished_from_a_transient_failure() {
        let lost = |errno: Errno| StoreError::io("read a blob")(errno.into()).is_loss();
        for (errno, expected) in [
            (Errno::IO, true),
            (Errno::NODATA, true),
            (Errno::NOENT, true),
            (Errno::MFILE, false),
            (Errno::NOMEM, false),
            (Errno::ACCESS, false),
        ] {
            assert_eq!(lost(errno), expected, "{errno}");
        }
        assert!(!StoreError::Closed.is_loss());
    }
}
