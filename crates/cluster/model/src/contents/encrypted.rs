//! The link between contents, which files and events name, and the encrypted blobs that store them.
//!
//! A blob's row describes the stored bytes, so repair, scrubbing, object stores and backups need no key. Contents begin in the blob with
//! their own id. A conversion moves them to a blob with a new id, and the files keep the old one.

use serde::{Deserialize, Serialize};

use super::Contents;
use super::blob::BlobRecord;
use crate::encryption::{Ciphertext, Conversion, KeyUsage};
use crate::ids::{BlobId, NodeId, Sha256};
use crate::ordered_map::OrderedMap;
use crate::table::Table;

/// The key of an encrypted blob, and its contents in clear.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EncryptedBlob {
    pub key: u32,
    pub length: u64,
    pub sha256: Sha256,
    /// The id of the contents, if it differs from the blob's.
    pub contents: Option<BlobId>,
}

/// The encrypted blobs, and the indexes that are derived from them.
#[derive(Clone, Default)]
pub(super) struct EncryptedBlobs {
    rows: Table<BlobId, EncryptedBlob>,
    /// The blob of each converted content.
    moved: OrderedMap<BlobId, BlobId>,
    /// The number and stored size of the blobs under each key that has any.
    by_key: OrderedMap<u32, (u64, u64)>,
}

impl EncryptedBlobs {
    fn index(&mut self, blob: BlobId, row: &EncryptedBlob, stored_bytes: u64) {
        if let Some(contents) = row.contents {
            self.moved.insert(contents, blob);
        }
        let (count, bytes) = self.by_key.get_or_default(&row.key);
        (*count, *bytes) = (*count + 1, bytes.wrapping_add(stored_bytes));
    }

    fn insert(&mut self, blob: BlobId, row: EncryptedBlob, stored_bytes: u64) {
        self.index(blob, &row, stored_bytes);
        self.rows.insert(blob, row);
    }

    pub(super) fn remove(&mut self, blob: BlobId, stored_bytes: u64) {
        let Some(row) = self.rows.remove(&blob) else { return };
        if let Some(contents) = row.contents {
            self.moved.remove(&contents);
        }
        match self.by_key.get_mut(&row.key) {
            Some((count, bytes)) if *count > 1 => (*count, *bytes) = (*count - 1, bytes.wrapping_sub(stored_bytes)),
            _ => drop(self.by_key.remove(&row.key)),
        }
    }
}

impl Contents {
    /// The id of the blob that stores these contents.
    pub fn blob_of(&self, contents: BlobId) -> BlobId {
        self.encrypted.moved.get(&contents).copied().unwrap_or(contents)
    }

    /// The id of the contents that this blob stores.
    pub fn contents_of(&self, blob: BlobId) -> BlobId {
        self.encrypted.rows.get(&blob).and_then(|row| row.contents).unwrap_or(blob)
    }

    /// The row of the blob that stores these contents.
    pub fn row_of(&self, contents: BlobId) -> Option<&BlobRecord> {
        self.rows.get(&self.blob_of(contents))
    }

    pub fn has_contents(&self, contents: BlobId) -> bool {
        self.row_of(contents).is_some()
    }

    /// The length and checksum of these contents in clear.
    pub fn clear_digest(&self, contents: BlobId) -> Option<(u64, Sha256)> {
        let blob = self.blob_of(contents);
        match self.encrypted.rows.get(&blob) {
            Some(row) => Some((row.length, row.sha256)),
            None => self.rows.get(&blob).map(|row| (row.length, row.sha256)),
        }
    }

    /// The encrypted blobs, by the id of the blob.
    pub fn encrypted(&self) -> &Table<BlobId, EncryptedBlob> {
        &self.encrypted.rows
    }

    /// The number of the key that a blob is encrypted under. `None` for a clear blob.
    pub fn key_of(&self, blob: BlobId) -> Option<u32> {
        self.encrypted.rows.get(&blob).map(|row| row.key)
    }

    pub(crate) fn usage_of(&self, key: Option<u32>) -> KeyUsage {
        let (contents, bytes) = match key {
            Some(key) => self.encrypted.by_key.get(&key).copied().unwrap_or_default(),
            None => {
                let encrypted = self.encrypted.by_key.iter().map(|(_, (_, bytes))| *bytes);
                let count = self.rows.len().saturating_sub(self.encrypted.rows.len());
                (count as u64, encrypted.fold(self.stored_bytes, u64::wrapping_sub))
            }
        };
        KeyUsage { contents, bytes, ..KeyUsage::default() }
    }

    /// Records that a new blob, whose row still has the clear values, stores this ciphertext.
    pub(super) fn note_encrypted(&mut self, blob: BlobId, ciphertext: Ciphertext) {
        if let Some(clear) = self.rows.get(&blob).cloned() {
            let row = EncryptedBlob { key: ciphertext.key, length: clear.length, sha256: clear.sha256, contents: None };
            self.insert_encrypted(blob, row, ciphertext, (clear.holders, clear.references));
        }
    }

    /// Moves contents and their references to a new blob. The old blob's row is removed, so its copies are swept.
    pub(crate) fn convert(&mut self, conversion: &Conversion, holders: Vec<NodeId>) {
        let Conversion { from, to, ciphertext, .. } = *conversion;
        let contents = self.contents_of(from);
        let (Some((length, sha256)), Some(old)) = (self.clear_digest(contents), self.remove(from)) else { return };
        let row = EncryptedBlob { key: ciphertext.key, length, sha256, contents: Some(contents) };
        self.insert_encrypted(to, row, ciphertext, (holders, old.references));
    }

    fn insert_encrypted(
        &mut self,
        blob: BlobId,
        row: EncryptedBlob,
        Ciphertext { length, sha256, .. }: Ciphertext,
        (holders, references): (Vec<NodeId>, u32),
    ) {
        self.insert(blob, BlobRecord { length, sha256, holders, references });
        self.encrypted.insert(blob, row, length);
    }

    /// Takes over the table from a snapshot.
    pub(super) fn set_encrypted(&mut self, rows: Table<BlobId, EncryptedBlob>) {
        self.encrypted = self.indexed(rows);
    }

    fn indexed(&self, rows: Table<BlobId, EncryptedBlob>) -> EncryptedBlobs {
        let mut encrypted = EncryptedBlobs { rows: rows.clone(), ..EncryptedBlobs::default() };
        for (blob, row) in rows.iter() {
            encrypted.index(*blob, row, self.rows.get(blob).map_or(0, |stored| stored.length));
        }
        encrypted
    }

    /// Whether the encrypted blobs exist, and their indexes match their rows.
    pub(crate) fn are_encrypted_rightly(&self) -> bool {
        let EncryptedBlobs { rows, moved, by_key } = &self.encrypted;
        let expected = self.indexed(rows.clone());
        rows.iter().all(|(blob, _)| self.rows.contains(blob))
            && moved.iter().all(|(contents, _)| !self.rows.contains(contents))
            && moved.iter().eq(expected.moved.iter())
            && by_key.iter().eq(expected.by_key.iter())
    }
}
