//! The names of z/OS's data sets, members and generations, and how paths become such names, without I/O.
//!
//! The rules are those of "MVS naming conventions" in IBM's manuals for the FTP server. A folder is a prefix of names, or a library.

use std::fmt;

use crate::error::{Result, SiteError, printable};

const NAME_BYTES_MAX: usize = 44;
const QUALIFIER_BYTES_MAX: usize = 8;

/// A qualifier, or the name of a member.
pub(super) fn is_qualifier(text: &str) -> bool {
    let is_letter = |character: char| character.is_ascii_uppercase() || "$@#".contains(character);
    text.len() <= QUALIFIER_BYTES_MAX
        && text.starts_with(is_letter)
        && text.chars().all(|character| is_letter(character) || character.is_ascii_digit() || "-}".contains(character))
}

pub(super) fn is_name(text: &str) -> bool {
    text.len() <= NAME_BYTES_MAX && text.split('.').all(is_qualifier)
}

pub(super) fn unquoted(text: &str) -> Option<&str> {
    text.strip_prefix('\'')?.strip_suffix('\'')
}

fn invalid(name: &str) -> SiteError {
    SiteError::Invalid(format!(
        "{:?} is not a valid data set name: it may have {NAME_BYTES_MAX} characters, in parts of 1 to \
         {QUALIFIER_BYTES_MAX} letters and digits that begin with a letter and are separated by full stops",
        printable(name)
    ))
}

/// The part of a name in parentheses.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum DataSetPart {
    Member(String),
    /// As written: `+1`, `0` or `-1`.
    Generation(String),
}

/// A full name. `Display` adds the quotes, without which the server would put a prefix in front.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct DataSetName {
    pub qualifiers: String,
    pub part: Option<DataSetPart>,
}

impl DataSetName {
    pub(super) fn parse(text: &str) -> Result<Self> {
        let is_number = |digits: &str| digits.bytes().all(|byte| byte.is_ascii_digit()) && digits.parse::<u8>().is_ok();
        let (qualifiers, part) = match text.strip_suffix(')').and_then(|rest| rest.split_once('(')) {
            None => (text, None),
            Some((name, member)) if is_qualifier(member) => (name, Some(DataSetPart::Member(member.into()))),
            Some((name, number)) if number == "0" || number.strip_prefix(['+', '-']).is_some_and(is_number) => {
                (name, Some(DataSetPart::Generation(number.into())))
            }
            Some(_) => return Err(invalid(text)),
        };
        if is_name(qualifiers) { Ok(Self { qualifiers: qualifiers.into(), part }) } else { Err(invalid(text)) }
    }

    pub(super) fn is_new_generation(&self) -> bool {
        matches!(&self.part, Some(DataSetPart::Generation(number))
            if number.strip_prefix('+').is_some_and(|digits| digits.bytes().any(|digit| digit != b'0')))
    }
}

impl fmt::Display for DataSetName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.part {
            Some(DataSetPart::Member(part) | DataSetPart::Generation(part)) => {
                write!(formatter, "'{}({part})'", self.qualifiers)
            }
            None => write!(formatter, "'{}'", self.qualifiers),
        }
    }
}

/// The prefix at which a site's paths begin.
#[derive(Debug, Default)]
pub(crate) struct DataSetRoot {
    /// Empty if the login has none.
    prefix: String,
    /// The address names the prefix, so that no step may leave it.
    is_fixed: bool,
}

impl DataSetRoot {
    /// `base` is the path of the address, and `home` the reply to `PWD`, which is a prefix if it is in quotes.
    pub(crate) fn new(base: &str, home: &str) -> Result<Self> {
        let home = Self { prefix: unquoted(home).unwrap_or_default().into(), is_fixed: false };
        let prefix = match base.trim_matches(['/', '\'']).replace('/', ".") {
            path if path.is_empty() => return Ok(home),
            path if base.starts_with('/') => home.folder(&format!("'{path}'"))?,
            path => home.folder(&path)?,
        };
        Ok(Self { prefix, is_fixed: true })
    }

    pub(super) fn prefix(&self) -> &str {
        &self.prefix
    }

    /// The qualifiers of a folder. A final full stop means a prefix, even if a library has that name.
    pub(super) fn folder(&self, path: &str) -> Result<String> {
        let folder = self.joined(path)?;
        if is_name(folder.strip_suffix('.').unwrap_or(&folder)) { Ok(folder) } else { Err(invalid(&folder)) }
    }

    /// The name of a path whose folder is no library.
    pub(super) fn name(&self, path: &str) -> Result<DataSetName> {
        DataSetName::parse(&self.joined(path)?)
    }

    fn joined(&self, path: &str) -> Result<String> {
        let path = path.to_ascii_uppercase();
        let mut parts = path.split('/').filter(|part| !part.is_empty()).peekable();
        let mut name = match parts.next_if(|first| unquoted(first).is_some()).and_then(unquoted) {
            Some(whole) => whole.to_owned(),
            None if self.prefix.is_empty() => {
                let why = format!("the login has no prefix for {path:?}; write the full name in single quotes");
                return Err(SiteError::Invalid(why));
            }
            None => self.prefix.clone(),
        };
        for part in parts {
            name = format!("{}.{part}", name.trim_end_matches('.'));
        }
        let prefix = self.prefix.trim_end_matches('.');
        let is_inside = name.strip_prefix(prefix).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '(']));
        if self.is_fixed && !is_inside {
            return Err(SiteError::Invalid(format!("{name:?} does not begin with the site's prefix {prefix}")));
        }
        Ok(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_becomes_a_full_name_or_is_refused() {
        for (base, home, path, expected) in [
            ("", "'ANN.'", "'PROD.SEPA.IN(+1)'", "'PROD.SEPA.IN(+1)'"),
            ("", "/u/ann", "'prod.lib(pay#1)'", "'PROD.LIB(PAY#1)'"),
            ("", "'ANN.'", "sepa/pay.xml", "'ANN.SEPA.PAY.XML'"),
            ("", "'ANN.'", "'PROD.SEPA.'/IN(-2)", "'PROD.SEPA.IN(-2)'"),
            ("SEPA", "'ANN.'", "IN(0)", "'ANN.SEPA.IN(0)'"),
            ("/PROD.SEPA", "'ANN.'", "IN", "'PROD.SEPA.IN'"),
            ("/PROD/SEPA", "", "'PROD.SEPA.IN'", "'PROD.SEPA.IN'"),
            ("/PROD.SEPA", "", "'PROD.SEPAX.IN'", "does not begin with the site's prefix"),
            ("", "/u/ann", "IN", "no prefix"),
            ("", "'ANN.'", "in/'SYS1.PARMLIB'", "not a valid"),
            ("", "'ANN.'", "'PROD.PAYMENTS1'", "not a valid"),
            ("", "'ANN.'", "'PROD.20270101'", "not a valid"),
            ("", "'ANN.'", "'PROD.*'", "not a valid"),
            ("", "'ANN.'", "'PROD.IN(1)'", "not a valid"),
            ("", "'ANN.'", "'PROD.IN(++1)'", "not a valid"),
            ("", "'ANN.'", "A2345678.A2345678.A2345678.A2345678.A2345", "not a valid"),
        ] {
            let name = DataSetRoot::new(base, home).unwrap().name(path);
            let text = name.map_or_else(|error| error.to_string(), |name| name.to_string());
            assert!(text.contains(expected), "{path}: {text}");
        }
    }
}
