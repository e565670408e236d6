//! Encrypting and signing, in the formats that every GnuPG reads: version 1 of integrity-protected data, with AES.

use std::io::{BufWriter, Read, Write};

use pgp::{
    composed::{ArmorOptions, DetachedSignature, Encryption, MessageBuilder, SubpacketConfig},
    crypto::sym::SymmetricKeyAlgorithm::{AES128, AES256},
    packet::{Signature, SignatureConfig, SignatureType, Subpacket, SubpacketData},
    ser::Serialize,
    types::{CompressionAlgorithm::ZLIB, KeyVersion, Password, SigningKey},
};
use rand_core_06::OsRng;

use crate::{
    PgpError, PrivateKey, PublicKey,
    error::guarded,
    validity::{Purpose, timestamp},
};

/// How ZIP, gzip and zstd files begin. Compressing them again gains nothing and takes two thirds of the time.
const COMPRESSED_BEGINNINGS: [&[u8]; 3] = [b"PK\x03\x04", b"\x1f\x8b\x08", b"\x28\xb5\x2f\xfd"];

/// Encrypts `input` so that each key of `to` can read it. Refuses expired and revoked keys before it writes.
pub fn encrypt(
    input: &mut (dyn Read + Send),
    output: &mut dyn Write,
    name: &str,
    to: &[PublicKey],
    signer: Option<&PrivateKey>,
    armor: bool,
    now_ms: u64,
) -> Result<(), PgpError> {
    if to.is_empty() {
        return Err(PgpError::NoRecipient);
    }
    guarded(|| {
        let all_accept =
            |accepts: fn(&Signature) -> bool| to.iter().all(|key| key.validity.preferences.iter().any(accepts));
        let cipher = if all_accept(|key| key.preferred_symmetric_algs().contains(&AES256)) { AES256 } else { AES128 };
        let mut beginning = Vec::new();
        input.take(4).read_to_end(&mut beginning).map_err(PgpError::create)?;
        let is_compressed = COMPRESSED_BEGINNINGS.iter().any(|known| beginning.starts_with(known));
        let input = beginning.as_slice().chain(input);
        let mut builder = MessageBuilder::from_reader(literal_name(name), input).seipd_v1(OsRng, cipher);
        if !is_compressed && all_accept(|key| key.preferred_compression_algs().contains(&ZLIB)) {
            builder.compression(ZLIB);
        }
        for key in to {
            match &key.validity.choose(Purpose::Encrypt, now_ms, &|_| true)?.subkey {
                Some(subkey) => builder.encrypt_to_key(OsRng, subkey),
                None => builder.encrypt_to_key(OsRng, &key.signed.primary_key),
            }
            .map_err(PgpError::create)?;
        }
        write_message(builder, output, signer, armor, now_ms)
    })
}

/// Writes `input` with a signature, or only the signature if `detached`.
pub fn sign(
    input: &mut (dyn Read + Send),
    output: &mut dyn Write,
    name: &str,
    key: &PrivateKey,
    detached: bool,
    armor: bool,
    now_ms: u64,
) -> Result<(), PgpError> {
    guarded(|| {
        if !detached {
            return write_message(
                MessageBuilder::from_reader(literal_name(name), input),
                output,
                Some(key),
                armor,
                now_ms,
            );
        }
        // The library implements its trait for this box, but not for the bare reference.
        let key = Box::new(key.signing_key(now_ms)?);
        let mut config = SignatureConfig::from_key(OsRng, &key, SignatureType::Binary).map_err(PgpError::create)?;
        config.hashed_subpackets = subpackets(*key, now_ms)?;
        let signature = DetachedSignature::new(config.sign(&key, &Password::empty(), input).map_err(PgpError::create)?);
        let bytes = if armor { signature.to_armored_bytes(ArmorOptions::default()) } else { signature.to_bytes() };
        output.write_all(&bytes.map_err(PgpError::create)?).map_err(PgpError::Output)
    })
}

fn write_message<'a>(
    mut builder: MessageBuilder<'a, impl Read, impl Encryption>,
    output: &mut dyn Write,
    signer: Option<&'a PrivateKey>,
    armor: bool,
    now_ms: u64,
) -> Result<(), PgpError> {
    if let Some(signer) = signer {
        let key = signer.signing_key(now_ms)?;
        let subpackets = SubpacketConfig::UserDefined { hashed: subpackets(key, now_ms)?, unhashed: Vec::new() };
        builder.sign_with_subpackets(key, Password::empty(), key.hash_alg(), subpackets);
    }
    // Armour arrives line by line.
    let mut output = BufWriter::with_capacity(64 << 10, output);
    let written = if armor {
        builder.to_armored_writer(OsRng, ArmorOptions::default(), &mut output)
    } else {
        builder.to_writer(OsRng, &mut output)
    };
    written.map_err(PgpError::create)?;
    output.flush().map_err(PgpError::Output)
}

fn subpackets(key: &dyn SigningKey, now_ms: u64) -> Result<Vec<Subpacket>, PgpError> {
    // A signature that is older than its key is invalid, and the key may come from a clock that is ahead.
    let time = timestamp(now_ms.max(u64::from(key.created_at().as_secs()) * 1000));
    let mut data =
        vec![SubpacketData::SignatureCreationTime(time), SubpacketData::IssuerFingerprint(key.fingerprint())];
    if key.version() == KeyVersion::V4 {
        data.push(SubpacketData::IssuerKeyId(key.legacy_key_id()));
    }
    data.into_iter().map(|data| Subpacket::regular(data).map_err(PgpError::create)).collect()
}

/// The format has room for 255 bytes. Version 0.22 of the library accepts the name, but writes an empty one.
fn literal_name(name: &str) -> String {
    name[..name.floor_char_boundary(255)].to_owned()
}
