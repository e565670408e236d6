//! `integrations`: external services that the cluster works with.

use std::sync::Arc;

use actix_web::web;
use flotilla_api::{
    Done, IntegrationCheck, IntegrationProblem, IntegrationRequest, IntegrationView, Page, Password, SecretPart,
    Service,
};
use flotilla_config::{DirectoryServer, DirectorySettings, EdgeSettings, Mismatch, check_dn};
use flotilla_edge::KIND as EDGE;
use flotilla_model::{Command, Integration, IntegrationName, NodeId, PutIntegration, RemoveIntegration, State, grants};
use flotilla_oidc::KIND as SIGN_ON;
use flotilla_pki::{Fingerprint, ReceiverAuthorities};
use flotilla_routes::Checker;
use flotilla_settings::SettingError;
use futures::future::join_all;

use super::site_failures::SiteFailures;
use super::{changed, done, edge_keys, integration_changes, mappings, providers, settings_check, typed_name};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{
    Administer, Body, GuardedSecrets, IfMatch, Operate, Precondition, Read, Tagged, Versioned, now_ms,
};
use flotilla_api::nodes::{NodeAnswer, NodeRequest};

/// The integration kind under which the state stores directories.
pub(super) const DIRECTORY: &str = "directory";

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Integrations);
    routes
        .get("/integrations", list)
        .named("listIntegrations", "Directories, providers, Edges, sites, scanners and other services");
    routes.get("/integrations/{name}", show).named("getIntegration", "One integration");
    routes
        .put("/integrations/{name}", change)
        .named("putIntegration", "Creates or replaces an integration")
        .refuses(&[Code::WrongState])
        .explained(
            "A new directory or OpenID provider needs a password. `POST …/test` checks whether the nodes can log in.",
        );
    routes
        .patch("/integrations/{name}", integration_changes::patch)
        .named("patchIntegration", "Changes individual settings or parts of the secret, and keeps the rest")
        .refuses(&[Code::WrongState]);
    routes
        .delete("/integrations/{name}", remove)
        .named("deleteIntegration", "Removes an integration")
        .refuses(&[Code::WrongState])
        .explained("Accounts and administrators that came from a directory are kept. Their passwords stop working, but their SSH keys and API tokens work until the account or administrator is disabled.");
    routes
        .post("/integrations/{name}/test", test)
        .named("testIntegration", "Tests the login from every node to every server of an integration");
}

async fn list(admin: web::Data<Admin>, _: Read) -> Result<web::Json<Page<IntegrationView>>, ApiError> {
    let state = admin.view().state;
    let problems = admin.parts().facts.status().integration_problems;
    let secrets = admin.parts().secrets.current();
    // Describing an object store involves counting its objects.
    let describing = move || {
        let failures = SiteFailures::of(&state);
        state
            .integrations
            .iter()
            .map(|(name, row)| describe(&state, &secrets, &problems, &failures, name, row))
            .collect()
    };
    let items = web::block(describing).await.map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(web::Json(Page { items, next_cursor: None }))
}

pub(super) fn find<'a>(state: &'a State, name: &IntegrationName) -> Result<&'a Integration, ApiError> {
    state.integrations.get(name).ok_or_else(|| ApiError::not_found(format!("there is no integration {name}")))
}

pub async fn show(
    admin: web::Data<Admin>,
    _: Read,
    name: web::Path<String>,
) -> Result<Tagged<IntegrationView>, ApiError> {
    let name = typed_name(&name)?;
    let state = admin.view().state;
    let row = find(&state, &name)?.clone();
    let problems = admin.parts().facts.status().integration_problems;
    let secrets = admin.parts().secrets.current();
    let describing = move || {
        let mut document = describe(&state, &secrets, &problems, &SiteFailures::of(&state), &name, &row);
        if row.kind == Integration::SITE {
            document.warnings.extend(flotilla_integrations::alias_warnings(&state, Some(name.as_str())));
        }
        Tagged { version: row.version, document }
    };
    web::block(describing).await.map_err(|error| ApiError::internal(error.to_string()))
}

pub async fn change(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    Precondition(mut expected_version): Precondition,
    Body(request): Body<IntegrationRequest>,
) -> Result<Versioned<Done>, ApiError> {
    let name = typed_name(&name)?;
    let state = admin.fresh_view().await?.state;
    let code = edge_keys::code_in(&request);
    let mut integration = checked(&admin, &state, &name, request, &mut expected_version).await?;
    if let Some(code) = code {
        integration = edge_keys::pair(&admin, &caller, &state, &name, integration, &code, expected_version).await?;
    }
    let warnings = mappings::dropped_roles(&state, &name, &integration);
    let command = Command::Integrations(PutIntegration { name, integration, expected_version, now_ms: now_ms() });
    let mut response = changed(&admin.change(&caller, command).await?);
    response.document.remedies = warnings;
    Ok(response)
}

