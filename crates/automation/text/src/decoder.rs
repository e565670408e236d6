//! Turns bytes into characters. The decoder takes one byte at a time, so the boundaries of chunks cannot affect it.

use crate::charset::{Charset, Encoding};
use crate::japanese_ebcdic::{self, SHIFT_IN, SHIFT_OUT};
use crate::{TextProblem, tables};

pub struct Decoder {
    charset: Charset,
    /// The charset's encoding, or the byte order that the mark has shown.
    encoding: Encoding,
    /// At most four bytes.
    pending: Vec<u8>,
    is_shifted: bool,
}

impl Decoder {
    pub fn new(charset: Charset) -> Self {
        Self { charset, encoding: charset.encoding, pending: Vec::new(), is_shifted: false }
    }

    /// Whether a shift-out has begun a double-byte text, which no shift-in has ended yet.
    pub(crate) fn is_shifted(&self) -> bool {
        self.is_shifted
    }

    /// The bytes of an incomplete character.
    pub fn pending(&self) -> &[u8] {
        &self.pending
    }

    /// Returns the character that this byte completes.
    pub fn push(&mut self, byte: u8) -> Result<Option<char>, TextProblem> {
        match self.encoding {
            Encoding::Utf8 | Encoding::MultiByte(_) if byte.is_ascii() && self.pending.is_empty() => {
                return Ok(Some(char::from(byte)));
            }
            Encoding::Shifted(_) if matches!(byte, SHIFT_OUT | SHIFT_IN) && self.pending.is_empty() => {
                self.is_shifted = byte == SHIFT_OUT;
                return Ok(None);
            }
            Encoding::SingleByte(table) | Encoding::Shifted(table)
                if !self.is_shifted && table[usize::from(byte)] != tables::NONE =>
            {
                return Ok(char::from_u32(u32::from(table[usize::from(byte)])));
            }
            _ => self.pending.push(byte),
        }
        let character = match self.encoding {
            Encoding::Shifted(_) if self.is_shifted => self.double_byte()?,
            Encoding::SingleByte(_) | Encoding::Shifted(_) => return Err(self.unreadable()),
            Encoding::Utf8 => self.utf_8()?,
            Encoding::MultiByte(encoding) => self.multi_byte(encoding)?,
            Encoding::Utf16 => self.byte_order_mark()?,
            Encoding::Utf16Le => self.utf_16(u16::from_le_bytes)?,
            Encoding::Utf16Be => self.utf_16(u16::from_be_bytes)?,
        };
        if character.is_some() {
            self.pending.clear();
        }
        Ok(character)
    }

    fn utf_8(&self) -> Result<Option<char>, TextProblem> {
        match std::str::from_utf8(&self.pending) {
            Ok(text) => Ok(text.chars().next()),
            Err(error) if error.error_len().is_none() => Ok(None),
            Err(_) => Err(self.unreadable()),
        }
    }

    fn multi_byte(&self, encoding: &'static encoding_rs::Encoding) -> Result<Option<char>, TextProblem> {
        let mut decoder = encoding.new_decoder_without_bom_handling();
        let mut text = String::with_capacity(16);
        match decoder.decode_to_string_without_replacement(&self.pending, &mut text, false) {
            (encoding_rs::DecoderResult::InputEmpty, _) => Ok(text.chars().next()),
            _ => Err(self.unreadable()),
        }
    }

    fn double_byte(&self) -> Result<Option<char>, TextProblem> {
        let [first, second] = self.pending[..] else { return Ok(None) };
        japanese_ebcdic::character_of([first, second]).map(Some).ok_or_else(|| self.unreadable())
    }

    fn byte_order_mark(&mut self) -> Result<Option<char>, TextProblem> {
        self.encoding = match self.pending[..] {
            [_] => return Ok(None),
            [0xFF, 0xFE] => Encoding::Utf16Le,
            [0xFE, 0xFF] => Encoding::Utf16Be,
            _ => return Err(TextProblem::MissingMark),
        };
        Ok(Some(crate::BYTE_ORDER_MARK))
    }

    fn utf_16(&self, unit: fn([u8; 2]) -> u16) -> Result<Option<char>, TextProblem> {
        let is_high_surrogate = |bytes| (0xD800..0xDC00).contains(&unit(bytes));
        let character = match self.pending[..] {
            [first, second] if !is_high_surrogate([first, second]) => char::from_u32(u32::from(unit([first, second]))),
            [first, second, third, fourth] => {
                char::decode_utf16([unit([first, second]), unit([third, fourth])]).next().and_then(Result::ok)
            }
            _ => return Ok(None),
        };
        character.map(Some).ok_or_else(|| self.unreadable())
    }

    fn unreadable(&self) -> TextProblem {
        TextProblem::Unreadable { bytes: self.pending.clone(), charset: self.charset }
    }
}
