//! Invitations and password resets: who can get one, and what cancels it.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::grant::{Grant, GrantEnd};
use super::lifecycle::forget;
use super::mail_limits::MailLimit;
use super::{GrantPurpose, add, check_available, check_new, end};
use crate::ids::GrantId;
use crate::named::is_default;
use crate::{
    AccountName, BlobId, CannotInvite, FilePath, GrantClosed, IntegrationName, Outcome, Protocol, Rejection, State,
    TemporaryNames, TransferId, files, parameter_names,
};

const RESET_LIFETIME_MS: u64 = 3_600_000;
/// Anybody can ask for a reset, so a login gets at most one in this time.
const RESET_PAUSE_MS: u64 = 600_000;

/// The guest chooses the login's credentials, and tests them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invitation {
    pub login: AccountName,
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_set_password: bool,
    /// The OpenPGP key that the guest has given. It may still wait for an administrator to make it the account's key.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pgp_key: Option<IntegrationName>,
    /// The latest one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub test_file: Option<TestFile>,
    /// The maker has lost the right to invite this login.
    #[serde(default, skip_serializing_if = "is_default", with = "crate::named::only")]
    pub is_orphaned: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TestFile {
    pub path: FilePath,
    pub length: u64,
    pub protocol: Protocol,
    /// Set while the file lies in the account's folder.
    pub(super) blob: Option<BlobId>,
    pub at_ms: u64,
}

impl Hash for Invitation {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { login, has_set_password, pgp_key, test_file, is_orphaned } = self;
        (login, has_set_password, pgp_key, test_file).hash(hasher);
        if *is_orphaned {
            is_orphaned.hash(hasher);
        }
    }
}

/// Why a login cannot be invited, apart from its address.
pub(super) fn obstacle(state: &State, name: &AccountName) -> Option<&'static str> {
    let Some(login) = state.login(name) else { return Some("the login does not exist") };
    if login.row.password.directory_person().is_some() {
        Some("a directory or a sign-on provider checks its password")
    } else if login.is_first() && state.settings_of(name).is_logins_only() {
        Some("the account's own name cannot log in: invite one of its logins")
    } else if !login.is_enabled() {
        Some("it is disabled")
    } else if login.expires_ms().is_some_and(|at_ms| at_ms <= state.header.clock_ms) {
        Some("it has expired")
    } else {
        None
    }
}

/// Whether the login page offers a password reset.
pub fn offers_reset(state: &State) -> bool {
    let is_off =
        state.parameters.effective(parameter_names::PARTNER_RESET, None).is_some_and(|row| row.value == "false");
    !is_off && check_available(state).is_ok()
}

/// A login without a password cannot be reset, or anybody could revive its revoked invitation.
pub fn may_reset(state: &State, name: &AccountName) -> bool {
    let has_password =
        state.login(name).is_some_and(|login| login.row.password.hash().is_some() && !login.is_keys_only());
    has_password
        && offers_reset(state)
        && super::makers::leaver_behind_address(state, name).is_none()
        && obstacle(state, name).is_none()
}

pub(super) fn invite(
    state: &mut State,
    account: &AccountName,
    login: &AccountName,
    language: &str,
    by: &str,
    lifetime_ms: u64,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    check_available(state)?;
    let refusal = |reason: &str| CannotInvite { login: login.clone(), reason: reason.to_owned() };
    let found = state.login(login).filter(|found| found.account.name == *account);
    let found = found.ok_or_else(|| refusal("the account has no such login"))?;
    if let Some(reason) = obstacle(state, login) {
        return Err(refusal(reason).into());
    }
    let recipient = found.mail().ok_or_else(|| refusal("its contact is not one mail address"))?.to_owned();
    let invitation = Invitation {
        login: login.clone(),
        has_set_password: false,
        pgp_key: None,
        test_file: None,
        is_orphaned: false,
    };
    let purpose = GrantPurpose::Invitation(invitation);
    let grant = Grant::new(purpose, account.clone(), by.to_owned(), recipient, language.to_owned(), 0);
    check_new(state, &grant)?;
    state.advance_clock(now_ms);
    if super::makers::leaver_behind_address(state, login).is_some() {
        // The inviter now answers for the address.
        let maker = super::CredentialMaker::of(state, by);
        crate::partners::note_contact_maker(&mut state.partners, maker, login);
    }
    if let Some((former, _)) = state.grants.invitation_of(account, login) {
        forget(state, former);
    }
    // The time counts from here, because the command may have waited for an approval.
    let expires_ms = state.header.clock_ms.saturating_add(lifetime_ms);
    Ok(Outcome::Version(add(state, Grant { uses_max: Some(1), expires_ms, ..grant }).0))
}