/// Validates a request, and builds the row. Sets `expected_version` if the row depends on the stored one.
pub(super) async fn checked(
    admin: &Admin,
    state: &Arc<State>,
    name: &IntegrationName,
    mut request: IntegrationRequest,
    expected_version: &mut Option<u64>,
) -> Result<Integration, ApiError> {
    let mut new = integration_changes::take_secrets(&mut request);
    let IntegrationRequest { urls, authorities_pem, directory, sign_on, edge, service, .. } = request;
    let former = state.integrations.get(name);
    settings_check::first(text_errors(state, &urls, service.as_ref(), former))?;
    let (kind, urls, settings) = match (directory, sign_on, edge, service) {
        (Some(directory), None, None, None) => {
            (DIRECTORY, check_directory(state, &directory, &urls)?, serde_json::to_string(&directory))
        }
        (None, Some(mut sign_on), None, None) => {
            providers::check(state, &mut sign_on, &urls, &new)?;
            (SIGN_ON, urls, Ok(providers::stored(&sign_on)))
        }
        (None, None, Some(edge), None) => {
            check_release_of_edge(admin, state, name, &edge)?;
            let edge = check_edge(former, edge, &urls, new.unnamed.as_ref(), expected_version)?;
            (EDGE, urls, serde_json::to_string(&edge))
        }
        (None, None, None, Some(mut service)) => {
            if let Service::Calendar(calendar) = &mut service {
                // Spreadsheets begin their files with a byte order mark.
                calendar.holidays.iter_mut().for_each(|day| day.retain(|character| character != '\u{feff}'));
                calendar.holidays.retain(|day| !day.is_empty());
            }
            super::as2::open_identity(&mut service, &mut new).await?;
            let secret = new.unnamed.as_ref().map(Password::as_str);
            flotilla_integrations::check_service(state, &mut service, &urls, secret, former)?;
            check_endpoint(state, name, &service)?;
            (service.kind(), urls, serde_json::to_string(&flotilla_settings::without_defaults(&service)))
        }
        _ => {
            return Err(ApiError::invalid(
                "directory",
                "give the settings of a directory, a sign-on, an Edge or a service",
            ));
        }
    };
    // A secret must not be sent to a different kind of server.
    let is_service = |kind: &str| Integration::SERVICES.contains(&kind);
    if let Some(former) = former.filter(|former| former.kind != kind && (is_service(kind) || is_service(&former.kind)))
    {
        return Err(
            ApiError::invalid("name", format!("{name} is already a {}", former.kind)).remedy("choose another name")
        );
    }
    let mut integration = Integration {
        kind: kind.to_owned(),
        urls,
        authorities_pem: read_authorities(&authorities_pem)?,
        secret: former.and_then(|former| former.secret.clone()),
        settings: settings.map_err(|error| ApiError::internal(error.to_string()))?,
        scim_holders: providers::scim_holders(admin, state, name, &new),
        metadata_signers: None,
        version: 0,
    };
    integration.secret =
        integration_changes::sealed_secret(admin, state, name, &integration, new, expected_version).await?;
    if !is_service(kind) && providers::lacks_password(admin, name, &integration) {
        return Err(ApiError::invalid("password", "this integration needs a password"));
    }
    Ok(integration)
}

/// The errors in the addresses and texts of an integration that replaces `former`.
pub(super) fn text_errors(
    state: &State,
    urls: &[String],
    service: Option<&Service>,
    former: Option<&Integration>,
) -> Vec<SettingError> {
    let checker = Checker::of(state);
    let settings = |service: &Service| serde_json::json!(service)[service.kind()].take();
    let mut errors = checker.urls(urls, former.map_or(&[][..], |row| &row.urls));
    let stored = former.and_then(Service::of).as_ref().map(settings);
    errors.extend(
        service.into_iter().flat_map(|service| checker.settings(service.kind(), &settings(service), stored.as_slice())),
    );
    errors
}

pub(super) fn read_authorities(pem: &str) -> Result<String, ApiError> {
    if pem.trim().is_empty() {
        return Ok(String::new());
    }
    let read = ReceiverAuthorities::parse(pem.trim().as_bytes());
    Ok(read.map_err(|error| ApiError::invalid("authorities_pem", error.to_string()))?.to_pem())
}

