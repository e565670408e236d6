//! The credentials that one login or administrator has or has made. Somebody with the password could have left any of them behind.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::grant::{Grant, GrantStatus};
use crate::ids::GrantId;
use crate::links::LinkMaker;
use crate::names::LoginName;
use crate::{AccountName, Sha256, SshKey, State};

const LABEL_CHARACTERS_MAX: usize = 40;
const NAMED_MAX: usize = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OwnedKind {
    Password,
    SecondFactor,
    RecoveryCodes,
    /// A recovery code that a login has used up.
    UsedRecoveryCode,
    SshKey,
    Certificate,
    ApiToken,
    Invitation,
    Link,
    /// The address that gets resets, and the mail about credentials.
    ContactAddress,
}

impl OwnedKind {
    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Password => "password",
            Self::SecondFactor => "second factor",
            Self::RecoveryCodes => "recovery codes",
            Self::UsedRecoveryCode => "used recovery code",
            Self::SshKey => "SSH key",
            Self::Certificate => "client certificate",
            Self::ApiToken => "API token",
            Self::Invitation => "invitation",
            Self::Link => "link",
            Self::ContactAddress => "contact address",
        }
    }
}

/// A credential without its secret.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OwnedCredential {
    pub kind: OwnedKind,
    /// Empty if an owner has only one of the kind.
    pub name: String,
}

impl OwnedCredential {
    pub(super) fn new(kind: OwnedKind, name: impl ToString) -> Self {
        Self { kind, name: name.to_string() }
    }

    pub(super) fn of_grant(kind: OwnedKind, id: GrantId, grant: &Grant) -> Self {
        Self::new(kind, format!("{id} ({})", grant.recipient))
    }

    /// A thief may have chosen the label, which must not add a line or a URL to the owner's mail.
    pub(super) fn of_key(key: &SshKey) -> Self {
        let plain = key.label.chars().filter(|letter| letter.is_ascii_alphanumeric() || " -_@".contains(*letter));
        let label: String = plain.take(LABEL_CHARACTERS_MAX).collect();
        let name = if label.is_empty() { key.fingerprint.clone() } else { format!("{} ({label})", key.fingerprint) };
        Self { kind: OwnedKind::SshKey, name }
    }
}

impl fmt::Display for OwnedCredential {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let gap = if self.name.is_empty() { "" } else { " " };
        write!(formatter, "{}{gap}{}", self.kind.name(), self.name)
    }
}

/// `None` if the owner has no second factor.
pub(super) fn recovery_codes<'a>(state: &'a State, owner: &LoginName) -> Option<&'a [Sha256]> {
    match owner {
        LoginName::Partner(name) => Some(&state.partners.second_factor(name)?.recovery_codes[..]),
        LoginName::Administrator(name) => Some(&state.administrators.second_factor(name)?.recovery_codes[..]),
    }
}

/// The owner's second factor, keys, certificates and tokens, with those that an administrator has made for others.
pub(super) fn held_by(state: &State, owner: &LoginName) -> Vec<OwnedCredential> {
    let factor = recovery_codes(state, owner).map(|_| OwnedCredential::new(OwnedKind::SecondFactor, ""));
    let mut found = Vec::from_iter(factor);
    match owner {
        LoginName::Partner(name) => found.extend(state.partners.ssh_keys_of(name).map(OwnedCredential::of_key)),
        LoginName::Administrator(name) => {
            let is_own = |owner: &AccountName, maker: &str| owner == name || maker == name.as_str();
            let all = &state.administrators;
            let certificates = all.certificates().iter().filter(|(_, row)| is_own(&row.owner, &row.created_by));
            found.extend(certificates.map(|(hash, _)| OwnedCredential::new(OwnedKind::Certificate, hash)));
            let tokens = all.api_tokens().values().filter(|row| is_own(&row.owner, &row.created_by));
            found.extend(tokens.map(|row| OwnedCredential::new(OwnedKind::ApiToken, &row.name)));
        }
    }
    found
}

/// The credentials that outlast a new password. Programs and partners depend on them, so a person decides which ones to end.
pub fn kept_credentials(state: &State, owner: &LoginName) -> Vec<OwnedCredential> {
    let mut found = held_by(state, owner);
    let refused = super::refused_with(state, owner);
    found.retain(|credential| !refused.contains(credential));
    if let LoginName::Administrator(name) = owner {
        let open = state.grants.iter().filter(|(_, grant)| {
            grant.invitation().is_some()
                && grant.maker == name.as_str()
                && grant.status(state.clock_ms()) == GrantStatus::Open
        });
        found.extend(open.map(|(id, grant)| OwnedCredential::of_grant(OwnedKind::Invitation, *id, grant)));
    }
    found
}

/// The remark for the person who has to check these credentials. `None` if there are none.
pub fn kept_in_words(kept: &[impl ToString]) -> Option<String> {
    names_in_words(kept).map(|names| format!("these stay valid, so check them: {names}"))
}

/// A list of bounded length. `None` if it would be empty.
pub(super) fn names_in_words(all: &[impl ToString]) -> Option<String> {
    let mut names: Vec<_> = all.iter().take(NAMED_MAX).map(ToString::to_string).collect();
    let more = all.len() - names.len();
    names.extend((more > 0).then(|| format!("and {more} more in the access review")));
    (!names.is_empty()).then(|| names.join(", "))
}

/// The links that the owner has made, and that have not ended.
pub(crate) fn links_of(state: &State, owner: &LoginName) -> Vec<GrantId> {
    let is_own = |grant: &Grant| match (grant.link().map(|link| &link.maker), owner) {
        (Some(LinkMaker::Login { name, .. }), LoginName::Partner(own))
        | (Some(LinkMaker::Administrator { name, .. }), LoginName::Administrator(own)) => {
            name == own && grant.end.is_none()
        }
        _ => false,
    };
    match owner {
        LoginName::Partner(name) => {
            let of_account = state.grants.of_account(state.partners.account_of(name));
            of_account.filter(|(_, grant)| is_own(grant)).map(|(id, _)| id).collect()
        }
        LoginName::Administrator(name) => {
            state.grants.of_administrator(name).filter(|(_, grant)| is_own(grant)).map(|(id, _)| id).collect()
        }
    }
}
