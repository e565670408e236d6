//! Turns characters into bytes.

use crate::charset::{Charset, Encoding};
use crate::japanese_ebcdic::{SHIFT_IN, SHIFT_OUT, VENDOR_FORMS, pair_of};
use crate::tables;

const MACRON: usize = 0xAF;
const OVERLINE: usize = 0x203E;

pub(crate) enum Encoder {
    Utf8,
    Utf16(fn(u16) -> [u8; 2]),
    /// The byte for each code point.
    SingleByte(Vec<Option<u8>>),
    MultiByte(&'static encoding_rs::Encoding),
    /// The byte for each code point that is not written as a pair of bytes.
    Shifted(Vec<Option<u8>>),
}

fn inverted(table: &[u16; 256]) -> Vec<Option<u8>> {
    let defined = (0..=u8::MAX).zip(table.map(usize::from)).filter(|(_, point)| *point != usize::from(tables::NONE));
    let highest = defined.clone().map(|(_, point)| point).fold(OVERLINE, usize::max);
    let mut bytes = vec![None; highest + 1];
    for (byte, code_point) in defined {
        bytes[code_point] = Some(byte);
    }
    bytes
}

impl Encoder {
    pub(crate) fn new(charset: Charset) -> Self {
        let table = match charset.encoding {
            Encoding::Utf8 => return Self::Utf8,
            Encoding::Utf16 | Encoding::Utf16Le => return Self::Utf16(u16::to_le_bytes),
            Encoding::Utf16Be => return Self::Utf16(u16::to_be_bytes),
            Encoding::MultiByte(encoding) => return Self::MultiByte(encoding),
            Encoding::Shifted(table) => return Self::Shifted(inverted(table)),
            Encoding::SingleByte(table) => table,
        };
        let mut bytes = inverted(table);
        if charset.writes_overline() {
            bytes[OVERLINE] = bytes[MACRON];
        }
        Self::SingleByte(bytes)
    }

    /// Whether a character of this many bytes must stand between a shift-out and a shift-in.
    pub(crate) fn needs_shift(&self, bytes: usize) -> bool {
        matches!(self, Self::Shifted(_)) && bytes == 2
    }

    /// Appends the character's bytes, without shifts. Returns `false` if the set lacks the character.
    #[must_use]
    pub(crate) fn push(&self, character: char, output: &mut Vec<u8>) -> bool {
        match self {
            Self::Utf8 | Self::MultiByte(_) if character.is_ascii() => output.push(character as u8),
            Self::Utf8 => output.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes()),
            Self::Utf16(bytes_of) => {
                output.extend(character.encode_utf16(&mut [0; 2]).iter().flat_map(|unit| bytes_of(*unit)));
            }
            Self::SingleByte(bytes) => match bytes.get(character as usize) {
                Some(Some(byte)) => output.push(*byte),
                _ => return false,
            },
            Self::Shifted(bytes) => match (bytes.get(character as usize), pair_of(character)) {
                (Some(Some(byte)), _) => output.push(*byte),
                (_, Some(pair)) => output.extend(pair),
                _ => return false,
            },
            Self::MultiByte(encoding) => {
                // The broken bar of Latin-1 is no full-width character, and `iconv` does not write it as one.
                let form = VENDOR_FORMS.into_iter().find(|(ibm, _)| *ibm == character && character != '¦');
                let text = form.map_or(character, |(_, microsoft)| microsoft).to_string();
                let (bytes, ..) = encoding.encode(&text);
                // The library substitutes some characters, such as a backslash for the yen sign.
                if encoding.decode_without_bom_handling(&bytes).0 != text {
                    return false;
                }
                output.extend_from_slice(&bytes);
            }
        }
        true
    }

    /// The bytes of a text that has only this character.
    pub(crate) fn bytes_of(&self, character: char) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        let is_written = self.push(character, &mut bytes);
        if self.needs_shift(bytes.len()) {
            bytes = [&[SHIFT_OUT][..], &bytes[..], &[SHIFT_IN][..]].concat();
        }
        is_written.then_some(bytes)
    }
}
