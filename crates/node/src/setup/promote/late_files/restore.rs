//! Brings the late files back: compares the old cluster's state with the new cluster's, and sends the contents and the changes.
//!
//! The new cluster keeps working, so a change may be rejected because its rows have changed. The comparison is therefore repeated until it
//! finds nothing to do. The new cluster records each change that it makes, so an interrupted restore continues where it ended.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_api::{LateContents, LateFilesList, from_ms};
use flotilla_client::{Client, ClientError};
use flotilla_model::contents::{Holder, Reference, references};
use flotilla_model::{
    BlobId, LATE_CHANGES_MAX, LateChange, LateChanges, LateKey, LatePlan, LateVerdict, OldSiteState, Promotion, Sha256,
    State, TransferId, recovery,
};
use futures::{StreamExt, TryStreamExt, stream};
use tokio::sync::mpsc;

use super::contents::OldContents;
use super::receivers::{are_mixed, are_originals, note_receiver};
use super::{OldFolders, PromoteError, RestoreResult, RestoredItem, RestoredLateFiles};
use crate::data_dir::DataDir;
use crate::setup::promote::blocking;
use crate::succession::Continuation;

/// Two comparisons make the changes, and a third confirms them. The others are for rows that change meanwhile.
const ROUNDS_MAX: usize = 10;
/// The pause after a round without progress, and before a request is repeated.
const PAUSE: Duration = Duration::from_secs(1);
/// The attempts at one request. They outlast an election.
const ATTEMPTS_MAX: usize = 10;
const UPLOADS_MAX: usize = 8;
const TOO_MANY_NAMES: &str = "it has too many files for one approval: export them, or restore it without four eyes";

#[derive(Debug, thiserror::Error)]
pub enum LateRestoreError {
    #[error(transparent)]
    OldSite(Box<PromoteError>),
    #[error(transparent)]
    NotBegun(ClientError),
    #[error(
        "nothing was restored: not every original folder can record this restore, so a promoted reserve could deliver the files again; \
         use writable originals, or delete the original of each copy and create the empty file raft/moved in the copy"
    )]
    NoOriginal,
    #[error(
        "nothing was restored: the folders mix originals and copies, and a copy may lack the note of an earlier restore; \
         use only originals, or copy each folder again, delete its original and create the empty file raft/moved in the copy"
    )]
    MixedFolders,
    #[error("the restore was interrupted; repeat the command to continue it")]
    Interrupted(#[from] ClientError),
}

impl From<PromoteError> for LateRestoreError {
    fn from(error: PromoteError) -> Self {
        Self::OldSite(Box::new(error))
    }
}

