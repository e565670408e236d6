//! *AS2*: the lists of partners and of our identities, and their certificates. Both are integrations.

mod identity;
mod partner;

use actix_web::web;
use askama::Template;
use flotilla_api::IntegrationView;
use flotilla_model::Integration;
use flotilla_pki::{certificates_to_pem, read_certificates};
use serde::Deserialize;

use crate::download::download;
use crate::error::ApiError;
use crate::pagination::{ListRequest, Pager};
use crate::resources::{integration_search, integrations};
use crate::{Answer, Frame, Section, Visitor, filters, page};

pub(super) use identity::identity_page;
pub(super) use partner::partner_page;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/as2").get(list_partners).post(partner::save))
        .service(web::resource("/as2/identities").get(list_identities))
        .service(web::resource("/as2/new-partner").get(partner::add))
        .service(web::resource("/as2/new-identity").get(identity::add))
        .service(web::resource("/as2/new-identity/generate").post(identity::generate))
        .service(web::resource("/as2/new-identity/import").post(identity::import))
        .service(web::resource("/as2/certificates/{name}/{fingerprint}").get(download_certificate));
}

#[derive(Template)]
#[template(path = "as2.html")]
struct As2Page {
    frame: Frame,
    shows_partners: bool,
    filter: As2Filter,
    rows: Vec<IntegrationView>,
    pager: Pager,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct As2Filter {
    text: String,
}

async fn list_of(visitor: &Visitor, kind: &'static str, list: &ListRequest, filter: As2Filter) -> Answer {
    let shows_partners = kind == Integration::AS2_PARTNER;
    let path = if shows_partners { "/console/as2" } else { "/console/as2/identities" };
    let found =
        integration_search::search(&visitor.admin, visitor.read()?, Some(kind), &filter.text, list.part()).await?;
    let frame = visitor.frame("AS2", Section::As2);
    let pager = list.pager(path, "", found.total);
    Ok(page(&As2Page { frame, shows_partners, filter, rows: found.items, pager }))
}

async fn list_partners(visitor: Visitor, list: ListRequest, web::Query(filter): web::Query<As2Filter>) -> Answer {
    list_of(&visitor, Integration::AS2_PARTNER, &list, filter).await
}

async fn list_identities(visitor: Visitor, list: ListRequest, web::Query(filter): web::Query<As2Filter>) -> Answer {
    list_of(&visitor, Integration::AS2_IDENTITY, &list, filter).await
}

async fn find(visitor: &Visitor, name: &str) -> Result<IntegrationView, ApiError> {
    let path = web::Path::from(name.to_owned());
    Ok(integrations::show(visitor.admin.clone(), visitor.read()?, path).await?.document)
}

/// The certificates of a file or a pasted text, as PEM. A blank field has none.
fn pem_of(field: &str, file: &[u8]) -> Result<String, ApiError> {
    if file.trim_ascii().is_empty() {
        return Ok(String::new());
    }
    let read = read_certificates(file).map_err(|error| ApiError::invalid(field, error.to_string()))?;
    Ok(certificates_to_pem(&read))
}

async fn download_certificate(visitor: Visitor, path: web::Path<(String, String)>) -> Answer {
    let (name, fingerprint) = path.into_inner();
    let found = find(&visitor, &name).await?.as2_certificates.into_iter().find(|one| one.fingerprint == fingerprint);
    let found = found.ok_or_else(|| ApiError::not_found(format!("{name} has no such certificate")))?;
    Ok(download(&format!("{name}-{fingerprint:.8}.crt"), "application/x-pem-file", found.pem.into_bytes()))
}
