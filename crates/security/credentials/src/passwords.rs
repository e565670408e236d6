//! Argon2id hashing and verification, with limits on memory use, CPU use and the number of waiting callers.

use std::sync::Arc;

use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher, PasswordVerifier};
use argon2::{Algorithm, Argon2, Params};
use thiserror::Error;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use zeroize::Zeroizing;

use crate::cache::VerifiedCache;
use crate::generated_hashes::is_generated_hash;
use crate::other_hashes::OtherHash;
use crate::{Weakness, random_bytes, random_password};

/// Longer passwords are refused, because any client could otherwise make the node hash arbitrarily long input.
pub const PASSWORD_BYTES_MAX: usize = 1024;
/// The shortest password that an account may be given (NIST SP 800-63B).
pub const PASSWORD_CHARACTERS_MIN: usize = 8;
/// The memory limit for imported hashes. It matches what SFTPGo, PHP and Bitwarden use.
const BROUGHT_KIB_MAX: u32 = 64 << 10;
/// The work limit for imported hashes: memory multiplied by passes.
const BROUGHT_KIB_PASSES_MAX: u32 = 4 * BROUGHT_KIB_MAX;

#[derive(Debug, Error, Clone, PartialEq, Eq)]
pub enum CredentialError {
    #[error("too many passwords are being checked")]
    Busy,
    #[error("the password is longer than {PASSWORD_BYTES_MAX} bytes")]
    TooLong,
    #[error("the password is shorter than {0} characters")]
    TooShort(usize),
    #[error(
        "the password must use at least {0} of these character classes: lower-case letters, capitals, digits, other characters"
    )]
    TooUniform(usize),
    #[error(transparent)]
    Weak(Weakness),
    #[error("the password is the current one or was used recently")]
    UsedBefore,
    #[error("the password is known from a data leak")]
    Leaked,
    #[error("this node cannot read the file in Passwords.leakedList as a sorted list of SHA-1 hashes")]
    LeakedListUnreadable,
    #[error("the password hash is not accepted: {0}")]
    HashNotTaken(String),
    #[error("the stored password hash is malformed: {0}")]
    MalformedHash(String),
    #[error("the system's random number generator failed")]
    NoRandomness,
    #[error("the password check did not finish")]
    Interrupted,
}

impl CredentialError {
    /// Whether the same call can succeed a moment later.
    pub fn is_retryable(&self) -> bool {
        matches!(self, Self::Busy | Self::Interrupted)
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// The number of concurrent Argon2id computations. Each takes one processor and 19 MiB.
    pub running_max: usize,
    /// The number of callers that may wait; further calls fail with `Busy`. On one processor, 32 callers wait about a second.
    pub waiting_max: usize,
    /// The number of cached successful checks, at 32 bytes each.
    pub remembered_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Self { running_max: processors.clamp(1, 8), waiting_max: 128, remembered_max: 16_384 }
    }
}

/// A cheap handle, one per process. Clones share the limits and the cache.
#[derive(Clone)]
pub struct Passwords {
    shared: Arc<Shared>,
}

struct Shared {
    cache: VerifiedCache,
    /// One permit per running or waiting caller. Calls fail with `Busy` when none is left.
    admitted: Arc<Semaphore>,
    running: Arc<Semaphore>,
    /// A hash that is verified for names without an account, so that the response takes as long as for a real account.
    decoy: String,
}

/// Checks that a password is acceptable for an account.
pub fn check_password(password: &str) -> Result<(), CredentialError> {
    if password.len() > PASSWORD_BYTES_MAX {
        return Err(CredentialError::TooLong);
    }
    if password.chars().take(PASSWORD_CHARACTERS_MIN).count() < PASSWORD_CHARACTERS_MIN {
        return Err(CredentialError::TooShort(PASSWORD_CHARACTERS_MIN));
    }
    Ok(())
}

