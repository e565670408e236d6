//! Sanitises text from programs and receivers for use in one line of a log, a table or a page.

/// Converts bytes to one line of plain text, without terminal control characters or bidirectional overrides.
pub(super) fn one_line(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let words = text.split(|character: char| character.is_whitespace() || steers(character));
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Returns up to `bytes_max` bytes from the start of a text, without a partial character at the end. The input may be cut off anywhere.
pub(super) fn beginning(bytes: &[u8], bytes_max: usize) -> String {
    let cut = &bytes[..bytes.len().min(bytes_max)];
    let mut text = one_line(&cut[..cut.len() - half_character(cut)]);
    // Each invalid UTF-8 byte has become a three-byte replacement character.
    text.truncate(text.floor_char_boundary(bytes_max));
    text
}

fn steers(character: char) -> bool {
    let turns =
        matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    turns || character == '\u{feff}' || character.is_control()
}

/// The length of an incomplete character at the end.
fn half_character(bytes: &[u8]) -> usize {
    let is_half = |length: &usize| match std::str::from_utf8(&bytes[bytes.len() - length..]) {
        Err(error) => error.valid_up_to() == 0 && error.error_len().is_none(),
        Ok(_) => false,
    };
    (1..=bytes.len().min(3)).find(is_half).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terminal_controls_and_line_breaks_are_removed() {
        assert_eq!(one_line(b"a\r\n  b\x1b[2Jc\x07\x7f \xc2\x9b31md\0"), "a b [2Jc 31md");
        assert_eq!(one_line("abc\u{202e}fed\u{2069} \u{feff}x\u{2028}y".as_bytes()), "abc fed x y");
        assert_eq!(one_line("<b>&amp; Übergröße 価格".as_bytes()), "<b>&amp; Übergröße 価格");
        assert_eq!(one_line(b"\xff\xfe"), "\u{fffd}\u{fffd}");
        assert_eq!(one_line(b" \n"), "");
    }

    #[test]
    fn a_text_is_truncated_at_a_character_boundary() {
        for (text, bytes_max, expected) in
            [("äöü", 6, "äöü"), ("äöü", 5, "äö"), ("äöü", 1, ""), ("価格", 5, "価"), ("a🚢", 4, "a"), ("a🚢", 5, "a🚢")]
        {
            assert_eq!(beginning(text.as_bytes(), bytes_max), expected, "{text} to {bytes_max}");
        }
        assert_eq!(beginning(&"ä".as_bytes()[..1], 9), "", "the sender stopped within a character");
        assert_eq!(beginning(&[0xff; 9], 9), "\u{fffd}".repeat(3));
        assert_eq!(beginning(b"", 9), "");
    }
}
