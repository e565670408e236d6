//! Adding, changing and removing accounts.

use super::Partners;
use super::account::Account;
use super::account_settings::{AccountSettings, StoredSetting};
use super::group::changed_settings;
use super::login::address_of;
use super::vacancies::note_vacancies;
use crate::author::Author;
use crate::configuration::FollowUpEffect;
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection, check_version};
use crate::password::Password;
use crate::state::State;
use crate::{
    AccountDisabled, AccountNamed, FormerAccount, NoSuchAccount, PasswordMissing, PutAccount, SimilarAccount,
    administrators, configuration, legacy, routes,
};

impl Partners {
    pub(crate) fn check_open(&self, account: &AccountName) -> Result<(), Rejection> {
        match self.accounts.get(account) {
            None => Err(NoSuchAccount { name: account.clone() }.into()),
            Some(row) if !row.enabled => Err(AccountDisabled { name: account.clone() }.into()),
            Some(_) => Ok(()),
        }
    }
}

pub(crate) fn put_account(state: &mut State, command: &PutAccount) -> Result<Outcome, Rejection> {
    let PutAccount { name, password, enabled, quota_bytes, quota_files, settings, expected_version, now_ms, .. } =
        command;
    let old = match &command.login {
        Some(of) => state.partners.check_login(command, of)?.cloned(),
        None => state.partners.check_no_login_has(name).map(|()| state.partners.accounts.get(name).cloned())?,
    };
    let settings = changed_account_settings(state, old.as_ref().map_or(&[], |old| &old.settings), settings)?;
    state.partners.check_aliases(name, &settings)?;
    check_version(*expected_version, old.as_ref().map_or(0, |account| account.version))?;
    let password = password.clone().or_else(|| Some(old.as_ref()?.password.clone()));
    // A further login may get its credentials later, by invitation.
    let password = password.or_else(|| command.login.as_ref().map(|_| Password::None));
    let password = password_unless_keys_only(state, password, &settings)?;
    match &old {
        Some(old) => {
            state.integrations.provisioning().check_stays(name, &old.password, &password)?;
            let steps = || steps_to_shut_out(state, name, &settings);
            let login = crate::names::LoginName::Partner(name.clone());
            let is_enabled = enabled.unwrap_or(old.enabled);
            crate::integrations::check_leaver_stays_out(state, &login, is_enabled, &old.password, &password, steps)?;
        }
        None => crate::grants::check_account_name(state, name)?,
    }
    // Earlier releases allowed two accounts with similar names.
    if old.is_none()
        && legacy::refuses_similar_accounts(state)
        && let Some(similar) = state.partners.account_named(name)
    {
        return Err(SimilarAccount { name: similar.name.clone() }.into());
    }
    // The admin server checks its own new accounts, all of a request together. A directory creates one at a login.
    if old.is_none()
        && matches!(password, Password::Directory(_))
        && legacy::checks_references(state)
        && let Some(users) = Some(configuration::senders_to(state, name)).filter(|users| !users.is_empty())
    {
        return Err(AccountNamed { name: name.clone(), by: users.to_string() }.into());
    }
    state.advance_clock(*now_ms);
    let old = old.as_ref();
    let former =
        old.map(|old| (if command.is_same_password { &password } else { &old.password }, &old.password_record));
    let mut password_record = administrators::partner_password_policy(state).record(former, &password, *now_ms);
    if let Some(old) = old.filter(|old| !command.is_same_password && old.password != password) {
        crate::grants::remember_replaced_password(state, old, &mut password_record);
    }
    let account = Account {
        name: name.clone(),
        password_record,
        password,
        enabled: enabled.unwrap_or(old.is_none_or(|old| old.enabled)),
        quota_bytes: quota_bytes.unwrap_or(old.and_then(|old| old.quota_bytes)),
        quota_files: quota_files.unwrap_or(old.and_then(|old| old.quota_files)),
        settings,
        created_ms: old.map_or(state.header.clock_ms, |old| old.created_ms),
        is_disabled_by_delegate: enabled.is_none() && old.is_some_and(|old| old.is_disabled_by_delegate),
        limits_of_delegate: old.map_or_else(Vec::new, |old| old.delegate_limits_after(command)),
        contact_maker: old.and_then(|old| old.contact_maker.clone()),
        first_created_ms: old.and_then(|old| old.first_created_ms),
        version: state.next_version(),
        login: command.login.clone(),
    };
    if !account.enabled {
        state
            .partners
            .login_names(name)
            .into_iter()
            .for_each(|login| FollowUpEffect::EndSessions(login).request(state));
    } else if old.is_none_or(|old| old.password != account.password)
        || AccountSettings::own(&account.settings).is_logins_only()
    {
        FollowUpEffect::EndSessions(name.clone()).request(state);
    }
    let version = account.version;
    let owner = account.owner().clone();
    let has_new_password = !command.is_same_password && old.is_some_and(|old| old.password != account.password);
    let address = address_of(state, name);
    insert_account(state, account);
    let new_password_of = has_new_password.then(|| name.clone());
    FollowUpEffect::ReviewGrants { account: owner, new_password_of, former_address: address }.request(state);
    Ok(Outcome::Version(version))
}

