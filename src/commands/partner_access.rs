//! Settings that accounts and groups have in common: expiry, networks, protocols and rights on folders.

use std::str::FromStr;

use anyhow::{Result, anyhow, bail};
use clap::Args;
use flotilla_api::{AccessView, FolderRightsView};
use flotilla_model::Protocol;
use jiff::civil::{DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};

use crate::cli::units;
use crate::output::bytes;

#[derive(Debug, Args)]
pub(crate) struct AccessArguments {
    /// Last day on which logins are allowed, such as 2027-12-31, or a time such as 2027-12-31T18:00:00Z; `never` lifts the limit.
    #[arg(long, value_name = "DAY")]
    expires: Option<Expiry>,
    /// Address or network from which logins are allowed; may be repeated. `anywhere` lifts the limit.
    #[arg(long = "from", value_name = "NETWORK")]
    networks: Vec<String>,
    /// `https`, `sftp`, `ftps`, or `ftp` without TLS; may be repeated. `all` lifts the limit, but does not allow `ftp`.
    #[arg(long = "protocol", value_name = "PROTOCOL")]
    protocols: Vec<String>,
    /// Rights on a folder and everything below it, such as `out=list,read`, `in=upload-only` or `/=download-only`; may be repeated, or
    /// separated by `,` or `;`. Put a folder name that contains one of these in double quotes. `all` lifts all limits.
    #[arg(long = "rights", value_name = "FOLDER=RIGHTS")]
    rights: Vec<String>,
    /// Maximum number of concurrent SFTP connections and HTTPS transfers combined, per node; 0 lifts the limit.
    #[arg(long, value_name = "COUNT")]
    sessions: Option<u32>,
    /// Maximum bytes per second in each direction, per node, such as 5MB; 0 lifts the limit.
    #[arg(long, value_name = "SIZE", value_parser = units::bytes)]
    bandwidth: Option<u64>,
    /// Protocol that requires a one-time code: `https` or `sftp`; may be repeated. `default`: SFTP, if the account has a second factor.
    #[arg(long = "code-for", value_name = "PROTOCOL")]
    code_protocols: Vec<String>,
    /// Hide each upload until this scanner has released it; `none` turns this off.
    #[arg(long, value_name = "SCANNER")]
    hold_until_scanned: Option<String>,
    /// Accept only SSH keys; no protocol accepts a password.
    #[arg(long)]
    keys_only: bool,
    /// Undo --keys-only. A group that is limited to keys still limits its accounts.
    #[arg(long, conflicts_with = "keys_only")]
    allow_passwords: bool,
}

/// The changes that the arguments request. `None` keeps the current value.
pub(crate) struct AccessChange {
    pub(crate) expires_at: Option<Option<Timestamp>>,
    pub(crate) networks: Option<Vec<String>>,
    pub(crate) protocols: Option<Vec<Protocol>>,
    pub(crate) rights: Option<Vec<FolderRightsView>>,
    pub(crate) sessions_max: Option<Option<u32>>,
    pub(crate) hold_until_scanned: Option<Option<String>>,
    pub(crate) bytes_per_second: Option<Option<u64>>,
    pub(crate) code_protocols: Option<Vec<Protocol>>,
    pub(crate) is_keys_only: Option<bool>,
}

impl AccessArguments {
    pub(crate) fn read(&self) -> Result<AccessChange> {
        Ok(AccessChange {
            expires_at: self.expires.map(|Expiry(at)| at),
            networks: list("--from", "anywhere", &self.networks, words)?,
            protocols: list("--protocol", "all", &self.protocols, protocols)?,
            rights: list("--rights", "all", &self.rights, FolderRightsView::parse_list)?,
            sessions_max: self.sessions.map(|most| (most > 0).then_some(most)),
            hold_until_scanned: self.hold_until_scanned.clone().map(|name| (name != "none").then_some(name)),
            bytes_per_second: self.bandwidth.map(|most| (most > 0).then_some(most)),
            code_protocols: list("--code-for", "default", &self.code_protocols, protocols)?,
            is_keys_only: (self.keys_only || self.allow_passwords).then_some(self.keys_only),
        })
    }
}

/// Collects the values of a repeatable option, where each occurrence may hold several. `without_limit` on its own means an empty list.
pub(crate) fn list<T>(
    option: &str,
    without_limit: &str,
    given: &[String],
    read: impl Fn(&str) -> Result<Vec<T>, String>,
) -> Result<Option<Vec<T>>> {
    match given {
        [] => Ok(None),
        [one] if one == without_limit => Ok(Some(Vec::new())),
        several if several.iter().any(|one| one == without_limit) => {
            bail!("{option} {without_limit} lifts the limit and cannot be combined with other values")
        }
        several => {
            let values: Result<Vec<_>, _> = several.iter().map(|text| read(text)).collect();
            Ok(Some(values.map_err(|error| anyhow!("{option}: {error}"))?.into_iter().flatten().collect()))
        }
    }
}

