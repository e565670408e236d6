//! Detects a file's format: PEM in any text encoding, or binary.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use zeroize::Zeroizing;

use super::ber::to_der;
use crate::certificate::CertificateError;

const BEGIN: &str = "-----BEGIN ";
const BYTE_ORDER_MARK: char = '\u{feff}';

/// A file, told apart by its contents and never by its name.
pub(crate) enum Content {
    Pem(Vec<pem::Pem>),
    /// A sequence in DER or BER.
    Binary(Zeroizing<Vec<u8>>),
    Unknown,
}

impl Content {
    pub(crate) fn of(file: &[u8]) -> Result<Self, CertificateError> {
        let text = text_of(file);
        if let Some(text) = text.as_deref().filter(|text| text.contains(BEGIN)) {
            let blocks = pem::parse_many(plain_lines(text).as_bytes()).map_err(|_| CertificateError::Damaged)?;
            return Ok(match blocks.as_slice() {
                // PKCS#12 has no text form of its own, but some programs send it like this.
                [container] if container.tag() == "PKCS12" => {
                    Self::Binary(Zeroizing::new(container.contents().to_vec()))
                }
                _ => Self::Pem(blocks),
            });
        }
        if is_sequence(file) {
            return Ok(Self::Binary(Zeroizing::new(without_line_end(file).to_vec())));
        }
        // Base64 without the lines around it, as key vaults hand it out.
        let digits = text.map(|text| {
            let mut digits = Zeroizing::new(String::with_capacity(text.len()));
            digits.extend(text.trim_start_matches(BYTE_ORDER_MARK).split_whitespace());
            digits
        });
        let bytes = digits.and_then(|digits| STANDARD.decode(digits.as_bytes()).ok()).map(Zeroizing::new);
        Ok(bytes.filter(|bytes| is_sequence(bytes)).map_or(Self::Unknown, Self::Binary))
    }
}

fn is_sequence(bytes: &[u8]) -> bool {
    bytes.first() == Some(&0x30)
}

/// Without the end of a line that a program for text has added to a binary file. The last byte of the file itself may look like one.
fn without_line_end(file: &[u8]) -> &[u8] {
    let shorter = file.trim_ascii_end();
    if shorter.len() < file.len() && to_der(file).is_none() && to_der(shorter).is_some() { shorter } else { file }
}

/// A text file: UTF-16 as Windows programs write it, with its mark or without; else what is ASCII or a superset of it.
fn text_of(file: &[u8]) -> Option<Zeroizing<String>> {
    let text = match file {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [first, 0, second, 0, ..] if *first != 0 && *second != 0 => utf16(file, u16::from_le_bytes),
        [0, first, 0, second, ..] if *first != 0 && *second != 0 => utf16(file, u16::from_be_bytes),
        // A comment may be in Latin-1; what matters is ASCII.
        _ if file.contains(&0) => return None,
        _ => String::from_utf8_lossy(file).into_owned(),
    };
    Some(Zeroizing::new(text))
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> String {
    let units = bytes.chunks_exact(2).map(|pair| unit([pair[0], pair[1]]));
    let mut text = String::with_capacity(bytes.len() * 2);
    text.extend(char::decode_utf16(units).map(|character| character.unwrap_or(char::REPLACEMENT_CHARACTER)));
    text
}

/// Without byte-order marks, of which files that were put together have several, and without empty lines, which the parser
/// takes for the end of a block's headers. Keys in OpenSSL's old encrypted form have such headers: they keep theirs.
fn plain_lines(text: &str) -> Zeroizing<String> {
    let has_headers = text.contains("Proc-Type:");
    let mut plain = Zeroizing::new(String::with_capacity(text.len() + 1));
    for line in text.split('\n') {
        let line = line.trim_matches([BYTE_ORDER_MARK, ' ', '\t', '\r']);
        if has_headers || !line.is_empty() {
            plain.push_str(line);
            plain.push('\n');
        }
    }
    plain
}
