//! Follows the characters of a file, and decides at its end whether the conversion has made the file's own statements untrue.

use std::collections::BTreeSet;

use crate::description::{Change, Description, JSON, XML};
use crate::encoder::Encoder;
use crate::survey::Survey;
use crate::{Charset, Conversion, NL, TextDoubt};

/// The number of different characters outside ASCII that are remembered. A few are enough to compare two sets.
const CHARACTERS_MAX: usize = 1024;
/// Longer than any mark or closing tag that is likely.
const TAIL_BYTES: usize = 256;
/// Fewer or shorter lines have equal lengths by chance.
const COLUMN_LINES_MIN: u64 = 3;
const COLUMN_LINE_BYTES_MIN: u64 = 20;

/// The changes of a conversion besides those of the characters' bytes.
#[derive(Clone, Copy)]
pub(crate) struct Changes {
    pub(crate) is_edited: bool,
    pub(crate) changes_lines: bool,
    /// Whether lines end with NL outside EBCDIC, as they did not before.
    pub(crate) exposes_nl: bool,
}

pub(crate) struct Watch {
    conversion: Conversion,
    description: Option<Description>,
    characters: BTreeSet<char>,
    /// The most recent characters, with a space for each one outside ASCII.
    tail: String,
    has_mark: bool,
    /// Whether another XML document follows the first.
    has_second_declaration: bool,
    line_start: u64,
    /// The length and the number of the lines, as long as all lengths are equal.
    equal_lines: Option<(u64, u64)>,
}

impl Watch {
    pub(crate) fn new(conversion: Conversion, description: Option<Description>) -> Self {
        let characters = BTreeSet::new();
        let tail = String::new();
        Self {
            conversion,
            description,
            characters,
            tail,
            has_mark: false,
            has_second_declaration: false,
            line_start: 0,
            equal_lines: Some((0, 0)),
        }
    }

    /// `end` is the offset after the character.
    pub(crate) fn push(&mut self, character: char, end: u64) {
        if matches!(character, '\n' | NL) {
            let length = end - std::mem::replace(&mut self.line_start, end);
            let equal_lines = self.equal_lines.filter(|(bytes, count)| *count == 0 || *bytes == length);
            self.equal_lines = equal_lines.map(|(_, count)| (length, count + 1));
        } else if !character.is_ascii()
            && (self.description.is_some() || self.equal_lines.is_some())
            && self.characters.len() < CHARACTERS_MAX
        {
            self.characters.insert(character);
        }
        let Some(Description { seal, .. }) = &self.description else { return };
        if self.tail.len() >= 2 * TAIL_BYTES {
            self.tail.drain(..TAIL_BYTES);
        }
        if character.is_whitespace() {
            self.has_second_declaration |=
                self.tail.strip_suffix("<?xml").is_some_and(|rest| rest.trim_end().ends_with('>'));
        }
        self.tail.push(if character.is_ascii() { character } else { ' ' });
        self.has_mark |= seal.iter().flat_map(|seal| &seal.marks).any(|mark| self.tail.ends_with(mark.as_str()));
    }

    /// The bytes of each character outside ASCII that both sets have, followed by those of a letter in ASCII.
    fn encodings(&self, sets: [Charset; 2]) -> (Vec<[Vec<u8>; 2]>, [Vec<u8>; 2]) {
        let [one, other] = sets.map(Encoder::new);
        let both = |character: char| Some([one.bytes_of(character)?, other.bytes_of(character)?]);
        (self.characters.iter().copied().filter_map(both).collect(), both('A').unwrap_or_default())
    }

    fn differ_outside_ascii(&self, sets: [Charset; 2]) -> bool {
        self.encodings(sets).0.iter().any(|[one, other]| one != other)
    }

    fn differ(&self, sets: [Charset; 2]) -> bool {
        let (others, letter) = self.encodings(sets);
        others.iter().chain([&letter]).any(|[one, other]| one != other)
    }

    fn changes_widths(&self) -> bool {
        let (others, letter) = self.encodings([self.conversion.from, self.conversion.to]);
        others.iter().chain([&letter]).any(|[before, after]| before.len() != after.len())
    }

    /// Whether the file has records or lines of equal length, whose fields may have moved.
    pub(crate) fn shifts_columns(&self) -> bool {
        let has_columns = |(bytes, count): (u64, u64)| bytes >= COLUMN_LINE_BYTES_MIN && count >= COLUMN_LINES_MIN;
        if self.conversion.from_record_length.is_none() && !self.equal_lines.is_some_and(has_columns) {
            return false;
        }
        let (others, [letter_before, letter_after]) = self.encodings([self.conversion.from, self.conversion.to]);
        others.iter().any(|[before, after]| before.len() * letter_after.len() != after.len() * letter_before.len())
    }

