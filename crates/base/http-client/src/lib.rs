//! The builder of every HTTP client, so that all share their defaults and one rule for proxies. `docs/reference/proxies.md` states the rule.
//!
//! AS2 must see interim responses, which reqwest hides. Its client therefore opens its own connections, by the rule for sites.

pub mod oauth;
mod proxy_variables;

use std::time::Duration;

use hyper_util::client::proxy::matcher::Matcher;
use reqwest::header::CONNECTION;
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder, RequestBuilder, StatusCode, Url};
use rustls::ClientConfig;
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::kx_group::{SECP256R1, SECP384R1, X25519};

pub use proxy_variables::{ProxyVariableError, check_proxy_variables, ignored_proxy_exceptions};

/// The default limit for name resolution, the connection, a proxy's response and the TLS handshake together.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// The algorithms of ring. `flotilla_pki::crypto_provider` adds the post-quantum key exchange to them.
#[expect(
    deprecated,
    reason = "rustls deprecates it for lacking that exchange, and ring is this project's one provider"
)]
pub fn ring_provider() -> CryptoProvider {
    // Nearly all servers accept a first share of X25519, and so need no second hello.
    CryptoProvider { kx_groups: vec![X25519, SECP256R1, SECP384R1], ..rustls::crypto::ring::default_provider() }
}

/// The kind of server that a client talks to. The kind decides whether the proxy variables of the environment apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HttpPeer {
    /// A webhook's receiver, a collector of traces, an OpenID or OAuth provider, an ACME CA, or Vault.
    Service,
    /// Vault's agent on the node's own host. Requests may hold keys in plain text, so they must not leave the host.
    LocalVault,
    /// A site. The caller adds the proxy or the Edges of the site's own settings.
    Site,
    /// A reader of the tracking feed. The other kinds of readers, syslog and PostgreSQL, cannot use a proxy.
    FeedReader,
    /// A node of the cluster.
    Node,
}

impl HttpPeer {
    fn follows_proxy_variables(self) -> bool {
        match self {
            Self::Service => !excepts_all_hosts(),
            Self::LocalVault | Self::Site | Self::FeedReader | Self::Node => false,
        }
    }

    /// The host and port of the proxy that the environment selects for this URL.
    pub fn proxy_for(self, url: &str) -> Option<(String, u16)> {
        let matcher = self.follows_proxy_variables().then(Matcher::from_system)?;
        let proxy = matcher.intercept(&url.parse().ok()?)?;
        let uri = proxy.uri();
        let port = uri.port_u16().unwrap_or(if uri.scheme_str() == Some("https") { 443 } else { 80 });
        Some((uri.host()?.trim_matches(['[', ']']).to_owned(), port))
    }

    /// Begins a `POST` on a client that reaches many servers, some of them [without a tunnel](is_without_tunnel).
    pub fn post(self, client: &Client, url: &str) -> RequestBuilder {
        let is_last_request = is_without_tunnel(url) && self.proxy_for(url).is_some();
        if is_last_request { client.post(url).header(CONNECTION, "close") } else { client.post(url) }
    }
}

/// Whether a proxy handles the requests to this URL itself. Such a connection must not be used twice: tinyproxy closes it after one response
/// without announcing that, and a request that is sent at that moment has an unknown outcome.
pub fn is_without_tunnel(url: &str) -> bool {
    Url::parse(url).is_ok_and(|url| url.scheme() == "http")
}

/// Whether a status below 500 leaves it open if the receiver of a delivery has acted on it.
///
/// A server may redirect after it has taken a file, and reports a conflict for one that it already has. Proxies return 408 or 499 when they
/// give up on a receiver that is still working.
pub fn is_inconclusive(status: StatusCode) -> bool {
    matches!(status.as_u16(), 302 | 303 | 408 | 409 | 499)
}

/// Whether `NO_PROXY` has the entry `*`. The library applies that entry to names, but not to addresses.
fn excepts_all_hosts() -> bool {
    let exceptions = std::env::var("NO_PROXY").or_else(|_| std::env::var("no_proxy"));
    exceptions.is_ok_and(|exceptions| exceptions.split(',').any(|entry| entry.trim() == "*"))
}

/// Begins a client that trusts only what `tls` trusts. The caller sets the time limit of its requests.
///
/// Redirects are not followed, because they would pass tokens and files on to a server that no setting names.
pub fn builder(peer: HttpPeer, tls: ClientConfig) -> ClientBuilder {
    #[expect(clippy::disallowed_methods, reason = "all other clients begin here")]
    let builder = ClientBuilder::new();
    let builder = builder.tls_backend_preconfigured(tls).redirect(Policy::none()).connect_timeout(CONNECT_TIMEOUT);
    if peer.follows_proxy_variables() { builder } else { builder.no_proxy() }
}
