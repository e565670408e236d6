//! Parses OpenSSH's `authorized_keys`, for migrating partners from another server.

use flotilla_config::parse_network;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

use crate::public::{PublicKeyError, PublicKeyText, parse_public_key};

/// A line with a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthorizedKey {
    /// The line number, starting at 1.
    pub line: usize,
    pub key: PublicKeyText,
    /// The networks from `from="…"`. An empty list allows all addresses.
    pub networks: Vec<String>,
    /// From `expiry-time="…"`.
    pub expires_ms: Option<u64>,
}

/// The reason why a line cannot be imported without changing its meaning.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LineError {
    #[error("line {line}: {source}")]
    Key { line: usize, source: PublicKeyError },
    #[error("line {line}: from=\"{pattern}\" is neither an address nor a network, so it cannot be kept")]
    From { line: usize, pattern: String },
    #[error("line {line}: expiry-time=\"{time}\" is not a time such as 20271231 or 202712312359")]
    Expiry { line: usize, time: String },
    #[error("line {line}: a certificate authority belongs in the parameter Sftp.certificateAuthorities")]
    Authority { line: usize },
    #[error("line {line}: an option is missing its closing quote")]
    Quotes { line: usize },
    #[error(
        "line {line}: the option {option:?} is unknown or cannot be enforced: remove it, and limit the account instead"
    )]
    Option { line: usize, option: String },
    #[error("line {line}: the option {option} appears twice: keep one")]
    Repeated { line: usize, option: String },
}

/// Options for features that this server never offers, so they can be accepted and ignored.
const WITHOUT_EFFECT: [&str; 16] = [
    "restrict",
    "agent-forwarding",
    "no-agent-forwarding",
    "port-forwarding",
    "no-port-forwarding",
    "pty",
    "no-pty",
    "user-rc",
    "no-user-rc",
    "x11-forwarding",
    "no-x11-forwarding",
    "no-touch-required",
    "environment",
    "permitlisten",
    "permitopen",
    "tunnel",
];

/// Parses all lines, skipping comments and empty lines. Times are in UTC.
pub fn parse_authorized_keys(text: &str) -> Vec<Result<AuthorizedKey, LineError>> {
    parse_authorized_keys_in(text, &TimeZone::UTC)
}

/// Parses the file of a host in `zone`, which applies to times without a Z.
pub fn parse_authorized_keys_in(text: &str, zone: &TimeZone) -> Vec<Result<AuthorizedKey, LineError>> {
    let lines = text.lines().map(str::trim).enumerate();
    let keys = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    keys.map(|(number, line)| parse_line(number + 1, line, zone)).collect()
}

fn parse_line(line: usize, text: &str, zone: &TimeZone) -> Result<AuthorizedKey, LineError> {
    let (options, key) = split_options(text).ok_or(LineError::Quotes { line })?;
    let mut found = AuthorizedKey {
        line,
        key: parse_public_key(key).map_err(|source| LineError::Key { line, source })?,
        networks: Vec::new(),
        expires_ms: None,
    };
    for (name, value) in options {
        let repeated = || LineError::Repeated { line, option: name.to_owned() };
        match (name.to_ascii_lowercase().as_str(), value) {
            ("cert-authority", _) => return Err(LineError::Authority { line }),
            ("from", _) if !found.networks.is_empty() => return Err(repeated()),
            ("expiry-time", _) if found.expires_ms.is_some() => return Err(repeated()),
            ("from", Some(patterns)) => {
                for pattern in patterns.split(',').map(str::trim) {
                    let network = parse_network(pattern);
                    found.networks.push(network.ok_or_else(|| LineError::From { line, pattern: pattern.to_owned() })?);
                }
            }
            ("expiry-time", Some(time)) => {
                let expires_ms =
                    time_ms(time, zone).ok_or_else(|| LineError::Expiry { line, time: time.to_owned() })?;
                found.expires_ms = Some(expires_ms);
            }
            ("command", Some(command)) if is_plain_sftp(command) => {}
            (name, _) if WITHOUT_EFFECT.contains(&name) => {}
            _ => {
                let option = value.map_or_else(|| name.to_owned(), |value| format!("{name}={value}"));
                return Err(LineError::Option { line, option });
            }
        }
    }
    Ok(found)
}

/// Whether a forced command is OpenSSH's SFTP server without restrictions. `-R` makes it read-only; `-P` and `-p` restrict its requests.
fn is_plain_sftp(command: &str) -> bool {
    let mut words = command.split_whitespace();
    let program = words.next().and_then(|path| path.rsplit('/').next());
    let is_limit = |word: &str| {
        // These flags may be followed by their value without a space.
        let flags = word.strip_prefix('-').and_then(|flags| flags.split(['d', 'f', 'l', 'u']).next());
        flags.is_some_and(|flags| flags.contains(['R', 'P', 'p']))
    };
    matches!(program, Some("internal-sftp" | "sftp-server")) && !words.any(is_limit)
}