    pub(crate) fn doubt(&self, survey: &Survey, changes: Changes) -> Option<TextDoubt> {
        let Changes { is_edited, changes_lines, exposes_nl } = changes;
        let description = self.description.as_ref()?;
        let Conversion { from, to, .. } = self.conversion;
        let format = description.format;
        let is_closed =
            |end: &String| self.tail.trim_end_matches(|character: char| character <= ' ').ends_with(end.as_str());
        if !description.closing_tag.as_ref().is_none_or(is_closed) && !self.has_mark {
            return None;
        }
        if exposes_nl && [XML, JSON].contains(&format) {
            return Some(TextDoubt::Nl { format });
        }
        if is_edited && self.has_second_declaration {
            return Some(TextDoubt::NamesCharset { format, to: to.name() });
        }
        if format == JSON && self.conversion.writes_bom {
            return Some(TextDoubt::Json);
        }
        if from != to
            && let Some(doubt) = self.charset_doubt(description, survey)
        {
            return Some(doubt);
        }
        let seal = description.seal.as_ref().filter(|seal| seal.marks.is_empty() || self.has_mark)?;
        let is_broken = match seal.broken_by {
            Change::AnyByte => is_edited || changes_lines || self.differ([from, to]),
            Change::Characters => self.changes_widths() || self.differ_outside_ascii([from, to]),
            Change::Widths => self.changes_widths(),
            Change::WidthsOrLineEndings => changes_lines || self.changes_widths(),
        };
        is_broken.then_some(seal.doubt)
    }

    fn charset_doubt(&self, description: &Description, survey: &Survey) -> Option<TextDoubt> {
        let Conversion { from, to, .. } = self.conversion;
        let format = description.format;
        if description.closing_tag.is_some() {
            // Mainframes have parsers for JSON in EBCDIC, and every XML parser knows the byte order mark of UTF-16.
            let (is_understood, doubt) = if format == JSON {
                (to.is_ebcdic(), TextDoubt::Json)
            } else {
                (self.conversion.declared_charset() == Charset::UTF_16, TextDoubt::Undeclared { to: to.name() })
            };
            return (from.is_unicode() && !is_understood && self.differ([Charset::UTF_8, to])).then_some(doubt);
        }
        let named = description.label.as_ref()?.parse::<Charset>().ok();
        if self.contradicts(named, survey) {
            return Some(TextDoubt::NamesOtherCharset { format, from: from.name() });
        }
        if description.is_repaired && format != XML && self.is_unknown_to_browsers() {
            return Some(TextDoubt::NamesCharset { format, to: to.name() });
        }
        // In an EBCDIC file, the name only states the repertoire, because a reader must know the encoding to read the name at all.
        let named = named.filter(|_| !description.is_repaired && !to.is_ebcdic())?;
        let was_right = from.is_ebcdic() || !self.differ_outside_ascii([named, from]);
        (was_right && self.differ_outside_ascii([named, to]))
            .then_some(TextDoubt::NamesCharset { format, to: to.name() })
    }

    /// Browsers ignore the names of most DOS sets, and find no name in UTF-16 without a mark. Servers convert EBCDIC for them.
    fn is_unknown_to_browsers(&self) -> bool {
        let to = self.conversion.to;
        if to.is_utf_16() {
            return !self.conversion.starts_with_mark();
        }
        !to.is_ebcdic()
            && !self.characters.is_empty()
            && encoding_rs::Encoding::for_label(to.name().as_bytes()).is_none()
    }

    /// Whether the file is a different text in the set that it names. `None` is a set that Flotilla lacks.
    fn contradicts(&self, named: Option<Charset>, survey: &Survey) -> bool {
        let from = self.conversion.from;
        match named {
            // The bytes themselves show whether a file is in Unicode, and whether it is in EBCDIC.
            _ if from.is_unicode() => false,
            Some(named) if named == from || named.is_unicode() || named.is_ebcdic() != from.is_ebcdic() => false,
            // Files in Windows-1252 often call themselves ISO-8859-1, which has only control codes in place of the additions.
            Some(named) if named.is_single_byte() && from.is_single_byte() => survey.bytes().any(|byte| {
                named.character_of(byte).is_some_and(|one| !one.is_control() && Some(one) != from.character_of(byte))
            }),
            _ => !from.is_ebcdic() && !self.characters.is_empty(),
        }
    }
}
