//! `certificates`: the certificates that the nodes have reported, and operations on one node's store.

use actix_web::web;
use flotilla_api::{
    As2CertificateView, CertificateQuery, CertificateView, Done, ExportCertificate, ExportedCertificate,
    GenerateCertificate, ImportCertificate, ImportReply, Page, RequestCertificate, RequestView, RevocationView,
    RevokeCertificate, from_ms, to_ms,
};
use flotilla_model::approvals::EffectKind;
use flotilla_model::{CertificateRecord, Command, Feature, Integration, NodeId, State, TrustCommand};
use flotilla_pki::{Fingerprint, SerialNumber};

use super::certificate_details::settings_of;
use super::done;
use super::shared_certificate::{hand_on, sharers};
use crate::Admin;
use crate::certificates::{UNKNOWN_END, Verdicts};
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{
    Administer, Body, Caller, IfFingerprint, Read, StaffAction, StaffOperation, StaffPermit, Tagged, now_ms,
};
use flotilla_api::nodes::{NodeAnswer, NodeRequest, PkiAnswer, PkiRequest};

/// The error codes for an invalid certificate file.
const FILE: &[Code] = &[
    Code::CertificateExpired,
    Code::CertificateFileDamaged,
    Code::KeyMismatch,
    Code::KeyMissing,
    Code::WrongPassword,
    Code::WrongUsage,
];

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Certificates);
    routes
        .get("/certificates", list)
        .named("listCertificates", "The certificates of all nodes, and whether the cluster trusts each")
        .refuses(&[Code::NotFound]);
    routes
        .post("/certificates", generate)
        .named("generateCertificate", "Issues a certificate from a node's CA")
        .refuses(&[Code::NotFound, Code::AliasTaken, Code::CertificateInUse, Code::WrongState]);
    routes
        .post("/certificates/import", import)
        .named("importCertificate", "Imports a certificate with its key, from PKCS#12 or PEM")
        .refuses(FILE)
        .refuses(&[
            Code::NotFound,
            Code::AliasTaken,
            Code::CertificateInUse,
            Code::CertificateUntrusted,
            Code::WrongState,
        ]);
    routes
        .get("/certificates/requests", requests)
        .named("listCertificateRequests", "A node's pending certificate requests")
        .refuses(&[Code::NotFound, Code::Unavailable, Code::OutcomeUnknown, Code::WrongState]);
    routes
        .post("/certificates/requests", request)
        .named("requestCertificate", "Creates a key that stays on the node, and a request (PKCS#10) for an external CA")
        .refuses(&[Code::NotFound, Code::AliasTaken, Code::WrongState]);
    routes
        .post("/certificates/requests/reply", import_reply)
        .named("importCertificateReply", "Imports a CA's reply to a request: PEM, DER or PKCS#7")
        .refuses(FILE)
        .refuses(&[
            Code::NotFound,
            Code::AliasTaken,
            Code::CertificateInUse,
            Code::CertificateUntrusted,
            Code::WrongState,
        ]);
    routes
        .delete("/certificates/requests/{node}/{alias}", delete_request)
        .named("deleteCertificateRequest", "Deletes a certificate request")
        .refuses(&[Code::WrongState]);
    routes
        .get("/certificates/revocations", revocations)
        .named("listRevocations", "Revoked certificates, which are refused although their CA is trusted");
    routes.post("/certificates/revocations", revoke).named("revokeCertificate", "Revokes a certificate").refuses(&[
        Code::NotFound,
        Code::CertificateInUse,
        Code::WrongState,
    ]);
    routes.get("/certificates/{node}/{alias}", show).named("getCertificate", "One certificate, with its chain");
    routes
        .delete("/certificates/{node}/{alias}", delete)
        .named("deleteCertificate", "Removes a certificate and its key, unless the node is using it")
        .refuses(&[Code::CertificateInUse, Code::WrongState]);
    routes
        .post("/certificates/{node}/{alias}/export", export)
        .named("exportCertificate", "Exports a certificate with its private key, as a base64-encoded file")
        .refuses(&[Code::WrongPassword, Code::WrongState]);
    routes
        .post("/certificates/{node}/{alias}/renew", renew)
        .named("renewCertificate", "Renews a certificate issued by an internal CA")
        .refuses(&[Code::WrongState, Code::AliasTaken, Code::CertificateInUse]);
}