/// An outdated Edge cannot read the settings for FTPS and the listening address.
fn check_release_of_edge(
    admin: &Admin,
    state: &State,
    name: &IntegrationName,
    edge: &EdgeSettings,
) -> Result<(), ApiError> {
    let Some(setting) = edge.newer_setting() else { return Ok(()) };
    let refusal = ApiError::invalid(setting, "FTPS through an Edge and its listening address are new in 0.9");
    // A change that adds no such setting, such as a ban, must stay possible for an Edge that was downgraded.
    let former = state.integrations.get(name).and_then(|row| settings_of(row).edge);
    let is_added =
        former.is_none_or(|former| former.newer_setting().is_none() || former.listen_address != edge.listen_address);
    if is_added && admin.parts().edges.as_ref().is_some_and(|edges| edges.is_outdated(name)) {
        return Err(refusal.remedy("upgrade the Edge first"));
    }
    Ok(())
}

/// Validates the settings of an Edge, and adds those of its keys. With a code, the caller must pair the Edge and replace the row's secret.
fn check_edge(
    former: Option<&Integration>,
    mut edge: EdgeSettings,
    urls: &[String],
    code: Option<&Password>,
    expected_version: &mut Option<u64>,
) -> Result<EdgeSettings, ApiError> {
    edge_keys::address_in(urls)?;
    edge.check().map_err(|(field, wrong)| ApiError::invalid(field, wrong.message).remedy(wrong.remedy))?;
    let Some(code) = code else {
        let row = former.filter(|row| row.kind == EDGE);
        let row =
            row.ok_or_else(|| ApiError::invalid("password", "a new Edge needs the code from 'flotilla edge init'"))?;
        let former: EdgeSettings = serde_json::from_str(&row.settings).unwrap_or_default();
        edge.fingerprint = former.fingerprint;
        edge.renewed_at_ms = former.renewed_at_ms;
        // Overwriting a renewal would bring back keys that the Edge no longer accepts.
        expected_version.get_or_insert(row.version);
        return Ok(edge);
    };
    edge.fingerprint = Fingerprint::from_bytes(edge_keys::read_code(code)?.fingerprint).to_string();
    edge.renewed_at_ms = now_ms();
    Ok(edge)
}

/// Validates a directory's settings, and returns its server URLs in normalised form.
fn check_directory(state: &State, directory: &DirectorySettings, urls: &[String]) -> Result<Vec<String>, ApiError> {
    let invalid_field = |field: &str, error: Mismatch| ApiError::invalid(field, error.message).remedy(error.remedy);
    check_dn(&directory.bind_dn).map_err(|error| invalid_field("bind_dn", error))?;
    check_dn(&directory.base_dn).map_err(|error| invalid_field("base_dn", error))?;
    let groups = directory.partners.iter().map(|mapping| ("partners", &mapping.members_of));
    for (field, dn) in groups.chain(directory.roles.iter().map(|mapping| ("roles", &mapping.members_of))) {
        check_dn(dn).map_err(|error| invalid_field(field, error))?;
    }
    mappings::check(state, &directory.partners, &directory.roles)?;
    let servers: Result<Vec<DirectoryServer>, _> = urls.iter().map(|url| url.parse()).collect();
    let servers = servers.map_err(|error| invalid_field("urls", error))?;
    if servers.is_empty() {
        return Err(ApiError::invalid("urls", "at least one server is needed"));
    }
    Ok(servers.iter().map(ToString::to_string).collect())
}

pub async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    IfMatch(expected_version): IfMatch,
) -> Result<web::Json<Done>, ApiError> {
    let name = typed_name(&name)?;
    let command = Command::Integrations(RemoveIntegration { name, expected_version });
    settings_check::check_removal(&admin, &command).await?;
    let former = admin.view().state;
    let mut response = done(&admin.change(&caller, command).await?);

    // A directory or provider takes its administrators with it.
    let state = admin.view().state;
    for name in grants::leavers_between(&former, &state) {
        response.still_valid.extend(grants::left_by(&state, &name));
        response.remedies.extend(grants::remedies_after(&state, &name));
    }
    Ok(response)
}

