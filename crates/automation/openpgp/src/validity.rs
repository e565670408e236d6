//! Key usage rules (RFC 9580, sections 5.2.3 and 10), which the library leaves to its caller. Only verified signatures by the primary key
//! are considered, and the newest one applies.

use pgp::{
    composed::{SignedPublicKey, SignedPublicSubKey},
    crypto::public_key::PublicKeyAlgorithm,
    packet::{self, RevocationCode, Signature, SignatureType, SubpacketData},
    types::{Fingerprint, KeyDetails, KeyId, Tag, Timestamp},
};

use crate::PgpError;

pub(crate) const NEVER: u64 = u64::MAX;

#[derive(Clone, Copy)]
pub(crate) enum KeyUsage {
    Encrypt,
    Sign,
}

/// The primary key or a subkey.
pub(crate) struct Component {
    /// `None` for the primary key.
    pub subkey: Option<packet::PublicSubkey>,
    pub fingerprint: Fingerprint,
    pub id: KeyId,
    pub is_elgamal: bool,
    pub created_ms: u64,
    pub expires_ms: u64,
    /// Signatures made at or after this time are invalid. 0 for a key that may be compromised.
    pub revoked_ms: u64,
    encrypts: bool,
    signs: bool,
}

impl Component {
    /// `bindings` are in order of precedence.
    fn new(key: &dyn KeyDetails, bindings: &[&Signature], revocations: &[&Signature]) -> Self {
        let mut subpackets =
            bindings.iter().filter_map(|binding| binding.config()).flat_map(|config| config.hashed_subpackets());
        // Old keys have no flags, and may be used for anything that their algorithm supports.
        let flags = subpackets.find_map(|subpacket| match &subpacket.data {
            SubpacketData::KeyFlags(flags) => Some(flags),
            _ => None,
        });
        let lifetime =
            bindings.iter().find_map(|binding| binding.key_expiration_time()).and_then(|time| time.as_secs());
        let created_ms = to_ms(key.created_at());
        let is_elgamal = is_elgamal(key.algorithm());
        Self {
            subkey: None,
            fingerprint: key.fingerprint(),
            id: key.legacy_key_id(),
            is_elgamal,
            created_ms,
            expires_ms: lifetime.map_or(NEVER, |seconds| created_ms + u64::from(seconds) * 1000),
            revoked_ms: revocations.iter().copied().map(revoked_ms).min().unwrap_or(NEVER),
            encrypts: (is_elgamal || key.algorithm().can_encrypt())
                && flags.is_none_or(|flags| flags.encrypt_comms() || flags.encrypt_storage()),
            signs: key.algorithm().can_sign() && flags.is_none_or(|flags| flags.sign()),
        }
    }

    fn of_subkey(subkey: &SignedPublicSubKey, key: &packet::PublicKey, primary: &Self) -> Option<Self> {
        let (revocations, bindings): (Vec<_>, Vec<_>) = subkey
            .signatures
            .iter()
            .filter(|signature| signature.verify_subkey_binding(key, &subkey.key).is_ok())
            .partition(|signature| signature.typ() == Some(SignatureType::SubkeyRevocation));
        let binding = newest(bindings)?;
        let mut component = Self::new(&subkey.key, &[binding], &revocations);
        // The back signature prevents claiming a stranger's signing key as a subkey.
        component.signs &=
            binding.embedded_signature().is_some_and(|back| back.verify_primary_key_binding(&subkey.key, key).is_ok());
        component.expires_ms = component.expires_ms.min(primary.expires_ms);
        component.revoked_ms = component.revoked_ms.min(primary.revoked_ms);
        component.subkey = Some(subkey.key.clone());
        Some(component)
    }

    pub(crate) fn serves(&self, purpose: KeyUsage) -> bool {
        match purpose {
            KeyUsage::Encrypt => self.encrypts,
            KeyUsage::Sign => self.signs,
        }
    }
}

/// The result of checking a key's self-signatures.
pub(crate) struct Validity {
    pub user: String,
    pub primary: Component,
    subkeys: Vec<Component>,
    /// The self-signatures that list the preferred algorithms.
    pub preferences: Vec<Signature>,
}