/// Earlier resets stay open, so that a stranger's request cannot void the link that the owner is about to open.
pub(super) fn request_reset(
    state: &mut State,
    name: &AccountName,
    language: &str,
    remote: &str,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let login = state.login_named(name).filter(|login| may_reset(state, login.name())).ok_or(GrantClosed)?;
    let recipient = login.mail().ok_or(GrantClosed)?.to_owned();
    let pause = MailLimit::once("password resets of one login", login.name().as_str(), RESET_PAUSE_MS);
    let purpose = GrantPurpose::Reset { login: login.name().clone() };
    let maker = format!("a visitor at {remote}");
    let grant = Grant::new(purpose, login.account.name.clone(), maker, recipient, language.to_owned(), 0);
    pause.check(state)?;
    check_new(state, &grant)?;
    state.advance_clock(now_ms);
    pause.count(state);
    let expires_ms = state.header.clock_ms.saturating_add(RESET_LIFETIME_MS);
    Ok(Outcome::Version(add(state, Grant { uses_max: Some(1), expires_ms, ..grant }).0))
}

/// Call this after a change of an account or of one of its logins. Cancels the invitations and resets of a login that is disabled, has
/// another address, or has got a new password.
pub(crate) fn review_logins(state: &mut State, account: &AccountName, new_password_of: Option<&AccountName>) {
    let mut gone = Vec::new();
    let mut stale = Vec::new();
    for (id, grant) in state.grants.starting_at(account, Some(AccountName::lowest())) {
        match grant.purpose.login().and_then(|name| state.login(name)) {
            None => gone.push(id),
            Some(login) => {
                let is_same = login.mail() == Some(grant.recipient.as_str()) && new_password_of != Some(login.name());
                stale.extend((!is_same || !login.is_enabled()).then_some(id));
            }
        }
    }
    gone.into_iter().for_each(|id| forget(state, id));
    super::makers::review_delegates_of(state, account);
    stale.into_iter().for_each(|id| end(state, id, GrantEnd::Cancelled));
}

/// Whether a login of the account has this mail address.
pub(crate) fn is_contact(state: &State, account: &AccountName, address: &str) -> bool {
    state.logins_of(account).any(|login| login.mail().is_some_and(|own| own.eq_ignore_ascii_case(address)))
}

/// A route may have mailed links to a contact who has now left. They end unless another login of the account still has the address.
pub(crate) fn cancel_links_to_former(state: &mut State, account: &AccountName, address: Option<String>) {
    let Some(address) = address else { return };
    if is_contact(state, account, &address) {
        return;
    }
    let former = state.grants.of_account(account).filter(|(_, grant)| grant.recipient.eq_ignore_ascii_case(&address));
    for id in former.map(|(id, _)| id).collect::<Vec<_>>() {
        end(state, id, GrantEnd::Cancelled);
    }
}

/// Shows an upload with the name of a test file on the page of its login's invitation.
pub(crate) fn note_test_file(state: &mut State, transfer: TransferId) {
    let Some(row) = state.transfers.get(&transfer).filter(|row| TemporaryNames::is_of_test(row.path.file_name()))
    else {
        return;
    };
    let invitation = state.grants.invitation_of(&row.account, row.login().unwrap_or(&row.account));
    let Some((id, _)) = invitation.filter(|(_, grant)| grant.end.is_none()) else { return };
    let path = row.path.clone();
    let at_ms = state.header.clock_ms;
    let file = TestFile { path, length: row.length, protocol: row.protocol, blob: Some(row.blob), at_ms };
    record_test_file(state, id, file);
}

pub(super) fn record_test_file(state: &mut State, id: GrantId, file: TestFile) {
    drop_test_file(state, id);
    state.grants.update(id, |grant| grant.change_invitation(|invitation| invitation.test_file = Some(file)));
}

/// Deletes an invitation's test file, for which the partner may lack the right. Clients check an upload, so the file stays until now.
pub(super) fn drop_test_file(state: &mut State, id: GrantId) {
    let Some(grant) = state.grants.get(&id) else { return };
    let Some(test) = grant.invitation().and_then(|invitation| invitation.test_file.clone()) else { return };
    let account = grant.account.clone();
    if state.file(&account, &test.path).is_some_and(|file| Some(file.blob) == test.blob) {
        files::drop_file(state, &account, &test.path);
    }
}
