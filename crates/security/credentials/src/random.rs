//! Random bytes, and random passwords that are easy to copy by hand: groups of five, without look-alike characters.

use ring::digest::{SHA256, digest};
use ring::rand::{SecureRandom, SystemRandom};

use crate::{CredentialError, PasswordRules};

/// Exactly 32 characters, so that five random bits select one without bias. The letters i, l, o and u are omitted.
const ALPHABET: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz";
const PASSWORD_GROUPS: usize = 5;
/// 100 bits, so that even an unsalted hash resists an attacker who can read the log.
const RECOVERY_CODE_GROUPS: usize = 4;
const RECOVERY_CODES: usize = 10;
const GROUP_LENGTH: usize = 5;
/// The maximum values of the parameters `Passwords.minLength` and `Passwords.minKinds`.
const STRICTEST: PasswordRules = PasswordRules { characters_min: 24, kinds_min: 3 };

/// Cryptographically secure bytes from the system's generator.
pub fn random_bytes<const LENGTH: usize>() -> Result<[u8; LENGTH], CredentialError> {
    let mut bytes = [0; LENGTH];
    SystemRandom::new().fill(&mut bytes).map_err(|_| CredentialError::NoRandomness)?;
    Ok(bytes)
}

/// A random password of 125 bits, such as `7k2mq-0h4ya-…` (five groups of five characters). It passes the strictest [`PasswordRules`] that
/// a company can set. About one candidate in ten thousand has no digit and is regenerated.
pub fn random_password() -> Result<String, CredentialError> {
    loop {
        let password = random_groups::<{ PASSWORD_GROUPS * GROUP_LENGTH }>()?;
        if STRICTEST.check(&password).is_ok() {
            return Ok(password);
        }
    }
}

/// Whether [`random_password`] could have returned this text.
pub(crate) fn has_generated_form(password: &str) -> bool {
    let is_group = |group: &str| group.len() == GROUP_LENGTH && group.bytes().all(|byte| ALPHABET.contains(&byte));
    password.split('-').count() == PASSWORD_GROUPS && password.split('-').all(is_group)
}

/// Ten codes of 100 bits, such as `7k2mq-0h4ya-…` (four groups of five characters), for when a second factor is lost.
pub fn random_recovery_codes() -> Result<Vec<String>, CredentialError> {
    (0..RECOVERY_CODES).map(|_| random_groups::<{ RECOVERY_CODE_GROUPS * GROUP_LENGTH }>()).collect()
}

/// Hashes a recovery code, ignoring case and separators.
pub fn recovery_code_hash(code: &str) -> [u8; 32] {
    let plain: String = code.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect();
    let mut hash = [0; 32];
    hash.copy_from_slice(digest(&SHA256, plain.as_bytes()).as_ref());
    hash
}

fn random_groups<const LENGTH: usize>() -> Result<String, CredentialError> {
    let bytes = random_bytes::<LENGTH>()?;
    let groups: Vec<String> = bytes
        .chunks(GROUP_LENGTH)
        .map(|group| group.iter().map(|byte| char::from(ALPHABET[usize::from(byte & 31)])).collect())
        .collect();
    Ok(groups.join("-"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_passwords_differ_and_pass_the_policy() {
        let first = random_password().unwrap();
        let second = random_password().unwrap();
        assert_ne!(first, second);
        assert_eq!(first.len(), PASSWORD_GROUPS * GROUP_LENGTH + PASSWORD_GROUPS - 1);
        assert_eq!(random_recovery_codes().unwrap()[0].len(), 23);
        assert_eq!(STRICTEST.check(&first), Ok(()));
    }
}
