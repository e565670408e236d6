//! The algorithms that the server offers, in order of preference. The client's order takes precedence.
//!
//! No modular Diffie-Hellman: its large groups cost seconds of CPU time before login. No ChaCha20: clients that prefer it would use it, at
//! two to three times the cost of AES-GCM. No SHA-1, CBC or compression. ECDSA is kept because clients from 2016 support no newer host key
//! type.
//!
//! Only the [legacy port](crate::legacy) adds weak algorithms.

use std::borrow::Cow;
use std::time::Duration;

use flotilla_model::{AlgorithmUse, LoginClient, SshAlgorithm};
use russh::keys::{Algorithm, EcdsaCurve, HashAlg, PrivateKey};
use russh::server::Config;
use russh::{MethodKind, MethodSet, Preferred, SshId, cipher, compression, kex, mac};

/// The maximum packet size. Clients split their writes at this size, but some exceed it by a few bytes. It therefore stays below 256 KiB,
/// the size at which the library ends the session.
pub(crate) const PACKET_BYTES_MAX: u32 = 255 << 10;
/// The number of messages queued for a channel before the server stops reading the connection. Consecutive data messages count as one,
/// since the window bounds them.
const WAITING_MESSAGES_MAX: usize = 64;
/// A client with a full key ring tries one key after the other.
const ATTEMPTS_MAX: usize = 20;

const KEY_EXCHANGES: &[kex::Name] = &[
    kex::MLKEM768X25519_SHA256,
    kex::CURVE25519,
    kex::CURVE25519_PRE_RFC_8731,
    kex::ECDH_SHA2_NISTP256,
    kex::ECDH_SHA2_NISTP384,
    kex::ECDH_SHA2_NISTP521,
    kex::EXTENSION_SUPPORT_AS_SERVER,
    kex::EXTENSION_OPENSSH_STRICT_KEX_AS_SERVER,
];

const KEYS: &[Algorithm] = &[
    Algorithm::Ed25519,
    Algorithm::Ecdsa { curve: EcdsaCurve::NistP256 },
    Algorithm::Ecdsa { curve: EcdsaCurve::NistP384 },
    Algorithm::Ecdsa { curve: EcdsaCurve::NistP521 },
    Algorithm::Rsa { hash: Some(HashAlg::Sha512) },
    Algorithm::Rsa { hash: Some(HashAlg::Sha256) },
];

const CIPHERS: &[cipher::Name] =
    &[cipher::AES_128_GCM, cipher::AES_256_GCM, cipher::AES_256_CTR, cipher::AES_192_CTR, cipher::AES_128_CTR];

const CHECKSUMS: &[mac::Name] = &[mac::HMAC_SHA512_ETM, mac::HMAC_SHA256_ETM, mac::HMAC_SHA512, mac::HMAC_SHA256];

/// The authentication methods advertised to clients.
pub(crate) fn methods() -> MethodSet {
    MethodSet::from([MethodKind::PublicKey, MethodKind::Password, MethodKind::KeyboardInteractive].as_slice())
}

fn is_on_nist_curve(algorithm: &Algorithm) -> bool {
    matches!(algorithm, Algorithm::Ecdsa { .. })
}

/// The configuration for connections that use these host keys.
pub(crate) fn config(mut keys: Vec<PrivateKey>, with_nist_curves: bool, idle_timeout: Duration) -> Config {
    let mut exchanges = KEY_EXCHANGES.to_vec();
    let is_only_nist = keys.iter().all(|key| is_on_nist_curve(&key.algorithm()));
    if !with_nist_curves {
        let nist = [kex::ECDH_SHA2_NISTP256, kex::ECDH_SHA2_NISTP384, kex::ECDH_SHA2_NISTP521];
        exchanges.retain(|exchange| !nist.contains(exchange));
        // Nobody could log in to a server that has no host key.
        keys.retain(|key| is_only_nist || !is_on_nist_curve(&key.algorithm()));
    }
    let mut config = Config::default();
    // Clients identify servers by this name, and special-case some of them.
    config.server_id = SshId::Standard(Cow::Borrowed(concat!("SSH-2.0-Flotilla_", env!("CARGO_PKG_VERSION"))));
    config.methods = methods();
    // Failed logins are rate-limited across all protocols, and take the same time whatever the cause.
    config.auth_rejection_time = Duration::ZERO;
    config.auth_rejection_time_initial = None;
    config.keys = keys;
    config.window_size = crate::window::WIDE_BYTES;
    config.maximum_packet_size = PACKET_BYTES_MAX;
    config.channel_buffer_size = WAITING_MESSAGES_MAX;
    config.event_buffer_size = 16;
    config.preferred = Preferred {
        kex: Cow::Owned(exchanges),
        key: Cow::Borrowed(KEYS),
        host_key_certificates: Cow::Borrowed(&[]),
        cipher: Cow::Borrowed(CIPHERS),
        mac: Cow::Borrowed(CHECKSUMS),
        compression: Cow::Borrowed(&[compression::NONE]),
    };
    config.max_auth_attempts = ATTEMPTS_MAX;
    config.inactivity_timeout = Some(idle_timeout);
    config.nodelay = true;
    config
}

