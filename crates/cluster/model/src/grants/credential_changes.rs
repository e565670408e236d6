//! The consequences of a changed credential: a new password ends its owner's links, and the owner gets a mail about every change.
//!
//! The mail is derived from the states before and after the change, in the same log entry, so no handler can omit it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::grant::GrantEnd;
use super::mail::{MailTopic, check_mail, mail_server, queue_mail};
use super::mail_limits::MailLimit;
use super::owned_credentials::{OwnedCredential, OwnedKind, held_by, kept_credentials, links_of, recovery_codes};
use crate::audit;
use crate::author::Author;
use crate::names::LoginName;
use crate::{
    AccountName, AdministratorCommand, Command, FactorProof, Feature, PartnerCommand, Password, Rejection, State,
    parameter_names,
};

/// The length of each list in a mail. All SSH keys of a login fit.
const LISTED_MAX: usize = 200;

/// The contents of a mail about changed credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialNotice {
    pub owner: LoginName,
    pub at_ms: u64,
    pub added: Vec<OwnedCredential>,
    pub ended: Vec<OwnedCredential>,
    /// Filled only after a new password.
    pub kept: Vec<OwnedCredential>,
    /// The number of entries that did not fit into the lists.
    pub omitted: usize,
}

/// The address in `Access.administratorMail`, or else a name that is an address.
pub fn administrator_address(state: &State, name: &str) -> Option<String> {
    let list = state.parameters.effective(parameter_names::ADMINISTRATOR_MAIL, None);
    let entries = list.map_or("", |row| row.value.as_str()).split(',');
    let listed = entries.filter_map(|entry| entry.split_once('=')).find(|(known, _)| known.trim() == name);
    let is_address = name.split_once('@').is_some_and(|(_, host)| host.contains('.') && !host.contains('@'));
    listed.map(|(_, address)| address.trim()).or(is_address.then_some(name)).map(str::to_owned)
}

/// The login or administrator whose credentials the command may change.
fn owner_in(state: &State, command: &Command) -> Option<LoginName> {
    match command {
        Command::Partners(PartnerCommand::PutAccount(put)) if put.password.is_some() && !put.is_same_password => {
            Some(LoginName::Partner(put.name.clone()))
        }
        Command::Partners(PartnerCommand::ChangeSshAccess { account, .. }) => Some(LoginName::Partner(account.clone())),
        Command::Administrators(command) => administrator_in(state, command).cloned().map(LoginName::Administrator),
        _ => None,
    }
}

fn administrator_in<'a>(state: &'a State, command: &'a AdministratorCommand) -> Option<&'a AccountName> {
    use AdministratorCommand as C;
    match command {
        C::PutAdministrator { name, .. }
        | C::ConfirmSecondFactor { name, .. }
        | C::RemoveSecondFactor { name }
        | C::RemoveAdministratorCertificate { administrator: name, .. } => Some(name),
        C::AddAdministratorCertificate(new) => Some(&new.administrator),
        C::CreateApiToken(new) => Some(&new.owner),
        C::RevokeApiToken { name } => state.administrators.api_token(name).map(|token| &token.owner),
        C::OpenLoginSession(login) if matches!(login.proof, Some(FactorProof::RecoveryCode { .. })) => {
            Some(&login.administrator)
        }
        _ => None,
    }
}

/// `None` if the owner does not exist.
fn password_of<'a>(state: &'a State, owner: &LoginName) -> Option<&'a Password> {
    match owner {
        LoginName::Partner(name) => state.partners.login_row(name).map(|row| &row.password),
        LoginName::Administrator(name) => state.administrators.get(name).map(|row| &row.password),
    }
}

/// Call this after a user's commands have turned `former` into `state`. An owner gets one mail for all of them, and a new owner none.
pub(crate) fn follow_credential_changes(state: &mut State, former: &State, by: Author<'_>, commands: &[Command]) {
    if !former.formats().has(Feature::StaffPermits) {
        return;
    }
    tell_former_addresses(state, former, by, commands);
    let owners: BTreeSet<_> = commands.iter().filter_map(|command| owner_in(former, command)).collect();
    for owner in &owners {
        let Some((old, new)) = password_of(former, owner).zip(password_of(state, owner)) else { continue };
        let has_new_password = old.hash() != new.hash();
        let mut notice = difference(state, former, owner);
        if has_new_password {
            follow_new_password(state, &mut notice);
        }
        if !notice.added.is_empty() || !notice.ended.is_empty() {
            let addresses = addresses_of(state, owner);
            tell(state, by, addresses, notice);
        }
    }
}

fn own_address(state: &State, owner: &LoginName) -> Option<String> {
    match owner {
        LoginName::Partner(name) => state.login(name)?.mail().map(str::to_owned),
        LoginName::Administrator(name) => administrator_address(state, name.as_str()),
    }
}

