//! Tries a promotion on a copy, while the reserve keeps following.
//!
//! The reserve's folder is only read, and no other system is contacted except the source of a root key. The copy is a cluster as `restore --stopped` makes it: it has
//! files of its own, owns no objects and no Edges, and has no notice for the old cluster, even if somebody ends its isolation.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use flotilla_backup::{ContentName, ContentSink, Meter};
use flotilla_clock::now_ms;
use flotilla_config::NodeConfig;
use flotilla_consensus::{Replayed, replay};
use flotilla_files::{BlobDigest, FoundCopy, ReadOnlyStore};
use flotilla_model::recovery::{Effect, Way};
use flotilla_model::{BlobId, Command, EncodedCommand, Origin, RecordOperation};
use tokio::runtime::Handle;

use super::reserve_data::{ReserveData, ReserveFolder};
use super::switch::files_in;
use super::{PromoteError, PromoteOptions, PromotionFindings, REPORT_VERSION, blocking};
use crate::data_dir::{DataDir, DataDirError};
use crate::setup::recover::{check_separate, missing_files};
use crate::setup::restore::{ContentWriter, Inheritance, Unfinished, bytes_below, protected_store, settle};
use crate::setup::{FirstNode, Loss, NodeLocation, RestoreError, RestoreOptions, preflight};

/// A copy of the log is unusable if the reserve replaces a snapshot or a segment meanwhile.
const COPY_ATTEMPTS: usize = 5;

/// Creates the copy at `place`. The findings are those of a real promotion at the moment at which the log was copied.
pub async fn rehearse(
    options: PromoteOptions,
    place: NodeLocation,
    meter: Arc<Meter>,
) -> Result<(FirstNode, PromotionFindings), PromoteError> {
    place.check().map_err(RestoreError::Name)?;
    let place = preflight::look_at_place(&place).await.map_err(RestoreError::from)?;
    check_ports(&options.config, &place)?;
    blocking(move |runtime| fill(options, place, &meter, runtime)).await
}

/// A running copy must not keep the reserve from restarting.
fn check_ports(reserve: &NodeConfig, place: &NodeLocation) -> Result<(), PromoteError> {
    let wanted = [place.cluster_port, place.admin_port, place.transfer_port].map(|port| place.listen(port));
    for own in [reserve.cluster.listen, reserve.admin.listen, reserve.gateway.listen] {
        let overlaps = |ip: std::net::IpAddr| ip == own.ip() || ip.is_unspecified() || own.ip().is_unspecified();
        if wanted.iter().any(|other| other.port() == own.port() && overlaps(other.ip())) {
            return Err(PromoteError::SamePort { port: own.port() });
        }
    }
    Ok(())
}

fn fill(
    options: PromoteOptions,
    place: NodeLocation,
    meter: &Meter,
    runtime: Handle,
) -> Result<(FirstNode, PromotionFindings), PromoteError> {
    let safeguards = options.safeguards;
    // The progress is read before the log, so that the log is at least as new.
    let folder = ReserveFolder::open(options)?;
    let reserve = folder.dir.clone();
    check_separate(&reserve, &place.dir)?;
    let data_bytes = bytes_below(&reserve.blobs()) + 2 * bytes_below(&reserve.raft());
    let unfinished = Unfinished::begin(&place.dir, Some(data_bytes))?;
    let dir = &unfinished.dir;
    let log_copy = unfinished.dir.root().join("raft.copy");
    let pki = protected_store(dir, &place)?;
    let replayed = copy_log(&reserve.raft(), &log_copy)?;
    folder.check_role(&replayed.state)?;
    let store = ReadOnlyStore::open(&reserve.blobs())?;
    let mut data = ReserveData::new(folder, replayed, |blob, digest| store.has(blob, digest));
    let is_forced = !data.is_handed_over();
    // Measure the possible loss now, because copying may take hours.
    let mut findings = PromotionFindings::of(&data, is_forced, Vec::new())?;
    let deleted = copy_contents(&mut data, store, dir, runtime, meter)?;
    let announced = findings.missing.len();
    findings.missing = missing_files(&data.replayed.state, &data.inventory);
    findings.recovery.add(
        Effect::Lost,
        "damaged-files",
        findings.missing.len().saturating_sub(announced),
        "files whose copy on the reserve is damaged",
        "check the reserve's disk, and rehearse again",
    );
    if !deleted.is_empty() {
        let count = deleted.len();
        findings
            .warnings
            .push(format!("the reserve deleted {count} contents during the rehearsal, so the copy lacks them"));
    }
    let inheritance = Inheritance {
        way: Way::Recover,
        state: data.replayed.state.clone(),
        log_index: data.replayed.index,
        secrets: data.folder.secrets.all().take(2).cloned().collect(),
        audit_row: Some(audit_row(&data, &findings)),
        absent: data.inventory.absent().into_iter().chain(deleted).collect(),
    };
    let options = RestoreOptions { place, safeguards, is_stopped: true, source_folder: None };
    let made = settle(&options, dir, pki, inheritance)?;
    fs::remove_dir_all(&log_copy).map_err(|source| DataDirError::Write { path: log_copy, source })?;
    dir.write_versioned(&dir.root().join("rehearsal.json"), REPORT_VERSION, &findings)?;
    unfinished.finish()?;
    Ok((made, findings))
}

