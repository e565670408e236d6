//! `administrators`: the users of this API.

use actix_web::web;
use flotilla_api::{AdministratorChange, AdministratorView, Done, Page, from_ms};
use flotilla_model::reviews::LoginName;
use flotilla_model::{
    AccountName, Administrator, AdministratorRole, Command, GroupName, Password, PutAdministrator, RemoveAdministrator,
    SetAdministratorEnabled, State, UnlockAdministrator, VersionedRow, administrators,
};

use super::new_password::{check_keeps_makers, hash_chosen};
use super::{MakeCommand, amend, changed, done, if_version, login_state, name_in_path};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{
    Administer, Anybody, Body, Caller, Credential, IfMatch, MergePatch, Patch, Precondition, Read, Tagged, Versioned,
    check_password, has_password_expired, must_enrol, new_password_first, now_ms,
};

/// Names that the audit log reserves for a node's local token and for the cluster itself.
const NAMES_OF_OTHERS: [&str; 2] = ["local", "system"];

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Administrators);
    routes.get("/administrators", list).named("listAdministrators", "The users of this API");
    routes
        .get("/administrators/{name}", show)
        .named("getAdministrator", "One administrator")
        .explained("You can read your own entry. Reading anyone else's requires the role `auditor`.")
        .refuses(&[Code::Forbidden]);
    routes
        .put("/administrators/{name}", change)
        .named("putAdministrator", "Creates or changes an administrator")
        .explained("Everyone can set their own password, but not with a token or certificate, and in a session only with `old_password`; other changes require the role `administrator`. A new \
            administrator needs a password, and is an `auditor` by default. Changing the password or role ends their sessions. A `delegate` \
            can see and manage only what belongs to `accounts` and to the members of `groups`, and immediately loses access to an account \
            that leaves them.")
        .refuses(&[Code::Forbidden, Code::LastOfItsKind, Code::WrongState]);
    routes
        .patch("/administrators/{name}", patch)
        .named("patchAdministrator", "Changes an existing administrator")
        .explained("Everyone can set their own password, but not with a token or certificate, and in a session only with `old_password`; other changes require the role `administrator`.")
        .refuses(&[Code::Forbidden, Code::LastOfItsKind, Code::WrongState]);
    routes
        .delete("/administrators/{name}", remove)
        .named("deleteAdministrator", "Removes an administrator, but not the last one")
        .explained("Refused for a disabled administrator whom a directory or provider could create again.")
        .refuses(&[Code::LastOfItsKind, Code::WrongState]);
    routes
        .post("/administrators/{name}/operations/unlock", unlock)
        .named("unlockAdministrator", "Unlocks an administrator who was locked after failed logins");
    routes
        .post("/administrators/{name}/operations/disable", disable)
        .named("disableAdministrator", "Disables an administrator")
        .explained("They can no longer log in, and their sessions and API tokens are revoked. The last user with the role `administrator` cannot be disabled.")
        .refuses(&[Code::LastOfItsKind]);
    routes
        .post("/administrators/{name}/operations/enable", enable)
        .named("enableAdministrator", "Enables a disabled administrator, with the same password");
}

pub async fn list(admin: web::Data<Admin>, _: Read) -> web::Json<Page<AdministratorView>> {
    let state = admin.view().state;
    let now_ms = now_ms();
    let items = state.administrators.values().map(|row| describe(row, &state, now_ms)).collect();
    web::Json(Page { items, next_cursor: None })
}

pub async fn show(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    name: web::Path<String>,
) -> Result<Tagged<AdministratorView>, ApiError> {
    let name = name_in_path(&name)?;
    let state = admin.view().state;
    if caller.name != name.as_str() {
        caller.require_auditor()?;
    }
    let mut document = describe(find(&state, &name)?, &state, now_ms());
    if caller.name != name.as_str() && caller.require_administrator().is_ok() {
        // One person may have set the credentials of every partner.
        let remedies = web::block(move || flotilla_model::approvals::remedies_if_disabled(&state, &name));
        document.if_disabled = remedies.await.map_err(|error| ApiError::internal(error.to_string()))?;
    }
    Ok(Tagged { version: document.version, document })
}

