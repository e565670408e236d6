//! *Sites* and *OpenPGP keys*: the servers that routes send to and fetch from, and the OpenPGP keys that routes use. Both are integrations.

mod host_key;
mod inputs;
mod pause;
mod pgp_key;
mod site;

use actix_web::web;
use askama::Template;
use flotilla_api::{IntegrationView, Service};
use flotilla_model::{Integration, IntegrationName};
use serde::Deserialize;

use crate::error::ApiError;
use crate::pagination::{ListRequest, Pager};
use crate::resources::{integration_search, integrations};
use crate::{Answer, Frame, Section, Visitor, filters, page};

pub(super) use pgp_key::key_page;
pub(super) use site::{save_site, site_page};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/sites").get(list).post(save_site))
        .service(web::resource("/keys").get(list_keys))
        .service(web::resource("/new-site").get(site::add))
        .service(web::resource("/sites/{name}").get(site::show))
        .service(web::resource("/sites/{name}/trust").post(host_key::trust))
        .service(web::resource("/integrations/{name}/pause").post(pause::pause))
        .service(web::resource("/integrations/{name}/resume").post(pause::resume))
        .configure(pgp_key::configure);
}

#[derive(Template)]
#[template(path = "sites.html")]
struct SitesPage {
    frame: Frame,
    filter: NameFilter,
    shows_keys: bool,
    rows: Vec<IntegrationView>,
    pager: Pager,
}

impl SitesPage {
    /// No step can connect to such a site. Other sites are not green either, because nothing checks a site until it is used.
    fn lacks_host_key(&self, row: &IntegrationView) -> bool {
        let has_none = matches!(&row.service, Some(Service::Site(site)) if site.host_keys.is_empty());
        has_none && row.urls.iter().any(|url| url.starts_with("sftp://"))
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct NameFilter {
    text: String,
}

async fn list_of(visitor: &Visitor, shows_keys: bool, list: &ListRequest, filter: NameFilter) -> Answer {
    let (kind, path, frame) = if shows_keys {
        (Integration::PGP_KEY, "/console/keys", visitor.frame("OpenPGP keys", Section::Keys))
    } else {
        (Integration::SITE, "/console/sites", visitor.frame("Sites", Section::Sites))
    };
    let found =
        integration_search::search(&visitor.admin, visitor.read()?, Some(kind), &filter.text, list.part()).await?;
    Ok(page(&SitesPage { frame, filter, shows_keys, pager: list.pager(path, "", found.total), rows: found.items }))
}

async fn list(visitor: Visitor, list: ListRequest, web::Query(filter): web::Query<NameFilter>) -> Answer {
    list_of(&visitor, false, &list, filter).await
}

async fn list_keys(visitor: Visitor, list: ListRequest, web::Query(filter): web::Query<NameFilter>) -> Answer {
    list_of(&visitor, true, &list, filter).await
}

async fn find(visitor: &Visitor, kind: &str, name: &str) -> Result<IntegrationView, ApiError> {
    let path = web::Path::from(name.to_owned());
    let found = integrations::show(visitor.admin.clone(), visitor.read()?, path).await?.document;
    if found.kind == kind { Ok(found) } else { Err(ApiError::not_found(format!("there is no {kind} {name}"))) }
}

/// Checks the name early, so that its error appears together with those of the other fields. Version 0 stands for a new site or key.
fn check_name(visitor: &Visitor, name: &str, version: u64) -> Result<(), ApiError> {
    let name = IntegrationName::parse(name).map_err(|error| ApiError::invalid("name", error.to_string()))?;
    if version == 0 && visitor.admin.view().state.integrations.contains(&name) {
        let taken = ApiError::invalid("name", "a site, key or integration already has this name");
        return Err(taken.remedy("choose another name"));
    }
    Ok(())
}
