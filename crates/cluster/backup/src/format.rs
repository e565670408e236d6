//! The names and JSON documents of an archive's parts.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use flotilla_model::{BlobHash, BlobId, Sha256};
use serde::{Deserialize, Serialize};

use crate::ArchiveError;

/// Increase this whenever an older program would misread an archive. Version 3 is taken by the part `discarded`.
pub const FORMAT_VERSION: u32 = 2;
/// The version in which all contents are named by their SHA-256. Backups of a cluster with formats before 0.10 have it.
pub const FORMAT_VERSION_WITHOUT_BLAKE3: u32 = 1;
/// The version of an archive from its first [`Discard`] on. A stream's beginning is written too early to state it.
pub(crate) const FORMAT_VERSION_WITH_DISCARDS: u32 = 3;

/// Between a node and the backup command, contents up to this size arrive whole or not at all. Larger ones are resumed.
pub const SMALL_PART_BYTES: u64 = 1 << 20;

pub(crate) const BEGINNING: &str = "flotilla-backup.json";
pub(crate) const CONTENTS: &str = "contents";
pub(crate) const DISCARDED: &str = "discarded";
pub(crate) const SECRETS: &str = "secrets";
pub(crate) const STATE: &str = "state";
pub(crate) const END: &str = "end.json";

const BLOCK_BYTES: u64 = 512;

/// The first part of an archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Beginning {
    pub format_version: u32,
    /// The version of the program that wrote the archive.
    pub software_version: String,
    pub cluster_id: String,
    pub cluster_name: String,
    /// For display only, like all times in these documents.
    pub started_at: String,
}

/// The part that cancels the content part before it.
#[derive(Serialize, Deserialize)]
pub(crate) struct Discard {
    pub(crate) format_version: u32,
}

/// The last part of an archive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// The log index at which the state was captured.
    pub log_index: u64,
    pub finished_at: String,
    /// The number of blobs that the state refers to. The next field is their total size.
    pub contents: u64,
    pub content_bytes: u64,
    /// The ids of blobs that the state refers to but no node could supply.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// Summaries of the other parts. Content parts are omitted, because their names include their checksums.
    pub parts: BTreeMap<String, PartSummary>,
}

impl End {
    pub fn missing_contents(&self) -> BTreeSet<BlobId> {
        self.missing.iter().filter_map(|id| id.parse().ok()).collect()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartSummary {
    pub length: u64,
    pub sha256: String,
}

/// The name of a content part in an archive: its blob id and its hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ContentName {
    pub id: BlobId,
    pub hash: BlobHash,
}

impl ContentName {
    /// Parses the output of `Display`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (id, hash) = text.split_once('-')?;
        Some(Self { id: id.parse().ok()?, hash: BlobHash(Sha256::parse(hash)?.0) })
    }

    /// The name of the archive part that holds this blob.
    pub fn part(&self) -> String {
        format!("{CONTENTS}/{self}")
    }

    pub(crate) fn of_part(part: &str) -> Option<Self> {
        Self::parse(part.strip_prefix(CONTENTS)?.strip_prefix('/')?)
    }
}

impl fmt::Display for ContentName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", self.id, self.hash)
    }
}

pub(crate) fn header(part: &str, length: u64) -> Result<tar::Header, ArchiveError> {
    let mut header = tar::Header::new_gnu();
    header.set_path(part)?;
    header.set_size(length);
    header.set_mode(0o600);
    header.set_mtime(0);
    header.set_cksum();
    Ok(header)
}

/// The tar header that precedes the bytes of a part, for callers that stream parts.
pub fn begin_part(part: &str, length: u64) -> Result<Vec<u8>, ArchiveError> {
    Ok(header(part, length)?.as_bytes().to_vec())
}

/// The padding that follows the bytes of a part.
pub fn padding_after(length: u64) -> Vec<u8> {
    vec![0; (length.next_multiple_of(BLOCK_BYTES) - length) as usize]
}

/// The end-of-archive marker that follows the last part.
pub fn end_of_parts() -> Vec<u8> {
    vec![0; 2 * BLOCK_BYTES as usize]
}
