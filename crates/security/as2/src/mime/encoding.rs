//! The transfer encodings of MIME. No result depends on how the input is cut into pieces.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use flotilla_ber::der::SEQUENCE;

use crate::error::Cause;
use crate::headers::{Headers, one_line};

const BAD_BASE64: Cause = Cause::Malformed("the base64 text is invalid");
const UNPADDED: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::RequireNone)
        .with_decode_allow_trailing_bits(true),
);
/// The bytes that fill a base64 line of 76 characters.
const LINE_BYTES: usize = 57;
/// The longest run of blanks that quoted-printable can drop at the end of a line.
const BLANKS_MAX: usize = 1000;

pub(crate) enum TransferDecoder {
    Binary,
    Base64 {
        digits: Vec<u8>,
        is_padded: bool,
    },
    /// `held` is an incomplete escape, or blanks that may turn out to end their line.
    QuotedPrintable {
        held: Vec<u8>,
    },
    /// BER in binary or base64. Products state this encoding wrongly or not at all, so the first byte decides.
    Ber,
}

impl TransferDecoder {
    pub(crate) fn of(headers: &Headers) -> Result<Self, Cause> {
        let name = headers.get("Content-Transfer-Encoding").unwrap_or("binary");
        match name.trim_matches('"').to_ascii_lowercase().as_str() {
            "binary" | "8bit" | "7bit" => Ok(Self::Binary),
            "base64" => Ok(Self::base64()),
            "quoted-printable" => Ok(Self::QuotedPrintable { held: Vec::new() }),
            other => Err(Cause::Unsupported(format!("the transfer encoding {}", one_line(other)))),
        }
    }

    fn base64() -> Self {
        Self::Base64 { digits: Vec::new(), is_padded: false }
    }

    /// Returns the decoded bytes, which are either `input` or the new contents of `buffer`.
    pub(crate) fn push<'a>(&mut self, input: &'a [u8], buffer: &'a mut Vec<u8>) -> Result<&'a [u8], Cause> {
        buffer.clear();
        match self {
            Self::Binary => return Ok(input),
            Self::Ber => {
                let input = input.trim_ascii_start();
                if let Some(first) = input.first() {
                    *self = if *first == SEQUENCE { Self::Binary } else { Self::base64() };
                    return self.push(input, buffer);
                }
            }
            Self::Base64 { digits, is_padded } => {
                for &byte in input.iter().filter(|byte| !byte.is_ascii_whitespace()) {
                    match byte {
                        b'=' => *is_padded = true,
                        _ if *is_padded => return Err(BAD_BASE64),
                        _ => digits.push(byte),
                    }
                }
                let whole = digits.len() / 4 * 4;
                UNPADDED.decode_vec(&digits[..whole], buffer).map_err(|_| BAD_BASE64)?;
                digits.drain(..whole);
            }
            Self::QuotedPrintable { held } => input.iter().for_each(|byte| unquote(*byte, held, buffer)),
        }
        Ok(buffer)
    }

    /// Returns the last bytes.
    pub(crate) fn finish(&mut self) -> Result<Vec<u8>, Cause> {
        match self {
            Self::Binary | Self::Ber => Ok(Vec::new()),
            Self::Base64 { digits, .. } => UNPADDED.decode(digits).map_err(|_| BAD_BASE64),
            Self::QuotedPrintable { held } if held.trim_ascii_end() == b"=" => Ok(Vec::new()),
            Self::QuotedPrintable { held } if held.ends_with(b"\r") => Ok(held.clone()),
            Self::QuotedPrintable { held } => Ok(held.trim_ascii_end().to_vec()),
        }
    }

    pub(crate) fn decode_all(mut self, input: &[u8]) -> Result<Vec<u8>, Cause> {
        let mut decoded = self.push(input, &mut Vec::new())?.to_vec();
        decoded.extend(self.finish()?);
        Ok(decoded)
    }
}

/// Decodes one byte of quoted-printable. An invalid escape is kept as it is, which RFC 2045 recommends.
fn unquote(byte: u8, held: &mut Vec<u8>, output: &mut Vec<u8>) {
    let digit = |byte: u8| char::from(byte).to_digit(16).map(|digit| digit as u8);
    if let [b'=', high] = held[..]
        && let Some(high) = digit(high)
    {
        if let Some(low) = digit(byte) {
            held.clear();
            return output.push(high << 4 | low);
        }
        output.append(held);
    }
    if byte == b'\n' {
        if !held.starts_with(b"=") {
            output.extend_from_slice(if held.ends_with(b"\r") { b"\r\n" } else { b"\n" });
        }
        return held.clear();
    }
    let is_blank = matches!(byte, b' ' | b'\t' | b'\r');
    let is_first_digit = held == b"=" && digit(byte).is_some();
    if held.ends_with(b"\r") || held.len() > BLANKS_MAX || !(is_blank || is_first_digit) {
        output.append(held);
    }
    if is_blank || is_first_digit || byte == b'=' { held.push(byte) } else { output.push(byte) }
}

/// Writes lines of 76 characters.
#[derive(Default)]
pub(crate) struct Base64Encoder {
    held: Vec<u8>,
}

impl Base64Encoder {
    pub(crate) fn push(&mut self, input: &[u8], output: &mut Vec<u8>) {
        self.held.extend_from_slice(input);
        let whole = self.held.len() / LINE_BYTES * LINE_BYTES;
        write_lines(&self.held[..whole], output);
        self.held.drain(..whole);
    }

    pub(crate) fn finish(&self, output: &mut Vec<u8>) {
        write_lines(&self.held, output);
    }
}

fn write_lines(bytes: &[u8], output: &mut Vec<u8>) {
    let mut text = String::new();
    for line in bytes.chunks(LINE_BYTES) {
        STANDARD.encode_string(line, &mut text);
        text.push_str("\r\n");
    }
    output.extend_from_slice(text.as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decoding_does_not_depend_on_the_pieces() {
        let cases = [
            ("base64", "YWJj\r\nZGU=\r\n", Some("abcde")),
            ("BASE64", " YW Jj\nZA", Some("abcd")),
            ("base64", "YQ==YQ==", None),
            ("base64", "YWJjZ", None),
            ("base64", "YW*j", None),
            ("quoted-printable", "a=3Db=c3=A4 c", Some("a=bä c")),
            ("quoted-printable", "soft=\r\nly= \nend=", Some("softlyend")),
            ("quoted-printable", "blanks \t\r\nkept=20\nlast  ", Some("blanks\r\nkept \nlast")),
            ("quoted-printable", "=4x =zz ==41 a\rb =4\n", Some("=4x =zz =A a\rb =4\n")),
        ];
        for (encoding, input, expected) in cases {
            for size in 1..=input.len() {
                let mut decoder =
                    TransferDecoder::of(&Headers::from_iter([("content-transfer-encoding", encoding)])).unwrap();
                let mut decode = || {
                    let mut output = Vec::new();
                    for piece in input.as_bytes().chunks(size) {
                        output.extend_from_slice(decoder.push(piece, &mut Vec::new()).ok()?);
                    }
                    String::from_utf8([output, decoder.finish().ok()?].concat()).ok()
                };
                assert_eq!(decode().as_deref(), expected, "{input:?} in pieces of {size}");
            }
        }
    }
}
