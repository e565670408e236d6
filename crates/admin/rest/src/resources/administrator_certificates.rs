//! `administrators/NAME/certificates`: client certificates that administrators and their programs authenticate with.

use actix_web::web;
use flotilla_api::{AdministratorCertificateRequest, AdministratorCertificateView, Done, Page, from_ms};
use flotilla_model::{
    AccountName, AddAdministratorCertificate, AdministratorCertificate, Command, RemoveAdministratorCertificate,
    Sha256, State,
};
use flotilla_pki::{CertificateInfo, read_certificates};

use super::{done, name_in_path};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Anybody, Body, Caller, Credential, now_ms};

const DESCRIPTION_BYTES_MAX: usize = 200;
const CLIENT_USAGE: &str = "client";

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Administrators);
    routes
        .get("/administrators/{name}/certificates", list)
        .named("listAdministratorCertificates", "The client certificates of an administrator")
        .explained("You can list your own certificates. Listing anyone else's requires the role `auditor`.")
        .refuses(&[Code::Forbidden]);
    routes
        .post("/administrators/{name}/certificates", create)
        .named("addAdministratorCertificate", "Registers a client certificate")
        .explained(
            "Requests on a connection that authenticates with this certificate then act as that administrator, with their role, on \
            every node, until the certificate is removed or expires. The issuer does not matter. You can register your own certificates; \
            registering anyone else's requires the role `administrator`. This operation is not available to tokens or certificates.",
        )
        .refuses(&[Code::Forbidden, Code::NameTaken, Code::CertificateExpired, Code::WrongUsage, Code::WrongState]);
    routes
        .delete("/administrators/{name}/certificates/{fingerprint}", remove)
        .named("removeAdministratorCertificate", "Removes a client certificate")
        .explained(
            "The certificate is refused immediately, even on open connections. Removing anyone else's requires the role `administrator`.",
        )
        .refuses(&[Code::Forbidden]);
}

pub async fn list(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    name: web::Path<String>,
) -> Result<web::Json<Page<AdministratorCertificateView>>, ApiError> {
    let name = name_in_path(&name)?;
    if caller.name != name.as_str() {
        caller.require_auditor()?;
    }
    let state = admin.view().state;
    if !state.administrators.contains(&name) {
        return Err(ApiError::not_found(format!("there is no administrator {name}")));
    }
    let rows = state.administrators.certificates().iter().filter(|(_, row)| row.owner == name);
    let mut items: Vec<_> = rows.map(|(fingerprint, row)| describe(&state, fingerprint, row)).collect();
    items.sort_by(|left, right| (left.created_at, &left.fingerprint).cmp(&(right.created_at, &right.fingerprint)));
    Ok(web::Json(Page { items, next_cursor: None }))
}

pub async fn create(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    name: web::Path<String>,
    Body(request): Body<AdministratorCertificateRequest>,
) -> Result<web::Json<AdministratorCertificateView>, ApiError> {
    let name = name_in_path(&name)?;
    caller.require_person()?;
    require(&caller, &name)?;
    let description = request.description.unwrap_or_default();
    if description.len() > DESCRIPTION_BYTES_MAX || description.chars().any(char::is_control) {
        let detail = format!("the description must be a single line of at most {DESCRIPTION_BYTES_MAX} bytes");
        return Err(ApiError::invalid("description", detail));
    }
    let now_ms = now_ms();
    let info = read(&request.certificate_pem, &admin.view().state, now_ms)?;
    let fingerprint = Sha256(*info.fingerprint.as_bytes());
    let row = AdministratorCertificate {
        owner: name.clone(),
        subject: info.subject,
        description,
        not_before_ms: info.not_before_ms,
        not_after_ms: info.not_after_ms,
        created_by: caller.name.clone(),
        created_ms: now_ms,
    };
    let view = describe(&admin.view().state, &fingerprint, &row);
    let AdministratorCertificate { subject, description, not_before_ms, not_after_ms, created_by, .. } = row;
    let command = Command::Administrators(AddAdministratorCertificate(AddAdministratorCertificate {
        administrator: name,
        fingerprint,
        subject,
        description,
        not_before_ms,
        not_after_ms,
        created_by,
        now_ms,
    }));
    admin.change(&caller, command).await?;
    Ok(web::Json(view))
}

pub async fn remove(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    path: web::Path<(String, String)>,
) -> Result<web::Json<Done>, ApiError> {
    let (name, fingerprint) = path.into_inner();
    let name = name_in_path(&name)?;
    let fingerprint = Sha256::parse(&fingerprint.replace(':', "").to_lowercase());
    let fingerprint = fingerprint.ok_or_else(|| {
        ApiError::invalid("fingerprint", "a fingerprint has 64 hexadecimal digits, with or without colons")
    })?;
    // A program may remove its own certificate.
    if caller.credential != Credential::Certificate(fingerprint) {
        require(&caller, &name)?;
    }
    let command = Command::Administrators(RemoveAdministratorCertificate { administrator: name, fingerprint });
    Ok(done(&admin.change(&caller, command).await?))
}

fn require(caller: &Caller, name: &AccountName) -> Result<(), ApiError> {
    if caller.is_in_person(name) { Ok(()) } else { caller.require_administrator() }
}

fn read(pem: &str, state: &State, now_ms: u64) -> Result<CertificateInfo, ApiError> {
    let invalid = |detail: String| ApiError::invalid("certificate_pem", detail);
    if pem.contains("PRIVATE KEY-----") {
        return Err(invalid("the text contains a private key".to_owned())
            .remedy("send the certificate without its private key; note that the key has now been sent to this node"));
    }
    let chain = read_certificates(pem.as_bytes()).map_err(|error| invalid(error.to_string()))?;
    let info = chain.first().map(|certificate| CertificateInfo::read(certificate));
    let info = info.unwrap_or(Err(flotilla_pki::CertificateError::NoCertificate));
    let info = info.map_err(|error| invalid(error.to_string()))?;
    // A self-signed certificate is often marked as a CA too. That is harmless, because only the certificate itself is registered.
    let is_for_clients = info.is_authority || info.usages.iter().any(|usage| usage == CLIENT_USAGE);
    let is_of_cluster = info.node_id.is_some() || state.trust.authorities().contains(&info.fingerprint.to_string());
    if is_of_cluster || !is_for_clients {
        let detail = format!("the certificate of {} is for another purpose", info.subject);
        return Err(ApiError::new(Code::WrongUsage, detail)
            .at("certificate_pem")
            .remedy("register a client certificate (extended key usage clientAuth, or none) that is neither a node's certificate nor a CA of the cluster"));
    }
    if info.not_after_ms <= now_ms {
        let detail = format!("the certificate of {} expired at {}", info.subject, from_ms(info.not_after_ms));
        return Err(ApiError::new(Code::CertificateExpired, detail).at("certificate_pem"));
    }
    Ok(info)
}

fn describe(state: &State, fingerprint: &Sha256, row: &AdministratorCertificate) -> AdministratorCertificateView {
    AdministratorCertificateView {
        fingerprint: fingerprint.to_string(),
        subject: row.subject.clone(),
        description: row.description.clone(),
        not_before: from_ms(row.not_before_ms),
        not_after: from_ms(row.not_after_ms),
        created_by: row.created_by.clone(),
        created_at: from_ms(row.created_ms),
        is_refused: flotilla_model::grants::is_certificate_of_leaver(state, fingerprint),
    }
}
