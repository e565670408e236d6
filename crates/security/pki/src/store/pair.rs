//! Replaces a certificate and its key together.
//!
//! Two files cannot be renamed atomically, and a crash between the two writes would leave a mismatched key and certificate, with which the
//! node could not start. The new key is therefore kept next to the old one until the certificate is written. The steps are: write
//! `x.key.next`, write `x.pem`, and rename `x.key.next` to `x.key`. A reader uses whichever key matches.

use std::fs;
use std::io;

use rustls_pki_types::CertificateDer;

use super::{Store, StoreError, remove_if_present};
use crate::credentials::key_matches;
use crate::key_file::PrivateKey;

/// A certificate chain and the key of its leaf.
pub(super) type Pair = (Vec<CertificateDer<'static>>, PrivateKey);

impl Store {
    /// Writes `<stem>.pem` and `<stem>.key`.
    pub(super) fn write_pair(&self, stem: &str, chain_pem: &str, key: &PrivateKey) -> Result<(), StoreError> {
        let _turn = self.turn();
        let name = format!("{stem}.key");
        self.write_key_as(&name, &format!("{name}.next"), key)?;
        self.write_public(&format!("{stem}.pem"), chain_pem)?;
        let path = self.folder.join(&name);
        fs::rename(self.folder.join(format!("{name}.next")), &path)
            .and_then(|()| fs::File::open(path.parent().unwrap_or(&self.folder))?.sync_all())
            .map_err(|source| StoreError::Write { path, source })
    }

    /// Reads a certificate and its key; `None` if there is no certificate. A pending key in `<stem>.key.next` is used if it matches.
    /// Otherwise the caller has to check that the two match.
    pub(super) fn read_pair(&self, stem: &str) -> Result<Option<Pair>, StoreError> {
        let _turn = self.turn();
        let Some(chain) = self.read_chain(&format!("{stem}.pem"))? else { return Ok(None) };
        let name = format!("{stem}.key");
        let key = self.read_key(&name)?;
        let fits = |key: &PrivateKey| {
            let first = chain.first().cloned().into_iter().collect();
            key_matches(first, key)
        };
        if !key.as_ref().is_some_and(fits)
            && let Some(waiting) = self.read_key_as(&name, &format!("{name}.next"))?.filter(fits)
        {
            return Ok(Some((chain, waiting)));
        }
        let missing = || StoreError::Read { path: self.folder.join(&name), source: io::ErrorKind::NotFound.into() };
        Ok(Some((chain, key.ok_or_else(missing)?)))
    }

    /// Removes both files, starting with the key. After a crash, a leftover certificate shows what is missing, whereas a leftover key would
    /// not.
    pub(super) fn remove_pair(&self, stem: &str) -> Result<(), StoreError> {
        let _turn = self.turn();
        for ending in ["key.next", "key", "pem"] {
            remove_if_present(&self.folder.join(format!("{stem}.{ending}")))?;
        }
        Ok(())
    }
}
