//! `accounts`: the partners.

use actix_web::web;
use flotilla_api::account_settings::HasSettings;
use flotilla_api::{AccessView, AccountChange, AccountView, AccountsQuery, Done, Page, from_ms};
use flotilla_credentials::check_hash;
use flotilla_model::reviews::LoginName;
use flotilla_model::{
    Account, AccountName, Command, Password, PutAccount, RemoveAccount, State, StoredSetting, VersionedRow,
    administrators,
};

use super::new_password::{check_hash_unknown, check_hash_unused, check_keeps_makers, hash_chosen, recent_hashes};
use super::{MakeCommand, amend, changed, done, if_version, login_state, name_in_path, page_size, settings_check};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{
    Administer, AdministerOf, Body, Caller, IfMatch, MergePatch, Patch, Precondition, ReadOf, Scope, Tagged, Versioned,
    now_ms,
};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes.get("/accounts", list).named("listAccounts", "Partner accounts and their usage");
    routes.get("/accounts/{name}", show).named("getAccount", "One account");
    routes.put("/accounts/{name}", change).named("putAccount", "Creates or changes an account").explained(
        "Omitted fields stay unchanged; `null` removes a quota or an expiry. A new account needs a password or a password hash, unless it is \
            limited to keys. A delegate for a group can add and change its members, within the group's settings. Any other delegate \
            can only set the password of one of their accounts.",
    ).refuses(&[Code::WrongState]);
    routes
        .patch("/accounts/{name}", patch)
        .named("patchAccount", "Changes an existing account")
        .explained("`null` removes a quota or an expiry. The limits on delegates are those of `PUT`.")
        .refuses(&[Code::WrongState]);
    routes
        .delete("/accounts/{name}", remove)
        .named("deleteAccount", "Removes an account that has no files")
        .explained("Refused while a route, an AS2 partner, a shared folder, a queued event or an open request names the account, and for a disabled account that its directory or provider could create again.")
        .refuses(&[Code::AccountInUse, Code::WrongState]);
}

/// Validates an account name.
pub fn check_name(text: &str) -> Result<(), ApiError> {
    name_in_path(text).map(drop)
}

/// Lists accounts, sorted by name.
pub async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<AccountsQuery>,
) -> Result<web::Json<Page<AccountView>>, ApiError> {
    let limit = query.limit.map(|limit| page_size(Some(limit))).transpose()?.unwrap_or(usize::MAX);
    let is_wanted = |row: &&Account| {
        let name = row.name.as_str();
        scope.covers(&row.name) && query.contains.as_deref().is_none_or(|part| name.contains(part))
    };
    let state = admin.view().state;
    let rows =
        state.partners.accounts().after(query.after.as_deref().unwrap_or_default()).filter(is_wanted).take(limit);
    let items = rows.map(|account| scope.shown(&state, describe(account, &state))).collect();
    Ok(web::Json(Page { items, next_cursor: None }))
}

pub async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    name: web::Path<String>,
) -> Result<Tagged<AccountView>, ApiError> {
    let name = name_in_path(&name)?;
    let state = admin.view().state;
    scope.require(&name)?;
    let document = scope.shown(&state, describe(find(&state, &name)?, &state));
    Ok(Tagged { version: document.version, document })
}

pub async fn change(
    admin: web::Data<Admin>,
    AdministerOf(caller, scope): AdministerOf,
    name: web::Path<String>,
    Precondition(expected_version): Precondition,
    Body(change): Body<AccountChange>,
) -> Result<Versioned<Done>, ApiError> {
    let name = name_in_path(&name)?;
    let is_of_unit = require(&scope, &name, &change)?;
    // The history of passwords must not answer for the accounts of others.
    if is_of_unit && !scope.covers(&name) {
        let trial = command(name.clone(), change.clone(), None, change.stored_settings()?, None);
        scope.require_commands(&admin.fresh_view().await?.state, &[trial])?;
    }
    let password_hash =
        hash(&admin, &caller, &name, &change, |state| state.partners.accounts().contains(&name)).await?;
    let reset = password_hash.is_some().then(|| LoginName::Partner(name.clone()));
    let settings = change.stored_settings()?;
    // The local view is enough for these checks, and a lock-out must not wait for more.
    let state = if is_of_unit { admin.fresh_view().await?.state } else { admin.view().state };
    // An account that somebody else creates in the meantime must not be taken over.
    let is_new = scope.is_of_delegate() && !state.partners.accounts().contains(&name);
    let command =
        command(name.clone(), change, password_hash, settings, if is_new { Some(0) } else { expected_version });
    if is_of_unit {
        scope.require_commands(&state, std::slice::from_ref(&command))?;
    }
    settings_check::check(&state, &command)?;
    settings_check::check_new_accounts_in(&state, std::slice::from_ref(&command))?;
    let mut response = changed(&admin.change(&caller, command).await?);
    response.document.remedies = remedies(&state, &admin.view().state, &name);
    Ok(super::new_password::with_kept(&admin, &state, reset, response))
}