/// Removes the algorithms of `Sftp.disabledAlgorithms`.
pub(crate) fn disable(preferred: &mut Preferred, names: &str) {
    let is_enabled = |name: &str| !names.split(' ').any(|disabled| disabled == name);
    preferred.kex.to_mut().retain(|one| is_enabled(one.as_ref()));
    preferred.key.to_mut().retain(|one| is_enabled(one.as_str()));
    preferred.cipher.to_mut().retain(|one| is_enabled(one.as_ref()));
    preferred.mac.to_mut().retain(|one| is_enabled(one.as_ref()));
}

fn is_offered(preferred: &Preferred, algorithm: SshAlgorithm) -> bool {
    match algorithm.used_as {
        AlgorithmUse::KeyExchange => preferred.kex.iter().any(|one| one.as_ref() == algorithm.name),
        AlgorithmUse::HostKey => preferred.key.iter().any(|one| one.as_str() == algorithm.name),
        AlgorithmUse::Cipher => preferred.cipher.iter().any(|one| one.as_ref() == algorithm.name),
        AlgorithmUse::Mac => preferred.mac.iter().any(|one| one.as_ref() == algorithm.name),
    }
}

/// The algorithms of a connection with this client, separated by blanks.
pub(crate) fn negotiated(config: &Config, client: &LoginClient) -> String {
    let has_key = |algorithm: SshAlgorithm| {
        let is_of = |key: &PrivateKey| {
            let kind = key.algorithm();
            (if kind.clone().is_rsa() { "ssh-rsa" } else { kind.as_str() }) == algorithm.key_type()
        };
        algorithm.used_as != AlgorithmUse::HostKey || config.keys.iter().any(is_of)
    };
    let agreed = client.negotiate(|algorithm| is_offered(&config.preferred, algorithm) && has_key(algorithm));
    agreed.unwrap_or_default().iter().map(|one| one.name).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A rehearsal judges by the model's table, and the parameter accepts the names of the catalogue's.
    #[test]
    fn the_model_and_the_catalogue_know_the_algorithms_that_each_port_offers() {
        let disabled = "aes128-ctr hmac-sha1";
        for (is_legacy_port, with_nist_curves) in [(false, true), (false, false), (true, true)] {
            let mut preferred = config(Vec::new(), with_nist_curves, Duration::ZERO).preferred;
            if is_legacy_port {
                crate::legacy::add_weak_algorithms(&mut preferred);
                let extensions = 2;
                let count = preferred.kex.len() + preferred.key.len() + preferred.cipher.len() + preferred.mac.len();
                assert_eq!(count - extensions, SshAlgorithm::ALL.len());
            }
            disable(&mut preferred, disabled);
            // Without the NIST curves, the server leaves out the host keys instead of their algorithms.
            for one in SshAlgorithm::ALL.iter().filter(|one| with_nist_curves || !one.name.starts_with("ecdsa")) {
                let is_served = one.is_served(is_legacy_port, with_nist_curves, disabled);
                assert_eq!(is_offered(&preferred, *one), is_served, "{}", one.name);
            }
        }
        for (used_as, (strong, weak)) in AlgorithmUse::ALL.into_iter().zip(flotilla_config::parameters::SSH_ALGORITHMS)
        {
            let names = |is_weak| {
                let found = SshAlgorithm::ALL.iter().filter(|one| (one.used_as, one.is_weak) == (used_as, is_weak));
                found.map(|one| one.name).collect::<Vec<_>>().join(" ")
            };
            assert_eq!([names(false), names(true)], [strong, weak]);
        }
    }
}
