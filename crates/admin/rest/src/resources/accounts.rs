//! `accounts`: the partners.

use actix_web::web;
use flotilla_api::{AccountChange, AccountView, AccountsQuery, Done, Page, from_ms};
use flotilla_credentials::check_hash;
use flotilla_model::{
    Account, AccountName, AccountOption, Command, GroupName, Password, PutAccount, State, VersionedRow,
};

use super::new_password::hash_chosen;
use super::partner_access::{AccessChange, in_force, show_rights};
use super::{MakeCommand, amend, changed, done, if_version, login_state, name_in_path, page_size};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::problems::Code;
use crate::server::{
    Administer, AdministerOf, Body, IfMatch, MergePatch, Patch, Precondition, ReadOf, Scope, Tagged, Versioned, now_ms,
};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes.get("/accounts", list).named("listAccounts", "Partner accounts and their usage");
    routes.get("/accounts/{name}", show).named("getAccount", "One account");
    routes.put("/accounts/{name}", change).named("putAccount", "Creates or changes an account").explained(
        "Omitted fields stay unchanged; `null` removes a quota or an expiry. A new account needs a password or a password hash, unless it is \
            limited to keys. A delegate can only set the password of one of their accounts.",
    );
    routes
        .patch("/accounts/{name}", patch)
        .named("patchAccount", "Changes an existing account")
        .explained("`null` removes a quota or an expiry. A delegate can only set the password.");
    routes
        .delete("/accounts/{name}", remove)
        .named("deleteAccount", "Removes an account that has no files")
        .refuses(&[Code::AccountInUse]);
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
        scope.covers(&row.name)
            && query.after.as_deref().is_none_or(|after| name > after)
            && query.contains.as_deref().is_none_or(|part| name.contains(part))
    };
    let state = admin.view().state;
    let rows = state.accounts.values().filter(is_wanted).take(limit);
    let items = rows.map(|account| describe(account, &state)).collect();
    Ok(web::Json(Page { items, next_cursor: None }))
}

/// Returns a page of matching accounts and the total number of matches, for the console. The search ignores case.
pub fn search(admin: &Admin, ReadOf(scope): &ReadOf, part_of_name: &str, part: &Part) -> Found<AccountView> {
    let (state, wanted) = (admin.view().state, part_of_name.trim().to_lowercase());
    let is_wanted =
        |row: &&Account| scope.covers(&row.name) && row.name.as_str().to_lowercase().contains(wanted.as_str());
    let rows = state.accounts.values().filter(is_wanted).map(|row| describe(row, &state));
    select(rows, part, |row, column| match column {
        "files" => SortKey::Number(row.used_files),
        "size" => SortKey::Number(row.used_bytes),
        "time" => SortKey::Number(flotilla_api::to_ms(row.created_at)),
        _ => SortKey::Text(&row.name),
    })
}

pub async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    name: web::Path<String>,
) -> Result<Tagged<AccountView>, ApiError> {
    let (name, state) = (name_in_path(&name)?, admin.view().state);
    scope.require(&name)?;
    let document = describe(find(&state, &name)?, &state);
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
    require(&scope, &name, &change)?;
    let password_hash = hash(&admin, &change).await?;
    let options = read_options(&change)?;
    let command = command(name, change, password_hash, options, expected_version);
    Ok(changed(&admin.change(&caller, command).await?))
}

async fn patch(
    admin: web::Data<Admin>,
    AdministerOf(caller, scope): AdministerOf,
    name: web::Path<String>,
    IfMatch(expected_version): IfMatch,
    MergePatch(change): MergePatch<AccountChange>,
) -> Result<Versioned<Done>, ApiError> {
    let name = name_in_path(&name)?;
    require(&scope, &name, &change)?;
    let (password_hash, options) = (hash(&admin, &change).await?, read_options(&change)?);
    let make = |state: &State| {
        let version = find(state, &name)?.version;
        let (name, change) = (name.clone(), change.clone());
        let (hash, options) = (password_hash.clone(), options.clone());
        let command: MakeCommand = Box::new(move |version| command(name, change, hash, options, Some(version)));
        Ok((version, command))
    };
    Ok(changed(&amend(&admin, &caller, expected_version, make).await?))
}

