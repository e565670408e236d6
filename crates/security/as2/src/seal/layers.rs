//! The layers of an outgoing message. Containers use BER of indefinite length, because their size is not known in advance.

use std::io::Write;

use flate2::write::ZlibEncoder;
use flotilla_ber::der::{self, CONSTRUCTED, END, INDEFINITE, OCTET_STRING};
use ring::digest::Context;

use crate::cms::cipher::ContentCipher;
use crate::cms::{Encryption, Signing, oid};
use crate::error::SealError;
use crate::headers::Headers;
use crate::mime::{signature_part, signed_type};
use crate::random;

const COMPRESSION_FAILED: SealError = SealError::Library("compression");

pub(super) struct Layer {
    /// The bytes before the content, until they have been written.
    start: Vec<u8>,
    kind: Kind,
}

enum Kind {
    Compress(ZlibEncoder<Vec<u8>>),
    Sign { signing: Signing, hash: Box<Context>, boundary: String, now_ms: u64 },
    Encrypt { cipher: Box<ContentCipher>, buffer: Vec<u8> },
}

impl Layer {
    pub(super) fn compress() -> (Self, Headers) {
        let fields = [der::integer(0), der::identified(oid::ZLIB, &[])].concat();
        let mut start = der::open_container(oid::COMPRESSED_DATA, &fields, &der::identifier(oid::DATA));
        start.extend([OCTET_STRING | CONSTRUCTED, INDEFINITE]);
        let kind = Kind::Compress(ZlibEncoder::new(Vec::new(), flate2::Compression::default()));
        (Self { start, kind }, container_headers("compressed-data", "smime.p7z"))
    }

    pub(super) fn sign(signing: &Signing, now_ms: u64) -> Result<(Self, Headers), SealError> {
        signing.padding()?;
        // The file cannot be searched for the boundary in advance, so the boundary must be unpredictable.
        let boundary = format!("=_{}", hex::encode(random::bytes(16)?));
        let headers = Headers::from_iter([("Content-Type", signed_type(&boundary, &signing.digest.to_string()))]);
        let start = format!("--{boundary}\r\n").into_bytes();
        let kind = Kind::Sign { signing: signing.clone(), hash: Box::new(signing.digest.start()), boundary, now_ms };
        Ok((Self { start, kind }, headers))
    }

    pub(super) fn encrypt(encryption: &Encryption) -> Result<(Self, Headers), SealError> {
        let (start, cipher) = encryption.start()?;
        let smime_type = if encryption.cipher.is_gcm() { "authEnveloped-data" } else { "enveloped-data" };
        let kind = Kind::Encrypt { cipher: Box::new(cipher), buffer: Vec::new() };
        Ok((Self { start, kind }, container_headers(smime_type, "smime.p7m")))
    }

    pub(super) fn begin_with(&mut self, head: &[u8]) {
        self.start = [head, &self.start].concat();
    }

    pub(super) fn signed_hash(&self) -> Option<Context> {
        if let Kind::Sign { hash, .. } = &self.kind { Some(Context::clone(hash)) } else { None }
    }

    pub(super) fn write(&mut self, bytes: &[u8], is_last: bool, output: &mut Vec<u8>) -> Result<(), SealError> {
        output.append(&mut self.start);
        match &mut self.kind {
            Kind::Compress(zlib) => {
                zlib.write_all(bytes).map_err(|_| COMPRESSION_FAILED)?;
                if is_last {
                    zlib.try_finish().map_err(|_| COMPRESSION_FAILED)?;
                }
                write_piece(zlib.get_ref(), output);
                zlib.get_mut().clear();
                if is_last {
                    output.extend(END.repeat(6));
                }
            }
            Kind::Sign { signing, hash, boundary, now_ms } => {
                hash.update(bytes);
                output.extend_from_slice(bytes);
                if is_last {
                    let signature = signing.signed_data(Context::clone(hash).finish().as_ref(), &[], *now_ms)?;
                    output.extend(signature_part(boundary, &signature));
                }
            }
            Kind::Encrypt { cipher, buffer } => {
                cipher.push(bytes, buffer).map_err(|_| SealError::TooLarge)?;
                write_piece(buffer, output);
                if is_last {
                    let (last, tag) = cipher.finish_encryption();
                    write_piece(&last, output);
                    output.extend(END.repeat(2));
                    write_piece(tag.as_ref().map_or(&[], |tag| tag.as_slice()), output);
                    output.extend(END.repeat(3));
                }
            }
        }
        Ok(())
    }
}

fn write_piece(bytes: &[u8], output: &mut Vec<u8>) {
    if !bytes.is_empty() {
        der::write(OCTET_STRING, &[bytes], output);
    }
}

fn container_headers(smime_type: &str, name: &str) -> Headers {
    Headers::from_iter([
        ("Content-Type", format!("application/pkcs7-mime; smime-type={smime_type}; name=\"{name}\"")),
        ("Content-Transfer-Encoding", "binary".to_owned()),
        ("Content-Disposition", format!("attachment; filename=\"{name}\"")),
    ])
}
