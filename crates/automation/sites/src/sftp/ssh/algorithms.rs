//! The SSH algorithms offered to a site. Modern ones are always offered, older ones only if the site's settings list them.

use std::borrow::Cow;

use russh::client::{Config, GexParams};
use russh::keys::Algorithm;
use russh::{AlgorithmKind, Preferred, cipher, kex, mac};

use crate::error::{SiteError, printable};
use crate::sftp::reading::CHANNEL_WINDOW_BYTES;

/// RSA signatures with SHA-1, for both host and user keys.
pub(super) const RSA_SHA1: &str = "ssh-rsa";
/// The maximum number of a server's algorithms shown in a message.
const NAMES_SHOWN_MAX: usize = 24;

/// Large groups come last, since one exchange can take seconds.
const EXCHANGES: &[kex::Name] = &[
    kex::MLKEM768X25519_SHA256,
    kex::CURVE25519,
    kex::CURVE25519_PRE_RFC_8731,
    kex::ECDH_SHA2_NISTP256,
    kex::ECDH_SHA2_NISTP384,
    kex::ECDH_SHA2_NISTP521,
    kex::DH_GEX_SHA256,
    kex::DH_G14_SHA256,
    kex::DH_G15_SHA512,
    kex::DH_G16_SHA512,
    kex::DH_G17_SHA512,
    kex::DH_G18_SHA512,
    kex::EXTENSION_SUPPORT_AS_CLIENT,
    kex::EXTENSION_OPENSSH_STRICT_KEX_AS_CLIENT,
];

// Each list begins with its strongest algorithm.
const OLDER_EXCHANGES: &[kex::Name] = &[kex::DH_G14_SHA1, kex::DH_GEX_SHA1, kex::DH_G1_SHA1];
const OLDER_CIPHERS: &[cipher::Name] = &[cipher::AES_256_CBC, cipher::AES_192_CBC, cipher::AES_128_CBC];
const OLDER_MACS: &[mac::Name] = &[mac::HMAC_SHA1_ETM, mac::HMAC_SHA1];

fn older_names() -> impl Iterator<Item = &'static str> {
    let exchanges = OLDER_EXCHANGES.iter().map(AsRef::<str>::as_ref);
    let ciphers = OLDER_CIPHERS.iter().map(AsRef::<str>::as_ref);
    exchanges.chain([RSA_SHA1]).chain(ciphers).chain(OLDER_MACS.iter().map(AsRef::<str>::as_ref))
}

/// Checks the setting `older_algorithms`.
pub(crate) fn check_older_algorithms(allowed: &[String]) -> Result<(), SiteError> {
    match allowed.iter().find(|name| older_names().all(|known| known != name.as_str())) {
        Some(name) => {
            Err(SiteError::Invalid(format!("{name:?} is not one of {}", older_names().collect::<Vec<_>>().join(", "))))
        }
        None => Ok(()),
    }
}

fn extended<T: AsRef<str> + Clone + 'static>(usual: &[T], older: &[T], allowed: &[String]) -> Cow<'static, [T]> {
    let older = older.iter().filter(|name| allowed.iter().any(|allowed| allowed == name.as_ref()));
    Cow::Owned(usual.iter().chain(older).cloned().collect())
}

/// Older algorithms come last, so that a server picks a modern one if it can.
pub(super) fn preferred(allowed: &[String]) -> Preferred {
    let mut preferred = Preferred::default();
    if !allowed.iter().any(|name| name == RSA_SHA1) {
        preferred.key.to_mut().retain(|algorithm| *algorithm != Algorithm::Rsa { hash: None });
    }
    preferred.cipher.to_mut().push(cipher::AES_128_GCM);
    preferred.kex = extended(EXCHANGES, OLDER_EXCHANGES, allowed);
    preferred.cipher = extended(&preferred.cipher, OLDER_CIPHERS, allowed);
    preferred.mac = extended(&preferred.mac, OLDER_MACS, allowed);
    preferred
}

pub(super) fn config(preferred: &Preferred) -> Result<Config, russh::Error> {
    let mut config = Config::default();
    config.preferred = preferred.clone();
    config.window_size = CHANNEL_WINDOW_BYTES;
    // RFC 8270 sets the minimum of 2,048 bits.
    config.gex = GexParams::new(2048, 3072, 8192)?;
    Ok(config)
}

/// Builds an error that lists the server's algorithms and the `older_algorithms` value that would enable the best of them.
pub(super) fn refusal(kind: &AlgorithmKind, offered: &[String], allowed: &[String]) -> SiteError {
    let subject = match kind {
        AlgorithmKind::Kex => "key exchanges",
        AlgorithmKind::Key => "types of host key",
        AlgorithmKind::Cipher => "ciphers",
        AlgorithmKind::Mac => "MACs",
        AlgorithmKind::Compression => "kinds of compression",
    };
    let is_marker = |name: &str| name.starts_with("ext-info-") || name.starts_with("kex-strict-");
    let shown = offered.iter().filter(|name| !is_marker(name)).take(NAMES_SHOWN_MAX);
    let shown: Vec<_> = shown.map(|name| printable(name)).collect();
    let remedy = match older_names().find(|name| offered.iter().any(|offered| offered == name)) {
        Some(name) => {
            let wanted: Vec<_> = allowed.iter().map(String::as_str).chain([name]).collect();
            format!("ask the partner for a current one, or set `older_algorithms={}` for this site", wanted.join(","))
        }
        None => "none is supported, even with `older_algorithms`, so ask the partner for a current one".to_owned(),
    };
    SiteError::Refused(format!("the server offers only these {subject}: {}; {remedy}", shown.join(", ")))
}