/// A company's requirements for new passwords, beyond [`check_password`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PasswordRules {
    /// The minimum length.
    pub characters_min: usize,
    /// The minimum number of character classes, out of lower-case letters, capitals, digits and others.
    pub kinds_min: usize,
}

impl PasswordRules {
    /// Checks a new password against the rules.
    pub fn check(&self, password: &str) -> Result<(), CredentialError> {
        check_password(password)?;
        if password.chars().count() < self.characters_min {
            return Err(CredentialError::TooShort(self.characters_min));
        }
        let is_other =
            |character: char| !character.is_lowercase() && !character.is_uppercase() && !character.is_numeric();
        let kinds: [&dyn Fn(char) -> bool; 4] =
            [&char::is_lowercase, &char::is_uppercase, &char::is_numeric, &is_other];
        if kinds.iter().filter(|is_kind| password.chars().any(is_kind)).count() < self.kinds_min {
            return Err(CredentialError::TooUniform(self.kinds_min));
        }
        Ok(())
    }
}

/// Checks that a hash from another server is acceptable for an account. It must be of a supported kind, and not so costly that each wrong
/// password would keep a node busy.
pub fn check_hash(hash: &str) -> Result<(), CredentialError> {
    if let Some(read) = OtherHash::read(hash) {
        return read.map(drop);
    }
    let refused = |reason: String| Err(CredentialError::HashNotTaken(reason));
    let hash = match PasswordHash::new(hash) {
        Ok(hash) if hash.salt.is_some() && hash.hash.is_some() => hash,
        Ok(_) => return refused("the salt or the hash is missing".to_owned()),
        Err(error) => return refused(error.to_string()),
    };
    if let Err(error) = Algorithm::try_from(hash.algorithm.as_str()) {
        return refused(format!("{}: {error}", hash.algorithm));
    }
    match Params::try_from(&hash) {
        Err(error) => refused(error.to_string()),
        Ok(costs) if costs.m_cost() > BROUGHT_KIB_MAX => {
            refused(format!("it takes {} KiB of memory; the maximum is {BROUGHT_KIB_MAX}", costs.m_cost()))
        }
        Ok(costs) if costs.m_cost().saturating_mul(costs.t_cost()) > BROUGHT_KIB_PASSES_MAX => {
            refused(format!("{} passes over {} KiB are too expensive", costs.t_cost(), costs.m_cost()))
        }
        Ok(_) => Ok(()),
    }
}

impl Passwords {
    /// Costs one Argon2id computation, for the decoy.
    pub fn new(limits: Limits) -> Result<Self, CredentialError> {
        let running_max = limits.running_max.max(1);
        Ok(Self {
            shared: Arc::new(Shared {
                cache: VerifiedCache::new(limits.remembered_max)?,
                admitted: Arc::new(Semaphore::new(running_max + limits.waiting_max)),
                running: Arc::new(Semaphore::new(running_max)),
                decoy: compute_hash(&random_password()?)?,
            }),
        })
    }

    /// Returns the hash to store, in PHC string format (`$argon2id$v=19$…`). The password must pass [`check_password`].
    pub async fn hash(&self, password: &str) -> Result<String, CredentialError> {
        check_password(password)?;
        self.hash_existing(password).await
    }

    /// Like [`Self::hash`], for a password from another server, which may be too short for a new one.
    pub async fn hash_existing(&self, password: &str) -> Result<String, CredentialError> {
        if password.len() > PASSWORD_BYTES_MAX {
            return Err(CredentialError::TooLong);
        }
        let password = Zeroizing::new(password.to_owned());
        let permits = self.admit().await?;
        blocking(permits, move || compute_hash(&password)).await
    }

