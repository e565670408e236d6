//! SFTP. The client of `russh-sftp` is not used, since it alters handles and names that are not UTF-8.

mod handle;
mod host_keys;
mod packets;
mod ssh;

use std::ops::Range;
use std::sync::Arc;

use async_trait::async_trait;

use self::handle::SftpHandle;
pub(crate) use self::host_keys::TrustedHostKeys;
pub use self::packets::fuzzing;
use self::packets::{SftpAttributes, SftpChannel, SftpRequest, kind};
use self::ssh::SshConnection;
pub(crate) use self::ssh::check_older_algorithms;
use crate::RemoteFile;
use crate::error::{Result, SiteError, found};
use crate::flow::{Pieces, within};
use crate::names::{PATH_BYTES_MAX, join};
use crate::protocol::{FileTree, FolderEntries, Incoming, SiteProtocol, WriteMode, check_count};
use crate::site::SiteContext;

const OPEN_READ: u32 = 0x01;
const OPEN_WRITE: u32 = 0x02;
const OPEN_CREATE: u32 = 0x08;
const OPEN_TRUNCATE: u32 = 0x10;
const OPEN_EXCLUSIVE: u32 = 0x20;
const NO_ATTRIBUTES: u32 = 0;
const TYPE_MASK: u32 = 0o170_000;
const TYPE_FILE: u32 = 0o100_000;
const TYPE_FOLDER: u32 = 0o040_000;
const POSIX_RENAME: &str = "posix-rename@openssh.com";

pub(crate) struct SftpClient {
    channel: Arc<SftpChannel>,
    /// Absolute, or relative to the home folder.
    base: String,
    host_key: String,
}

impl SftpClient {
    pub(crate) async fn connect(site: &SiteContext, host: &str, port: u16, base: &str) -> Result<Self> {
        let mut ssh = SshConnection::open(site, host, port).await?;
        within(site.timeout, ssh.log_in(site)).await??;
        let host_key = ssh.host_key.clone();
        let channel = within(site.timeout, SftpChannel::start(ssh, site.timeout)).await??;
        Ok(Self { channel, base: base.into(), host_key })
    }

    fn full(&self, path: &str) -> String {
        if self.base.is_empty() && path.is_empty() { ".".into() } else { join(&self.base, path) }
    }

    async fn attributes(&self, kind: u8, path: &str) -> Result<SftpAttributes> {
        let path = self.full(path);
        self.channel.call(SftpRequest::new(kind, &path), kind::ATTRS, &path).await?.attributes()
    }

    async fn change(&self, request: SftpRequest, path: &str) -> Result<()> {
        self.channel.call(request, kind::STATUS, &self.full(path)).await.map(drop)
    }

    async fn open_file(&self, path: &str, flags: u32) -> Result<SftpHandle> {
        let path = self.full(path);
        SftpHandle::open(&self.channel, SftpRequest::new(kind::OPEN, &path).u32(flags).u32(NO_ATTRIBUTES), &path).await
    }

    async fn exists(&self, path: &str) -> Result<bool> {
        Ok(found(self.attributes(kind::LSTAT, path).await)?.is_some())
    }
}

/// Returns the type, or 0 if the server reports none.
fn file_type(attributes: &SftpAttributes) -> u32 {
    attributes.mode.unwrap_or_default() & TYPE_MASK
}

fn describe(path: &str, attributes: &SftpAttributes) -> Option<RemoteFile> {
    let length = attributes.length.filter(|_| matches!(file_type(attributes), TYPE_FILE | 0))?;
    let modified_ms = attributes.modified_seconds.map(|seconds| u64::from(seconds) * 1000);
    let version = format!("{length}-{}", modified_ms.unwrap_or_default());
    Some(RemoteFile { path: path.into(), length, modified_ms, version })
}

