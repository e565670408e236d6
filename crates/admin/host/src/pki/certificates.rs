//! Generating, importing, exporting, renewing and deleting local certificates.

use std::time::Duration;

use flotilla_api::nodes::{NodeProblem, PkiAnswer};
use flotilla_api::{
    ExportCertificate, ExportFormat, ExportedCertificate, GenerateCertificate, Hidden, ImportCertificate,
};
use flotilla_pki::{
    Alias, Bundle, Fingerprint, IssueParameters, LocalCertificate, Pkcs12Error, Pkcs12Profile, Replace, Store,
    StoreError,
};

use super::PkiContext;
use super::defaults::CERTIFICATE_LIFETIME;
use super::problems::{of_alias, of_authority, of_bundle, of_store};

pub(super) fn generate(
    store: &Store,
    around: &PkiContext<'_>,
    request: &GenerateCertificate,
) -> Result<PkiAnswer, NodeProblem> {
    let alias: Alias = request.alias.parse().map_err(of_alias)?;
    let authority = store.load_authority().map_err(of_store)?.ok_or_else(|| of_store(StoreError::NoAuthority))?;
    if !request.is_shared && around.node.is_none() {
        let problem = "this folder does not belong to a cluster yet, so a certificate cannot name its node";
        return Err(NodeProblem::wrong_state(problem)
            .remedy("join creates one; or create a shared one with --shared, and --san for every host"));
    }
    let names = if request.names.is_empty() { around.names()? } else { request.names.clone() };
    let common_name = match &request.common_name {
        Some(name) => name.clone(),
        None => around.name()?.to_owned(),
    };
    let parameters = IssueParameters {
        common_name,
        names,
        node_id: around.node.filter(|_| !request.is_shared),
        lifetime: request.lifetime_s.map_or(CERTIFICATE_LIFETIME, Duration::from_secs),
        algorithm: request.algorithm,
    };
    let local = authority.issue(alias, &parameters).map_err(of_authority)?;
    keep(store, around, &local, request.replace)
}

pub(super) fn import(
    store: &Store,
    around: &PkiContext<'_>,
    request: &ImportCertificate,
) -> Result<PkiAnswer, NodeProblem> {
    let password = request.password.as_ref().map(|password| password.as_str());
    let bundle = Bundle::read(request.file.bytes(), password).map_err(of_bundle)?;
    let alias = match (&request.alias, &bundle.name) {
        (Some(alias), _) => alias.parse().map_err(of_alias)?,
        (None, Some(name)) => name.parse::<Alias>().map_err(|error| of_alias(error).remedy("name it with --alias"))?,
        (None, None) => {
            return Err(NodeProblem::invalid("the file does not name its certificate").remedy("name it with --alias"));
        }
    };
    let local = bundle.into_local(alias, around.now_ms).map_err(of_bundle)?;
    keep(store, around, &local, request.replace)
}

/// Stores a certificate that has passed all checks.
pub(super) fn keep(
    store: &Store,
    around: &PkiContext<'_>,
    local: &LocalCertificate,
    replace: bool,
) -> Result<PkiAnswer, NodeProblem> {
    check_bound(local, around)?;
    (around.approve)(local)?;
    let replace = if replace { Replace::Yes } else { Replace::No };
    store.add_local(local, replace, around.now_ms).map_err(of_store)?;
    told(local)
}

/// Rejects a certificate that is bound to another node, because peers accept it only from the node that it names.
fn check_bound(local: &LocalCertificate, around: &PkiContext<'_>) -> Result<(), NodeProblem> {
    let info = local.info().map_err(|error| of_store(StoreError::Import(error)))?;
    let Some(bound) = info.node_id.filter(|bound| around.node != Some(*bound)) else { return Ok(()) };
    let this = around
        .node
        .map_or_else(|| "a folder that does not belong to a cluster yet".to_owned(), |node| format!("node {node}"));
    let problem = format!("the certificate of {} is bound to node {bound}, and this is {this}", info.subject);
    Err(NodeProblem::with_code(400, "wrong-usage", problem)
        .remedy("create a shared one: flotilla cert generate --shared --alias …"))
}

