//! Decrypting and verifying. A signature counts if its key was valid when it was made; expired keys still decrypt.

use std::io::{Read, Write};

use pgp::{
    composed::{
        CleartextSignedMessage, DecryptionOptions, Deserializable, DetachedSignature, Edata, Esk, Message,
        PlainSessionKey,
    },
    crypto::hash::HashAlgorithm,
    packet::{PublicKeyEncryptedSessionKey, Signature},
    types::{DecryptionKey, EskType, Password, PkeskVersion, Seipdv1ReadMode, VerifyingKey},
};

use crate::{
    PgpError, PrivateKey, PublicKey,
    error::guarded,
    layers::{Layers, SIGNATURES_MAX},
    public_key::trim_start,
    validity::{Component, Purpose, is_elgamal, signed_ms},
};

/// The library holds a cleartext-signed message in memory, about four times.
const CLEARTEXT_BYTES_MAX: u64 = 8 << 20;
const DETACHED_BYTES_MAX: usize = 256 << 10;
/// Hidden recipients make every key a candidate, and each attempt costs a private-key operation.
const ATTEMPTS_MAX: usize = 64;

/// Decrypts with any of `keys`. Unless `signed_by` is empty, requires a signature by one of those keys and returns that
/// key's fingerprint.
pub fn decrypt(
    input: &mut (dyn Read + Send),
    output: &mut dyn Write,
    keys: &[PrivateKey],
    signed_by: &[PublicKey],
    bytes_max: u64,
) -> Result<Option<String>, PgpError> {
    guarded(|| {
        let start = read_start(input)?;
        if is_cleartext(&start) {
            return Err(PgpError::NotEncrypted);
        }
        let mut layers = Layers::default();
        let mut message = layers.enter(start.as_slice().chain(input))?;
        let Message::Encrypted { esk, edata, .. } = &mut message else { return Err(PgpError::NotEncrypted) };
        if matches!(edata, Edata::SymEncryptedData { .. }) {
            return Err(PgpError::Unsupported("is encrypted without integrity protection (MDC)"));
        }
        let options = DecryptionOptions::new().enable_gnupg_aead().set_seipdv1_read_mode(Seipdv1ReadMode::Streaming);
        edata.decrypt_with_options(&session_key(esk, keys)?, options).map_err(|_| PgpError::Damaged)?;
        let message = layers.enter(message)?;
        let mut message = layers.decompress(message)?;
        layers.copy(&mut message, output, bytes_max)?;
        if signed_by.is_empty() { Ok(None) } else { verify_inline(&message, signed_by).map(Some) }
    })
}

/// Writes the contents of a signed or cleartext-signed message, and returns the signer's fingerprint.
pub fn verify(
    input: &mut (dyn Read + Send),
    output: &mut dyn Write,
    signed_by: &[PublicKey],
    bytes_max: u64,
) -> Result<String, PgpError> {
    guarded(|| {
        let start = read_start(input)?;
        let mut input = start.as_slice().chain(input);
        if is_cleartext(&start) {
            return verify_cleartext(&mut input, output, signed_by, bytes_max);
        }
        let mut layers = Layers::default();
        let message = layers.enter(input)?;
        let mut message = layers.decompress(message)?;
        if message.is_encrypted() {
            return Err(PgpError::Encrypted);
        }
        layers.copy(&mut message, output, bytes_max)?;
        verify_inline(&message, signed_by)
    })
}

/// Checks `input` against a separate signature, armoured or binary, and returns the signer's fingerprint.
pub fn verify_detached(
    input: &mut (dyn Read + Send),
    signature: &[u8],
    signed_by: &[PublicKey],
) -> Result<String, PgpError> {
    if signature.len() > DETACHED_BYTES_MAX {
        return Err(PgpError::NotASignature);
    }
    guarded(|| {
        let (parsed, _) =
            DetachedSignature::from_reader_many_buf(trim_start(signature)).map_err(|_| PgpError::NotASignature)?;
        let signatures: Vec<_> = parsed.take(SIGNATURES_MAX).flatten().map(|detached| detached.signature).collect();
        if signatures.is_empty() {
            return Err(PgpError::NotASignature);
        }
        verify_contents(input, &signatures, signed_by)
    })
}

fn read_start(input: &mut dyn Read) -> Result<Vec<u8>, PgpError> {
    let mut start = Vec::new();
    input.take(1024).read_to_end(&mut start).map_err(|_| PgpError::Damaged)?;
    Ok(trim_start(&start).to_vec())
}

fn is_cleartext(start: &[u8]) -> bool {
    start.starts_with(b"-----BEGIN PGP SIGNED MESSAGE-----")
}

fn session_key(packets: &[Esk], keys: &[PrivateKey]) -> Result<PlainSessionKey, PgpError> {
    let recipients = packets.iter().filter_map(|packet| match packet {
        Esk::PublicKeyEncryptedSessionKey(recipient) => Some(recipient),
        Esk::SymKeyEncryptedSessionKey(_) => None,
    });
    let Some(first) = recipients.clone().next() else { return Err(PgpError::OtherRecipient("a passphrase".into())) };
    let mut error = PgpError::OtherRecipient(key_name(first.id().ok().map(AsRef::as_ref)));
    let attempts = recipients.flat_map(|recipient| {
        keys.iter().flat_map(move |key| addressed(recipient, key).map(move |secret| (recipient, key, secret)))
    });
    for (recipient, key, secret) in attempts.take(ATTEMPTS_MAX) {
        if is_elgamal(secret.algorithm()) {
            error = PgpError::ElGamal(key.public().fingerprint());
            continue;
        }
        let kind = if recipient.version() == PkeskVersion::V6 { EskType::V6 } else { EskType::V3_4 };
        if let Ok(values) = recipient.values()
            && let Ok(Ok(session_key)) = secret.decrypt(&Password::empty(), values, kind)
        {
            return Ok(session_key);
        }
        // The error for wrong padding equals that for altered contents, so that the text is no padding oracle.
        error = PgpError::Damaged;
    }
    Err(error)
}

