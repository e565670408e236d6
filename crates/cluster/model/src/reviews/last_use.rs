//! The last use of every login, of partners and staff alike. A partner's is derived from the activity log and from uploads, so it costs
//! no entry in the log.

use std::hash::Hash;

use serde::{Deserialize, Serialize};

use super::Reviews;
use crate::correction::Correction;
use crate::names::LoginName;
use crate::table::Table;
use crate::text::shortened;
use crate::tracking::Activity;
use crate::{AccountName, Administrator, NoSuchAdministrator, Outcome, Protocol, Rejection, State, legacy};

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

/// An administrator's latest request, with any of their credentials.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdministratorUse {
    /// Up to an hour earlier than the last request.
    pub at_ms: u64,
    /// Such as `password` or `token backup`.
    pub credential: String,
    pub remote: String,
}

/// Everything that counts as a use. The tables stay apart, because each has its own place in snapshots and in the digest.
#[derive(Clone, Default)]
pub(super) struct LastUses {
    pub(super) partners: Table<AccountName, LoginUse>,
    pub(super) administrators: Table<AccountName, AdministratorUse>,
    /// When each login was last enabled again.
    pub(super) enabled_ms: Table<LoginName, u64>,
}

impl LastUses {
    /// When the login was last used, enabled or created.
    pub(super) fn idle_since_ms(&self, login: &LoginName, created_ms: u64) -> u64 {
        let used_ms = match login {
            LoginName::Partner(name) => self.partners.get(name).map(|row| row.at_ms),
            LoginName::Administrator(name) => self.administrators.get(name).map(|row| row.at_ms),
        };
        used_ms.max(self.enabled_ms.get(login).copied()).unwrap_or(0).max(created_ms)
    }

    /// Drops the uses of removed administrators, and up to `limit` times of enabling.
    pub(super) fn forget_removed(&mut self, is_gone: impl Fn(&LoginName) -> bool, limit: usize) {
        let former = self.clone();
        for (login, _) in former.enabled_ms.iter().filter(|(login, _)| is_gone(login)).take(limit) {
            self.enabled_ms.remove(login);
        }
        for (name, _) in former.administrators.iter() {
            if is_gone(&LoginName::Administrator(name.clone())) {
                self.administrators.remove(name);
            }
        }
    }

    pub(super) fn redate(&mut self, by: Correction) {
        self.partners.change_all(|row| by.redate(&mut row.at_ms));
        self.administrators.change_all(|row| by.redate(&mut row.at_ms));
        self.enabled_ms.change_all(|at_ms| by.redate(at_ms));
    }
}

impl Reviews {
    /// Ignores the row of a removed administrator who had the same name.
    pub fn last_use_of(&self, administrator: &Administrator) -> Option<&AdministratorUse> {
        self.last_uses.administrators.get(&administrator.name).filter(|used| used.at_ms >= administrator.created_ms)
    }

    pub(crate) fn last_partner_use(&self, login: &AccountName) -> Option<&LoginUse> {
        self.last_uses.partners.get(login)
    }

    pub(crate) fn forget_partner_use(&mut self, login: &AccountName) {
        self.last_uses.partners.remove(login);
    }

    /// Counts the work in an SFTP or FTPS session as a use, because such a session can last for weeks.
    pub(crate) fn note_session_use(&mut self, login: &AccountName, protocol: Protocol, at_ms: u64) {
        let is_behind = |last: &LoginUse| last.at_ms.saturating_add(PRECISION_MS) <= at_ms;
        if matches!(protocol, Protocol::Sftp | Protocol::Ftps | Protocol::Ftp)
            && self.last_uses.partners.get(login).is_some_and(is_behind)
        {
            self.last_uses.partners.update(login, |last| last.at_ms = at_ms);
        }
    }
}

/// Reports from different nodes arrive in any order.
fn keep_latest<U: Clone + Hash>(table: &mut Table<AccountName, U>, name: &AccountName, used: U, at_ms: fn(&U) -> u64) {
    if table.get(name).is_none_or(|last| at_ms(last) <= at_ms(&used)) {
        table.insert(name.clone(), used);
    }
}

/// Call this for the row of a successful login.
pub(crate) fn note_login(state: &mut State, row: &Activity) {
    let name = row.login().unwrap_or(&row.account);
    // Rows arrive late, so the name may have passed to another account.
    let Some(login) = state.partners.login_row(name).filter(|login| *login.owner() == row.account) else { return };
    let means = match &row.target {
        Some(key) if state.partners.ssh_keys().contains(&(name.clone(), key.clone())) => LoginMeans::Key,
        Some(_) => LoginMeans::Certificate,
        None if row.protocol == Protocol::As2 => LoginMeans::Certificate,
        None if login.password.directory_person().is_some() => LoginMeans::Directory,
        None => LoginMeans::Password,
    };
    if let Some(key) = &row.target {
        state.partners.note_key_use(name, key, row.at_ms);
    }
    if legacy::records_login_uses(state) {
        let used = LoginUse { at_ms: row.at_ms, protocol: row.protocol, means, remote: row.remote.clone() };
        keep_latest(&mut state.reviews.last_uses.partners, name, used, |row| row.at_ms);
    }
}

pub(crate) fn note_administrator_use(
    state: &mut State,
    name: &AccountName,
    used: &AdministratorUse,
) -> Result<Outcome, Rejection> {
    if !state.administrators.contains(name) {
        return Err(NoSuchAdministrator { name: name.clone() }.into());
    }
    state.advance_clock(used.at_ms);
    let used = AdministratorUse {
        at_ms: used.at_ms.min(state.header.clock_ms),
        credential: shortened(used.credential.clone()),
        remote: shortened(used.remote.clone()),
    };
    keep_latest(&mut state.reviews.last_uses.administrators, name, used, |row| row.at_ms);
    Ok(Outcome::Done)
}

/// Gives a login that was enabled again the full time to be used.
pub(crate) fn restart_clock(state: &mut State, login: LoginName) {
    if legacy::records_login_uses(state) {
        state.reviews.last_uses.enabled_ms.insert(login, state.header.clock_ms);
    }
}
