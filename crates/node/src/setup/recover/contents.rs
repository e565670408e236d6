//! Finds an intact copy of each blob in the state, and copies it to the new node.
//!
//! The state's list of holders is ignored: a node may have a copy that was never recorded, or lack one that was.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io::{self, Cursor, Read};
use std::sync::atomic::Ordering;

use bytes::Bytes;
use flotilla_backup::{ContentName, ContentSink, Meter};
use flotilla_consensus::Replayed;
use flotilla_files::{BlobDigest, FoundCopy, ReadOnlyStore, StoreError, StoredCopy, VerifyingReader, is_nowhere};
use flotilla_model::{BlobHash, BlobId, BlobRecord, HashAlgorithm, State};
use serde::Serialize;
use tokio::runtime::Handle;

use super::RecoverError;
use super::folders::OldFolder;
use super::objects::ObjectStores;
use crate::data_dir::DataDir;
use crate::setup::restore::ContentWriter;

/// Why a blob will be missing from the new node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Loss {
    /// None of the folders has a copy.
    Absent,
    /// The copies do not match their checksum.
    Damaged,
    /// Only an object store has a copy, and the operator chose not to read it.
    ObjectNotRead,
    /// The object store should have the only copy, but the object is gone or has changed.
    ObjectLost,
}

enum Supply {
    Folder(StoredCopy),
    /// The state still carries the bytes.
    Log,
    /// The bytes of a small file, from the log entry that carried them.
    Entry(Bytes),
    Object,
    /// The store of the reserve that is promoted has a copy, which was not read.
    OwnStore,
    /// The cluster had already recorded the contents as lost.
    LostEarlier,
    None(Loss),
}

/// Totals for the file contents that the new node receives.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct ContentTotals {
    pub from_folders: u64,
    pub from_log: u64,
    pub from_object_stores: u64,
    pub bytes: u64,
}

pub(in crate::setup) struct Inventory(BTreeMap<BlobId, Supply>);

fn count(meter: &Meter, row: &BlobRecord) {
    meter.contents.fetch_add(1, Ordering::Relaxed);
    meter.bytes.fetch_add(row.length, Ordering::Relaxed);
}

fn carried(state: &State, blob: BlobId) -> io::Result<impl Read> {
    Ok(Cursor::new(state.contents.carried().get(&blob).ok_or(io::ErrorKind::NotFound)?.bytes.read()?))
}

fn is_carried(state: &State, blob: BlobId, row: &BlobRecord) -> bool {
    let verify = |bytes| io::copy(&mut VerifyingReader::new(bytes, BlobDigest::of(row)), &mut io::sink());
    carried(state, blob).and_then(verify).is_ok()
}

/// Small files leave the state as soon as their holders have written them, but their entries stay in the log much longer.
fn supply_from_entries(replayed: &Replayed, supplies: &mut BTreeMap<BlobId, Supply>) {
    let mut lacking: HashMap<BlobHash, Vec<BlobId>> = HashMap::new();
    for (blob, row) in replayed.state.contents.iter() {
        if matches!(supplies.get(blob), Some(Supply::None(_))) {
            lacking.entry(row.hash).or_default().push(*blob);
        }
    }
    for command in (1..=replayed.index).rev().map_while(|index| replayed.commands(index)).flatten() {
        if lacking.is_empty() {
            return;
        }
        let Some(contents) = command.carried_contents() else { continue };
        let Ok(bytes) = contents.read() else { continue };
        let hashes = [HashAlgorithm::Blake3, HashAlgorithm::Sha256].map(|algorithm| BlobHash::of(algorithm, &bytes));
        for blob in hashes.iter().filter_map(|hash| lacking.remove(hash)).flatten() {
            // Copy the bytes, so that the rest of the entry is freed.
            supplies.insert(blob, Supply::Entry(Bytes::copy_from_slice(&bytes)));
        }
    }
}

