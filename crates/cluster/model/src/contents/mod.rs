//! File contents, and whether they have enough copies.
//!
//! The log *carries* small contents, and the state keeps them until enough holders have written them to disk. Until then, every node reads
//! them from its state.
//!
//! The status, the metrics, the console and `node remove --wait` all ask how many blobs lack copies, in clusters with millions of blobs.
//! So blobs are counted per set of holders; with few nodes, there are few such sets.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `blob`, `holders` | the rows |
//! | `copies`, `replicas`, `zones` | the copies that exist, and those that are required |
//! | `placement`, `rebalancing`, `store_faults` | where copies go |
//! | `holds` | contents that are held for a scanner, and the transfers that wait with their contents |
//! | `carried` | small contents that travel in the log |
//! | `encrypted` | the link between contents and encrypted blobs |
//! | `object_store` | copies in an object store |
//! | `references`, `lost` | the kinds of holders; contents that cannot be read |
//! | `unreadable` | last copies that are damaged or missing |
//! | `recount` | deferred reference counting |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod blob;
mod carried;
mod command;
mod copies;
mod encrypted;
mod holders;
mod holds;
mod lost;
mod object_store;
mod placement;
mod rebalancing;
mod recount;
mod references;
mod rejection;
mod replicas;
pub(crate) mod snapshot;
mod store_faults;
mod unreadable;
mod zones;

use std::ops::Deref;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{BlobId, NodeId};
use crate::ordered_map::OrderedMap;
use crate::table::Table;
use crate::transfers::{WaitingTransfers, redate_transfer};

use crate::correction::Correction;
pub use crate::inventory::{PassingReferences, Reference, find_reference, references, references_outside_folders};
use crate::payload::Payload;
pub use blob::{BlobRecord, BlobTable};
pub(crate) use carried::contents_written;
pub use command::ContentCommand;
pub(crate) use copies::{check_holders, count_held_only_by, drop_former_holders, replica_added, replica_lost};
pub use copies::{is_short_of_copies, is_written_enough, written_holders};
pub use encrypted::EncryptedBlob;
use encrypted::EncryptedBlobs;
pub use holders::Holders;
pub use lost::{ReferenceId, is_available};
use object_store::ObjectIndex;
pub(crate) use object_store::change_object;
pub use object_store::{ObjectChange, ObjectCounts, StoredObject};
pub use placement::{ZONES_WANTED, needed_zones, sort_for_reading, would_lose_zone};
pub(crate) use rebalancing::drop_replica;
pub use rebalancing::lasting_replicas;
use recount::Recount;
pub(crate) use recount::{
    Change, check_backlog, count_folder, recount, recount_rows, release_content, release_contents,
};
pub use references::Holder;
pub use rejection::ContentRejection;
pub use replicas::{lacks_copies, may_carry_contents};
pub use store_faults::{has_sound_store_besides, record_store_fault, store_fault};
pub use unreadable::{record_object_probe, would_mark_unreadable};
pub use zones::check_zones_without;
pub(crate) use zones::zones_of_keepers;

/// All blobs, readable as a table. To look up the contents that a file or an event names, use [`Contents::row_of`].
#[derive(Clone, Default)]
pub struct Contents {
    rows: BlobTable,
    /// The blobs held by each exact set of nodes. Each set is sorted, and comes with the copy that its rows share.
    by_holders: OrderedMap<Vec<NodeId>, (Arc<Vec<NodeId>>, Holding)>,
    /// The total length of the rows.
    stored_bytes: u64,
    encrypted: EncryptedBlobs,
    carried: Table<BlobId, CarriedContent>,
    carried_bytes: u64,
    /// Contents that are withheld from partners, each with the scanner that must release it.
    held: Table<BlobId, crate::IntegrationName>,
    waiting: WaitingTransfers,
    /// Blob references that have not been counted yet.
    recounts: Table<u64, Recount>,
    objects: Table<BlobId, StoredObject>,
    /// Objects that may exist, and do not count as copies.
    begun_objects: Table<BlobId, StoredObject>,
    unreadable: Table<BlobId, Option<NodeId>>,
    // Derived from the tables, and not stored.
    /// The total number of references in `recounts`.
    uncounted: u64,
    object_index: ObjectIndex,
}

