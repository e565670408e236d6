//! Enrolment of the visitor's own second factor. The secret is shown once, and takes effect when the visitor confirms a code generated from
//! it.

use actix_web::web;
use askama::Template;
use flotilla_api::{SecondFactorConfirmation, SecondFactorEnrolment};
use flotilla_credentials::qr_picture;
use serde::Deserialize;

use crate::resources::second_factor;
use crate::server::Body;
use crate::{Answer, Form, Frame, PASSWORD_PATH, Section, page, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/second-factor").post(enrol))
        .service(web::resource("/second-factor/confirm").post(confirm));
}

#[derive(Template)]
#[template(path = "second_factor.html")]
struct EnrolmentPage {
    frame: Frame,
    enrolment: SecondFactorEnrolment,
    /// The key's URI as a QR code.
    qr: String,
    /// The cluster requires a second factor, so the session ends when this one becomes active.
    is_required: bool,
}

#[derive(Deserialize)]
struct Nothing {}

/// A reload generates a new secret, which replaces the previous, unconfirmed one.
async fn enrol(Form { visitor, fields: Nothing {} }: Form<Nothing>) -> Answer {
    let own = web::Path::from(visitor.caller.name.clone());
    let enrolment = second_factor::enrol(visitor.admin.clone(), visitor.anybody()?, own).await?.into_inner();
    let qr = qr_picture(&enrolment.uri);
    let is_required = visitor.admin.view().state.parameters.requires_second_factor();
    Ok(page(&EnrolmentPage { frame: visitor.frame("Second factor", Section::Own), enrolment, qr, is_required }))
}

#[derive(Deserialize)]
struct Confirmation {
    code: String,
}

async fn confirm(Form { visitor, fields }: Form<Confirmation>) -> Answer {
    let own = web::Path::from(visitor.caller.name.clone());
    let body = Body(SecondFactorConfirmation { code: fields.code.trim().to_owned() });
    second_factor::confirm(visitor.admin.clone(), visitor.anybody()?, own, body).await?;
    Ok(see_other(&format!("{PASSWORD_PATH}?done=second-factor-confirmed")))
}
