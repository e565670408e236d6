//! Folders on the node. Each name below the root is opened relative to its parent, and symbolic links are never followed.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use flotilla_supervised_tasks::WorkPermit;
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use rustix::fs::{self, AtFlags, Dir, FileType, Mode, OFlags, RenameFlags, Stat};
use rustix::io::Errno;

use crate::RemoteFile;
use crate::access::{Untested, WRITING_UNTESTED};
use crate::error::{Result, SiteError};
use crate::names::{from_bytes, split, to_bytes};
use crate::protocol::{FileTree, FolderEntries, Incoming, SiteProtocol, WriteMode, check_count};
use crate::site::SiteContext;
use crate::throttle::{PIECE_BYTES_MAX, Pieces, within};

const FOLDER_FLAGS: OFlags = OFlags::DIRECTORY.union(OFlags::CLOEXEC);
/// The number of bytes between two syncs, chosen so that no sync exceeds the timeout.
const SYNC_BYTES: u64 = 64 * 1024 * 1024;

pub(crate) struct NodeFolder {
    base: Arc<OwnedFd>,
    timeout: Duration,
}

impl NodeFolder {
    pub(crate) async fn new(site: &SiteContext, path: &Path) -> Result<Self> {
        let mut roots = site.config.local_roots.iter().filter(|root| root.is_absolute());
        let Some((root, below)) = roots.find_map(|root| Some((root.clone(), path.strip_prefix(root).ok()?.to_owned())))
        else {
            return Err(SiteError::Refused(format!(
                "{path:?} is outside the folders that this node allows for sites; set `node.sites_dir` in the node file"
            )));
        };
        let open = move || descend(&fs::open(root, FOLDER_FLAGS, Mode::empty())?, &below);
        let base = blocking(site.timeout, &path.to_string_lossy(), open).await?;
        Ok(Self { base: Arc::new(base), timeout: site.timeout })
    }

