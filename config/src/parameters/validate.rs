//! Validates the text for a parameter. An error explains what to write instead.

use std::fmt;

use thiserror::Error;

use super::definition::{Kind, Parameter, Unit};
use super::{catalogue, keys};
use crate::duration::{check_unambiguous, parse_milliseconds, parse_seconds};
use crate::problem;
use crate::size::{parse_rate, parse_size};

/// A checked value; its `Display` is the canonical text that is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value {
    Boolean(bool),
    Integer(u64),
    Text(String),
}

impl fmt::Display for Value {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Boolean(value) => write!(formatter, "{value}"),
            Self::Integer(value) => write!(formatter, "{value}"),
            Self::Text(value) => write!(formatter, "{value}"),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{name}: {problem} ({remedy})")]
pub struct ParameterError {
    pub name: String,
    pub problem: String,
    pub remedy: String,
    /// Whether the name is unknown, as opposed to the value being invalid.
    pub is_unknown: bool,
}

/// Checks `text` against the catalogue.
pub fn validate(name: &str, text: &str) -> Result<Value, ParameterError> {
    let Some(parameter) = catalogue::find(name) else { return Err(unknown(name)) };
    if matches!(parameter.unit, Unit::Seconds | Unit::Milliseconds)
        && let Err(ambiguity) = check_unambiguous(&shortened(text))
    {
        let problem = ambiguity.message;
        let remedy = ambiguity.remedy;
        return Err(ParameterError { name: name.to_owned(), problem, remedy, is_unknown: false });
    }
    // A number that was meant as days would make all passwords expire within minutes.
    if [keys::ADMINISTRATOR_PASSWORD_AGE, keys::PARTNER_PASSWORD_AGE].contains(&name)
        && let Ok(number @ 1..1000) = text.trim().parse::<u64>()
    {
        let problem = format!("{number} has no unit");
        let remedy = format!("write {number}d for days");
        return Err(ParameterError { name: name.to_owned(), problem, remedy, is_unknown: false });
    }
    parse(parameter, text.trim()).ok_or_else(|| ParameterError {
        name: name.to_owned(),
        problem: format!("\"{}\" is not accepted", shortened(text)),
        remedy: match (parameter.name, text.trim()) {
            (keys::CLUSTER_MODE, "passive_legacy") => {
                "passive_legacy let each node keep a configuration of its own, which breaks clusters: write passive"
                    .to_owned()
            }
            _ => format!("write {}{}", parameter.range(), forms(parameter.unit)),
        },
        is_unknown: false,
    })
}

/// Example notations for a unit, for use in error messages.
fn forms(unit: Unit) -> &'static str {
    match unit {
        Unit::None => "",
        Unit::Seconds | Unit::Milliseconds => ", also as 90s, 2m or 1h30m",
        Unit::Bytes | Unit::BytesPerSecond => ", also as 500MB, 10 GB or 5GiB",
    }
}

