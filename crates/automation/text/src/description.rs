//! The statements that a file makes about its own bytes: its character set, lengths and signatures. They are found in its first bytes.

use std::ops::Range;

use crate::charset::Encoding;
use crate::decoder::Decoder;
use crate::markup::{self, Markup};
use crate::{BYTE_ORDER_MARK, Charset, Conversion, NL, TextDoubt};

/// The part of a file in which its format is recognised. HTML requires its character set within the first 1,024 bytes.
pub(crate) const HEAD_BYTES: usize = 16 << 10;
/// Stands for each character outside ASCII, so that places in the head count characters.
const OTHER: char = '\x7F';
const X12_HEADER_LENGTH: usize = 106;
const TAR_SIGNATURE_OFFSET: usize = 257;
pub(crate) const XML: &str = "XML";
pub(crate) const JSON: &str = "JSON";

#[derive(Default)]
pub(crate) struct Description {
    pub(crate) format: &'static str,
    /// The name of the character set, as the file gives it.
    pub(crate) label: Option<String>,
    /// Whether `edits` make that name true for the result.
    pub(crate) is_repaired: bool,
    pub(crate) edits: Vec<Edit>,
    /// The end that confirms a format without a declaration, which must be in Unicode.
    pub(crate) closing_tag: Option<String>,
    pub(crate) seal: Option<Seal>,
}

/// Replaces the characters at these offsets of the input.
pub(crate) struct Edit {
    pub(crate) offsets: Range<u64>,
    pub(crate) text: String,
}

/// A signature or length, and the changes that break it.
pub(crate) struct Seal {
    pub(crate) doubt: TextDoubt,
    pub(crate) broken_by: Change,
    /// If there are any, the file has the seal only if it contains one of these texts.
    pub(crate) marks: Vec<String>,
}

#[derive(Clone, Copy)]
pub(crate) enum Change {
    AnyByte,
    /// Other bytes for a character outside ASCII, or more bytes for any.
    Characters,
    /// Another number of bytes for a character.
    Widths,
    WidthsOrLineEndings,
}

/// The first characters of a file, without a byte order mark.
struct Head {
    /// In ASCII, with LF for NL.
    text: String,
    /// The offset of each character in the input, and that of the end.
    offsets: Vec<u64>,
}

impl Head {
    /// Stops at bytes that are no character; the conversion reports them.
    fn decode(bytes: &[u8], charset: Charset) -> Self {
        let (mut decoder, mut head) = (Decoder::new(charset), Self { text: String::new(), offsets: vec![0] });
        for (end, byte) in (1..).zip(bytes) {
            match decoder.push(*byte) {
                Ok(Some(BYTE_ORDER_MARK)) if head.text.is_empty() => head.offsets[0] = end,
                Ok(Some(character)) => {
                    head.text.push(match character {
                        NL => '\n',
                        _ if character.is_ascii() => character,
                        _ => OTHER,
                    });
                    head.offsets.push(end);
                }
                Ok(None) => {}
                Err(_) => break,
            }
        }
        head
    }

    fn edit(&self, place: Range<usize>, text: String) -> Edit {
        Edit { offsets: self.offsets[place.start]..self.offsets[place.end], text }
    }
}

impl Description {
    /// `bytes` are the first [`HEAD_BYTES`] of the file, or all of them.
    pub(crate) fn read(bytes: &[u8], conversion: &Conversion) -> Option<Self> {
        if !conversion.from.is_utf_16() && has_record_descriptors(bytes) {
            return Some(Self::with_lengths("variable-length record (RDW)", Change::AnyByte));
        }
        if bytes.get(TAR_SIGNATURE_OFFSET..).is_some_and(|rest| rest.starts_with(b"ustar")) && bytes.contains(&0) {
            return Some(Self::with_lengths("tar", Change::AnyByte));
        }
        let head = Head::decode(bytes, conversion.from);
        if let Some(markup) = markup::read(&head.text) {
            return Some(Self::of_markup(markup, &head, conversion));
        }
        let text = head.text.as_str();
        let named = edifact(text).or_else(|| x12(text)).or_else(|| hl7(text)).or_else(|| with_header(text));
        named.or_else(|| json(text)).or_else(|| mime(text)).or_else(|| sealed(text)).or_else(|| line_lengths(&head))
    }

    fn of_markup(markup: Markup, head: &Head, conversion: &Conversion) -> Self {
        let Markup { format, labels, version_quote, closing_tag } = markup;
        let (wanted, label) =
            (conversion.declared_charset(), labels.first().map(|place| head.text[place.clone()].to_owned()));
        let is_wrong = |place: &Range<usize>| head.text[place.clone()].parse::<Charset>().ok() != Some(wanted);
        let mut edits: Vec<Edit> =
            labels.into_iter().filter(is_wrong).map(|place| head.edit(place, wanted.registered_name())).collect();
        if let Some(at) = version_quote.filter(|_| !matches!(wanted.encoding, Encoding::Utf8 | Encoding::Utf16)) {
            let quote = &head.text[at..=at];
            edits.push(head.edit(at..at + 1, format!("{quote} encoding={quote}{}{quote}", wanted.registered_name())));
        }
        if conversion.from == conversion.to && !conversion.writes_bom {
            edits.clear();
        }
        let marks = ["</SignatureValue>", ":SignatureValue>"].map(str::to_owned).into();
        let seal = Seal { doubt: TextDoubt::Signed { format }, broken_by: Change::AnyByte, marks };
        Self { format, label, is_repaired: true, edits, closing_tag, seal: (format == XML).then_some(seal) }
    }