/// The endpoint is part of a bucket's address, and the state forbids changing that address while the bucket has the only copy of a file.
fn check_endpoint(state: &State, name: &IntegrationName, new: &Service) -> Result<(), ApiError> {
    let (Some(Service::Site(former)), Service::Site(new)) = (state.integrations.get(name).and_then(Service::of), new)
    else {
        return Ok(());
    };
    if former.endpoint != new.endpoint && state.contents.objects_at(name.as_str()).only > 0 {
        let error =
            ApiError::new(Code::WrongState, format!("{name} has the only copy of some files at its current endpoint"));
        return Err(error.at("endpoint").remedy("keep the endpoint, and add another site for the new one"));
    }
    Ok(())
}

pub async fn test(
    admin: web::Data<Admin>,
    _: Operate,
    name: web::Path<String>,
) -> Result<web::Json<Page<IntegrationCheck>>, ApiError> {
    let name = typed_name(&name)?;
    let state = admin.fresh_view().await?.state;
    let problem = mappings::problem(&state, find(&state, &name)?);
    let ask = async |node: NodeId| {
        let failed = |detail: String| {
            vec![IntegrationCheck { node, server: String::new(), succeeded: false, detail, took_ms: 0 }]
        };
        match admin.parts().nodes.ask(node, NodeRequest::TestIntegration { name: name.clone() }).await {
            Ok(NodeAnswer::IntegrationTested { checks }) => checks,
            Ok(other) => failed(format!("unexpected response from the node: {other:?}")),
            Err(problem) => failed(problem.to_string()),
        }
    };
    let nodes: Vec<NodeId> = state.members.iter().map(|(node, _)| *node).collect();
    let mut items = join_all(nodes.into_iter().map(ask)).await.concat();
    let node = admin.parts().facts.status().node;
    let failed = |detail| IntegrationCheck { node, server: String::new(), succeeded: false, detail, took_ms: 0 };
    items.extend(problem.map(failed));
    let row = find(&state, &name)?;
    for missing in crate::certificates::missing_edge_names(&state, [row]) {
        let level = if missing.is_guessed { "WARNING: " } else { "" };
        items.push(IntegrationCheck {
            node: missing.node,
            server: row.urls.join(" "),
            succeeded: missing.is_guessed,
            detail: format!("{level}{}; 'flotilla doctor' gives the remedy", missing.detail),
            took_ms: 0,
        });
    }
    Ok(web::Json(Page { items, next_cursor: None }))
}

/// Returns a view that contains only addresses, CAs and settings.
pub(super) fn settings_of(row: &Integration) -> IntegrationView {
    IntegrationView {
        kind: row.kind.clone(),
        urls: row.urls.clone(),
        authorities_pem: row.authorities_pem.clone(),
        directory: (row.kind == DIRECTORY).then(|| serde_json::from_str(&row.settings).ok()).flatten(),
        sign_on: (row.kind == SIGN_ON).then(|| serde_json::from_str(&row.settings).ok()).flatten(),
        edge: (row.kind == EDGE).then(|| serde_json::from_str(&row.settings).ok()).flatten(),
        service: Service::of(row),
        ..IntegrationView::default()
    }
}

pub(super) fn describe(
    state: &State,
    secrets: &GuardedSecrets,
    problems: &[IntegrationProblem],
    failures: &SiteFailures<'_>,
    name: &IntegrationName,
    row: &Integration,
) -> IntegrationView {
    let parts = secrets.parts_of(name, row).unwrap_or_default();
    let names = parts.names();
    let has_login =
        names.is_empty() || names.contains(&SecretPart::Password) || names.contains(&SecretPart::PrivateKey);
    let as2_certificates = flotilla_integrations::as2_certificates(row);
    let revoked = as2_certificates.iter().filter(|one| state.trust.revocations().contains(&one.serial));
    let revoked = revoked.map(|one| format!("{} is revoked: sending fails until it is removed", one.in_words()));
    let warnings = revoked.chain(flotilla_integrations::warnings(row)).chain(providers::warning(state, row)).collect();
    IntegrationView {
        name: name.to_string(),
        has_secret: row.secret.is_some() && has_login,
        secret_parts: names.iter().map(ToString::to_string).collect(),
        client_certificate: parts.client_certificate(),
        as2_certificates,
        detail: (state.is_isolated() && !row.urls.is_empty())
            .then(|| "not contacted: this cluster is an isolated copy".to_owned())
            .or_else(|| flotilla_integrations::detail(state, name, row)),
        warnings,
        availability: super::site_pause::availability_of(state, name),
        failed_work: failures.in_words(name.as_str()),
        failure: problems
            .iter()
            .find(|problem| problem.name == name.as_str() && !problem.is_intended)
            .map(|problem| problem.problem.clone())
            .or_else(|| mappings::problem(state, row)),
        version: row.version,
        ..settings_of(row)
    }
}
