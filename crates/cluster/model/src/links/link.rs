//! The part of a grant that describes a link: its maker, and the files that it gives or asks for.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use crate::grants::{Grant, GrantPurpose};
use crate::ids::{BlobId, EventId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::FileSubject;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Link {
    pub maker: LinkMaker,
    /// Plain text. The recipient reads it after the code; no mail contains it.
    pub note: String,
    pub subject: LinkSubject,
}

/// Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LinkMaker {
    Login {
        name: AccountName,
        /// See [`Account::incarnation`](crate::Account::incarnation).
        incarnation: u64,
    },
    Administrator {
        name: AccountName,
        created_ms: u64,
    },
    /// Somebody with access to a node's data folder.
    Host,
    /// A `share` step. Its files may lie in no folder, so the link holds a reference to their contents.
    Run(EventId),
}

/// Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LinkSubject {
    Files(Vec<LinkedFile>),
    Request(FileRequest),
}

/// One version of a file. Requests name it by its position in the link.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LinkedFile {
    pub file: FileSubject,
    /// The number of complete downloads.
    pub downloads: u32,
    /// The ranges that were sent since the last complete download: sorted, apart from each other, each without its end.
    pub(super) sent: Vec<(u64, u64)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileRequest {
    /// The request's own subfolder. The first upload creates it.
    pub folder: FilePath,
    pub files_max: u32,
    /// The limit for all files together.
    pub bytes_max: u64,
    pub files: u32,
    pub bytes: u64,
    /// The files that had not passed their scan when their rows left the transfer log.
    #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
    pub(super) rejected: Vec<TransferId>,
}

/// A request without `rejected` has the hash that it had before that field.
impl Hash for FileRequest {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { folder, files_max, bytes_max, files, bytes, rejected } = self;
        (folder, files_max, bytes_max, files, bytes).hash(hasher);
        rejected.iter().for_each(|id| id.hash(hasher));
    }
}

impl Link {
    /// The maximum number of files that a link gives or accepts.
    pub const FILES_MAX: u32 = 100;
    pub const USES_MAX: u32 = 100;
    pub const NOTE_BYTES_MAX: usize = 1000;

    /// Empty for a file request.
    pub fn files(&self) -> &[LinkedFile] {
        match &self.subject {
            LinkSubject::Files(files) => files,
            LinkSubject::Request(_) => &[],
        }
    }

    pub fn request(&self) -> Option<&FileRequest> {
        match &self.subject {
            LinkSubject::Files(_) => None,
            LinkSubject::Request(request) => Some(request),
        }
    }

    /// The partner's login, if that has made the link.
    pub fn login(&self) -> Option<&AccountName> {
        if let LinkMaker::Login { name, .. } = &self.maker { Some(name) } else { None }
    }

    /// The same link without its downloads.
    pub(crate) fn renewed(&self) -> Self {
        let unread = |one: &LinkedFile| LinkedFile { file: one.file.clone(), downloads: 0, sent: Vec::new() };
        Self { subject: LinkSubject::Files(self.files().iter().map(unread).collect()), ..self.clone() }
    }

    /// The contents to which the link holds a reference until its grant ends.
    pub(crate) fn kept_contents(&self) -> impl Iterator<Item = BlobId> {
        let kept = if matches!(self.maker, LinkMaker::Run(_)) { self.files() } else { &[] };
        kept.iter().map(|one| one.file.blob)
    }
}

impl FileRequest {
    pub const USUAL_FILES: u32 = 20;

    pub fn bytes_left(&self) -> u64 {
        self.bytes_max.saturating_sub(self.bytes)
    }

    pub fn files_left(&self) -> u32 {
        self.files_max.saturating_sub(self.files)
    }
}

impl Grant {
    /// Whether the grant has not ended. Unlike an open one, it may have no use left.
    pub fn is_running(&self, now_ms: u64) -> bool {
        self.end.is_none() && now_ms < self.expires_ms
    }

    pub fn link(&self) -> Option<&Link> {
        if let GrantPurpose::Link(link) = &self.purpose { Some(link) } else { None }
    }

    /// The caller releases the contents.
    pub(crate) fn forget_linked_file(&mut self, contents: BlobId) {
        if let Some(LinkSubject::Files(files)) = self.link_subject_mut() {
            files.retain(|one| one.file.blob != contents);
        }
    }

    pub(super) fn link_subject_mut(&mut self) -> Option<&mut LinkSubject> {
        if let GrantPurpose::Link(link) = &mut self.purpose { Some(&mut link.subject) } else { None }
    }
}
