//! SFTP. The client of `russh-sftp` is not used, since it alters handles and names that are not UTF-8.
//!
//! | file | subject |
//! |---|---|
//! | `ssh`, `host_keys` | the connection, the login, and trust in the server |
//! | `packets` | requests and responses on one channel |
//! | `activity` | what is unfinished on a channel |
//! | `handle` | an open file or folder |
//! | `writing` | pipelined writes, and the read-back beside them |
//! | `reading` | pipelined reads, and the window that they share |
//! | `entries` | listings |

mod activity;
mod entries;
mod handle;
mod host_keys;
mod packets;
mod reading;
mod ssh;
mod writing;

use std::ops::Range;
use std::sync::Arc;

use flotilla_sftp_codec::{SftpAttributes, kind, open};
use flotilla_supervised_tasks::WorkPermit;
use futures::future::BoxFuture;

use self::entries::{EntryType, describe};
use self::handle::SftpHandle;
pub(crate) use self::host_keys::TrustedHostKeys;
pub use self::host_keys::presented_host_keys;
pub use self::packets::fuzzing;
use self::packets::{SftpChannel, SftpRequest};
use self::reading::ReadWindow;
use self::ssh::SshConnection;
pub(crate) use self::ssh::check_older_algorithms;
use crate::RemoteFile;
use crate::error::{Result, SiteError, found};
use crate::names::{join, readable, to_bytes};
use crate::protocol::{FileTree, FolderEntries, Incoming, SiteProtocol, WriteMode};
use crate::site::SiteContext;
use crate::throttle::{Pieces, within};

const NO_ATTRIBUTES: u32 = 0;
/// Reading a smaller file back after its upload takes hardly longer than the checks that replace it.
const READ_BESIDE_BYTES_MIN: u64 = 1024 * 1024;
/// In version 3, ProFTPD does not announce `check-file`, but only that it knows later versions.
const SIGNS_OF_CHECK_FILE: [&str; 4] = ["check-file", "check-file-name", "supported2", "versions"];
const POSIX_RENAME: &str = "posix-rename@openssh.com";

pub(crate) struct SftpClient {
    channel: Arc<SftpChannel>,
    /// Absolute, or relative to the home folder.
    base: String,
    host_key: String,
    reads: ReadWindow,
    /// The maximum number of outstanding requests for one listing.
    listing_requests: usize,
}

impl SftpClient {
    pub(crate) async fn connect(site: &SiteContext, host: &str, port: u16, base: &str) -> Result<Self> {
        let mut ssh = SshConnection::open(site, host, port).await?;
        ssh.log_in(site).await?;
        let host_key = ssh.host_key.clone();
        let settings = &site.config.settings;
        let is_serial = settings.ordered_reads && settings.files_in_flight == Some(1);
        let channel = within(site.timeout, SftpChannel::start(ssh, site.timeout, is_serial)).await??;
        let reads = ReadWindow::new(&channel, settings);
        let listing_requests = entries::requests_max(settings);
        Ok(Self { channel, base: base.into(), host_key, reads, listing_requests })
    }

    /// The path on the server, for messages.
    fn shown(&self, path: &str) -> String {
        readable(&self.joined(path))
    }

    /// The path on the server, for requests.
    fn full(&self, path: &str) -> Vec<u8> {
        to_bytes(&self.joined(path))
    }

    fn joined(&self, path: &str) -> String {
        if self.base.is_empty() && path.is_empty() { ".".into() } else { join(&self.base, path) }
    }

    /// Follows links. A generic failure counts as a refusal, because some servers return it for every missing name.
    async fn attributes(&self, path: &str) -> Result<SftpAttributes> {
        let ask = async |kind| {
            let request = SftpRequest::new(kind, self.full(path));
            self.channel.call(request, kind::ATTRS, &self.shown(path)).await?.attributes()
        };
        let answer = match ask(kind::STAT).await {
            Err(SiteError::Refused(_) | SiteError::Failed(_)) => ask(kind::LSTAT).await,
            answer => answer,
        };
        answer.map_err(|error| match error {
            passing if passing.has_passing_reason() => passing,
            SiteError::Failed(why) => SiteError::Refused(why),
            error => error,
        })
    }

