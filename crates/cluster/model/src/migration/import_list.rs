//! The names and hashes to which the approval of an import is bound.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// Everything that an import may do in one account. Paths are in the composed Unicode form.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ImportList {
    /// The SHA-256 of each file, in hexadecimal.
    pub files: BTreeMap<String, String>,
    pub remove: BTreeSet<String>,
    /// The folders that no file brings with it.
    pub folders: BTreeSet<String>,
}

impl ImportList {
    /// The limit for the lists of one request as JSON, which must fit into one entry of the log.
    pub const BYTES_MAX: usize = 400 << 10;

    /// An import with an empty list can only compare.
    pub fn is_empty(&self) -> bool {
        self.files.is_empty() && self.remove.is_empty() && self.folders.is_empty()
    }

    pub(crate) fn in_words(&self) -> impl Iterator<Item = String> {
        let removals = self.remove.iter().map(|path| format!("delete /{path}"));
        let files = self.files.iter().map(|(path, sha256)| format!("store /{path}, SHA-256 {sha256}"));
        removals.chain(files).chain(self.folders.iter().map(|path| format!("create the folder /{path}")))
    }
}