/// The steps that close the ways into an account that outlast a new password. `settings` are its new ones.
fn steps_to_shut_out(state: &State, name: &AccountName, settings: &[StoredSetting]) -> Vec<String> {
    let mut steps = Vec::new();
    if state.partners.ssh_keys_of(name).next().is_some() {
        steps.push("remove the account's SSH keys".to_owned());
    }
    if state.partners.logins.belonging_to(name).any(|row| row.enabled) {
        steps.push("disable or remove the further logins".to_owned());
    }
    let contact = AccountSettings::own(settings).contact().unwrap_or_default();
    let stays = |address: &String| contact.split(['<', '>']).any(|part| part.trim().eq_ignore_ascii_case(address));
    if let Some(address) = address_of(state, name).filter(stays) {
        steps.push(format!("remove the contact {address}, which can get password resets and links"));
    }
    steps
}

/// Records the author of the login's password and mail address, if they have changed since `former`.
pub(crate) fn note_makers(state: &mut State, former: &State, author: Author<'_>, name: &AccountName) {
    note_password_maker(&mut state.partners, former, author, name);
    let address = |side: &State| side.login(name).and_then(|login| login.mail()).map(str::to_ascii_lowercase);
    if address(state) != address(former) {
        note_contact_maker(&mut state.partners, crate::grants::CredentialMaker::of_author(former, author), name);
        FollowUpEffect::ForgetOrphanedInvitation(name.clone()).request(state);
    }
}

pub(crate) fn note_contact_maker(
    partners: &mut Partners,
    maker: Option<crate::grants::CredentialMaker>,
    name: &AccountName,
) {
    let maker = maker.map(Box::new);
    let Some(mut row) = partners.login_row(name).filter(|row| row.contact_maker != maker).cloned() else {
        return;
    };
    row.contact_maker = maker;
    let table = if row.login.is_some() { &mut partners.logins } else { &mut partners.accounts };
    table.insert(row);
}

fn note_password_maker(partners: &mut Partners, former: &State, author: Author<'_>, name: &AccountName) {
    let Some(maker) = crate::grants::CredentialMaker::of_author(former, author) else { return };
    let old = former.partners.login_row(name).map(|row| &row.password);
    let changed = partners.login_row(name).filter(|row| row.password.hash().is_some() && old != Some(&row.password));
    let Some(mut row) = changed.cloned() else { return };
    row.password_record.maker = Some(Box::new(maker));
    let table = if row.login.is_some() { &mut partners.logins } else { &mut partners.accounts };
    table.insert(row);
}

pub(super) fn changed_account_settings(
    state: &State,
    settings: &[StoredSetting],
    changes: &[StoredSetting],
) -> Result<Vec<StoredSetting>, Rejection> {
    // Only groups share folders.
    if changes.iter().any(|setting| matches!(setting, StoredSetting::SharedFolders(_))) {
        return Err(Rejection::NestedCommand);
    }
    changed_settings(state, settings, changes)
}

/// Requires a password, unless these settings limit the account to keys or to its further logins, or the old server has it.
pub(super) fn password_unless_keys_only(
    state: &State,
    password: Option<Password>,
    settings: &[StoredSetting],
) -> Result<Password, Rejection> {
    let settings = AccountSettings::of(settings, state);
    let needs_none = settings.is_keys_only() || settings.is_logins_only() || settings.password_from().is_some();
    let none = || needs_none.then_some(Password::None);
    password.or_else(none).ok_or(Rejection::Partners(PasswordMissing))
}

/// Rejects an account that was created after `since_ms`, so that older data is not handed to a new account with the same name.
pub(crate) fn check_same_account(state: &State, name: &AccountName, since_ms: u64) -> Result<(), Rejection> {
    let is_younger =
        state.partners.accounts.get(name).is_some_and(|row| row.created_ms > since_ms) && legacy::has_limits(state);
    if is_younger { Err(FormerAccount { name: name.clone() }.into()) } else { Ok(()) }
}

/// Stores an account. If it joins a group, the group's schedules apply from now on, and their earlier firings do not count as missed.
fn insert_account(state: &mut State, account: Account) {
    if account.login.is_some() {
        return state.partners.logins.insert(account);
    }
    let name = account.name.clone();
    note_vacancies(state, &name, Some(&account));
    let groups = crate::AccountSettings::own(&account.settings).groups();
    if !state.partners.accounts.contains(&name) || state.settings_of(&name).groups() == groups {
        return state.partners.accounts.insert(account);
    }
    let kinds = state.routes.shared_routes().iter().map(|(kind, _)| kind).filter(|kind| kind.schedule_name().is_some());
    let keys = kinds.map(|kind| (name.clone(), kind.clone())).filter(|key| !state.routes.kind_routes().contains(key));
    let before: Vec<_> = keys.map(|key| (state.schedule(&key).map(|(row, _)| row.settled_ms), key)).collect();
    state.partners.accounts.insert(account);
    for (settled_ms, key) in before {
        routes::enter_shared_schedule(state, key, settled_ms);
    }
}

/// Removes the account's row, and records the names that it gives up.
pub(crate) fn vacate_account(state: &mut State, name: &AccountName) {
    note_vacancies(state, name, None);
    state.partners.accounts.remove(name);
}
