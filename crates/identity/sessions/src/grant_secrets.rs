//! The secret in a grant's link, and its mailed codes. The state stores only the hashes that this module computes.

use flotilla_credentials::{CredentialError, random_bytes};
use flotilla_model::{GrantId, Sha256};
use flotilla_pki::{Purpose, SecretSet};
use ring::digest::{SHA256, digest};

/// The path of the page that a link opens.
pub const GUEST_DOOR: &str = "/guest/";
/// 160 bits, as hexadecimal digits, which no mail program takes for the end of a link.
const SECRET_BYTES: usize = 20;
const CODE_DIGITS: usize = 8;

/// Draws the secret of a link.
pub fn draw_link_secret() -> Result<String, CredentialError> {
    Ok(random_bytes::<SECRET_BYTES>()?.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat())
}

/// Browsers do not send the part after `#`, so neither an access log nor a `Referer` has the secret.
pub fn guest_link(public_url: &str, secret: &str) -> String {
    format!("{public_url}{GUEST_DOOR}#{secret}")
}

/// The hash of a secret, given alone or as a whole link. Line breaks and the punctuation around a copied link are ignored.
pub fn link_secret_hash(text: &str) -> Option<Sha256> {
    let digits = text.rsplit('#').next()?.trim_end_matches(|letter: char| !letter.is_ascii_alphanumeric());
    let digits = digits.split_whitespace().collect::<String>().to_ascii_lowercase();
    if digits.len() != 2 * SECRET_BYTES || !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    digest(&SHA256, digits.as_bytes()).as_ref().try_into().ok().map(Sha256)
}

pub fn draw_mailed_code() -> Result<String, CredentialError> {
    Ok(format!("{:0CODE_DIGITS$}", u64::from_be_bytes(random_bytes()?) % 10_u64.pow(CODE_DIGITS as u32)))
}

/// The hash is keyed, or a reader of the log could try all codes. Spaces in the code are ignored.
pub fn mailed_code_hash(secrets: &SecretSet, grant: GrantId, code: &str) -> Sha256 {
    let key = secrets.current().derive(Purpose::Cookies);
    let code = code.split_whitespace().collect::<String>();
    Sha256(key.mac(&[b"flotilla v1 mailed code".as_slice(), &grant.0.to_be_bytes(), code.as_bytes()]))
}

#[cfg(test)]
mod tests {
    use flotilla_pki::ClusterSecret;

    use super::*;

    #[test]
    fn rule_3_a_secret_has_160_bits_and_stands_behind_the_hash_sign() {
        let [secret, other] = [(); 2].map(|()| draw_link_secret().unwrap());
        let link = guest_link("https://files.example", &secret);
        let hash = link_secret_hash(&secret);
        assert_eq!(link.split_once('#'), Some(("https://files.example/guest/", secret.as_str())));
        assert!(secret.len() == 40 && hash.is_some() && hash != link_secret_hash(&other));
        for copied in [format!("<{link}>.\r\n"), format!("{}\n {}", &link[..40], &link[40..]), link.to_uppercase()] {
            assert_eq!(link_secret_hash(&copied), hash, "{copied}");
        }
        for wrong in ["", "#", &secret[1..], &format!("{secret}0"), &format!("{}g", &secret[1..])] {
            assert_eq!(link_secret_hash(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn the_hash_of_a_code_depends_on_the_cluster_secret_and_the_grant() {
        let [own, other] = [(); 2].map(|()| SecretSet::new(ClusterSecret::generate().unwrap()));
        let code = draw_mailed_code().unwrap();
        let hash = mailed_code_hash(&own, GrantId(1), &code);
        assert_eq!(hash, mailed_code_hash(&own, GrantId(1), &format!(" {} {}", &code[..4], &code[4..8])));
        assert!(
            hash != mailed_code_hash(&other, GrantId(1), &code) && hash != mailed_code_hash(&own, GrantId(2), &code)
        );
    }
}
