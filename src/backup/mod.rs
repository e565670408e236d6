//! Backs up a running cluster.
//!
//! Files are added and deleted during a backup, which takes hours on a large cluster, so the backup runs in rounds. Each round fetches the
//! state, then the blobs that this state references and earlier states did not. A blob that was deleted in the meantime is also absent from
//! the next state. The last round is short, and blobs deleted during it are still on disk, because nodes keep new blobs for ten minutes.
//! The backup is the last round's state plus every blob it references.

mod connection;
mod missing;
mod resuming;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_api::from_ms;
use flotilla_backup::{ArchiveError, ArchiveWriter, ContentName, End, Meter, SavedContent, StateFile};
use flotilla_clock::now_ms;
use flotilla_files::{MissingFiles, is_nowhere};
use flotilla_model::{BlobId, NodeId, State};
use flotilla_node::setup::unopened_data_keys;
use flotilla_pki::ClusterSecret;
use zeroize::Zeroizing;

use connection::BlobRequest;
pub(crate) use connection::Connection;
use missing::{REMEDY_FOR_LOSS, remedy_for_outage};

/// The number of blobs per request.
const BATCH: usize = 500;
/// How long to wait for missing blobs. A restarting node that holds the only copy is back within this time.
const MISSING_PATIENCE: Duration = Duration::from_secs(60);
/// How long to wait while all holders are running. The cluster notices a failed node within this time.
const LOSS_PATIENCE: Duration = Duration::from_secs(20);
/// The pause before missing blobs are requested again.
const PAUSE: Duration = Duration::from_secs(5);

/// The connection, progress counters and options with which a backup is made.
pub(crate) struct BackupJob {
    pub(crate) connection: Connection,
    pub(crate) meter: Arc<Meter>,
    /// The total number of bytes to write, as far as currently known.
    pub(crate) total_bytes: Arc<AtomicU64>,
    /// A folder with room for the state.
    pub(crate) scratch: PathBuf,
    pub(crate) allows_missing: bool,
}

/// The damage that a backup has met.
#[derive(Default)]
pub(crate) struct DamageFound {
    /// For each blob, the number of the cluster's copies that had a wrong hash.
    copies: BTreeMap<BlobId, u32>,
    /// The holders among which those copies were counted.
    holders: BTreeMap<BlobId, Vec<NodeId>>,
    /// The damaged files in the backup's folder.
    files: BTreeMap<BlobId, PathBuf>,
}

impl DamageFound {
    /// The blob's count of damaged copies. The count restarts when the holders change, because it would otherwise skip a sound copy.
    fn count_of(&mut self, state: &State, blob: BlobId) -> &mut u32 {
        let holders = state.contents.get(&blob).map_or_else(Vec::new, |row| row.holders.to_vec());
        let count = self.copies.entry(blob).or_default();
        if self.holders.insert(blob, holders.clone()) != Some(holders) {
            *count = 0;
        }
        count
    }

    /// The number of copies of each blob that the next round skips.
    fn skipped_copies(&mut self, state: &State) -> BTreeMap<BlobId, u32> {
        self.copies.clone().into_keys().map(|blob| (blob, *self.count_of(state, blob))).collect()
    }

    /// Describes the damage that the backup has overcome.
    pub(crate) fn warnings(mut self, state: &State, end: &End) -> Vec<String> {
        let missing = end.missing_contents();
        let is_saved = |blob: &BlobId| !missing.contains(blob) && state.contents.get(blob).is_some();
        self.copies.retain(|blob, _| is_saved(blob));
        self.files.retain(|blob, _| is_saved(blob));
        let mut warnings = Vec::new();
        if !self.copies.is_empty() {
            let files = MissingFiles::find(state, |blob| self.copies.contains_key(&blob));
            warnings.push(format!("the cluster has a damaged copy of {files}; the backup has taken a sound one"));
        }
        if let Some(first) = self.files.values().next() {
            let files = MissingFiles::find(state, |blob| self.files.contains_key(&blob));
            warnings.push(format!(
                "the folder had damaged contents of {files} (first in {}); they were replaced, but check the folder's disk",
                first.display()
            ));
        }
        warnings
    }
}

