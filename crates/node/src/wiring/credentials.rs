//! The node's stored and active credentials, for the certificates actor.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use flotilla_actors::ports::{
    CredentialReport, CredentialStore, OwnAuthority, PortError, StoredCertificate, StoredCredentials, Trust,
};
use flotilla_api::nodes::{NodeAnswer, NodeRequest, PkiAnswer, PkiRequest};
use flotilla_api::{ExportCertificate, ExportFormat};
use flotilla_clock::machine_ms;
use flotilla_mesh::Mesh;
use flotilla_model::{Authority as AuthorityRow, CertificateRecord, NodeId};
use flotilla_pki::{
    Alias, Bundle, CertificateInfo, Credentials, CredentialsParts, IssueParameters, Replace, RevokedSerials,
    SerialNumber, Store, StoreError, TrustStore,
};
use futures::future::BoxFuture;
use parking_lot::Mutex;

use super::operations::ask_other;
use crate::setup::CLUSTER_ALIAS;
use crate::tls_ports::PortCredentials;

/// The result of a check also depends on the time and on the cluster's secret, so it is only reused briefly.
const CHECK_REUSED_MS: u64 = 10_000;

/// The certificates that were checked recently, so that a series of changes does not verify each key and signature again.
#[derive(Default)]
pub(crate) struct CheckedCertificates {
    since_ms: u64,
    authorities: Vec<AuthorityRow>,
    /// By alias and [`Store::local_digest`].
    results: BTreeMap<(Alias, Vec<u8>), StoredCertificate>,
}

/// The credential store on disk, and the handles of the active credentials.
#[derive(Clone)]
pub(crate) struct NodeCredentials {
    pub(crate) node: NodeId,
    pub(crate) store: Store,
    pub(crate) ports: PortCredentials,
    pub(crate) mesh: Mesh,
    pub(crate) checked: Arc<Mutex<CheckedCertificates>>,
}

/// Builds and validates credentials from a certificate and the trusted CAs.
pub(crate) fn assemble(
    store: &Store,
    alias: &Alias,
    trust: TrustStore,
    revoked: RevokedSerials,
) -> Result<Credentials> {
    let local = store.require_local(alias)?;
    Ok(Credentials::new(CredentialsParts { local, trust, revoked })?)
}

/// Reissues a certificate with the same details.
fn renew(store: &Store, alias: &Alias) -> Result<()> {
    let authority = store.load_authority()?.ok_or(StoreError::NoAuthority)?;
    let old = store.require_local(alias)?;
    let parameters = IssueParameters::renewing(&old)?;
    let renewed = authority.issue(alias.clone(), &parameters)?;
    Ok(store.save_local(&renewed)?)
}

/// Issues a certificate for a node that has no usable one, and returns its alias. It only replaces a certificate from this node's own CA. A
/// certificate from another CA may become valid again when the clock is corrected, and its key exists nowhere else.
pub(crate) fn issue_usable(store: &Store) -> Result<Alias> {
    let aliases = store.list_local()?;
    let is_renewed =
        |alias: &&Alias| is_own_issue(store, alias).is_ok_and(|is_own| is_own && renew(store, alias).is_ok());
    if let Some(alias) = aliases.iter().find(is_renewed) {
        return Ok(alias.clone());
    }
    let authority = store.load_authority()?.ok_or(StoreError::NoAuthority)?;
    let read = |alias| IssueParameters::renewing(&store.require_local(alias).ok()?).ok();
    let parameters = aliases.iter().find_map(read).context("no certificate of this node can be read")?;
    let names =
        std::iter::once(CLUSTER_ALIAS.to_owned()).chain((2..).map(|number| format!("{CLUSTER_ALIAS}-{number}")));
    let mut free = names.filter_map(|name| name.parse::<Alias>().ok()).filter(|alias| !aliases.contains(alias));
    let alias = free.next().context("no alias is free")?;
    store.save_local(&authority.issue(alias.clone(), &parameters)?)?;
    Ok(alias)
}

/// Whether a certificate was issued by this node's current or former CA.
fn is_own_issue(store: &Store, alias: &Alias) -> Result<bool> {
    let mut own = TrustStore::new();
    for authority in store.list_authorities()? {
        if authority.is_own || authority.is_former() {
            own.add(authority.certificate)?;
        }
    }
    let local = store.require_local(alias)?;
    let info = local.info()?;
    Ok(own.issuer_of(&local.chain, machine_ms().clamp(info.not_before_ms, info.not_after_ms)).is_some())
}

fn trusted(trust: &Trust) -> Result<TrustStore> {
    let mut store = TrustStore::new();
    for authority in &trust.authorities {
        store.add_pem(authority.certificate_pem.as_bytes())?;
    }
    Ok(store)
}

