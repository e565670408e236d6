//! Builds rustls configurations from live credentials.
//!
//! The mesh uses only TLS 1.3 and never resumes sessions. A resumed session skips certificate verification, so it would outlive a revoked
//! or replaced certificate. Mesh connections are long-lived, so full handshakes are rare.

use std::sync::{Arc, OnceLock};

use rustls::client::Resumption;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::kx_group::{SECP256R1, SECP384R1, X25519};
use rustls::server::NoServerSessionStorage;
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, Error, ServerConfig, SupportedProtocolVersion};
use rustls_pki_types::PrivateKeyDer;
use rustls_pki_types::pem::PemObject;

use crate::certificate::CertificateError;
use crate::fingerprint::Fingerprint;
use crate::forms::read_certificates;
use crate::handle::{CredentialsHandle, LiveCertificate, LiveVerifier, NameCheck};
use crate::pin::{DiscoveryVerifier, OwnNodeVerifier, PinnedVerifier};
use crate::store::Store;
use crate::trust::TrustStore;

const MESH_VERSIONS: &[&SupportedProtocolVersion] = &[&TLS13];
pub(crate) const HTTPS_VERSIONS: &[&SupportedProtocolVersion] = &[&TLS13, &TLS12];
/// The ALPN protocol distinguishes the mesh from HTTPS in the first flight, so that a browser on the mesh port fails immediately.
const MESH_PROTOCOL: &[u8] = b"flotilla-mesh";

/// The only crypto provider. It is passed to each configuration and never installed process-wide.
pub fn crypto_provider() -> Arc<CryptoProvider> {
    static PROVIDER: OnceLock<Arc<CryptoProvider>> = OnceLock::new();
    let build = || {
        #[expect(deprecated, reason = "rustls deprecates it for lacking the exchange that the next line adds")]
        let mut provider = rustls::crypto::ring::default_provider();
        provider.kx_groups = vec![&flotilla_key_exchange::HybridGroup, X25519, SECP256R1, SECP384R1];
        Arc::new(provider)
    };
    PROVIDER.get_or_init(build).clone()
}

/// For other people's servers. The post-quantum exchange comes last, so that its share is sent only to a server that asks for it: some
/// firewalls drop a first message that needs two packets.
pub(crate) fn outbound_provider() -> Arc<CryptoProvider> {
    let mut provider = CryptoProvider::clone(&crypto_provider());
    provider.kx_groups.rotate_left(1);
    Arc::new(provider)
}

/// The server side of the mesh: TLS 1.3 with a required client certificate.
pub fn mesh_server_config(handle: &CredentialsHandle) -> Result<ServerConfig, Error> {
    let verifier = LiveVerifier { handle: handle.clone(), names: NameCheck::NodeId };
    let mut config = ServerConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(MESH_VERSIONS)?
        .with_client_cert_verifier(Arc::new(verifier))
        .with_cert_resolver(Arc::new(LiveCertificate(handle.clone())));
    config.alpn_protocols = vec![MESH_PROTOCOL.to_vec()];
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

/// The client side of the mesh: TLS 1.3 with the local certificate. The host name is not checked, because the mesh checks node ids.
pub fn mesh_client_config(handle: &CredentialsHandle) -> Result<ClientConfig, Error> {
    let verifier = LiveVerifier { handle: handle.clone(), names: NameCheck::NodeId };
    let mut config = ClientConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(MESH_VERSIONS)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_cert_resolver(Arc::new(LiveCertificate(handle.clone())));
    config.alpn_protocols = vec![MESH_PROTOCOL.to_vec()];
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    Ok(config)
}

/// The server side of HTTPS for partners: TLS 1.2 and 1.3, without client certificates. The caller sets ALPN.
pub fn https_server_config(handle: &CredentialsHandle) -> Result<ServerConfig, Error> {
    Ok(ServerConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(HTTPS_VERSIONS)?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(LiveCertificate(handle.clone()))))
}