impl BackupJob {
    /// Writes all blobs. Returns a state that references only those blobs, and the files whose contents were left out. This function
    /// blocks.
    pub(crate) fn run<W: Write>(
        &self,
        archive: &mut ArchiveWriter<W>,
        damage: &mut DamageFound,
    ) -> Result<(StateFile, End, MissingFiles)> {
        // Only the ids of earlier rounds are kept, because a large state takes gigabytes.
        let mut former = BTreeSet::<BlobId>::new();
        let mut missing = BTreeSet::<BlobId>::new();
        let mut stuck_since: Option<Instant> = None;
        let mut has_met_outage = false;
        loop {
            let (log_index, file) = self.connection.state(&self.scratch)?;
            let state = &file.state;
            let before = std::mem::take(&mut missing);
            let is_new = |id: &BlobId| before.contains(id) || !former.contains(id);
            let mut lost = self.lost_contents(state)?;
            let rows = state.contents.iter().filter(|(id, _)| is_new(id) && !lost.contains(id));
            let skipped = damage.skipped_copies(state);
            let wanted: Vec<BlobRequest> =
                rows.map(|(id, row)| BlobRequest::of(*id, row, skipped.get(id).copied().unwrap_or(0))).collect();
            let new_bytes: u64 = wanted.iter().map(|content| content.length).sum();
            self.total_bytes.store(self.meter.bytes.load(Ordering::Relaxed) + new_bytes, Ordering::Relaxed);
            for batch in self.unsaved(archive, wanted, damage)?.chunks(BATCH) {
                missing.extend(self.write(archive, batch, state, damage)?);
            }
            // A deleted blob is missing in only one round, because the next state no longer lists it.
            let is_stuck = !missing.is_disjoint(&before) && damage.copies == skipped;
            stuck_since = stuck_since.or_else(|| Some(Instant::now())).filter(|_| is_stuck);
            let remedy = remedy_for_outage(state, &missing);
            has_met_outage |= remedy.is_some();
            let patience = if has_met_outage { MISSING_PATIENCE } else { LOSS_PATIENCE };
            let is_hopeless = stuck_since.is_some_and(|since| since.elapsed() > patience);
            if missing.is_empty() || (is_hopeless && self.allows_missing && missing.is_subset(&before)) {
                lost.append(&mut missing);
                let end = end_of(log_index, state, &lost);
                let left_out = files_of(state, &lost);
                return Ok((file, end, left_out));
            }
            ensure!(
                !is_hopeless || self.allows_missing,
                "no running node has intact contents of {}; {}, or retry with --allow-missing",
                files_of(state, &missing),
                remedy.as_deref().unwrap_or(REMEDY_FOR_LOSS)
            );
            former.extend(state.contents.iter().map(|(id, _)| *id));
            if is_stuck {
                std::thread::park_timeout(PAUSE);
            }
        }
    }

    /// Fetches the secrets again if the cluster secret was rotated during the backup, because the state's data keys are then sealed under
    /// the new one. Returns the data keys that a restored node could not open. This function blocks.
    pub(crate) fn complete_secrets(&self, secrets: &mut Vec<Zeroizing<String>>, state: &State) -> Result<Vec<u32>> {
        let known = restored_secrets(secrets)?;
        let latest = state.trust.secret_rotations().values().next_back();
        if latest.is_some_and(|row| known.iter().all(|secret| secret.fingerprint() != row.fingerprint)) {
            let Connection { client, runtime, .. } = &self.connection;
            *secrets = runtime.block_on(client.begin_backup())?.secrets.into_iter().map(Zeroizing::new).collect();
        }
        let lost = unopened_data_keys(state, &restored_secrets(secrets)?);
        ensure!(
            lost.is_empty() || self.allows_missing,
            "the cluster secret does not open the data keys {lost:?}, so their files could not be restored; run 'flotilla doctor' \
             and retry through another node, or with --allow-missing"
        );
        Ok(lost)
    }

