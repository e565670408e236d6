//! Writes the characters of the result in its character set, with its line endings or padding.

use std::io::Write;
use std::mem;

use crate::encoder::Encoder;
use crate::japanese_ebcdic::{SHIFT_IN, SHIFT_OUT};
use crate::{BYTE_ORDER_MARK, Conversion, LineEnding, NL, TextError, TextPosition, TextProblem};

const BUFFER_BYTES: usize = 64 << 10;

/// Writes characters as lines or records. The positions are those of the input, for errors.
pub(crate) struct TextOutput<'a> {
    conversion: Conversion,
    encoder: Encoder,
    sink: &'a mut dyn Write,
    buffer: Vec<u8>,
    /// The mark precedes the first character, so an empty text stays empty.
    owes_mark: bool,
    line_bytes: u64,
    /// The last character has two bytes in EBCDIC, so a shift-in is still to be written.
    is_shifted: bool,
}

impl<'a> TextOutput<'a> {
    pub(crate) fn new(conversion: Conversion, sink: &'a mut dyn Write) -> Self {
        let encoder = Encoder::new(conversion.to);
        let owes_mark = conversion.starts_with_mark();
        Self { conversion, encoder, sink, buffer: Vec::new(), owes_mark, line_bytes: 0, is_shifted: false }
    }

    pub(crate) fn put(&mut self, character: char, position: TextPosition) -> Result<(), TextError> {
        if mem::take(&mut self.owes_mark) {
            self.put(BYTE_ORDER_MARK, position)?;
        }
        let before = self.buffer.len();
        if !self.encoder.push(character, &mut self.buffer) {
            let charset = self.conversion.to;
            let problem = match character {
                NL => TextProblem::UnwritableNl { charset },
                _ => TextProblem::Unwritable { character, charset },
            };
            return Err(TextError::Input { position, problem });
        }
        if self.encoder.needs_shift(self.buffer.len() - before) != self.is_shifted {
            self.is_shifted = !self.is_shifted;
            self.buffer.insert(before, if self.is_shifted { SHIFT_OUT } else { SHIFT_IN });
        }
        self.line_bytes += (self.buffer.len() - before) as u64;
        let needed_bytes = self.line_bytes + u64::from(self.is_shifted);
        if let Some(length) = self.conversion.to_record_length.filter(|length| needed_bytes > u64::from(*length)) {
            return Err(TextError::Input { position, problem: TextProblem::TooLong { character, length } });
        }
        if self.buffer.len() >= BUFFER_BYTES {
            self.sink.write_all(&self.buffer)?;
            self.buffer.clear();
        }
        Ok(())
    }

    fn shift_in(&mut self) {
        if mem::take(&mut self.is_shifted) {
            self.buffer.push(SHIFT_IN);
            self.line_bytes += 1;
        }
    }

    pub(crate) fn end_line(&mut self, position: TextPosition) -> Result<(), TextError> {
        self.shift_in();
        if let Some(length) = self.conversion.to_record_length {
            while self.line_bytes < u64::from(length) {
                self.put(' ', position)?;
            }
        } else {
            for character in self.conversion.line_endings.unwrap_or(LineEnding::Lf).characters() {
                self.put(*character, position)?;
            }
        }
        self.line_bytes = 0;
        Ok(())
    }

    pub(crate) fn finish(&mut self, position: TextPosition) -> Result<(), TextError> {
        if self.conversion.to_record_length.is_some() && self.line_bytes > 0 {
            self.end_line(position)?;
        }
        self.shift_in();
        Ok(self.sink.write_all(&self.buffer)?)
    }
}
