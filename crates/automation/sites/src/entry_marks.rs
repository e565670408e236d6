//! Entries of a site that are not a partner's finished files.

use std::time::Duration;

use crate::error::Result;
use crate::names::check_path;
use crate::{RemoteFile, Session};

/// Recycle bins, snapshots and the files of desktops, in lower case. An appliance shows them over every protocol.
const SYSTEM_NAMES: [&str; 26] = [
    "#recycle",
    "#snapshot",
    "$recycle.bin",
    ".@__thumb",
    ".appledouble",
    ".deleted",
    ".fseventsd",
    ".recycle",
    ".snap",
    ".snapshot",
    ".snapshots",
    ".spotlight-v100",
    ".streams",
    ".stversions",
    ".trash",
    ".trashes",
    ".zfs",
    "@eadir",
    "@recently-snapshot",
    "@recycle",
    "desktop.ini",
    "dfsrprivate",
    "lost+found",
    "system volume information",
    "thumbs.db",
    "~snapshot",
];
/// A user's bin, a shadow copy, and deleted files that are still open.
const SYSTEM_PREFIXES: [&str; 5] = [".trash-", "@gmt-", ".nfs0", ".smbdelete", ".fuse_hidden"];
/// Many writers create an empty file first, and store all of its bytes at the end.
const EMPTY_FOR: Duration = Duration::from_secs(60);
const EMPTY_WITH_HIDDEN_UPLOADS_FOR: Duration = Duration::from_secs(3600);
const PAUSED_FOR: Duration = Duration::from_secs(60);

/// Why `fetch` leaves an entry at the site.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryMark {
    System,
    Hidden,
    FolderMark,
    Excluded,
    Archive,
    Locked,
    Uploading,
    NewAndEmpty,
}

impl EntryMark {
    pub fn reason(self) -> &'static str {
        match self {
            Self::System => "a recycle bin, snapshot or system entry",
            Self::Hidden => "a hidden or system entry",
            Self::FolderMark => "a folder's mark",
            Self::Excluded => "it matches `exclude`",
            Self::Archive => "`move_to` has put fetched files there",
            Self::Locked => "another program has a lock or lease on it",
            Self::Uploading => "it is still being written, or an upload was abandoned",
            Self::NewAndEmpty => "it is new and empty, so it may still be written",
        }
    }

    pub fn of_name(name: &str) -> Option<Self> {
        let name = name.to_ascii_lowercase();
        if SYSTEM_NAMES.contains(&name.as_str()) || SYSTEM_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
            return Some(Self::System);
        }
        name.ends_with("_$folder$").then_some(Self::FolderMark)
    }
}

/// A server's answer to whether a file is in use.
pub(crate) enum WriterSign {
    Absent,
    Present(EntryMark),
    /// The server collects uploads out of sight, and does not show whether this file has one.
    Withheld,
}

/// The site's clock may be ahead.
pub(crate) fn is_younger_than(file: &RemoteFile, age: Duration) -> bool {
    file.modified_ms.is_some_and(|at_ms| Duration::from_millis(at_ms.abs_diff(flotilla_clock::now_ms())) < age)
}

impl Session {
    /// Whether the server may queue several messages under one name.
    pub fn may_be_mailbox(&self) -> bool {
        self.is_sftp_or_ftps() || self.is_webdav()
    }

    pub fn is_webdav(&self) -> bool {
        self.kind().scheme() == "https"
    }

    /// Data sets do not count, because they are not in folders.
    pub(crate) fn is_sftp_or_ftps(&self) -> bool {
        self.address.url.scheme().contains("ftp") && !self.settings().data_sets
    }

    /// Whether the file is so new that its writer may only have paused, on a kind of site that cannot show that.
    pub fn may_hide_writer(&self, file: &RemoteFile) -> bool {
        self.hides_writers() && is_younger_than(file, PAUSED_FOR)
    }

    /// Looks for a sign that an unchanged file is not finished. With `doubts_empty_files`, the age of an empty file is such a sign.
    pub async fn unfinished(&self, file: &RemoteFile, doubts_empty_files: bool) -> Result<Option<EntryMark>> {
        check_path(&file.path)?;
        let sign = self.link().await?.protocol().writer_sign(file).await?;
        let age = match sign {
            WriterSign::Present(mark) => return Ok(Some(mark)),
            WriterSign::Absent => EMPTY_FOR,
            WriterSign::Withheld => EMPTY_WITH_HIDDEN_UPLOADS_FOR,
        };
        let is_empty = file.length == 0 && !self.settings().skip_size && !self.settings().data_sets;
        Ok((doubts_empty_files && is_empty && is_younger_than(file, age)).then_some(EntryMark::NewAndEmpty))
    }
}
