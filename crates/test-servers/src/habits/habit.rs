//! The ways in which a server differs from a well-behaved one.

/// A kind of request, whatever the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    Stat,
    List,
    /// SFTP only.
    Open,
    Read,
    /// For S3, also the upload of a part.
    Write,
    /// SFTP only.
    Close,
    Rename,
    Delete,
    MakeFolder,
    /// S3: `CreateMultipartUpload`.
    BeginUpload,
    /// S3: `ListParts`.
    ListParts,
    /// S3: `CompleteMultipartUpload`.
    CompleteUpload,
}

/// A wrong report of a size or a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Distortion {
    Missing,
    Zero,
    TooSmall,
    TooLarge,
}

impl Distortion {
    pub(super) fn apply(self, truth: u64) -> Option<u64> {
        match self {
            Self::Missing => None,
            Self::Zero => Some(0),
            Self::TooSmall => Some(truth / 2),
            Self::TooLarge => Some(truth * 2 + 100),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Habit {
    /// SFTP and WebDAV.
    Sizes(Distortion),
    /// SFTP and WebDAV.
    Times(Distortion),
    /// SFTP: entries have no permissions, and so no type.
    OmitsTypes,
    /// SFTP: permissions lack the bits of the type.
    OmitsTypeBits,
    /// SFTP: folders and links are described as regular files.
    CallsEverythingAFile,
    /// The habits above show only in listings.
    HonestStat,
    /// A mailbox: a file vanishes when anybody opens it for reading, its sender included.
    VanishesAtOpening,
    /// SFTP: the same when the reader closes it.
    VanishesAtClosing,
    /// The partner takes each file as soon as it is written, whatever its name.
    CollectsAtClosing,
    /// The partner takes each file as soon as it is complete under a name that is not temporary.
    CollectsFinalNames,
    /// For S3, a missing right. Without the right to list, a free name is forbidden instead of missing.
    Forbids(Operation),
    /// Folders below the base can be neither made nor listed.
    ForbidsSubfolders,
    /// New names must not begin with a dot, nor end in `.part`, `.filepart` or `.tmp`.
    ForbidsTemporaryNames,
    /// SFTP: a read returns only a part of the requested bytes.
    ShortReads,
    /// SFTP: the first read behind this offset is answered with the end of the file.
    EndsEarly(usize),
    /// SFTP: a file gets a later time whenever a reader closes it.
    StampsDownloads,
    /// Deleting or renaming is confirmed, but not carried out.
    Pretends(Operation),
    /// WebDAV: each download gets this status, this header and a short body in place of the file.
    Substitutes(u16, &'static str, &'static str),
    /// The first renaming is never answered, and takes effect only after so many further requests.
    SlowRename {
        requests: u32,
    },
    /// WebDAV: Nextcloud refuses `.htaccess`, the endings `.part` and `.filepart`, and names above 250 bytes.
    NextcloudNames,
    /// S3: a bucket with Object Lock requires a checksum header with each object and each part.
    ObjectLock,
    /// S3: the bucket's policy denies uploads that do not name its KMS key.
    RequiresKms,
    /// S3: all objects are in an archive class.
    Archived,
    Fault(Fault),
}

/// A failure of some consecutive requests of one kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fault {
    pub operation: Operation,
    /// Requests that succeed first.
    pub after: u32,
    pub times: u32,
    /// Whether the request is carried out although it seems to fail.
    pub takes_effect: bool,
    pub answer: FaultAnswer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultAnswer {
    /// The connection ends. A download over HTTP that takes effect ends in the middle of its body.
    Disconnect,
    /// An HTTP status, and for S3 its code. SFTP answers with a general failure.
    Error(u16, &'static str),
    /// WebDAV: this status inside a 207. S3: this code inside a 200.
    Embedded(u16, &'static str),
}
