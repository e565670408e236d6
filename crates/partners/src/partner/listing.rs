//! Folders that clients read.

use std::collections::BTreeMap;
use std::sync::Arc;

use flotilla_model::{Entry, State};

use super::{Attributes, Partner, unfinished};

/// Entries of one answer: with the longest names, less than the 256 KiB that clients take.
const ENTRIES: usize = 200;

/// A folder at one moment.
pub struct Listing {
    state: Arc<State>,
    path: String,
    after: Option<String>,
    /// Uploads that broke off, by name. The client sees them as files: see `seen`.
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

impl Listing {
    pub fn new(partner: &Partner, state: Arc<State>, path: String) -> Self {
        let mut parts = BTreeMap::new();
        for (_, part) in unfinished(&state, &partner.account) {
            let (folder, name) = part.path.as_str().rsplit_once('/').unwrap_or(("", part.path.as_str()));
            // An upload in progress has an empty row, which is listed only in place of an older file.
            let is_listed = match state.file(&partner.account, &part.path) {
                Some(older) => part.created_ms >= older.arrived_ms,
                None => !part.parts.is_empty(),
            };
            if folder == path && is_listed {
                parts.insert(name.to_owned(), Attributes::file(part.parts_bytes(), part.created_ms));
            }
        }
        Self { state, path, after: None, parts, stage: Stage::Begin }
    }

    /// The next entries; none at the end.
    pub fn next(&mut self, partner: &Partner) -> Vec<(String, Attributes)> {
        let mut found: Vec<(String, Attributes)> = Vec::new();
        if self.stage == Stage::Begin {
            let itself = Attributes::folder(self.state.clock_ms());
            found.extend([(".".to_owned(), itself), ("..".to_owned(), itself)]);
            self.stage = Stage::Entries;
        }
        if self.stage == Stage::Entries {
            let after = self.after.take();
            let entries = self.state.list_folder(&partner.account, &self.path, after.as_deref());
            let mut count = 0;
            for (name, entry) in entries.take(ENTRIES) {
                count += 1;
                self.after = Some(name.to_owned());
                let attributes = match entry {
                    Entry::File(file) => Attributes::file(file.length, file.modified_ms()),
                    Entry::Folder(folder) => Attributes::folder(folder.record().modified_ms),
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