/// One match, with an arm for each kind.
fn parse(parameter: &Parameter, text: &str) -> Option<Value> {
    match parameter.kind {
        Kind::Boolean => match text.to_lowercase().as_str() {
            "true" => Some(Value::Boolean(true)),
            "false" => Some(Value::Boolean(false)),
            _ => None,
        },
        Kind::Integer { min, max } => {
            let number = match parameter.unit {
                Unit::Bytes => parse_size(text).ok()?,
                Unit::BytesPerSecond => parse_rate(text).ok()?,
                Unit::Seconds => parse_seconds(text).ok()?,
                Unit::Milliseconds => parse_milliseconds(text).ok()?,
                Unit::None => text.parse().ok()?,
            };
            (min..=max).contains(&number).then_some(Value::Integer(number))
        }
        Kind::Choice(words) => {
            let lower = text.to_lowercase();
            // Also accept the old spelling of the fail-back value.
            let lower = if lower == "automatic" { "auto".to_owned() } else { lower };
            words.contains(&lower.as_str()).then_some(Value::Text(lower))
        }
        Kind::Name { length_max } => is_name(text, length_max).then(|| Value::Text(text.to_owned())),
        Kind::Patterns { length_max } => {
            let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
            let is_pattern = |word: &str| !word.contains('/') && word.matches('*').count() <= 1;
            (text.chars().count() <= length_max && text.split(' ').all(is_pattern)).then_some(Value::Text(text))
        }
        Kind::Origins { length_max } => {
            let text = text.to_lowercase().replace(',', " ");
            let origins: Vec<_> = text.split_whitespace().map(|origin| origin.trim_end_matches('/')).collect();
            let text = origins.join(" ");
            (text.len() <= length_max && origins.iter().all(|origin| is_origin(origin))).then_some(Value::Text(text))
        }
        Kind::NamedAddresses { length_max } => named_addresses(text, length_max),
        Kind::MailAddresses { length_max } => {
            list_of(text, length_max, |word| named_addresses(&format!("x={word}"), usize::MAX).is_some())
        }
        Kind::LoginNames { length_max } => list_of(text, length_max, |word| {
            let name = word.strip_prefix("group:").or_else(|| word.strip_prefix("administrator:")).unwrap_or(word);
            !name.is_empty() && !name.contains(':')
        }),
        Kind::PublicKeys { length_max } => {
            // The comment after a key is dropped.
            let bare = |key: &str| key.split_whitespace().take(2).collect::<Vec<_>>().join(" ");
            let keys: Vec<_> = text.split([',', '\n']).map(bare).filter(|key| !key.is_empty()).collect();
            let text = keys.join(", ");
            (text.len() <= length_max && keys.iter().all(|key| is_public_key(key))).then_some(Value::Text(text))
        }
        Kind::SshAlgorithms => super::ssh_algorithms::disabled(text).map(Value::Text),
        Kind::HostAndPort => {
            (text.is_empty() || text.parse::<crate::HostPort>().is_ok()).then(|| Value::Text(text.to_owned()))
        }
        Kind::Line { length_max } => {
            let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
            (text.chars().count() <= length_max && !text.contains(char::is_control)).then_some(Value::Text(text))
        }
        Kind::PublicUrl => {
            let text = text.to_lowercase().trim_end_matches('/').to_owned();
            let is_url =
                text.len() <= 200 && text.strip_prefix("https://").is_some_and(has_valid_port) && is_origin(&text);
            (text.is_empty() || is_url).then_some(Value::Text(text))
        }
        Kind::Colour => {
            let digits = text.strip_prefix('#').unwrap_or(text).to_lowercase();
            let is_colour = digits.len() == 6 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
            if text.is_empty() {
                Some(Value::Text(digits))
            } else {
                is_colour.then(|| Value::Text(format!("#{digits}")))
            }
        }
        Kind::Picture { bytes_max } => {
            // The program `base64` breaks its lines.
            let text: String = text.split_ascii_whitespace().collect();
            (text.is_empty() || is_picture(&text, bytes_max)).then_some(Value::Text(text))
        }
        Kind::OptionalName { length_max } => {
            (text.is_empty() || is_name(text, length_max)).then(|| Value::Text(text.to_owned()))
        }
    }
}

fn named_addresses(text: &str, length_max: usize) -> Option<Value> {
    let entry = |entry: &str| {
        let (name, address) = entry.split_once('=').map(|(name, address)| (name.trim(), address.trim()))?;
        let is_word = |word: &str| {
            !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_graphic() && !b"<>()\"=".contains(&byte))
        };
        let (user, host) = address.split_once('@')?;
        ([name, user, host].into_iter().all(is_word) && !host.contains('@')).then(|| format!("{name}={address}"))
    };
    let entries = text.split([',', ';', '\n']).filter(|entry| !entry.trim().is_empty());
    let text = entries.map(entry).collect::<Option<Vec<_>>>()?.join(", ");
    (text.len() <= length_max).then_some(Value::Text(text))
}