    /// Whether `password` matches `stored`, the hash of the account `name`. Pass `None` if the account does not exist or may not log in:
    /// the result is then `false`, and takes as long as for an existing account.
    pub async fn verify(&self, name: &str, stored: Option<&str>, password: &str) -> Result<bool, CredentialError> {
        if password.len() > PASSWORD_BYTES_MAX {
            return Ok(false);
        }
        let fingerprint = stored.map(|stored| self.shared.cache.fingerprint(name, stored, password));
        if self.remembers(fingerprint.as_ref()) {
            return Ok(true);
        }
        let permits = self.admit().await?;
        // Another caller may have verified the same password in the meantime, so a burst from one client costs only one computation.
        if self.remembers(fingerprint.as_ref()) {
            return Ok(true);
        }
        let decoy = self.shared.decoy.clone();
        let hash = stored.unwrap_or(&decoy).to_owned();
        let password = Zeroizing::new(password.to_owned());
        let shared = Arc::clone(&self.shared);
        // The result is cached before the permits are released, or the next caller would compute it again.
        let check = move || match (matches_at_usual_cost(&hash, &decoy, &password)?, fingerprint) {
            (true, Some(fingerprint)) => {
                shared.cache.insert(fingerprint);
                Ok(true)
            }
            _ => Ok(false),
        };
        blocking(permits, check).await
    }

