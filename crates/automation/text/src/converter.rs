//! Converts lines and records. No line is kept in memory, so a file without line breaks needs no more than any other.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::{fmt, mem};

use crate::decoder::Decoder;
use crate::description::{Description, Edit, HEAD_BYTES};
use crate::output::TextOutput;
use crate::signature::{SIGNATURE_BYTES_MAX, contradiction};
use crate::survey::Survey;
use crate::watch::{Changes, Watch};
use crate::{BYTE_ORDER_MARK, Conversion, LineEnding, NL, TextDoubt, TextError, TextPosition, TextProblem};

const BUFFER_BYTES: usize = 64 << 10;
/// The end-of-file mark of DOS.
const CTRL_Z: char = '\u{1A}';
/// A byte order mark that was read in the wrong byte order.
const REVERSED_MARK: char = '\u{FFFE}';

/// Something that the user may not expect of a successful conversion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TextRemark {
    MarkLeftOut,
    CtrlZLeftOut,
    MixedLineEndings,
    NlKept,
    LfKept,
    NulKept,
    DeclarationRewritten,
    ColumnsShifted,
    CheckSkipped(TextDoubt),
}

impl fmt::Display for TextRemark {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::MarkLeftOut => "left out the byte order mark",
            Self::CtrlZLeftOut => "left out the final Ctrl-Z",
            Self::MixedLineEndings => "found several kinds of line endings",
            Self::NlKept => "wrote NL as U+0085 because line_endings is not set",
            Self::LfKept => "wrote LF as 0x25 because line_endings is not set",
            Self::NulKept => "found NUL characters, which may belong to binary data",
            Self::DeclarationRewritten => "changed the declaration of the character set to that of the result",
            Self::ColumnsShifted => {
                "some characters have changed their width, which moves the byte offsets of later fields"
            }
            Self::CheckSkipped(doubt) => return write!(formatter, "converted although {doubt}"),
        })
    }
}

