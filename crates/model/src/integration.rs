//! Services of the company that the cluster works with, such as a directory of people.

use serde::{Deserialize, Serialize};

use crate::names::AccountName;
use crate::party::Sealed;
use crate::state::State;

/// Longest settings of one integration, with addresses and CAs.
pub(crate) const INTEGRATION_MAX_BYTES: usize = 64 << 10;
/// Most integrations that each node looks after all the time.
pub(crate) const INTEGRATIONS_MAX: usize = 50;
/// Most sites, keys and calendars: a company has some for each partner.
pub(crate) const OF_PARTNERS_MAX: usize = 10_000;

/// A service, as every node reaches it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Integration {
    /// Such as `directory`.
    pub kind: String,
    /// Its addresses, in the order in which they are tried.
    pub urls: Vec<String>,
    /// CAs of its certificates in PEM, besides those that the nodes trust anyway.
    pub authorities_pem: String,
    /// A password under a key of the cluster secret.
    pub secret: Option<Sealed>,
    /// JSON, of a form that depends on the kind. Nothing here reads it.
    pub settings: String,
    /// Raised by every change.
    pub version: u64,
}

impl Integration {
    pub const SITE: &str = "site";
    pub const SCANNER: &str = "scanner";
    pub const MAIL: &str = "mail";
    pub const TRACKING: &str = "tracking";
    pub const STORE: &str = "store";
    pub const PGP_KEY: &str = "pgp-key";
    pub const CALENDAR: &str = "calendar";
    /// The kinds that routes and the tracking feed work with.
    pub const SERVICES: [&str; 7] =
        [Self::SITE, Self::SCANNER, Self::MAIL, Self::TRACKING, Self::STORE, Self::PGP_KEY, Self::CALENDAR];

    pub(crate) fn is_of_partners(&self) -> bool {
        [Self::SITE, Self::PGP_KEY, Self::CALENDAR].contains(&self.kind.as_str())
    }

    pub(crate) fn text_bytes(&self) -> usize {
        let urls: usize = self.urls.iter().map(String::len).sum();
        self.kind.len() + urls + self.authorities_pem.len() + self.settings.len()
    }
}

/// Wrong passwords of a person in a directory, which would lock them there if there were more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DirectoryRefusals {
    pub count: u32,
    pub first_ms: u64,
}

impl DirectoryRefusals {
    /// So long they count. Directories forget them after as long, or later.
    pub const WINDOW_MS: u64 = 15 * 60_000;
}

/// A person whose password a directory knows. Stands in the place of a password's hash, which no password matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryPerson {
    /// The name of the integration.
    pub directory: String,
    /// An id that the directory never changes.
    pub id: String,
    /// The directory does not know them, or does not let them in.
    pub is_gone: bool,
}

const PRESENT: &str = "$directory$";
const GONE: &str = "$directory-gone$";

impl DirectoryPerson {
    pub fn read(password_hash: &str) -> Option<Self> {
        // A disabled administrator has a mark before it: see `Administrator::is_enabled`.
        let text = password_hash.trim_start_matches('!');
        let (rest, is_gone) = match text.strip_prefix(PRESENT) {
            Some(rest) => (rest, false),
            None => (text.strip_prefix(GONE)?, true),
        };
        let (directory, id) = rest.split_once('$')?;
        Some(Self { directory: directory.to_owned(), id: id.to_owned(), is_gone })
    }

    pub fn to_hash(&self) -> String {
        let mark = if self.is_gone { GONE } else { PRESENT };
        format!("{mark}{}${}", self.directory, self.id)
    }
}

impl State {
    /// Wrong passwords of this person within the last quarter of an hour.
    pub fn directory_refusals(&self, name: &AccountName, now_ms: u64) -> u32 {
        let row = self.directory_refusals.get(name);
        let recent = row.filter(|row| now_ms < row.first_ms.saturating_add(DirectoryRefusals::WINDOW_MS));
        recent.map_or(0, |row| row.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_person_of_a_directory_is_known_by_the_place_of_the_hash() {
        let ann = DirectoryPerson { directory: "corp".to_owned(), id: "a$b".to_owned(), is_gone: false };
        assert_eq!(DirectoryPerson::read(&ann.to_hash()), Some(ann.clone()));
        let gone = DirectoryPerson { is_gone: true, ..ann };
        assert_eq!(DirectoryPerson::read(&format!("!{}", gone.to_hash())), Some(gone));
        for other in ["$argon2id$v=19$m=1", "", "!", "$directory$corp"] {
            assert_eq!(DirectoryPerson::read(other), None);
        }
    }
}