pub async fn change(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    name: web::Path<String>,
    Precondition(expected_version): Precondition,
    Body(change): Body<AdministratorChange>,
) -> Result<Versioned<Done>, ApiError> {
    let name = name_in_path(&name)?;
    require(&admin.view().state, &caller, &name, &change)?;
    check_old_password(&admin, &caller, &name, &change).await?;
    let password_hash = hash(&admin, &caller, &name, change.password.as_deref()).await?;
    let reset = password_hash.is_some().then(|| LoginName::Administrator(name.clone()));
    let state = admin.view().state;
    let role = change.role.or(state.administrators.get(&name).map(|row| row.role));
    let keeps_a_list = change.accounts.is_none() || change.groups.is_none();
    if state.administrators.contains(&name) && role == Some(AdministratorRole::Delegate) && keeps_a_list {
        // A list that is not given must stay unchanged, and this node's copy of it may be stale.
        return change_row(&admin, &caller, &name, expected_version, &change, password_hash).await;
    }
    let command = command(&state, &name, &change, password_hash)?;
    let command = if_version(VersionedRow::Administrator(name.clone()), expected_version, command);
    let response = changed(&admin.change(&caller, command).await?);
    Ok(super::new_password::with_kept(&admin, &state, reset, with_remedies(&admin, &state, &name, &change, response)))
}

async fn patch(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    name: web::Path<String>,
    IfMatch(expected_version): IfMatch,
    MergePatch(change): MergePatch<AdministratorChange>,
) -> Result<Versioned<Done>, ApiError> {
    let name = name_in_path(&name)?;
    require(&admin.view().state, &caller, &name, &change)?;
    check_old_password(&admin, &caller, &name, &change).await?;
    let password_hash = hash(&admin, &caller, &name, change.password.as_deref()).await?;
    change_row(&admin, &caller, &name, expected_version, &change, password_hash).await
}

/// Changes an existing administrator, provided that the row has not changed since its other fields were read.
async fn change_row(
    admin: &Admin,
    caller: &Caller,
    name: &AccountName,
    expected_version: Option<u64>,
    change: &AdministratorChange,
    password_hash: Option<String>,
) -> Result<Versioned<Done>, ApiError> {
    let reset = password_hash.is_some().then(|| LoginName::Administrator(name.clone()));
    let make = |state: &State| {
        let version = find(state, name)?.version;
        let row = VersionedRow::Administrator(name.clone());
        let command = command(state, name, change, password_hash.clone())?;
        let make: MakeCommand = Box::new(move |version| if_version(row, Some(version), command));
        Ok((version, make))
    };
    let former = admin.view().state;
    let response = changed(&amend(admin, caller, expected_version, make).await?);
    Ok(super::new_password::with_kept(admin, &former, reset, with_remedies(admin, &former, name, change, response)))
}

/// Adds the logins that a lost role, group or account has closed to the response, and the credentials that it leaves behind.
fn with_remedies(
    admin: &Admin,
    former: &State,
    name: &AccountName,
    change: &AdministratorChange,
    mut response: Versioned<Done>,
) -> Versioned<Done> {
    if change.role.is_some() || change.accounts.is_some() || change.groups.is_some() {
        let earlier = std::collections::BTreeSet::from_iter(flotilla_model::grants::left_by(former, name.as_str()));
        response.document.still_valid = flotilla_model::grants::left_by(&admin.view().state, name.as_str());
        response.document.still_valid.retain(|left| !earlier.contains(left));
        response.document.remedies = flotilla_model::grants::remedies_after(&admin.view().state, name.as_str());
    }
    let changed_role = former.administrators.get(name).filter(|row| change.role.is_some_and(|role| role != row.role));
    let kept = changed_role.and(admin.view().state.administrators.get(name).cloned());
    response
        .document
        .remedies
        .extend(kept.and_then(|row| flotilla_model::grants::restored_by_source(name, &row.password)));
    response
}

impl Patch for AdministratorChange {
    fn is_removable(_: &str) -> bool {
        false
    }
}

/// Everyone may change their own password; other changes require the administrator role. A user with a temporary password must replace it
/// first, and only another administrator can lift that requirement.
fn require(state: &State, caller: &Caller, name: &AccountName, change: &AdministratorChange) -> Result<(), ApiError> {
    let AdministratorChange { password, role, must_change_password, accounts, groups, handles_files, .. } = change;
    let sets_password =
        password.is_some() && role.is_none() && accounts.is_none() && groups.is_none() && handles_files.is_none();
    if caller.must_change_password && !(sets_password && must_change_password.is_none()) {
        return Err(new_password_first(state, &caller.name));
    }
    // An API token carries its owner's name, so it counts as the owner here.
    let is_own = caller.name == name.as_str() && !caller.is_local();
    if is_own && password.is_some() {
        caller.require_person()?;
    }
    let in_directory = |row: &Administrator| row.password.directory_person().is_some();
    if is_own && password.is_some() && state.administrators.get(name).is_some_and(in_directory) {
        let detail = "your password is managed by the company's directory";
        return Err(ApiError::invalid("password", detail).remedy("change it there"));
    }
    let owes_password = state.administrators.get(name).is_some_and(|row| row.must_change_password);
    if is_own && owes_password && password.is_none() && *must_change_password == Some(false) {
        return Err(new_password_first(state, &caller.name));
    }
    if caller.is_in_person(name) && sets_password { Ok(()) } else { caller.require_administrator() }
}

