//! Decodes text that users type, paste or save, regardless of their editor.
//!
//! The result is the same with or without a byte-order mark, in UTF-8 or UTF-16, and with any line endings. Other encodings are rejected,
//! and the error names the offending line. Guessing a code page could silently change names and passwords.

use thiserror::Error;
use zeroize::Zeroizing;

const BYTE_ORDER_MARK: char = '\u{feff}';
/// Delimits code blocks in chats and READMEs, and is often copied along with the code.
const MARKDOWN_FENCE: &str = "```";

/// Why the bytes could not be decoded as text.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum TextError {
    #[error(
        "line {line} is not UTF-8 but uses an older encoding such as Latin-1 or Windows-1252: save the text as UTF-8"
    )]
    CodePage {
        /// Starts at 1.
        line: usize,
    },
    #[error("this text is malformed UTF-16: save it again as UTF-8")]
    DamagedUtf16,
    #[error("this text is UTF-32: save it as UTF-8")]
    Utf32,
    #[error("this is not a text file")]
    Binary,
}

/// Why the text does not contain a usable secret.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SecretTextError {
    #[error(transparent)]
    Text(#[from] TextError),
    #[error("the first line must contain the secret, but it is empty")]
    Empty,
    #[error("the secret begins or ends with a space: remove it")]
    Blank,
    #[error("the first line is a Markdown fence (```): keep only the line between the fences")]
    MarkdownFence,
}

/// Decodes the bytes, removes byte-order marks and converts line endings to `\n`.
pub fn decode(bytes: &[u8]) -> Result<String, TextError> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Err(TextError::Utf32),
        [0xff, 0xfe, rest @ ..] => decode_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => decode_utf16(rest, u16::from_be_bytes),
        // UTF-16 without a byte-order mark, which some programs write when their output is redirected.
        [first, 0, second, 0, ..] if *first != 0 && *second != 0 => decode_utf16(bytes, u16::from_le_bytes),
        [0, first, 0, second, ..] if *first != 0 && *second != 0 => decode_utf16(bytes, u16::from_be_bytes),
        _ if bytes.contains(&0) => Err(TextError::Binary),
        _ => {
            let text = std::str::from_utf8(bytes)
                .map_err(|error| TextError::CodePage { line: line_at(bytes, error.valid_up_to()) })?;
            Ok(plain(text.chars(), bytes.len()))
        }
    }
}

/// Reads a new secret from the first line. Leading or trailing blanks are rejected, because the user would not type them later.
pub fn new_secret(bytes: &[u8]) -> Result<Zeroizing<String>, SecretTextError> {
    let text = Zeroizing::new(decode(bytes)?);
    let line = first_line(&text)?;
    if line.trim_matches(is_blank).len() < line.len() {
        return Err(SecretTextError::Blank);
    }
    Ok(Zeroizing::new(line.to_owned()))
}

/// Reads an existing secret from the first line of a file, and trims leading and trailing blanks.
pub fn saved_secret(bytes: &[u8]) -> Result<Zeroizing<String>, SecretTextError> {
    let text = Zeroizing::new(decode(bytes)?);
    Ok(Zeroizing::new(first_line(&text)?.trim_matches(is_blank).to_owned()))
}

fn first_line(text: &str) -> Result<&str, SecretTextError> {
    let line = text.lines().next().unwrap_or_default();
    if line.trim_matches(is_blank).is_empty() {
        return Err(SecretTextError::Empty);
    }
    if line.starts_with(MARKDOWN_FENCE) {
        return Err(SecretTextError::MarkdownFence);
    }
    Ok(line)
}

/// Whether a character is invisible at the end of a line, such as any kind of space, a joiner or a direction mark.
fn is_blank(character: char) -> bool {
    character.is_whitespace() || matches!(character, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | BYTE_ORDER_MARK)
}

fn decode_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, TextError> {
    let (pairs, []) = bytes.as_chunks() else { return Err(TextError::DamagedUtf16) };
    let characters = char::decode_utf16(pairs.iter().copied().map(unit));
    if characters.clone().any(|character| character.is_err()) {
        return Err(TextError::DamagedUtf16);
    }
    // One UTF-16 code unit takes up to three bytes in UTF-8.
    Ok(plain(characters.flatten(), bytes.len() * 3 / 2))
}

