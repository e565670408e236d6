//! The form of a site, a scanner or another service among the *Integrations*.

use actix_web::web;
use askama::Template;
use flotilla_client::api::{IntegrationCheck, IntegrationRequest, IntegrationView, Password, Service};
use flotilla_model::Integration;

use crate::console::form::{SettingsForm, filled};
use crate::console::{Answer, Form, Frame, Section, Visitor, page};
use crate::error::ApiError;

/// Texts of the form for one kind. A field without a text is not shown.
pub(super) struct ServiceKind {
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    servers: &'static str,
    password: &'static str,
    private_key: &'static str,
}

const fn kind(
    name: &'static str,
    title: &'static str,
    [servers, password, private_key]: [&'static str; 3],
) -> ServiceKind {
    ServiceKind { name, title, servers, password, private_key }
}

pub(super) const KINDS: &[ServiceKind] = &[
    kind(
        Integration::SITE,
        "Site",
        [
            "sftp://host/folder, https://host/folder, s3://bucket/prefix or file:///folder",
            "Password, or secret key of S3",
            "Private SSH key, instead of a password",
        ],
    ),
    kind(Integration::PGP_KEY, "OpenPGP key", ["", "", "Your private key, instead of a public one"]),
    kind(Integration::CALENDAR, "Calendar", ["", "", ""]),
    kind(Integration::SCANNER, "Virus scanner", ["icap://host/avscan, icaps://host/avscan or clamd://host", "", ""]),
    kind(
        Integration::MAIL,
        "Mail server",
        ["smtp://host:587 or smtps://host", "Password, or client secret of OAuth", ""],
    ),
    kind(
        Integration::TRACKING,
        "Event monitor or database",
        ["https://host/events, syslog+tls://host or postgres://user@host/database", "Token or password", ""],
    ),
    kind(Integration::STORE, "Object store", ["", "", ""]),
];

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/services/{kind}").get(add).post(save));
}

#[derive(Template)]
#[template(path = "service.html")]
struct ServicePage<'a> {
    frame: Frame,
    kind: &'static ServiceKind,
    view: &'a IntegrationView,
    form: SettingsForm<'a>,
    checks: Vec<IntegrationCheck>,
}

/// A new one has no name.
pub(super) fn shown(visitor: &Visitor, view: &IntegrationView, checks: Vec<IntegrationCheck>) -> Answer {
    let kind = KINDS
        .iter()
        .find(|kind| kind.name == view.kind)
        .ok_or_else(|| ApiError::not_found("there is no such kind of integration"))?;
    let values = view.service.as_ref().map(Service::pairs).unwrap_or_default();
    let frame = visitor.frame(format!("{} {}", kind.title, view.name), Section::Integrations);
    Ok(page(&ServicePage { frame, kind, view, form: SettingsForm::new(kind.name, &values, String::new()), checks }))
}

async fn add(visitor: Visitor, kind: web::Path<String>) -> Answer {
    visitor.administer()?;
    shown(&visitor, &IntegrationView { kind: kind.into_inner(), ..IntegrationView::default() }, Vec::new())
}

async fn save(Form { visitor, mut fields }: Form<Vec<(String, String)>>, kind: web::Path<String>) -> Answer {
    let take =
        |name: &str| fields.extract_if(.., |(field, _)| field == name).map(|(_, value)| value).collect::<String>();
    let [name, version, urls, authorities_pem, password, key, _] =
        ["name", "version", "urls", "authorities_pem", "password", "private_key", "csrf"].map(take);
    let request = IntegrationRequest {
        urls: urls.lines().filter_map(filled).collect(),
        authorities_pem,
        password: filled(&key.replace("\r\n", "\n")).or((!password.is_empty()).then_some(password)).map(Password::new),
        service: Some(Service::from_pairs(&kind, &fields).map_err(ApiError::from)?),
        ..IntegrationRequest::default()
    };
    super::integrations::put(visitor, name.trim().to_owned(), version.parse().unwrap_or(0), request).await
}