    /// Runs `work` with the path's open parent folder and its last component.
    async fn at<T: Send + 'static>(
        &self,
        path: &str,
        work: impl FnOnce(&OwnedFd, &Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T> {
        let base = self.base.clone();
        let owned = path.to_owned();
        let permit = WorkPermit::current();
        blocking(self.timeout, path, move || {
            let (folder, name) = split(&owned);
            let parent = descend(&base, &on_disk(folder))?;
            let name = on_disk(name);
            // The way to the folder may have taken long, as on a network share that was unreachable.
            permit.check()?;
            work(&parent, &name)
        })
        .await
    }

    async fn open_file(&self, path: &str, flags: OFlags) -> Result<Arc<File>> {
        // Without NONBLOCK, opening a named pipe would block.
        let flags = flags | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        self.at(path, move |parent, name| {
            let file = File::from(fs::openat(parent, name, flags, Mode::from_raw_mode(0o666))?);
            if file.metadata()?.is_file() { Ok(Arc::new(file)) } else { Err(io::Error::other("not a regular file")) }
        })
        .await
    }

    async fn fill(&self, path: &str, file: Arc<File>, mut offset: u64, mut pieces: Pieces) -> Result<()> {
        while let Some(piece) = pieces.try_next().await? {
            let file = file.clone();
            let end = offset + piece.len() as u64;
            blocking(self.timeout, path, move || {
                file.write_all_at(&piece, offset)?;
                if end / SYNC_BYTES > offset / SYNC_BYTES { file.sync_data() } else { Ok(()) }
            })
            .await?;
            offset = end;
        }
        self.at(path, move |parent, _| file.sync_all().and_then(|()| Ok(fs::fsync(parent)?))).await
    }
}

fn on_disk(path: &str) -> PathBuf {
    OsString::from_vec(to_bytes(path)).into()
}

fn descend(start: &OwnedFd, path: &Path) -> io::Result<OwnedFd> {
    path.iter().try_fold(start.try_clone()?, |parent, name| {
        Ok(fs::openat(parent, name, FOLDER_FLAGS | OFlags::NOFOLLOW, Mode::empty())?)
    })
}

async fn blocking<T: Send + 'static>(
    limit: Duration,
    path: &str,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T> {
    let permit = WorkPermit::current();
    let joined = within(limit, tokio::task::spawn_blocking(move || permit.check().and_then(|()| work()))).await?;
    joined.map_err(|error| SiteError::Interrupted(error.to_string()))?.map_err(|error| explain(path, &error))
}

fn explain(path: &str, error: &io::Error) -> SiteError {
    match error.kind() {
        ErrorKind::NotFound => SiteError::Missing(path.into()),
        ErrorKind::AlreadyExists => SiteError::Exists(path.into()),
        _ if matches!(Errno::from_io_error(error), Some(Errno::LOOP | Errno::NOTDIR)) => {
            SiteError::Refused(format!("{path:?} passes through a symbolic link or a file; use real folders"))
        }
        ErrorKind::PermissionDenied | ErrorKind::IsADirectory | ErrorKind::InvalidFilename => {
            SiteError::Refused(format!("the node cannot use {path:?}: {error}"))
        }
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => SiteError::Failed(format!("{path:?}: {error}")),
        _ => SiteError::Interrupted(format!("{path:?}: {error}")),
    }
}

fn ownership(folder: &OwnedFd, name: &str, stat: &Stat) -> crate::FileOwnership {
    // No call reads an attribute relative to an open folder.
    let path = Path::new("/proc/self/fd").join(folder.as_raw_fd().to_string()).join(on_disk(name));
    crate::FileOwnership::new(stat.st_uid, stat.st_gid, stat.st_mode).with_acl_of(&path)
}

fn describe(path: &str, stat: &Stat) -> Option<RemoteFile> {
    FileType::from_raw_mode(stat.st_mode).is_file().then(|| RemoteFile {
        path: path.into(),
        length: stat.st_size as u64,
        modified_ms: u64::try_from(i128::from(stat.st_mtime) * 1000 + i128::from(stat.st_mtime_nsec) / 1_000_000).ok(),
        version: format!("{}-{}.{:09}", stat.st_size, stat.st_mtime, stat.st_mtime_nsec),
    })
}

impl SiteProtocol for NodeFolder {
    fn probe(&self) -> BoxFuture<'_, Result<String>> {
        Box::pin(async move {
            let may_write =
                |base: &OwnedFd, _: &Path| Ok(fs::accessat(base, ".", fs::Access::WRITE_OK, AtFlags::empty()).is_ok());
            let rights = if self.at("", may_write).await? { "read and write" } else { "only read" };
            Ok(format!("the folder exists, and the node can {rights} it"))
        })
    }

    fn check_sending<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Untested>> {
        Box::pin(async move {
            let may_write = self.at(folder, |parent, name| {
                Ok(fs::accessat(descend(parent, name)?, ".", fs::Access::WRITE_OK, AtFlags::empty()).is_ok())
            });
            if crate::error::found(may_write.await)? == Some(false) {
                return Err(SiteError::Refused("the node may not write to the folder; check its permissions".into()));
            }
            Ok(Some(WRITING_UNTESTED))
        })
    }

    fn entries<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<FolderEntries>> {
        Box::pin(async move {
            self.at(folder, |parent, name| {
                let folder = descend(parent, name)?;
                let mut entries = FolderEntries::default();
                entries.ownerships.insert(".".to_owned(), ownership(&folder, ".", &fs::fstat(&folder)?));
                for (count, entry) in Dir::read_from(&folder)?.enumerate() {
                    if let Err(error) = check_count(count) {
                        return Ok(Err(error));
                    }
                    let entry = entry?;
                    let name = from_bytes(entry.file_name().to_bytes());
                    let why = match fs::statat(&folder, entry.file_name(), AtFlags::SYMLINK_NOFOLLOW) {
                        Err(Errno::NOENT) => continue,
                        Err(error) => format!("the node cannot examine it: {error}"),
                        Ok(stat) if FileType::from_raw_mode(stat.st_mode).is_dir() => {
                            entries.ownerships.insert(name.clone(), ownership(&folder, &name, &stat));
                            entries.folders.push(name);
                            continue;
                        }
                        Ok(stat) => match describe(&name, &stat) {
                            Some(file) => {
                                let mut owned = ownership(&folder, &name, &stat);
                                owned.is_hard_link = stat.st_nlink > 1;
                                entries.ownerships.insert(name, owned);
                                entries.files.push(file);
                                continue;
                            }
                            None => "it is a link or another special file, which a node does not follow".to_owned(),
                        },
                    };
                    entries.unusable.push((name, false, why));
                }
                Ok(Ok(entries))
            })
            .await?
        })
    }

