//! Namespace changes, which transfer no file contents. Each successful change is recorded as partner activity.

use std::time::Duration;

use flotilla_model::{
    ActivityKind, ChangeProperties, Command, CopyEntry, FilePath, Lock, LockEntry, LockToken, MakeFolder, MoveEntry,
    NotRouted, Outcome, Rejection, RemoveFile, RemoveFolder, RenameBasis, Sha256, contents, gate,
};
use tokio::time::{Instant, sleep};

use crate::authority::{Operation, Permit};
use crate::codes;
use crate::commit::{CommitError, Repeat};
use crate::partners::now_ms;
use crate::problem::Problem;

/// How long a copy waits for the repair of its original. SFTP clients wait at least 15 s for a response.
const REPAIR_PATIENCE: Duration = Duration::from_secs(8);
const REPAIR_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Each node records its downloads once a second.
const DOWNLOAD_RECORD_PATIENCE: Duration = Duration::from_secs(2);
const DOWNLOAD_RECORD_CHECK_INTERVAL: Duration = Duration::from_millis(50);

impl Permit {
    pub async fn make_folder(&self) -> Result<(), Problem> {
        let Operation::MakeFolder(path) = self.operation() else { return Err(self.misused("make a folder")) };
        let command =
            Command::Files(MakeFolder { account: self.account().clone(), path: path.clone(), now_ms: now_ms() });
        self.propose(command, Repeat::Never).await?;
        self.record(ActivityKind::MakeFolder, None);
        Ok(())
    }

    /// With `expected`, only a file with these contents is removed.
    pub async fn remove_file(&self, expected: Option<Sha256>) -> Result<(), Problem> {
        let Operation::Remove(path) = self.operation() else { return Err(self.misused("remove a file")) };
        self.wait_for_download_records(path, None).await;
        let command = Command::Files(RemoveFile { account: self.account().clone(), path: path.clone(), expected });
        self.propose(command, Repeat::Never).await?;
        self.record(ActivityKind::Delete, None);
        Ok(())
    }

    pub async fn remove_folder(&self, with_contents: bool) -> Result<(), Problem> {
        let (Operation::Remove(path), Some(_)) = (self.operation(), self.entry()?.folder()) else {
            return Err(self.misused("remove a folder"));
        };
        self.wait_for_download_records(path, None).await;
        let account = self.account().clone();
        let path = path.clone();
        self.propose(Command::Files(RemoveFolder { account, path, with_contents, now_ms: now_ms() }), Repeat::Never)
            .await?;
        self.record(ActivityKind::Delete, None);
        Ok(())
    }

    /// Performs a move or copy. Returns whether it replaced an entry.
    pub async fn place(&self) -> Result<bool, Problem> {
        self.place_expecting(None, None).await
    }

    /// Like [`Self::place`], only for a file with these contents. The log cannot check them until an upgrade has finished.
    pub async fn place_matching(&self, sha256: Sha256) -> Result<bool, Problem> {
        let is_supported = self.state().formats().has(flotilla_model::Feature::DeliveryGate);
        self.place_expecting(None, is_supported.then_some(sha256)).await
    }

