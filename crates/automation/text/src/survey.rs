//! Counts the kinds of bytes in a file, to tell whether it is in another character set than `from`. Most sets accept any byte, so the
//! conversion itself would succeed. Each rule needs evidence that text in `from` does not give.

use std::ops::RangeInclusive;

use crate::charset::{Charset, Encoding};
use crate::{Conversion, NL, TextDoubt};

/// The sequences of UTF-8 that outweigh one byte outside any sequence.
const SEQUENCES_PER_STRAY_BYTE: u64 = 4;
/// The space of Japanese text is U+3000, which is the digit 0 in the other byte order.
const IDEOGRAPHIC_ROW: u8 = 0x30;

pub(crate) struct Survey {
    counts: [u64; 256],
    /// The bytes above 127 that stand between two ASCII letters.
    inside_words: [u64; 256],
    total: u64,
    /// The two most recent bytes; the newer is the last.
    recent: [u8; 2],
    has_mark: bool,
    utf_8: Utf8Survey,
    /// The pairs of bytes that are a Latin, Greek, Cyrillic, Hebrew or Arabic character in UTF-16LE and in UTF-16BE.
    alphabetic_units: [u64; 2],
    /// The pairs of bytes that are Japanese spaces, punctuation or kana, in the same orders.
    kana_units: [u64; 2],
    /// The pairs of bytes that are LF, in the same orders.
    lf_units: [u64; 2],
    has_nul_unit: bool,
}

#[derive(Default)]
struct Utf8Survey {
    pending: Vec<u8>,
    follows_letter: bool,
    sequences: u64,
    stray_bytes: u64,
}

impl Utf8Survey {
    fn push(&mut self, byte: u8) {
        if !self.pending.is_empty() && byte & 0xC0 != 0x80 {
            self.stray_bytes += 1;
            self.pending.clear();
        }
        if byte.is_ascii() {
            self.follows_letter = byte.is_ascii_alphabetic();
            return;
        }
        self.pending.push(byte);
        match std::str::from_utf8(&self.pending).map(|text| text.chars().next()) {
            Err(error) if error.error_len().is_none() => return,
            Err(_) => self.stray_bytes += 1,
            // The end of "CAFÉ®" in Windows-1252 is a sequence too, but its character does not belong into a Latin word.
            Ok(character) => self.sequences += u64::from(!self.follows_letter || character.is_some_and(fits_latin)),
        }
        self.follows_letter = false;
        self.pending.clear();
    }

    fn is_utf_8(&self) -> bool {
        let stray_bytes = self.stray_bytes + u64::from(!self.pending.is_empty());
        self.sequences > SEQUENCES_PER_STRAY_BYTE * stray_bytes
    }
}

/// Latin letters and their accents, punctuation, symbols and emoji.
fn fits_latin(character: char) -> bool {
    matches!(
        u32::from(character),
        0xA0..=0x17F | 0x1A0..=0x1B0 | 0x218..=0x21B | 0x300..=0x328 | 0x1E00..=0x2BFF | 0xFE00..
    )
}

impl Survey {
    pub(crate) fn new() -> Self {
        Self {
            counts: [0; 256],
            inside_words: [0; 256],
            total: 0,
            recent: [0; 2],
            has_mark: false,
            utf_8: Utf8Survey::default(),
            alphabetic_units: [0; 2],
            kana_units: [0; 2],
            lf_units: [0; 2],
            has_nul_unit: false,
        }
    }

    pub(crate) fn push(&mut self, byte: u8) {
        let [before, last] = self.recent;
        self.counts[usize::from(byte)] += 1;
        if !last.is_ascii() && before.is_ascii_alphabetic() && byte.is_ascii_alphabetic() {
            self.inside_words[usize::from(last)] += 1;
        }
        if self.total % 2 == 1 {
            self.has_mark |= self.total == 1 && matches!([last, byte], [0xFF, 0xFE] | [0xFE, 0xFF]);
            self.push_unit(0, byte, last);
            self.push_unit(1, last, byte);
        }
        self.utf_8.push(byte);
        self.recent = [last, byte];
        self.total += 1;
    }

