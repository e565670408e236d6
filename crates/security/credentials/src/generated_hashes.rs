//! Quick hashes, for passwords that the program has generated.
//!
//! A slow hash protects a password that can be guessed. A generated one has 125 random bits, so guessing is hopeless at any speed, and
//! an import need not spend minutes on thousands of them.

use argon2::{Argon2, Params};

use crate::CredentialError;
use crate::passwords::{hash_with, malformed};
use crate::random::has_generated_form;

const PREFIX: &str = "$argon2id$v=19$m=8,t=1,p=1$";

/// Hashes a result of [`crate::random_password`] with the lowest costs of Argon2id. Never use it for a password that a person has chosen.
pub fn hash_generated_password(password: &str) -> Result<String, CredentialError> {
    if !has_generated_form(password) {
        return Err(CredentialError::HashNotTaken("only a generated password may have a quick hash".to_owned()));
    }
    let costs = Params::new(8, 1, 1, None).map_err(malformed)?;
    hash_with(&Argon2::from(costs), password)
}

pub(crate) fn is_generated_hash(hash: &str) -> bool {
    hash.starts_with(PREFIX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_generated_passwords_get_a_quick_hash() {
        let password = crate::random_password().unwrap();
        let hashes = [(); 2].map(|()| hash_generated_password(&password).unwrap());
        assert!(hashes.iter().all(|hash| is_generated_hash(hash)), "{hashes:?}");
        assert_ne!(hashes[0], hashes[1], "each has its own salt");
        for chosen in ["", "correct horse battery staple!", "hello-hello-hello-hello-hello", &password[6..]] {
            assert!(hash_generated_password(chosen).is_err(), "{chosen}");
        }
    }
}
