//! *Integrations*: the company's services, and whether every node can connect to them.

use std::str::FromStr;

use actix_web::web;
use askama::Template;
use flotilla_api::{IntegrationCheck, IntegrationRequest, IntegrationView, Password};
use flotilla_config::{DirectoryKind, DirectorySettings, EdgeSettings, Mismatch, SignOnSettings};
use flotilla_model::{Integration, IntegrationName};
use serde::Deserialize;

use super::accounts::words;
use super::providers;
use crate::error::ApiError;
use crate::form::{Checks, filled, name_taken};
use crate::pagination::{ListRequest, Pager};
use crate::resources::{integration_search, integrations};
use crate::server::{Body, IfMatch, Precondition};
use crate::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};

const PATH: &str = "/console/integrations";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/integrations").get(list).post(save))
        .configure(providers::configure)
        .service(web::resource("/edges").post(save_edge))
        .service(web::resource("/integrations/{name}").get(show))
        .service(web::resource("/integrations/{name}/test").post(test))
        .service(web::resource("/integrations/{name}/remove").post(remove));
}

#[derive(Template)]
#[template(path = "integrations.html")]
struct IntegrationsPage {
    frame: Frame,
    integrations: Vec<IntegrationView>,
    pager: Pager,
}

async fn list(visitor: Visitor, list: ListRequest) -> Answer {
    let found = integration_search::search(&visitor.admin, visitor.read()?, None, "", list.part()).await?;
    let frame = visitor.frame("Integrations", Section::Integrations);
    Ok(page(&IntegrationsPage { frame, pager: list.pager(PATH, "", found.total), integrations: found.items }))
}

/// The form for one integration. The name is empty for a new one.
#[derive(Template)]
#[template(path = "integration.html")]
struct IntegrationPage {
    frame: Frame,
    name: String,
    version: u64,
    urls: String,
    authorities_pem: String,
    directory: DirectorySettings,
    partners: String,
    roles: String,
    checks: Vec<IntegrationCheck>,
}