    fn push_unit(&mut self, order: usize, high: u8, low: u8) {
        self.alphabetic_units[order] += u64::from(high <= 0x06 && low >= b'\t');
        self.kana_units[order] += u64::from(high == IDEOGRAPHIC_ROW);
        self.lf_units[order] += u64::from([high, low] == [0, b'\n']);
        self.has_nul_unit |= [high, low] == [0, 0];
    }

    /// The values of the bytes that have occurred.
    pub(crate) fn bytes(&self) -> impl Iterator<Item = u8> {
        (0..=u8::MAX).filter(|byte| self.counts[usize::from(*byte)] > 0)
    }

    fn count(&self, is_counted: impl Fn(u8) -> bool) -> u64 {
        self.bytes().filter(|byte| is_counted(*byte)).map(|byte| self.counts[usize::from(byte)]).sum()
    }

    fn count_in(&self, range: RangeInclusive<u8>) -> u64 {
        self.count(|byte| range.contains(&byte))
    }

    /// Spaces, digits and LF of ASCII, which are control codes in EBCDIC.
    fn ascii_signs(&self) -> u64 {
        self.count(|byte| matches!(byte, b' ' | b'0'..=b'9' | b'\n'))
    }

    fn ascii_text(&self) -> u64 {
        self.count(|byte| matches!(byte, b' '..=b'~' | b'\t' | b'\r' | b'\n'))
    }

    pub(crate) fn doubt(&self, conversion: &Conversion) -> Option<TextDoubt> {
        let Conversion { from, to, .. } = *conversion;
        let seems = if from.is_utf_16() {
            self.instead_of_utf_16(from)
        } else if from.is_ebcdic() && self.is_ascii_rather_than(from) {
            Some("ASCII or UTF-8")
        } else if !from.is_ebcdic() && from.is_single_byte() && self.is_ebcdic_rather_than(from) {
            Some("EBCDIC")
        } else if from == to {
            // The bytes of each character stay as they are.
            None
        } else if (0..2).any(|order| self.is_utf_16(order) || self.has_wide_lines(order)) {
            Some("UTF-16")
        } else if !from.is_unicode() && self.is_binary(from) {
            return Some(TextDoubt::Binary);
        } else if from.is_ebcdic() || from.is_unicode() {
            None
        } else if self.utf_8.is_utf_8() {
            Some("UTF-8")
        } else if self.has_control_codes(from) {
            Some("a code page of Windows or DOS")
        } else {
            self.is_converted(from, to).then_some(to.name())
        };
        seems.map(|seems| TextDoubt::OtherCharset { seems, from: from.name() })
    }

    fn is_utf_16(&self, order: usize) -> bool {
        self.alphabetic_units[order] >= 2 && self.alphabetic_units[order] * 4 >= self.total
    }

    /// East Asian text in UTF-16 shows its form only in line endings, digits and separators.
    fn has_wide_lines(&self, order: usize) -> bool {
        self.lf_units[order] > 0
            && !self.has_nul_unit
            && self.alphabetic_units[order] >= 4
            && self.total.is_multiple_of(2)
    }