fn addressed<'a>(
    recipient: &'a PublicKeyEncryptedSessionKey,
    key: &'a PrivateKey,
) -> impl Iterator<Item = &'a dyn DecryptionKey> {
    let primary = &key.signed.primary_key;
    let subkeys = key.signed.secret_subkeys.iter().filter(|subkey| recipient.match_identity(subkey.key.public_key()));
    let primary = recipient.match_identity(primary.public_key()).then_some(primary as &dyn DecryptionKey);
    subkeys.map(|subkey| &subkey.key as &dyn DecryptionKey).chain(primary)
}

fn verify_cleartext(
    input: &mut dyn Read,
    output: &mut dyn Write,
    signed_by: &[PublicKey],
    bytes_max: u64,
) -> Result<String, PgpError> {
    let mut bytes = Vec::new();
    if input.take(CLEARTEXT_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(|_| PgpError::Damaged)? as u64
        > CLEARTEXT_BYTES_MAX
    {
        return Err(PgpError::Unsupported("is cleartext-signed and larger than 8 MiB"));
    }
    let armored = String::from_utf8(bytes).map_err(|_| PgpError::Unsupported("is cleartext-signed and not UTF-8"))?;
    if armored.find("\n-----").is_none_or(|signatures| armored.len() - signatures > DETACHED_BYTES_MAX) {
        return Err(PgpError::Damaged);
    }
    let (message, _) = CleartextSignedMessage::from_string(&armored).map_err(|_| PgpError::Damaged)?;
    let signed = message.signed_text();
    let signer = verify_contents(&mut signed.as_bytes(), message.signatures(), signed_by)?;
    // The signed form always has CRLF and lacks the last line end; the result has the sender's line ends.
    let text = if armored.contains("\r\n-----") { signed + "\r\n" } else { signed.replace("\r\n", "\n") + "\n" };
    if text.len() as u64 > bytes_max {
        return Err(PgpError::TooLarge(bytes_max));
    }
    output.write_all(text.as_bytes()).map_err(PgpError::Output)?;
    Ok(signer)
}

fn verify_contents(
    input: &mut dyn Read,
    signatures: &[Signature],
    signed_by: &[PublicKey],
) -> Result<String, PgpError> {
    let (index, key, component) = accepted(signatures.iter(), signed_by)?;
    let verified = match &component.subkey {
        Some(subkey) => signatures[index].verify(subkey, input),
        None => signatures[index].verify(&key.signed.primary_key, input),
    };
    verified.map(|()| key.fingerprint()).map_err(|_| PgpError::BadSignature)
}

/// Requires that the message has been read to its end.
fn verify_inline(message: &Message<'_>, signed_by: &[PublicKey]) -> Result<String, PgpError> {
    let Message::Signed { reader, .. } = message else { return Err(PgpError::NotSigned) };
    let packets = reader.signatures().ok().flatten().ok_or(PgpError::Damaged)?;
    let (index, key, component) = accepted(packets.iter().map(|packet| packet.signature()), signed_by)?;
    let verifier: &dyn VerifyingKey = match &component.subkey {
        Some(subkey) => subkey,
        None => &key.signed.primary_key,
    };
    message.verify_nested_explicit(index, verifier).map(|_| key.fingerprint()).map_err(|_| PgpError::BadSignature)
}

/// Finds the first signature that claims to be by a valid key of `signed_by`. The caller verifies the claim.
fn accepted<'s, 'k>(
    signatures: impl Iterator<Item = &'s Signature>,
    signed_by: &'k [PublicKey],
) -> Result<(usize, &'k PublicKey, &'k Component), PgpError> {
    let mut error = None;
    for (index, signature) in signatures.enumerate() {
        let (ids, fingerprints) = (signature.issuer_key_id(), signature.issuer_fingerprint());
        let is_issuer =
            |component: &&Component| ids.contains(&&component.id) || fingerprints.contains(&&component.fingerprint);
        for key in signed_by {
            let Some(component) = key.validity.serving(Purpose::Sign).find(is_issuer) else { continue };
            error = Some(match signed_ms(signature) {
                time if time >= component.revoked_ms => PgpError::Revoked(key.fingerprint()),
                time if time >= component.expires_ms => PgpError::Expired(key.fingerprint()),
                time if time < component.created_ms => PgpError::Unsupported("has a signature older than its key"),
                _ if signature.hash_alg() == Some(HashAlgorithm::Md5) => PgpError::Unsupported("is signed with MD5"),
                _ => return Ok((index, key, component)),
            });
        }
        let issuer = fingerprints.first().map(AsRef::as_ref).or(ids.first().map(AsRef::as_ref));
        error.get_or_insert_with(|| PgpError::UnknownSigner(key_name(issuer)));
    }
    Err(error.unwrap_or(PgpError::NotSigned))
}

fn key_name(id: Option<&[u8]>) -> String {
    let Some(id) = id else { return "another key".into() };
    id.iter().take(32).fold("key ".to_owned(), |name, byte| format!("{name}{byte:02X}"))
}