/// An HTTPS client that trusts the cluster's CAs and checks the host name. For tests of the servers.
pub fn https_client_config(handle: &CredentialsHandle) -> Result<ClientConfig, Error> {
    let verifier = LiveVerifier { handle: handle.clone(), names: NameCheck::HostName };
    client_config_with(Arc::new(verifier))
}

/// The client for the command line on a node's own host. It trusts the node's key as recorded in the node's folder, and also servers with a
/// matching name and a certificate from one of these CAs.
pub fn own_node_client_config(store: &Store, trust: &TrustStore) -> Result<ClientConfig, Error> {
    client_config_with(Arc::new(OwnNodeVerifier::new(store, trust)))
}

/// The client for `join`. It trusts a server only if its own certificate, or the CA at the end of its chain, has this fingerprint.
pub fn pinned_client_config(authority: Fingerprint) -> Result<ClientConfig, Error> {
    client_config_with(Arc::new(PinnedVerifier(authority)))
}

/// The client with which an empty node asks its peers which CA to pin. It does **not** authenticate the server, so it may carry only
/// messages that are sealed with the join secret.
pub fn discovery_client_config() -> Result<ClientConfig, Error> {
    client_config_with(Arc::new(DiscoveryVerifier))
}

fn client_config_with(verifier: Arc<dyn ServerCertVerifier>) -> Result<ClientConfig, Error> {
    let mut config = ClientConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(HTTPS_VERSIONS)?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth();
    config.resumption = Resumption::disabled();
    Ok(config)
}

/// A client without a certificate that trusts servers with a matching name and a certificate from one of these CAs.
pub fn trusting_client_config(trust: &TrustStore) -> Result<ClientConfig, rustls::Error> {
    let builder = ClientConfig::builder_with_provider(crypto_provider()).with_safe_default_protocol_versions()?;
    Ok(builder.with_root_certificates(trust.roots()).with_no_client_auth())
}

/// Like [`trusting_client_config`], with the operating system's CAs.
pub fn system_client_config() -> Result<ClientConfig, rustls::Error> {
    let builder = ClientConfig::builder_with_provider(crypto_provider()).with_safe_default_protocol_versions()?;
    Ok(builder.with_root_certificates(system_authorities()).with_no_client_auth())
}

/// Reads the CAs of the operating system.
pub fn system_authorities() -> rustls::RootCertStore {
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots
}

/// Like [`trusting_client_config`], but presents this certificate on request.
pub fn shown_client_config(trust: &TrustStore, chain_pem: &[u8], key_pem: &[u8]) -> Result<ClientConfig, ShownError> {
    let key = PrivateKeyDer::from_pem_slice(key_pem).map_err(|_| ShownError::Key)?;
    let builder = ClientConfig::builder_with_provider(crypto_provider()).with_safe_default_protocol_versions()?;
    let builder = builder.with_root_certificates(trust.roots());
    Ok(builder.with_client_auth_cert(read_certificates(chain_pem)?, key)?)
}

/// Why a client certificate cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ShownError {
    #[error("the certificate cannot be used: {0}")]
    Certificate(#[from] CertificateError),
    #[error("the file contains no unencrypted private key in PEM format")]
    Key,
    #[error("certificate and key cannot be used: {0}")]
    Tls(#[from] rustls::Error),
}

/// The name of a connection's key exchange. A resumed session of TLS 1.2 has none.
pub fn key_exchange(connection: &rustls::CommonState) -> Option<String> {
    connection.negotiated_key_exchange_group().map(|group| format!("{:?}", group.name()))
}

/// The version, the cipher suite and the key exchange of a connection, such as `TLSv1.3 TLS13_AES_256_GCM_SHA384 X25519`.
pub fn tls_algorithms(connection: &rustls::CommonState) -> String {
    let version = connection.protocol_version().and_then(|version| version.as_str()).unwrap_or_default();
    let suite = connection.negotiated_cipher_suite().and_then(|suite| suite.suite().as_str()).unwrap_or_default();
    let exchange = key_exchange(connection).map(|name| format!(" {name}")).unwrap_or_default();
    format!("{} {suite}{exchange}", version.replace('_', "."))
}
