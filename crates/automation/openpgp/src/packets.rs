//! The packets of a message that is being written (RFC 9580, sections 4.2 and 10.3).
//!
//! The library's message builder accepts a file name but writes an empty one, and some receivers use it to name the decrypted file.
//! So the packets are assembled here. The library still produces the signatures and the ciphertext.

use std::io::{self, BufRead, Chain, Cursor, Read, Write};

use pgp::{
    packet::{
        OnePassSignature, PacketTrait, SignatureConfig, SignatureHasher, SignatureType, SignatureVersionSpecific,
    },
    types::{Fingerprint, Password, SigningKey, Tag},
};

use crate::{PgpError, validity::timestamp};

/// The length of a part is a power of two.
const PART_BYTES_LOG: u8 = 16;

/// One packet with a body of unknown length, as a sequence of parts.
pub(crate) struct Packet<R> {
    body: Chain<Cursor<Vec<u8>>, R>,
    part: Cursor<Vec<u8>>,
    has_ended: bool,
}

impl<R: Read> Packet<R> {
    /// The body is `start` followed by `rest`.
    pub(crate) fn new(tag: Tag, start: Vec<u8>, rest: R) -> Self {
        Self { body: Cursor::new(start).chain(rest), part: Cursor::new(vec![0xc0 | u8::from(tag)]), has_ended: false }
    }
}

impl<R: Read> Read for Packet<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.part.fill_buf()?.is_empty() && !self.has_ended {
            self.part.set_position(0);
            let part = self.part.get_mut();
            part.clear();
            part.push(0xe0 | PART_BYTES_LOG);
            let length = self.body.by_ref().take(1 << PART_BYTES_LOG).read_to_end(part)? as u32;
            self.has_ended = length < 1 << PART_BYTES_LOG;
            if self.has_ended {
                part.splice(..1, [0xff].into_iter().chain(length.to_be_bytes()));
            }
        }
        self.part.read(buffer)
    }
}

struct Hashed<R> {
    input: R,
    hasher: Option<SignatureHasher>,
}

impl<R: Read> Read for Hashed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.input.read(buffer)?;
        if let Some(hasher) = &mut self.hasher {
            hasher.write_all(&buffer[..length])?;
        }
        Ok(length)
    }
}

/// The file and its name, surrounded by signature packets if the file is signed.
pub(crate) struct Contents<'a, R> {
    /// Holds the one-pass signature packet at first, and the signature at the end.
    pending: Cursor<Vec<u8>>,
    literal: Packet<Hashed<R>>,
    signer: Option<&'a dyn SigningKey>,
}

impl<'a, R: Read> Contents<'a, R> {
    pub(crate) fn new(
        input: R,
        name: &str,
        signer: Option<(&'a dyn SigningKey, SignatureConfig)>,
        now_ms: u64,
    ) -> Result<Self, PgpError> {
        let name = &name.as_bytes()[..name.floor_char_boundary(255)];
        let header = [&[b'b', name.len() as u8], name, &timestamp(now_ms).as_secs().to_be_bytes()].concat();
        let mut pending = Vec::new();
        if let Some((key, config)) = &signer {
            announcement(*key, config).to_writer_with_header(&mut pending).map_err(PgpError::create)?;
        }
        let (signer, config) = signer.unzip();
        let hasher = config.map(SignatureConfig::into_hasher).transpose().map_err(PgpError::create)?;
        let literal = Packet::new(Tag::LiteralData, header, Hashed { input, hasher });
        Ok(Self { pending: Cursor::new(pending), literal, signer })
    }
}

fn announcement(key: &dyn SigningKey, config: &SignatureConfig) -> OnePassSignature {
    let kind = SignatureType::Binary;
    let hash = config.hash_alg;
    let algorithm = config.pub_alg;
    match (&config.version_specific, key.fingerprint()) {
        (SignatureVersionSpecific::V6 { salt }, Fingerprint::V6(fingerprint)) => {
            OnePassSignature::v6(kind, hash, algorithm, salt.clone(), fingerprint)
        }
        _ => OnePassSignature::v3(kind, hash, algorithm, key.legacy_key_id()),
    }
}

impl<R: Read> Read for Contents<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.pending.fill_buf()?.is_empty() && !buffer.is_empty() {
            let length = self.literal.read(buffer)?;
            if length > 0 {
                return Ok(length);
            }
            if let Some((hasher, key)) = self.literal.body.get_mut().1.hasher.take().zip(self.signer) {
                let signature = hasher.sign(key, &Password::empty()).map_err(io::Error::other)?;
                signature.to_writer_with_header(self.pending.get_mut()).map_err(io::Error::other)?;
            }
        }
        self.pending.read(buffer)
    }
}