/// Reserves `length_max_bytes` up front. The text may be a secret, and a reallocation would leave a copy that is never wiped.
fn plain(characters: impl Iterator<Item = char>, length_max_bytes: usize) -> String {
    let mut text = String::with_capacity(length_max_bytes);
    let mut follows_return = false;
    for character in characters {
        let is_pair = follows_return && character == '\n';
        follows_return = character == '\r';
        match character {
            // The preceding `\r` has already ended the line.
            '\n' if is_pair => {}
            '\r' => text.push('\n'),
            // Concatenated files have a byte-order mark at the start of each part.
            BYTE_ORDER_MARK if text.is_empty() || text.ends_with('\n') => {}
            other => text.push(other),
        }
    }
    text
}

fn line_at(bytes: &[u8], end: usize) -> usize {
    let before = &bytes[..end];
    let returns = before.iter().filter(|byte| **byte == b'\r').count();
    let pairs = before.windows(2).filter(|pair| pair == b"\r\n").count();
    before.iter().filter(|byte| **byte == b'\n').count() + returns - pairs + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, bytes_of: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes_of).collect()
    }

    #[test]
    fn all_supported_encodings_decode_to_the_same_text() {
        let text = "naïve = \"Zürich 東京 🚢\"\nb = 2\n";
        let marked = format!("\u{feff}{text}");
        for (saved, name) in [
            (text.as_bytes().to_vec(), "UTF-8"),
            (marked.as_bytes().to_vec(), "UTF-8 with a mark"),
            (text.replace('\n', "\r\n").into_bytes(), "Windows line ends"),
            (text.replace('\n', "\r").into_bytes(), "old Mac line ends"),
            (text.replacen('\n', "\r\n", 1).into_bytes(), "mixed line ends"),
            (utf16(&marked, u16::to_le_bytes), "UTF-16 of Windows"),
            (utf16(&marked, u16::to_be_bytes), "UTF-16, big end first"),
            (utf16(text, u16::to_le_bytes), "UTF-16 without a mark"),
            (utf16(text, u16::to_be_bytes), "UTF-16 without a mark, big end first"),
        ] {
            assert_eq!(decode(&saved).as_deref(), Ok(text), "{name}");
        }
        assert_eq!(decode("a\n\r\n\r\rb".as_bytes()).as_deref(), Ok("a\n\n\n\nb"), "empty lines stay");
        assert_eq!(decode("\u{feff}a\n\u{feff}b".as_bytes()).as_deref(), Ok("a\nb"), "two files in one");
        assert_eq!(decode(b"").as_deref(), Ok(""));
    }

    #[test]
    fn unsupported_encodings_are_reported_with_the_line_number() {
        for (saved, expected) in [
            (&b"a = 1\nname = \"Z\xfcrich\"\n"[..], TextError::CodePage { line: 2 }),
            (b"a = 1\r\n\r\nname = \"Z\xfcrich\"\r\n", TextError::CodePage { line: 3 }),
            (b"a = 1\rname = \"Z\xfcrich\"\r", TextError::CodePage { line: 2 }),
            (b"\xff\xfea", TextError::DamagedUtf16),
            (b"\xff\xfe\x00\xd8", TextError::DamagedUtf16),
            (b"\xff\xfe\0\0a\0\0\0", TextError::Utf32),
            (b"\x7fELF\x02\0\0\0", TextError::Binary),
        ] {
            assert_eq!(decode(saved), Err(expected));
        }
    }

    #[test]
    fn a_secret_consists_of_the_visible_text_on_the_first_line() {
        for saved in ["s3cret pass", "s3cret pass\n", "\u{feff}s3cret pass\r\n", "s3cret pass\rnotes\r"] {
            assert_eq!(new_secret(saved.as_bytes()).unwrap().as_str(), "s3cret pass", "{saved:?}");
        }
        for blank in ["s3cret ", " s3cret", "s3cret\t\r\n", "s3cret\u{a0}", "s3cret\u{200b}\n"] {
            assert_eq!(new_secret(blank.as_bytes()), Err(SecretTextError::Blank), "{blank:?}");
            assert_eq!(saved_secret(blank.as_bytes()).unwrap().as_str(), "s3cret", "{blank:?}");
        }
        for (refused, expected) in [
            ("", SecretTextError::Empty),
            (" \n", SecretTextError::Empty),
            ("\ns3cret\n", SecretTextError::Empty),
            ("```\ns3cret\n```\n", SecretTextError::MarkdownFence),
        ] {
            assert_eq!(new_secret(refused.as_bytes()), Err(expected.clone()), "{refused:?}");
            assert_eq!(saved_secret(refused.as_bytes()), Err(expected), "{refused:?}");
        }
        assert!(matches!(new_secret(b"p\xe4ss"), Err(SecretTextError::Text(TextError::CodePage { line: 1 }))));
    }
}