pub(super) fn export(store: &Store, alias: &str, export: &ExportCertificate) -> Result<PkiAnswer, NodeProblem> {
    let alias: Alias = alias.parse().map_err(of_alias)?;
    let local = store.require_local(&alias).map_err(of_store)?;
    let password = export.password.as_ref().map(|password| password.as_str());
    let profile = match export.format {
        ExportFormat::Pkcs12 => Some(Pkcs12Profile::Modern),
        ExportFormat::Pkcs12Legacy => Some(Pkcs12Profile::Legacy),
        ExportFormat::Pem => None,
    };
    let file = match profile {
        Some(profile) => local
            .to_pkcs12(password.unwrap_or_default(), profile)
            .map_err(|error| match error {
                Pkcs12Error::Password => NodeProblem::invalid(error.to_string()),
                error => NodeProblem::internal(error.to_string()),
            })?
            .to_vec(),
        None => local.to_pem(password).map_err(|error| NodeProblem::internal(error.to_string()))?.as_bytes().to_vec(),
    };
    let fingerprint = local.info().map_err(|error| of_store(StoreError::Import(error)))?.fingerprint.to_string();
    Ok(PkiAnswer::Exported(ExportedCertificate {
        alias: alias.as_str().to_owned(),
        fingerprint,
        file: Hidden::new(file),
    }))
}

pub(super) fn renew(store: &Store, around: &PkiContext<'_>, alias: &str) -> Result<PkiAnswer, NodeProblem> {
    let alias: Alias = alias.parse().map_err(of_alias)?;
    let old = store.require_local(&alias).map_err(of_store)?;
    let authority = store.load_authority().map_err(of_store)?.ok_or_else(|| of_store(StoreError::NoAuthority))?;
    let info = old.info().map_err(|error| of_store(StoreError::Import(error)))?;
    let trust = store.load_trust().map_err(of_store)?;
    // An expired certificate can still be renewed, so ignore its expiry.
    let within_life_ms = around.now_ms.clamp(info.not_before_ms, info.not_after_ms);
    let issuer = trust.issuer_of(&old.chain, within_life_ms).map(|issuer| issuer.fingerprint);
    let is_internal = issuer.is_some_and(|issuer| around.internal.contains(&issuer));
    if !is_internal {
        let problem = format!("the certificate {alias} was issued by {}, which is not the CA of a node", info.issuer);
        return Err(NodeProblem::wrong_state(problem).remedy(format!("ask that CA: flotilla cert csr --alias {alias}")));
    }
    let mut parameters = IssueParameters::renewing(&old).map_err(|error| of_store(StoreError::Import(error)))?;
    if let Some(name) = around.name.as_ref().filter(|_| info.node_id.is_some()) {
        follow_name(&mut parameters, name);
    }
    let local = authority.issue(alias, &parameters).map_err(of_authority)?;
    keep(store, around, &local, true)
}

/// The host may have been renamed since, in which case the new name replaces the old one.
fn follow_name(parameters: &mut IssueParameters, name: &str) {
    let IssueParameters { common_name, names, .. } = parameters;
    if names.iter().any(|known| known == name) {
        return;
    }
    if let Some(former) = names.iter_mut().find(|known| **known == *common_name) {
        name.clone_into(former);
        name.clone_into(common_name);
    }
}

pub(super) fn delete(store: &Store, alias: &str) -> Result<PkiAnswer, NodeProblem> {
    let alias: Alias = alias.parse().map_err(of_alias)?;
    store.delete_local(&alias).map_err(of_store)?;
    Ok(PkiAnswer::Done)
}

/// Fails if the alias now refers to a different certificate.
pub(super) fn require(store: &Store, alias: &str, expected: Fingerprint) -> Result<(), NodeProblem> {
    let alias: Alias = alias.parse().map_err(of_alias)?;
    let local = store.require_local(&alias).map_err(of_store)?;
    let actual = local.info().map_err(|error| of_store(StoreError::Import(error)))?.fingerprint;
    if actual == expected {
        return Ok(());
    }
    let problem = format!("the certificate {alias} has the fingerprint {actual}, not {expected}");
    Err(NodeProblem::with_code(412, "version-conflict", problem)
        .remedy("read the resource again and repeat the change"))
}

pub(super) fn told(local: &LocalCertificate) -> Result<PkiAnswer, NodeProblem> {
    let info = local.info().map_err(|error| of_store(StoreError::Import(error)))?;
    Ok(PkiAnswer::Certificate {
        alias: local.alias.as_str().to_owned(),
        fingerprint: info.fingerprint.to_string(),
        chain_pem: local.chain_pem(),
    })
}