type Options<'a> = Vec<(&'a str, Option<&'a str>)>;

/// Splits a line into the options and the key. Returns `None` if a closing quote is missing.
fn split_options(text: &str) -> Option<(Options<'_>, &str)> {
    let first = text.split(' ').next().unwrap_or_default();
    let is_key = ["ssh-", "ecdsa-", "sk-"].iter().any(|begin| first.starts_with(begin));
    if is_key {
        return Some((Vec::new(), text));
    }
    let mut is_quoted = false;
    let mut end = text.len();
    let mut marks = vec![0];
    let mut before = ' ';
    for (at, character) in text.char_indices() {
        match character {
            '"' if before != '\\' => is_quoted = !is_quoted,
            ',' if !is_quoted => marks.push(at + 1),
            ' ' | '\t' if !is_quoted => {
                end = at;
                break;
            }
            _ => {}
        }
        before = character;
    }
    if is_quoted {
        return None;
    }
    marks.push(end + 1);
    let option = |bounds: &[usize]| {
        let option = &text[bounds[0]..bounds[1] - 1];
        match option.split_once('=') {
            Some((name, value)) => (name, Some(value.trim_matches('"'))),
            None => (option, None),
        }
    };
    Some((marks.windows(2).map(option).collect(), text[end..].trim_start()))
}

/// Parses `YYYYMMDD`, optionally followed by `HHMM` or `HHMMSS` and a Z for UTC.
fn time_ms(text: &str, zone: &TimeZone) -> Option<u64> {
    let digits = text.strip_suffix('Z').unwrap_or(text);
    let form = match digits.len() {
        8 => "%Y%m%d",
        12 => "%Y%m%d%H%M",
        14 => "%Y%m%d%H%M%S",
        _ => return None,
    };
    let time = match digits.len() {
        8 => jiff::civil::Date::strptime(form, digits).ok()?.to_datetime(jiff::civil::Time::midnight()),
        _ => DateTime::strptime(form, digits).ok()?,
    };
    let zone = if text.ends_with('Z') { TimeZone::UTC } else { zone.clone() };
    u64::try_from(zone.to_ambiguous_timestamp(time).earlier().ok()?.as_millisecond()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";

    #[test]
    fn imported_keys_keep_their_restrictions() {
        let text = format!(
            "# partners\n\n{KEY} ann\n\
             from=\"192.0.2.7,10.1.*.*,2001:db8::/32\",no-pty,command=\"internal-sftp -d \\\"/in, out\\\"\" {KEY} bob\n\
             restrict,expiry-time=\"202712312359\" {KEY}\n"
        );
        let keys: Vec<_> = parse_authorized_keys(&text).into_iter().map(Result::unwrap).collect();
        assert_eq!(keys.iter().map(|key| key.line).collect::<Vec<_>>(), [3, 4, 5]);
        assert_eq!((keys[0].key.comment.as_str(), keys[0].networks.len()), ("ann", 0));
        assert_eq!(keys[1].networks, ["192.0.2.7", "10.1.0.0/16", "2001:db8::/32"]);
        assert_eq!(keys[2].expires_ms, Some(1_830_297_540_000));
    }

    #[test]
    fn a_restriction_that_cannot_be_enforced_is_an_error() {
        for (options, expected) in [
            ("from=\"*.example.com\"", "is neither an address nor a network"),
            ("from=\"!10.0.0.1\"", "is neither an address nor a network"),
            ("expiry-time=\"tomorrow\"", "is not a time"),
            ("cert-authority", "Sftp.certificateAuthorities"),
            ("from=\"10.0.0.1", "closing quote"),
            ("form=\"10.0.0.1\"", "\"form=10.0.0.1\" is unknown"),
            ("from", "\"from\" is unknown"),
            ("from=\"10.0.0.1\",from=\"10.0.0.2\"", "from appears twice"),
            ("verify-required", "cannot be enforced"),
            ("command=\"internal-sftp -eR\"", "cannot be enforced"),
            ("command=\"rrsync -ro /out\"", "cannot be enforced"),
        ] {
            let error = parse_authorized_keys(&format!("{options} {KEY}")).remove(0).unwrap_err().to_string();
            assert!(error.starts_with("line 1: ") && error.contains(expected), "{options}: {error}");
        }
    }
}
