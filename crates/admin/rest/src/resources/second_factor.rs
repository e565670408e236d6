//! `administrators/NAME/second-factor`: one-time codes that are required in addition to the password.

use actix_web::web;
use flotilla_api::{Done, SecondFactorConfirmation, SecondFactorEnrolment};
use flotilla_model::{AccountName, Command, ConfirmSecondFactor, EnrolSecondFactor, RemoveSecondFactor};

use super::{done, name_in_path};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::second_factor::{Enrolment, step_of};
use crate::server::{Administer, Anybody, Body, Caller, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Administrators);
    routes
        .post("/administrators/{name}/second-factor", enrol)
        .named("enrolSecondFactor", "Sets up the caller's second factor; the secret is shown only once")
        .refuses(&[Code::Forbidden, Code::WrongState]);
    routes
        .delete("/administrators/{name}/second-factor", reset)
        .named("resetSecondFactor", "Removes another administrator's second factor");
    routes
        .post("/administrators/{name}/second-factor/confirm", confirm)
        .named("confirmSecondFactor", "Confirms a code from the authenticator, which makes codes mandatory")
        .refuses(&[Code::Forbidden, Code::WrongState]);
}

/// Administrators may enrol only their own second factor, because the caller receives its secret.
pub async fn enrol(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    name: web::Path<String>,
) -> Result<web::Json<SecondFactorEnrolment>, ApiError> {
    let name = own(&caller, &name)?;
    let issuer = admin.view().state.cluster().name.clone();
    let made = Enrolment::draw(&name, &issuer, &admin.parts().secrets.current())
        .map_err(|error| ApiError::internal(error.to_string()))?;
    let command = Command::Administrators(EnrolSecondFactor {
        name,
        secret: made.sealed,
        recovery_codes: made.recovery_code_hashes,
        now_ms: now_ms(),
    });
    admin.change(&caller, command).await?;
    let Enrolment { uri, secret, recovery_codes, .. } = made;
    Ok(web::Json(SecondFactorEnrolment { uri, secret, recovery_codes }))
}

pub async fn confirm(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    name: web::Path<String>,
    Body(confirmation): Body<SecondFactorConfirmation>,
) -> Result<web::Json<Done>, ApiError> {
    let name = own(&caller, &name)?;
    let state = admin.fresh_view().await?.state;
    let now_ms = now_ms();
    let factor = state.administrators.second_factors().get(&name).ok_or_else(|| {
        ApiError::not_found(format!("{name} has no second factor")).remedy("set one up: POST second-factor")
    })?;
    let secrets = admin.parts().secrets.current();
    let step = step_of(&name, &factor.secret, &confirmation.code, &secrets, now_ms).ok_or_else(|| {
        ApiError::invalid("code", "the code is wrong or has expired")
            .remedy("check the clocks of the device and this node, and send the next code")
    })?;
    let command = Command::Administrators(ConfirmSecondFactor { name, secret: factor.secret.clone(), step, now_ms });
    Ok(done(&admin.change(&caller, command).await?))
}

/// Only another administrator may do this, so that a stolen password is not enough to remove the second factor.
pub async fn reset(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    let name = name_in_path(&name)?;
    if caller.name == name.as_str() && !caller.is_local() {
        let detail = format!("{name} cannot reset their own second factor");
        let error = ApiError::new(Code::Forbidden, detail);
        return Err(error.remedy("ask another administrator, or use a node's local token"));
    }
    Ok(done(&admin.change(&caller, Command::Administrators(RemoveSecondFactor { name })).await?))
}

fn own(caller: &Caller, name: &str) -> Result<AccountName, ApiError> {
    let name = name_in_path(name)?;
    if caller.is_in_person(&name) {
        return Ok(name);
    }
    let detail = format!("only {name} can set up their own second factor");
    Err(ApiError::new(Code::Forbidden, detail).remedy("log in with their name and password"))
}
