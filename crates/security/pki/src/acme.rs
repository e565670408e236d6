//! TLS-ALPN-01 (RFC 8737). To validate a name, a CA requests the protocol `acme-tls/1` and expects a certificate for that name that
//! contains the response to its challenge. Nothing else is exchanged on such a connection.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use rcgen::{CertificateParams, CustomExtension, KeyPair};
use rustls::ServerConfig;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls_pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};

use crate::request::alternative_names;
use crate::tls::crypto_provider;

/// The ALPN protocol of a CA's validation connections. The server closes them after the handshake.
pub const ACME_TLS_PROTOCOL: &[u8] = b"acme-tls/1";

/// Returns the SHA-256 of the key authorization for a name, while a challenge is pending.
type ChallengeLookup = dyn Fn(&str) -> Option<[u8; 32]> + Send + Sync;

/// Lets a server also answer ACME challenges. Call this before prepending the server's own protocols.
pub fn answer_acme_challenges(
    config: &mut ServerConfig,
    find: impl Fn(&str) -> Option<[u8; 32]> + Send + Sync + 'static,
) {
    let usual = Arc::clone(&config.cert_resolver);
    config.cert_resolver = Arc::new(ChallengeResolver { find: Box::new(find), usual });
    config.alpn_protocols.push(ACME_TLS_PROTOCOL.to_vec());
}

struct ChallengeResolver {
    find: Box<ChallengeLookup>,
    usual: Arc<dyn ResolvesServerCert>,
}

impl fmt::Debug for ChallengeResolver {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Answering").field("usual", &self.usual).finish_non_exhaustive()
    }
}

impl ResolvesServerCert for ChallengeResolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        // A client that also offers other protocols is served normally.
        let is_challenge = hello.alpn().is_some_and(|protocols| protocols.eq([ACME_TLS_PROTOCOL]));
        if !is_challenge {
            return self.usual.resolve(hello);
        }
        let name = hello.server_name()?;
        let name = address_of(name).map_or_else(|| name.to_owned(), |address| address.to_string());
        // Generate the certificate each time. It costs less than the rest of the handshake, and challenges are rare.
        certificate(&name, &(self.find)(&name)?).map(Arc::new)
    }
}

fn certificate(name: &str, digest: &[u8; 32]) -> Option<CertifiedKey> {
    let mut parameters = CertificateParams::default();
    parameters.subject_alt_names = alternative_names(&[name.to_owned()]).ok()?;
    parameters.custom_extensions = vec![CustomExtension::new_acme_identifier(digest)];
    let pair = KeyPair::generate().ok()?;
    let certificate = parameters.self_signed(&pair).ok()?;
    let key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(pair.serialize_der()));
    let key = crypto_provider().key_provider.load_private_key(key).ok()?;
    Some(CertifiedKey::new(vec![certificate.der().clone()], key))
}

/// To validate an IP address, a CA sends its reverse-zone name (RFC 8738), because SNI cannot carry an address.
fn address_of(name: &str) -> Option<IpAddr> {
    if let Some(labels) = name.strip_suffix(".in-addr.arpa") {
        let text = labels.rsplit('.').collect::<Vec<_>>().join(".");
        return text.parse::<Ipv4Addr>().ok().map(IpAddr::V4);
    }
    let digits: String = name.strip_suffix(".ip6.arpa")?.rsplit('.').collect();
    let number = u128::from_str_radix(&digits, 16).ok().filter(|_| digits.len() == 32)?;
    Some(IpAddr::V6(Ipv6Addr::from_bits(number)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_from_the_reverse_zone() {
        for address in ["192.0.2.7", "2001:db8::7"] {
            let address: IpAddr = address.parse().unwrap();
            let name = match address {
                IpAddr::V4(v4) => {
                    let [a, b, c, d] = v4.octets();
                    format!("{d}.{c}.{b}.{a}.in-addr.arpa")
                }
                IpAddr::V6(v6) => {
                    let digits: Vec<_> = format!("{:032x}", v6.to_bits()).chars().rev().map(String::from).collect();
                    format!("{}.ip6.arpa", digits.join("."))
                }
            };
            assert_eq!(address_of(&name), Some(address), "{name}");
        }
        for other in ["example.org", "1.2.3.in-addr.arpa", "7.ip6.arpa", "x.2.0.192.in-addr.arpa"] {
            assert_eq!(address_of(other), None);
        }
    }
}
