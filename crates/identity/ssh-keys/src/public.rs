//! Parses public keys from text.

use russh::keys::{Algorithm, HashAlg, PublicKey};

/// Shorter RSA keys can be broken.
const RSA_BITS_MIN: usize = 2048;
const RFC_4716_BEGIN: &str = "---- BEGIN SSH2 PUBLIC KEY ----";
const RFC_4716_END: &str = "---- END SSH2 PUBLIC KEY ----";

/// Why the input is not a usable public key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PublicKeyError {
    #[error("the text is empty: paste the line from the file that ends with .pub")]
    Empty,
    #[error("this is a private key: keep it secret, and send the file that ends with .pub instead")]
    Private,
    #[error("this is a certificate: add its CA to Sftp.certificateAuthorities instead")]
    Certificate,
    #[error("there is more text after the first line: provide only one key")]
    Several,
    #[error("this is not an SSH public key, which begins with its algorithm, such as ssh-ed25519")]
    Malformed,
    #[error("{0} keys are not accepted: generate one with ssh-keygen -t ed25519")]
    Algorithm(String),
    #[error("an RSA key needs at least {RSA_BITS_MIN} bits, but this one has {0}")]
    ShortRsa(usize),
}

/// A validated public key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublicKeyText {
    /// Algorithm and Base64, without a comment.
    pub public: String,
    pub fingerprint: String,
    /// The text after the key, which often names the owner and the machine.
    pub comment: String,
}

/// Parses an OpenSSH line, or the RFC 4716 format in which PuTTY and Tectia export keys.
pub fn parse_public_key(text: &str) -> Result<PublicKeyText, PublicKeyError> {
    let text = text.trim();
    if text.is_empty() {
        return Err(PublicKeyError::Empty);
    }
    if text.contains("PRIVATE KEY") || text.starts_with("PuTTY-User-Key-File") {
        return Err(PublicKeyError::Private);
    }
    if text.starts_with(RFC_4716_BEGIN) {
        return from_rfc_4716(text);
    }
    // A second key must not be mistaken for the first key's comment.
    if text.split_once('\n').is_some_and(|(first, _)| PublicKey::from_openssh(first.trim()).is_ok()) {
        return Err(PublicKeyError::Several);
    }
    // Mail programs wrap long lines.
    let joined: String = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let (algorithm, rest) = joined.split_once(' ').ok_or(PublicKeyError::Malformed)?;
    if algorithm.contains("-cert-v01@") {
        return Err(PublicKeyError::Certificate);
    }
    let key = PublicKey::from_openssh(&joined).ok().or_else(|| {
        let whole: String = rest.split(' ').collect();
        PublicKey::from_openssh(&format!("{algorithm} {whole}")).ok()
    });
    match key {
        Some(key) => checked(&key),
        None if algorithm == "ssh-dss" => Err(PublicKeyError::Algorithm("ssh-dss".to_owned())),
        None => Err(PublicKeyError::Malformed),
    }
}

fn from_rfc_4716(text: &str) -> Result<PublicKeyText, PublicKeyError> {
    let mut comment = String::new();
    let mut body = String::new();
    let mut is_header = false;
    for line in text.lines().map(str::trim).skip(1).take_while(|line| *line != RFC_4716_END) {
        let continues = line.ends_with('\\');
        if is_header || line.contains(": ") {
            if let Some(value) = line.strip_prefix("Comment: ") {
                comment = value.trim_end_matches('\\').trim_matches('"').to_owned();
            }
            is_header = continues;
        } else {
            body.push_str(line);
        }
    }
    // The name of the algorithm is the first field of the key itself.
    let algorithms = ["ssh-ed25519", "ssh-rsa", "ecdsa-sha2-nistp256", "ecdsa-sha2-nistp384", "ecdsa-sha2-nistp521"];
    let key = algorithms.iter().find_map(|name| PublicKey::from_openssh(&format!("{name} {body}")).ok());
    let mut key = key.ok_or(PublicKeyError::Malformed)?;
    key.set_comment(comment);
    checked(&key)
}

pub(crate) fn checked(key: &PublicKey) -> Result<PublicKeyText, PublicKeyError> {
    match key.algorithm() {
        Algorithm::Ed25519 | Algorithm::Ecdsa { .. } | Algorithm::SkEd25519 | Algorithm::SkEcdsaSha2NistP256 => {}
        Algorithm::Rsa { .. } => {
            let bits = key.key_data().rsa().map_or(0, |rsa| rsa.key_size() as usize);
            if bits < RSA_BITS_MIN {
                return Err(PublicKeyError::ShortRsa(bits));
            }
        }
        other => return Err(PublicKeyError::Algorithm(other.to_string())),
    }
    let mut bare = key.clone();
    bare.set_comment("");
    let public = bare.to_openssh().map_err(|_| PublicKeyError::Malformed)?;
    let comment = String::from_utf8_lossy(key.comment().as_bytes()).into_owned();
    Ok(PublicKeyText {
        public: public.trim().to_owned(),
        fingerprint: key.fingerprint(HashAlg::Sha256).to_string(),
        comment,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";

    #[test]
    fn a_key_is_parsed_regardless_of_how_it_was_pasted() {
        let plain = parse_public_key(KEY).unwrap();
        assert!(plain.fingerprint.starts_with("SHA256:"), "{}", plain.fingerprint);
        assert_eq!((plain.public.as_str(), plain.comment.as_str()), (KEY, ""));
        let body = KEY.split(' ').nth(1).unwrap();
        let (first, second) = body.split_at(40);
        let exported =
            format!("{RFC_4716_BEGIN}\r\nComment: \"ann on north\"\r\n{first}\r\n{second}\r\n{RFC_4716_END}\r\n");
        for (text, comment) in [
            (format!("  {KEY} ann on north \r\n"), "ann on north"),
            (format!("ssh-ed25519\n{first}\n{second}\n"), ""),
            (exported, "ann on north"),
        ] {
            let read = parse_public_key(&text).unwrap();
            assert_eq!((read.public.as_str(), read.comment.as_str()), (KEY, comment), "{text:?}");
        }
    }

    #[test]
    fn invalid_keys_are_refused_with_a_reason() {
        for (text, expected) in [
            ("", PublicKeyError::Empty),
            ("-----BEGIN OPENSSH PRIVATE KEY-----\nb3Bl\n-----END OPENSSH PRIVATE KEY-----", PublicKeyError::Private),
            ("PuTTY-User-Key-File-3: ssh-ed25519", PublicKeyError::Private),
            ("ssh-ed25519-cert-v01@openssh.com AAAA", PublicKeyError::Certificate),
            ("hello", PublicKeyError::Malformed),
            (&format!("{KEY} ann\n{KEY} bob"), PublicKeyError::Several),
            ("ssh-ed25519 AAAA", PublicKeyError::Malformed),
            ("ssh-dss AAAAB3NzaC1kc3MAAAC", PublicKeyError::Algorithm("ssh-dss".to_owned())),
        ] {
            assert_eq!(parse_public_key(text), Err(expected), "{text}");
        }
    }
}