/// The side effects of a change to the account.
fn remedies(before: &State, after: &State, name: &AccountName) -> Vec<String> {
    let mut remedies = login_state::refusals(after, name);
    remedies.extend(after.hidden_share_warnings(name));
    remedies.extend(after.left_memory_warning(before, name));
    if before.partners.accounts().contains(name)
        && before.settings_of(name).groups() != after.settings_of(name).groups()
    {
        remedies.extend(warning_of_source(after, name));
    }
    if !omits_rules_of_group(before, name) && omits_rules_of_group(after, name) {
        remedies
            .push(format!("the rights of {name} replace all rules of its groups: repeat those that must still apply"));
    }
    remedies
}

fn warning_of_source(state: &State, name: &AccountName) -> Option<String> {
    flotilla_model::grants::restored_by_source(name, &state.partners.accounts().get(name)?.password)
}

/// Whether the account has its own rules, but none for a folder for which one of its groups has a rule.
pub(super) fn omits_rules_of_group(state: &State, name: &AccountName) -> bool {
    let own = state.settings_of(name).without_groups().rights();
    let groups = state.settings_of(name).groups().iter().filter_map(|group| state.partners.groups().get(group));
    let mut inherited = groups.flat_map(|group| state.settings_of_group(group).rights());
    !own.is_empty() && inherited.any(|rule| own.iter().all(|other| other.folder != rule.folder))
}

async fn patch(
    admin: web::Data<Admin>,
    AdministerOf(caller, scope): AdministerOf,
    name: web::Path<String>,
    IfMatch(expected_version): IfMatch,
    MergePatch(change): MergePatch<AccountChange>,
) -> Result<Versioned<Done>, ApiError> {
    let name = name_in_path(&name)?;
    scope.require(&name)?;
    let is_of_unit = require(&scope, &name, &change)?;
    let password_hash =
        hash(&admin, &caller, &name, &change, |state| state.partners.accounts().contains(&name)).await?;
    let settings = change.stored_settings()?;
    let reset = password_hash.is_some().then(|| LoginName::Partner(name.clone()));
    let make = |state: &State| {
        let Account { version, settings: former, .. } = find(state, &name)?;
        if is_of_unit {
            scope.require_commands(state, &[command(name.clone(), change.clone(), None, settings.clone(), None)])?;
        }
        settings_check::first(flotilla_routes::Checker::of(state).account(&settings, former))?;
        let version = *version;
        let name = name.clone();
        let change = change.clone();
        let hash = password_hash.clone();
        let settings = settings.clone();
        let command: MakeCommand = Box::new(move |version| command(name, change, hash, settings, Some(version)));
        Ok((version, command))
    };
    let before = admin.view().state;
    let mut response = changed(&amend(&admin, &caller, expected_version, make).await?);
    response.document.remedies = remedies(&before, &admin.view().state, &name);
    Ok(super::new_password::with_kept(&admin, &before, reset, response))
}

/// Returns whether the caller acts as a delegate for a group, whose command must then pass [`Scope::require_commands`]. For an account
/// that is assigned by name, a delegate may only change the password.
fn require(scope: &Scope, name: &AccountName, change: &AccountChange) -> Result<bool, ApiError> {
    let Some(groups) = scope.groups() else { return Ok(false) };
    let forbidden = |detail: &str| Err(ApiError::new(Code::Forbidden, detail).remedy("ask an administrator"));
    if scope.administers(name) || (!groups.is_empty() && !scope.covers(name)) {
        // The rules for passwords cannot judge a hash.
        return if change.password_hash.is_some() {
            forbidden("a delegate cannot set a password hash")
        } else {
            Ok(true)
        };
    }
    scope.require(name)?;
    let only_password = AccountChange { password: change.password.clone(), ..AccountChange::default() };
    if *change == only_password {
        Ok(false)
    } else {
        forbidden("a delegate may only change the password of an account")
    }
}

impl Patch for AccountChange {
    fn is_removable(member: &str) -> bool {
        ["quota_bytes", "quota_files"].contains(&member)
            || Self::settings().any(|setting| setting.name == member && setting.kind.is_nullable())
    }
}