/// Whether the text is a `data:` address with complete Base64, whose contents begin like a picture of its type.
fn is_picture(text: &str, bytes_max: usize) -> bool {
    let Some((kind, body)) = text.strip_prefix("data:image/").and_then(|rest| rest.split_once(";base64,")) else {
        return false;
    };
    // An SVG begins with `<s`, `<?`, `<!` or a byte order mark.
    let beginnings = [
        ("png", "iVBORw0KGg"),
        ("jpeg", "/9j/"),
        ("svg+xml", "PH"),
        ("svg+xml", "PD"),
        ("svg+xml", "PC"),
        ("svg+xml", "77u/"),
    ];
    let digits = body.trim_end_matches('=');
    beginnings.iter().any(|(known, beginning)| kind == *known && body.starts_with(beginning))
        && body.len().is_multiple_of(4)
        && body.len() - digits.len() <= 2
        && digits.len() * 3 / 4 <= bytes_max
        && digits.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/'))
}

fn list_of(text: &str, length_max: usize, is_entry: fn(&str) -> bool) -> Option<Value> {
    let entries: Vec<_> = text.split([',', ';']).flat_map(str::split_whitespace).collect();
    let text = entries.join(", ");
    (text.len() <= length_max && entries.into_iter().all(is_entry)).then_some(Value::Text(text))
}

fn is_name(text: &str, length_max: usize) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    (1..=length_max).contains(&text.len()) && text.bytes().all(allowed) && !text.starts_with('.')
}

/// Whether the text is an algorithm name followed by Base64 data that repeats the name.
fn is_public_key(text: &str) -> bool {
    let is_known = |name: &str| ["ssh-", "ecdsa-", "sk-"].iter().any(|begin| name.starts_with(begin));
    let is_base64 = |body: &str| body.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte));
    text.split_once(' ').is_some_and(|(name, body)| is_known(name) && body.starts_with("AAAA") && is_base64(body))
}

/// Whether the text is an origin as browsers send it: a scheme, a host and an optional port.
fn is_origin(text: &str) -> bool {
    let host = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte);
    host.is_some_and(|host| !host.is_empty() && host.bytes().all(allowed))
}

fn has_valid_port(host: &str) -> bool {
    let port = host.rsplit_once(':').filter(|_| !host.ends_with(']'));
    port.is_none_or(|(name, port)| !name.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0))
}

fn unknown(name: &str) -> ParameterError {
    let remedy = match problem::nearest(name, catalogue::names()) {
        Some(near) => format!("did you mean {near}?"),
        None => "flotilla param list shows all parameters".to_owned(),
    };
    ParameterError {
        name: shortened(name),
        problem: "this parameter does not exist".to_owned(),
        remedy,
        is_unknown: true,
    }
}

/// A value for display. Of a picture, that is only the beginning.
pub fn abridged(value: &str) -> String {
    if value.starts_with("data:image/") { shortened(value) } else { value.to_owned() }
}

/// Truncates input that is quoted in error messages.
fn shortened(text: &str) -> String {
    const CHARACTERS_MAX: usize = 80;
    let mut short: String = text.chars().take(CHARACTERS_MAX).collect();
    if short.len() < text.len() {
        short.push('…');
    }
    short
}

#[cfg(test)]
mod tests {
    use super::*;

    const THREADS: &str = "Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.maxThreads";

    #[test]
    fn accepted_values_are_canonicalised() {
        for (name, text, canonical) in [
            ("Cluster.mode", "Active", "active"),
            ("Cluster.failback", "auto", "auto"),
            ("Cluster.failback", "automatic", "auto"),
            (THREADS, " 100 ", "100"),
            ("Files.maxSize", "5 GiB", "5368709120"),
            ("Files.maxSize", "5GB", "5000000000"),
            ("Gateway.allowedOrigins", "https://A.example/, http://[::1]:8080", "https://a.example http://[::1]:8080"),
            ("Files.repairRate", "50 MB/s", "50000000"),
            // Values in the form that `param list` prints.
            ("Files.maxSize", "1099511627776 bytes", "1099511627776"),
            ("Files.repairRate", "52428800 bytes/s", "52428800"),
            ("EventQueue.retryDelayInterval", "120 s", "120"),
            ("EventQueue.retryDelayInterval", "2m", "120"),
            ("Cluster.connectionTimeout", "2000 ms", "2000"),
            ("Cluster.connectionTimeout", "2s", "2000"),
            ("Cluster.Crypto.Alias", "node.2026_a", "node.2026_a"),
            ("Gateway.Crypto.Alias", " site ", "site"),
            ("Gateway.Crypto.Alias", "", ""),
            ("Access.administratorMail", "ada = a@x.example;bob=b@x.example,", "ada=a@x.example, bob=b@x.example"),
            ("EventQueue.maxRetryCount", "0", "0"),
        ] {
            assert_eq!(validate(name, text).map(|value| value.to_string()), Ok(canonical.to_owned()), "{name}");
        }
    }

