//! Decryption and verification. A signature is accepted if its key was valid at signing time. Expired keys can still decrypt.

use std::io::{self, Read, Write};

use pgp::{
    composed::{DecryptionOptions, Deserializable, DetachedSignature, Edata, Esk, Message, PlainSessionKey},
    crypto::hash::HashAlgorithm,
    packet::{DataMode, PublicKeyEncryptedSessionKey, Signature},
    types::{DecryptionKey, EskType, Password, PkeskVersion, Seipdv1ReadMode, VerifyingKey},
};

use crate::{
    PgpError, PrivateKey, PublicKey,
    armor::{Armor, Block},
    cleartext::Cleartext,
    error::guarded,
    layers::{Layers, SIGNATURES_MAX},
    unix_lines::UnixLines,
    validity::{Component, KeyUsage, is_elgamal, signed_ms},
};

const DETACHED_BYTES_MAX: usize = 256 << 10;
/// Hidden recipients make every key a candidate, and each attempt costs a private-key operation.
const ATTEMPTS_MAX: usize = 64;

#[derive(Clone, Copy, Debug)]
pub struct ReadOptions {
    /// The size limit for the contents.
    pub bytes_max: u64,
    /// Decrypt a message without integrity protection, which may have been altered.
    pub accepts_unprotected: bool,
    /// Convert CRLF to LF in contents that the sender marked as text.
    pub unix_line_ends: bool,
}

/// Information about a fully read message.
#[derive(Debug, Default)]
pub struct Opened {
    /// The fingerprint of the key, if a signature was required.
    pub signer: Option<String>,
    /// A description of each part of the input that is not in the output, such as "2 lines of text outside the message".
    pub left_out: Vec<String>,
}

/// Decrypts with any of `keys`. Unless `signed_by` is empty, requires a signature by one of those keys.
pub fn decrypt(
    input: &mut (dyn Read + Send),
    output: &mut dyn Write,
    keys: &[PrivateKey],
    signed_by: &[PublicKey],
    options: ReadOptions,
) -> Result<Opened, PgpError> {
    read_only_message(input, |armor, block| {
        if block == Block::Cleartext {
            return Err(PgpError::NotEncrypted);
        }
        let mut layers = Layers::default();
        let mut message = layers.enter(armor)?;
        let Message::Encrypted { esk, edata, .. } = &mut message else { return Err(PgpError::NotEncrypted) };
        if matches!(edata, Edata::SymEncryptedData { .. }) && !options.accepts_unprotected {
            return Err(PgpError::Unprotected);
        }
        let formats = DecryptionOptions::new().enable_legacy().enable_gnupg_aead();
        let formats = formats.set_seipdv1_read_mode(Seipdv1ReadMode::Streaming);
        edata.decrypt_with_options(&session_key(esk, keys)?, formats).map_err(|_| PgpError::Damaged)?;
        let message = layers.enter(message)?;
        let mut message = layers.decompress(message)?;
        write_contents(&layers, &mut message, output, options)?;
        let signer = if signed_by.is_empty() { None } else { Some(verify_inline(&message, signed_by)?) };
        Ok(Opened { signer, ..Opened::default() })
    })
}

/// Writes the contents of a signed or cleartext-signed message.
pub fn verify(
    input: &mut (dyn Read + Send),
    output: &mut dyn Write,
    signed_by: &[PublicKey],
    options: ReadOptions,
) -> Result<Opened, PgpError> {
    read_only_message(input, |armor, block| {
        if block == Block::Cleartext {
            return verify_cleartext(armor, output, signed_by, options);
        }
        let mut layers = Layers::default();
        let message = layers.enter(armor)?;
        let mut message = layers.decompress(message)?;
        if message.is_encrypted() {
            return Err(PgpError::Encrypted);
        }
        write_contents(&layers, &mut message, output, options)?;
        Ok(Opened { signer: Some(verify_inline(&message, signed_by)?), ..Opened::default() })
    })
}

/// Checks `input` against separate signatures, armoured or binary, and returns the signer's fingerprint.
pub fn verify_detached(
    input: &mut (dyn Read + Send),
    mut signature: &[u8],
    signed_by: &[PublicKey],
) -> Result<String, PgpError> {
    if signature.len() > DETACHED_BYTES_MAX {
        return Err(PgpError::NotASignature);
    }
    guarded(|| {
        let mut armor = Armor::new(&mut signature)?;
        let mut packets = Vec::new();
        while let Some(block) = armor.next_block().map_err(|_| PgpError::NotASignature)? {
            if matches!(block, Block::Cleartext | Block::Key) {
                return Err(PgpError::NotASignature);
            }
            armor.read_to_end(&mut packets).map_err(|_| PgpError::NotASignature)?;
        }
        verify_contents(input, &signatures(&packets).ok_or(PgpError::NotASignature)?, signed_by)
    })
}

