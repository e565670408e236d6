//! Reader addresses and type filters, and their validation.

use flotilla_config::TrackingSettings;
use flotilla_model::{ActivityKind, TransferChange};
use url::Url;

use crate::event::TYPE_PREFIX;
use crate::{InvalidField, TrackingError};

/// Checks addresses and settings without I/O.
pub fn check_tracker(urls: &[String], settings: &TrackingSettings) -> Result<(), InvalidField> {
    let servers = parse_all(urls).map_err(|error| ("urls", error.to_string()))?;
    let Some(first) = servers.first() else {
        return Err(("urls", "specify a server, such as https://monitor.example.org/events".to_owned()));
    };
    if servers.iter().any(|server| server.kind != first.kind) {
        return Err(("urls", "all addresses must be of the same kind; add an integration for each kind".to_owned()));
    }
    if first.kind == ReaderKind::Postgres && !settings.types.is_empty() {
        return Err(("types", "a database receives all types; remove the types setting".to_owned()));
    }
    let known = known_types();
    if let Some(pattern) = settings.types.iter().find(|pattern| !known.iter().any(|name| selects(pattern, name))) {
        return Err(("types", format!("{pattern:?} matches no type; the types are {}", known.join(", "))));
    }
    if settings.timeout.as_ref().is_some_and(|timeout| !(1..=3_600_000).contains(&timeout.milliseconds())) {
        return Err(("timeout", "the timeout must be between 1ms and 1h".to_owned()));
    }
    Ok(())
}

fn known_types() -> Vec<String> {
    use TransferChange::*;
    let changes = [
        Received,
        Renamed,
        Retrying,
        Waiting,
        Processed,
        Failed,
        OutcomeUnknown,
        Resumed,
        Quarantined,
        Held,
        Undelivered,
    ];
    let changes =
        changes.iter().map(TransferChange::name).chain(["step.ended", "sent"]).map(|name| format!("transfer.{name}"));
    let kinds = ActivityKind::ALL.map(|kind| format!("activity.{}", kind.name()));
    let deadlines = flotilla_model::DeadlineState::ALL.map(|state| format!("deadline.{}", state.name()));
    changes.chain(kinds).chain(deadlines).chain(["audit", "gap"].map(String::from)).collect()
}

pub(crate) fn selects(pattern: &str, short_type: &str) -> bool {
    let pattern = pattern.strip_prefix(TYPE_PREFIX).unwrap_or(pattern);
    pattern.strip_suffix('*').map_or(pattern == short_type, |prefix| short_type.starts_with(prefix))
}

pub(crate) fn parse_all(urls: &[String]) -> Result<Vec<ReaderAddress>, TrackingError> {
    urls.iter().map(|url| ReaderAddress::parse(url)).collect()
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReaderKind {
    Http,
    Syslog,
    Postgres,
}

pub(crate) struct ReaderAddress {
    pub(crate) kind: ReaderKind,
    pub(crate) url: Url,
}

impl ReaderAddress {
    /// Errors do not repeat the address, which may contain a password.
    pub(crate) fn parse(text: &str) -> Result<Self, TrackingError> {
        use ReaderKind::*;
        let invalid = |reason: &str| TrackingError::Settings(reason.to_owned());
        let url = Url::parse(text).map_err(|error| invalid(&format!("the address is not a URL: {error}")))?;
        let kind = match url.scheme() {
            "http" | "https" => Http,
            "syslog+tls" => Syslog,
            "postgres" | "postgresql" => Postgres,
            _ => return Err(invalid("the address must begin with https://, http://, syslog+tls:// or postgres://")),
        };
        let has_user = !url.username().is_empty();
        let has_path = url.path().len() > 1;
        let problem = match kind {
            _ if url.password().is_some() || url.query_pairs().any(|(name, _)| name == "password") => {
                "the address must not contain a password; set it as the secret"
            }
            _ if url.host_str().is_none_or(|host| host.contains([',', '%'])) => "the address must name a single host",
            Http | Syslog if has_user => "the address must not contain a user",
            Syslog if has_path || url.query().is_some() => "write the address as syslog+tls://HOST:PORT",
            Postgres if !has_user || !has_path => "write the address as postgres://USER@HOST/DATABASE",
            Postgres
                if !matches!(
                    url.query(),
                    None | Some("sslmode=disable" | "sslmode=require" | "sslmode=verify-full")
                ) =>
            {
                "the only supported option is sslmode, which must be verify-full or disable"
            }
            _ => return Ok(Self { kind, url }),
        };
        Err(invalid(problem))
    }

    pub(crate) fn host(&self) -> &str {
        self.url.host_str().unwrap_or_default().trim_matches(['[', ']'])
    }
}
