//! Private keys, which are unlocked once, on import. The caller protects them at rest.

use std::{fmt, sync::Arc};

use pgp::{
    composed::{
        ArmorOptions, EncryptionCaps, KeyType, PublicOrSecret, SecretKeyParamsBuilder, SignedSecretKey,
        SubkeyParamsBuilder,
    },
    crypto::{ecc_curve::ECCCurve, hash::HashAlgorithm, sym::SymmetricKeyAlgorithm},
    packet::{Signature, SignatureConfig, SubpacketData},
    ser::Serialize,
    types::{CompressionAlgorithm, Password, S2kParams, SecretParams, SigningKey, StringToKey, Tag, Timestamp},
};
use rand::rand_core::UnwrapErr;
use rand::rngs::SysRng;
use zeroize::Zeroizing;

use crate::{
    PgpError, PublicKey,
    armor::position,
    error::guarded,
    public_key::read_key,
    validity::{Component, KeyUsage, timestamp},
};

/// An unlocked private key with its subkeys. Clones are cheap.
#[derive(Clone)]
pub struct PrivateKey {
    pub(crate) signed: Arc<SignedSecretKey>,
    public: PublicKey,
}

/// Whether `bytes` look like a private key, armoured or binary, even a damaged one.
pub fn is_private_key(bytes: &[u8]) -> bool {
    // The header of a secret key packet, in the old and the new format.
    matches!(bytes.first(), Some(0x94..=0x97 | 0xc5)) || position(bytes, b"-----BEGIN PGP PRIVATE KEY BLOCK").is_some()
}

impl PrivateKey {
    /// Reads one key, armoured or binary. A passphrase that is not needed is ignored.
    pub fn parse(bytes: &[u8], passphrase: Option<&str>) -> Result<Self, PgpError> {
        guarded(|| {
            let PublicOrSecret::Secret(mut key) = read_key(bytes)? else { return Err(PgpError::NotPrivate) };
            let password = || passphrase.map(Password::from).ok_or(PgpError::PassphraseRequired);
            if is_locked(key.primary_key.secret_params()) {
                key.primary_key.remove_password(&password()?).map_err(|_| PgpError::WrongPassphrase)?;
            }
            for subkey in key.secret_subkeys.iter_mut().filter(|subkey| is_locked(subkey.key.secret_params())) {
                subkey.key.remove_password(&password()?).map_err(|_| PgpError::WrongPassphrase)?;
            }
            Self::new(key)
        })
    }

    /// Generates a version 4 key that does not expire: Ed25519 with a Curve25519 subkey, as GnuPG does by default.
    pub fn generate(user: &str, now_ms: u64) -> Result<Self, PgpError> {
        guarded(|| {
            let now = timestamp(now_ms);
            let subkey = SubkeyParamsBuilder::default()
                .key_type(KeyType::ECDH(ECCCurve::Curve25519Legacy))
                .can_encrypt(EncryptionCaps::All)
                .created_at(now)
                .build()
                .map_err(PgpError::create)?;
            let parameters = SecretKeyParamsBuilder::default()
                .key_type(KeyType::Ed25519Legacy)
                .can_certify(true)
                .can_sign(true)
                .created_at(now)
                .primary_user_id(user.to_owned())
                .preferred_symmetric_algorithms(
                    vec![SymmetricKeyAlgorithm::AES256, SymmetricKeyAlgorithm::AES128].into(),
                )
                .preferred_hash_algorithms(
                    vec![HashAlgorithm::Sha256, HashAlgorithm::Sha384, HashAlgorithm::Sha512].into(),
                )
                .preferred_compression_algorithms(vec![CompressionAlgorithm::ZLIB, CompressionAlgorithm::ZIP].into())
                .subkey(subkey)
                .build()
                .map_err(PgpError::create)?;
            let mut key = parameters.generate(&mut UnwrapErr(SysRng)).map_err(PgpError::create)?;
            date_self_signatures(&mut key, now)?;
            Self::new(key)
        })
    }

    fn new(signed: SignedSecretKey) -> Result<Self, PgpError> {
        Ok(Self { public: PublicKey::new(signed.to_public_key())?, signed: Arc::new(signed) })
    }

