//! Errors. The library's own messages about keys and received data are dropped, because they can quote secret bytes and would tell a sender
//! where decryption failed.

use std::panic::{AssertUnwindSafe, catch_unwind};

/// Keys are named by their fingerprints.
#[derive(Debug, thiserror::Error)]
pub enum PgpError {
    #[error("this is not a readable OpenPGP key of at most 1 MiB; export the key again with gpg")]
    NotAKey,
    #[error("the file contains several keys; export and import one key at a time")]
    SeveralKeys,
    #[error("this is a private key; export the public key with `gpg --armor --export`")]
    NotPublic,
    #[error("this is not a private key; export it with `gpg --armor --export-secret-keys`")]
    NotPrivate,
    #[error("the key is damaged or its algorithm is not supported; use an RSA, Curve25519 or NIST key")]
    NoSelfSignature,
    #[error("the key is protected; provide its passphrase")]
    PassphraseRequired,
    #[error("the passphrase does not unlock the key")]
    WrongPassphrase,
    #[error("key {0} has expired; import a renewed key")]
    Expired(String),
    #[error("key {0} is revoked; import its successor")]
    Revoked(String),
    #[error("key {0} encrypts with ElGamal, which is not supported; add an RSA or Curve25519 subkey to it")]
    ElGamal(String),
    #[error("key {0} encrypts with an algorithm that is not supported; add an RSA or Curve25519 subkey to it")]
    UnsupportedAlgorithm(String),
    #[error("key {0} can neither decrypt nor sign; its secret parts may be on a smart card")]
    NoSecret(String),
    #[error("key {fingerprint} may not {purpose}; add a subkey for that, or choose another key")]
    Unfit { fingerprint: String, purpose: &'static str },
    #[error("there is no key to encrypt to; name at least one")]
    NoRecipient,
    #[error("the file is not an OpenPGP message, or its beginning is damaged")]
    NotAMessage,
    #[error("the file contains several messages; ask the sender to send each in a file of its own")]
    SeveralMessages,
    #[error("other data follows the armoured message and would be lost; ask the sender to send the file again")]
    DataOutsideArmor,
    #[error(
        "the message has no integrity protection (MDC); ask the sender to use the defaults of a current GnuPG, or set accepts_unprotected"
    )]
    Unprotected,
    #[error("the message is not encrypted; ask the sender to encrypt it, or only verify it")]
    NotEncrypted,
    #[error("the message is encrypted; decrypt it instead of verifying it")]
    Encrypted,
    #[error("the message is encrypted for {0}, not for one of our keys; give the sender the current public key")]
    OtherRecipient(String),
    #[error("the message is damaged, incomplete or altered; ask the sender to send it again")]
    Damaged,
    #[error("the message {0}, which is not supported; ask the sender to use the defaults of a current GnuPG")]
    Unsupported(&'static str),
    #[error("the contents exceed the limit of {0} bytes")]
    TooLarge(u64),
    #[error("the message is not signed; ask the sender to sign it")]
    NotSigned,
    #[error("the signature file is not an OpenPGP signature")]
    NotASignature,
    #[error("the signature was made by {0}, which is not an accepted key; import the sender's current public key")]
    UnknownSigner(String),
    #[error("the signature does not match the contents; ask the sender to send the file again")]
    BadSignature,
    #[error("cannot write the result: {0}")]
    Output(#[source] std::io::Error),
    #[error("cannot create the OpenPGP data: {0}")]
    Create(String),
    #[error("the OpenPGP library failed on this input, which is probably malformed")]
    Panicked,
}

impl PgpError {
    pub(crate) fn create(cause: impl ToString) -> Self {
        Self::Create(cause.to_string())
    }
}

/// Turns a panic into an error. No library state outlives `work`.
pub(crate) fn guarded<T>(work: impl FnOnce() -> Result<T, PgpError>) -> Result<T, PgpError> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or(Err(PgpError::Panicked))
}
