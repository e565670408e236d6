//! Encrypts and signs in formats that every GnuPG version can read: integrity-protected data packets (version 1) with AES.

use std::{
    cell::RefCell,
    io::{self, BufWriter, Read, Write},
};

use flate2::{Compression, read::ZlibEncoder};
use pgp::{
    armor::{self, BlockType},
    composed::{ArmorOptions, DetachedSignature},
    crypto::sym::SymmetricKeyAlgorithm::{AES128, AES256},
    packet::{
        PacketTrait, PublicKeyEncryptedSessionKey, Signature, SignatureConfig, SignatureType, Subpacket, SubpacketData,
    },
    ser::Serialize,
    types::{CompressionAlgorithm::ZLIB, KeyVersion, Password, SigningKey, Tag},
};
use rand::rand_core::UnwrapErr;
use rand::rngs::SysRng;

use crate::{
    PgpError, PrivateKey, PublicKey,
    error::guarded,
    packets::{Contents, Packet},
    validity::{KeyUsage, timestamp},
};

/// The magic numbers of ZIP, gzip and zstd. Compressing such files again gains nothing and takes two thirds of the time.
const COMPRESSED_BEGINNINGS: [&[u8]; 3] = [b"PK\x03\x04", b"\x1f\x8b\x08", b"\x28\xb5\x2f\xfd"];
const PROTECTED_DATA_VERSION: u8 = 1;

/// Encrypts `input` for every key in `to`. Rejects expired and revoked keys before writing anything.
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
        let session_key = cipher.new_session_key(&mut UnwrapErr(SysRng));
        let mut recipients = Vec::new();
        for key in to {
            let primary = &key.signed.primary_key;
            let packet = match &key.validity.choose(KeyUsage::Encrypt, now_ms, &|_| true)?.subkey {
                Some(subkey) => PublicKeyEncryptedSessionKey::from_session_key_v3(
                    &mut UnwrapErr(SysRng),
                    &session_key,
                    cipher,
                    subkey,
                    false,
                ),
                None => PublicKeyEncryptedSessionKey::from_session_key_v3(
                    &mut UnwrapErr(SysRng),
                    &session_key,
                    cipher,
                    primary,
                    false,
                ),
            };
            let packet = packet.map_err(|_| PgpError::UnsupportedAlgorithm(key.fingerprint()))?;
            packet.to_writer_with_header(&mut recipients).map_err(PgpError::create)?;
        }
        let mut beginning = Vec::new();
        input.take(4).read_to_end(&mut beginning).map_err(PgpError::create)?;
        let is_compressed = COMPRESSED_BEGINNINGS.iter().any(|known| beginning.starts_with(known));
        let signer = signer.map(|key| signing(key, now_ms)).transpose()?;
        let mut plain: Box<dyn Read> =
            Box::new(Contents::new(beginning.as_slice().chain(input), name, signer, now_ms)?);
        if !is_compressed && all_accept(|key| key.preferred_compression_algs().contains(&ZLIB)) {
            let compressed = ZlibEncoder::new(plain, Compression::default());
            plain = Box::new(Packet::new(Tag::CompressedData, vec![ZLIB.into()], compressed));
        }
        let encrypted =
            cipher.stream_encryptor(&mut UnwrapErr(SysRng), session_key.as_ref(), plain).map_err(PgpError::create)?;
        let encrypted = Packet::new(Tag::SymEncryptedProtectedData, vec![PROTECTED_DATA_VERSION], encrypted);
        write_message(recipients.as_slice().chain(encrypted), output, armor)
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
        let (key, config) = signing(key, now_ms)?;
        if !detached {
            return write_message(Contents::new(input, name, Some((key, config)), now_ms)?, output, armor);
        }
        let signature = config.sign(&Box::new(key), &Password::empty(), input).map_err(PgpError::create)?;
        let signature = DetachedSignature::new(signature);
        let bytes = if armor { signature.to_armored_bytes(ArmorOptions::default()) } else { signature.to_bytes() };
        output.write_all(&bytes.map_err(PgpError::create)?).map_err(PgpError::Output)
    })
}

/// Adapts a stream to the interface of the library's armour writer.
struct Streamed<R>(RefCell<R>);

impl<R: Read> Serialize for Streamed<R> {
    fn to_writer<W: Write>(&self, output: &mut W) -> pgp::errors::Result<()> {
        io::copy(&mut *self.0.borrow_mut(), output)?;
        Ok(())
    }

    /// The length is unknown, and armour does not need it.
    fn write_len(&self) -> usize {
        0
    }
}

fn write_message(packets: impl Read, output: &mut dyn Write, armor: bool) -> Result<(), PgpError> {
    // The armour is written line by line, so buffer the output.
    let packets = Streamed(RefCell::new(packets));
    let mut output = BufWriter::with_capacity(64 << 10, output);
    let written = if armor {
        armor::write(&packets, BlockType::Message, &mut output, None, true)
    } else {
        packets.to_writer(&mut output)
    };
    written.map_err(PgpError::create)?;
    output.flush().map_err(PgpError::Output)
}

fn signing(key: &PrivateKey, now_ms: u64) -> Result<(&dyn SigningKey, SignatureConfig), PgpError> {
    let key = key.signing_key(now_ms)?;
    // The library implements its trait for this box, but not for the bare reference.
    let mut config = SignatureConfig::from_key(&mut UnwrapErr(SysRng), &Box::new(key), SignatureType::Binary)
        .map_err(PgpError::create)?;
    // A signature that is older than its key is invalid, and the key may have been created on a machine whose clock is ahead.
    let time = timestamp(now_ms.max(u64::from(key.created_at().as_secs()) * 1000));
    let mut data =
        vec![SubpacketData::SignatureCreationTime(time), SubpacketData::IssuerFingerprint(key.fingerprint())];
    if key.version() == KeyVersion::V4 {
        data.push(SubpacketData::IssuerKeyId(key.legacy_key_id()));
    }
    config.hashed_subpackets =
        data.into_iter().map(Subpacket::regular).collect::<Result<_, _>>().map_err(PgpError::create)?;
    Ok((key, config))
}