    async fn change(&self, request: SftpRequest, path: &str) -> Result<()> {
        self.channel.call(request, kind::STATUS, &self.shown(path)).await.map(drop)
    }

    async fn open_file(&self, path: &str, flags: u32) -> Result<SftpHandle> {
        let request = SftpRequest::new(kind::OPEN, self.full(path)).u32(flags).u32(NO_ATTRIBUTES);
        let opened = SftpHandle::open(&self.channel, request, &self.shown(path)).await;
        opened.map_err(|error| if let SiteError::Failed(why) = error { SiteError::NotOpened(why) } else { error })
    }

    async fn open_folder(&self, path: &str) -> Result<SftpHandle> {
        SftpHandle::open(&self.channel, SftpRequest::new(kind::OPENDIR, self.full(path)), &self.shown(path)).await
    }

    /// Returns `None` if the server withholds the information.
    async fn exists(&self, path: &str) -> Result<Option<bool>> {
        match found(self.attributes(path).await) {
            Err(SiteError::Refused(_)) => Ok(None),
            answer => Ok(Some(answer?.is_some())),
        }
    }
}

impl SiteProtocol for SftpClient {
    fn reports_link<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Option<bool>>> {
        Box::pin(async move {
            let request = SftpRequest::new(kind::LSTAT, self.full(path));
            match self.channel.call(request, kind::ATTRS, &self.shown(path)).await {
                Err(SiteError::Missing(_)) => Ok(Some(false)),
                Err(SiteError::Refused(_) | SiteError::Failed(_)) => Ok(None),
                answer => Ok(EntryType::of(&answer?.attributes()?).map(|entry_type| entry_type == EntryType::Link)),
            }
        })
    }

    fn probe(&self) -> BoxFuture<'_, Result<String>> {
        Box::pin(async move {
            let folder = match self.attributes("").await {
                Ok(attributes) if EntryType::of(&attributes) == Some(EntryType::File) => {
                    return Err(SiteError::Refused(format!(
                        "{:?} is a file; the address must name a folder",
                        self.base
                    )));
                }
                Err(SiteError::Refused(_)) => "but the server does not report whether the folder exists",
                examined => examined.map(|_| "and the folder exists")?,
            };
            Ok(format!("logged in, {folder}; the host key is {}", self.host_key))
        })
    }

    fn entries<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<FolderEntries>> {
        Box::pin(async move { self.read_folder(folder).await })
    }

    fn stat<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Option<RemoteFile>>> {
        Box::pin(async move {
            let attributes = self.attributes(path).await?;
            Ok(matches!(EntryType::of(&attributes), Some(EntryType::File) | None).then(|| describe(path, &attributes)))
        })
    }

    fn open<'a>(&'a self, file: &'a RemoteFile, range: Range<u64>) -> BoxFuture<'a, Result<Incoming>> {
        Box::pin(async move {
            Ok(Incoming::new(self.reads.read(self.open_file(&file.path, open::READ).await?, range), None))
        })
    }

    fn open_to_end<'a>(&'a self, file: &'a RemoteFile, offset: u64) -> BoxFuture<'a, Result<Incoming>> {
        Box::pin(async move {
            Ok(self.reads.read_to_end(self.open_file(&file.path, open::READ).await?, offset, file.length))
        })
    }

    fn computed_sha256<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Option<[u8; 32]>>> {
        Box::pin(async move {
            if !SIGNS_OF_CHECK_FILE.iter().any(|name| self.channel.offers(name)) {
                return Ok(None);
            }
            let request = SftpRequest::new(kind::EXTENDED, "check-file-name").string(self.full(path)).string("sha256");
            // Zeros for the offset, the length and the block size ask for one checksum of the whole file.
            let request = request.u64(0).u64(0).u32(0);
            Ok(self.channel.call(request, kind::EXTENDED_REPLY, &self.shown(path)).await?.sha256())
        })
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { self.change(SftpRequest::new(kind::REMOVE, self.full(path)), path).await })
    }

    fn is_closed(&self) -> bool {
        self.channel.is_closed()
    }

    fn is_reusable(&self) -> bool {
        !self.channel.is_closed() && self.channel.activity.is_finished()
    }

    /// Clients send this request after every login, so even servers that forbid `stat` answer it. A gateway whose session has expired
    /// returns an error.
    fn responds(&self) -> BoxFuture<'_, bool> {
        Box::pin(async move { self.channel.call(SftpRequest::new(kind::REALPATH, "."), kind::NAME, ".").await.is_ok() })
    }

    fn assign(&self, permit: WorkPermit) {
        self.channel.assign(permit);
    }

    fn close(&self) {
        self.channel.close();
    }
}

