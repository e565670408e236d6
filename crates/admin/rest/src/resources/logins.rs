//! `accounts/NAME/logins`: the people and programs that log in to an account.

use actix_web::web;
use flotilla_api::{Done, LastUseView, Page, PartnerLoginChange, PartnerLoginView, from_ms};
use flotilla_model::reviews::LoginName;
use flotilla_model::{
    AccountName, Command, Login, LoginOf, Password, PutAccount, RemoveLogin, Right, State, StoredSetting,
    administrators,
};
use flotilla_routes::Checker;
use ipnet::IpNet;

use super::{MakeCommand, accounts, amend, changed, done, login_state, name_in_path, settings_check};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{AdministerOf, Body, Precondition, ReadOf, Scope, Tagged, Versioned, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes.get("/accounts/{name}/logins", list).named("listLogins", "The logins of an account, beginning with its own");
    routes.get("/accounts/{name}/logins/{login}", show).named("getLogin", "One login");
    routes
        .put("/accounts/{name}/logins/{login}", change)
        .named("putLogin", "Creates or changes a login")
        .explained(
            "Omitted fields stay unchanged. For its SSH keys and its second factor, use the login's name in place of the account's. A \
            delegate for single accounts can only set the password.",
        )
        .refuses(&[Code::NameTaken, Code::WrongState]);
    routes
        .delete("/accounts/{name}/logins/{login}", remove)
        .named("deleteLogin", "Removes a further login with its credentials, and ends its sessions");
}

/// The account's name and the login's.
type LoginPath = web::Path<(String, String)>;

fn names_in(path: &LoginPath, scope: &Scope) -> Result<(AccountName, AccountName), ApiError> {
    let (account, name) = &**path;
    let account = name_in_path(account)?;
    scope.require(&account)?;
    Ok((
        account,
        name.parse().map_err(|error: flotilla_model::NameError| ApiError::invalid("login", error.to_string()))?,
    ))
}

fn find<'a>(state: &'a State, account: &AccountName, name: &AccountName) -> Result<Login<'a>, ApiError> {
    accounts::find(state, account)?;
    let login = state.login(name).filter(|login| login.account.name == *account);
    login.ok_or_else(|| ApiError::not_found(format!("the account {account} has no login {name}")))
}

/// Requires a login of any account in the scope. The error does not reveal the account of somebody else's login.
pub(super) fn require(state: &State, scope: &Scope, name: &AccountName) -> Result<(), ApiError> {
    if !scope.covers(state.partners.account_of(name)) {
        scope.require(name)?;
    }
    state.login(name).map(drop).ok_or_else(|| ApiError::not_found(format!("there is no account {name}")))
}

/// Whether the caller may change more of the account's logins than their credentials, for the console.
pub fn may_limit(AdministerOf(_, scope): &AdministerOf, account: &str) -> bool {
    name_in_path(account).is_ok_and(|account| scope.administers(&account))
}

pub async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    name: web::Path<String>,
) -> Result<web::Json<Page<PartnerLoginView>>, ApiError> {
    let name = name_in_path(&name)?;
    let state = admin.view().state;
    scope.require(&name)?;
    accounts::find(&state, &name)?;
    let items = state.logins_of(&name).map(|login| describe(&state, login)).collect();
    Ok(web::Json(Page { items, next_cursor: None }))
}

pub async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    path: LoginPath,
) -> Result<Tagged<PartnerLoginView>, ApiError> {
    let (account, name) = names_in(&path, &scope)?;
    let state = admin.view().state;
    let document = describe(&state, find(&state, &account, &name)?);
    Ok(Tagged { version: document.version, document })
}