impl Validity {
    pub(crate) fn of(signed: &SignedPublicKey) -> Result<Self, PgpError> {
        let key = &signed.primary_key;
        let details = &signed.details;
        let users = details.users.iter().filter_map(|user| {
            let genuine = |signature: &&Signature| signature.verify_certification(key, Tag::UserId, &user.id).is_ok();
            let latest = newest(user.signatures.iter().filter(genuine))?;
            (latest.typ() != Some(SignatureType::CertRevocation)).then_some((&user.id, latest))
        });
        let user = users.max_by_key(|(_, signature)| (signature.is_primary(), signed_ms(signature)));
        let (revocations, direct): (Vec<_>, Vec<_>) =
            (details.revocation_signatures.iter().chain(&details.direct_signatures))
                .filter(|signature| signature.verify_key(key).is_ok())
                .partition(|signature| signature.typ() == Some(SignatureType::KeyRevocation));
        let bindings: Vec<_> = user.map(|(_, signature)| signature).into_iter().chain(newest(direct)).collect();
        if bindings.is_empty() {
            return Err(PgpError::NoSelfSignature);
        }
        let primary = Component::new(key, &bindings, &revocations);
        let user = user.map(|(id, _)| String::from_utf8_lossy(id.id())).unwrap_or_default();
        Ok(Self {
            user: user.chars().filter(|character| !character.is_control()).take(256).collect(),
            subkeys: signed
                .public_subkeys
                .iter()
                .filter_map(|subkey| Component::of_subkey(subkey, key, &primary))
                .collect(),
            primary,
            preferences: bindings.into_iter().cloned().collect(),
        })
    }

    pub(crate) fn fingerprint(&self) -> String {
        format!("{:X}", self.primary.fingerprint)
    }

    pub(crate) fn components(&self) -> impl Iterator<Item = &Component> {
        [&self.primary].into_iter().chain(&self.subkeys)
    }

    pub(crate) fn serving(&self, purpose: KeyUsage) -> impl Iterator<Item = &Component> {
        self.components().filter(move |component| component.serves(purpose))
    }

    /// Chooses the newest usable component, as GnuPG does, or reports why the last candidate was rejected.
    pub(crate) fn choose(
        &self,
        purpose: KeyUsage,
        now_ms: u64,
        available: &dyn Fn(&Component) -> bool,
    ) -> Result<&Component, PgpError> {
        let mut candidates: Vec<_> = self.serving(purpose).filter(|component| available(component)).collect();
        if candidates.is_empty() {
            let purpose = match purpose {
                KeyUsage::Encrypt => "encrypt",
                KeyUsage::Sign => "sign",
            };
            return Err(PgpError::Unfit { fingerprint: self.fingerprint(), purpose });
        }
        candidates.retain(|component| component.revoked_ms == NEVER);
        if candidates.is_empty() {
            return Err(PgpError::Revoked(self.fingerprint()));
        }
        candidates.retain(|component| now_ms < component.expires_ms);
        if candidates.is_empty() {
            return Err(PgpError::Expired(self.fingerprint()));
        }
        candidates.retain(|component| !component.is_elgamal);
        let chosen =
            candidates.into_iter().max_by_key(|component| (component.created_ms <= now_ms, component.created_ms));
        chosen.ok_or_else(|| PgpError::ElGamal(self.fingerprint()))
    }
}

fn newest<'a>(signatures: impl IntoIterator<Item = &'a Signature>) -> Option<&'a Signature> {
    signatures.into_iter().max_by_key(|signature| signed_ms(signature))
}

fn revoked_ms(revocation: &Signature) -> u64 {
    match revocation.revocation_reason_code() {
        Some(RevocationCode::KeySuperseded | RevocationCode::KeyRetired) => signed_ms(revocation),
        _ => 0,
    }
}

pub(crate) fn is_elgamal(algorithm: PublicKeyAlgorithm) -> bool {
    matches!(algorithm, PublicKeyAlgorithm::Elgamal | PublicKeyAlgorithm::ElgamalEncrypt)
}

pub(crate) fn signed_ms(signature: &Signature) -> u64 {
    signature.created().map_or(0, to_ms)
}

fn to_ms(time: Timestamp) -> u64 {
    u64::from(time.as_secs()) * 1000
}

pub(crate) fn timestamp(time_ms: u64) -> Timestamp {
    Timestamp::from_secs(u32::try_from(time_ms / 1000).unwrap_or(u32::MAX))
}