    /// Exports the key **without a passphrase**.
    pub fn armored(&self) -> Result<Zeroizing<String>, PgpError> {
        guarded(|| {
            // Preallocate, because a growing buffer would leave copies of the key in memory.
            let mut bytes = Zeroizing::new(Vec::with_capacity(2 * self.signed.write_len() + 1024));
            self.signed.to_armored_writer(&mut *bytes, ArmorOptions::default()).map_err(|_| PgpError::NotAKey)?;
            Ok(Zeroizing::new(String::from_utf8_lossy(&bytes).into_owned()))
        })
    }

    pub fn public(&self) -> PublicKey {
        self.public.clone()
    }

    /// Like [`PublicKey::check_usable`], but an expired or revoked key still decrypts, and the secret parts must be present.
    pub fn check_usable(&self, now_ms: u64) -> Result<(), PgpError> {
        let mut encrypting = self.public.validity.serving(KeyUsage::Encrypt);
        let decrypts = encrypting.any(|component| !component.is_elgamal && self.secret(component).is_some());
        match self.public.check_usable(now_ms) {
            Ok(()) | Err(PgpError::Expired(_) | PgpError::Revoked(_)) if decrypts => Ok(()),
            Ok(()) => self.signing_key(now_ms).map(drop).map_err(|_| PgpError::NoSecret(self.public.fingerprint())),
            refused => refused,
        }
    }

    pub(crate) fn signing_key(&self, now_ms: u64) -> Result<&dyn SigningKey, PgpError> {
        let chosen =
            self.public.validity.choose(KeyUsage::Sign, now_ms, &|component| self.secret(component).is_some())?;
        self.secret(chosen).ok_or(PgpError::NotPrivate)
    }

    fn secret(&self, component: &Component) -> Option<&dyn SigningKey> {
        let primary = &self.signed.primary_key;
        let subkeys = self
            .signed
            .secret_subkeys
            .iter()
            .map(|subkey| (&subkey.key as &dyn SigningKey, subkey.key.secret_params()));
        subkeys
            .chain([(primary as &dyn SigningKey, primary.secret_params())])
            .find(|(key, secret)| !secret.is_encrypted() && key.fingerprint() == component.fingerprint)
            .map(|(key, _)| key)
    }
}

impl fmt::Debug for PrivateKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "PrivateKey({})", self.public.fingerprint())
    }
}

/// A stub is empty rather than locked. `gpg --export-secret-subkeys` writes a stub in place of the primary key.
fn is_locked(secret: &SecretParams) -> bool {
    let SecretParams::Encrypted(secret) = secret else { return false };
    match secret.string_to_key_params() {
        S2kParams::Cfb { s2k, .. } | S2kParams::MalleableCfb { s2k, .. } => !matches!(s2k, StringToKey::Private { .. }),
        _ => true,
    }
}

/// Recreates the self-signatures, because the library dates them by this machine's clock and GnuPG rejects a signature older than its key.
fn date_self_signatures(key: &mut SignedSecretKey, now: Timestamp) -> Result<(), PgpError> {
    let dated = |signature: &Signature| -> Result<SignatureConfig, PgpError> {
        let mut config = signature.config().ok_or(PgpError::NoSelfSignature)?.clone();
        for subpacket in &mut config.hashed_subpackets {
            if let SubpacketData::SignatureCreationTime(time) = &mut subpacket.data {
                *time = now;
            }
        }
        Ok(config)
    };
    let secret = &key.primary_key;
    let public = key.primary_key.public_key();
    let password = Password::empty();
    for user in &mut key.details.users {
        for signature in &mut user.signatures {
            *signature = dated(signature)?
                .sign_certification(secret, public, &password, Tag::UserId, &user.id)
                .map_err(PgpError::create)?;
        }
    }
    for subkey in &mut key.secret_subkeys {
        for signature in &mut subkey.signatures {
            *signature = dated(signature)?
                .sign_subkey_binding(secret, public, &password, subkey.key.public_key())
                .map_err(PgpError::create)?;
        }
    }
    Ok(())
}
