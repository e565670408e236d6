//! The record of a partner's program at its login, so that a change of algorithms or names can be rehearsed.

use serde::{Deserialize, Serialize};

use crate::text::shortened_to;

const TEXT_BYTES_MAX: usize = 160;

/// The part of an SSH connection that an algorithm serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AlgorithmUse {
    KeyExchange,
    HostKey,
    Cipher,
    Mac,
}

impl AlgorithmUse {
    /// In the order of a key exchange's lists.
    pub const ALL: [Self; 4] = [Self::KeyExchange, Self::HostKey, Self::Cipher, Self::Mac];

    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::KeyExchange => "key exchange",
            Self::HostKey => "host key algorithm",
            Self::Cipher => "cipher",
            Self::Mac => "MAC",
        }
    }
}

/// An algorithm that the SFTP server can offer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SshAlgorithm {
    pub name: &'static str,
    pub used_as: AlgorithmUse,
    /// Only the legacy port offers it.
    pub is_weak: bool,
}

macro_rules! algorithms {
    ($($use:ident $name:literal $is_weak:literal,)*) => {
        &[$(SshAlgorithm { name: $name, used_as: AlgorithmUse::$use, is_weak: $is_weak },)*]
    };
}

impl SshAlgorithm {
    /// Persisted by position: add new ones at the end.
    pub const ALL: &[Self] = algorithms! {
        KeyExchange "mlkem768x25519-sha256" false,
        KeyExchange "curve25519-sha256" false,
        KeyExchange "curve25519-sha256@libssh.org" false,
        KeyExchange "ecdh-sha2-nistp256" false,
        KeyExchange "ecdh-sha2-nistp384" false,
        KeyExchange "ecdh-sha2-nistp521" false,
        KeyExchange "diffie-hellman-group14-sha256" true,
        KeyExchange "diffie-hellman-group-exchange-sha256" true,
        HostKey "ssh-ed25519" false,
        HostKey "ecdsa-sha2-nistp256" false,
        HostKey "ecdsa-sha2-nistp384" false,
        HostKey "ecdsa-sha2-nistp521" false,
        HostKey "rsa-sha2-512" false,
        HostKey "rsa-sha2-256" false,
        HostKey "ssh-rsa" true,
        Cipher "aes128-gcm@openssh.com" false,
        Cipher "aes256-gcm@openssh.com" false,
        Cipher "aes256-ctr" false,
        Cipher "aes192-ctr" false,
        Cipher "aes128-ctr" false,
        Cipher "aes256-cbc" true,
        Cipher "aes192-cbc" true,
        Cipher "aes128-cbc" true,
        Mac "hmac-sha2-512-etm@openssh.com" false,
        Mac "hmac-sha2-256-etm@openssh.com" false,
        Mac "hmac-sha2-512" false,
        Mac "hmac-sha2-256" false,
        Mac "hmac-sha1" true,
    };

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|one| one.name == name)
    }

    /// Whether a port offers the algorithm, given the parameters `Sftp.nistCurves` and `Sftp.disabledAlgorithms`.
    pub fn is_served(self, is_legacy_port: bool, with_nist_curves: bool, disabled: &str) -> bool {
        (is_legacy_port || (!self.is_weak && (with_nist_curves || !self.name.contains("nistp"))))
            && !disabled.split(' ').any(|name| name == self.name)
    }

    /// For a host key algorithm, the type of key that it signs with.
    pub fn key_type(self) -> &'static str {
        if self.name.starts_with("rsa-") { "ssh-rsa" } else { self.name }
    }

    /// Whether this is a cipher that needs no MAC.
    pub fn has_own_mac(self) -> bool {
        self.name.contains("-gcm")
    }
}

/// The program with which a partner has logged in. Stored by position.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LoginClient {
    /// The SSH version string, the user agent, or the argument of FTP's `CLNT`.
    pub software: String,
    /// The name that the client sent, if that is not the login's own.
    pub sent_name: Option<String>,
    /// The negotiated algorithms of SSH, or the version and cipher suite of TLS, separated by blanks.
    pub algorithms: String,
    /// The algorithm of the signature, after a login with an SSH key.
    pub signature: Option<String>,
    /// The positions in [`SshAlgorithm::ALL`] of those that the client has offered, in its order of preference.
    pub offered: Vec<u8>,
    pub is_legacy_port: bool,
}

impl LoginClient {
    pub fn note_offer(&mut self, name: &str) {
        let position = SshAlgorithm::ALL.iter().position(|one| one.name == name).and_then(|at| u8::try_from(at).ok());
        let position = position.filter(|position| !self.offered.contains(position));
        self.offered.extend(position);
    }

    pub fn offers(&self) -> impl Iterator<Item = SshAlgorithm> {
        self.offered.iter().filter_map(|position| SshAlgorithm::ALL.get(usize::from(*position)).copied())
    }

    /// The algorithms that this client and a server would agree on, or the use for which they have none in common.
    pub fn negotiate(&self, is_served: impl Fn(SshAlgorithm) -> bool) -> Result<Vec<SshAlgorithm>, AlgorithmUse> {
        let mut agreed: Vec<SshAlgorithm> = Vec::new();
        for used_as in AlgorithmUse::ALL {
            if used_as != AlgorithmUse::Mac || !agreed.iter().any(|one| one.has_own_mac()) {
                agreed.push(self.offers().find(|one| one.used_as == used_as && is_served(*one)).ok_or(used_as)?);
            }
        }
        Ok(agreed)
    }

    /// Truncates the texts to their limit, and replaces characters that would change a terminal.
    pub fn shortened(self) -> Self {
        let clean = |text: String| shortened_to(text.replace(char::is_control, "?"), TEXT_BYTES_MAX);
        Self {
            software: clean(self.software),
            sent_name: self.sent_name.map(|name| shortened_to(name, 2 * TEXT_BYTES_MAX)),
            algorithms: clean(self.algorithms),
            signature: self.signature.map(clean),
            ..self
        }
    }

    pub(super) fn text_bytes(&self) -> usize {
        let optional = [&self.sent_name, &self.signature].into_iter().flatten().map(String::len);
        self.software.len() + self.algorithms.len() + self.offered.len() + optional.sum::<usize>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_of_the_client_decides_and_gcm_needs_no_mac() {
        let mut client = LoginClient::default();
        for name in ["unknown", "curve25519-sha256", "ssh-ed25519", "aes128-cbc", "aes256-gcm@openssh.com", "hmac-sha1"]
        {
            client.note_offer(name);
        }
        let names = |is_served: fn(SshAlgorithm) -> bool| {
            client.negotiate(is_served).map(|agreed| agreed.iter().map(|one| one.name).collect::<Vec<_>>().join(" "))
        };
        assert_eq!(names(|_| true).unwrap(), "curve25519-sha256 ssh-ed25519 aes128-cbc hmac-sha1");
        assert_eq!(names(|one| !one.is_weak).unwrap(), "curve25519-sha256 ssh-ed25519 aes256-gcm@openssh.com");
        assert_eq!(names(|one| !one.is_weak && !one.has_own_mac()), Err(AlgorithmUse::Cipher));
    }
}
