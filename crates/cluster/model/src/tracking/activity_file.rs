//! The file that a row of the activity log is about.

use crate::ids::{GrantId, Sha256, TransferId};

/// The file that a download read, or that came from another account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ActivityFile {
    pub contents: DownloadedFile,
    /// The offset of the first byte that was sent. Links and deadlines join the parts of a resumed download by it.
    pub start: u64,
    pub link: Option<LinkDownload>,
}

/// The contents of a file, and their origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DownloadedFile {
    /// The transfer that brought the file, or the file from which a step made it.
    pub transfer: TransferId,
    pub length: u64,
    pub sha256: Sha256,
}

/// The link behind a download.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkDownload {
    pub grant: GrantId,
    /// The file's position in the link.
    pub position: usize,
    /// An administrator or a route has made the link.
    pub is_made_by_staff: bool,
}

impl DownloadedFile {
    /// The file as a row records it, read from its start and without a link.
    pub fn recorded(self) -> ActivityFile {
        ActivityFile { contents: Self { transfer: self.transfer.recorded(), ..self }, start: 0, link: None }
    }
}