pub async fn list(
    admin: web::Data<Admin>,
    _: Read,
    query: web::Query<CertificateQuery>,
) -> Result<web::Json<Page<CertificateView>>, ApiError> {
    let state = admin.view().state;
    if let Some(node) = query.node {
        known(&state, node)?;
    }
    let verdicts = Verdicts::new(&state, now_ms());
    let rows = state.trust.certificates().iter().filter(|((node, _), _)| query.node.is_none_or(|only| only == *node));
    let items = rows.map(|((node, _), record)| verdicts.describe(*node, record, false)).collect();
    Ok(web::Json(Page { items, next_cursor: None }))
}

pub async fn show(
    admin: web::Data<Admin>,
    _: Read,
    path: web::Path<(NodeId, String)>,
) -> Result<Tagged<CertificateView, String>, ApiError> {
    let (node, alias) = path.into_inner();
    let state = admin.view().state;
    let record = find(&state, node, &alias)?;
    Ok(tagged(Verdicts::new(&state, now_ms()).describe(node, record, true)))
}

pub async fn generate(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(mut request): Body<GenerateCertificate>,
) -> Result<Tagged<CertificateView, String>, ApiError> {
    let state = admin.view().state;
    if request.is_shared && request.names.is_empty() {
        // Any node may present the certificate, so it must cover every name that partners connect to.
        let members = state.members.values().map(|member| member.name.clone());
        request.names = members.chain(["localhost", "127.0.0.1", "::1"].map(str::to_owned)).collect();
        request.names.sort();
        request.names.dedup();
    }
    if request.is_shared && request.common_name.is_none() {
        request.common_name = Some(state.cluster().name.clone());
    }
    let node = request.node;
    let subject = request.alias.clone();
    certificate(&admin, &caller, node, "certificate.generate", subject, PkiRequest::Generate(request)).await
}

pub async fn import(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(request): Body<ImportCertificate>,
) -> Result<Tagged<CertificateView, String>, ApiError> {
    let node = request.node;
    let subject = request.alias.clone().unwrap_or_else(|| "(the file's alias)".to_owned());
    certificate(&admin, &caller, node, "certificate.import", subject, PkiRequest::Import(request)).await
}

pub async fn renew(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    path: web::Path<(NodeId, String)>,
    IfFingerprint(expected): IfFingerprint,
) -> Result<Tagged<CertificateView, String>, ApiError> {
    let (node, alias) = path.into_inner();
    let sharers = sharers(&admin.view().state, node, &alias);
    let request = if_fingerprint(&alias, expected, PkiRequest::Renew { alias: alias.clone() });
    let renewed = certificate(&admin, &caller, Some(node), "certificate.renew", alias.clone(), request).await?;
    if let Err(error) = hand_on(&admin, &caller, node, &alias, &sharers).await {
        // The renewal itself has succeeded, so this is only a warning.
        tracing::warn!(alias, detail = error.detail, "the other nodes keep the previous certificate for now");
    }
    Ok(renewed)
}

pub async fn import_reply(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(reply): Body<ImportReply>,
) -> Result<Tagged<CertificateView, String>, ApiError> {
    let node = reply.node;
    let subject = reply.alias.clone();
    certificate(&admin, &caller, node, "certificate.import-reply", subject, PkiRequest::ImportReply(reply)).await
}

pub async fn delete(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    path: web::Path<(NodeId, String)>,
    IfFingerprint(expected): IfFingerprint,
) -> Result<web::Json<Done>, ApiError> {
    let (node, alias) = path.into_inner();
    let before = find(&admin.view().state, node, &alias).ok().map(|record| record.fingerprint.clone());
    let permit = note(&admin, &caller, node, "certificate.delete", &alias, before, None).await?;
    permit
        .settle(ask(&admin, node, if_fingerprint(&alias, expected, PkiRequest::Delete { alias: alias.clone() })).await)
        .await?;
    Ok(web::Json(Done {
        still_valid: Vec::new(),
        remedies: Vec::new(),
        still_held: Vec::new(),
        version: None,
        log_index: admin.latest_view().await.index,
    }))
}

