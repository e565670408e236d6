//! The rejections that concern files and folders.

use serde::{Deserialize, Serialize};

use crate::{FilePath, GroupName};

/// A rejection that concerns files and folders.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum FileRejection {
    #[error("there is no file {path:?}")]
    NoSuchFile { path: FilePath },
    #[error("{path:?} is a folder")]
    PathIsFolder { path: FilePath },
    #[error("{folder:?} is a file, not a folder")]
    ParentIsFile { folder: String },
    #[error("the account's quota of {limit} bytes is exceeded")]
    QuotaBytes { limit: u64 },
    #[error("the account's quota of {limit} files is exceeded")]
    QuotaFiles { limit: u64 },
    #[error("there is no folder {folder:?}")]
    NoSuchFolder { folder: String },
    #[error("the name {path:?} is taken")]
    NameTaken { path: FilePath },
    #[error("the folder {folder:?} is not empty")]
    FolderNotEmpty { folder: FilePath },
    #[error("a folder cannot be moved or copied into itself")]
    IntoItself,
    #[error("the account has reached its limit of {limit} folders: remove those that are not needed")]
    TooManyFolders { limit: u64 },
    #[error("{path:?} is locked by another client")]
    Locked { path: String },
    #[error("this lock no longer exists")]
    NoSuchLock,
    #[error("the account has reached its limit of {limit} locks")]
    TooManyLocks { limit: u64 },
    #[error("the properties exceed {limit} bytes in total")]
    PropertiesTooLong { limit: u64 },
    #[error("the group {group} shares the folder {folder:?}: it cannot be moved or removed")]
    FolderShared { folder: FilePath, group: GroupName },
    #[error("{path:?} is waiting for the virus scanner")]
    FileHeld { path: FilePath },
    #[error("a path would be longer than {limit} bytes: use shorter names, or a higher-level folder")]
    PathTooLong { limit: u64 },
    #[error("a path would be more than {limit} levels deep: use a higher-level folder")]
    PathTooDeep { limit: u64 },
    #[error(
        "the account would have more than {limit} files: delete some, or have its file quota or Files.maxPerAccount raised"
    )]
    TooManyAccountFiles { limit: u64 },
    #[error("the properties of the account's files and folders would exceed {limit} bytes in total")]
    TooManyProperties { limit: u64 },
    #[error("the owner of a lock can be at most {limit} bytes long")]
    LockOwnerTooLong { limit: u64 },
    #[error("the time is after the year 9999: check its unit")]
    TimeTooLate,
    #[error("/{path} is not accepted: this folder takes only files named {names}")]
    NameNotAccepted { path: FilePath, names: String },
    #[error(
        "/{path} may be or hold a guarded file that was shared or given up, and could be collected twice: leave it as it is, upload it there, or move a large folder in parts"
    )]
    SharedAgain { path: FilePath },
    #[error(
        "/{folder} may hold files that await their delivery, and has too many entries to record what becomes of each: \
         move or delete its files, or smaller folders"
    )]
    TooManyWaitingFiles { folder: FilePath },
    #[error(
        "the record of /{path} has left the transfer log, so nothing could report its delivery: upload the file there"
    )]
    TooOldToFollow { path: FilePath },
}
