//! Examining, moving and removing files.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures::future::join_all;
use tokio::sync::Mutex;

use crate::address::SiteAddress;
use crate::error::{Result, SiteError, found};
use crate::exclusive::ExclusiveConnections;
use crate::kinds::{SiteConcurrency, SiteKind};
use crate::listing::ListedNames;
use crate::names::check_path;
use crate::pool::{ConnectionPool, Slot};
use crate::protocol::{FileTree, SiteLink};
use crate::site::{CONNECTIONS_DEFAULT, SiteContext, connections_limit};
use crate::transfer_options::TransferOptions;
use crate::upload::KnownFolders;

/// The default of `files_in_flight`, unless the site's kind has its own.
pub(crate) const FILES_DEFAULT: usize = 4;
/// Enough time for the log to grant further slots.
const GRANT_WAIT: Duration = Duration::from_millis(250);

/// A regular file on a site.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteFile {
    pub path: String,
    /// The length that the server reports, or 0 if it reports none.
    pub length: u64,
    pub modified_ms: Option<u64>,
    /// A string that changes when the file does, as far as the server reveals changes.
    pub version: String,
}

impl RemoteFile {
    /// The version of a data set that z/OS has moved to its archive. Nothing can write it there, and reading it brings it back.
    pub(crate) const MIGRATED: &str = "migrated";

    pub(crate) fn has_version_of(&self, earlier: &Self) -> bool {
        self.version == earlier.version || earlier.version == Self::MIGRATED
    }
}

/// Whether a file exists, according to the server.
#[derive(Debug)]
pub(crate) enum FileExistence {
    File(RemoteFile),
    Absent,
    /// The server withholds the information.
    Hidden,
}

/// One step's use of a connection, which is re-established when lost. Clones and open reads share the connection and its slot; both return
/// to the pool with the last of them.
#[derive(Clone)]
pub struct Session {
    pub(crate) site: Arc<SiteContext>,
    pub(crate) address: Arc<SiteAddress>,
    pool: Arc<ConnectionPool>,
    held: HeldConnections,
    is_reused: bool,
    /// HTTP: the slots for further files in flight.
    further_slots: Arc<parking_lot::Mutex<Vec<Slot>>>,
    /// Some servers report every file as missing, so such a report is trusted only after `stat` has found at least one file. A later
    /// step may work in a folder with other permissions, so the pool does not keep this knowledge.
    has_seen_a_file: Arc<AtomicBool>,
    pub(crate) folders: Arc<KnownFolders>,
    /// Files in flight take turns to list their folder again, because each listing may be large.
    pub(crate) relisting: Arc<Mutex<Option<ListedNames>>>,
    pub(crate) download_options: Arc<TransferOptions>,
    /// Ends with a slash. See [`Self::refusing_links`].
    pub(crate) partner_home: Option<Arc<str>>,
    /// See [`Self::on_behalf_of`].
    pub(crate) old_user: Arc<crate::OldUser>,
}

#[derive(Clone)]
enum HeldConnections {
    /// All files in flight use one client.
    Shared(Arc<Mutex<HeldSlot>>),
    Exclusive(Arc<ExclusiveConnections>),
}

struct HeldSlot {
    slot: Slot,
    /// The last failure to re-establish the connection, and its time.
    failed_login: Option<(SiteError, Instant)>,
}

impl Session {
    pub(crate) fn new(site: Arc<SiteContext>, address: Arc<SiteAddress>, slot: Slot, is_reused: bool) -> Self {
        let pool = Arc::clone(&slot.pool);
        let held = if matches!(address.kind.concurrency, SiteConcurrency::ClientForEachFile) {
            HeldConnections::Exclusive(Arc::new(ExclusiveConnections::new(site.clone(), address.clone(), slot)))
        } else {
            HeldConnections::Shared(Arc::new(Mutex::new(HeldSlot { slot, failed_login: None })))
        };
        Self {
            site,
            address,
            pool,
            held,
            is_reused,
            further_slots: Arc::default(),
            has_seen_a_file: Arc::default(),
            folders: Arc::default(),
            relisting: Arc::default(),
            download_options: Arc::default(),
            partner_home: None,
            old_user: Arc::default(),
        }
    }

    /// Applies the options to each download of this session.
    pub fn downloading_with(self, options: TransferOptions) -> Result<Self> {
        self.check_options(&options)?;
        Ok(Self { download_options: Arc::new(options), ..self })
    }

