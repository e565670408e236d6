//! The page for one login of a partner: its password, keys, second factor and limits.

use actix_web::web;
use askama::Template;
use flotilla_api::{PartnerLoginChange, PartnerLoginView, SshKeyView, SshKeysRequest};
use flotilla_model::LoginKind;
use serde::Deserialize;

use super::accounts::{SentSettings, SettingInputs, keep_time_of_expiry, words};
use crate::error::ApiError;
use crate::form::{Checks, filled, new_password};
use crate::resources::{logins, partner_factor, ssh_keys};
use crate::server::{Body, Precondition};
use crate::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/accounts/{name}/logins/{login}").get(show).post(change))
        .service(web::resource("/accounts/{name}/logins/{login}/remove").post(remove))
        .service(web::resource("/accounts/{name}/logins/{login}/keys").post(add_keys))
        .service(web::resource("/accounts/{name}/logins/{login}/keys/remove").post(remove_key))
        .service(web::resource("/accounts/{name}/logins/{login}/second-factor/remove").post(remove_factor));
}

type LoginPath = web::Path<(String, String)>;

#[derive(Template)]
#[template(path = "partner_login.html")]
struct LoginPage {
    frame: Frame,
    login: PartnerLoginView,
    path: String,
    keys: Vec<SshKeyView>,
    settings: SettingInputs,
    /// Whether the visitor may change the credentials, as every delegate of the account may.
    may_change: bool,
    /// Whether the visitor may also change the limits.
    may_limit: bool,
    /// Whether a directory or provider holds the password.
    has_source: bool,
}

async fn find(visitor: &Visitor, path: LoginPath) -> Result<PartnerLoginView, ApiError> {
    Ok(logins::show(visitor.admin.clone(), visitor.read_of()?, path).await?.document)
}

/// The names of accounts and logins need no URL escaping.
fn path_of(login: &PartnerLoginView) -> String {
    format!("/console/accounts/{}/logins/{}", login.account, login.name)
}

fn back_to(login: &PartnerLoginView, done: &str) -> actix_web::HttpResponse {
    see_other(&format!("{}?done={done}", path_of(login)))
}

async fn show(visitor: Visitor, path: LoginPath) -> Answer {
    let login = find(&visitor, path).await?;
    let keys = ssh_keys::list(visitor.admin.clone(), visitor.read_of()?, login.name.clone().into()).await?;
    let guard = visitor.administer_of().ok();
    let state = visitor.admin.view().state;
    let row = login.name.parse().ok().and_then(|name| state.partners.login_row(&name));
    Ok(page(&LoginPage {
        has_source: row.is_some_and(|row| row.password.directory_person().is_some()),
        frame: visitor.frame(login.name.clone(), Section::Accounts),
        path: path_of(&login),
        keys: keys.into_inner().items,
        settings: SettingInputs::of(&login).without_as2(),
        may_change: guard.is_some(),
        may_limit: guard.is_some_and(|guard| logins::may_limit(&guard, &login.account)),
        login,
    }))
}

/// Fields that the form omits stay unchanged.
#[derive(Deserialize)]
struct Change {
    version: u64,
    #[serde(default)]
    password: String,
    is_enabled: Option<bool>,
    /// Only the form with the fields of `settings` has a kind.
    kind: Option<LoginKind>,
    #[serde(flatten)]
    settings: SentSettings,
}

async fn change(Form { visitor, fields }: Form<Change>, path: LoginPath) -> Answer {
    let login = find(&visitor, path.clone().into()).await?;
    let mut checks = Checks::default();
    let mut settings =
        if fields.kind.is_some() { fields.settings.read(&mut checks)? } else { PartnerLoginChange::default() };
    keep_time_of_expiry(&mut settings.expires_at, login.expires_at);
    let change = PartnerLoginChange {
        password: checks.take(new_password(fields.password)).filter(|password| !password.is_empty()),
        is_enabled: fields.is_enabled,
        kind: fields.kind,
        ..settings
    };
    checks.end()?;
    let done = if change.password.is_some() { format!("login-saved:{}", login.name) } else { "login-saved".to_owned() };
    let expected = Precondition(Some(fields.version));
    logins::change(visitor.admin.clone(), visitor.administer_of()?, path, expected, Body(change)).await?;
    Ok(back_to(&login, &done))
}

#[derive(Deserialize)]
struct Nothing {}

async fn remove(Form { visitor, fields: Nothing {} }: Form<Nothing>, path: LoginPath) -> Answer {
    let (account, _) = &*path;
    let back = format!("/console/accounts/{account}?done=login-removed");
    logins::remove(visitor.admin.clone(), visitor.administer_of()?, path).await?;
    Ok(see_other(&back))
}

#[derive(Deserialize)]
struct NewKeys {
    public_keys: String,
    label: String,
    networks: String,
}

async fn add_keys(Form { visitor, fields }: Form<NewKeys>, path: LoginPath) -> Answer {
    let login = find(&visitor, path).await?;
    let listed = words(&fields.networks);
    // A text without entries is passed on to be refused, because an empty list would allow every address.
    let networks = if listed.is_empty() { Vec::from_iter(filled(&fields.networks)) } else { listed };
    let request =
        SshKeysRequest { public_keys: fields.public_keys, label: filled(&fields.label), expires_at: None, networks };
    ssh_keys::put(visitor.admin.clone(), visitor.administer_of()?, login.name.clone().into(), Body(request)).await?;
    Ok(back_to(&login, "key-added"))
}

#[derive(Deserialize)]
struct OneKey {
    id: String,
}

async fn remove_key(Form { visitor, fields }: Form<OneKey>, path: LoginPath) -> Answer {
    let login = find(&visitor, path).await?;
    ssh_keys::remove(visitor.admin.clone(), visitor.administer_of()?, (login.name.clone(), fields.id).into()).await?;
    Ok(back_to(&login, "key-removed"))
}

async fn remove_factor(Form { visitor, fields: Nothing {} }: Form<Nothing>, path: LoginPath) -> Answer {
    let login = find(&visitor, path).await?;
    partner_factor::remove(visitor.admin.clone(), visitor.administer_of()?, login.name.clone().into()).await?;
    Ok(back_to(&login, "login-saved"))
}
