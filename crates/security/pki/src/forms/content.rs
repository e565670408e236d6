//! Detects a file's format: PEM in any text encoding, or binary.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flotilla_ber::to_der;
use zeroize::Zeroizing;

use crate::certificate::CertificateError;

const BEGIN: &str = "-----BEGIN ";
const BYTE_ORDER_MARK: char = '\u{feff}';

/// A file's format, detected from its contents and never from its name.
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
                // PKCS#12 has no standard text form, but some programs wrap it in PEM.
                [container] if container.tag() == "PKCS12" => {
                    Self::Binary(Zeroizing::new(container.contents().to_vec()))
                }
                _ => Self::Pem(blocks),
            });
        }
        if is_sequence(file) {
            return Ok(Self::Binary(Zeroizing::new(without_line_end(file).to_vec())));
        }
        // Bare Base64 without PEM markers, as key vaults provide it.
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

/// Strips a line ending that a text tool has appended to a binary file. The file's real last byte may also look like a line ending.
fn without_line_end(file: &[u8]) -> &[u8] {
    let shorter = file.trim_ascii_end();
    if shorter.len() < file.len() && to_der(file).is_none() && to_der(shorter).is_some() { shorter } else { file }
}

/// Decodes a text file: UTF-16 as written by Windows programs, with or without a byte-order mark, or else ASCII or a superset of it.
fn text_of(file: &[u8]) -> Option<Zeroizing<String>> {
    let text = match file {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [first, 0, second, 0, ..] if *first != 0 && *second != 0 => utf16(file, u16::from_le_bytes),
        [0, first, 0, second, ..] if *first != 0 && *second != 0 => utf16(file, u16::from_be_bytes),
        // A comment may be in Latin-1, but the relevant parts are ASCII.
        _ if file.contains(&0) => return None,
        _ => String::from_utf8_lossy(file).into_owned(),
    };
    Some(Zeroizing::new(text))
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> String {
    let units = bytes.as_chunks().0.iter().copied().map(unit);
    let mut text = String::with_capacity(bytes.len() * 2);
    text.extend(char::decode_utf16(units).map(|character| character.unwrap_or(char::REPLACEMENT_CHARACTER)));
    text
}

/// Removes byte-order marks and empty lines. Concatenated files may have several marks, and the parser treats an empty line as the end of a
/// block's headers. Keys in OpenSSL's legacy encrypted format have such headers, so they keep their empty line.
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
