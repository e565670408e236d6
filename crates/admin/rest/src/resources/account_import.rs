//! `accounts/operations/import`: an atomic import of many accounts with their keys.

use std::collections::BTreeSet;

use actix_web::web;
use flotilla_api::{AccessView, AccountImport, AccountToImport, ImportResult, ImportedAccount, Page};
use flotilla_credentials::{PasswordRules, random_bytes};
use flotilla_model::{Account, Command, ConfigurationItem, NewAccount, Protocol, PutAccount, State, partners};
use flotilla_ssh_keys::NewKeys;

use super::accounts::check_brought_hash;
use super::configuration::manual;
use super::{login_state, name_in_path, new_password, staging};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Caller, LargeBody, now_ms};

/// The maximum number of refused accounts that a response lists. A mistake in one column often repeats in every row.
const REFUSALS_SHOWN: usize = 50;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes
        .post("/accounts/operations/import", import)
        .named("importAccounts", "Creates many accounts with their keys, atomically")
        .explained(
            "Existing accounts are left unchanged, and one that was removed by hand needs `allow_undo`. An error lists the accounts that caused it. The limit is 10,000 new accounts with 20,000 \
            keys. The node hashes each `password` before it responds; for many accounts, send `password_hash`.",
        )
        .refuses(&[Code::WrongState, Code::UndoesEmergency]);
}

/// An import that has passed every check.
struct Plan {
    /// The accounts to create. The hashes of `passwords` are still placeholders.
    accounts: Vec<NewAccount>,
    passwords: Vec<Option<String>>,
    rows: Vec<ImportedAccount>,
}

async fn import(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    body: LargeBody<AccountImport>,
) -> Result<web::Json<Page<ImportedAccount>>, ApiError> {
    let (AccountImport { accounts, dry_run, allow_undo }, turn) = body.read_in_turn().await?;
    let state = admin.fresh_view().await?.state;
    let author = caller.name.clone();
    let planned = web::block(move || {
        let _turn = turn;
        plan(&state, &accounts, &author, &allow_undo)
    });
    let planned = planned.await;
    let Plan { accounts, passwords, mut rows } = planned.map_err(|error| ApiError::internal(error.to_string()))??;
    if dry_run && !accounts.is_empty() {
        let (parts, _) = NewAccount::commands(&accounts, 0, now_ms())?;
        staging::authorise(&admin, &caller, &parts).await?;
    } else if !accounts.is_empty() {
        create(&admin, &caller, accounts, passwords).await?;
        let new = rows.iter_mut().filter(|row| row.result == ImportResult::WouldBeCreated);
        new.for_each(|row| row.result = ImportResult::Created);
    }
    Ok(web::Json(Page { items: rows, next_cursor: None }))
}

async fn create(
    admin: &Admin,
    caller: &Caller,
    mut accounts: Vec<NewAccount>,
    passwords: Vec<Option<String>>,
) -> Result<(), ApiError> {
    // Hash one password at a time, so that logins are not starved.
    for (account, password) in accounts.iter_mut().zip(passwords) {
        if let Some(password) = password {
            account.password_hash = Some(admin.parts().passwords.hash(&password).await?);
        }
    }
    let (parts, last) = NewAccount::commands(&accounts, u128::from_le_bytes(random_bytes()?), now_ms())?;
    staging::commit(admin, caller, parts, last, "either all accounts were created or none; import the file again").await
}

fn plan(state: &State, given: &[AccountToImport], author: &str, allow_undo: &[String]) -> Result<Plan, ApiError> {
    let rules = new_password::rules(state);
    let now_ms = now_ms();
    let mut names = BTreeSet::new();
    let mut refusals = Vec::new();
    let mut indexes = Vec::new();
    let mut accounts = Vec::new();
    let mut rows = Vec::new();
    for (index, one) in given.iter().enumerate() {
        if !names.insert(one.name.to_ascii_lowercase()) {
            refusals.push((index, ApiError::invalid("name", "the name appears twice")));
            continue;
        }
        let checked =
            read(one, author, now_ms).and_then(|account| match state.partners.accounts().get(&account.name) {
                Some(row) => existing(state, row, &account, one).map(|row| rows.push((index, row))),
                None => check_password(state, one, rules).and_then(|()| check_texts(state, &account)).map(|()| {
                    indexes.push(index);
                    accounts.push(account);
                }),
            });
        refusals.extend(checked.err().map(|error| (index, error)));
    }
    super::settings_check::check_new_accounts(state, accounts.iter().map(|account| &account.name))?;
    // A dry run also finds an import that is too large.
    NewAccount::commands(&accounts, 0, now_ms)?;
    let (after, rejections) = partners::with_accounts(state, &accounts, now_ms);
    refusals.extend(rejections.into_iter().map(|(new, rejection)| (indexes[new], rejection.into())));
    if !refusals.is_empty() {
        return Err(refusal(given, refusals));
    }
    let created = accounts.iter().map(|account| ConfigurationItem::Account(account.name.clone()));
    manual::refuse_emergencies(&manual::overwritten(state, &after, created, allow_undo))?;
    for (index, account) in indexes.iter().zip(&accounts) {
        let row = super::accounts::find(&after, &account.name)?;
        rows.push((*index, describe(&after, row, ImportResult::WouldBeCreated)));
    }
    rows.sort_by_key(|(index, _)| *index);
    let passwords = indexes.iter().map(|index| given[*index].settings.password.clone()).collect();
    Ok(Plan { accounts, passwords, rows: rows.into_iter().map(|(_, row)| row).collect() })
}