/// Converts all of `input`. After an error, `output` holds an incomplete result that the caller must discard.
pub fn convert(
    conversion: &Conversion,
    input: &mut dyn Read,
    output: &mut dyn Write,
) -> Result<BTreeSet<TextRemark>, TextError> {
    conversion.check()?;
    let mut chunk = Vec::with_capacity(BUFFER_BYTES);
    Read::take(&mut *input, HEAD_BYTES as u64).read_to_end(&mut chunk)?;
    let mut converter = Converter::new(*conversion, Description::read(&chunk, conversion), output);
    chunk.iter().try_for_each(|byte| converter.read_byte(*byte))?;
    chunk.resize(BUFFER_BYTES, 0);
    loop {
        match input.read(&mut chunk) {
            Ok(0) => return converter.finish(),
            Ok(length) => chunk[..length].iter().try_for_each(|byte| converter.read_byte(*byte))?,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// How often each line ending has occurred in the input.
#[derive(Default)]
struct EndingCounts {
    lf: u64,
    cr: u64,
    nl: u64,
    /// CR followed by LF or NL.
    pairs: u64,
}

struct Converter<'a> {
    conversion: Conversion,
    decoder: Decoder,
    /// The start of the character that is being read.
    position: TextPosition,
    read_bytes: u64,
    first_bytes: Vec<u8>,
    /// The offset at which the current input record starts.
    record_start: u64,
    follows_cr: bool,
    endings: EndingCounts,
    first_nl: Option<TextPosition>,
    has_lf: bool,
    /// Spaces that are padding unless another character follows in their record.
    held_spaces: u32,
    /// The start and length of a run of Ctrl-Z that is left out unless another character follows.
    held_ctrl_z: Option<(TextPosition, u64)>,
    remarks: BTreeSet<TextRemark>,
    edits: Vec<Edit>,
    survey: Survey,
    watch: Watch,
    output: TextOutput<'a>,
}

impl<'a> Converter<'a> {
    fn new(conversion: Conversion, mut description: Option<Description>, sink: &'a mut dyn Write) -> Self {
        let edits = description.as_mut().map(|description| mem::take(&mut description.edits)).unwrap_or_default();
        let is_in_record = conversion.from_record_length.is_some();
        Self {
            conversion,
            decoder: Decoder::new(conversion.from),
            position: TextPosition { is_in_record, line: 1, column: 1, offset_bytes: 0 },
            read_bytes: 0,
            first_bytes: Vec::new(),
            record_start: 0,
            follows_cr: false,
            endings: EndingCounts::default(),
            first_nl: None,
            has_lf: false,
            held_spaces: 0,
            held_ctrl_z: None,
            remarks: BTreeSet::new(),
            edits,
            survey: Survey::new(),
            watch: Watch::new(conversion, description),
            output: TextOutput::new(conversion, sink),
        }
    }

    fn failure(&self, problem: TextProblem) -> TextError {
        TextError::Input { position: self.position, problem }
    }

    fn read_byte(&mut self, byte: u8) -> Result<(), TextError> {
        self.read_bytes += 1;
        // Many double-byte characters of EBCDIC look like two letters of ASCII.
        if !self.decoder.is_shifted() {
            self.survey.push(byte);
        }
        if self.first_bytes.len() < SIGNATURE_BYTES_MAX {
            self.first_bytes.push(byte);
            if let Some(problem) = contradiction(&self.first_bytes, self.conversion.from) {
                let position = TextPosition { line: 1, column: 1, offset_bytes: 0, ..self.position };
                return Err(TextError::Input { position, problem });
            }
        }
        if let Some(character) = self.decoder.push(byte).map_err(|problem| self.failure(problem))? {
            let is_first = self.position.offset_bytes == 0;
            if character == '\0' {
                self.note_nul()?;
            }
            match character {
                BYTE_ORDER_MARK if is_first => self.skip_mark(),
                REVERSED_MARK if is_first && self.conversion.from.is_utf_16() => {
                    return Err(self.failure(TextProblem::ReversedMark));
                }
                _ => self.read_or_replace(character)?,
            }
            self.position.offset_bytes = self.read_bytes;
        }
        match self.conversion.from_record_length {
            Some(length) if self.read_bytes - self.record_start == u64::from(length) => self.end_record(),
            _ => Ok(()),
        }
    }

    fn read_or_replace(&mut self, character: char) -> Result<(), TextError> {
        self.watch.push(character, self.read_bytes);
        let TextPosition { offset_bytes, column, .. } = self.position;
        let edits: &[Edit] = if offset_bytes < HEAD_BYTES as u64 { &self.edits } else { &[] };
        let Some(edit) = edits.iter().find(|edit| edit.offsets.contains(&offset_bytes)) else {
            return self.read_character(character);
        };
        let text = if edit.offsets.start == offset_bytes { edit.text.clone() } else { String::new() };
        for character in text.chars() {
            self.position.column = column;
            self.read_character(character)?;
        }
        self.position.column = column + 1;
        Ok(())
    }

    fn read_character(&mut self, character: char) -> Result<(), TextError> {
        match character {
            _ if self.position.is_in_record => self.read_in_record(character),
            '\n' | '\r' | NL => self.read_line_break(character),
            _ => self.read_in_line(character),
        }
    }

    fn skip_mark(&mut self) {
        self.record_start = self.read_bytes;
        if !self.conversion.starts_with_mark() {
            self.remarks.insert(TextRemark::MarkLeftOut);
        }
    }

    /// Mainframes fill fields with NUL. Elsewhere it indicates UTF-16 or binary data, which new line endings would destroy.
    fn note_nul(&mut self) -> Result<(), TextError> {
        if self.conversion.rewrites_lines() && !self.conversion.from.is_ebcdic() && !self.position.is_in_record {
            return Err(self.failure(TextProblem::NulInLine));
        }
        self.remarks.insert(TextRemark::NulKept);
        Ok(())
    }

    /// The NL of ISO 8859 is the ellipsis of Windows-1252 and a part of many letters in UTF-8. It is trusted only if it ends every line.
    fn check_nl(&self, has_other_lines: bool) -> Result<(), TextError> {
        let charset = self.conversion.from;
        match self.first_nl {
            Some(position) if has_other_lines && !charset.is_unicode() && !charset.is_ebcdic() => {
                Err(TextError::Input { position, problem: TextProblem::DoubtfulNl { charset } })
            }
            _ => Ok(()),
        }
    }

    fn read_in_record(&mut self, character: char) -> Result<(), TextError> {
        match character {
            '\n' | '\r' | NL => return Err(self.failure(TextProblem::BreakInRecord { character })),
            ' ' if self.conversion.trims_padding => self.held_spaces += 1,
            _ => {
                let space_bytes = if self.conversion.from.is_utf_16() { 2 } else { 1 };
                for back in (1..=u64::from(mem::take(&mut self.held_spaces))).rev() {
                    let column = self.position.column - back;
                    let offset_bytes = self.position.offset_bytes - back * space_bytes;
                    self.output.put(' ', TextPosition { column, offset_bytes, ..self.position })?;
                }
                self.output.put(character, self.position)?;
            }
        }
        self.position.column += 1;
        Ok(())
    }

    fn end_record(&mut self) -> Result<(), TextError> {
        if !self.decoder.pending().is_empty() {
            return Err(self.failure(TextProblem::SplitCharacter { bytes: self.decoder.pending().to_vec() }));
        }
        if self.decoder.is_shifted() {
            return Err(self.failure(TextProblem::MissingShiftIn));
        }
        self.output.end_line(self.position)?;
        self.record_start = self.read_bytes;
        self.position.offset_bytes = self.read_bytes;
        self.held_spaces = 0;
        self.position.line += 1;
        self.position.column = 1;
        Ok(())
    }

    fn read_in_line(&mut self, character: char) -> Result<(), TextError> {
        // In EBCDIC, the same character only stands for one that an earlier conversion has lost.
        if character == CTRL_Z && self.conversion.rewrites_lines() && !self.conversion.from.is_ebcdic() {
            self.held_ctrl_z.get_or_insert((self.position, 0)).1 += 1;
        } else {
            self.write_held_ctrl_z()?;
            self.output.put(character, self.position)?;
        }
        self.follows_cr = false;
        self.position.column += 1;
        Ok(())
    }

    fn read_line_break(&mut self, character: char) -> Result<(), TextError> {
        self.write_held_ctrl_z()?;
        let completes_pair = mem::replace(&mut self.follows_cr, character == '\r') && character != '\r';
        match character {
            _ if completes_pair => {
                (self.endings.cr, self.endings.pairs) = (self.endings.cr - 1, self.endings.pairs + 1)
            }
            '\r' => self.endings.cr += 1,
            '\n' => self.endings.lf += 1,
            _ => self.endings.nl += 1,
        }
        if !self.conversion.rewrites_lines() {
            self.output.put(character, self.position)?;
            self.remarks.extend(match (character, self.conversion.from.is_ebcdic(), self.conversion.to.is_ebcdic()) {
                (NL, true, false) => Some(TextRemark::NlKept),
                ('\n', false, true) => Some(TextRemark::LfKept),
                _ => None,
            });
        } else {
            self.has_lf |= character == '\n';
            self.first_nl = self.first_nl.or((character == NL).then_some(self.position));
            self.check_nl(self.has_lf)?;
            if !completes_pair {
                self.output.end_line(self.position)?;
            }
        }
        (self.position.line, self.position.column) = (self.position.line + u64::from(!completes_pair), 1);
        Ok(())
    }

    fn write_held_ctrl_z(&mut self) -> Result<(), TextError> {
        let Some((start, count)) = self.held_ctrl_z.take() else { return Ok(()) };
        let character_bytes = if self.conversion.from.is_utf_16() { 2 } else { 1 };
        (0..count).try_for_each(|index| {
            let column = start.column + index;
            let offset_bytes = start.offset_bytes + index * character_bytes;
            self.output.put(CTRL_Z, TextPosition { column, offset_bytes, ..start })
        })
    }

    fn finish(mut self) -> Result<BTreeSet<TextRemark>, TextError> {
        if let Some(length) = self.conversion.from_record_length.filter(|_| self.read_bytes > self.record_start) {
            let position = TextPosition { column: 1, offset_bytes: self.record_start, ..self.position };
            let problem = TextProblem::PartialRecord { bytes: self.read_bytes - self.record_start, length };
            return Err(TextError::Input { position, problem });
        }
        if !self.decoder.pending().is_empty() {
            let bytes = self.decoder.pending().to_vec();
            let charset = self.conversion.from;
            return Err(self.failure(TextProblem::Truncated { bytes, charset }));
        }
        if self.decoder.is_shifted() {
            return Err(self.failure(TextProblem::MissingShiftIn));
        }
        self.remarks.extend(self.held_ctrl_z.map(|_| TextRemark::CtrlZLeftOut));
        let EndingCounts { lf, cr, nl, pairs } = self.endings;
        self.check_nl(cr > 0 || self.position.column > 1)?;
        if self.conversion.rewrites_lines() && [lf, cr, nl, pairs].iter().filter(|count| **count > 0).count() > 1 {
            self.remarks.insert(TextRemark::MixedLineEndings);
        }
        self.check_contents()?;
        self.output.finish(self.position)?;
        Ok(self.remarks)
    }

    /// The checks that need the whole file.
    fn check_contents(&mut self) -> Result<(), TextError> {
        let conversion = self.conversion;
        let EndingCounts { lf, cr, nl, pairs } = &self.endings;
        let has_records = conversion.from_record_length.is_some() || conversion.to_record_length.is_some();
        let kept_endings = conversion.line_endings.map(|ending| match ending {
            LineEnding::Lf => *lf,
            LineEnding::CrLf => *pairs,
            LineEnding::Cr => *cr,
            LineEnding::Nl => *nl,
        });
        let changes_lines = has_records || kept_endings.is_some_and(|kept| kept < lf + cr + nl + pairs);
        let is_edited = !self.edits.is_empty();
        let keeps_nl = !conversion.rewrites_lines() && conversion.from.is_ebcdic() && *nl > 0;
        let writes_nl = conversion.line_endings == Some(LineEnding::Nl) && changes_lines;
        let changes =
            Changes { is_edited, changes_lines, exposes_nl: (keeps_nl || writes_nl) && !conversion.to.is_ebcdic() };
        let doubts = [self.survey.doubt(&conversion), self.watch.doubt(&self.survey, changes)];
        for doubt in doubts.into_iter().flatten() {
            if !conversion.skips_checks {
                let position = TextPosition { line: 1, column: 1, offset_bytes: 0, ..self.position };
                return Err(TextError::Input { position, problem: TextProblem::Doubt { doubt } });
            }
            self.remarks.insert(TextRemark::CheckSkipped(doubt));
        }
        self.remarks.extend(is_edited.then_some(TextRemark::DeclarationRewritten));
        self.remarks.extend(self.watch.shifts_columns().then_some(TextRemark::ColumnsShifted));
        Ok(())
    }
}
