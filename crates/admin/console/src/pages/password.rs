//! The page where visitors manage their own password and second factor.

use actix_web::web;
use askama::Template;
use flotilla_api::AdministratorChange;
use flotilla_model::PasswordExpiry;
use serde::Deserialize;

use crate::error::ApiError;
use crate::resources::administrators;
use crate::server::{Anybody, Body, Precondition};
use crate::{Answer, Form, Frame, Section, Visitor, page, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/password").get(show).post(change));
}

#[derive(Template)]
#[template(path = "password.html")]
struct PasswordPage {
    frame: Frame,
    has_second_factor: bool,
    /// The password is temporary or has expired, and no other page is available until a new one is set.
    must_change: bool,
    /// No other page is available until a second factor is set up.
    must_enrol: bool,
    has_expired: bool,
    expiry: Option<PasswordExpiry>,
}

async fn show(visitor: Visitor) -> Answer {
    let own = web::Path::from(visitor.caller.name.clone());
    let found = administrators::show(visitor.admin.clone(), visitor.anybody()?, own).await;
    // The node's own token belongs to no administrator.
    let row = found.ok().map(|row| row.document);
    let must_change = visitor.caller.must_change_password;
    Ok(page(&PasswordPage {
        frame: visitor.frame("Your login", Section::Own),
        has_second_factor: row.as_ref().is_some_and(|row| row.has_second_factor),
        must_change,
        must_enrol: !must_change && row.as_ref().is_some_and(|row| row.must_enrol_second_factor),
        has_expired: row.is_some_and(|row| row.has_password_expired),
        expiry: visitor.password_expiry(),
    }))
}

#[derive(Deserialize)]
struct NewPassword {
    old_password: Option<String>,
    password: String,
    again: String,
}

/// Changing the password ends all of the administrator's sessions, including this one, so the browser is sent to the login page.
async fn change(Form { visitor, fields }: Form<NewPassword>) -> Answer {
    if fields.password != fields.again {
        return Err(ApiError::invalid("again", "The passwords differ").into());
    }
    let change = AdministratorChange {
        password: Some(fields.password),
        old_password: fields.old_password,
        ..AdministratorChange::default()
    };
    let name = web::Path::from(visitor.caller.name.clone());
    administrators::change(
        visitor.admin.clone(),
        Anybody(visitor.caller.clone()),
        name,
        Precondition(None),
        Body(change),
    )
    .await?;
    Ok(see_other(&format!("{}?ended=password", super::super::LOGIN_PATH)))
}
