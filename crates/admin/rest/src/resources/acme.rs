//! `acmeCertificates`: certificates that the cluster orders from public CAs and renews.

use actix_web::web;
use flotilla_api::{AcmeCertificateRequest, AcmeCertificateView, Done, Page};
use flotilla_config::parameters::Parameters;
use flotilla_model::{AcmeChange, ChangeAcmeCertificate, Command, State};
use flotilla_pki::{Alias, AliasError};

use super::done;
use crate::Admin;
use crate::acme::{describe, settings};
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Body, Caller, Read, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Certificates);
    routes
        .get("/acmeCertificates", list)
        .named("listAcmeCertificates", "Certificates that the cluster orders from public CAs, with their status");
    routes.get("/acmeCertificates/{alias}", show).named("getAcmeCertificate", "One certificate from a public CA");
    routes
        .put("/acmeCertificates/{alias}", put)
        .named("orderAcmeCertificate", "Orders a certificate through ACME, and renews it automatically")
        .explained(
            "The primary places the order; every node answers the CA's challenges and stores the certificate under this alias. By ordering, you \
            agree to the CA's terms of service. Repeating the request retries a refused order immediately.",
        )
        .refuses(&[Code::CertificateInUse, Code::WrongState]);
    routes
        .post("/acmeCertificates/{alias}/renew", renew)
        .named("renewAcmeCertificate", "Orders a new certificate now, with a new key");
    routes
        .delete("/acmeCertificates/{alias}", remove)
        .named("forgetAcmeCertificate", "Stops renewing a certificate")
        .explained("Certificates that were issued stay on the nodes until they expire.");
}

pub(crate) async fn list(admin: web::Data<Admin>, _: Read) -> web::Json<Page<AcmeCertificateView>> {
    let state = admin.view().state;
    let items = state.trust.acme_certificates().iter().map(|(alias, row)| describe(&state, alias, row)).collect();
    web::Json(Page { items, next_cursor: None })
}

async fn show(
    admin: web::Data<Admin>,
    _: Read,
    alias: web::Path<String>,
) -> Result<web::Json<AcmeCertificateView>, ApiError> {
    let state = admin.view().state;
    let row = state.trust.acme_certificates().get(&alias);
    let row = row.ok_or_else(|| ApiError::not_found(format!("there is no order for the certificate {alias:?}")))?;
    Ok(web::Json(describe(&state, &alias, row)))
}

async fn put(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    alias: web::Path<String>,
    Body(request): Body<AcmeCertificateRequest>,
) -> Result<web::Json<Done>, ApiError> {
    let alias: Alias = alias.parse().map_err(|error: AliasError| ApiError::invalid("alias", error.to_string()))?;
    if shows_to_nodes(&admin.view().state, alias.as_str()) {
        let detail =
            format!("the nodes use the certificate {alias} for cluster traffic, so it cannot come from a public CA");
        return Err(ApiError::new(Code::CertificateInUse, detail).remedy("order it under another alias"));
    }
    let settings = settings(alias.as_str(), &request, &admin.parts().secrets.current())?;
    change(&admin, &caller, alias.as_str(), AcmeChange::Configure(settings)).await
}

async fn renew(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    alias: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    change(&admin, &caller, &alias, AcmeChange::Renew).await
}

async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    alias: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    change(&admin, &caller, &alias, AcmeChange::Forget).await
}

async fn change(admin: &Admin, caller: &Caller, alias: &str, change: AcmeChange) -> Result<web::Json<Done>, ApiError> {
    let command = Command::Trust(ChangeAcmeCertificate { alias: alias.to_owned(), change, now_ms: now_ms() });
    Ok(done(&admin.change(caller, command).await?))
}

/// Whether this alias is used for traffic between the nodes.
fn shows_to_nodes(state: &State, alias: &str) -> bool {
    state.members.iter().any(|(node, _)| {
        let stored = |name: &str| state.parameters.effective(name, Some(*node)).map(|row| row.value.clone());
        Parameters(stored).cluster_crypto_alias() == alias
    })
}