impl FileTree for SftpClient {
    fn make_folder<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            if self.exists(path).await? == Some(true) {
                return Ok(());
            }
            match self.change(SftpRequest::new(kind::MKDIR, self.full(path)).u32(NO_ATTRIBUTES), path).await {
                // The folder may exist but be hidden, or another delivery may have just created it. If it is missing, the upload will fail.
                Err(SiteError::Refused(_) | SiteError::Failed(_) | SiteError::Missing(_)) => Ok(()),
                made => made,
            }
        })
    }

    fn write<'a>(&'a self, path: &'a str, mode: WriteMode, _: u64, pieces: Pieces) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let (flags, offset) = match mode {
                WriteMode::Create => (open::CREATE | open::EXCLUSIVE, 0),
                WriteMode::Replace => (open::CREATE | open::TRUNCATE, 0),
                WriteMode::ResumeAt(offset) => (0, offset),
            };
            let file = self.open_file(path, open::WRITE | flags).await?;
            file.write(offset, pieces, None).await.map(drop).map_err(SiteError::after_opening)
        })
    }

    fn can_verify_while_writing(&self) -> bool {
        self.channel.is_like_openssh()
    }

    fn write_and_verify<'a>(&'a self, path: &'a str, length: u64, pieces: Pieces) -> BoxFuture<'a, Result<bool>> {
        Box::pin(async move {
            if length < READ_BESIDE_BYTES_MIN || !self.channel.is_like_openssh() {
                return self.write(path, WriteMode::Replace, length, pieces).await.map(|()| false);
            }
            let writer = self.open_file(path, open::WRITE | open::CREATE | open::TRUNCATE);
            let (writer, reader) = futures::future::join(writer, self.open_file(path, open::READ)).await;
            let sealed = writer?.write(0, pieces, reader.ok()).await.map_err(SiteError::after_opening)?;
            let Some(sealed) = sealed else { return Ok(false) };
            // The samples reveal a server that converts the file when it is closed, and keeps its size and time.
            let Ok(closed) = self.open_file(path, open::READ).await else { return Ok(false) };
            // The file is examined last, because a mailbox drops it when it has been read.
            let (has_samples, now) =
                futures::future::join(closed.has_blocks(sealed.samples), self.attributes(path)).await;
            let seal = (Some(length), Some(sealed.modified_seconds));
            Ok(has_samples && now.is_ok_and(|now| (now.length, now.modified_seconds) == seal))
        })
    }

    fn is_pipelined(&self) -> bool {
        true
    }

    fn renames_in_order(&self, replaces: bool) -> bool {
        !replaces || self.channel.offers(POSIX_RENAME)
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str, replaces: bool) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            if replaces && self.channel.offers(POSIX_RENAME) {
                let request =
                    SftpRequest::new(kind::EXTENDED, POSIX_RENAME).string(self.full(from)).string(self.full(to));
                return self.change(request, to).await;
            }
            match self.change(SftpRequest::new(kind::RENAME, self.full(from)).string(self.full(to)), to).await {
                // SFTP version 3 has no status code for "already exists", and no atomic replace.
                Err(error @ SiteError::Failed(_)) if !error.is_in_use() && self.exists(to).await? == Some(true) => {
                    Err(match self.exists(from).await? {
                        Some(true) => SiteError::Exists(to.into()),
                        Some(false) => SiteError::Missing(from.into()),
                        None => error,
                    })
                }
                renamed => renamed,
            }
        })
    }
}
