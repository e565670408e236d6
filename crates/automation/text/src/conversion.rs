//! The settings of a conversion, and the combinations that are refused.

use crate::NL;
use crate::charset::{Charset, Encoding};
use crate::encoder::Encoder;

/// Above the longest records of z/OS and IBM i. The limit also bounds the output for one byte of input.
const RECORD_BYTES_MAX: u32 = 65_535;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineEnding {
    Lf,
    CrLf,
    Cr,
    Nl,
}

impl LineEnding {
    pub(crate) fn characters(self) -> &'static [char] {
        match self {
            Self::Lf => &['\n'],
            Self::CrLf => &['\r', '\n'],
            Self::Cr => &['\r'],
            Self::Nl => &[NL],
        }
    }
}

/// The fields have the names of the step's settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Conversion {
    pub from: Charset,
    pub to: Charset,
    /// `None` keeps the endings of lines, and ends former records with LF.
    pub line_endings: Option<LineEnding>,
    /// In bytes of the input.
    pub from_record_length: Option<u32>,
    /// In bytes of the output.
    pub to_record_length: Option<u32>,
    /// Whether the spaces at the end of each input record are removed.
    pub trims_padding: bool,
    pub writes_bom: bool,
    /// Whether a [`crate::TextDoubt`] is a remark instead of a failure.
    pub skips_checks: bool,
}

/// A setting that does not fit the others.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{setting}: {message}")]
pub struct Contradiction {
    pub setting: &'static str,
    pub message: String,
}

impl Conversion {
    /// Changes only the character set.
    pub fn between(from: Charset, to: Charset) -> Self {
        Self {
            from,
            to,
            line_endings: None,
            from_record_length: None,
            to_record_length: None,
            trims_padding: false,
            writes_bom: false,
            skips_checks: false,
        }
    }

    pub fn check(&self) -> Result<(), Contradiction> {
        check_record_length("from_record_length", self.from_record_length, self.from)?;
        check_record_length("to_record_length", self.to_record_length, self.to)?;
        let to = self.to;
        let writes_records = self.to_record_length.is_some();
        let (setting, message) = if writes_records && self.line_endings.is_some() {
            ("line_endings", "records have no line endings; remove this setting or to_record_length".to_owned())
        } else if self.trims_padding && self.from_record_length.is_none() {
            ("trims_padding", "only records have padding; set from_record_length".to_owned())
        } else if self.writes_bom && !to.is_unicode() {
            ("writes_bom", format!("{to} has no byte order mark; only UTF-8 and UTF-16 have one"))
        } else if self.writes_bom && writes_records {
            ("writes_bom", "a byte order mark would shift the records; remove this setting".to_owned())
        } else if to.encoding == Encoding::Utf16 && writes_records {
            ("to", "the byte order mark of UTF-16 would shift the records; use UTF-16LE or UTF-16BE".to_owned())
        } else if self.line_endings == Some(LineEnding::Nl) && !Encoder::new(to).push(NL, &mut Vec::new()) {
            ("line_endings", format!("{to} has no NL character; use lf, crlf or cr"))
        } else {
            return Ok(());
        };
        Err(Contradiction { setting, message })
    }

    pub(crate) fn starts_with_mark(&self) -> bool {
        self.writes_bom || self.to.encoding == Encoding::Utf16
    }

    /// The set that a declaration in the result must name.
    pub(crate) fn declared_charset(&self) -> Charset {
        if self.to.is_utf_16() && self.starts_with_mark() { Charset::UTF_16 } else { self.to }
    }

    /// Whether the input's line endings are replaced or removed.
    pub(crate) fn rewrites_lines(&self) -> bool {
        self.line_endings.is_some() || self.to_record_length.is_some()
    }
}

fn check_record_length(setting: &'static str, length: Option<u32>, charset: Charset) -> Result<(), Contradiction> {
    let message = match length {
        Some(bytes) if !(1..=RECORD_BYTES_MAX).contains(&bytes) => {
            format!("a record must have 1 to {RECORD_BYTES_MAX} bytes")
        }
        Some(bytes) if charset.is_utf_16() && !bytes.is_multiple_of(2) => {
            format!("the length is in bytes, so it must be even for {charset}")
        }
        _ => return Ok(()),
    };
    Err(Contradiction { setting, message })
}