pub(super) fn lines<T: ToString>(values: &[T]) -> String {
    values.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

/// The form for an Edge. The name is empty for a new one.
#[derive(Template)]
#[template(path = "edge.html")]
struct EdgePage {
    frame: Frame,
    name: String,
    version: u64,
    address: String,
    ports: String,
    allowed: String,
    banned: String,
    listen_address: String,
    passive_ports: String,
    public_address: String,
    settings: EdgeSettings,
    checks: Vec<IntegrationCheck>,
}

fn edge(frame: Frame, view: &IntegrationView, settings: &EdgeSettings, checks: Vec<IntegrationCheck>) -> Answer {
    let address = view.urls.concat().trim_start_matches("edge://").to_owned();
    let name = view.name.clone();
    let version = view.version;
    let ports = lines(&settings.ports);
    let allowed = lines(&settings.allowed);
    let banned = lines(&settings.banned);
    let settings = settings.clone();
    let listen_address = lines(settings.listen_address.as_slice());
    let passive_ports = lines(settings.passive_ports.as_slice());
    let public_address = lines(settings.public_address.as_slice());
    Ok(page(&EdgePage {
        frame,
        name,
        version,
        address,
        ports,
        allowed,
        banned,
        listen_address,
        passive_ports,
        public_address,
        settings,
        checks,
    }))
}

async fn shown(visitor: Visitor, name: String, checks: Vec<IntegrationCheck>) -> Answer {
    if name == "new-sign-on" {
        visitor.administer()?;
        let frame = visitor.frame("Add single sign-on", Section::Integrations);
        return providers::shown(frame, IntegrationView::default(), SignOnSettings::default(), checks);
    }
    if name == "new-edge" {
        visitor.administer()?;
        let frame = visitor.frame("Add an Edge", Section::Integrations);
        return edge(frame, &IntegrationView::default(), &EdgeSettings::default(), checks);
    }
    if name == "new" {
        visitor.administer()?;
        let frame = visitor.frame("Add a directory", Section::Integrations);
        let name = String::new();
        let version = 0;
        let directory = DirectorySettings::default();
        let (urls, authorities_pem, partners, roles) = Default::default();
        return Ok(page(&IntegrationPage {
            frame,
            name,
            version,
            urls,
            authorities_pem,
            directory,
            partners,
            roles,
            checks,
        }));
    }
    let found = integrations::show(visitor.admin.clone(), visitor.read()?, web::Path::from(name)).await?.document;
    if found.service.is_some() {
        return super::services::shown(&visitor, &found, checks);
    }
    if let Some(settings) = found.sign_on.clone() {
        return providers::shown(visitor.frame(found.name.clone(), Section::Integrations), found, settings, checks);
    }
    if let Some(settings) = &found.edge {
        return edge(visitor.frame(found.name.clone(), Section::Integrations), &found, settings, checks);
    }
    let directory = found.directory.unwrap_or_default();
    Ok(page(&IntegrationPage {
        frame: visitor.frame(found.name.clone(), Section::Integrations),
        name: found.name,
        version: found.version,
        urls: found.urls.join("\n"),
        authorities_pem: found.authorities_pem,
        partners: lines(&directory.partners),
        roles: lines(&directory.roles),
        directory,
        checks,
    }))
}

async fn show(visitor: Visitor, name: web::Path<String>) -> Answer {
    shown(visitor, name.into_inner(), Vec::new()).await
}

#[derive(Deserialize)]
struct Nothing {}

async fn test(Form { visitor, fields: Nothing {} }: Form<Nothing>, name: web::Path<String>) -> Answer {
    let name = name.into_inner();
    let tested = integrations::test(visitor.admin.clone(), visitor.operate()?, web::Path::from(name.clone())).await?;
    shown(visitor, name, tested.into_inner().items).await
}

#[derive(Deserialize)]
struct Settings {
    name: String,
    version: u64,
    kind: DirectoryKind,
    urls: String,
    bind_dn: String,
    password: String,
    base_dn: String,
    partners: String,
    roles: String,
    authorities_pem: String,
    /// Can only be changed on the command line.
    name_attribute: String,
    key_attribute: String,
}

pub(super) fn read_lines<T: FromStr<Err = Mismatch>>(field: &str, text: &str) -> Result<Vec<T>, ApiError> {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let wrong = |error: Mismatch| ApiError::invalid(field, error.message).remedy(error.remedy);
    lines.map(str::parse).collect::<Result<_, _>>().map_err(wrong)
}

async fn save(Form { visitor, fields }: Form<Settings>) -> Answer {
    let mut checks = Checks::default();
    let partners = checks.take(read_lines("partners", &fields.partners)).unwrap_or_default();
    let roles = checks.take(read_lines("roles", &fields.roles)).unwrap_or_default();
    checks.end()?;
    let directory = DirectorySettings {
        kind: fields.kind,
        bind_dn: fields.bind_dn.trim().to_owned(),
        base_dn: fields.base_dn.trim().to_owned(),
        partners,
        roles,
        name_attribute: filled(&fields.name_attribute),
        key_attribute: filled(&fields.key_attribute),
    };
    let request = IntegrationRequest {
        urls: words(&fields.urls),
        authorities_pem: fields.authorities_pem,
        password: filled(&fields.password).map(|_| Password::new(fields.password)),
        directory: Some(directory),
        ..IntegrationRequest::default()
    };
    put(visitor, fields.name.trim().to_owned(), fields.version, request).await
}

#[derive(Deserialize)]
struct EdgeFields {
    name: String,
    version: u64,
    address: String,
    code: String,
    ports: String,
    allowed: String,
    banned: String,
    connections_max: u32,
    connections_per_address_max: u32,
    renew_every_seconds: u32,
    #[serde(default)]
    listen_address: String,
    #[serde(default)]
    passive_ports: String,
    #[serde(default)]
    public_address: String,
}

/// Reads a field that may be blank. `expected` completes the sentence "… is not".
fn read_optional<T: FromStr>(field: &str, text: &str, expected: &str) -> Result<Option<T>, ApiError> {
    let read = |text: String| text.parse().map_err(|_| ApiError::invalid(field, format!("{text:?} is not {expected}")));
    filled(text).map(read).transpose()
}

async fn save_edge(Form { visitor, fields }: Form<EdgeFields>) -> Answer {
    let mut checks = Checks::default();
    let settings = EdgeSettings {
        ports: checks.take(read_lines("ports", &fields.ports)).unwrap_or_default(),
        allowed: checks.take(read_lines("allowed", &fields.allowed)).unwrap_or_default(),
        banned: checks.take(read_lines("banned", &fields.banned)).unwrap_or_default(),
        listen_address: checks.take(read_optional("listen_address", &fields.listen_address, "an IP address")).flatten(),
        passive_ports: checks
            .take(read_optional("passive_ports", &fields.passive_ports, "a range such as 50000-50100"))
            .flatten(),
        public_address: checks
            .take(read_optional("public_address", &fields.public_address, "an IPv4 address"))
            .flatten(),
        connections_max: fields.connections_max,
        connections_per_address_max: fields.connections_per_address_max,
        renew_every_seconds: fields.renew_every_seconds,
        ..EdgeSettings::default()
    };
    checks.end()?;
    let request = IntegrationRequest {
        urls: vec![format!("edge://{}", fields.address.trim())],
        password: filled(&fields.code).map(Password::new),
        edge: Some(settings),
        ..IntegrationRequest::default()
    };
    put(visitor, fields.name.trim().to_owned(), fields.version, request).await
}

pub(super) async fn put(visitor: Visitor, name: String, version: u64, request: IntegrationRequest) -> Answer {
    store(&visitor, &name, version, request).await?;
    Ok(see_other(&format!("{PATH}/{name}?done=integration-saved")))
}

/// Version 0 creates the integration, and never changes an existing one.
pub(super) async fn store(
    visitor: &Visitor,
    name: &str,
    version: u64,
    request: IntegrationRequest,
) -> Result<(), ApiError> {
    let admin = visitor.admin.clone();
    let path = web::Path::from(name.to_owned());
    let expected = Precondition(Some(version));
    let changed = integrations::change(admin, visitor.administer()?, path, expected, Body(request)).await;
    changed.map(drop).map_err(|error| if version == 0 { name_taken(error) } else { error })
}

async fn remove(Form { visitor, fields: Nothing {} }: Form<Nothing>, name: web::Path<String>) -> Answer {
    let guard = visitor.administer()?;
    let state = visitor.admin.view().state;
    let row = IntegrationName::parse(&name).ok().and_then(|name| state.integrations.get(&name));
    let next = match row.map(|row| row.kind.as_str()) {
        Some(Integration::SITE) => "/console/sites?done=site-removed",
        Some(Integration::PGP_KEY) => "/console/keys?done=pgp-key-removed",
        Some(Integration::AS2_PARTNER) => "/console/as2?done=as2-partner-removed",
        Some(Integration::AS2_IDENTITY) => "/console/as2/identities?done=as2-identity-removed",
        _ => "/console/integrations?done=integration-removed",
    };
    integrations::remove(visitor.admin.clone(), guard, name, IfMatch(None)).await?;

    // One further name shows the notice that its list is incomplete.
    let leavers = flotilla_model::grants::leavers_between(&state, &visitor.admin.view().state);
    if !leavers.is_empty() {
        let named = &leavers[..leavers.len().min(crate::notice::SUBJECTS_MAX + 1)];
        return Ok(see_other(&format!("/console/integrations?done=provider-removed:{}", named.join(","))));
    }
    Ok(see_other(next))
}