impl Inventory {
    /// Reads and verifies the copies in the folders and in the state. For each remaining blob, checks whether its object exists in
    /// `stores`. This call blocks.
    pub(super) fn take<'a>(
        replayed: &Replayed,
        folders: impl Iterator<Item = &'a OldFolder>,
        stores: Option<&ObjectStores>,
        meter: &Meter,
    ) -> Result<Self, RecoverError> {
        let state = &replayed.state;
        let mut supplies: BTreeMap<_, _> =
            state.contents.iter().map(|(blob, _)| (*blob, Supply::None(Loss::Absent))).collect();
        for folder in folders {
            let unreadable = |error: StoreError| RecoverError::Files {
                folder: folder.dir.blobs(),
                reason: format!("{:#}", anyhow::Error::from(error)),
            };
            let store = ReadOnlyStore::open(&folder.dir.blobs()).map_err(unreadable)?;
            for (blob, row) in state.contents.iter() {
                let Some(supply @ Supply::None(_)) = supplies.get_mut(blob) else { continue };
                match store.find(*blob, BlobDigest::of(row)).map_err(unreadable)? {
                    FoundCopy::Sound(copy) => {
                        count(meter, row);
                        *supply = Supply::Folder(copy);
                    }
                    FoundCopy::Damaged => *supply = Supply::None(Loss::Damaged),
                    FoundCopy::Absent => {}
                }
            }
        }
        supply_from_entries(replayed, &mut supplies);
        let mut wanted = Vec::new();
        for (blob, row) in state.contents.iter() {
            let Some(supply @ Supply::None(_)) = supplies.get_mut(blob) else { continue };
            if is_carried(state, *blob, row) {
                *supply = Supply::Log;
            } else if state.contents.objects().contains(blob) {
                *supply = Supply::None(Loss::ObjectNotRead);
                wanted.push(*blob);
            }
        }
        if let Some(stores) = stores {
            for (blob, exists) in wanted.iter().zip(stores.exist(&wanted)?) {
                supplies.insert(*blob, if exists { Supply::Object } else { Supply::None(Loss::ObjectLost) });
            }
        }
        Ok(Self(supplies))
    }

    pub(in crate::setup) fn loss(&self, blob: BlobId) -> Option<Loss> {
        match self.0.get(&blob) {
            Some(Supply::None(loss)) => Some(*loss),
            Some(_) => None,
            None => Some(Loss::Absent),
        }
    }

    pub(in crate::setup) fn totals(&self, state: &State) -> ContentTotals {
        let mut totals = ContentTotals::default();
        for (blob, row) in state.contents.iter() {
            match self.0.get(blob) {
                Some(Supply::Folder(_) | Supply::OwnStore) => totals.from_folders += 1,
                Some(Supply::Log | Supply::Entry(_)) => totals.from_log += 1,
                Some(Supply::Object) => totals.from_object_stores += 1,
                Some(Supply::None(_) | Supply::LostEarlier) | None => continue,
            }
            totals.bytes += row.length;
        }
        totals
    }

    /// Fills the store of `new`. A corrupt object counts as a loss; any other failure aborts the recovery. This call blocks.
    pub(super) fn copy(
        &mut self,
        state: &State,
        stores: &ObjectStores,
        new: &DataDir,
        runtime: Handle,
        meter: &Meter,
    ) -> Result<(), RecoverError> {
        let mut writer = ContentWriter::open(new, runtime)?;
        for (blob, row) in state.contents.iter() {
            let Some(supply) = self.0.get_mut(blob) else { continue };
            let mut put =
                |bytes: &mut dyn Read| writer.take(&ContentName { id: *blob, hash: row.hash }, row.length, bytes);
            let copied = match supply {
                Supply::None(_) | Supply::OwnStore | Supply::LostEarlier => continue,
                Supply::Folder(copy) => {
                    copy.open(BlobDigest::of(row)).map_err(Into::into).and_then(|mut bytes| put(&mut bytes))
                }
                Supply::Log => carried(state, *blob).map_err(Into::into).and_then(|mut bytes| put(&mut bytes)),
                Supply::Entry(bytes) => put(&mut Cursor::new(bytes.clone())),
                Supply::Object => {
                    let mut bytes = VerifyingReader::new(stores.read(*blob)?, BlobDigest::of(row));
                    let copied = put(&mut bytes);
                    if bytes.is_damaged() {
                        *supply = Supply::None(Loss::ObjectLost);
                        continue;
                    }
                    copied
                }
            };
            copied.map_err(|error| RecoverError::Copy { content: blob.to_string(), reason: error.to_string() })?;
            count(meter, row);
        }
        Ok(writer.finish()?)
    }
}

/// The contents of a reserve, which stay in its own store.
impl Inventory {
    /// Reads only the contents in the log. This call blocks.
    pub(in crate::setup) fn of_own_store(replayed: &Replayed, is_stored: impl Fn(BlobId, BlobDigest) -> bool) -> Self {
        let state = &replayed.state;
        let supply = |blob: BlobId, row: &BlobRecord| {
            if is_stored(blob, BlobDigest::of(row)) {
                Supply::OwnStore
            } else if is_carried(state, blob, row) {
                Supply::Log
            } else if state.contents.objects().contains(&blob) {
                Supply::Object
            } else if is_nowhere(state, blob) {
                Supply::LostEarlier
            } else {
                Supply::None(Loss::Absent)
            }
        };
        let mut supplies: BTreeMap<_, _> =
            state.contents.iter().map(|(blob, row)| (*blob, supply(*blob, row))).collect();
        supply_from_entries(replayed, &mut supplies);
        Self(supplies)
    }

    pub(in crate::setup) fn losses(&self) -> usize {
        self.0.values().filter(|supply| matches!(supply, Supply::None(_))).count()
    }

    pub(in crate::setup) fn note_loss(&mut self, blob: BlobId, loss: Loss) {
        self.0.insert(blob, Supply::None(loss));
    }

    /// The blobs that are neither in the store nor in the log.
    pub(in crate::setup) fn absent(&self) -> BTreeSet<BlobId> {
        let is_absent = |supply: &Supply| matches!(supply, Supply::None(_) | Supply::Object | Supply::LostEarlier);
        self.0.iter().filter(|(_, supply)| is_absent(supply)).map(|(blob, _)| *blob).collect()
    }

    /// The blobs in the store.
    pub(in crate::setup) fn stored(&self, state: &State) -> Vec<(BlobId, BlobDigest)> {
        let stored = state.contents.iter().filter(|(blob, _)| matches!(self.0.get(blob), Some(Supply::OwnStore)));
        stored.map(|(blob, row)| (*blob, BlobDigest::of(row))).collect()
    }

    /// The small blobs that only the log has, with their bytes.
    pub(in crate::setup) fn bytes_from_log(&self, state: &State) -> io::Result<Vec<(BlobId, BlobDigest, Bytes)>> {
        let mut found = Vec::new();
        for (blob, row) in state.contents.iter() {
            let bytes = match (self.0.get(blob), state.contents.carried().get(blob)) {
                (Some(Supply::Entry(bytes)), _) => bytes.clone(),
                (Some(Supply::Log), Some(content)) => content.bytes.read()?,
                _ => continue,
            };
            found.push((*blob, BlobDigest::of(row), bytes));
        }
        Ok(found)
    }
}