pub async fn export(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    path: web::Path<(NodeId, String)>,
    Body(export): Body<ExportCertificate>,
) -> Result<web::Json<ExportedCertificate>, ApiError> {
    let (node, alias) = path.into_inner();
    let operation = StaffOperation {
        name: "certificate.export",
        subject: format!("{alias} of node {node}"),
        values: [
            None,
            Some(format!("{:?}{}", export.format, if export.password.is_some() { "" } else { ", without a password" })),
        ],
        effects: vec![EffectKind::ExportKey.on_all()],
    };
    let permit = admin.authorise(&caller, StaffAction::Operation(operation)).await?;
    match permit.export_certificate(node, alias, export).await? {
        NodeAnswer::Pki(PkiAnswer::Exported(exported)) => Ok(web::Json(exported)),
        _ => Err(strange(node)),
    }
}

pub async fn requests(
    admin: web::Data<Admin>,
    _: Read,
    query: web::Query<CertificateQuery>,
) -> Result<web::Json<Page<RequestView>>, ApiError> {
    let node = target(&admin, query.node)?;
    let items = request_views(node, ask(&admin, node, PkiRequest::Requests).await?)?;
    Ok(web::Json(Page { items, next_cursor: None }))
}

pub async fn request(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(request): Body<RequestCertificate>,
) -> Result<web::Json<RequestView>, ApiError> {
    let node = target(&admin, request.node)?;
    let alias = request.alias.clone();
    let request = PkiRequest::Request(request);
    let permit = note(&admin, &caller, node, "certificate.request", &alias, None, settings_of(&request).await?).await?;
    let views = request_views(node, permit.settle(ask(&admin, node, request).await).await?)?;
    views.into_iter().next().map(web::Json).ok_or_else(|| strange(node))
}

pub async fn delete_request(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    path: web::Path<(NodeId, String)>,
) -> Result<web::Json<Done>, ApiError> {
    let (node, alias) = path.into_inner();
    let permit = note(&admin, &caller, node, "certificate.delete-request", &alias, None, None).await?;
    permit.settle(ask(&admin, node, PkiRequest::DeleteRequest { alias }).await).await?;
    Ok(web::Json(Done {
        still_valid: Vec::new(),
        remedies: Vec::new(),
        still_held: Vec::new(),
        version: None,
        log_index: admin.latest_view().await.index,
    }))
}

pub async fn revocations(admin: web::Data<Admin>, _: Read) -> web::Json<Page<RevocationView>> {
    let state = admin.view().state;
    let view = |row: &flotilla_model::Revocation| RevocationView {
        serial: row.serial.clone(),
        subject: row.subject.clone(),
        reason: row.reason.clone(),
        revoked_at: from_ms(row.revoked_ms),
        not_after: from_ms(row.not_after_ms),
    };
    web::Json(Page { items: state.trust.revocations().values().map(view).collect(), next_cursor: None })
}

/// The AS2 certificates with this serial number, each with the name of its partner or identity.
fn as2_holders(state: &State, serial: &str) -> Vec<(String, As2CertificateView)> {
    let mut holders = Vec::new();
    let kinds = [Integration::AS2_PARTNER, Integration::AS2_IDENTITY];
    for (name, row) in kinds.into_iter().flat_map(|kind| state.integrations.of_kind(kind)) {
        let found = flotilla_integrations::as2_certificates(row).into_iter().filter(|one| one.serial == serial);
        holders.extend(found.map(|one| (name.to_string(), one)));
    }
    holders.sort_by(|left, right| left.0.cmp(&right.0));
    holders
}