impl NodeCredentials {
    /// Runs `job` on a blocking thread, because it reads files and generates keys.
    async fn blocking<T: Send + 'static>(&self, job: impl FnOnce(&Self) -> Result<T> + Send + 'static) -> Result<T> {
        let credentials = self.clone();
        tokio::task::spawn_blocking(move || job(&credentials)).await?
    }

    fn put_into_force(&self, trust: &Trust) -> Result<CredentialReport> {
        let alias: Alias = trust.alias.parse()?;
        let store = trusted(trust)?;
        let revoked: RevokedSerials = trust.revoked.iter().cloned().map(SerialNumber::from).collect();
        // A node that restarts without its cluster needs the trusted CAs and the revocations on disk.
        self.follow_on_disk(&store)?;
        self.store.save_revoked(&revoked)?;
        let change = self.ports.change();
        let current = self.ports.cluster.current();
        let (next, refusal) = match assemble(&self.store, &alias, store.clone(), revoked.clone()) {
            Ok(credentials) => (credentials, None),
            Err(reason) => (self.instead(&current, &alias, &store, &revoked)?, Some(reason.to_string())),
        };
        let is_new = current.info().fingerprint != next.info().fingerprint
            || current.alias() != next.alias()
            || current.trust().to_pem() != next.trust().to_pem()
            || current.revoked() != next.revoked();
        let report = CredentialReport {
            alias: alias.as_str().to_owned(),
            fingerprint: next.info().fingerprint.to_string(),
            not_before_ms: next.info().not_before_ms,
            not_after_ms: next.info().not_after_ms,
        };
        if is_new {
            self.ports.cluster.publish(next);
        }
        let refusals = change.follow(&self.store, |port| trust.alias_of(port).to_owned());
        let refusals: Vec<String> = refusal.into_iter().chain(refusals).collect();
        ensure!(refusals.is_empty(), refusals.join("; "));
        Ok(report)
    }

    /// The fallback credentials for when the configured certificate is unusable. The node keeps its current certificate. If that has
    /// expired, the node picks another one that its peers accept, so that it stays in the cluster and can be given a new certificate.
    fn instead(
        &self,
        current: &Credentials,
        wanted: &Alias,
        trust: &TrustStore,
        revoked: &RevokedSerials,
    ) -> Result<Credentials> {
        let assembled = |alias: &Alias| assemble(&self.store, alias, trust.clone(), revoked.clone());
        // The current certificate may have been renewed in the store.
        if current.alias() != wanted
            && let Ok(renewed) = assembled(current.alias())
        {
            return Ok(renewed);
        }
        if current.info().not_after_ms <= machine_ms() {
            let aliases = self.store.list_local()?;
            let another = aliases.iter().find_map(|alias| assembled(alias).ok());
            let another = another.map_or_else(|| assembled(&issue_usable(&self.store)?), Ok);
            match another {
                Ok(another) => {
                    tracing::warn!(expired = %current.alias(), alias = %another.alias(), "presenting a fallback certificate to the other nodes");
                    return Ok(another);
                }
                Err(error) => {
                    let error = error.to_string();
                    tracing::warn!(error, "the cluster certificate has expired, and no other certificate is available")
                }
            }
        }
        // Keep the certificate, but still update the trusted CAs and the revocations.
        let local = current.parts().local.clone();
        Ok(Credentials::new_unproven(CredentialsParts { local, trust: trust.clone(), revoked: revoked.clone() })?)
    }

    /// Replaces a shared certificate with the one that another node has renewed.
    fn succeed(&self, alias: Alias, file: &[u8]) -> Result<()> {
        let former = self.store.require_local(&alias)?.info()?;
        let next = Bundle::read(file, None).and_then(|bundle| bundle.into_local(alias, machine_ms()))?;
        let info = next.info()?;
        ensure!(
            info.node_id.is_none() && info.names == former.names,
            "the other node's certificate with that alias has different names"
        );
        Ok(self.store.add_local(&next, Replace::Yes, machine_ms())?)
    }

    /// Updates the trusted CAs on disk to match the log, including this node's former CAs.
    fn follow_on_disk(&self, trust: &TrustStore) -> Result<()> {
        self.store.save_trust(trust)?;
        for authority in self.store.list_authorities()? {
            if authority.is_former() && !trust.contains(authority.info.fingerprint) {
                self.store.remove_authority(authority.info.fingerprint)?;
            }
        }
        Ok(())
    }

    fn read_store(&self, trust: &Trust) -> Result<StoredCredentials> {
        let trusted = trusted(trust)?;
        let own = self.store.load_authority()?;
        let mut certificates = Vec::new();
        for alias in self.store.list_local()? {
            match self.checked_certificate(&alias, trust, &trusted) {
                Ok(certificate) => certificates.push(certificate),
                // Leave the certificate out, so that other nodes do not assume that this node can present it.
                Err(error) => tracing::warn!(%alias, error = error.to_string(), "a local certificate is not usable"),
            }
        }
        for certificate in &mut certificates {
            certificate.is_renewable &= own.is_some();
        }
        let authority =
            own.map(|own| own_authority(self.node, own.certificate(), own.certificate_pem())).transpose()?;
        Ok(StoredCredentials { certificates, authority })
    }

    fn checked_certificate(&self, alias: &Alias, trust: &Trust, trusted: &TrustStore) -> Result<StoredCertificate> {
        let mut checked = self.checked.lock();
        if checked.authorities != trust.authorities || machine_ms().abs_diff(checked.since_ms) > CHECK_REUSED_MS {
            checked.since_ms = machine_ms();
            checked.authorities.clone_from(&trust.authorities);
            checked.results.clear();
        }
        let key = (alias.clone(), self.store.local_digest(alias)?);
        if let Some(certificate) = checked.results.get(&key) {
            return Ok(certificate.clone());
        }
        let certificate = self.read_certificate(alias, trust, trusted)?;
        // The files may have been replaced in between.
        if self.store.local_digest(alias)? == key.1 {
            checked.results.insert(key, certificate.clone());
        }
        Ok(certificate)
    }

    fn read_certificate(&self, alias: &Alias, trust: &Trust, trusted: &TrustStore) -> Result<StoredCertificate> {
        let local = self.store.require_local(alias)?;
        ensure!(local.has_its_key(), "its key does not match it");
        let info = local.info()?;
        // Look up the issuer at a time within the validity period, so that it is found for an expired certificate too.
        let within_life_ms = machine_ms().clamp(info.not_before_ms, info.not_after_ms);
        let issuer = trusted.issuer_of(&local.chain, within_life_ms);
        let row = issuer
            .and_then(|issuer| trust.authorities.iter().find(|row| row.fingerprint == issuer.fingerprint.to_string()));
        Ok(StoredCertificate {
            ends_ms: issuer.map_or(info.not_after_ms, |issuer| issuer.not_after_ms.min(info.not_after_ms)),
            // A certificate from a member's CA may be renewed by any other member's CA.
            is_renewable: row.is_some_and(|row| row.node.is_some()),
            is_shared: info.node_id.is_none(),
            record: CertificateRecord {
                alias: alias.as_str().to_owned(),
                chain_pem: local.chain_pem(),
                fingerprint: info.fingerprint.to_string(),
                serial: info.serial.as_str().to_owned(),
                subject: info.subject.clone(),
                issuer: info.issuer.clone(),
                authority: issuer.map(|issuer| issuer.fingerprint.to_string()),
                not_before_ms: info.not_before_ms,
                not_after_ms: info.not_after_ms,
            },
        })
    }
}