fn check_texts(state: &State, account: &NewAccount) -> Result<(), ApiError> {
    Ok(super::settings_check::first(flotilla_routes::Checker::of(state).account(&account.settings, &[]))?)
}

fn check_password(state: &State, given: &AccountToImport, rules: PasswordRules) -> Result<(), ApiError> {
    let Some(password) = &given.settings.password else { return Ok(()) };
    rules.check(password)?;
    Ok(flotilla_credentials::check_not_leaked(&new_password::leaked_list(state), password)?)
}

fn read(given: &AccountToImport, added_by: &str, now_ms: u64) -> Result<NewAccount, ApiError> {
    let AccountToImport { name, settings, public_keys } = given;
    check_brought_hash(settings)?;
    let text = &public_keys.join("\n");
    let keys =
        if text.is_empty() { Ok(Vec::new()) } else { NewKeys { text, added_by, now_ms, ..NewKeys::default() }.read() };
    // The password is hashed only after all accounts have passed the checks.
    let placeholder = || settings.password.as_ref().map(|_| String::new());
    Ok(NewAccount {
        name: name_in_path(name)?,
        password_hash: settings.password_hash.clone().or_else(placeholder),
        enabled: settings.is_enabled.unwrap_or(true),
        quota_bytes: settings.quota_bytes.flatten(),
        quota_files: settings.quota_files.flatten(),
        settings: settings.stored_settings()?,
        keys: keys.map_err(|error| ApiError::invalid("public_keys", error.to_string()))?,
    })
}

/// Leaves an existing account unchanged, but still validates its settings in the request and reports any difference.
fn existing(
    state: &State,
    row: &Account,
    account: &NewAccount,
    given: &AccountToImport,
) -> Result<ImportedAccount, ApiError> {
    let put = Command::Partners(PutAccount(PutAccount {
        enabled: given.settings.is_enabled,
        quota_bytes: given.settings.quota_bytes,
        quota_files: given.settings.quota_files,
        settings: account.settings.clone(),
        ..PutAccount::new(row.name.clone(), now_ms())
    }));
    let mut trial = state.clone();
    trial.apply(&put)?;
    let mut shown = describe(state, row, ImportResult::Exists);
    let wanted = describe(&trial, super::accounts::find(&trial, &row.name)?, ImportResult::Exists);
    if (wanted.state, &wanted.groups, &wanted.in_force) != (shown.state, &shown.groups, &shown.in_force) {
        shown.remarks.push("its limits differ from those in the import, and were not changed".to_owned());
    }
    let has = |fingerprint: &str| state.partners.ssh_keys_of(&row.name).any(|key| key.fingerprint == fingerprint);
    if !account.keys.iter().all(|key| has(&key.fingerprint)) {
        shown.remarks.push("the import has additional SSH keys for it, which were not added".to_owned());
    }
    Ok(shown)
}

fn describe(state: &State, row: &Account, result: ImportResult) -> ImportedAccount {
    let in_force = AccessView::of_account(state, &row.name);
    let ssh_keys = state.partners.ssh_keys_of(&row.name).count() as u64;
    let allows_sftp = in_force.protocols.is_empty() || in_force.protocols.contains(&Protocol::Sftp);
    let obstacles = [(ssh_keys == 0, "has no key"), (!allows_sftp, "may not use SFTP")];
    let obstacles = obstacles.into_iter().filter(|(applies, _)| *applies && in_force.is_keys_only);
    ImportedAccount {
        name: row.name.to_string(),
        result,
        state: login_state::of_account(state, row, now_ms()),
        groups: state.settings_of(&row.name).groups().iter().map(ToString::to_string).collect(),
        remarks: obstacles.map(|(_, what)| format!("cannot log in: it is limited to keys and {what}")).collect(),
        in_force,
        ssh_keys,
    }
}

fn refusal(given: &[AccountToImport], mut refusals: Vec<(usize, ApiError)>) -> ApiError {
    refusals.sort_by_key(|(index, _)| *index);
    let mut detail = format!("nothing was imported: {} of {} accounts were refused", refusals.len(), given.len());
    for (index, error) in refusals.iter().take(REFUSALS_SHOWN) {
        let field = error.field.as_ref().map_or_else(String::new, |field| format!("{field}: "));
        let remedy = error.remedy.as_ref().map_or_else(String::new, |remedy| format!(": {remedy}"));
        detail += &format!("\n  {:.64}: {field}{}{remedy}", given[*index].name, error.detail);
    }
    if refusals.len() > REFUSALS_SHOWN {
        detail += &format!("\n  and {} more", refusals.len() - REFUSALS_SHOWN);
    }
    ApiError::invalid(format!("accounts[{}]", refusals.first().map_or(0, |(index, _)| *index)), detail)
}