    /// The blobs for which the state lists no location. Waiting will not bring them back.
    fn lost_contents(&self, state: &State) -> Result<BTreeSet<BlobId>> {
        let mut lost = BTreeSet::new();
        let files = MissingFiles::find(state, |blob| {
            let is_lost = is_nowhere(state, blob);
            lost.extend(is_lost.then_some(blob));
            is_lost
        });
        ensure!(
            files.is_empty() || self.allows_missing,
            "no node has the contents of {files}; {REMEDY_FOR_LOSS}, or retry with --allow-missing"
        );
        Ok(lost)
    }

    /// Leaves out the blobs that are sound in the backup's folder.
    fn unsaved<W: Write>(
        &self,
        archive: &ArchiveWriter<W>,
        wanted: Vec<BlobRequest>,
        damage: &mut DamageFound,
    ) -> Result<Vec<BlobRequest>> {
        let mut needed = Vec::new();
        for content in wanted {
            match archive.saved(&content.name, content.length)? {
                SavedContent::Sound => {
                    self.meter.bytes.fetch_add(content.length, Ordering::Relaxed);
                }
                SavedContent::Absent => needed.push(content),
                SavedContent::Damaged(path) => {
                    damage.files.insert(content.name.id, path);
                    needed.push(content);
                }
            }
        }
        Ok(needed)
    }

    /// Writes a batch and returns the blobs of which no sound copy has arrived.
    fn write<W: Write>(
        &self,
        archive: &mut ArchiveWriter<W>,
        batch: &[BlobRequest],
        state: &State,
        damage: &mut DamageFound,
    ) -> Result<Vec<BlobId>> {
        let mut failed = None;
        let mut unsound = Vec::new();
        let absent = self.connection.contents(batch.to_vec(), |name: &ContentName, length, bytes| {
            let mut bytes = ProgressReader { inner: bytes, bytes: &self.meter.bytes };
            match archive.content(name, length, &mut bytes) {
                Ok(()) => {
                    self.meter.contents.fetch_add(1, Ordering::Relaxed);
                }
                Err(ArchiveError::UnsoundCopy { is_cut_off, .. }) => {
                    unsound.push(name.id);
                    if !is_cut_off {
                        *damage.count_of(state, name.id) += 1;
                    }
                }
                Err(error) => {
                    failed = Some(name.id);
                    return Err(error);
                }
            }
            Ok(())
        });
        match failed {
            Some(blob) => absent.with_context(|| format!("cannot save {}", files_of(state, &[blob].into()))),
            None => Ok([absent?, unsound].concat()),
        }
    }
}

/// Reports progress within a large blob.
struct ProgressReader<'a> {
    inner: &'a mut dyn Read,
    bytes: &'a AtomicU64,
}

impl Read for ProgressReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        self.bytes.fetch_add(count as u64, Ordering::Relaxed);
        Ok(count)
    }
}

/// The secrets that a restored node keeps: the current one, and the one before it.
fn restored_secrets(texts: &[Zeroizing<String>]) -> Result<Vec<ClusterSecret>> {
    texts.iter().take(2).map(|text| Ok(ClusterSecret::from_text(text)?)).collect()
}

fn end_of(log_index: u64, state: &State, missing: &BTreeSet<BlobId>) -> End {
    End {
        log_index,
        finished_at: from_ms(now_ms()).to_string(),
        contents: state.contents.len() as u64,
        content_bytes: state.contents.iter().map(|(_, row)| row.length).sum(),
        missing: missing.iter().map(ToString::to_string).collect(),
        ..End::default()
    }
}

fn files_of(state: &State, contents: &BTreeSet<BlobId>) -> MissingFiles {
    MissingFiles::find(state, |blob| contents.contains(&blob))
}
