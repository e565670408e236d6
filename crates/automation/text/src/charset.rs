//! The character sets, and the spellings of their names.

use std::fmt;
use std::str::FromStr;

use crate::decoder::Decoder;
use crate::{TextProblem, eastern_tables, japanese_ebcdic, tables};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Encoding {
    Utf8,
    /// The byte order mark gives the byte order. Results are little-endian and start with the mark.
    Utf16,
    Utf16Le,
    Utf16Be,
    SingleByte(&'static [u16; 256]),
    /// A Japanese set with one to three bytes for a character, and no shift states.
    MultiByte(&'static encoding_rs::Encoding),
    /// A Japanese set of EBCDIC, with the table of its single bytes.
    Shifted(&'static [u16; 256]),
}

/// A character set. `FromStr` accepts the usual spellings of its name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Charset {
    name: &'static str,
    /// The number of the code page at IBM or Microsoft.
    number: u16,
    pub(crate) encoding: Encoding,
}

const fn single_byte(name: &'static str, number: u16, table: &'static [u16; 256]) -> Charset {
    Charset { name, number, encoding: Encoding::SingleByte(table) }
}

static ALL: &[Charset] = &[
    Charset::UTF_8,
    Charset::UTF_16,
    Charset { name: "UTF-16LE", number: 1202, encoding: Encoding::Utf16Le },
    Charset { name: "UTF-16BE", number: 1201, encoding: Encoding::Utf16Be },
    single_byte("US-ASCII", 367, &tables::US_ASCII),
    single_byte("ISO-8859-1", 819, &tables::ISO_8859_1),
    single_byte("ISO-8859-15", 923, &tables::ISO_8859_15),
    single_byte("Windows-1252", 1252, &tables::WINDOWS_1252),
    single_byte("IBM437", 437, &tables::IBM437),
    single_byte("IBM850", 850, &tables::IBM850),
    single_byte("IBM037", 37, &tables::IBM037),
    single_byte("IBM273", 273, &tables::IBM273),
    single_byte("IBM277", 277, &tables::IBM277),
    single_byte("IBM278", 278, &tables::IBM278),
    single_byte("IBM280", 280, &tables::IBM280),
    single_byte("IBM284", 284, &tables::IBM284),
    single_byte("IBM285", 285, &tables::IBM285),
    single_byte("IBM297", 297, &tables::IBM297),
    single_byte("IBM500", 500, &tables::IBM500),
    single_byte("IBM871", 871, &tables::IBM871),
    single_byte("IBM1047", 1047, &tables::IBM1047),
    single_byte("IBM1140", 1140, &tables::IBM1140),
    single_byte("IBM1141", 1141, &tables::IBM1141),
    single_byte("IBM1142", 1142, &tables::IBM1142),
    single_byte("IBM1143", 1143, &tables::IBM1143),
    single_byte("IBM1144", 1144, &tables::IBM1144),
    single_byte("IBM1145", 1145, &tables::IBM1145),
    single_byte("IBM1146", 1146, &tables::IBM1146),
    single_byte("IBM1147", 1147, &tables::IBM1147),
    single_byte("IBM1148", 1148, &tables::IBM1148),
    single_byte("IBM1149", 1149, &tables::IBM1149),
    single_byte("ISO-8859-2", 912, &eastern_tables::ISO_8859_2),
    single_byte("Windows-1250", 1250, &eastern_tables::WINDOWS_1250),
    single_byte("IBM852", 852, &eastern_tables::IBM852),
    single_byte("IBM870", 870, &eastern_tables::IBM870),
    single_byte("ISO-8859-5", 915, &eastern_tables::ISO_8859_5),
    single_byte("Windows-1251", 1251, &eastern_tables::WINDOWS_1251),
    single_byte("KOI8-R", 878, &eastern_tables::KOI8_R),
    single_byte("IBM866", 866, &eastern_tables::IBM866),
    single_byte("IBM1025", 1025, &eastern_tables::IBM1025),
    Charset { name: "Windows-31J", number: 932, encoding: Encoding::MultiByte(&encoding_rs::SHIFT_JIS_INIT) },
    Charset { name: "EUC-JP", number: 954, encoding: Encoding::MultiByte(&encoding_rs::EUC_JP_INIT) },
    single_byte("IBM1153", 1153, &eastern_tables::IBM1153),
    single_byte("IBM1154", 1154, &eastern_tables::IBM1154),
    single_byte("KOI8-U", 1168, &eastern_tables::KOI8_U),
    Charset { name: "IBM930", number: 930, encoding: Encoding::Shifted(&japanese_ebcdic::IBM930) },
    Charset { name: "IBM939", number: 939, encoding: Encoding::Shifted(&japanese_ebcdic::IBM939) },
];

/// Other names, in the form that `simplified` returns.
const ALIASES: &[(&str, &str)] = &[
    ("ascii", "US-ASCII"),
    ("latin1", "ISO-8859-1"),
    ("latin9", "ISO-8859-15"),
    ("88591", "ISO-8859-1"),
    ("885915", "ISO-8859-15"),
    ("cp65001", "UTF-8"),
    ("latin2", "ISO-8859-2"),
    ("88592", "ISO-8859-2"),
    ("88595", "ISO-8859-5"),
    ("shiftjis", "Windows-31J"),
    ("sjis", "Windows-31J"),
    ("ms932", "Windows-31J"),
];

/// The words that may precede the number of a code page, in this order.
const PREFIXES: [&str; 7] = ["ebcdic", "ibm", "windows", "win", "dos", "ccsid", "cp"];

#[derive(Debug, thiserror::Error)]
#[error("the character set `{0}` is unknown; use one of {names}", names = known_names())]
pub struct UnknownCharset(String);

fn known_names() -> String {
    ALL.iter().map(|charset| charset.name).collect::<Vec<_>>().join(", ")
}

fn simplified(name: &str) -> String {
    name.replace(['-', '_', ' '], "").to_ascii_lowercase()
}

impl Charset {
    pub const UTF_8: Self = Self { name: "UTF-8", number: 1208, encoding: Encoding::Utf8 };
    pub(crate) const UTF_16: Self = Self { name: "UTF-16", number: 1204, encoding: Encoding::Utf16 };

    /// For tests, which compare each set with other programs.
    pub fn all() -> &'static [Self] {
        ALL
    }

    pub(crate) fn name(self) -> &'static str {
        self.name
    }

    /// The name at IANA, which parsers of XML and HTML know.
    pub(crate) fn registered_name(self) -> String {
        if self.is_ebcdic_with_euro() { format!("IBM0{}", self.number) } else { self.name.to_owned() }
    }

    fn is_ebcdic_with_euro(self) -> bool {
        matches!(self.number, 1140..=1149)
    }

    /// Reads a field or a record that stands for itself: it must neither begin nor end inside a character or a double-byte text.
    pub fn decode(self, bytes: &[u8]) -> Result<String, TextProblem> {
        let mut decoder = Decoder::new(self);
        let mut text = String::with_capacity(bytes.len());
        for byte in bytes {
            text.extend(decoder.push(*byte)?);
        }
        match decoder.pending() {
            [] if decoder.is_shifted() => Err(TextProblem::MissingShiftIn),
            [] => Ok(text),
            pending => Err(TextProblem::SplitCharacter { bytes: pending.to_vec() }),
        }
    }

    /// `None` unless the set has a table of single bytes that defines the byte.
    pub(crate) fn character_of(self, byte: u8) -> Option<char> {
        let (Encoding::SingleByte(table) | Encoding::Shifted(table)) = self.encoding else { return None };
        char::from_u32(u32::from(table[usize::from(byte)])).filter(|_| table[usize::from(byte)] != tables::NONE)
    }

    pub(crate) fn is_single_byte(self) -> bool {
        matches!(self.encoding, Encoding::SingleByte(_))
    }

    pub(crate) fn is_ebcdic(self) -> bool {
        matches!(self.encoding, Encoding::SingleByte(table) | Encoding::Shifted(table) if table[0x40] == 0x20)
    }

    /// Whether letters, digits and line endings have the bytes of ASCII.
    pub fn extends_ascii(self) -> bool {
        !(self.is_ebcdic() || self.is_utf_16())
    }

    pub(crate) fn is_unicode(self) -> bool {
        self.encoding == Encoding::Utf8 || self.is_utf_16()
    }

    pub(crate) fn is_utf_16(self) -> bool {
        matches!(self.encoding, Encoding::Utf16 | Encoding::Utf16Le | Encoding::Utf16Be)
    }

    /// Whether the overline is written as the macron, as by `iconv`. No set has both characters.
    pub(crate) fn writes_overline(self) -> bool {
        self.number == 285 || self.is_ebcdic_with_euro()
    }
}

impl FromStr for Charset {
    type Err = UnknownCharset;

    fn from_str(given: &str) -> Result<Self, UnknownCharset> {
        let name = simplified(given);
        let alias = ALIASES.iter().find(|(alias, _)| *alias == name).map(|(_, full)| *full);
        let digits = PREFIXES.iter().fold(name.as_str(), |rest, prefix| rest.strip_prefix(prefix).unwrap_or(rest));
        let number = digits.parse::<u16>().ok();
        let is_meant = |charset: &Self| {
            simplified(charset.name) == name || Some(charset.name) == alias || Some(charset.number) == number
        };
        let found = ALL.iter().copied().find(is_meant);
        let found = found.filter(|charset| charset.is_ebcdic() || !name.starts_with("ebcdic"));
        found.ok_or_else(|| UnknownCharset(given.to_owned()))
    }
}

impl fmt::Display for Charset {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name)
    }
}

impl fmt::Debug for Charset {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name)
    }
}
