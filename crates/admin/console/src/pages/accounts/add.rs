//! The form for a new account. The password is either generated and shown once, or entered by the administrator.

use actix_web::web;
use askama::Template;
use flotilla_api::AccountChange;
use flotilla_credentials::random_password;
use serde::Deserialize;

use super::detail::Addresses;
use super::quota;
use crate::error::ApiError;
use crate::form::{Checks, ONLY_NEW, name_taken, new_password};
use crate::resources::accounts;
use crate::server::Body;
use crate::{Answer, Form, Frame, Section, Visitor, page};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/new-partner").get(show));
}

#[derive(Template)]
#[template(path = "account_add.html")]
struct AddPage {
    frame: Frame,
}

/// The page with the addresses to send to the partner.
#[derive(Template)]
#[template(path = "account_added.html")]
struct AddedPage {
    frame: Frame,
    name: String,
    /// Set only for a generated password; an administrator who entered one already knows it.
    password: Option<String>,
    is_keys_only: bool,
    addresses: Addresses,
}

async fn show(visitor: Visitor) -> Answer {
    visitor.administer()?;
    Ok(page(&AddPage { frame: visitor.frame("Add partner", Section::Accounts) }))
}

#[derive(Deserialize)]
pub(super) struct Addition {
    name: String,
    #[serde(default)]
    password: String,
    #[serde(default)]
    quota_mb: String,
    #[serde(default)]
    quota_files: String,
    #[serde(default)]
    keys_only: String,
}

pub(super) async fn add(Form { visitor, fields }: Form<Addition>) -> Answer {
    let mut checks = Checks::default();
    let name = fields.name.trim().to_owned();
    checks.take(accounts::check_name(&name));
    let typed = checks.take(new_password(fields.password)).filter(|password| !password.is_empty());
    let quota_bytes = checks.take(quota::read_megabytes("quota_mb", &fields.quota_mb));
    let quota_files = checks.take(quota::read_count("quota_files", &fields.quota_files));
    checks.end()?;
    let draw = || random_password().map_err(|error| ApiError::internal(error.to_string()));
    let is_keys_only = !fields.keys_only.is_empty();
    let drawn = if typed.is_some() || is_keys_only { None } else { Some(draw()?) };
    let change = AccountChange {
        password: typed.or_else(|| drawn.clone()),
        quota_bytes,
        quota_files,
        is_keys_only: is_keys_only.then_some(true),
        ..AccountChange::default()
    };
    let (admin, administer) = (visitor.admin.clone(), visitor.administer_of()?);
    let made = accounts::change(admin, administer, web::Path::from(name.clone()), ONLY_NEW, Body(change)).await;
    made.map_err(|error| match (error.approval, &drawn) {
        (Some(request), Some(password)) => {
            let secret = Some(("The partner's password", password.clone()));
            crate::Refusal::Filed(crate::filed::Filed { request, secret })
        }
        _ => name_taken(error).into(),
    })?;
    let addresses = Addresses::of(&visitor);
    let frame = visitor.frame(format!("{name} was added"), Section::Accounts);
    Ok(page(&AddedPage { frame, name, password: drawn, is_keys_only, addresses }))
}