    /// Refuses a new password that matches one of the `recent` hashes. Each hash waits for its own turn, so logins are not held up. The
    /// cache is bypassed, because it holds only passwords that have logged in.
    pub async fn check_unused(&self, recent: Vec<String>, password: &str) -> Result<(), CredentialError> {
        check_password(password)?;
        for hash in recent {
            let password = Zeroizing::new(password.to_owned());
            match blocking(self.admit().await?, move || compute_matches(&hash, &password)).await {
                Ok(true) => return Err(CredentialError::UsedBefore),
                // A malformed hash matches no password, and must not prevent its own replacement.
                Ok(false) | Err(CredentialError::MalformedHash(_) | CredentialError::HashNotTaken(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Runs [`crate::check_not_leaked`] on the blocking pool.
    pub async fn check_not_leaked(&self, list: String, password: &str) -> Result<(), CredentialError> {
        if list.is_empty() {
            return Ok(());
        }
        let password = Zeroizing::new(password.to_owned());
        blocking(self.admit().await?, move || crate::check_not_leaked(&list, &password)).await
    }

    fn remembers(&self, fingerprint: Option<&[u8; 32]>) -> bool {
        fingerprint.is_some_and(|fingerprint| self.shared.cache.contains(fingerprint))
    }

    async fn admit(&self) -> Result<[OwnedSemaphorePermit; 2], CredentialError> {
        let admitted = self.shared.admitted.clone().try_acquire_owned().map_err(|_| CredentialError::Busy)?;
        let running = self.shared.running.clone().acquire_owned().await.map_err(|_| CredentialError::Interrupted)?;
        Ok([admitted, running])
    }
}

/// Runs the work on the blocking pool. The work holds the permits, so the limit applies even if the caller gives up.
async fn blocking<T: Send + 'static>(
    permits: [OwnedSemaphorePermit; 2],
    work: impl FnOnce() -> Result<T, CredentialError> + Send + 'static,
) -> Result<T, CredentialError> {
    let task = tokio::task::spawn_blocking(move || {
        let result = work();
        drop(permits);
        result
    });
    task.await.map_err(|_| CredentialError::Interrupted)?
}

fn compute_hash(password: &str) -> Result<String, CredentialError> {
    // The crate's default is Argon2id with 19 MiB, two passes and one lane (OWASP's choice).
    hash_with(&Argon2::default(), password)
}

pub(crate) fn hash_with(argon2: &Argon2<'_>, password: &str) -> Result<String, CredentialError> {
    let salt = random_bytes::<16>()?;
    let hash = argon2.hash_password_with_salt(password.as_bytes(), &salt).map_err(malformed)?;
    Ok(hash.to_string())
}

/// Whether the hash should be replaced with one of ours at the next login.
pub fn is_of_other_kind(hash: &str) -> bool {
    OtherHash::read(hash).is_some()
}

/// A wrong password for a quick hash is also checked against the decoy. Otherwise the quick refusal would show that the account exists.
fn matches_at_usual_cost(stored: &str, decoy: &str, password: &str) -> Result<bool, CredentialError> {
    let matches = compute_matches(stored, password)?;
    if !matches && is_generated_hash(stored) {
        std::hint::black_box(compute_matches(decoy, password)?);
    }
    Ok(matches)
}

fn compute_matches(stored: &str, password: &str) -> Result<bool, CredentialError> {
    if let Some(read) = OtherHash::read(stored) {
        return read?.matches(stored, password);
    }
    let hash = PasswordHash::new(stored).map_err(malformed)?;
    match Argon2::default().verify_password(password.as_bytes(), &hash) {
        Ok(()) => Ok(true),
        Err(argon2::password_hash::Error::PasswordInvalid) => Ok(false),
        Err(error) => Err(malformed(error)),
    }
}

pub(crate) fn malformed(error: impl std::error::Error) -> CredentialError {
    CredentialError::MalformedHash(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passwords(running_max: usize, waiting_max: usize) -> Passwords {
        Passwords::new(Limits { running_max, waiting_max, remembered_max: 16 }).unwrap()
    }

    #[tokio::test]
    async fn a_hash_accepts_only_the_correct_password() {
        let passwords = passwords(2, 8);
        let hash = passwords.hash("correct horse").await.unwrap();
        assert!(hash.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"), "{hash}");
        assert_eq!(passwords.verify("ann", Some(&hash), "correct horse").await, Ok(true));
        assert_eq!(passwords.verify("ann", Some(&hash), "correct horse").await, Ok(true), "from the cache");
        assert_eq!(passwords.verify("ann", Some(&hash), "wrong horse").await, Ok(false));
        assert_eq!(passwords.verify("nobody", None, "correct horse").await, Ok(false));
    }

    #[tokio::test]
    async fn a_new_hash_invalidates_the_cached_old_password() {
        let passwords = passwords(2, 8);
        let old = passwords.hash("old password").await.unwrap();
        assert_eq!(passwords.verify("ann", Some(&old), "old password").await, Ok(true));
        let new = passwords.hash("new password").await.unwrap();
        assert_eq!(passwords.verify("ann", Some(&new), "old password").await, Ok(false));
    }

    #[tokio::test]
    async fn requests_beyond_the_limit_are_rejected_as_busy() {
        let passwords = passwords(1, 0);
        let _permits = passwords.admit().await.unwrap();
        assert_eq!(passwords.verify("ann", None, "any password").await, Err(CredentialError::Busy));
        assert_eq!(passwords.hash("any password").await, Err(CredentialError::Busy));
    }

    #[tokio::test]
    async fn cached_passwords_verify_while_all_slots_are_taken() {
        let passwords = passwords(1, 0);
        let hash = passwords.hash("correct horse").await.unwrap();
        assert_eq!(passwords.verify("ann", Some(&hash), "correct horse").await, Ok(true));
        let _permits = passwords.admit().await.unwrap();
        assert_eq!(passwords.verify("ann", Some(&hash), "correct horse").await, Ok(true));
    }

    #[tokio::test]
    async fn a_password_is_cached_before_the_next_caller_gets_its_turn() {
        let passwords = passwords(1, 1);
        let hash = passwords.hash("correct horse").await.unwrap();
        let mut first = std::pin::pin!(passwords.verify("ann", Some(&hash), "correct horse"));
        // The first caller starts its computation, and is not polled again.
        tokio::select! {
            biased;
            _ = &mut first => {}
            () = std::future::ready(()) => {}
        }
        let _turn = passwords.admit().await.unwrap();
        assert!(passwords.remembers(Some(&passwords.shared.cache.fingerprint("ann", &hash, "correct horse"))));
    }

    #[tokio::test]
    async fn a_hash_from_another_server_accepts_the_correct_password() {
        // From the reference implementation: echo -n password | argon2 somesalt -t 2 -m 16 -p 4 -l 24
        let brought = "$argon2i$v=19$m=65536,t=2,p=4$c29tZXNhbHQ$RdescudvJCsgt3ub+b+dWRWJTmaaJObG";
        check_hash(brought).unwrap();
        let passwords = passwords(1, 1);
        assert_eq!(passwords.verify("ann", Some(brought), "password").await, Ok(true));
        assert_eq!(passwords.verify("ann", Some(brought), "another").await, Ok(false));
        check_hash(&passwords.hash("correct horse").await.unwrap()).unwrap();
    }

    #[test]
    fn only_a_wrong_password_for_a_quick_hash_is_checked_against_the_decoy() {
        let password = random_password().unwrap();
        let quick = crate::hash_generated_password(&password).unwrap();
        let usual = compute_hash(&password).unwrap();
        check_hash(&quick).unwrap();
        assert_eq!(matches_at_usual_cost(&quick, &usual, "wrong horse"), Ok(false));
        assert_eq!(matches_at_usual_cost(&quick, &compute_hash("wrong horse").unwrap(), "wrong horse"), Ok(false));
        // A malformed decoy shows whether the decoy is used.
        assert!(matches_at_usual_cost(&quick, "malformed", "wrong horse").is_err());
        assert_eq!(matches_at_usual_cost(&quick, "malformed", &password), Ok(true));
        assert_eq!(matches_at_usual_cost(&usual, "malformed", "wrong horse"), Ok(false));
    }

    #[test]
    fn unusable_hashes_are_refused() {
        let rest = "$c29tZXNhbHQ$RdescudvJCsgt3ub+b+dWRWJTmaaJObG";
        for (hash, reason) in [
            ("correct horse".to_owned(), ""),
            (format!("$2y$10${rest}"), ""),
            ("$1$saltsalt$abc".to_owned(), ""),
            ("$argon2id$v=19$m=65536,t=2,p=4".to_owned(), "missing"),
            (format!("$argon2id$v=19$m=65537,t=1,p=1{rest}"), "65537 KiB"),
            (format!("$argon2id$v=19$m=65536,t=5,p=1{rest}"), "5 passes"),
            (format!("$argon2id$v=19$m=8,t=4294967295,p=1{rest}"), "passes"),
            (format!("$argon2id$v=19$m=1,t=1,p=1{rest}"), ""),
        ] {
            let error = check_hash(&hash).unwrap_err().to_string();
            assert!(error.contains("is not accepted") && error.contains(reason), "{hash}: {error}");
        }
    }

    #[test]
    fn rules_can_require_longer_and_more_varied_passwords() {
        let check =
            |characters_min, kinds_min, password: &str| PasswordRules { characters_min, kinds_min }.check(password);
        assert_eq!(check(8, 1, "aaaaaaaa"), Ok(()));
        assert_eq!(check(1, 1, "short"), Err(CredentialError::TooShort(8)), "what holds always");
        assert_eq!(check(12, 1, "elf Zeichen"), Err(CredentialError::TooShort(12)));
        assert_eq!(check(12, 3, "zwölf Zeiche"), Ok(()), "characters, not bytes");
        assert_eq!(check(8, 4, "zwölf Zeichen"), Err(CredentialError::TooUniform(4)));
        assert_eq!(check(8, 2, "onlyletters"), Err(CredentialError::TooUniform(2)));
        assert_eq!(check(8, 2, "letters4"), Ok(()));
    }

    #[tokio::test]
    async fn malformed_hashes_and_invalid_passwords_give_different_errors() {
        let passwords = passwords(1, 1);
        let result = passwords.verify("ann", Some("not a hash"), "any password").await;
        assert!(matches!(result, Err(CredentialError::MalformedHash(_))), "{result:?}");
        assert_eq!(passwords.hash("short").await, Err(CredentialError::TooShort(8)));
        let long = "x".repeat(PASSWORD_BYTES_MAX + 1);
        assert_eq!(passwords.hash(&long).await, Err(CredentialError::TooLong));
        assert_eq!(passwords.verify("ann", None, &long).await, Ok(false));
    }
}