/// Requires at least one word, since an empty list would lift the limit that the text was meant to set.
pub(super) fn words(text: &str) -> Result<Vec<String>, String> {
    let words = text.split(|character: char| character.is_whitespace() || matches!(character, ',' | ';'));
    let words: Vec<String> = words.filter(|word| !word.is_empty()).map(str::to_owned).collect();
    if words.is_empty() { Err(format!("{text:?} names nothing")) } else { Ok(words) }
}

/// `None`: never.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Expiry(pub(super) Option<Timestamp>);

impl FromStr for Expiry {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "never" {
            return Ok(Self(None));
        }
        if let Ok(at) = text.parse::<Timestamp>() {
            return Ok(Self(Some(at)));
        }
        // Spreadsheets write a date as midnight of that day. Any other time is taken literally.
        let end = |at: DateTime| {
            let at = if at.time() == Time::midnight() { at.checked_add(1.day())? } else { at };
            at.to_zoned(TimeZone::system()).map(|end| end.timestamp())
        };
        let end = text.parse::<DateTime>().and_then(end);
        end.map(|end| Self(Some(end)))
            .map_err(|_| format!("\"{text}\" is not a date: use a date such as 2027-12-31, or never"))
    }
}

pub(super) fn protocols(text: &str) -> Result<Vec<Protocol>, String> {
    let protocol = |word: &String| match word.to_ascii_lowercase().as_str() {
        "https" | "webdav" => Ok(Protocol::Https),
        "sftp" | "scp" => Ok(Protocol::Sftp),
        "ftps" => Ok(Protocol::Ftps),
        "ftp" => Ok(Protocol::Ftp),
        _ => Err(format!("{word:?} is not a protocol: use https, sftp, ftps or ftp")),
    };
    words(text)?.iter().map(protocol).collect()
}

/// One line for each limit that is set.
pub(crate) fn describe(access: &AccessView) -> Vec<(&'static str, String)> {
    let mut lines = Vec::new();
    let mut line = |name, text: Option<String>| lines.extend(text.map(|text| (name, text)));
    line("expires", access.expires_at.map(|at| at.to_string()));
    line("from", (!access.networks.is_empty()).then(|| access.networks.join(" ")));
    let names = |protocols: &[Protocol]| {
        let names: Vec<_> = protocols.iter().map(|protocol| protocol.name()).collect();
        (!names.is_empty()).then(|| names.join(" "))
    };
    line("protocols", names(&access.protocols));
    line("login", access.is_keys_only.then(|| "keys only".to_owned()));
    line("code for", names(&access.code_protocols));
    for row in &access.rights {
        line("rights", Some(row.to_string()));
    }
    for row in &access.shared_folders {
        line("shared", Some(row.to_string()));
    }
    line("sessions", access.sessions_max.map(|most| most.to_string()));
    line("scanner", access.hold_until_scanned.clone());
    line("bandwidth", access.bytes_per_second.map(|most| format!("{}/s", bytes(most))));
    line("quota", access.quota_files.map(|files| format!("{files} files")));
    line("quota", access.quota_bytes.map(bytes));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keyword_that_lifts_a_limit_must_be_used_alone() {
        let given = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
        let read = |words: &[&str]| list("--rights", "all", &given(words), super::words);
        assert_eq!(read(&[]).unwrap(), None);
        assert_eq!(read(&["all"]).unwrap(), Some(Vec::new()));
        assert_eq!(read(&["a", "b"]).unwrap(), Some(given(&["a", "b"])));
        assert!(read(&["a", "all"]).is_err());
        assert_eq!(read(&["a, b", "c"]).unwrap(), Some(given(&["a", "b", "c"])));
        assert!(read(&[""]).is_err() && read(&[","]).is_err());
    }

    #[test]
    fn an_expiry_date_includes_the_whole_day() {
        let Expiry(at) = "2027-12-31".parse().unwrap();
        let end = jiff::civil::date(2028, 1, 1).to_zoned(TimeZone::system()).unwrap().timestamp();
        assert_eq!(at, Some(end));
        assert_eq!("2027-12-31 00:00:00".parse(), Ok(Expiry(Some(end))));
        assert_eq!("2027-12-31 18:00".parse(), Ok(Expiry(Some(end - 6.hours()))));
        assert_eq!("never".parse(), Ok(Expiry(None)));
        assert_eq!("2027-12-31T00:00:00Z".parse(), Ok(Expiry("2027-12-31T00:00:00Z".parse().ok())));
        assert!("soon".parse::<Expiry>().is_err());
    }
}