fn own_authority(node: NodeId, der: &[u8], pem: String) -> Result<OwnAuthority> {
    let info = CertificateInfo::read(der)?;
    let authority = AuthorityRow {
        fingerprint: info.fingerprint.to_string(),
        certificate_pem: pem,
        node: Some(node),
        added_ms: machine_ms(),
    };
    Ok(OwnAuthority {
        authority,
        subject: info.subject,
        not_before_ms: info.not_before_ms,
        not_after_ms: info.not_after_ms,
    })
}

impl CredentialStore for NodeCredentials {
    fn publish(&self, trust: Trust) -> BoxFuture<'_, Result<CredentialReport, PortError>> {
        Box::pin(async move { Ok(self.blocking(move |credentials| credentials.put_into_force(&trust)).await?) })
    }

    fn renew(&self, alias: String) -> BoxFuture<'_, Result<(), PortError>> {
        Box::pin(async move {
            let alias: Alias = alias.parse()?;
            Ok(self.blocking(move |credentials| renew(&credentials.store, &alias)).await?)
        })
    }

    fn adopt(&self, alias: String, from: NodeId) -> BoxFuture<'_, Result<(), PortError>> {
        Box::pin(async move {
            // The key needs no password, because the mesh is encrypted and both ends are members.
            let export = ExportCertificate { format: ExportFormat::Pem, password: None };
            let request = NodeRequest::Pki(PkiRequest::Export { alias: alias.clone(), export });
            let answer = ask_other(&self.mesh, from, &request).await.map_err(|problem| problem.detail)?;
            let NodeAnswer::Pki(PkiAnswer::Exported(exported)) = answer else {
                return Err(format!("node {from} sent an unexpected response").into());
            };
            let alias: Alias = alias.parse()?;
            Ok(self.blocking(move |credentials| credentials.succeed(alias, exported.file.bytes())).await?)
        })
    }

    fn renew_authority(&self) -> BoxFuture<'_, Result<(), PortError>> {
        Box::pin(async move {
            let renewed = self.blocking(|credentials| {
                let old = credentials.store.load_authority()?.ok_or(StoreError::NoAuthority)?;
                let parameters = old.renewal_parameters()?;
                credentials.store.renew_authority(&parameters)?;
                Ok(())
            });
            Ok(renewed.await?)
        })
    }

    fn stored(&self, trust: Trust) -> BoxFuture<'_, Result<StoredCredentials, PortError>> {
        Box::pin(async move { Ok(self.blocking(move |credentials| credentials.read_store(&trust)).await?) })
    }
}
