//! External services that the cluster uses, such as a user directory.

use serde::{Deserialize, Serialize};

use crate::names::AccountName;
use crate::sealed::Sealed;
use crate::state::State;

/// The maximum size of an integration's settings, including addresses and CAs.
pub(crate) const INTEGRATION_MAX_BYTES: usize = 64 << 10;
/// The maximum number of integrations that every node monitors continuously.
pub(crate) const INTEGRATIONS_MAX: usize = 50;
/// The maximum number of sites, keys, calendars, and AS2 partners and identities. A company may have several per partner.
pub(crate) const OF_PARTNERS_MAX: usize = 10_000;

/// The settings that all nodes use to connect to a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Integration {
    /// The kind of service, such as `directory`.
    pub kind: String,
    /// The service's addresses, in the order they are tried.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub urls: Vec<String>,
    /// CAs for the service's certificates in PEM format, in addition to those that the nodes already trust.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub authorities_pem: String,
    /// A password, encrypted under a key derived from the cluster secret.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub secret: Option<Sealed>,
    /// JSON whose schema depends on the kind. This crate does not read it.
    pub settings: String,
    /// Incremented by every change.
    pub version: u64,
}

impl Integration {
    pub const EDGE: &str = "edge";
    pub const SITE: &str = "site";
    pub const SCANNER: &str = "scanner";
    pub const MAIL: &str = "mail";
    pub const TRACKING: &str = "tracking";
    pub const STORE: &str = "store";
    pub const PGP_KEY: &str = "pgp-key";
    pub const CALENDAR: &str = "calendar";
    pub const AS2_PARTNER: &str = "as2-partner";
    pub const AS2_IDENTITY: &str = "as2-identity";
    /// The kinds that routes and the tracking feed work with.
    pub const SERVICES: [&str; 9] = [
        Self::SITE,
        Self::SCANNER,
        Self::MAIL,
        Self::TRACKING,
        Self::STORE,
        Self::PGP_KEY,
        Self::CALENDAR,
        Self::AS2_PARTNER,
        Self::AS2_IDENTITY,
    ];

    pub(crate) fn is_of_partners(&self) -> bool {
        [Self::SITE, Self::PGP_KEY, Self::CALENDAR, Self::AS2_PARTNER, Self::AS2_IDENTITY].contains(&self.kind.as_str())
    }

    pub(crate) fn text_bytes(&self) -> usize {
        let urls: usize = self.urls.iter().map(String::len).sum();
        self.kind.len() + urls + self.authorities_pem.len() + self.settings.len()
    }
}

/// Counts a directory user's failed password attempts. Too many would lock the user out in the directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DirectoryRefusals {
    pub count: u32,
    pub first_ms: u64,
}

impl DirectoryRefusals {
    /// How long a failed attempt is counted. Directories remember failed attempts at least this long.
    pub const WINDOW_MS: u64 = 15 * 60_000;
}

impl State {
    /// The number of failed password attempts for this user in the last 15 minutes.
    pub fn directory_refusals(&self, name: &AccountName, now_ms: u64) -> u32 {
        let row = self.directory_refusals.get(name);
        let recent = row.filter(|row| now_ms < row.first_ms.saturating_add(DirectoryRefusals::WINDOW_MS));
        recent.map_or(0, |row| row.count)
    }
}