pub async fn change(
    admin: web::Data<Admin>,
    AdministerOf(caller, scope): AdministerOf,
    path: LoginPath,
    Precondition(expected_version): Precondition,
    Body(change): Body<PartnerLoginChange>,
) -> Result<Versioned<Done>, ApiError> {
    let (account, name) = names_in(&path, &scope)?;
    if change != (PartnerLoginChange { password: change.password.clone(), ..PartnerLoginChange::default() }) {
        scope.require_administers(&account)?;
    }
    // The rules for passwords cannot judge a hash.
    if scope.is_of_delegate() && change.password_hash.is_some() {
        return Err(
            ApiError::new(Code::Forbidden, "a delegate cannot set a password hash").remedy("ask an administrator")
        );
    }
    // The check of a new password against recent ones must not answer for another account's login.
    let is_own = |state: &State| *state.partners.account_of(&name) == account;
    let of_account = change.as_account_change();
    let password = accounts::hash(&admin, &caller, &name, &of_account, is_own).await?.map(Password::Hash);
    let reset = password.is_some().then(|| LoginName::Partner(name.clone()));
    let settings = of_account.stored_settings()?;
    let make = |state: &State| {
        let put = PutAccount {
            password: password.clone(),
            settings: settings.clone(),
            ..PutAccount::new(name.clone(), now_ms())
        };
        let put = if name == account { of_first(put, &change)? } else { of_further(state, &account, put, &change)? };
        accounts::find(state, &account)?;
        if scope.administers(&account) {
            scope.require_commands(state, &[Command::Partners(PutAccount(put.clone()))])?;
        }
        let old = state.partners.login_row(&name).filter(|row| *row.owner() == account);
        settings_check::first(Checker::of(state).account(&settings, old.map_or(&[][..], |row| &row.settings)))?;
        let command: MakeCommand = Box::new(move |version| {
            Command::Partners(PutAccount(PutAccount { expected_version: Some(version), ..put }))
        });
        Ok((old.map_or(0, |row| row.version), command))
    };
    let former = admin.view().state;
    let response = changed(&amend(&admin, &caller, expected_version, make).await?);
    Ok(super::new_password::with_kept(&admin, &former, reset, response))
}

/// The first login shares its row with the account, so a limit would apply to all logins.
fn of_first(put: PutAccount, change: &PartnerLoginChange) -> Result<PutAccount, ApiError> {
    if change.kind.is_some() || !put.settings.is_empty() {
        let error = ApiError::invalid("login", "the first login has no kind and no settings of its own");
        return Err(error.remedy("change the account, which limits all its logins, or add a further login"));
    }
    let settings = change.is_enabled.map(|is_enabled| StoredSetting::LoginsOnly(!is_enabled));
    Ok(PutAccount { settings: Vec::from_iter(settings), ..put })
}

fn of_further(
    state: &State,
    account: &AccountName,
    put: PutAccount,
    change: &PartnerLoginChange,
) -> Result<PutAccount, ApiError> {
    let kind = match change.kind {
        Some(kind) => Some(kind),
        None => find(state, account, &put.name).map_err(|error| error.remedy("to add it, give its kind"))?.kind(),
    };
    let login = kind.map(|kind| LoginOf { account: account.clone(), kind });
    Ok(PutAccount { login, enabled: change.is_enabled, ..put })
}

pub async fn remove(
    admin: web::Data<Admin>,
    AdministerOf(caller, scope): AdministerOf,
    path: LoginPath,
) -> Result<web::Json<Done>, ApiError> {
    let (account, name) = names_in(&path, &scope)?;
    scope.require_administers(&account)?;
    if name == account {
        return Err(
            ApiError::invalid("login", "the first login cannot be removed").remedy("disable it, or remove the account")
        );
    }
    let command = Command::Partners(RemoveLogin { account, name });
    scope.require_commands(&admin.view().state, std::slice::from_ref(&command))?;
    Ok(done(&admin.change(&caller, command).await?))
}

