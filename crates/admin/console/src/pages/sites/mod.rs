//! *Sites and keys*: the servers that routes send to and fetch from, and the OpenPGP keys that routes use. Both are integrations.

mod host_key;
mod inputs;
mod pause;
mod pgp_key;
mod site;

use actix_web::web;
use askama::Template;
use flotilla_api::IntegrationView;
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
    /// The later pages of the keys show no sites.
    sites: Option<PagedRows>,
    keys: PagedRows,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct NameFilter {
    text: String,
}

struct PagedRows {
    rows: Vec<IntegrationView>,
    pager: Pager,
}

async fn paged(visitor: &Visitor, kind: &'static str, text: &str, list: &ListRequest) -> Result<PagedRows, ApiError> {
    let path = if kind == Integration::SITE { "/console/sites" } else { "/console/keys" };
    let found = integration_search::search(&visitor.admin, visitor.read()?, (Some(kind), text), list.part()).await?;
    Ok(PagedRows { pager: list.pager(path, "", found.total), rows: found.items })
}

async fn list(visitor: Visitor, list: ListRequest, web::Query(filter): web::Query<NameFilter>) -> Answer {
    let sites = Some(paged(&visitor, Integration::SITE, &filter.text, &list).await?);
    let keys = paged(&visitor, Integration::PGP_KEY, &filter.text, &list.first_page()).await?;
    Ok(page(&SitesPage { frame: visitor.frame("Sites and keys", Section::Sites), filter, sites, keys }))
}

async fn list_keys(visitor: Visitor, list: ListRequest, web::Query(filter): web::Query<NameFilter>) -> Answer {
    let keys = paged(&visitor, Integration::PGP_KEY, &filter.text, &list).await?;
    Ok(page(&SitesPage { frame: visitor.frame("Sites and keys", Section::Sites), filter, sites: None, keys }))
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