/// A thief who replaces the address first would otherwise silence all later mails. The former contact learns nothing else.
fn tell_former_addresses(state: &mut State, former: &State, by: Author<'_>, commands: &[Command]) {
    let mut owners = BTreeSet::new();
    for command in commands {
        if let Command::Partners(PartnerCommand::PutAccount(put)) = command {
            owners.insert(LoginName::Partner(put.name.clone()));
        }
    }
    if former.parameters.digest() != state.parameters.digest() {
        owners.extend(
            former
                .administrators
                .values()
                .filter(|row| row.enabled)
                .map(|row| LoginName::Administrator(row.name.clone())),
        );
    }
    for owner in owners {
        let Some(old) = own_address(former, &owner) else { continue };
        if own_address(state, &owner).is_none_or(|new| !new.eq_ignore_ascii_case(&old)) {
            let ended = vec![OwnedCredential::new(OwnedKind::ContactAddress, &old)];
            let notice = CredentialNotice {
                owner,
                at_ms: state.clock_ms(),
                added: Vec::new(),
                ended,
                kept: Vec::new(),
                omitted: 0,
            };
            tell(state, by, vec![old], notice);
        }
    }
}

fn difference(state: &State, former: &State, owner: &LoginName) -> CredentialNotice {
    let before = BTreeSet::from_iter(held_by(former, owner));
    let after = BTreeSet::from_iter(held_by(state, owner));
    let mut added: Vec<_> = after.difference(&before).cloned().collect();
    let mut ended: Vec<_> = before.difference(&after).cloned().collect();
    if let Some((old, new)) = recovery_codes(former, owner).zip(recovery_codes(state, owner)) {
        if new.iter().any(|code| !old.contains(code)) {
            added.push(OwnedCredential::new(OwnedKind::RecoveryCodes, ""));
        } else if new.len() < old.len() {
            ended.push(OwnedCredential::new(OwnedKind::UsedRecoveryCode, ""));
        }
    }
    CredentialNotice { owner: owner.clone(), at_ms: state.clock_ms(), added, ended, kept: Vec::new(), omitted: 0 }
}

fn follow_new_password(state: &mut State, notice: &mut CredentialNotice) {
    notice.added.insert(0, OwnedCredential::new(OwnedKind::Password, ""));
    for id in links_of(state, &notice.owner) {
        notice.ended.extend(state.grants.get(&id).map(|grant| OwnedCredential::of_grant(OwnedKind::Link, id, grant)));
        super::end(state, id, GrantEnd::Cancelled);
    }
    match &notice.owner {
        // The login page has shown this secret to everybody with the old password.
        LoginName::Partner(name) => state.partners.drop_unconfirmed_factor(name),
        LoginName::Administrator(name) => crate::administrators::end_links_and_join_tokens(state, name),
    }
    notice.kept = kept_credentials(state, &notice.owner);
}

fn addresses_of(state: &State, owner: &LoginName) -> Vec<String> {
    let mut addresses: Vec<String> = match owner {
        LoginName::Partner(name) => {
            let logins = [name, state.partners.account_of(name)];
            logins.into_iter().filter_map(|login| state.login(login)?.mail().map(str::to_owned)).collect()
        }
        LoginName::Administrator(name) => Vec::from_iter(administrator_address(state, name.as_str())),
    };
    addresses.dedup_by(|one, other| one.eq_ignore_ascii_case(other.as_str()));
    addresses
}

/// A full queue must not prevent the replacement of a stolen password, so a mail that cannot be queued is only recorded.
fn tell(state: &mut State, by: Author<'_>, addresses: Vec<String>, mut notice: CredentialNotice) {
    if mail_server(state).is_none() {
        return;
    }
    for list in [&mut notice.added, &mut notice.ended, &mut notice.kept] {
        notice.omitted += list.len().saturating_sub(LISTED_MAX);
        list.truncate(LISTED_MAX);
    }
    let (LoginName::Partner(name) | LoginName::Administrator(name)) = &notice.owner;
    for address in addresses {
        if let Err(rejection) = send(state, name, &address, &notice)
            && let Some(action) = audit::audit_action("credentials.skip-mail", name)
        {
            audit::write_record(state, by, action, [None, Some(rejection.to_string())]);
        }
    }
}

/// Each owner and kind has a limit of its own, so that a flood of new keys cannot hold back the mail about a reset.
fn send(state: &mut State, name: &AccountName, address: &str, notice: &CredentialNotice) -> Result<(), Rejection> {
    let kind = notice.added.first().or(notice.ended.first()).map_or("", |first| first.kind.name());
    let limit = MailLimit::of_recipient(state, &format!("{kind} of {name}"), address);
    limit.check(state)?;
    check_mail(state, address, 1)?;
    queue_mail(state, address, MailTopic::Credentials(notice.clone())).ok_or(Rejection::BacklogFull)?;
    limit.count(state);
    Ok(())
}
