//! The kinds of value that settings have, and how users type and read them.

use flotilla_clock::{from_ms, now_ms};
use flotilla_config::{Mismatch, TimeRole, parse_rate, parse_seconds, parse_time};
use flotilla_model::Protocol;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::{DeclaredFolderView, FolderRightsView, RuleTextError, SharedFolderView};

/// Text that is not a value of a setting.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ValueTextError {
    #[error("expected yes or no")]
    NotASwitch,
    #[error("{text:?} is not a known value: use one of {known}")]
    UnknownChoice { text: String, known: String },
    #[error("{text:?} is not a protocol: use one of {known}")]
    UnknownProtocol { text: String, known: String },
    #[error("{0}; `never` removes the expiry")]
    NotADate(String),
    #[error("{0}")]
    NotANumber(String),
    #[error("{0:?} names nothing")]
    EmptyList(String),
    #[error(transparent)]
    Rule(#[from] RuleTextError),
}

/// The protocols that an account can allow, with their labels.
pub const PROTOCOLS: [(Protocol, &str); 5] = [
    (Protocol::Https, "HTTPS and WebDAV"),
    (Protocol::Sftp, "SFTP"),
    (Protocol::Ftps, "FTPS"),
    (Protocol::Ftp, "FTP without encryption"),
    (Protocol::As2, "AS2"),
];

/// The kind of a setting's value. Each variant names the type that the JSON field must have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValueKind {
    /// `String`: one line.
    Text,
    /// `String`: any number of lines.
    Paragraph,
    /// `bool`. The flag `off_flag` turns the setting off, and `shown` describes it while it is on.
    Switch { off_flag: &'static str, shown: &'static str },
    /// `Option<u32>`
    Count,
    /// `Option<u32>`: a number of days.
    Days,
    /// `Option<u64>`, in bytes per second.
    Rate,
    /// `Option<String>`: the name of another resource.
    Name,
    /// `Option<String>`: one of these words, each with its label.
    Choice(&'static [(&'static str, &'static str)]),
    /// `Option<Timestamp>`
    Expiry,
    /// `Vec<String>`. On the command line, `keyword` stands for the empty list.
    Words { keyword: &'static str },
    /// `Vec<Protocol>`
    Protocols,
    /// `Vec<Protocol>`, limited to those that can ask for a one-time code.
    CodeProtocols,
    /// `Vec<FolderRightsView>`
    Rights,
    /// `Vec<DeclaredFolderView>`
    Folders,
    /// `Vec<SharedFolderView>`
    Shares,
    /// `Vec<String>`: entries `NAME=VALUE`.
    Variables,
    /// `Vec<String>`: names that may contain blanks.
    Lines,
}

impl ValueKind {
    pub fn is_list(self) -> bool {
        matches!(
            self,
            Self::Words { .. }
                | Self::Protocols
                | Self::CodeProtocols
                | Self::Rights
                | Self::Folders
                | Self::Shares
                | Self::Variables
                | Self::Lines
        )
    }

    /// Whether `null` removes the setting.
    pub fn is_nullable(self) -> bool {
        matches!(self, Self::Count | Self::Days | Self::Rate | Self::Name | Self::Choice(_) | Self::Expiry)
    }

    /// The value of the flag that removes the setting.
    pub fn keyword(self) -> Option<&'static str> {
        match self {
            Self::Text | Self::Paragraph | Self::Switch { .. } => None,
            Self::Count | Self::Days | Self::Rate => Some("0"),
            Self::Name | Self::Folders | Self::Shares | Self::Variables | Self::Lines => Some("none"),
            Self::Expiry => Some("never"),
            Self::Words { keyword } => Some(keyword),
            Self::Protocols | Self::Rights => Some("all"),
            Self::CodeProtocols | Self::Choice(_) => Some("default"),
        }
    }

    /// Explains how to type a value, if that is not obvious.
    pub fn syntax(self) -> Option<&'static str> {
        match self {
            Self::Days => Some("Give a number of days, such as 90 or 90d."),
            Self::Rate => Some("Give a size, such as 5MB."),
            Self::Expiry => Some(
                "Give the last day, such as 2027-12-31, a time such as '2027-12-31 18:00', or a duration such as 90d.",
            ),
            Self::Rights => Some(
                "Give rules such as `out=list,read`, `in=upload-only` or `/=download-only`, separated by `,` or `;`. Put a folder name \
                that contains one of these in double quotes.",
            ),
            Self::Folders => Some(
                "Give the path and what the partner does there (send, collect or both), then optionally a title and the accepted names: \
                `in=send; title=Payment files; names=*.pgp,*.zip`.",
            ),
            Self::Variables | Self::Lines => Some("Separate several with `;`."),
            Self::Shares => Some(
                "Give the name that the accounts see, the owner and folder, and the rights, such as \
                `prices=bank/out/prices=download-only`.",
            ),
            _ => None,
        }
    }

    /// Parses the value of a flag or a cell. A list is never empty, since that would remove the limit that the text was meant to set.
    pub fn parse(self, text: &str) -> Result<Value, ValueTextError> {
        Ok(match self {
            Self::Text | Self::Paragraph => json!(text),
            Self::Switch { .. } => json!(yes_or_no(text)?),
            Self::Name | Self::Choice(_) | Self::Expiry if self.keyword() == Some(text) => Value::Null,
            Self::Name => json!(text),
            Self::Choice(choices) => json!(choice(choices, text)?),
            Self::Expiry => json!(expiry(text)?),
            Self::Count => {
                limit(text.parse::<u32>().map_err(|error| ValueTextError::NotANumber(error.to_string()))?.into())
            }
            Self::Days => limit(days(text)?.into()),
            Self::Rate => limit(parse_bandwidth(text).map_err(|error| ValueTextError::NotANumber(error.to_string()))?),
            Self::Words { .. } => json!(words(text)?),
            Self::Protocols | Self::CodeProtocols => json!(protocols(text)?),
            Self::Rights => json!(FolderRightsView::parse_list(text)?),
            Self::Variables | Self::Lines => json!(super::variables::parse_list(text)?),
            Self::Folders => json!(DeclaredFolderView::parse_list(text)?),
            Self::Shares => json!(SharedFolderView::parse_list(text)?),
        })
    }

    /// Formats a value, with one line for each rule or share. A setting that is not set has no lines.
    pub fn lines(self, value: &Value) -> Vec<String> {
        let line = match (self, value) {
            (Self::Rights, _) => return entries::<FolderRightsView>(value),
            (Self::Folders, _) => return entries::<DeclaredFolderView>(value),
            (Self::Variables | Self::Lines, _) => return entries::<String>(value),
            (Self::Shares, _) => return entries::<SharedFolderView>(value),
            (_, Value::Null | Value::Bool(false)) => String::new(),
            (Self::Switch { shown, .. }, _) => shown.to_owned(),
            (_, Value::Array(_)) => entries::<String>(value).join(" "),
            (_, Value::String(text)) => text.clone(),
            _ => value.to_string(),
        };
        if line.is_empty() { Vec::new() } else { vec![line] }
    }
}