    fn stat<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Option<RemoteFile>>> {
        Box::pin(async move {
            let stat = self.at(path, |parent, name| Ok(fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW)?)).await?;
            Ok(describe(path, &stat))
        })
    }

    fn open<'a>(&'a self, file: &'a RemoteFile, range: Range<u64>) -> BoxFuture<'a, Result<Incoming>> {
        Box::pin(async move {
            let limit = self.timeout;
            let end = range.end;
            let last_version = Arc::new(OnceLock::new());
            let start = (self.open_file(&file.path, OFlags::RDONLY).await?, file.path.clone(), range.start);
            let noted = Arc::clone(&last_version);
            let pieces = stream::try_unfold(start, move |(file, path, offset)| {
                let reader = file.clone();
                let noted = noted.clone();
                let read = move || {
                    let mut buffer = vec![0; (end - offset).min(PIECE_BYTES_MAX) as usize];
                    let count = reader.read_at(&mut buffer, offset)?;
                    if count == 0
                        && let Some(now) = describe("", &fs::fstat(&*reader)?)
                    {
                        noted.get_or_init(|| now.version);
                    }
                    Ok(Bytes::from(buffer).slice(..count))
                };
                async move {
                    let piece = blocking(limit, &path, read).await?;
                    let next = offset + piece.len() as u64;
                    Ok((next > offset).then_some((piece, (file, path, next))))
                }
            });
            Ok(Incoming { last_version, ..Incoming::new(pieces.boxed(), None) })
        })
    }

    fn open_to_end<'a>(&'a self, file: &'a RemoteFile, offset: u64) -> BoxFuture<'a, Result<Incoming>> {
        Box::pin(async move { self.open(file, offset..u64::MAX).await })
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.at(path, |parent, name| {
                Ok(fs::unlinkat(parent, name, AtFlags::empty()).and_then(|()| fs::fsync(parent))?)
            })
            .await
        })
    }
}

impl FileTree for NodeFolder {
    fn make_folder<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.at(path, |parent, name| match fs::mkdirat(parent, name, Mode::from_raw_mode(0o777)) {
                Err(Errno::EXIST) => Ok(()),
                made => Ok(made.and_then(|()| fs::fsync(parent))?),
            })
            .await
        })
    }

    fn write<'a>(&'a self, path: &'a str, mode: WriteMode, _: u64, pieces: Pieces) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let (flags, offset) = match mode {
                WriteMode::Create => (OFlags::CREATE | OFlags::EXCL, 0),
                WriteMode::Replace => (OFlags::CREATE | OFlags::TRUNC, 0),
                WriteMode::ResumeAt(offset) => (OFlags::empty(), offset),
            };
            let file = self.open_file(path, flags | OFlags::WRONLY).await?;
            self.fill(path, file, offset, pieces).await.map_err(SiteError::after_opening)
        })
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str, replaces: bool) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let base = self.base.clone();
            let folder = on_disk(split(from).0);
            let from = on_disk(split(from).1);
            let permit = WorkPermit::current();
            self.at(to, move |parent, to| {
                let flags = if replaces { RenameFlags::empty() } else { RenameFlags::NOREPLACE };
                let folder = descend(&base, &folder)?;
                permit.check()?;
                match fs::renameat_with(&folder, &from, parent, to, flags) {
                    // NFS does not support rename flags. The caller has just checked that the name is free.
                    Err(Errno::INVAL | Errno::NOSYS) => {
                        permit.check()?;
                        fs::renameat(&folder, &from, parent, to)?;
                    }
                    renamed => renamed?,
                }
                // The file is visible now, so a failure must not look like a refusal.
                fs::fsync(parent).map_err(io::Error::other)
            })
            .await
        })
    }
}
