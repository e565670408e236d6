//! Creating and revoking the visitor's API tokens. A new token is shown only once.

use actix_web::web;
use flotilla_api::{ApiTokenRequest, from_ms};
use flotilla_client::alerts::span;
use flotilla_model::AdministratorRole;
use serde::Deserialize;

use super::PATH;
use crate::form::{filled, seconds};
use crate::resources::api_tokens;
use crate::server::{Body, IdempotencyKey, now_ms};
use crate::shown_once::ShownOnce;
use crate::{Answer, Form, Section, page, see_other};

const DAY_S: u64 = 86_400;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/api-tokens").post(create)).service(web::resource("/api-tokens/revoke").post(revoke));
}

#[derive(Deserialize)]
struct Creation {
    name: String,
    role: AdministratorRole,
    #[serde(default)]
    days: String,
    #[serde(default)]
    description: String,
    key: String,
}

async fn create(Form { visitor, fields }: Form<Creation>) -> Answer {
    let request = ApiTokenRequest {
        name: fields.name.trim().to_owned(),
        role: fields.role,
        lifetime_s: filled(&fields.days).map(|days| seconds("days", &days, DAY_S)).transpose()?,
        description: filled(&fields.description),
        owner: None,
    };
    let key = IdempotencyKey::of_form(fields.key)?;
    let made = api_tokens::create(visitor.admin.clone(), visitor.anybody()?, key, Body(request)).await?.into_inner();
    let until = made.view.expires_at.map_or_else(
        || "It does not expire.".to_owned(),
        |end| format!("It expires in {}.", span(from_ms(now_ms()), end)),
    );
    Ok(page(&ShownOnce {
        frame: visitor.frame(format!("API token {}", made.view.name), Section::Administrators),
        back: PATH,
        back_name: "Administrators",
        what: "API token",
        secret: made.token,
        explanation: format!("Its role is {}. {until}", made.view.role.name()),
        command: format!(
            "curl --cacert authorities.pem -H \"Authorization: Bearer TOKEN\" {}/api/v2.0/cluster",
            visitor.admin.parts().admin_url
        ),
        command_explanation: "Programs send the token like this. The command line reads it from a file with --token-file.",
    }))
}

#[derive(Deserialize)]
struct Revocation {
    name: String,
}

async fn revoke(Form { visitor, fields }: Form<Revocation>) -> Answer {
    api_tokens::revoke(visitor.admin.clone(), visitor.anybody()?, web::Path::from(fields.name)).await?;
    Ok(see_other(&format!("{PATH}?done=token-revoked")))
}
