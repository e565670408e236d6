//! The certificate store of a stopped node.

use std::fs::File;
use std::path::Path;

use flotilla_api::nodes::{NodeProblem, PkiAnswer, PkiRequest};
use flotilla_api::{AuthorityView, CertificateView, NodeId, from_ms};
use flotilla_clock::machine_ms;
use flotilla_config::NodeConfig;
use flotilla_config::parameters::TlsPort;
use flotilla_pki::{
    Alias, CertificateInfo, Credentials, CredentialsParts, RevokedSerials, Store, StoreError, StoredAuthority,
};

use super::problems::{of_alias, of_store};
use super::{PkiContext, carry_out};
use crate::data_dir::{DataDir, DataDirError, Identity};
use crate::root_key::{RootKeyError, open_folder};

/// The keys and certificates in a folder, which stays locked while this value exists.
pub struct FolderPki {
    store: Store,
    identity: Option<Identity>,
    name: Option<String>,
    _lock: File,
}

/// Why a folder cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FolderPkiError {
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    RootKey(#[from] RootKeyError),
}

impl FolderPki {
    /// Locks the folder, creating it if necessary. Fails if a running node is using it.
    pub fn open(folder: &Path) -> Result<Self, FolderPkiError> {
        let dir = DataDir::open_or_create(folder)?;
        let lock = dir.lock()?;
        let identity = dir.read_json(&dir.identity_file())?;
        // A new folder has no node file yet, and an invalid node file is left for `flotilla run --check` to report.
        let name = NodeConfig::load(&dir.config_file()).ok().map(|config| config.node.name);
        Store::open(dir.pki())?;
        Ok(Self { store: open_folder(&dir)?, identity, name, _lock: lock })
    }

    /// Carries out a request.
    pub fn carry_out(&self, request: PkiRequest) -> Result<PkiAnswer, NodeProblem> {
        let own = self.store.list_authorities().map_err(of_store)?;
        let own = own.iter().filter(|authority| authority.is_own || authority.is_former());
        let around = PkiContext {
            node: self.identity.as_ref().map(|identity| identity.node.0),
            name: self.name.clone(),
            internal: own.map(|authority| authority.info.fingerprint).collect(),
            approve: &|_| Ok(()),
            now_ms: machine_ms(),
        };
        carry_out(&self.store, &around, request)
    }

    /// Every CA that the folder trusts.
    pub fn authorities(&self) -> Result<Vec<AuthorityView>, NodeProblem> {
        let node = self.identity.as_ref().map(|identity| identity.node);
        let certificates = self.certificates()?;
        let authorities = self.store.list_authorities().map_err(of_store)?;
        Ok(authorities.iter().map(|authority| self.describe(authority, node, &certificates)).collect())
    }

    fn describe(
        &self,
        authority: &StoredAuthority,
        node: Option<NodeId>,
        certificates: &[CertificateView],
    ) -> AuthorityView {
        let info = &authority.info;
        let is_mine = authority.is_own || authority.is_former();
        let fingerprint = info.fingerprint.to_string();
        let live = certificates.iter().filter(|view| view.authority.as_ref() == Some(&fingerprint));
        AuthorityView {
            name: if is_mine { authority.name.clone() } else { "imported".to_owned() },
            node: node.filter(|_| is_mine),
            subject: info.subject.clone(),
            serial: info.serial.to_string(),
            fingerprint: fingerprint.clone(),
            not_before: from_ms(info.not_before_ms),
            not_after: from_ms(info.not_after_ms),
            key: info.key.clone(),
            is_current: authority.is_own,
            live_certificates: live.count() as u64,
            certificate_pem: authority.to_pem(),
        }
    }

    /// Trusts the CAs in a file (PEM, DER or PKCS#7).
    pub fn import_authorities(&self, file: &[u8]) -> Result<Vec<AuthorityView>, NodeProblem> {
        let added = self.store.import_authorities(file).map_err(of_store)?;
        let added: Vec<String> = added.iter().map(ToString::to_string).collect();
        Ok(self.authorities()?.into_iter().filter(|view| added.contains(&view.fingerprint)).collect())
    }

    /// Stops trusting the CA with this name or fingerprint.
    pub fn remove_authority(&self, name: &str, force: bool) -> Result<(), NodeProblem> {
        let found = self.store.find_authority(name).map_err(of_store)?;
        let fingerprint = found.info.fingerprint.to_string();
        let live = self.certificates()?.into_iter().find(|view| view.authority.as_ref() == Some(&fingerprint));
        if let Some(live) = live.filter(|_| !force) {
            let detail = format!("{name} has issued the certificate {}, which has not expired", live.alias);
            return Err(NodeProblem::with_code(409, "authority-in-use", detail)
                .remedy("renew that certificate first, or add --force"));
        }
        self.store.remove_authority(found.info.fingerprint).map_err(of_store)
    }

    /// All local certificates.
    pub fn certificates(&self) -> Result<Vec<CertificateView>, NodeProblem> {
        let aliases = self.store.list_local().map_err(of_store)?;
        aliases.iter().map(|alias| self.view(alias)).collect()
    }

    /// One local certificate, with its chain.
    pub fn certificate(&self, alias: &str) -> Result<CertificateView, NodeProblem> {
        let alias: Alias = alias.parse().map_err(of_alias)?;
        let mut view = self.view(&alias)?;
        view.chain_pem = Some(self.store.require_local(&alias).map_err(of_store)?.chain_pem());
        Ok(view)
    }

    fn view(&self, alias: &Alias) -> Result<CertificateView, NodeProblem> {
        let local = self.store.require_local(alias).map_err(of_store)?;
        let info: CertificateInfo = local.info().map_err(|error| of_store(StoreError::Import(error)))?;
        let trust = self.store.load_trust().map_err(of_store)?;
        let authority = trust.issuer_of(&local.chain, machine_ms()).map(|issuer| issuer.fingerprint.to_string());
        let parts = CredentialsParts { local, trust, revoked: RevokedSerials::default() };
        let for_people = Credentials::for_https(parts.clone()).is_ok();
        let refusal = Credentials::new(parts).err().map(|error| error.to_string());
        let is_good_for = |port: &TlsPort| if *port == TlsPort::Cluster { refusal.is_none() } else { for_people };
        Ok(CertificateView {
            node: self.identity.as_ref().map(|identity| identity.node),
            alias: alias.as_str().to_owned(),
            subject: info.subject,
            issuer: info.issuer,
            serial: info.serial.to_string(),
            fingerprint: info.fingerprint.to_string(),
            authority,
            not_before: from_ms(info.not_before_ms),
            not_after: from_ms(info.not_after_ms),
            names: info.names,
            bound_to: info.node_id.map(NodeId),
            key: info.key,
            usages: info.usages,
            // The parameters that select the certificates in use are in the replicated log, which is not read without a running node.
            is_in_use: false,
            ports: Vec::new(),
            good_for: TlsPort::ALL.iter().filter(|port| is_good_for(port)).map(|port| port.name().to_owned()).collect(),
            is_revoked: false,
            refusal,
            chain_pem: None,
        })
    }
}