/// Restores the changes in the old cluster's `folders` at the cluster that `client` reaches. With `keeps_both`, a file whose name is taken there
/// gets a number.
pub async fn restore_late_files(
    folders: Vec<PathBuf>,
    client: &Client,
    keeps_both: bool,
) -> Result<RestoredLateFiles, LateRestoreError> {
    let (folders, contents) = blocking(move |_| open(&folders)).await?;
    let lineage = recovery::lineage(&folders.state);
    let cluster_id = format!("{lineage:032x}");
    let begun = client.begin_late_files(&cluster_id, keeps_both, &[], &contents.secrets).await;
    let permission = begun.map_err(LateRestoreError::NotBegun)?.permission;
    let mut restore = Restore {
        client,
        permission,
        cluster_id,
        contents,
        approved: None,
        unreadable: BTreeMap::new(),
        made: BTreeSet::new(),
        refused: BTreeMap::new(),
    };
    let mut new = restore.new_state().await?;
    // The node's own log may be that of an old cluster too, and must not be passed over.
    if !folders.homes.is_empty() && folders.state.cluster().id != new.cluster().id {
        return Err(PromoteError::SeveralLogs { folder: folders.newest.root().to_owned() }.into());
    }
    let parting = recovery::Parting::of(&new, lineage).map_err(PromoteError::failed)?;
    let may_hide_deliveries = parting.may_hide_deliveries();
    // After copied disks, the reserves still follow this cluster.
    let is_other_cluster = folders.state.cluster().id != new.cluster().id;
    let may_have_rival = is_other_cluster && parting.may_have_rival(&folders.state);
    if may_have_rival && !inspect(&folders, are_originals).await? {
        return Err(LateRestoreError::NoOriginal);
    }
    if is_other_cluster && !may_hide_deliveries && folders.unread_nodes == 0 && inspect(&folders, are_mixed).await? {
        return Err(LateRestoreError::MixedFolders);
    }
    let recovery::Parting { promotion, has_later_gap, .. } = parting;
    let new_lineage = recovery::lineage(&new);
    let address = new.members.values().next().map(|member| member.mesh_address.clone()).unwrap_or_default();
    let continuation = Continuation { address, since_ms: promotion.promoted_ms };
    // An isolated copy delivers nothing, and a node that has set its log aside belongs to the new cluster.
    let replaces_nodes = !new.is_isolated() && folders.homes.is_empty();
    let (mut old, receivers) = blocking({
        let folders = Arc::clone(&folders);
        move |_| {
            let old = folders.old_site(promotion)?;
            if replaces_nodes {
                folders.dirs.iter().for_each(|dir| continuation.mark(dir));
            }
            Ok((old, note_receiver(&folders.dirs, lineage, new_lineage)?))
        }
    })
    .await?;
    if may_have_rival && receivers.unnoted_folders > 0 {
        return Err(LateRestoreError::NoOriginal);
    }
    let has_dropped_transfers = has_dropped(&new, recovery::last_skipped_transfer(&new), &old.promotion);
    old.is_complete &=
        !has_dropped_transfers && !may_hide_deliveries && !receivers.has_other && !receivers.has_only_copies;
    let (items, has_whole_memory) = restore.merge(&old, &mut new, keeps_both).await?;
    let is_only_doubt = recovery::guards_doubt(&new).is_some_and(|doubt| doubt.left_ms >= old.promotion.left_ms);
    let restored = RestoredLateFiles {
        folder: folders.newest.root().to_owned(),
        log_time: format!("{:.0}", from_ms(old.state.clock_ms())),
        reserve_time: format!("{:.0}", from_ms(old.promotion.left_ms)),
        unread_nodes: folders.unread_nodes,
        is_log_behind: old.is_behind(),
        has_dropped_transfers,
        lacks_late_transfers: has_dropped(&folders.state, old.promotion.last_transfer.0, &old.promotion)
            && has_gap(&old.state, old.promotion.last_transfer.0),
        has_later_recovery: has_later_gap,
        has_other_receiver: receivers.has_other,
        has_only_copies: receivers.has_only_copies,
        assumes_no_other_restore: old.is_complete,
        can_trust_guards: has_whole_memory && is_only_doubt,
        uncounted_downloads: uncounted_downloads(&old, &new),
        items,
        recovery: report_of(&old, &new, receivers.unnoted_folders),
    };
    Ok(restored.with_losses())
}

async fn inspect(folders: &Arc<OldFolders>, test: fn(&[DataDir]) -> bool) -> Result<bool, PromoteError> {
    let folders = Arc::clone(folders);
    blocking(move |_| Ok(test(&folders.dirs))).await
}

fn uncounted_downloads(old: &OldSiteState, new: &State) -> Vec<String> {
    let rows = old.uncounted_downloads(new).into_iter();
    rows.map(|row| format!("{}/{} at {:.0}", row.account, row.path, from_ms(row.at_ms))).collect()
}

fn report_of(old: &OldSiteState, new: &State, unnoted_folders: usize) -> recovery::RecoveryReport {
    let mut report = recovery::report_after_late_files(new, flotilla_clock::now_ms());
    old.report_unmerged(&mut report);
    old.report_withdrawals(new, &mut report);
    old.report_lone_deliveries(new, &mut report);
    report.add(
        recovery::Effect::Unprotected,
        "late-schedules",
        old.unverified_schedules(new),
        "resumed schedules that may have sent a file again whose row has left the old cluster's transfer log",
        "if they ran before the first restore of late files, ask their receivers",
    );
    report.add(
        recovery::Effect::Unprotected,
        "late-folders",
        unnoted_folders,
        "old folders in which this restore could not be noted, so that another cluster could deliver their files again",
        "make them writable and repeat the command, or restore them into no other cluster",
    );
    report
}