fn signatures(packets: &[u8]) -> Option<Vec<Signature>> {
    let parsed = DetachedSignature::from_bytes_many(packets).ok()?;
    let signatures: Vec<_> = parsed.take(SIGNATURES_MAX).flatten().map(|detached| detached.signature).collect();
    Some(signatures).filter(|signatures| !signatures.is_empty())
}

/// Passes the message to `read`, and accounts for the rest of the input. Like GnuPG, refuses a second message.
fn read_only_message(
    input: &mut (dyn Read + Send),
    read: impl FnOnce(&mut Armor<'_>, Block) -> Result<Opened, PgpError>,
) -> Result<Opened, PgpError> {
    guarded(|| {
        let mut armor = Armor::new(input)?;
        let mut has_key = false;
        let mut next_message = |armor: &mut Armor<'_>| loop {
            match armor.next_block()? {
                // Mail programs attach the sender's key.
                Some(Block::Key) => {
                    io::copy(armor, &mut io::sink()).map_err(|_| PgpError::Damaged)?;
                    has_key = true;
                }
                block => return Ok::<_, PgpError>(block),
            }
        };
        let Ok(Some(block)) = next_message(&mut armor) else { return Err(PgpError::NotAMessage) };
        let mut opened = read(&mut armor, block)?;
        if next_message(&mut armor)?.is_some() {
            return Err(PgpError::SeveralMessages);
        }
        let outside = armor.outside_lines;
        opened.left_out.extend((outside > 0).then(|| format!("{} of text outside the message", lines(outside))));
        opened.left_out.extend(has_key.then(|| "an attached key".to_owned()));
        Ok(opened)
    })
}

fn lines(count: u64) -> String {
    if count == 1 { "1 line".to_owned() } else { format!("{count} lines") }
}

fn write_contents(
    layers: &Layers,
    message: &mut Message<'_>,
    output: &mut dyn Write,
    options: ReadOptions,
) -> Result<(), PgpError> {
    let mode = message.literal_data_header().ok().flatten().map(|header| header.mode());
    if !options.unix_line_ends || !matches!(mode, Some(DataMode::Text | DataMode::Utf8)) {
        return layers.copy(message, output, options.bytes_max);
    }
    let mut output = UnixLines::new(output);
    layers.copy(message, &mut output, options.bytes_max)?;
    output.finish().map_err(PgpError::Output)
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
        // Invalid padding returns the same error as altered contents, to prevent a padding oracle.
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
    armor: &mut Armor<'_>,
    output: &mut dyn Write,
    signed_by: &[PublicKey],
    options: ReadOptions,
) -> Result<Opened, PgpError> {
    let cleartext = Cleartext::read(armor, options.unix_line_ends)?;
    let mut packets = Vec::new();
    armor.take(DETACHED_BYTES_MAX as u64).read_to_end(&mut packets).map_err(|_| PgpError::Damaged)?;
    let signatures = signatures(&packets).ok_or(PgpError::Damaged)?;
    let signer = verify_contents(&mut cleartext.signed.as_slice(), &signatures, signed_by)?;
    if cleartext.text.len() as u64 > options.bytes_max {
        return Err(PgpError::TooLarge(options.bytes_max));
    }
    output.write_all(&cleartext.text).map_err(PgpError::Output)?;
    let trimmed = cleartext.trimmed_lines;
    let left_out = (trimmed > 0).then(|| format!("unsigned whitespace at the end of {}", lines(trimmed)));
    Ok(Opened { signer: Some(signer), left_out: left_out.into_iter().collect() })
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

/// The message must have been read to its end.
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

/// Finds the first signature that claims to come from a valid key in `signed_by`. The caller verifies the claim.
fn accepted<'s, 'k>(
    signatures: impl Iterator<Item = &'s Signature>,
    signed_by: &'k [PublicKey],
) -> Result<(usize, &'k PublicKey, &'k Component), PgpError> {
    let mut error = None;
    for (index, signature) in signatures.enumerate() {
        let ids = signature.issuer_key_id();
        let fingerprints = signature.issuer_fingerprint();
        let is_issuer =
            |component: &&Component| ids.contains(&&component.id) || fingerprints.contains(&&component.fingerprint);
        for key in signed_by {
            let Some(component) = key.validity.serving(KeyUsage::Sign).find(is_issuer) else { continue };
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
