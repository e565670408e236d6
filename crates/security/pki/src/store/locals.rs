//! Local certificates by alias.

use super::{Store, StoreError};
use crate::alias::Alias;
use crate::local::LocalCertificate;

/// Whether a certificate may replace an existing one with the same alias.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replace {
    /// Fail, because the operator may be unaware of the existing certificate.
    No,
    /// The operator has asked for the replacement.
    Yes,
}

impl Store {
    /// Writes a local certificate under its alias, overwriting any existing one. For certificates from operators, use [`Store::add_local`].
    pub fn save_local(&self, local: &LocalCertificate) -> Result<(), StoreError> {
        self.write_pair(&format!("local/{}", local.alias), &local.chain_pem(), &local.key)
    }

    /// Validates a certificate and writes it under its alias. `now_ms` is in milliseconds since the Unix epoch.
    pub fn add_local(&self, local: &LocalCertificate, replace: Replace, now_ms: u64) -> Result<(), StoreError> {
        let _turn = self.turn();
        local.check(now_ms)?;
        if replace == Replace::No && self.list_local()?.contains(&local.alias) {
            return Err(StoreError::AliasTaken { alias: local.alias.clone() });
        }
        self.save_local(local)
    }

    /// Reads a local certificate; `None` if the alias does not exist. Whether the key matches is checked later, when credentials are built.
    pub fn load_local(&self, alias: &Alias) -> Result<Option<LocalCertificate>, StoreError> {
        let pair = self.read_pair(&format!("local/{alias}"))?;
        Ok(pair.map(|(chain, key)| LocalCertificate { alias: alias.clone(), chain, key }))
    }

    /// Reads a local certificate that must exist.
    pub fn require_local(&self, alias: &Alias) -> Result<LocalCertificate, StoreError> {
        self.load_local(alias)?.ok_or_else(|| StoreError::UnknownAlias { alias: alias.clone() })
    }

    /// A hash of the files of a local certificate and its key. It reveals a change without parsing or decrypting them.
    pub fn local_digest(&self, alias: &Alias) -> Result<Vec<u8>, StoreError> {
        let _turn = self.turn();
        let mut digest = ring::digest::Context::new(&ring::digest::SHA256);
        for ending in ["pem", "key", "key.next"] {
            if let Some(text) = self.read_text(&format!("local/{alias}.{ending}"))? {
                digest.update(text.as_bytes());
            }
            digest.update(&[0]);
        }
        Ok(digest.finish().as_ref().to_vec())
    }

    /// Removes a certificate and its key.
    pub fn delete_local(&self, alias: &Alias) -> Result<(), StoreError> {
        if !self.list_local()?.contains(alias) {
            return Err(StoreError::UnknownAlias { alias: alias.clone() });
        }
        self.remove_pair(&format!("local/{alias}"))
    }

    /// The aliases of all local certificates, sorted.
    pub fn list_local(&self) -> Result<Vec<Alias>, StoreError> {
        let mut aliases: Vec<Alias> = self.stems("local")?.iter().filter_map(|stem| stem.parse().ok()).collect();
        aliases.sort();
        Ok(aliases)
    }
}
