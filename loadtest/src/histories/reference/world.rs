//! One state that the cluster may be in, and the rules by which operations change it.

use std::collections::BTreeMap;

use super::contents::{Contents, Piece, Source};

/// One of a history's two file names: 0 or 1.
pub(in crate::histories) type Name = usize;
pub(in crate::histories) type TransferId = usize;

/// The file and the partial upload (the part) stored under one name.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    pub(super) file: Option<Contents>,
    /// The latest overwrite by SFTP or FTPS, until it completes or something else replaces it.
    pub(super) part: Option<Source>,
}

impl Entry {
    /// A partial upload must be shown instead of an older file. If there is no file, showing the partial upload is optional.
    pub(super) fn hides_file(&self) -> bool {
        self.part.is_some() && self.file.is_some()
    }

    /// Whether SFTP and FTPS deliver these bytes.
    pub(super) fn shows(&self, bytes: &[u8]) -> bool {
        !self.hides_file() && self.file.as_ref().is_some_and(|file| file.equals(bytes))
    }
}

/// The existing bytes that a transfer extends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Base {
    /// A complete put, which replaces any existing contents.
    Nothing,
    /// An append to this version, or to a missing file.
    File(Option<Contents>),
    /// A resume.
    Part(Source),
    /// An append that began while a partial upload was visible. It must be refused.
    Hidden,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Transfer {
    pub(super) name: Name,
    pub(super) base: Base,
    /// Whether another writer has used the name, which allows the server to refuse the transfer.
    pub(super) is_contested: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::histories) enum Change {
    /// An overwrite by SFTP or FTPS begins.
    Mark(Name, Source),
    /// A transfer of these bytes becomes a file.
    Commit(TransferId, Piece),
    /// A rename to the other name. Partial uploads are invisible to HTTPS.
    Rename {
        from: Name,
        sees_parts: bool,
    },
    Delete {
        name: Name,
        sees_parts: bool,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct World {
    pub(super) entries: [Entry; 2],
    pub(super) transfers: BTreeMap<TransferId, Transfer>,
    /// Changes with an unknown outcome that have not happened yet. Each may happen at any later time.
    pub(super) pending: Vec<Change>,
}

impl World {
    /// The worlds in which the change has succeeded. There are none if it must be refused.
    pub(super) fn after(&self, change: Change) -> Vec<Self> {
        let mut next = self.clone();
        match change {
            Change::Mark(name, source) => {
                next.set(name, Entry { file: self.entries[name].file.clone(), part: Some(source) });
                vec![next]
            }
            Change::Commit(id, piece) => {
                let Some(transfer) = next.transfers.remove(&id) else { return Vec::new() };
                let Some(file) = self.result_of(&transfer, piece) else { return Vec::new() };
                next.set(transfer.name, Entry { file: Some(file), part: None });
                vec![next]
            }
            Change::Rename { from, sees_parts } => {
                let entry = &self.entries[from];
                if entry.file.is_none() || sees_parts && entry.hides_file() {
                    return Vec::new();
                }
                next.set(1 - from, Entry { file: entry.file.clone(), part: None });
                next.without_file(from, sees_parts)
            }
            Change::Delete { name, sees_parts } => {
                let entry = &self.entries[name];
                let is_there = entry.file.is_some() || sees_parts && entry.part.is_some();
                if is_there { next.without_file(name, sees_parts) } else { Vec::new() }
            }
        }
    }

    fn result_of(&self, transfer: &Transfer, piece: Piece) -> Option<Contents> {
        let entry = &self.entries[transfer.name];
        match &transfer.base {
            Base::Nothing => Some(Contents(vec![piece])),
            Base::File(file) if *file == entry.file && !entry.hides_file() => {
                let mut longer = file.clone().unwrap_or_default();
                longer.0.push(piece);
                Some(longer)
            }
            Base::Part(source) if entry.part == Some(*source) => Some(Contents(vec![source.from(0)])),
            Base::File(_) | Base::Part(_) | Base::Hidden => None,
        }
    }

    /// When HTTPS removes a hidden file, the partial upload may remain, because no resume can mix the two any more.
    fn without_file(mut self, name: Name, sees_parts: bool) -> Vec<Self> {
        let part = self.entries[name].part.filter(|_| !sees_parts);
        self.set(name, Entry { file: None, part });
        vec![self]
    }

    fn set(&mut self, name: Name, entry: Entry) {
        self.entries[name] = entry;
        self.contest(name);
    }

    /// Marks the open transfers of a name as contested, so that the server may refuse them.
    pub(super) fn contest(&mut self, name: Name) {
        for transfer in self.transfers.values_mut().filter(|transfer| transfer.name == name) {
            transfer.is_contested = true;
        }
    }

    pub(super) fn has_transfer(&self, name: Name) -> bool {
        self.transfers.values().any(|transfer| transfer.name == name)
    }

    /// Whether a healthy cluster may refuse the change.
    pub(super) fn may_refuse(&self, change: Change) -> bool {
        let is_busy = |name: Name| self.has_transfer(name);
        let is_contested = match change {
            Change::Mark(..) => false,
            Change::Commit(id, _) => self.transfers.get(&id).is_some_and(|transfer| transfer.is_contested),
            Change::Rename { .. } => is_busy(0) || is_busy(1),
            Change::Delete { name, .. } => is_busy(name),
        };
        is_contested || self.after(change).is_empty()
    }
}
