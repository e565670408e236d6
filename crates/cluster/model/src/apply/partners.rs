//! The commands for partners, and the reactions of all subjects to the removal of an account or a group.

use crate::configuration::FollowUpEffect;
use crate::files::OwnedPath;
use crate::names::{AccountName, GroupName, LoginName};
use crate::outcome::check_version;
use crate::partners::{
    PartnerCommand, change_ssh_access, directory_answered, forget_login, open_partner_session, put_account,
    put_partner_group, remove_login, vacate_account,
};
use crate::reviews::can_log_in;
use crate::{
    AccountHasEvents, AccountHasQuarantine, AccountNamed, AccountNotEmpty, GroupInUse, GroupNamed, NoSuchAccount,
    NoSuchGroup, Outcome, Rejection, State, configuration, files, legacy, queue, uploads,
};

impl PartnerCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::PutAccount(command) => restarting_clocks(state, &command.name, |state| put_account(state, command)),
            Self::StageAccounts { import, part, accounts, now_ms } => {
                configuration::stage_part(state, *import, *part, accounts, *now_ms)
            }
            Self::RemoveAccount { name } => remove_account(state, name),
            Self::RemoveLogin { account, name } => remove_login(state, account, name),
            Self::PutPartnerGroup(command) => put_partner_group(state, command),
            Self::RemovePartnerGroup { name, expected_version } => remove_partner_group(state, name, *expected_version),
            Self::DirectoryAnswered { name, was_right, now_ms } => directory_answered(state, name, *was_right, *now_ms),
            // Only valid inside `Attributed`, which writes to the audit log.
            Self::ImportAccounts { .. } => Err(Rejection::NestedCommand),
            Self::OpenPartnerSession(command) => open_partner_session(state, command),
            Self::EndPartnerSession { id } => state.partners.end_session(*id),
            Self::ChangeSshAccess { account, change, now_ms } => change_ssh_access(state, account, change, *now_ms),
        }
    }
}

fn remove_account(state: &mut State, name: &AccountName) -> Result<Outcome, Rejection> {
    let row = state.partners.accounts().get(name).ok_or_else(|| NoSuchAccount { name: name.clone() })?;
    let own = state.settings_of(name).without_groups();
    // The command has no time, and that of an idle cluster lags.
    let latest_ms = state.header.clock_ms.saturating_add(2 * crate::limits::CLOCK_TOLERANCE_MS);
    let has_expired = own.expires_ms().is_some_and(|expires_ms| expires_ms <= latest_ms);
    let is_locked_out = !row.enabled || own.is_logins_only() || has_expired;
    if is_locked_out && state.formats().has(crate::Feature::StaffPermits) {
        state.integrations.check_disabled_removal(name, &row.password)?;
    }
    if state.files.usage(name).files > 0 {
        return Err(AccountNotEmpty { name: name.clone() }.into());
    }
    let top = OwnedPath { owner: name.clone(), path: "".into() };
    files::check_unshared(state, &top)?;
    // Leftover ordered events would block those of a later account with this name, which cannot see them.
    if let Some(event) = state.queue.index().ordered_event_of(name) {
        return Err(AccountHasEvents { name: name.clone(), event }.into());
    }
    if legacy::has_limits(state) && state.files.has_quarantined_files(name) {
        return Err(AccountHasQuarantine { name: name.clone() }.into());
    }
    if legacy::checks_references(state) {
        let users = configuration::users_of_account(state, name);
        if !users.is_empty() {
            return Err(AccountNamed { name: name.clone(), by: users.to_string() }.into());
        }
    }
    crate::grants::forget_account(state, name);
    vacate_account(state, name);
    uploads::drop_all_of(state, name);
    state.files.drop_locks_within(&top);
    state.files.drop_folders_of(name);
    state.partners.login_names(name).iter().for_each(|login| forget_login(state, login));
    state.administrators.take_from_delegates(name);
    state.routes.remove_routes_of(name);
    state.runs.forget_counters_of(name);
    state.recovery.forget_counters_of(name);
    state.expectations.remove_expectations_of(crate::ExpectationOwner::Account(name.clone()));
    configuration::forget_account_in_routes(state, name);
    state.queue.drop_lane_of(name);
    queue::forget_keys_of(state, name);
    state.transfers.drop_figures_of(name);
    crate::guards::forget_series_of(state, name);
    // Advance the clock, so that a new account with this name is newer than everything the removed account published.
    state.header.clock_ms += 1;
    Ok(Outcome::Done)
}

fn remove_partner_group(
    state: &mut State,
    name: &GroupName,
    expected_version: Option<u64>,
) -> Result<Outcome, Rejection> {
    let group = state.partners.groups().get(name).ok_or_else(|| NoSuchGroup { name: name.clone() })?;
    check_version(expected_version, group.version)?;
    if let Some(account) = state.partners.accounts_in(name).next() {
        return Err(GroupInUse { name: name.clone(), account: account.clone() }.into());
    }
    state.routes.check_group_has_no_route(name)?;
    if legacy::checks_references(state) {
        let users = configuration::users_of_group(state, name);
        if !users.is_empty() {
            return Err(GroupNamed { name: name.clone(), by: users.to_string() }.into());
        }
    }
    state.partners.remove_group(name);
    FollowUpEffect::TakeGroupFromDelegates(name.clone()).request(state);
    state.expectations.remove_expectations_of(crate::ExpectationOwner::Group(name.clone()));
    Ok(Outcome::Done)
}

/// Runs `apply`, which changes the login `name`, and restarts the clock of each of its account's logins that can log in again.
fn restarting_clocks(
    state: &mut State,
    name: &AccountName,
    apply: impl FnOnce(&mut State) -> Result<Outcome, Rejection>,
) -> Result<Outcome, Rejection> {
    let logins = state.logins_of(state.partners.account_of(name));
    let shut_out = logins.filter(|login| !can_log_in(*login, state.header.clock_ms));
    let shut_out: Vec<AccountName> = shut_out.map(|login| login.name().clone()).collect();
    let outcome = apply(state)?;
    for name in shut_out {
        if state.login(&name).is_some_and(|login| can_log_in(login, state.header.clock_ms)) {
            crate::configuration::FollowUpEffect::RestartUnusedClock(LoginName::Partner(name)).request(state);
        }
    }
    Ok(outcome)
}