fn entries<T: DeserializeOwned + ToString>(list: &Value) -> Vec<String> {
    serde_json::from_value::<Vec<T>>(list.clone()).unwrap_or_default().iter().map(T::to_string).collect()
}

fn choice(choices: &[(&'static str, &str)], text: &str) -> Result<&'static str, ValueTextError> {
    let words = || choices.iter().map(|(word, _)| *word);
    let wrong =
        || ValueTextError::UnknownChoice { text: text.to_owned(), known: words().collect::<Vec<_>>().join(", ") };
    words().find(|word| word.eq_ignore_ascii_case(text)).ok_or_else(wrong)
}

/// A number alone counts days, and any other duration must be a whole number of them.
fn days(text: &str) -> Result<u32, ValueTextError> {
    const DAY_S: u64 = 86_400;
    if let Ok(count) = text.trim().parse() {
        return Ok(count);
    }
    let seconds = parse_seconds(text).ok().filter(|seconds| seconds % DAY_S == 0 && text.contains(char::is_alphabetic));
    let count = seconds.and_then(|seconds| u32::try_from(seconds / DAY_S).ok());
    count
        .ok_or_else(|| ValueTextError::NotANumber(format!("{text:?} is not a whole number of days, such as 90 or 90d")))
}

/// 0 means no limit.
fn limit(number: u64) -> Value {
    json!((number > 0).then_some(number))
}

/// Parses a switch as spreadsheets write it.
pub fn yes_or_no(text: &str) -> Result<bool, ValueTextError> {
    match text.to_lowercase().as_str() {
        "yes" | "true" | "1" | "enabled" => Ok(true),
        "no" | "false" | "0" | "disabled" => Ok(false),
        _ => Err(ValueTextError::NotASwitch),
    }
}

fn words(text: &str) -> Result<Vec<&str>, ValueTextError> {
    let words = text.split(|character: char| character.is_whitespace() || matches!(character, ',' | ';'));
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    if words.is_empty() { Err(ValueTextError::EmptyList(text.to_owned())) } else { Ok(words) }
}

fn protocols(text: &str) -> Result<Vec<Protocol>, ValueTextError> {
    let protocol = |word: &str| match word.to_ascii_lowercase().as_str() {
        "webdav" => Ok(Protocol::Https),
        "scp" => Ok(Protocol::Sftp),
        name => {
            let known = PROTOCOLS.map(|(protocol, _)| protocol);
            let wrong = || ValueTextError::UnknownProtocol {
                text: word.to_owned(),
                known: known.map(Protocol::name).join(", "),
            };
            known.into_iter().find(|protocol| protocol.name() == name).ok_or_else(wrong)
        }
    };
    words(text)?.into_iter().map(protocol).collect()
}

/// Parses an account's bandwidth, in bytes per second. Contracts state it in bits, so `8Mb/s` is refused.
pub fn parse_bandwidth(text: &str) -> Result<u64, Mismatch> {
    if text.trim().ends_with("b/s") {
        let message = format!("\"{text}\" is ambiguous, because its b can mean bits or bytes");
        return Err(Mismatch::new(message, "write bytes with a capital B: 8 Mbit/s are 1MB/s"));
    }
    parse_rate(text)
}

/// Parses an expiry in the user's time zone.
fn expiry(text: &str) -> Result<Timestamp, ValueTextError> {
    let now = from_ms(now_ms() / 1000 * 1000).to_zoned_datetime(TimeZone::system());
    let end = parse_time(text, TimeRole::Expiry, &now);
    end.map(|end| end.at).map_err(|error| ValueTextError::NotADate(error.to_string()))
}

#[cfg(test)]
mod tests {
    use jiff::ToSpan;

    use super::*;
    use crate::account_settings::{ALL, HasSettings};
    use crate::{AccountChange, GroupChange};

    #[test]
    fn an_expiry_date_includes_the_whole_day() {
        let end = jiff::civil::date(2028, 1, 1).to_zoned_datetime(TimeZone::system()).unwrap().timestamp();
        assert_eq!(expiry("2027-12-31"), Ok(end));
        assert_eq!(expiry("2027-12-31 00:00:00"), Ok(end));
        assert_eq!(expiry("2027-12-31 18:00"), Ok(end - 6.hours()));
        assert_eq!(expiry("2027-12-31T00:00:00Z").ok(), "2027-12-31T00:00:00Z".parse().ok());
        assert!(expiry("soon").is_err());
        assert!(expiry("90d").unwrap() > from_ms(now_ms()) + (89 * 24).hours());
    }

    #[test]
    fn days_are_whole() {
        assert_eq!(["90", "90d", "48h", "0"].map(|text| days(text).ok()), [Some(90), Some(90), Some(2), Some(0)]);
        assert_eq!(["36h", "-1", "", "8640000000"].map(|text| days(text).ok()), [None; 4]);
    }

    #[test]
    fn a_bandwidth_that_may_be_in_bits_is_refused() {
        assert_eq!(parse_bandwidth("8MB/s"), Ok(8_000_000));
        for text in ["8Mb/s", "8 mb/s ", "8Mbit/s", "8Mbps"] {
            assert!(parse_bandwidth(text).is_err(), "{text}");
        }
    }

    #[test]
    fn null_removes_a_nullable_setting_and_leaves_any_other_unchanged() {
        for setting in ALL {
            let null = [(setting, Value::Null)];
            let change = match setting.accounts {
                true => json!(AccountChange::from_values(null).unwrap()),
                false => json!(GroupChange::from_values(null).unwrap()),
            };
            let expected = if setting.kind.is_nullable() { json!({setting.name: null}) } else { json!({}) };
            assert_eq!(change, expected, "{}", setting.name);
        }
    }
}