impl Contents {
    pub(crate) fn recounts(&self) -> &Table<u64, Recount> {
        &self.recounts
    }

    pub(crate) fn uncounted(&self) -> u64 {
        self.uncounted
    }

    pub fn objects(&self) -> &Table<BlobId, StoredObject> {
        &self.objects
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        let mut waiting = self.waiting.rows().clone();
        waiting.change_all(|row| redate_transfer(row, by));
        self.waiting.set_rows(waiting);
    }
}

/// A number of blobs, and the stored length of one copy of each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Holding {
    pub contents: u64,
    pub bytes: u64,
}

/// Small contents that do not have enough copies on disk yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CarriedContent {
    pub bytes: Payload,
    /// Holders that have not written their copy yet.
    pub awaited: Vec<NodeId>,
}

impl Contents {
    /// Adds or replaces a row. An encrypted blob stays encrypted.
    pub(crate) fn insert(&mut self, id: BlobId, mut row: BlobRecord) {
        row.clear = None;
        if let Some(old) = self.rows.get(&id).cloned() {
            self.count_out(&old.holders, old.length);
            self.stored_bytes = self.stored_bytes.wrapping_sub(old.length);
            row.clear = old.clear;
        }
        self.stored_bytes = self.stored_bytes.wrapping_add(row.length);
        row.holders = self.count_in(&row.holders, row.length);
        self.unindex_object(id);
        self.rows.insert(id, row);
        self.index_object(id);
    }

    /// Takes over the rows of blobs, and everything that is derived from them.
    fn take_blobs_of(&mut self, other: &Self) {
        self.rows = other.rows.clone();
        self.by_holders = other.by_holders.clone();
        self.stored_bytes = other.stored_bytes;
        self.encrypted = other.encrypted.clone();
    }

    /// Adds a reference from a file, event or upload.
    pub(crate) fn refer_to(&mut self, contents: BlobId) {
        self.rows.update(&self.blob_of(contents), |row| row.references = row.references.saturating_add(1));
    }

    /// Drops a reference. The row is removed with the last one.
    pub(crate) fn release(&mut self, contents: BlobId) {
        let id = self.blob_of(contents);
        let left = self.rows.update(&id, |row| {
            row.references = row.references.saturating_sub(1);
            row.references
        });
        if left == Some(0) {
            self.remove(id);
            self.held.remove(&contents);
            self.waiting.remove(contents);
        }
    }

    fn remove(&mut self, id: BlobId) -> Option<BlobRecord> {
        self.unindex_object(id);
        let row = self.rows.remove(&id);
        self.unreadable.remove(&id);
        self.orphan_begun_object(id);
        self.index_object(id);
        let row = row?;
        self.count_out(&row.holders, row.length);
        self.stored_bytes = self.stored_bytes.wrapping_sub(row.length);
        self.encrypted.remove(id, &row);
        self.carry_no_more(id);
        Some(row)
    }

    /// Returns `None` if the blob does not exist.
    pub(crate) fn change_holders(&mut self, id: BlobId, change: impl FnOnce(&mut Vec<NodeId>)) -> Option<()> {
        let old = self.rows.get(&id)?.clone();
        let mut new = old.holders.to_vec();
        change(&mut new);
        self.unreadable.remove(&id);
        self.carried.update(&id, |content| content.awaited.retain(|node| new.contains(node)));
        let holders = self.count_in(&new, old.length);
        self.count_out(&old.holders, old.length);
        self.unindex_object(id);
        self.rows.update(&id, |row| row.holders = holders);
        self.index_object(id);
        Some(())
    }

    pub(crate) fn held(&self) -> &Table<BlobId, crate::IntegrationName> {
        &self.held
    }

    pub(crate) fn waiting(&self) -> &crate::transfers::WaitingTransfers {
        &self.waiting
    }

    /// Contents whose bytes are in the state.
    pub fn carried(&self) -> &Table<BlobId, CarriedContent> {
        &self.carried
    }

    /// The total size of all [carried](Self::carried) contents.
    pub fn carried_bytes(&self) -> u64 {
        self.carried_bytes
    }