/// The state keeps reading event data from the log's files, so it needs files that do not change.
fn copy_log(raft: &Path, target: &Path) -> Result<Replayed, PromoteError> {
    let copy = || -> io::Result<()> {
        if target.exists() {
            fs::remove_dir_all(target)?;
        }
        fs::create_dir(target)?;
        // In reverse order, the snapshot and the manifest come before the segments, so the segments are at least as new.
        files_in(raft)?.iter().rev().try_for_each(|name| match fs::copy(raft.join(name), target.join(name)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        })
    };
    let mut attempts = 0;
    loop {
        attempts += 1;
        copy().map_err(PromoteError::Log)?;
        match replay(target, None, &mut |_| {}) {
            Ok(replayed) if replayed.damage.is_empty() || attempts == COPY_ATTEMPTS => return Ok(replayed),
            Err(error) if attempts == COPY_ATTEMPTS => return Err(PromoteError::Replay(error)),
            _ => {}
        }
    }
}

/// Copies and verifies all contents. Damaged ones become losses. Returns those that the reserve has deleted meanwhile.
fn copy_contents(
    data: &mut ReserveData,
    mut store: ReadOnlyStore,
    target: &DataDir,
    runtime: Handle,
    meter: &Meter,
) -> Result<Vec<BlobId>, PromoteError> {
    let state = &data.replayed.state;
    let blobs = data.folder.dir.blobs();
    let mut writer = ContentWriter::open(target, runtime)?;
    let mut deleted = Vec::new();
    let mut put = |id: BlobId, digest: BlobDigest, bytes: &mut dyn io::Read| {
        meter.contents.fetch_add(1, Ordering::Relaxed);
        meter.bytes.fetch_add(digest.length, Ordering::Relaxed);
        writer.take(&ContentName { id, hash: digest.hash }, digest.length, bytes).map_err(RestoreError::from)
    };
    for (blob, digest, bytes) in data.inventory.bytes_from_log(state).map_err(PromoteError::Log)? {
        put(blob, digest, &mut io::Cursor::new(bytes))?;
    }
    let mut pending = data.inventory.stored(state);
    // The reserve moves small blobs when it compacts its store. The second pass finds them at their new place.
    for is_last in [false, true] {
        for (blob, digest) in std::mem::take(&mut pending) {
            let found = store.find(blob, digest);
            if let Ok(FoundCopy::Sound(copy)) = &found
                && let Ok(mut bytes) = copy.open(digest)
            {
                put(blob, digest, &mut bytes)?;
            } else if !is_last {
                pending.push((blob, digest));
            } else if matches!(found?, FoundCopy::Damaged) {
                data.inventory.note_loss(blob, Loss::Damaged);
            } else {
                deleted.push(blob);
            }
        }
        if !pending.is_empty() {
            store = ReadOnlyStore::open(&blobs)?;
        }
    }
    writer.finish()?;
    Ok(deleted)
}

fn audit_row(data: &ReserveData, findings: &PromotionFindings) -> Command {
    // The copy is recorded like a recovery, which it is for the state.
    let noted = Command::Audit(RecordOperation {
        operation: "cluster.recover".to_owned(),
        subject: format!("rehearsal of a promotion of cluster {}", findings.former_cluster_id),
        before: None,
        after: Some(data.summary(findings.is_forced, &findings.missing)),
    });
    Command::Attributed {
        origin: Origin { who: data.folder.options.operator.clone(), remote: String::new() },
        credential: "folder".to_owned(),
        command: EncodedCommand::new(&noted),
        now_ms: now_ms(),
    }
}