/// A delegate may only change the password of one of their accounts.
fn require(scope: &Scope, name: &AccountName, change: &AccountChange) -> Result<(), ApiError> {
    scope.require(name)?;
    let only_password = AccountChange { password: change.password.clone(), ..AccountChange::default() };
    if scope.is_of_delegate() && *change != only_password {
        let detail = "a delegate may only change the password of an account";
        return Err(ApiError::new(Code::Forbidden, detail).mend("ask an administrator"));
    }
    Ok(())
}

impl Patch for AccountChange {
    const REMOVABLE: &'static [&'static str] =
        &["quota_bytes", "quota_files", "expires_at", "sessions_max", "bytes_per_second", "hold_until_scanned"];
}

async fn hash(admin: &Admin, change: &AccountChange) -> Result<Option<String>, ApiError> {
    check_brought_hash(change)?;
    match &change.password {
        Some(password) => Ok(Some(hash_chosen(admin, password).await?)),
        None => Ok(change.password_hash.clone()),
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

/// Reads the settings that later releases added to accounts.
pub(super) fn read_options(change: &AccountChange) -> Result<Vec<AccountOption>, ApiError> {
    let access = AccessChange {
        expires_at: change.expires_at,
        networks: change.networks.clone(),
        protocols: change.protocols.clone(),
        rights: change.rights.clone(),
        sessions_max: change.sessions_max,
        hold_until_scanned: change.hold_until_scanned.clone(),
        bytes_per_second: change.bytes_per_second,
        code_protocols: change.code_protocols.clone(),
        is_keys_only: change.is_keys_only,
    };
    let mut options = access.into_options()?;
    options.extend(change.contact.clone().map(AccountOption::Contact));
    options.extend(change.notes.clone().map(AccountOption::Notes));
    if let Some(groups) = &change.groups {
        let name = |text: &String| GroupName::parse(text.trim()).map_err(|error| format!("{text:?}: {error}"));
        let groups: Result<Vec<_>, _> = groups.iter().map(name).collect();
        options.push(AccountOption::Groups(groups.map_err(|error| ApiError::invalid("groups", error))?));
    }
    Ok(options)
}

fn command(
    name: AccountName,
    change: AccountChange,
    password_hash: Option<String>,
    options: Vec<AccountOption>,
    expected_version: Option<u64>,
) -> Command {
    Command::PutAccount(PutAccount {
        name,
        password: password_hash.map(Password::Hash),
        enabled: change.is_enabled,
        quota_bytes: change.quota_bytes,
        quota_files: change.quota_files,
        options,
        expected_version,
        now_ms: now_ms(),
    })
}

pub async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    IfMatch(expected_version): IfMatch,
) -> Result<web::Json<Done>, ApiError> {
    let name = name_in_path(&name)?;
    let row = VersionedRow::Account(name.clone());
    let command = if_version(row, expected_version, Command::RemoveAccount { name });
    Ok(done(&admin.change(&caller, command).await?))
}

pub(super) fn find<'a>(state: &'a State, name: &AccountName) -> Result<&'a Account, ApiError> {
    state.accounts.get(name).ok_or_else(|| ApiError::not_found(format!("there is no account {name}")))
}

fn describe(account: &Account, state: &State) -> AccountView {
    let (usage, options) = (state.usage(&account.name), state.options_of(&account.name).without_groups());
    AccountView {
        name: account.name.to_string(),
        is_enabled: account.enabled,
        quota_bytes: account.quota_bytes,
        quota_files: account.quota_files,
        used_bytes: usage.bytes,
        used_files: usage.files,
        created_at: from_ms(account.created_ms),
        version: account.version,
        contact: options.contact().unwrap_or_default().to_owned(),
        notes: options.notes().unwrap_or_default().to_owned(),
        groups: options.groups().iter().map(ToString::to_string).collect(),
        expires_at: options.expires_ms().map(from_ms),
        networks: options.networks().to_vec(),
        protocols: options.protocols().to_vec(),
        rights: show_rights(options),
        sessions_max: options.sessions_max(),
        hold_until_scanned: options.hold_until_scanned().map(ToString::to_string),
        bytes_per_second: options.bytes_per_second(),
        code_protocols: options.code_protocols().to_vec(),
        is_keys_only: options.is_keys_only(),
        source: Some(login_state::source(state, &account.password)),
        state: Some(login_state::of_account(state, account, now_ms())),
        in_force: in_force(state, &account.name),
    }
}