#[async_trait]
impl SiteProtocol for SftpClient {
    async fn probe(&self) -> Result<String> {
        if file_type(&self.attributes(kind::STAT, "").await?) == TYPE_FILE {
            return Err(SiteError::Refused(format!("{:?} is a file; the address must name a folder", self.base)));
        }
        Ok(format!("logged in, and the folder exists; the host key is {}", self.host_key))
    }

    async fn entries(&self, folder: &str) -> Result<FolderEntries> {
        let path = self.full(folder);
        let handle = SftpHandle::open(&self.channel, SftpRequest::new(kind::OPENDIR, &path), &path).await?;
        let (mut entries, mut seen) = (FolderEntries::default(), 0);
        loop {
            let answer = self.channel.receive(self.channel.send(handle.request(kind::READDIR))).await?;
            if answer.is_end() {
                return Ok(entries);
            }
            let mut answer = answer.require(kind::NAME, &path)?;
            let count = answer.u32()? as usize;
            if count == 0 {
                return Ok(entries);
            }
            seen += count;
            check_count(seen)?;
            for _ in 0..count {
                let (name, _long_name, attributes) = (answer.string()?, answer.string()?, answer.attributes()?);
                match str::from_utf8(&name).ok().filter(|name| name.len() <= PATH_BYTES_MAX) {
                    Some(name) if file_type(&attributes) == TYPE_FOLDER => entries.folders.push(name.into()),
                    Some(name) => entries.files.extend(describe(name, &attributes)),
                    None => {}
                }
            }
        }
    }

    async fn stat(&self, path: &str) -> Result<Option<RemoteFile>> {
        Ok(describe(path, &self.attributes(kind::LSTAT, path).await?))
    }

    async fn open(&self, file: &RemoteFile, range: Range<u64>) -> Result<Incoming> {
        Ok(Incoming { pieces: self.open_file(&file.path, OPEN_READ).await?.read(range), sha256: None })
    }

    async fn remove(&self, path: &str) -> Result<()> {
        self.change(SftpRequest::new(kind::REMOVE, self.full(path)), path).await
    }

    fn is_closed(&self) -> bool {
        self.channel.is_closed()
    }
}

#[async_trait]
impl FileTree for SftpClient {
    async fn make_folder(&self, path: &str) -> Result<()> {
        if self.exists(path).await? {
            return Ok(());
        }
        let made = self.change(SftpRequest::new(kind::MKDIR, self.full(path)).u32(NO_ATTRIBUTES), path).await;
        // Another delivery may have been faster.
        if made.is_err() && self.exists(path).await? { Ok(()) } else { made }
    }

    async fn write(&self, path: &str, mode: WriteMode, _: u64, pieces: Pieces) -> Result<()> {
        let (flags, offset) = match mode {
            WriteMode::Create => (OPEN_CREATE | OPEN_EXCLUSIVE, 0),
            WriteMode::Replace => (OPEN_CREATE | OPEN_TRUNCATE, 0),
            WriteMode::ResumeAt(offset) => (0, offset),
        };
        self.open_file(path, OPEN_WRITE | flags).await?.write(offset, pieces).await.map_err(SiteError::after_opening)
    }

    async fn rename(&self, from: &str, to: &str, replaces: bool) -> Result<()> {
        if replaces && self.channel.offers(POSIX_RENAME) {
            let request = SftpRequest::new(kind::EXTENDED, POSIX_RENAME).string(self.full(from)).string(self.full(to));
            return self.change(request, to).await;
        }
        let rename = || self.change(SftpRequest::new(kind::RENAME, self.full(from)).string(self.full(to)), to);
        match rename().await {
            // Version 3 has no status for a name that is taken, and no way to replace in one step.
            Err(SiteError::Failed(_)) if self.exists(to).await? => {
                if !self.exists(from).await? {
                    return Err(SiteError::Missing(from.into()));
                }
                if !replaces {
                    return Err(SiteError::Exists(to.into()));
                }
                found(self.remove(to).await)?;
                rename().await
            }
            renamed => renamed,
        }
    }
}
