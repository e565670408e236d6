//! The text of a cleartext-signed message (RFC 9580, section 7). It is read as bytes, so it may have any encoding.

use crate::{PgpError, armor::Armor};

/// The signature follows the text and names the hash, so the text must be buffered, in two copies.
const BYTES_MAX: usize = 8 << 20;

#[derive(Default)]
pub(crate) struct Cleartext {
    /// The signed form: CRLF between lines, and no line ending after the last.
    pub signed: Vec<u8>,
    /// The text with the sender's line endings.
    pub text: Vec<u8>,
    /// The number of lines with trailing whitespace. The signature does not cover that whitespace, so it is removed from the text.
    pub trimmed_lines: u64,
}

impl Cleartext {
    /// Reads from the block's first line up to the start of its signatures.
    pub(crate) fn read(armor: &mut Armor<'_>, unix_line_ends: bool) -> Result<Self, PgpError> {
        let mut cleartext = Self::default();
        let mut is_in_headers = true;
        let mut left = BYTES_MAX;
        if !armor.text_line(left)?.trim_ascii().is_empty() {
            return Err(PgpError::Damaged);
        }
        loop {
            let line = armor.text_line(left)?;
            let too_large = PgpError::Unsupported("is cleartext-signed and larger than 8 MiB");
            left = left.checked_sub(line.len()).ok_or(too_large)?;
            let unquoted = line.strip_prefix(&armor.quote[..]).or(line.strip_prefix(armor.quote.trim_ascii_end()));
            let line = unquoted.unwrap_or(&line);
            match line.trim_ascii_end() {
                b"" if is_in_headers => is_in_headers = false,
                header if is_in_headers && header.starts_with(b"Hash:") => {}
                header if is_in_headers && header.contains(&b':') => armor.outside_lines += 1,
                _ if is_in_headers => return Err(PgpError::Damaged),
                b"-----BEGIN PGP SIGNATURE-----" => return Ok(cleartext),
                _ => cleartext.add(line.strip_prefix(b"- ").unwrap_or(line), unix_line_ends),
            }
        }
    }

    fn add(&mut self, line: &[u8], unix_line_ends: bool) {
        let end: &[u8] = if line.ends_with(b"\r\n") { b"\r\n" } else { b"\n" };
        let length = line.iter().rposition(|byte| !b" \t\r\n".contains(byte)).map_or(0, |at| at + 1);
        self.trimmed_lines += u64::from(length + end.len() < line.len());
        if !self.text.is_empty() {
            self.signed.extend_from_slice(b"\r\n");
        }
        self.signed.extend_from_slice(&line[..length]);
        self.text.extend_from_slice(&line[..length]);
        self.text.extend_from_slice(if unix_line_ends { b"\n" } else { end });
    }
}