    #[test]
    fn errors_for_invalid_values_state_the_range() {
        for (name, text, remedy) in [
            (THREADS, "0", "write 1 to 1000"),
            (THREADS, "1001", "write 1 to 1000"),
            (THREADS, "-4", "write 1 to 1000"),
            (THREADS, "", "write 1 to 1000"),
            (
                "Gateway.publicUrl",
                "https://a.example:99999",
                "write an address without a path, such as https://files.example.org",
            ),
            ("Cluster.mode", "on", "write active, passive or disabled"),
            ("Cluster.Crypto.Alias", "a/b", "write 1 to 64 letters, digits, -, _ or ."),
            ("Cluster.Crypto.Alias", "..", "write 1 to 64 letters, digits, -, _ or ."),
            ("Admin.Crypto.Alias", "a/b", "write up to 64 letters, digits, -, _ or ."),
            ("EventQueue.retryDelayInterval", "2d", "write 0 to 86400 s, also as 90s, 2m or 1h30m"),
            ("EventQueue.retryDelayInterval", "3M", "write the unit as \"min\" or \"months\""),
            ("EventQueue.retryDelayInterval", "1500ms", "write 0 to 86400 s, also as 90s, 2m or 1h30m"),
            ("Files.maxSize", "5 parsecs", "write 1 to 1125899906842624 bytes, also as 500MB, 10 GB or 5GiB"),
            ("Cluster.failback", "yes", "write manual or auto"),
        ] {
            let error = validate(name, text).unwrap_err();
            assert_eq!((error.remedy.as_str(), error.is_unknown), (remedy, false), "{name}");
        }
    }

    #[test]
    fn the_passive_legacy_mode_is_refused_with_an_explanation() {
        let error = validate("Cluster.mode", "passive_legacy").unwrap_err();
        assert!(error.remedy.contains("configuration of its own") && error.remedy.contains("write passive"), "{error}");
    }

    #[test]
    fn the_partners_page_accepts_only_colours_and_pictures() {
        let stored = |name, text: &str| validate(name, text).ok().map(|value| value.to_string());
        assert_eq!(stored(keys::PAGE_COLOUR, "12AB3c").as_deref(), Some("#12ab3c"));
        assert_eq!(stored(keys::PAGE_COLOUR, "red; }"), None);
        let logo = stored(keys::PAGE_LOGO, "data:image/svg+xml;base64,PHN2\nZy8+");
        assert_eq!(logo.as_deref(), Some("data:image/svg+xml;base64,PHN2Zy8+"));
        let large = format!("data:image/jpeg;base64,/9j/{}", "AAAA".repeat(20_000));
        for text in ["logo.png", "data:image/png;base64,PHN2Zy8+", "data:image/svg+xml;base64,PHN2Zy8", &large] {
            assert_eq!(stored(keys::PAGE_LOGO, text), None, "{text:.40}");
        }
    }

    #[test]
    fn unknown_names_get_a_suggestion() {
        let error = validate("maxthreads", "5").unwrap_err();
        assert_eq!(error.remedy, format!("did you mean {THREADS}?"));
        assert!(error.is_unknown);
        let error = validate(&"x".repeat(5000), "5").unwrap_err();
        assert!(error.name.len() < 100 && error.remedy.contains("param list"));
    }

    #[test]
    fn a_password_age_that_looks_like_days_needs_a_unit() {
        assert_eq!(validate(keys::PARTNER_PASSWORD_AGE, "90").unwrap_err().remedy, "write 90d for days");
        for (text, seconds) in [("0", 0), ("90d", 7_776_000), ("7776000", 7_776_000)] {
            assert_eq!(validate(keys::PARTNER_PASSWORD_AGE, text).unwrap(), Value::Integer(seconds));
        }
    }
}