    fn with_label(format: &'static str, label: &str) -> Self {
        Self { format, label: Some(label.to_owned()), ..Self::default() }
    }

    fn with_lengths(format: &'static str, broken_by: Change) -> Self {
        let seal = Seal { doubt: TextDoubt::Lengths { format }, broken_by, marks: Vec::new() };
        Self { format, seal: Some(seal), ..Self::default() }
    }

    /// For formats whose binary segments begin with their length.
    fn with_segment(format: &'static str, terminator: char, name: &str, separator: char) -> Self {
        let marks = [terminator, '\n'].map(|before| format!("{before}{name}{separator}")).into();
        let seal = Seal { doubt: TextDoubt::Lengths { format }, broken_by: Change::AnyByte, marks };
        Self { format, seal: Some(seal), ..Self::default() }
    }
}

/// The syntax identifier is not rewritten: that of UTF-8 needs another version of the syntax, and a file may have several interchanges.
fn edifact(text: &str) -> Option<Description> {
    let text = text.trim_start();
    let (rest, terminator) = match text.strip_prefix("UNA") {
        Some(advice) => (advice.get(6..)?.trim_start(), advice.chars().nth(5)?),
        None => (text, '\''),
    };
    let mut header = rest.strip_prefix("UNB")?.chars();
    let separator = header.next()?;
    let label = match header.as_str().strip_prefix("UNO")?.chars().next()? {
        'A' | 'B' => "US-ASCII",
        'C' => "ISO-8859-1",
        'D' => "ISO-8859-2",
        'E' => "ISO-8859-5",
        'L' | 'Q' => "ISO-8859-15",
        'W' | 'Y' => "UTF-8",
        _ => "another set",
    };
    let description = Description::with_segment("EDIFACT", terminator, "UNO", separator);
    Some(Description { label: Some(label.to_owned()), ..description })
}

/// Readers find the separators at fixed offsets of the first segment.
fn x12(text: &str) -> Option<Description> {
    let header = text.get(..X12_HEADER_LENGTH).filter(|header| header.starts_with("ISA"))?;
    let (separator, terminator) = (header.chars().nth(3)?, header.chars().next_back()?);
    if header.matches(separator).count() < 16 {
        return None;
    }
    if header.contains(OTHER) {
        return Some(Description::with_lengths("X12", Change::Widths));
    }
    Some(Description::with_segment("X12", terminator, "BIN", separator))
}

/// The character set is in the field MSH-18.
fn hl7(text: &str) -> Option<Description> {
    let is_batch_header = |line: &&str| line.is_empty() || line.starts_with("FHS|") || line.starts_with("BHS|");
    let header =
        text.split(['\r', '\n']).find(|line| !is_batch_header(line)).filter(|line| line.starts_with("MSH|"))?;
    let name = header.split('|').nth(17)?.split('~').next().filter(|name| !name.is_empty())?;
    Some(Description::with_label("HL7", &name.trim_start_matches("UNICODE ").replace("8859/", "ISO-8859-")))
}

/// Formats that name their character set near the start, or that have only one.
fn with_header(text: &str) -> Option<Description> {
    let value = |key: &str| text.split(['\r', '\n']).find_map(|line| line.strip_prefix(key)).map(str::trim);
    if text.trim_start().starts_with("OFXHEADER:") {
        let unicode = value("ENCODING:").filter(|name| *name == "UTF-8");
        let name = unicode.or(value("CHARSET:")).filter(|name| *name != "NONE")?;
        return Some(Description::with_label("OFX", name));
    }
    if text.starts_with("{\\rtf") {
        let digits = text.split_once("\\ansicpg")?.1.split(|character: char| !character.is_ascii_digit()).next()?;
        return Some(Description::with_label("RTF", digits));
    }
    if text.starts_with("BEGIN:VCARD") || text.starts_with("BEGIN:VCALENDAR") {
        let named = markup::attribute(text, 0..text.len(), ";CHARSET").and_then(|place| text[place].split(':').next());
        let unicode = value("VERSION:").filter(|version| ["2.0", "4.0"].contains(version)).map(|_| "UTF-8");
        return Some(Description::with_label("vCard or iCalendar", named.or(unicode)?));
    }
    (text.starts_with("#FLAGGA") && value("#FORMAT") == Some("PC8")).then(|| Description::with_label("SIE", "IBM437"))
}