/// `is_meant` tells whether the account or login that has the name is the one that the request may change.
pub(super) async fn hash(
    admin: &Admin,
    caller: &Caller,
    name: &AccountName,
    change: &AccountChange,
    is_meant: impl Fn(&State) -> bool,
) -> Result<Option<String>, ApiError> {
    check_brought_hash(change)?;
    let recent = |state: &State| {
        state
            .partners
            .login_row(name)
            .filter(|_| is_meant(state))
            .map(|row| administrators::recent_account_passwords(state, row))
    };
    match (&change.password, &change.password_hash) {
        (Some(password), _) => {
            let hash = hash_chosen(admin, password, recent).await?;
            if is_meant(&admin.view().state) {
                check_keeps_makers(admin, caller, &LoginName::Partner(name.clone()), password).await?;
            }
            if flotilla_credentials::weakness(password, name.as_str()).is_some() {
                tracing::warn!(login = %name, "an administrator has chosen a password that is easy to guess");
            }
            Ok(Some(hash))
        }
        (None, Some(hash)) => {
            let recent = recent_hashes(admin, recent).await?;
            let state = admin.view().state;
            let current = state.partners.login_row(name).and_then(|row| row.password.hash());
            check_hash_unused(&recent, current, hash)?;
            if is_meant(&state) {
                let owner = LoginName::Partner(name.clone());
                let credential = caller.credential.to_string();
                let known =
                    flotilla_model::grants::passwords_known_to_others(&state, &owner, &caller.name, &credential);
                check_hash_unknown(&state, name, &known, hash)?;
            }
            Ok(Some(hash.clone()))
        }
        (None, None) => Ok(None),
    }
}

pub(super) fn check_brought_hash(change: &AccountChange) -> Result<(), ApiError> {
    match (&change.password, &change.password_hash) {
        (_, None) => Ok(()),
        (None, Some(hash)) => Ok(check_hash(hash)?),
        (Some(_), Some(_)) => {
            Err(ApiError::invalid("password_hash", "give either a password or a password hash, not both"))
        }
    }
}

fn command(
    name: AccountName,
    change: AccountChange,
    password_hash: Option<String>,
    settings: Vec<StoredSetting>,
    expected_version: Option<u64>,
) -> Command {
    Command::Partners(PutAccount(PutAccount {
        name,
        password: password_hash.map(Password::Hash),
        is_same_password: false,
        login: None,
        enabled: change.is_enabled,
        quota_bytes: change.quota_bytes,
        quota_files: change.quota_files,
        settings,
        expected_version,
        now_ms: now_ms(),
    }))
}

pub async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    IfMatch(expected_version): IfMatch,
) -> Result<web::Json<Done>, ApiError> {
    let name = name_in_path(&name)?;
    let row = VersionedRow::Account(name.clone());
    if let Some(account) = admin.view().state.partners.accounts().get(&name).filter(|account| account.enabled) {
        super::providers::check_lasting_removal(&admin, &name, &account.password)?;
    }
    let warning = flotilla_model::grants::recreated_by_source(&admin.view().state, &LoginName::Partner(name.clone()));
    let command = Command::Partners(RemoveAccount { name });
    settings_check::check_removal(&admin, &command).await?;
    let command = if_version(row, expected_version, command);
    let mut response = done(&admin.change(&caller, command).await?);
    response.remedies.extend(warning);
    Ok(response)
}

pub(super) fn find<'a>(state: &'a State, name: &AccountName) -> Result<&'a Account, ApiError> {
    state.partners.accounts().get(name).ok_or_else(|| ApiError::not_found(format!("there is no account {name}")))
}

pub(super) fn describe(account: &Account, state: &State) -> AccountView {
    let usage = state.files.usage(&account.name);
    let settings = state.settings_of(&account.name).without_groups();
    let expiry = administrators::account_password_expiry(state, account);
    AccountView {
        name: account.name.to_string(),
        is_enabled: account.enabled,
        quota_bytes: account.quota_bytes,
        quota_files: account.quota_files,
        used_bytes: usage.bytes,
        used_files: usage.files,
        created_at: from_ms(account.created_ms),
        version: account.version,
        source: Some(login_state::source(state, &account.password)),
        state: Some(login_state::of_partner(state, account, now_ms())),
        password_expires_at: expiry.map(|expiry| from_ms(expiry.at_ms)),
        has_password_expired: expiry.is_some_and(|expiry| expiry.is_over(now_ms())),
        closed_folders: state
            .settings_of(&account.name)
            .closed_folders()
            .map(|folder| folder.path.to_string())
            .collect(),
        login_refusals: login_state::refusals(state, &account.name),
        in_force: AccessView::of_account(state, &account.name),
        ..AccountView::of_settings(settings)
    }
}
