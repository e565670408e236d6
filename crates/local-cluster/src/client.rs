//! HTTPS clients that trust the cluster's internal CAs.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use flotilla_http_client::HttpPeer;

/// A TLS client configuration that trusts only the CAs in the given PEM files.
pub fn tls_client_config(authorities: &[impl AsRef<Path>]) -> Result<rustls::ClientConfig> {
    let mut roots = rustls::RootCertStore::empty();
    for file in authorities {
        let file = file.as_ref();
        let pem = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
        for certificate in
            <rustls::pki_types::CertificateDer<'_> as rustls::pki_types::pem::PemObject>::pem_slice_iter(&pem)
        {
            roots.add(certificate.with_context(|| format!("{} is not a PEM file", file.display()))?)?;
        }
    }
    let provider = Arc::new(flotilla_http_client::ring_provider());
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(config)
}

/// A client with [`tls_client_config`] that follows redirects, as a browser does.
pub fn https_client(authorities: &[impl AsRef<Path>]) -> Result<reqwest::Client> {
    let client = flotilla_http_client::builder(HttpPeer::Node, tls_client_config(authorities)?)
        .redirect(reqwest::redirect::Policy::default())
        .connect_timeout(Duration::from_secs(2))
        .pool_idle_timeout(Duration::from_secs(60));
    Ok(client.build()?)
}