/// Refuses a revocation that would do more or less than it seems to. Self-signed certificates often share a serial number.
fn check_as2_holders(state: &State, holders: &[(String, As2CertificateView)]) -> Result<(), ApiError> {
    let Some((name, first)) = holders.first() else { return Ok(()) };
    let detail = match holders.iter().find(|(_, one)| one.fingerprint != first.fingerprint) {
        Some((other, _)) => format!("{name} and {other} have different AS2 certificates with this serial number"),
        None if state.formats().has(Feature::OutsideServers) => return Ok(()),
        None => format!("{name} uses this certificate for AS2, where nodes of the previous release ignore revocations"),
    };
    Err(ApiError::new(Code::CertificateInUse, detail).remedy("remove the certificate there instead, or use --force"))
}

pub async fn revoke(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(request): Body<RevokeCertificate>,
) -> Result<web::Json<Done>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let serial = match (&request.serial, request.node, &request.alias) {
        (Some(serial), None, None) => {
            let serial = SerialNumber::from(serial.clone());
            let is_serial =
                !serial.as_str().is_empty() && serial.as_str().bytes().all(|digit| digit.is_ascii_hexdigit());
            if !is_serial || serial.as_str().len() > 64 {
                return Err(ApiError::invalid("serial", "a serial number must have 1 to 64 hexadecimal digits"));
            }
            serial.as_str().to_owned()
        }
        (None, Some(node), Some(alias)) => find(&state, node, alias)?.serial.clone(),
        _ => return Err(ApiError::invalid("serial", "give either a serial number, or a node and an alias")),
    };
    let rows: Vec<(NodeId, &CertificateRecord)> = state
        .trust
        .certificates()
        .iter()
        .filter(|(_, record)| record.serial == serial)
        .map(|((node, _), record)| (*node, record))
        .collect();
    let verdicts = Verdicts::new(&state, now_ms());
    let in_use = rows.iter().find(|(node, record)| !verdicts.uses(*node, &record.alias).is_empty());
    if let Some((node, record)) = in_use.filter(|_| !request.force) {
        let detail = format!("node {node} presents the certificate {} with the serial number {serial}", record.alias);
        return Err(ApiError::new(Code::CertificateInUse, detail).remedy(format!(
            "renew it first: flotilla cert renew --node {node} --alias {}; or use --force to cut the node off until it has a new one",
            record.alias
        )));
    }
    let holders = as2_holders(&state, &serial);
    if !request.force {
        check_as2_holders(&state, &holders)?;
    }
    let subject = rows.first().map(|(_, record)| &record.subject).or(holders.first().map(|(_, one)| &one.subject));
    let subject = subject.map_or_else(|| "unknown".to_owned(), String::clone);
    let unknown_end_ms = now_ms() + UNKNOWN_END.as_millis() as u64;
    // AS2 can use a certificate after its end.
    let as2_end_ms = holders.iter().map(|(_, one)| to_ms(one.not_after).max(unknown_end_ms)).max();
    let command = Command::Trust(TrustCommand::RevokeCertificate {
        serial,
        subject,
        reason: request.reason.chars().take(200).collect(),
        not_after_ms: rows.first().map(|(_, record)| record.not_after_ms).max(as2_end_ms).unwrap_or(unknown_end_ms),
        now_ms: now_ms(),
    });
    Ok(done(&admin.change(&caller, command).await?))
}

/// Uses the fingerprint as the version, so that the version changes when the certificate is renewed or replaced.
fn tagged(certificate: CertificateView) -> Tagged<CertificateView, String> {
    Tagged { version: certificate.fingerprint.clone(), document: certificate }
}

fn if_fingerprint(alias: &str, expected: Option<Fingerprint>, request: PkiRequest) -> PkiRequest {
    match expected {
        Some(fingerprint) => {
            PkiRequest::IfFingerprint { alias: alias.to_owned(), fingerprint, request: Box::new(request) }
        }
        None => request,
    }
}