/// A session may be in the hands of somebody who found an open browser or stole its cookie. HTTP Basic has just proved the password, and a
/// session with a temporary or expired one can do nothing else, so neither needs to repeat it.
async fn check_old_password(
    admin: &Admin,
    caller: &Caller,
    name: &AccountName,
    change: &AdministratorChange,
) -> Result<(), ApiError> {
    let is_own = change.password.is_some() && caller.is_in_person(name);
    let is_needed = is_own && matches!(caller.credential, Credential::Session(_)) && !caller.must_change_password;
    let refused = |detail: &str| ApiError::new(Code::Forbidden, detail).at("old_password");
    match &change.old_password {
        None if is_needed => {
            Err(refused("a session needs the current password to set a new one").remedy("send it as old_password"))
        }
        None => Ok(()),
        Some(_) if !is_own => {
            Err(ApiError::invalid("old_password", "the old password belongs only to a change of your own password"))
        }
        // A wrong password counts as a failed login, so that a session cannot be used for guessing.
        Some(old) => match check_password(admin, name.as_str(), old, &caller.remote).await {
            Err(error) if error.code == Code::BadCredentials => Err(refused("the current password is wrong")),
            checked => checked.map(drop),
        },
    }
}

async fn hash(
    admin: &Admin,
    caller: &Caller,
    name: &AccountName,
    password: Option<&str>,
) -> Result<Option<String>, ApiError> {
    let Some(password) = password else { return Ok(None) };
    let state = admin.view().state;
    // Otherwise the author of a password could make it count as its owner's, and the owner would notice nothing.
    if state.approvals.policy().is_some() && caller.is_in_person(name) {
        let given = state.administrators.get(name).and_then(Administrator::given_password).map(str::to_owned);
        admin.parts().passwords.check_unused(given.into_iter().collect(), password).await?;
    }
    let recent = |state: &State| {
        state.administrators.get(name).map(|row| administrators::recent_administrator_passwords(state, row))
    };
    let hash = hash_chosen(admin, password, recent).await?;
    check_keeps_makers(admin, caller, &LoginName::Administrator(name.clone()), password).await?;
    Ok(Some(hash))
}

fn command(
    state: &State,
    name: &AccountName,
    change: &AdministratorChange,
    password_hash: Option<String>,
) -> Result<Command, ApiError> {
    let row = state.administrators.get(name);
    if row.is_none() && NAMES_OF_OTHERS.contains(&name.as_str()) {
        let error = ApiError::invalid("name", format!("the name {name} is reserved for the audit log"));
        return Err(error.remedy("choose another name"));
    }
    // Setting a password clears the must-change flag; otherwise the flag is kept.
    let must_change = row.is_some_and(|row| row.must_change_password) && password_hash.is_none();
    let must_change_password = change.must_change_password.unwrap_or(must_change);
    let name = name.clone();
    let now_ms = now_ms();
    let is_delegate = change.role.or(row.map(|row| row.role)) == Some(AdministratorRole::Delegate);
    let accounts = match &change.accounts {
        Some(accounts) if is_delegate => {
            Some(accounts.iter().map(|account| account_of(account)).collect::<Result<_, _>>()?)
        }
        Some(_) => {
            let error = ApiError::invalid("accounts", "only a delegate can be assigned accounts");
            return Err(error.remedy("set the role to delegate, or omit the accounts"));
        }
        None => is_delegate.then(|| state.administrators.delegated_accounts(&name).into_iter().collect()),
    };
    let groups = match &change.groups {
        Some(groups) if is_delegate => {
            let parse =
                |text: &String| GroupName::parse(text).map_err(|error| ApiError::invalid("groups", error.to_string()));
            groups.iter().map(parse).collect::<Result<_, _>>()?
        }
        Some(_) => {
            let error = ApiError::invalid("groups", "only a delegate can be assigned groups");
            return Err(error.remedy("set the role to delegate, or omit the groups"));
        }
        None => state.administrators.delegated_groups(&name).into_iter().filter(|_| is_delegate).collect(),
    };
    let role = if is_delegate { Some(AdministratorRole::Delegate) } else { change.role };
    let password = password_hash.map(Password::Hash);
    Ok(Command::Administrators(PutAdministrator {
        handles_files: change.handles_files,
        name,
        password,
        role,
        accounts,
        groups,
        must_change_password,
        now_ms,
    }))
}