fn open(folders: &[PathBuf]) -> Result<(Arc<OldFolders>, Arc<OldContents>), PromoteError> {
    let folders = OldFolders::read(folders)?;
    let contents = OldContents::open(&folders)?;
    Ok((Arc::new(folders), Arc::new(contents)))
}

/// Whether the cluster's log lacks one of the ids above `after`.
fn has_gap(site: &State, after: u64) -> bool {
    let kept = site.transfers.range(TransferId(after + 1)..).count() as u64;
    kept < site.last_transfer().0.saturating_sub(after)
}

/// Whether the cluster's log has dropped transfers with an id above `after`.
fn has_dropped(site: &State, after: u64, promotion: &Promotion) -> bool {
    // The test of a route leaves a gap too. But the log drops its oldest finished transfers first.
    let mut inherited = site.transfers.range(..=promotion.last_transfer);
    has_gap(site, after) && !inherited.any(|(_, row)| row.ended_ms.is_some_and(|at_ms| at_ms < promotion.promoted_ms))
}

/// The files whose contents neither cluster can supply.
fn still_unavailable(new: &State, unreadable: &BTreeMap<BlobId, String>) -> Vec<RestoredItem> {
    let lacking = references(new).filter(|one| new.contents.lacks_contents(one.blob));
    let reason = |blob| unreadable.get(&blob).map_or("the old cluster no longer has its contents", String::as_str);
    once_each(lacking)
        .map(|one| RestoredItem::of_contents(&one, RestoreResult::NotRestored, reason(one.blob)))
        .collect()
}

/// Every name in a folder, and the first holder of other contents.
fn once_each(all: impl Iterator<Item = Reference>) -> impl Iterator<Item = Reference> {
    let mut seen = BTreeSet::new();
    all.filter(move |one| seen.insert(one.blob) || one.holder == Holder::Folder)
}

struct Refusal {
    reason: String,
    /// Another comparison may lead to a change that is accepted.
    is_temporary: bool,
}

struct Restore<'a> {
    client: &'a Client,
    permission: String,
    cluster_id: String,
    approved: Option<LateFilesList>,
    contents: Arc<OldContents>,
    /// The contents that the old folders cannot supply, each with the reason.
    unreadable: BTreeMap<BlobId, String>,
    made: BTreeSet<LateKey>,
    refused: BTreeMap<LateKey, Refusal>,
}

/// Every request of a restore is safe to repeat.
async fn repeated<T>(request: impl AsyncFn() -> Result<T, ClientError>) -> Result<T, ClientError> {
    for _ in 1..ATTEMPTS_MAX {
        match request().await {
            Err(error) if error.is_retryable() || matches!(error, ClientError::Unanswered { .. }) => {
                tokio::time::sleep(PAUSE).await;
            }
            answer => return answer,
        }
    }
    request().await
}