fn describe(state: &State, login: Login<'_>) -> PartnerLoginView {
    let Login { row, account, .. } = login;
    let last_use = login.last_use().map(|last| LastUseView {
        at: from_ms(last.at_ms),
        protocol: last.protocol.name().to_owned(),
        means: last.means.name().to_owned(),
        remote: last.remote.clone(),
    });
    PartnerLoginView {
        name: row.name.to_string(),
        account: account.name.to_string(),
        kind: login.kind(),
        is_enabled: if login.is_first() { !state.settings_of(&row.name).is_logins_only() } else { row.enabled },
        state: login_state::of_login(state, login, now_ms()),
        has_password: row.password != Password::None,
        password_expires_at: administrators::account_password_expiry(state, row).map(|expiry| from_ms(expiry.at_ms)),
        ssh_keys: state.partners.ssh_keys_of(&row.name).count() as u64,
        has_second_factor: state.partners.second_factor(&row.name).is_some(),
        usable_protocols: login.protocols(),
        last_use,
        created_at: from_ms(row.created_ms),
        version: row.version,
        warnings: warnings(login)
            .into_iter()
            .chain(unconfirmed_name(state, login))
            .chain(login_state::refusal(login))
            .collect(),
        ..PartnerLoginView::of_settings(login.own_settings())
    }
}

fn network_of(text: &str) -> Option<IpNet> {
    text.parse().ok().or_else(|| text.parse::<std::net::IpAddr>().ok().map(IpNet::from))
}

/// Unlike a directory, a sign-on provider cannot be asked for its users. The warning ends with the login's first use.
fn unconfirmed_name(state: &State, login: Login<'_>) -> Option<String> {
    let is_new = !login.is_first() && login.last_use().is_none();
    let has_provider = || state.integrations.iter().any(|(_, row)| row.kind == flotilla_model::Integration::SIGN_ON);
    (is_new && has_provider()).then(|| {
        format!(
            "a sign-on provider cannot confirm that the name {} is free: a partner who has it there will be refused",
            login.name()
        )
    })
}

/// Names the settings that do less than they seem to. Refusing them would not help, because the account and its groups can change later.
pub(super) fn warnings(login: Login<'_>) -> Vec<String> {
    let [of_account, own] = login.limits();
    let usable = login.protocols();
    let unusable = own.protocols().iter().filter(|protocol| !usable.contains(protocol));
    let mut warnings: Vec<_> = unusable
        .map(|protocol| {
            format!(
                "{} cannot be used: the account excludes it, or the login has no credential for it",
                protocol.name()
            )
        })
        .collect();
    let outer: Vec<_> = of_account.networks().iter().filter_map(|text| network_of(text)).collect();
    for text in own.networks().iter().filter(|_| !outer.is_empty()) {
        if network_of(text).is_some_and(|inner| !outer.iter().any(|network| network.contains(&inner))) {
            warnings.push(format!("{text} is not within the account's networks, which apply as well"));
        }
    }
    if own.contact().is_some() && login.mail().is_none() {
        warnings
            .push("the contact is not one mail address, so no invitation or password reset can reach it".to_owned());
    }
    // Rules that only close folders are meant to leave the rest open.
    if own.rights().iter().all(|rule| !rule.folder.is_empty())
        && own.rights().iter().any(|rule| !rule.rights.is_empty())
    {
        warnings.push("outside the folders of its rules, the login has all rights of the account: add /=list or /=none to prevent that".to_owned());
    }
    for rule in own.rights() {
        // A right that the account has in a subfolder is not given in vain.
        let has = |right: Right| {
            login.allows(right, &rule.folder)
                || login.rules_within(&rule.folder).any(|inner| login.allows(right, inner.folder))
        };
        let lacking: Vec<_> = rule.rights.iter().filter(|right| !has(**right)).map(|right| right.name()).collect();
        if !lacking.is_empty() {
            warnings.push(format!(
                "the account lacks these rights on /{}, so the login does too: {}",
                rule.folder,
                lacking.join(", ")
            ));
        }
    }
    warnings
}