fn account_of(text: &str) -> Result<AccountName, ApiError> {
    AccountName::parse(text).map_err(|error| ApiError::invalid("accounts", error.to_string()))
}

pub async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    IfMatch(expected_version): IfMatch,
) -> Result<web::Json<Done>, ApiError> {
    let name = name_in_path(&name)?;
    let row = VersionedRow::Administrator(name.clone());
    if let Some(person) = admin.view().state.administrators.get(&name).filter(|person| person.enabled) {
        super::providers::check_lasting_removal(&admin, &name, &person.password)?;
    }
    let command =
        if_version(row, expected_version, Command::Administrators(RemoveAdministrator { name: name.clone() }));
    let warning =
        flotilla_model::grants::recreated_by_source(&admin.view().state, &LoginName::Administrator(name.clone()));
    let mut response = with_left(&admin, name.as_str(), done(&admin.change(&caller, command).await?));
    response.remedies.extend(warning);
    Ok(response)
}

/// Adds the credentials that a leaver has set for others to the response.
fn with_left(admin: &Admin, leaver: &str, mut response: web::Json<Done>) -> web::Json<Done> {
    response.still_valid = flotilla_model::grants::left_by(&admin.view().state, leaver);
    response.remedies = flotilla_model::grants::remedies_after(&admin.view().state, leaver);
    response
}

/// Unlocks an administrator who was locked after too many failed logins.
pub async fn unlock(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    let name = name_in_path(&name)?;
    Ok(done(&admin.change(&caller, Command::Administrators(UnlockAdministrator { name })).await?))
}

pub async fn disable(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    let state = admin.fresh_view().await?.state;
    // A directory or provider enables again whom it has marked as gone, so that mark has to go. After the upgrade, the
    // disabling itself removes it.
    if !state.formats().has(flotilla_model::Feature::StaffPermits)
        && let Some(row) = state.administrators.get(&name_in_path(&name)?).filter(|row| !row.enabled)
        && let Some(person) = row.password.directory_person().filter(|person| person.is_gone)
    {
        let person = flotilla_model::DirectoryPerson { is_gone: false, ..person.clone() };
        let unmark = PutAdministrator {
            name: row.name.clone(),
            password: Some(flotilla_model::Password::Directory(person)),
            role: None,
            accounts: None,
            groups: Vec::new(),
            handles_files: None,
            must_change_password: false,
            now_ms: now_ms(),
        };
        admin.change(&caller, Command::Administrators(unmark)).await?;
    }
    set_enabled(&admin, &caller, &name, false).await.map(|response| with_left(&admin, &name, response))
}

pub async fn enable(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    set_enabled(&admin, &caller, &name, true).await
}

async fn set_enabled(
    admin: &Admin,
    caller: &Caller,
    name: &str,
    is_enabled: bool,
) -> Result<web::Json<Done>, ApiError> {
    let command =
        Command::Administrators(SetAdministratorEnabled { name: name_in_path(name)?, is_enabled, now_ms: now_ms() });
    Ok(done(&admin.change(caller, command).await?))
}

fn find<'a>(state: &'a State, name: &AccountName) -> Result<&'a Administrator, ApiError> {
    state.administrators.get(name).ok_or_else(|| ApiError::not_found(format!("there is no administrator {name}")))
}

fn describe(row: &Administrator, state: &State, now_ms: u64) -> AdministratorView {
    AdministratorView {
        name: row.name.to_string(),
        role: row.role,
        must_change_password: row.must_change_password,
        handles_files: row.handles_files,
        is_enabled: row.enabled,
        created_at: from_ms(row.created_ms),
        version: row.version,
        locked_until: state.administrators.locked_until(&row.name, now_ms).map(from_ms),
        source: Some(login_state::source(state, &row.password)),
        state: Some(login_state::of_administrator(state, row, now_ms)),
        password_expires_at: administrators::password_expiry(state, row).map(|expiry| from_ms(expiry.at_ms)),
        needs_new_password: row.needs_new_password(),
        has_password_expired: has_password_expired(state, row, now_ms),
        must_enrol_second_factor: must_enrol(state, row),
        if_disabled: Vec::new(),
        has_second_factor: state.administrators.second_factor(&row.name).is_some(),
        groups: state.administrators.delegated_groups(&row.name).iter().map(ToString::to_string).collect(),
        accounts: (row.role == AdministratorRole::Delegate)
            .then(|| state.administrators.delegated_accounts(&row.name).iter().map(ToString::to_string).collect()),
    }
}
