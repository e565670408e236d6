//! Generated passwords, which are shown once, and the short form for a new account that pages of the previous release submit.

use actix_web::{HttpResponse, web};
use askama::Template;
use flotilla_api::AccountChange;
use flotilla_credentials::random_password;
use serde::Deserialize;

use super::quota;
use crate::error::ApiError;
use crate::filed::Filed;
use crate::form::{Checks, ONLY_NEW, name_taken, new_password};
use crate::resources::accounts;
use crate::server::Body;
use crate::{Answer, Form, Frame, Refusal, Section, Visitor, page};

#[derive(Template)]
#[template(path = "account_added.html")]
struct AddedPage {
    frame: Frame,
    name: String,
    /// Each after the name of its login.
    passwords: Vec<(String, String)>,
}

pub(super) fn passwords_page(
    visitor: &Visitor,
    name: String,
    is_new: bool,
    passwords: Vec<(String, String)>,
) -> HttpResponse {
    let frame = visitor.frame(format!("{name} was {}", if is_new { "added" } else { "saved" }), Section::Accounts);
    page(&AddedPage { frame, name, passwords })
}

/// A change that waits for approval will use the passwords, so its answer shows them.
pub(super) fn filed(error: ApiError, passwords: &[(String, String)]) -> Refusal {
    let secret = match passwords {
        [] => None,
        [(_, password)] => Some(("The partner's password", password.clone())),
        all => Some((
            "The passwords",
            all.iter().map(|(login, password)| format!("{login}  {password}")).collect::<Vec<_>>().join("\n"),
        )),
    };
    match error.approval {
        Some(request) => Refusal::Filed(Filed { request, secret }),
        None => name_taken(error).into(),
    }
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
    let admin = visitor.admin.clone();
    let administer = visitor.administer_of()?;
    let made = accounts::change(admin, administer, web::Path::from(name.clone()), ONLY_NEW, Body(change)).await;
    let passwords: Vec<_> = drawn.map(|password| (name.clone(), password)).into_iter().collect();
    made.map_err(|error| filed(error, &passwords))?;
    Ok(passwords_page(&visitor, name, true, passwords))
}