    /// With [`MoveEntry::expected`], a move also fails its precondition if the permit's state is outdated.
    pub(crate) async fn place_expecting(
        &self,
        expected: Option<RenameBasis>,
        source_sha256: Option<Sha256>,
    ) -> Result<bool, Problem> {
        let (Operation::Move { from, to, replaces } | Operation::Copy { from, to, replaces, .. }) = self.operation()
        else {
            return Err(self.misused("move or copy"));
        };
        self.entry()?;
        let account = self.account().clone();
        let replaces = self.limit(to, *replaces);
        let target = to;
        let now_ms = now_ms();
        let from = from.clone();
        let to = to.clone();
        let (kind, command) = match *self.operation() {
            Operation::Copy { is_shallow, .. } => {
                self.wait_for_copies(from.as_str(), is_shallow).await?;
                (
                    ActivityKind::Copy,
                    Command::Files(CopyEntry(CopyEntry {
                        account,
                        from,
                        to,
                        replaces,
                        is_shallow,
                        now_ms,
                        source_sha256,
                    })),
                )
            }
            _ => {
                self.wait_for_download_records(&from, Some(&to)).await;
                let rename = MoveEntry { account, from, to, replaces, now_ms, expected, source_sha256 };
                (ActivityKind::Rename, Command::Files(MoveEntry(rename)))
            }
        };
        let committed = self.propose(command, Repeat::Never).await.map_err(|error| match error {
            CommitError::Rejected { rejection: Rejection::ConditionFailed, .. } if source_sha256.is_some() => {
                let detail = format!("the file has changed, or the name /{target} already exists");
                Problem::new(&codes::PRECONDITION_FAILED, detail)
            }
            CommitError::Rejected { rejection: Rejection::ConditionFailed, .. } => {
                Problem::new(&codes::PRECONDITION_FAILED, format!("the name /{target} already exists"))
            }
            // The rename was the last step of an upload, so it is recorded like a refused one.
            CommitError::Rejected {
                rejection:
                    rejection @ (Rejection::Routes(NotRouted { .. })
                    | Rejection::Files(flotilla_model::NameNotAccepted { .. })),
                ..
            } => {
                let caller = self.caller();
                caller.partners.activity.upload_failed(
                    caller,
                    target.as_str(),
                    &Problem::new(&codes::NOT_ROUTED, &rejection),
                );
                rejection.into()
            }
            error => error.into(),
        })?;
        self.record(kind, Some(target.as_str()));
        Ok(matches!(committed.outcome, Outcome::Placed { replaced: true } | Outcome::FileStored { replaced: true, .. }))
    }

    /// A copy shares the contents of its original, so it is acknowledged only when those are on as many nodes as an upload would be.
    async fn wait_for_copies(&self, original: &str, is_shallow: bool) -> Result<(), Problem> {
        let lacks_copies = || {
            let state = self.caller().partners.state();
            let entry = state.entry(self.account(), original).filter(|entry| !is_shallow || entry.file().is_some());
            entry.is_some_and(|entry| contents::lacks_copies(&state, entry))
        };
        let deadline = Instant::now() + REPAIR_PATIENCE;
        while lacks_copies() {
            if Instant::now() >= deadline {
                let detail =
                    format!("/{original} is not yet stored on as many nodes, or in as many zones, as required");
                return Err(Problem::new(&codes::TOO_FEW_NODES, detail).retryable());
            }
            sleep(REPAIR_CHECK_INTERVAL).await;
        }
        Ok(())
    }

    /// Downloads are recorded late, and possibly by another node. Their records decide whether a member's file counts as delivered.
    async fn wait_for_download_records(&self, path: &FilePath, to: Option<&FilePath>) {
        let partners = &self.caller().partners;
        let is_undecided = || gate::depends_on_download(&partners.state(), self.account(), path, to);
        if !is_undecided() {
            return;
        }
        let deadline = Instant::now() + DOWNLOAD_RECORD_PATIENCE;
        partners.activity.write_now();
        while is_undecided() && Instant::now() < deadline {
            sleep(DOWNLOAD_RECORD_CHECK_INTERVAL).await;
        }
    }

    /// Sets the client-supplied modification time and properties. A property without a value is removed.
    pub async fn annotate(
        &self,
        client_modified_ms: Option<u64>,
        properties: Vec<(String, Option<String>)>,
    ) -> Result<(), Problem> {
        let Operation::Annotate(path) = self.operation() else { return Err(self.misused("set properties")) };
        let account = self.account().clone();
        let path = path.clone();
        let change = ChangeProperties { account, path, client_modified_ms, properties, now_ms: now_ms() };
        self.propose(Command::Files(ChangeProperties(change)), Repeat::Harmless).await?;
        Ok(())
    }

    /// Sets or renews a lock.
    pub async fn lock(&self, token: LockToken, lock: Lock) -> Result<(), Problem> {
        if !matches!(self.operation(), Operation::Lock { path, .. } if *path == lock.path) {
            return Err(self.misused("lock"));
        }
        let command = Command::Files(LockEntry { account: self.account().clone(), token, lock, now_ms: now_ms() });
        self.propose(command, Repeat::Harmless).await?;
        Ok(())
    }

    pub(crate) fn record(&self, kind: ActivityKind, target: Option<&str>) {
        let caller = self.caller();
        caller.partners.activity.changed(caller, kind, self.path(), target);
    }
}
