//! Treats canonically equivalent Unicode spellings of a name as the same name. An "ä" is one character on Windows and Linux, but two (a
//! letter and its dots) in names that a Mac sends.
//!
//! New names are stored in composed form (NFC). Existing names are found however they were spelled.

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};

use crate::{AccountName, FilePath, State};

/// The path in its stored spelling, or in the spelling under which it will be stored.
pub fn spelled(state: &State, account: &AccountName, path: &str) -> String {
    let mut found = String::with_capacity(path.len());
    if path.is_ascii() {
        found.push_str(path);
        return found;
    }
    for name in path.split('/') {
        if !found.is_empty() {
            found.push('/');
        }
        let short = ComposingNormalizerBorrowed::new_nfc().normalize(name);
        let long = DecomposingNormalizerBorrowed::new_nfd().normalize(name);
        let is_there = |name: &&str| state.stored_entry(account, &format!("{found}{name}")).is_some();
        let known = [name, &short, &long].into_iter().find(is_there);
        // Earlier releases did not compose the folders of rules, which exist without being stored.
        let is_implied = || state.entry(account, &format!("{found}{long}")).is_some();
        let name = known.unwrap_or_else(|| if is_implied() { &long } else { &short });
        found.push_str(name);
    }
    // A few characters are longer in NFC. If that exceeds a limit, the path keeps the client's spelling.
    if FilePath::parse(&found).is_ok() { found } else { path.to_owned() }
}