    /// Keeps the bytes of a new blob in the state.
    pub(crate) fn carry(&mut self, id: BlobId, bytes: Payload) {
        if let Some(row) = self.rows.get(&id) {
            let awaited = row.holders.clone();
            self.put_carried(id, CarriedContent { bytes, awaited });
        }
    }

    pub(crate) fn put_carried(&mut self, id: BlobId, content: CarriedContent) {
        self.carry_no_more(id);
        self.carried_bytes += content.bytes.len() as u64;
        self.carried.insert(id, content);
    }

    fn carry_no_more(&mut self, id: BlobId) {
        if let Some(content) = self.carried.remove(&id) {
            self.carried_bytes -= content.bytes.len() as u64;
        }
    }

    pub(crate) fn drop_all_carried(&mut self) {
        (self.carried, self.carried_bytes) = Default::default();
    }

    /// Records that a node has written its copy, and makes it a holder if it was not one.
    fn note_written(&mut self, id: BlobId, node: NodeId) {
        if !self.carried.contains(&id) {
            return;
        }
        self.change_holders(id, |holders| {
            if let Err(at) = holders.binary_search(&node) {
                holders.insert(at, node);
            }
        });
        self.carried.update(&id, |content| content.awaited.retain(|awaited| *awaited != node));
    }

    /// Returns the set in the form that rows share.
    fn count_in(&mut self, holders: &[NodeId], length: u64) -> Holders {
        if let Some((shared, held)) = self.by_holders.get_mut(holders) {
            *held = Holding { contents: held.contents + 1, bytes: held.bytes.wrapping_add(length) };
            return Holders(Arc::clone(shared));
        }
        let shared = Arc::new(holders.to_vec());
        self.by_holders.insert(holders.to_vec(), (Arc::clone(&shared), Holding { contents: 1, bytes: length }));
        Holders(shared)
    }

    fn count_out(&mut self, holders: &[NodeId], length: u64) {
        match self.by_holders.get_mut(holders) {
            Some((_, held)) if held.contents > 1 => {
                *held = Holding { contents: held.contents - 1, bytes: held.bytes.wrapping_sub(length) };
            }
            _ => drop(self.by_holders.remove(holders)),
        }
    }

    /// Each set of nodes that holds blobs, with these blobs. The empty set stands for object stores. A set may still list a former member.
    pub fn by_holders(&self) -> impl Iterator<Item = (&[NodeId], Holding)> {
        self.by_holders.iter().map(|(holders, (_, held))| (holders.as_slice(), *held))
    }

    /// Adds up the blobs whose holders match the predicate. The cost does not depend on the number of blobs.
    pub fn holding(&self, is_meant: impl Fn(&[NodeId]) -> bool) -> Holding {
        self.by_holders().filter(|(holders, _)| is_meant(holders)).fold(Holding::default(), |sum, (_, held)| Holding {
            contents: sum.contents + held.contents,
            bytes: sum.bytes.wrapping_add(held.bytes),
        })
    }

    /// Counts the blobs whose holders match the predicate.
    fn count(&self, is_meant: impl Fn(&[NodeId]) -> bool) -> u64 {
        self.holding(is_meant).contents
    }

    pub(crate) fn are_counted(&self) -> bool {
        let mut counted = Self::default();
        for row in self.rows.values() {
            counted.count_in(&row.holders, row.length);
            counted.stored_bytes = counted.stored_bytes.wrapping_add(row.length);
        }
        self.by_holders == counted.by_holders && self.stored_bytes == counted.stored_bytes
    }

    /// Whether all carried contents match their rows.
    pub(crate) fn are_carried_rightly(&self) -> bool {
        let fits = |(id, content): (&BlobId, &CarriedContent)| {
            let is_awaited = |row: &BlobRecord| content.awaited.iter().all(|node| row.holders.contains(node));
            self.rows.get(id).is_some_and(|row| row.length == content.bytes.len() as u64 && is_awaited(row))
        };
        let bytes: u64 = self.carried.values().map(|content| content.bytes.len() as u64).sum();
        bytes == self.carried_bytes && self.carried.iter().all(fits)
    }
}

impl Deref for Contents {
    type Target = BlobTable;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}
