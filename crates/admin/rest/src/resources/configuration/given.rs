//! Compares the file's references with the values and secrets that are given.

use std::collections::BTreeSet;

use super::errors::{ERRORS_MAX, FileError};
use super::item::Fields;
use super::reader::Entry;

/// An export refers to one secret for each account.
const NAMES_SHOWN: usize = 10;

fn secrets_of(entries: &[Entry]) -> BTreeSet<&str> {
    entries.iter().flat_map(|entry| &entry.secrets).map(String::as_str).collect()
}

/// The keys that use a secret as a value, which reports and exports would show.
pub(super) fn exposed_secrets(entries: &[Entry]) -> Vec<FileError> {
    let secrets = secrets_of(entries);
    let mut errors = Vec::new();
    for entry in entries {
        let exposed = entry.values.iter().filter(|(_, name)| secrets.contains(name.as_str()));
        for (path, name) in exposed.take(ERRORS_MAX - errors.len()) {
            let message = format!("{name:.200} is also used as a secret, and a value is not hidden: use another name");
            errors.push(entry.error(path, message));
        }
    }
    errors
}

/// Names what is missing and what is left over. Otherwise a misspelt name would keep an old secret without notice.
pub(super) fn mismatches(entries: &[Entry], given: &Fields) -> Vec<String> {
    let mut used = secrets_of(entries);
    let missing: Vec<&str> = used.iter().copied().filter(|name| !given.contains_key(*name)).collect();
    used.extend(entries.iter().flat_map(|entry| &entry.values).map(|(_, name)| name.as_str()));
    let unused: Vec<&str> = given.keys().map(String::as_str).filter(|name| !used.contains(name)).collect();
    [("not given, so the stored secrets stay", missing), ("given, but not used by the file", unused)]
        .into_iter()
        .filter(|(_, names)| !names.is_empty())
        .map(|(what, names)| format!("{what}: {}", listed(&names)))
        .collect()
}

pub(super) fn listed(names: &[&str]) -> String {
    let shown: Vec<_> = names.iter().take(NAMES_SHOWN).map(|name| format!("{name:.200}")).collect();
    match names.len() - shown.len() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}
