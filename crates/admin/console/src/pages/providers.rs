//! The settings of a sign-on provider, and the SAML metadata to register there.

use actix_web::http::header::CONTENT_DISPOSITION;
use actix_web::{HttpRequest, HttpResponse, web};
use askama::Template;
use flotilla_api::{IntegrationCheck, IntegrationRequest, IntegrationView, Password, SecretPart};
use flotilla_config::SignOnSettings;
use serde::Deserialize;

use super::integrations::{lines, put, read_lines};
use crate::error::ApiError;
use crate::form::{Checks, filled};
use crate::resources::integrations;
use crate::{Answer, Form, Frame, Visitor, filters, page};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/sign-on").post(save))
        .service(web::resource("/sign-on/{name}/metadata").get(metadata));
}

/// The name is empty for a new provider.
#[derive(Template)]
#[template(path = "sign_on.html")]
struct SignOnPage {
    frame: Frame,
    name: String,
    version: u64,
    issuer: String,
    authorities_pem: String,
    settings: SignOnSettings,
    partners: String,
    roles: String,
    has_scim: bool,
    warnings: Vec<String>,
    checks: Vec<IntegrationCheck>,
}

pub(super) fn shown(
    frame: Frame,
    view: IntegrationView,
    settings: SignOnSettings,
    checks: Vec<IntegrationCheck>,
) -> Answer {
    Ok(page(&SignOnPage {
        frame,
        name: view.name,
        version: view.version,
        issuer: view.urls.concat(),
        authorities_pem: view.authorities_pem,
        warnings: view.warnings,
        partners: lines(&settings.partners),
        roles: lines(&settings.roles),
        has_scim: view.secret_parts.contains(&SecretPart::ScimToken.to_string()),
        settings,
        checks,
    }))
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct SignOnFields {
    name: String,
    version: u64,
    saml: bool,
    issuer: String,
    metadata: String,
    client_id: String,
    password: String,
    scim_token: String,
    ends_scim: bool,
    partners: String,
    roles: String,
    authorities_pem: String,
    scopes: String,
    name_claim: String,
    id_claim: String,
    groups_claim: String,
}

async fn save(Form { visitor, fields }: Form<SignOnFields>) -> Answer {
    let mut checks = Checks::default();
    let partners = checks.take(read_lines("partners", &fields.partners)).unwrap_or_default();
    let roles = checks.take(read_lines("roles", &fields.roles)).unwrap_or_default();
    checks.end()?;
    let sign_on = SignOnSettings {
        client_id: fields.client_id.trim().to_owned(),
        saml: fields.saml,
        metadata: filled(&fields.metadata),
        scopes: filled(&fields.scopes),
        name_claim: filled(&fields.name_claim),
        id_claim: filled(&fields.id_claim),
        groups_claim: filled(&fields.groups_claim),
        partners,
        roles,
    };
    let token = filled(&fields.scim_token).map(Password::new);
    if token.is_some() && fields.ends_scim {
        return Err(ApiError::invalid("scim_token", "either give a new token, or switch SCIM off").into());
    }
    let request = IntegrationRequest {
        urls: Vec::from_iter(filled(&fields.issuer)),
        authorities_pem: fields.authorities_pem,
        password: filled(&fields.password).map(Password::new),
        secrets: (token.is_some() || fields.ends_scim).then_some((SecretPart::ScimToken, token)).into_iter().collect(),
        sign_on: Some(sign_on),
        ..IntegrationRequest::default()
    };
    put(visitor, fields.name.trim().to_owned(), fields.version, request).await
}

/// Lists every address under which a browser may begin a login.
async fn metadata(visitor: Visitor, request: HttpRequest, name: web::Path<String>) -> Answer {
    let found = integrations::show(visitor.admin.clone(), visitor.read()?, name).await?.document;
    let settings = found
        .sign_on
        .filter(|settings| settings.saml)
        .ok_or_else(|| ApiError::not_found("this is no SAML provider"))?;
    let state = visitor.admin.view().state;
    let own = format!("https://{}", request.connection_info().host());
    let nodes = || state.members.values().filter(|member| member.is_full());
    let consoles =
        [own.as_str()].into_iter().chain(nodes().map(|node| node.admin_url.as_str())).map(|url| (url, "console"));
    let pages = flotilla_model::grants::public_url(&state)
        .into_iter()
        .chain(nodes().map(|node| node.transfer_url.as_str()))
        .map(|url| (url, "web"));
    let mut recipients = Vec::new();
    for (url, side) in
        consoles.filter(|_| !settings.roles.is_empty()).chain(pages.filter(|_| !settings.partners.is_empty()))
    {
        let recipient = format!("{}/{side}/sso/callback", url.trim_end_matches('/').trim_end_matches(":443"));
        if !recipients.contains(&recipient) {
            recipients.push(recipient);
        }
    }
    Ok(HttpResponse::Ok()
        .content_type("application/samlmetadata+xml")
        .insert_header((CONTENT_DISPOSITION, "attachment; filename=\"flotilla-metadata.xml\""))
        .body(flotilla_oidc::own_metadata(&settings.client_id, &recipients)))
}
