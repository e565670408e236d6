//! The link between contents, which files and events name, and the encrypted blobs that store them.
//!
//! A blob's row describes the stored bytes, so repair, scrubbing, object stores and backups need no key. Contents begin in the blob with
//! their own id. A conversion moves them to a blob with a new id, and the files keep the old one.

use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};

use super::Contents;
use super::blob::BlobRecord;
use crate::encryption::{Ciphertext, Conversion, KeyUsage};
use crate::ids::{BlobId, NodeId, Sha256};
use crate::ordered_map::OrderedMap;
use crate::table::row_digest;

/// The key of an encrypted blob, and its contents in clear.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EncryptedBlob {
    pub key: u32,
    pub length: u64,
    pub sha256: Sha256,
    /// The id of the contents, if it differs from the blob's.
    pub contents: Option<BlobId>,
}

/// The part of an [`EncryptedBlob`] that lies in the blob's row. The form of its fields lets an `Option` of it fill the row exactly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ClearContents {
    /// The key's number with its bits inverted. Keys are counted up, and never reach the highest number.
    inverted_key: NonZeroU32,
    length: [u8; 8],
    sha256: Sha256,
}

impl ClearContents {
    fn of(row: &EncryptedBlob) -> Option<Self> {
        Some(Self { inverted_key: NonZeroU32::new(!row.key)?, length: row.length.to_le_bytes(), sha256: row.sha256 })
    }

    pub(super) fn key(self) -> u32 {
        !self.inverted_key.get()
    }

    fn length(self) -> u64 {
        u64::from_le_bytes(self.length)
    }
}

/// The digest and the indexes of the encrypted blobs.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct EncryptedBlobs {
    /// The digest of a table with an [`EncryptedBlob`] for each.
    pub(super) digest: u64,
    /// The contents of each blob that a conversion has made.
    origins: OrderedMap<BlobId, BlobId>,
    /// The blob of each converted content.
    moved: OrderedMap<BlobId, BlobId>,
    /// The number and stored size of the blobs under each key that has any.
    by_key: OrderedMap<u32, (u64, u64)>,
}

impl EncryptedBlobs {
    pub(super) fn count(&self) -> u64 {
        self.by_key.values().map(|(count, _)| count).sum()
    }

    fn unpacked(&self, blob: BlobId, stored: &BlobRecord) -> Option<EncryptedBlob> {
        let clear = stored.clear?;
        let contents = self.origins.get(&blob).copied();
        Some(EncryptedBlob { key: clear.key(), length: clear.length(), sha256: clear.sha256, contents })
    }

    /// Adds a row to the digest alone.
    pub(super) fn count_in(&mut self, blob: BlobId, row: &EncryptedBlob) {
        self.digest = self.digest.wrapping_add(row_digest(&blob, row));
    }

    fn insert(&mut self, blob: BlobId, row: &EncryptedBlob, stored_bytes: u64) {
        self.count_in(blob, row);
        if let Some(contents) = row.contents {
            self.origins.insert(blob, contents);
            self.moved.insert(contents, blob);
        }
        let (count, bytes) = self.by_key.get_or_default(&row.key);
        (*count, *bytes) = (*count + 1, bytes.wrapping_add(stored_bytes));
    }

