//! The last use of each login. It is derived from the rows of the activity log and from uploads, so it costs no entry in the log.

use serde::{Deserialize, Serialize};

use super::Partners;
use crate::legacy;
use crate::names::AccountName;
use crate::state::State;
use crate::tracking::Activity;
use crate::transfers::Protocol;

/// Nodes report a client's repeated logins at this interval, too.
const PRECISION_MS: u64 = 3_600_000;

/// The latest successful login under one name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoginUse {
    /// Up to an hour earlier than the last use.
    pub at_ms: u64,
    pub protocol: Protocol,
    pub means: LoginMeans,
    /// The client's address.
    pub remote: String,
}

/// The credential with which a client has logged in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LoginMeans {
    Password,
    /// A directory or a sign-on provider has vouched for the person.
    Directory,
    Key,
    /// An SSH certificate, or that of an AS2 partner.
    Certificate,
}

impl LoginMeans {
    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Password => "password",
            Self::Directory => "directory",
            Self::Key => "SSH key",
            Self::Certificate => "certificate",
        }
    }
}

/// Call this for the row of a successful login.
pub(crate) fn note_login(state: &mut State, row: &Activity) {
    let name = row.login().unwrap_or(&row.account);
    // Rows arrive late, so the name may have passed to another account.
    let Some(login) = state.partners.login_row(name).filter(|login| *login.owner() == row.account) else { return };
    let means = match &row.target {
        Some(key) if state.partners.ssh_keys.contains(&(name.clone(), key.clone())) => LoginMeans::Key,
        Some(_) => LoginMeans::Certificate,
        None if row.protocol == Protocol::As2 => LoginMeans::Certificate,
        None if login.password.directory_person().is_some() => LoginMeans::Directory,
        None => LoginMeans::Password,
    };
    if let Some(key) = &row.target {
        state.partners.note_key_use(name, key, row.at_ms);
    }
    let is_latest = state.partners.login_uses.get(name).is_none_or(|last| last.at_ms <= row.at_ms);
    if is_latest && legacy::records_login_uses(state) {
        let used = LoginUse { at_ms: row.at_ms, protocol: row.protocol, means, remote: row.remote.clone() };
        state.partners.login_uses.insert(name.clone(), used);
    }
}

impl Partners {
    /// Counts the work in an SFTP or FTPS session as a use, because such a session can last for weeks.
    pub(crate) fn note_session_use(&mut self, login: &AccountName, protocol: Protocol, at_ms: u64) {
        let is_behind = |last: &LoginUse| last.at_ms.saturating_add(PRECISION_MS) <= at_ms;
        if matches!(protocol, Protocol::Sftp | Protocol::Ftps | Protocol::Ftp)
            && self.login_uses.get(login).is_some_and(is_behind)
        {
            self.login_uses.update(login, |last| last.at_ms = at_ms);
        }
    }
}
