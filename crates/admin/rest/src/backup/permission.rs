//! The permission to read file contents: the holder's name and an expiry time, sealed under a key derived from the cluster secret.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flotilla_pki::{KeyError, Purpose, SecretSet};

/// One week, which is enough for tens of terabytes over a gigabit link.
pub(crate) const LIFETIME_MS: u64 = 7 * 86_400_000;
/// Provides domain separation from other values that are sealed under the same key.
const CONTEXT: &[u8] = b"flotilla v1 backup permission";

pub(crate) fn permit(secrets: &SecretSet, name: &str, expires_ms: u64) -> Result<String, KeyError> {
    let plain = [&expires_ms.to_be_bytes(), name.as_bytes()].concat();
    let sealed = secrets.current().derive(Purpose::SealedValues).seal(CONTEXT, &plain)?;
    Ok(URL_SAFE_NO_PAD.encode(sealed))
}

/// Whether `text` is an unexpired permission for this administrator.
pub(crate) fn check(secrets: &SecretSet, text: &str, name: &str, now_ms: u64) -> bool {
    let Ok(sealed) = URL_SAFE_NO_PAD.decode(text) else { return false };
    let opened = secrets.keys(Purpose::SealedValues).iter().find_map(|key| key.open(CONTEXT, &sealed).ok());
    let Some(plain) = opened else { return false };
    let Some((expires_ms, owner)) = plain.split_first_chunk() else { return false };
    u64::from_be_bytes(*expires_ms) > now_ms && owner == name.as_bytes()
}

#[cfg(test)]
mod tests {
    use flotilla_pki::ClusterSecret;

    use super::*;

    #[test]
    fn a_permission_is_valid_only_for_its_owner_until_it_expires() {
        let secrets = SecretSet::new(ClusterSecret::generate().unwrap());
        let permission = permit(&secrets, "ada", 1_000).unwrap();
        assert!(check(&secrets, &permission, "ada", 999));
        assert!(!check(&secrets, &permission, "ada", 1_000) && !check(&secrets, &permission, "bob", 1));
        assert!(!check(&secrets, "rubbish", "ada", 1) && !check(&secrets, "", "ada", 1));
        let rotated = SecretSet::new(ClusterSecret::generate().unwrap());
        assert!(!check(&rotated, &permission, "ada", 1));
        assert!(check(&rotated.accepting(secrets.current().clone()), &permission, "ada", 1));
    }
}
