//! Pending certificate requests: `requests/<alias>.csr` and its key, which never leaves the node.

use super::{Store, StoreError, remove_if_present};
use crate::alias::Alias;
use crate::certificate::CertificateInfo;
use crate::credentials::key_matches;
use crate::forms::read_certificates;
use crate::local::LocalCertificate;
use crate::request::CertificateRequest;
use crate::suitability::UnusableCertificate;

impl Store {
    /// Stores a request until its reply arrives. If the alias already has a certificate, the request renews it.
    pub fn add_request(&self, alias: &Alias, request: &CertificateRequest) -> Result<(), StoreError> {
        let _turn = self.turn();
        if self.load_request(alias)?.is_some() {
            return Err(StoreError::RequestPending { alias: alias.clone() });
        }
        // Write the key first. Otherwise a certificate could be ordered and paid for even though its key is lost.
        self.write_key(&format!("requests/{alias}.key"), &request.key)?;
        self.write_public(&format!("requests/{alias}.csr"), &request.request_pem)
    }

    /// Reads a pending request.
    pub fn load_request(&self, alias: &Alias) -> Result<Option<CertificateRequest>, StoreError> {
        let _turn = self.turn();
        let Some(request_pem) = self.read_text(&format!("requests/{alias}.csr"))? else { return Ok(None) };
        let key = self.read_key(&format!("requests/{alias}.key"))?;
        let key = key.ok_or_else(|| StoreError::NoRequest { alias: alias.clone() })?;
        Ok(Some(CertificateRequest { key, request_pem: request_pem.as_str().to_owned() }))
    }

    /// The aliases of all pending requests, sorted.
    pub fn list_requests(&self) -> Result<Vec<Alias>, StoreError> {
        let stems = self.stems_with("requests", ".csr")?;
        let mut aliases: Vec<Alias> = stems.iter().filter_map(|stem| stem.parse().ok()).collect();
        aliases.sort();
        Ok(aliases)
    }

    /// Deletes a request and its key.
    pub fn delete_request(&self, alias: &Alias) -> Result<(), StoreError> {
        let _turn = self.turn();
        if !self.list_requests()?.contains(alias) {
            return Err(StoreError::NoRequest { alias: alias.clone() });
        }
        self.remove_request(alias)
    }

    /// Reads the CA's reply to a request (PEM, DER or PKCS#7, with the chain in any order). Returns the resulting certificate without
    /// storing it.
    pub fn read_reply(&self, alias: &Alias, reply: &[u8]) -> Result<LocalCertificate, StoreError> {
        let request = self.load_request(alias)?.ok_or_else(|| StoreError::NoRequest { alias: alias.clone() })?;
        let certificates = read_certificates(reply).map_err(StoreError::Import)?;
        let own = certificates.iter().find(|certificate| key_matches(vec![(*certificate).clone()], &request.key));
        let Some(own) = own else {
            let subject = certificates.first().and_then(|first| CertificateInfo::read(first).ok());
            let subject = subject.map(|info| info.subject).unwrap_or_default();
            return Err(UnusableCertificate::KeyMismatch { subject }.into());
        };
        let chain = crate::bundle::chain_of(own.clone(), &certificates).map_err(StoreError::Import)?;
        Ok(LocalCertificate { alias: alias.clone(), chain, key: request.key })
    }

    /// Stores the CA's reply as the local certificate with the request's alias, and removes the request.
    pub fn import_reply(&self, alias: &Alias, reply: &[u8], now_ms: u64) -> Result<LocalCertificate, StoreError> {
        let _turn = self.turn();
        let local = self.read_reply(alias, reply)?;
        self.add_local(&local, super::Replace::Yes, now_ms)?;
        self.remove_request(alias)?;
        Ok(local)
    }

    fn remove_request(&self, alias: &Alias) -> Result<(), StoreError> {
        for ending in ["csr", "key"] {
            remove_if_present(&self.folder.join(format!("requests/{alias}.{ending}")))?;
        }
        Ok(())
    }
}