    pub(super) fn remove(&mut self, blob: BlobId, stored: &BlobRecord) {
        let Some(row) = self.unpacked(blob, stored) else { return };
        self.digest = self.digest.wrapping_sub(row_digest(&blob, &row));
        if let Some(contents) = row.contents {
            self.origins.remove(&blob);
            self.moved.remove(&contents);
        }
        match self.by_key.get_mut(&row.key) {
            Some((count, bytes)) if *count > 1 => (*count, *bytes) = (*count - 1, bytes.wrapping_sub(stored.length)),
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
        self.encrypted.origins.get(&blob).copied().unwrap_or(blob)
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
        let row = self.row_of(contents)?;
        Some(row.clear.map_or((row.length, Sha256(row.hash.0)), |clear| (clear.length(), clear.sha256)))
    }

    /// The encrypted blobs in the order of their ids, each with its stored length.
    pub(super) fn encrypted_blobs(&self) -> impl Iterator<Item = (BlobId, EncryptedBlob, u64)> {
        self.rows.iter().filter_map(|(blob, row)| Some((*blob, self.encrypted.unpacked(*blob, row)?, row.length)))
    }

    /// The numbers of the keys that blobs are encrypted under.
    pub(crate) fn used_keys(&self) -> impl Iterator<Item = &u32> {
        self.encrypted.by_key.keys()
    }

    /// The number of the key that a blob is encrypted under. `None` for a clear blob.
    pub fn key_of(&self, blob: BlobId) -> Option<u32> {
        self.rows.get(&blob)?.key()
    }

    pub(crate) fn usage_of(&self, key: Option<u32>) -> KeyUsage {
        let (contents, bytes) = match key {
            Some(key) => self.encrypted.by_key.get(&key).copied().unwrap_or_default(),
            None => {
                let encrypted = self.encrypted.by_key.iter().map(|(_, (_, bytes))| *bytes);
                let count = (self.rows.len() as u64).saturating_sub(self.encrypted.count());
                (count, encrypted.fold(self.stored_bytes, u64::wrapping_sub))
            }
        };
        KeyUsage { contents, bytes, ..KeyUsage::default() }
    }

    /// Records that a new blob, whose row still has the clear values, stores this ciphertext.
    pub(crate) fn note_encrypted(&mut self, blob: BlobId, ciphertext: Ciphertext) {
        if let Some(clear) = self.rows.get(&blob).cloned() {
            let length = clear.length;
            let sha256 = Sha256(clear.hash.0);
            let row = EncryptedBlob { key: ciphertext.key, length, sha256, contents: None };
            self.insert_encrypted(blob, row, ciphertext, clear.holders.to_vec(), clear.references);
        }
    }

    /// Moves contents and their references to a new blob. The old blob's row is removed, so its copies are swept.
    pub(crate) fn convert(&mut self, conversion: &Conversion, holders: Vec<NodeId>) {
        let Conversion { from, to, ciphertext, .. } = *conversion;
        let contents = self.contents_of(from);
        let (Some((length, sha256)), Some(old)) = (self.clear_digest(contents), self.remove(from)) else { return };
        let row = EncryptedBlob { key: ciphertext.key, length, sha256, contents: Some(contents) };
        self.insert_encrypted(to, row, ciphertext, holders, old.references);
    }

    fn insert_encrypted(
        &mut self,
        blob: BlobId,
        row: EncryptedBlob,
        Ciphertext { length, hash, .. }: Ciphertext,
        holders: Vec<NodeId>,
        references: u32,
    ) {
        self.insert(blob, BlobRecord::new(length, hash, holders, references));
        self.set_encrypted(blob, row);
    }

    /// Records that a blob is encrypted. Returns `None` if the blob or the key cannot exist.
    pub(super) fn set_encrypted(&mut self, blob: BlobId, row: EncryptedBlob) -> Option<()> {
        let clear = ClearContents::of(&row)?;
        let encrypted = &mut self.encrypted;
        self.rows.update(&blob, |stored| {
            encrypted.remove(blob, stored);
            stored.clear = Some(clear);
            encrypted.insert(blob, &row, stored.length);
        })
    }

    pub(super) fn unset_encrypted(&mut self, blob: BlobId) {
        if self.key_of(blob).is_some() {
            self.rows.update(&blob, |stored| {
                self.encrypted.remove(blob, stored);
                stored.clear = None;
            });
        }
    }

    pub(super) fn encrypted_blob(&self, blob: BlobId) -> Option<EncryptedBlob> {
        self.encrypted.unpacked(blob, self.rows.get(&blob)?)
    }

    pub(super) fn recounted_encrypted(&self) -> EncryptedBlobs {
        let mut encrypted = EncryptedBlobs::default();
        self.encrypted_blobs().for_each(|(blob, row, stored_bytes)| encrypted.insert(blob, &row, stored_bytes));
        encrypted
    }

    /// Whether the digest and the indexes of the encrypted blobs match their rows.
    pub(crate) fn are_encrypted_rightly(&self) -> bool {
        self.encrypted == self.recounted_encrypted()
            && self.encrypted.moved.keys().all(|contents| !self.rows.contains(contents))
    }
}
