//! Tells a partner who has logged in why its programs could not. The client that is refused learns nothing.

use flotilla_languages::{Language, Text};
use flotilla_model::{AccountName, Activity, Protocol};
use flotilla_receipts::Records;

use crate::page::overview::RECENT_MS;
use crate::request::head::RequestHead;

const LINES_MAX: usize = 3;

/// Parts of the recorded reasons, and the texts that explain them. The first match counts. The reasons themselves are never shown,
/// because some name directories and nodes.
const REASONS: &[(&str, &str)] = &[
    ("too many failed logins", "too-many"),
    ("too many wrong passwords", "too-many"),
    ("from this address", "address"),
    ("wrong password", "password"),
    ("refused the name or the password", "password"),
    ("password expired", "password-expired"),
    ("does not have this key", "key"),
    ("key has expired", "key-expired"),
    ("private key", "private-key"),
    ("certificate", "certificate"),
    ("one-time code", "code"),
    ("without TLS", "tls"),
    ("plain FTP", "tls"),
    ("this protocol", "protocol"),
    ("limited to SSH keys", "keys-only"),
    ("a key and a password", "key-and-password"),
    ("is disabled", "disabled"),
    ("has expired", "disabled"),
    ("no longer admits", "disabled"),
    ("connections", "sessions"),
];

/// Why a login was refused, and what to do.
pub(crate) fn reason(language: Language, row: &Activity) -> Text {
    let recorded = row.failure.as_deref().unwrap_or_default();
    let known = REASONS.iter().find(|(part, _)| recorded.contains(part));
    language.text(&format!("refused-login.{}", known.map_or("unknown", |(_, key)| key)))
}

/// The latest refusal of one login for one reason.
pub(super) struct RefusedLogin {
    login: AccountName,
    /// The login, the protocol and the address.
    pub(super) client: Text,
    pub(super) reason: Text,
    pub(super) at_ms: u64,
}

/// The address that reads the page, as the activity log writes it.
pub(super) fn address_of(head: RequestHead<'_>) -> String {
    head.address().to_canonical().to_string()
}

/// A person's own typing errors at the browser's `address` are left out.
pub(super) fn recent(
    records: Records<'_>,
    login: &AccountName,
    language: Language,
    address: &str,
    now_ms: u64,
) -> Vec<RefusedLogin> {
    let mut lines: Vec<RefusedLogin> = Vec::new();
    for row in flotilla_receipts::refused_logins(records, login, now_ms.saturating_sub(RECENT_MS)) {
        let (name, reason) = (row.login().unwrap_or(&row.account), reason(language, row));
        let is_own = name == login && row.protocol == Protocol::Https && row.remote == address;
        if !is_own && lines.len() < LINES_MAX && !lines.iter().any(|line| line.login == *name && line.reason == reason)
        {
            let client = language.text("refused-login.client").with("login", name).with("address", &row.remote);
            let client = client.with("protocol", row.protocol.name().to_uppercase());
            lines.push(RefusedLogin { login: name.clone(), client, reason, at_ms: row.at_ms });
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reason_has_a_text() {
        for key in REASONS.iter().map(|(_, key)| *key).chain(["unknown"]) {
            assert!(Language::english().optional_text(&format!("refused-login.{key}")).is_some(), "{key}");
        }
    }
}