/// One document, or one on each line.
fn json(text: &str) -> Option<Description> {
    let mut start = text.chars().filter(|character| !character.is_whitespace());
    let end = match (start.next()?, start.next()?) {
        ('{', '"') => "}",
        ('[', '{' | '[' | '"') => "]",
        ('[', '0'..='9') if start.find(|character| !matches!(character, '0'..='9' | '.')) == Some(',') => "]",
        _ => return None,
    };
    Some(Description { format: JSON, closing_tag: Some(end.to_owned()), ..Description::default() })
}

/// A mail or an HTTP message with its headers.
fn mime(text: &str) -> Option<Description> {
    let lines = text.lines().skip_while(|line| line.contains("HTTP/1.")).take_while(|line| !line.is_empty());
    let lines: Vec<String> = lines.map(str::to_ascii_lowercase).collect();
    let is_name = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let is_header =
        |line: &str| line.starts_with([' ', '\t']) || line.split_once(':').is_some_and(|(name, _)| is_name(name));
    if !lines.iter().all(|line| is_header(line)) {
        return None;
    }
    let has = |name: &str| lines.iter().any(|line| line.starts_with(name));
    let headers = lines.concat();
    let label = headers.find("content-type:").and_then(|at| markup::attribute(&headers, at..headers.len(), "charset"));
    let label = label.map(|place| headers[place].to_owned());
    if headers.contains("multipart/signed") {
        let seal =
            Seal { doubt: TextDoubt::Signed { format: "S/MIME" }, broken_by: Change::AnyByte, marks: Vec::new() };
        return Some(Description { format: "S/MIME", seal: Some(seal), ..Description::default() });
    }
    if has("content-length:") {
        return Some(Description { label, ..Description::with_lengths("MIME", Change::WidthsOrLineEndings) });
    }
    Some(Description::with_label("MIME", &label?))
}

fn sealed(text: &str) -> Option<Description> {
    let signed = |format: &'static str| {
        let seal = Seal { doubt: TextDoubt::Signed { format }, broken_by: Change::Characters, marks: Vec::new() };
        Some(Description { format, seal: Some(seal), ..Description::default() })
    };
    let is_number = |digits: &[u8]| digits.iter().all(u8::is_ascii_digit);
    let bytes = text.as_bytes();
    match bytes {
        _ if text.starts_with("-----BEGIN PGP SIGNED MESSAGE-----") => signed("OpenPGP"),
        _ if text.starts_with("8=FIX") && text.contains("\x019=") => signed("FIX"),
        [b'a' | b'O' | b's', b':', b'0'..=b'9', ..] if text.contains(":\"") && text.contains("\";") => {
            Some(Description::with_lengths("serialised PHP", Change::WidthsOrLineEndings))
        }
        _ if bytes.len() > 24 && is_number(&bytes[..5]) && is_number(&bytes[12..17]) && text.contains('\x1E') => {
            Some(Description::with_lengths("MARC", Change::WidthsOrLineEndings))
        }
        _ => None,
    }
}

/// Lines that begin with their own length in bytes, with or without the digits and the line ending.
fn line_lengths(head: &Head) -> Option<Description> {
    let (mut lines, mut start) = (Vec::new(), 0);
    for line in head.text.split_inclusive('\n').filter(|line| line.ends_with('\n')).take(8) {
        let bytes_of = |length: usize| head.offsets[start + length] - head.offsets[start];
        lines.push((line, bytes_of(line.trim_end_matches(['\r', '\n']).len()), bytes_of(line.len())));
        start += line.len();
    }
    let all_state = |digits: usize, counts_digits: bool, counts_ending: bool| {
        lines.iter().all(|(line, without_ending, with_ending)| {
            let stated = line.get(..digits).and_then(|number| number.parse::<u64>().ok());
            let stated = stated.map(|bytes| if counts_digits { bytes } else { bytes + digits as u64 });
            stated == Some(if counts_ending { *with_ending } else { *without_ending })
        })
    };
    let is_stated = |counts_ending: bool| {
        (3..=8).any(|digits| all_state(digits, true, counts_ending) || all_state(digits, false, counts_ending))
    };
    let broken_by = match lines.len() {
        0 | 1 => return None,
        _ if is_stated(true) => Change::WidthsOrLineEndings,
        _ if is_stated(false) => Change::Widths,
        _ => return None,
    };
    Some(Description::with_lengths("length-prefixed", broken_by))
}

/// A mainframe's variable-length record begins with its length in two bytes, and two zeros.
fn has_record_descriptors(bytes: &[u8]) -> bool {
    let (mut at, mut records) = (0, 0);
    while let Some(&[high, low, 0, 0]) = bytes.get(at..at + 4) {
        let length = usize::from(u16::from_be_bytes([high, low]));
        if length < 4 {
            return false;
        }
        (at, records) = (at + length, records + 1);
    }
    if bytes.len() < HEAD_BYTES { records > 0 && at == bytes.len() } else { records > 1 && at + 4 > bytes.len() }
}