impl Restore<'_> {
    /// Returns the items, and whether the whole memory of the guards is back. `new` ends as the last state that was compared.
    async fn merge(
        &mut self,
        old: &OldSiteState,
        new: &mut State,
        keeps_both: bool,
    ) -> Result<(Vec<RestoredItem>, bool), LateRestoreError> {
        let mut items = BTreeMap::new();
        let mut supplied = Vec::new();
        let mut has_whole_memory = false;
        for round in 1..=ROUNDS_MAX {
            let plan = LatePlan::of(old, new, keeps_both).map_err(PromoteError::failed)?;
            has_whole_memory = plan.has_whole_memory;
            let supplies = round == 1 && !plan.unavailable.is_empty();
            if supplies {
                supplied = self.supply_unavailable(&plan.unavailable, old, new).await?;
            }
            let mut pending = self.pending(&plan);
            let is_last = (pending.is_empty() && !supplies) || round == ROUNDS_MAX;
            let made_before = self.made.len();
            if !is_last {
                if LateChange::needs_list(new) {
                    self.approve(&mut pending, keeps_both).await?;
                }
                self.make(pending, new).await?;
            }
            items.retain(|key, _| self.made.contains(key));
            for item in &plan.items {
                let refusal = self.refused.get(&item.key).map(|refusal| refusal.reason.as_str());
                let shown = RestoredItem::of(item, old, &*new, self.made.contains(&item.key), refusal);
                if shown.result.is_open()
                    || !matches!(item.key, LateKey::Start(_) | LateKey::Standing(_) | LateKey::LostPeriod)
                {
                    items.insert(item.key, shown);
                } else {
                    items.remove(&item.key);
                }
            }
            if is_last {
                break;
            }
            if self.made.len() == made_before && !supplies {
                tokio::time::sleep(PAUSE).await;
            }
            *new = self.new_state().await?;
        }
        let items = items.into_values().chain(supplied).chain(still_unavailable(new, &self.unreadable));
        Ok((items.collect(), has_whole_memory))
    }

    /// Keeps the changes that one request can list, and fails while that request waits.
    async fn approve(&mut self, changes: &mut Vec<&LateChange>, keeps_both: bool) -> Result<(), LateRestoreError> {
        let mut lines = BTreeSet::new();
        let mut bytes = 0;
        changes.retain(|change| {
            let own = change.for_approver();
            let own_bytes = LateFilesList::bytes_of(&own);
            if own_bytes > LateFilesList::BYTES_MAX {
                self.refused.insert(change.key, Refusal { reason: TOO_MANY_NAMES.to_owned(), is_temporary: false });
                return false;
            }
            bytes += own_bytes;
            let fits = bytes <= LateFilesList::BYTES_MAX;
            if fits {
                lines.extend(own);
            }
            fits
        });
        let is_approved =
            |line: &String| self.approved.as_ref().is_some_and(|one| one.list.binary_search(line).is_ok());
        if !lines.iter().all(is_approved) {
            let list: Vec<_> = lines.into_iter().collect();
            let begun = self.client.begin_late_files(&self.cluster_id, keeps_both, &list, &self.contents.secrets).await;
            self.approved =
                Some(LateFilesList { list, permission: begun.map_err(LateRestoreError::NotBegun)?.permission });
        }
        Ok(())
    }

    async fn new_state(&self) -> Result<State, LateRestoreError> {
        let mut reader = repeated(async || self.client.state_for_late_files(&self.permission).await).await?;
        let unread = |error| PromoteError::failed(format!("the new cluster's state cannot be read: {error}"));
        Ok(blocking(move |_| State::decode_snapshot(&mut reader).map_err(unread)).await?)
    }

    fn pending<'p>(&self, plan: &'p LatePlan) -> Vec<&'p LateChange> {
        let changes = plan.items.iter().filter_map(|item| match &item.verdict {
            LateVerdict::Pending(change) => Some(change),
            _ => None,
        });
        changes.filter(|change| self.refused.get(&change.key).is_none_or(|refusal| refusal.is_temporary)).collect()
    }

    /// Supplies the contents that the new cluster lists without a copy, and returns the files that have become available.
    async fn supply_unavailable(
        &mut self,
        unavailable: &[BlobId],
        old: &OldSiteState,
        new: &State,
    ) -> Result<Vec<RestoredItem>, ClientError> {
        let described =
            |id: &BlobId| old.state.contents.clear_digest(*id).map(|(length, sha256)| (*id, length, sha256));
        self.supply(unavailable.iter().filter_map(described).collect()).await?;
        let supplied: BTreeSet<_> = unavailable.iter().filter(|id| !self.unreadable.contains_key(id)).collect();
        let files = once_each(references(new).filter(|one| supplied.contains(&one.blob)));
        let item = |one| RestoredItem::of_contents(&one, RestoreResult::Restored, "its contents are available again");
        Ok(files.map(item).collect())
    }

    async fn make(&mut self, changes: Vec<&LateChange>, new: &State) -> Result<(), ClientError> {
        let mut supplied = BTreeSet::new();
        for batch in batches(changes) {
            let needed = batch.iter().flat_map(|change| change.contents());
            let needed = needed.filter(|(id, ..)| !new.contents.has_contents(*id) && supplied.insert(*id));
            self.supply(needed.collect()).await?;
            let mut sent = LateChanges(Vec::new());
            for change in batch {
                let is_needed = |id: &BlobId| !new.contents.has_contents(*id);
                match change
                    .contents()
                    .iter()
                    .filter(|(id, ..)| is_needed(id))
                    .find_map(|(id, ..)| self.unreadable.get(id))
                {
                    Some(reason) => {
                        drop(self.refused.insert(change.key, Refusal { reason: reason.clone(), is_temporary: false }))
                    }
                    None => sent.0.push(change.clone()),
                }
            }
            if sent.0.is_empty() {
                continue;
            }
            let send = async || {
                self.client.restore_late_files(&self.permission, &self.cluster_id, &sent, self.approved.as_ref()).await
            };
            let mut refused: BTreeMap<_, _> =
                repeated(send).await?.refused.into_iter().map(|one| (one.position, one)).collect();
            for (position, change) in (0..).zip(&sent.0) {
                match refused.remove(&position) {
                    Some(one) => drop(
                        self.refused.insert(change.key, Refusal { reason: one.detail, is_temporary: one.is_temporary }),
                    ),
                    None => self.made.extend([change.key]),
                }
            }
        }
        Ok(())
    }

    async fn supply(&mut self, contents: Vec<(BlobId, u64, Sha256)>) -> Result<(), ClientError> {
        let restore = &*self;
        let uploads = stream::iter(contents).map(|(id, length, sha256)| async move {
            Ok::<_, ClientError>((id, repeated(async || restore.upload(id, length, sha256).await).await?))
        });
        let results: Result<Vec<_>, ClientError> = uploads.buffer_unordered(UPLOADS_MAX).try_collect().await;
        self.unreadable.extend(results?.into_iter().filter_map(|(id, failure)| Some((id, failure?))));
        Ok(())
    }

    /// Returns the reason if the old folders cannot supply the contents.
    async fn upload(&self, id: BlobId, length: u64, sha256: Sha256) -> Result<Option<String>, ClientError> {
        let contents = Arc::clone(&self.contents);
        let (sender, mut receiver) = mpsc::channel(2);
        let reading = tokio::task::spawn_blocking(move || {
            let failure = contents.copy(id, &mut PieceWriter(&sender)).err().filter(|_| !sender.is_closed());
            failure.map(|error| format!("its contents cannot be read: {error:#}"))
        });
        // Contents that end early fail the new cluster's check of their length and checksum.
        let pieces = stream::poll_fn(move |context| receiver.poll_recv(context));
        let described =
            LateContents { permission: self.permission.clone(), size_bytes: length, sha256: sha256.to_string() };
        let stored = self.client.store_late_contents(id, &described, pieces).await;
        match reading.await {
            Ok(Some(reason)) => Ok(Some(reason)),
            _ => stored.map(|_| None),
        }
    }
}

/// Divides the changes among commands, in order.
fn batches(changes: Vec<&LateChange>) -> Vec<Vec<&LateChange>> {
    let mut batches = Vec::<Vec<&LateChange>>::new();
    let mut bytes = 0;
    for change in changes {
        let size = change.encoded_bytes();
        match batches.last_mut().filter(|batch| batch.len() < LATE_CHANGES_MAX && bytes + size <= LateChange::BYTES_MAX)
        {
            Some(batch) => batch.push(change),
            None => {
                batches.push(vec![change]);
                bytes = 0;
            }
        }
        bytes += size;
    }
    batches
}

struct PieceWriter<'a>(&'a mpsc::Sender<Bytes>);

impl Write for PieceWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.blocking_send(Bytes::copy_from_slice(bytes)).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
