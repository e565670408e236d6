//! Folder listings.

use std::collections::BTreeMap;

use flotilla_model::{Entry, PartialUpload, Protocol, uploads};

use super::visible_entry::{folder_time_ms, not_found};
use super::{Attributes, Partner, VisibleEntry};
use crate::authority::{Operation, Permit};
use crate::codes;
use crate::problem::Problem;

/// Entries per response. Even with the longest names this stays below the 256 KiB that clients accept.
const ENTRIES: usize = 200;

/// A snapshot of a folder.
pub struct Listing {
    permit: Permit,
    after: Option<String>,
    /// Interrupted uploads and files that a route has just moved, by name. The client sees them as files; see `visible_entry`.
    parts: BTreeMap<String, Attributes>,
    stage: Stage,
}

#[derive(PartialEq, Eq)]
enum Stage {
    Begin,
    Entries,
    Parts,
    End,
}

impl Partner {
    /// Requires a quorum, because a stale listing would omit the newest files.
    pub async fn list(&self, path: &str) -> Result<Listing, Problem> {
        match self.look_in_latest(Operation::List(path.to_owned())).await? {
            (permit, VisibleEntry::Folder { .. }) => Ok(Listing::new(self, permit)),
            (permit, VisibleEntry::Nothing) => Err(not_found(&permit)),
            (permit, _) => Err(Problem::new(&codes::PARENT_IS_FILE, format!("/{} is a file", permit.path()))),
        }
    }
}

impl Listing {
    fn new(partner: &Partner, permit: Permit) -> Self {
        let state = permit.state();
        let account = permit.account();
        let mut parts = BTreeMap::new();
        for (_, row) in uploads::attempt_rows(state, account) {
            let (folder, name) = row.path.as_str().rsplit_once('/').unwrap_or(("", row.path.as_str()));
            if folder != permit.path() || parts.contains_key(name) {
                continue;
            }
            // An upload in progress has an empty row, which is listed only if it hides an older file.
            let is_listed = |part: &&PartialUpload| !part.parts.is_empty() || state.file(account, &row.path).is_some();
            if let Some(part) = state.shown_part(account, row.path.as_str()).filter(is_listed) {
                parts.insert(name.to_owned(), Attributes::file(part.parts_bytes(), part.created_ms));
            }
        }
        if partner.client.protocol != Protocol::Sftp {
            for (name, attributes) in partner.taken_from(state, permit.path()) {
                parts.entry(name).or_insert(attributes);
            }
        }
        Self { permit, after: None, parts, stage: Stage::Begin }
    }

    pub fn permit(&self) -> &Permit {
        &self.permit
    }

    /// The next entries; empty at the end.
    pub fn next_entries(&mut self) -> Vec<(String, Attributes)> {
        let mut found: Vec<(String, Attributes)> = Vec::new();
        if self.stage == Stage::Begin {
            let itself = Attributes::folder(self.permit.state().clock_ms());
            found.extend([(".".to_owned(), itself), ("..".to_owned(), itself)]);
            self.stage = Stage::Entries;
        }
        if self.stage == Stage::Entries {
            let after = self.after.take();
            let entries = self.permit.entries(after.as_deref());
            let mut count = 0;
            for (name, entry) in entries.take(ENTRIES) {
                count += 1;
                self.after = Some(name.to_owned());
                let attributes = match entry {
                    Entry::File(file) => Attributes::file(file.length, file.modified_ms()),
                    Entry::Folder(folder) => Attributes::folder(folder_time_ms(&self.permit, folder)),
                };
                found.push((name.to_owned(), self.parts.remove(name).unwrap_or(attributes)));
            }
            if count < ENTRIES {
                self.stage = Stage::Parts;
            }
        }
        if self.stage == Stage::Parts {
            while found.len() < 2 * ENTRIES
                && let Some(part) = self.parts.pop_first()
            {
                found.push(part);
            }
            if self.parts.is_empty() {
                self.stage = Stage::End;
            }
        }
        found
    }
}