    pub(crate) fn kind(&self) -> &'static SiteKind {
        self.address.kind
    }

    /// Whether files are written under their final name. A generation gets its number when it is created, so data sets always are.
    pub(crate) fn writes_in_place(&self) -> bool {
        self.settings().skip_temporary_name || self.settings().data_sets
    }

    /// Whether the session began with the login of an earlier step.
    pub fn is_reused(&self) -> bool {
        self.is_reused
    }

    /// Whether a file must wait until all earlier files of its step have been transferred.
    pub fn is_in_order(&self) -> bool {
        self.site.config.settings.in_order
    }

    /// How many files a step may work on at the same time. With 1, the step must also keep the order of its files.
    pub fn files_in_flight(&self) -> usize {
        match (self.address.kind.concurrency, &self.held) {
            (SiteConcurrency::OneConnection { files, .. }, _) => self.allowed_files(files),
            (_, HeldConnections::Shared(_)) => 1 + self.further_slots.lock().len(),
            (_, HeldConnections::Exclusive(connections)) => connections.count(),
        }
    }

    /// Like [`Self::files_in_flight`], for a step that sends.
    pub(crate) fn uploads_in_flight(&self) -> usize {
        match self.address.kind.concurrency {
            SiteConcurrency::OneConnection { uploads, .. } => self.allowed_files(uploads),
            _ => self.files_in_flight(),
        }
    }

    fn allowed_files(&self, default: usize) -> usize {
        let settings = &self.site.config.settings;
        if settings.in_order { 1 } else { settings.files_in_flight.map_or(default, |files| files as usize) }
    }

    /// Raises [`Self::files_in_flight`] for a step with this many files. Over FTPS and HTTP each file needs its own connection, so the
    /// session takes further slots if they are free. It leaves one slot of the site to other steps.
    pub async fn reserve_connections(&self, files: usize) {
        if matches!(self.address.kind.concurrency, SiteConcurrency::OneConnection { .. }) {
            return;
        }
        let limit = connections_limit(self.settings());
        let wanted =
            files.min(self.allowed_files(FILES_DEFAULT)).min(limit.unwrap_or(CONNECTIONS_DEFAULT) as usize - 1);
        let wait = if limit.is_some() { GRANT_WAIT } else { Duration::ZERO };
        let pool = &self.pool;
        let slots = join_all((self.files_in_flight()..wanted).map(|_| tokio::time::timeout(wait, pool.slot()))).await;
        let slots: Vec<Slot> = slots.into_iter().flatten().collect();
        match &self.held {
            HeldConnections::Shared(_) => self.further_slots.lock().extend(slots),
            HeldConnections::Exclusive(connections) => connections.add(slots).await,
        }
    }

    pub(crate) async fn link(&self) -> Result<SiteLink> {
        let asked_at = Instant::now();
        let mut held = match &self.held {
            HeldConnections::Shared(held) => held.lock().await,
            HeldConnections::Exclusive(connections) => return Ok(SiteLink::Tree(connections.clone())),
        };
        if let Some(open) = held.slot.connection.as_ref().filter(|open| !open.link.protocol().is_closed()) {
            return Ok(open.link.clone());
        }
        // The files in flight share one login and its failure. Otherwise each would add a rejected password, or wait for its own timeout.
        if let Some((error, failed_at)) = &held.failed_login
            && (*failed_at >= asked_at || matches!(error, SiteError::LoginRejected(_)))
        {
            return Err(error.clone());
        }
        let link = held.slot.log_in(&self.site, &self.address).await.map(|open| open.link.clone());
        held.failed_login = link.as_ref().err().map(|error| (error.clone(), Instant::now()));
        link
    }

    /// Fails if the server does not accept the login. Over HTTP, this requires a request.
    pub async fn check_login(&self) -> Result<()> {
        if !self.address.kind.probes_login {
            return Ok(());
        }
        match self.link().await?.protocol().probe().await {
            Err(error) if error.concerns_site() => Err(error),
            _ => Ok(()),
        }
    }

    /// Checks the base folder without changing anything, as the test of a site does.
    pub async fn probe(&self) -> Result<()> {
        self.link().await?.protocol().probe().await.map(drop)
    }

    pub(crate) async fn look(&self, path: &str) -> Result<FileExistence> {
        self.existence(self.stat(path).await).await
    }

    /// Like [`Self::look`], for callers that do no harm if `Absent` is wrong.
    pub(crate) async fn glance(&self, path: &str) -> Result<FileExistence> {
        check_path(path)?;
        let answer = async { Ok(found(self.link().await?.protocol().glance(path).await)?.flatten()) };
        self.existence(answer.await).await
    }

    async fn existence(&self, answer: Result<Option<RemoteFile>>) -> Result<FileExistence> {
        match answer {
            Ok(Some(mut file)) => {
                self.has_seen_a_file.store(true, Ordering::Relaxed);
                self.drop_ignored_time(&mut file);
                Ok(FileExistence::File(file))
            }
            Ok(None) => Ok(FileExistence::Absent),
            Err(SiteError::Refused(_)) if self.link().await.is_ok() => Ok(FileExistence::Hidden),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn has_seen_a_file(&self) -> bool {
        self.has_seen_a_file.load(Ordering::Relaxed)
    }

    pub(crate) fn drop_ignored_time(&self, file: &mut RemoteFile) {
        if self.site.config.settings.ignore_times && !self.address.kind.needs_versions {
            file.modified_ms = None;
            file.version = format!("{}-0", file.length);
        }
    }

    /// Moves a file, creating the target folders. Never replaces a file.
    pub async fn move_file(&self, from: &str, to: &str) -> Result<()> {
        check_path(from).and(check_path(to))?;
        self.check_links(from).await?;
        self.check_links(to).await?;
        if self.is_taken(to).await? {
            return Err(SiteError::Exists(to.into()));
        }
        match self.link().await? {
            SiteLink::Bucket(bucket) => bucket.move_file(from, to).await,
            SiteLink::Tree(tree) => {
                make_folders(&*tree, to).await?;
                tree.move_current(from, to).await
            }
        }
    }

    /// Returns `None` unless the path is a regular file.
    pub async fn stat(&self, path: &str) -> Result<Option<RemoteFile>> {
        check_path(path)?;
        Ok(found(self.link().await?.protocol().stat(path).await)?.flatten())
    }

    /// Removes a file, never a folder. A missing file is not an error.
    pub async fn remove(&self, path: &str) -> Result<()> {
        check_path(path)?;
        self.check_links(path).await?;
        found(self.link().await?.protocol().remove(path).await).map(drop)
    }
}

/// Creates the parent folders of a path.
pub(crate) async fn make_folders(tree: &dyn FileTree, path: &str) -> Result<()> {
    for (end, _) in path.match_indices('/') {
        tree.make_folder(&path[..end]).await?;
    }
    Ok(())
}
