//! The contents of files that only signal the end of a transfer.

use ring::digest::{SHA256, digest};

use crate::ids::Sha256;

const WORDS: [&str; 14] =
    ["", "0", "1", "complete", "done", "end", "eof", "finished", "go", "ok", "ready", "success", "trigger", "x"];
/// The `echo` of Windows keeps the blank before its `>`.
const ENDS: [&str; 4] = ["", "\n", "\r\n", " \r\n"];
/// The longest text, in UTF-16.
const BYTES_MAX: u64 = 24;

/// A text as it is, and as PowerShell saves it.
fn encodings(text: String) -> [Vec<u8>; 2] {
    let wide = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    [text.into_bytes(), wide]
}

/// Whether a file has one of these words and nothing else. The state knows only the checksum of a file, and a short one may be a payment.
pub fn is_trigger_word(length: u64, checksum: Sha256) -> bool {
    let spellings = |word: &str| {
        let (first, rest) = word.split_at(word.len().min(1));
        [word.to_owned(), word.to_uppercase(), first.to_uppercase() + rest]
    };
    let lines = |word: String| ENDS.map(|end| format!("{word}{end}"));
    let mut files = WORDS.into_iter().flat_map(spellings).flat_map(lines).flat_map(encodings);
    length <= BYTES_MAX
        && files.any(|file| file.len() as u64 == length && digest(&SHA256, &file).as_ref() == checksum.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_payment_is_no_trigger() {
        let is_trigger = |file: &[u8]| {
            is_trigger_word(file.len() as u64, Sha256(digest(&SHA256, file).as_ref().try_into().unwrap()))
        };
        for file in [&b"ok"[..], b"Done\n", b"FINISHED \r\n", b"\n", b"1\n", b"\xff\xfeo\0k\0\r\0\n\0"] {
            assert!(is_trigger(file), "{file:?}");
        }
        assert!(!is_trigger(b"A;100") && !is_trigger(b"ok 7"));
    }
}