    fn instead_of_utf_16(&self, from: Charset) -> Option<&'static str> {
        let order = usize::from(from.encoding == Encoding::Utf16Be);
        let units = self.total / 2;
        let alphabetic = self.alphabetic_units[order];
        let kana = self.kana_units[order];
        if self.has_mark || units < 4 || alphabetic * 4 > units {
            return None;
        }
        if self.is_utf_16(1 - order) && self.alphabetic_units[1 - order] > 2 * kana {
            return Some(["UTF-16BE", "UTF-16LE"][order]);
        }
        // Kana and some ideographs consist of printable bytes too, but kana has its digit 0 in only one of the two positions.
        let is_kana = kana * 4 >= units && self.kana_units[1 - order] * 4 <= kana;
        let text = self.ascii_text();
        let high = self.count_in(0x80..=0xFF);
        let is_narrow = text + high == self.total && (high * 10 <= self.total || self.utf_8.is_utf_8());
        (is_narrow && (!is_kana || self.counts[usize::from(b'\n')] > 1)).then_some("ASCII or UTF-8")
    }

    fn is_ascii_rather_than(&self, ebcdic: Charset) -> bool {
        let is_plain = |byte: u8| ebcdic.character_of(byte).is_some_and(|one| one.is_ascii());
        let signs = self.ascii_signs();
        let high = self.count_in(0x80..=0xFF);
        let for_ascii = signs + self.count(|byte| byte.is_ascii_alphabetic() && !is_plain(byte));
        let for_ebcdic = self.count(|byte| byte == 0x40 || is_ebcdic_letter_or_digit(byte));
        let is_ascii = for_ascii >= 2 && for_ascii > 2 * for_ebcdic && self.ascii_text() * 10 >= self.total * 8;
        (is_ascii && (signs > 0 || high == 0)) || (signs > 0 && self.utf_8.is_utf_8())
    }

    fn is_ebcdic_rather_than(&self, from: Charset) -> bool {
        let letters = self.count(is_ebcdic_letter_or_digit);
        let spaces = self.count(|byte| matches!(byte, 0x40 | 0x15));
        let filling = self.counts[0];
        let punctuation = self
            .count(|byte| matches!(byte, 0x05 | 0x0D | 0x25 | 0x4B..=0x50 | 0x5A..=0x61 | 0x6B..=0x6F | 0x7A..=0x7F));
        // A Cyrillic word consists of the same bytes as one in EBCDIC.
        let is_latin = (0x80..=0xFF).filter_map(|byte| from.character_of(byte)).any(|one| one == 'é');
        letters >= 3
            && letters * 2 >= punctuation
            && (letters + spaces + filling + punctuation) * 100 >= self.total * 85
            && self.ascii_signs() * 50 <= self.total
            && (spaces > 0 || (is_latin && letters >= 8))
    }

    /// Random bytes have at least 7% of such codes. Text uses a few as separators, or to control a printer.
    fn is_binary(&self, from: Charset) -> bool {
        let is_odd = |byte: u8| {
            let character =
                if from.is_ebcdic() { from.character_of(byte) } else { byte.is_ascii().then_some(char::from(byte)) };
            character.is_some_and(|one| {
                one.is_control() && !matches!(one, '\0'..='\x03' | '\t'..='\x0F' | '\x1A'..='\x1F' | NL)
            })
        };
        self.bytes().filter(|byte| is_odd(*byte)).count() >= 3 && self.count(is_odd) * 50 >= self.total
    }

    /// ISO 8859 has control codes where Windows has the euro sign and quotation marks. 0x85 has its own rule.
    fn has_control_codes(&self, from: Charset) -> bool {
        let is_control = |byte: u8| from.character_of(byte).is_some_and(char::is_control);
        self.bytes().any(|byte| !byte.is_ascii() && byte != 0x85 && is_control(byte))
    }

    /// Whether words have symbols in them that would be letters in `to`, as "M³ller" has, and never the reverse.
    fn is_converted(&self, from: Charset, to: Charset) -> bool {
        let fits = |charset: Charset, byte: u8| {
            charset.character_of(byte).map(|one| one.is_alphabetic() || "´’‘·°–—…«»\u{A0}\u{AD}│".contains(one))
        };
        let better_in = |one: Charset, other: Charset| -> u64 {
            let bytes = self.bytes().filter(|byte| fits(one, *byte) == Some(true) && fits(other, *byte) != Some(true));
            bytes.map(|byte| self.inside_words[usize::from(byte)]).sum()
        };
        let has_tables = from.is_single_byte() && to.is_single_byte();
        has_tables && !to.is_ebcdic() && better_in(to, from) >= 2 && better_in(from, to) == 0
    }
}

/// The bytes of A to Z, a to z and 0 to 9, which all sets of EBCDIC share.
fn is_ebcdic_letter_or_digit(byte: u8) -> bool {
    matches!(
        byte,
        0x81..=0x89 | 0x91..=0x99 | 0xA2..=0xA9 | 0xC1..=0xC9 | 0xD1..=0xD9 | 0xE2..=0xE9 | 0xF0..=0xF9
    )
}