/// Asks a node to change its store, and returns the resulting certificate.
async fn certificate(
    admin: &Admin,
    caller: &Caller,
    node: Option<NodeId>,
    operation: &'static str,
    subject: String,
    request: PkiRequest,
) -> Result<Tagged<CertificateView, String>, ApiError> {
    let node = target(admin, node)?;
    let before = find(&admin.view().state, node, &subject).ok().map(|record| record.fingerprint.clone());
    let permit = note(admin, caller, node, operation, &subject, before, settings_of(&request).await?).await?;
    let PkiAnswer::Certificate { alias, fingerprint, chain_pem } =
        permit.settle(ask(admin, node, request).await).await?
    else {
        return Err(strange(node));
    };
    let state = admin.latest_view().await.state;
    let verdicts = Verdicts::new(&state, now_ms());
    if let Some(record) =
        state.trust.certificates().get(&(node, alias.clone())).filter(|row| row.fingerprint == fingerprint)
    {
        return Ok(tagged(verdicts.describe(node, record, true)));
    }
    // The certificate is not in the log yet, because there is no quorum or the node is slow.
    let record = record_of(&alias, &chain_pem).ok_or_else(|| strange(node))?;
    Ok(tagged(verdicts.describe(node, &record, true)))
}

fn record_of(alias: &str, chain_pem: &str) -> Option<CertificateRecord> {
    let chain = flotilla_pki::parse_chain_pem(chain_pem.as_bytes()).ok()?;
    let info = flotilla_pki::CertificateInfo::read(chain.first()?).ok()?;
    Some(CertificateRecord {
        alias: alias.to_owned(),
        chain_pem: chain_pem.to_owned(),
        fingerprint: info.fingerprint.to_string(),
        serial: info.serial.to_string(),
        subject: info.subject,
        issuer: info.issuer,
        authority: None,
        not_before_ms: info.not_before_ms,
        not_after_ms: info.not_after_ms,
    })
}

/// The target node, which defaults to this one.
pub(super) fn target(admin: &Admin, node: Option<NodeId>) -> Result<NodeId, ApiError> {
    let node = node.unwrap_or_else(|| admin.parts().facts.status().node);
    known(&admin.view().state, node).map(|()| node)
}

fn known(state: &State, node: NodeId) -> Result<(), ApiError> {
    if state.members.contains(&node) {
        Ok(())
    } else {
        Err(flotilla_model::Rejection::Members(flotilla_model::NoSuchMember { node }).into())
    }
}

fn find<'a>(state: &'a State, node: NodeId, alias: &str) -> Result<&'a CertificateRecord, ApiError> {
    known(state, node)?;
    let found = state.trust.certificates().get(&(node, alias.to_owned()));
    found.ok_or_else(|| {
        ApiError::not_found(format!("node {node} has no certificate with the alias {alias}"))
            .remedy("flotilla cert list shows the existing certificates")
    })
}

fn request_views(node: NodeId, answer: PkiAnswer) -> Result<Vec<RequestView>, ApiError> {
    let PkiAnswer::Requests(views) = answer else { return Err(strange(node)) };
    Ok(views.into_iter().map(|view| RequestView { node: Some(node), ..view }).collect())
}

pub(super) fn strange(node: NodeId) -> ApiError {
    ApiError::internal(format!("unexpected response from node {node}"))
}

pub(super) async fn ask(admin: &Admin, node: NodeId, request: PkiRequest) -> Result<PkiAnswer, ApiError> {
    match admin.ask(node, NodeRequest::Pki(request)).await? {
        NodeAnswer::Pki(answer) => Ok(answer),
        _ => Err(strange(node)),
    }
}

/// Records an operation on a node's store in the audit log. Always call this before the operation: no operation then goes unrecorded, and a
/// request that fails for lack of a majority has no effect.
pub(super) async fn note<'a>(
    admin: &'a Admin,
    caller: &'a Caller,
    node: NodeId,
    operation: &'static str,
    subject: &str,
    before: Option<String>,
    after: Option<String>,
) -> Result<StaffPermit<'a>, ApiError> {
    let subject = format!("{subject} of node {node}");
    let operation = StaffOperation { name: operation, subject, values: [before, after], effects: Vec::new() };
    admin.authorise(caller, StaffAction::Operation(operation)).await
}
