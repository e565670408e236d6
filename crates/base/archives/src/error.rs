//! Compression and decompression errors.

use std::io;

#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error("gzip and zstd hold exactly one file; use zip for several")]
    NotOneInput,
    #[error("{0:?} does not have its declared length")]
    WrongLength(String),
    #[error("the file is not in zip, gzip, bzip2 or zstd format")]
    UnknownFormat,
    #[error("other data follows the compressed data and would be lost; ask the sender to send the file again")]
    TrailingData,
    #[error(
        "the file has {0} bytes of other data before a zip archive, which would be lost; ask the sender for the archive alone"
    )]
    LeadingData(u64),
    #[error("the file is one part of a split archive; ask the sender for a single-part archive")]
    Split,
    #[error("the name {0:?} is neither UTF-8 nor in code page {1}; set code_page to the sender's code page")]
    WrongCodePage(String, u32),
    #[error("the archive is damaged or incomplete ({0}); ask the sender to send it again")]
    Damaged(String),
    #[error("the archive is protected by a password, which is not supported; use OpenPGP instead")]
    Encrypted,
    #[error("{0:?} has an unsupported compression method; ask the sender to use Deflate")]
    UnsupportedMethod(String),
    #[error("the zstd window is larger than 32 MiB; ask the sender to compress without --long and --ultra")]
    WindowTooLarge,
    #[error("the archive lists more entries than the limit of {0} files allows; split it or raise the limit")]
    TooManyFiles(u32),
    #[error("the archive expands to more than {0} bytes; split it or raise the limit")]
    TooLarge(u64),
    #[error("the archive expands to more than {0} times its size; raise the limit if that is expected")]
    RatioTooHigh(u32),
    #[error("{0:?} is not a safe relative path; rename the file")]
    UnsafeName(String),
    #[error("{0:?} collides with another name in the archive, ignoring case; rename the file")]
    DuplicateName(String),
    #[error("{0:?} is a link or a device; only files and folders are accepted")]
    NotAFile(String),
    /// A failure of the caller's reader, writer or callback.
    #[error("cannot read or write: {0}")]
    Io(#[from] io::Error),
}

impl ArchiveError {
    pub(crate) fn damaged(cause: impl ToString) -> Self {
        Self::Damaged(cause.to_string())
    }
}
