//! URLs and settings, checked without I/O. Messages never repeat a URL, which may contain a password.

use std::net::IpAddr;

use flotilla_config::{EdgeDestination, SiteSettings};
use percent_encoding::percent_decode_str;
use reqwest::Url;

use crate::connection::AGE_MAX;
use crate::edges::destination_of_url;
use crate::error::{Result, SiteError};
use crate::ftps::{DataSetRoot, passive_ports};
use crate::kinds::{SiteKind, SiteTransport};
use crate::names::is_plain;
use crate::pinning::parse_fingerprint;
use crate::proxy::proxy_errors;
use crate::sftp::{TrustedHostKeys, check_older_algorithms};

/// The name of an invalid field, and the reason.
pub(crate) type InvalidField = (&'static str, String);

fn invalid(reason: impl Into<String>) -> SiteError {
    SiteError::Invalid(reason.into())
}

/// One valid URL of a site.
pub(crate) struct SiteAddress {
    pub kind: &'static SiteKind,
    pub url: Url,
    /// The host or the bucket.
    pub host: String,
    /// 0 for a kind without ports.
    pub port: u16,
    /// The decoded path, without slashes at its ends.
    pub path: String,
    /// The path on a server with home folders: absolute, or relative to the home folder.
    pub base: String,
}

impl SiteAddress {
    pub(crate) fn parse(text: &str) -> Result<Self> {
        let url = parse_url(text)?;
        let path = percent_decode_str(url.path()).decode_utf8().map_err(|_| invalid("the path must be UTF-8"))?;
        let inner = path.trim_matches('/');
        if !inner.is_empty() && !inner.split('/').all(is_plain) {
            return Err(invalid("the path must not contain empty names, \"..\", backslashes or control characters"));
        }
        let base = match inner.strip_prefix("~/") {
            Some(relative) => relative.to_owned(),
            None if path.is_empty() || inner == "~" => String::new(),
            // POSIX leaves the meaning of exactly two slashes to the server. On z/OS they name a data set.
            None if path.starts_with(&format!("//{inner}")) && !inner.is_empty() => format!("//{inner}"),
            None => format!("/{inner}"),
        };
        if url.scheme() == "ftp" {
            return Err(invalid("FTP needs TLS: use ftpes:// for explicit TLS, or ftps:// for implicit TLS"));
        }
        let kind = SiteKind::of_scheme(url.scheme()).filter(|kind| (kind.accepts_host)(&url));
        let kind = kind.ok_or_else(|| invalid(format!("use {}", SiteKind::examples())))?;
        let port = url.port_or_known_default().or(kind.default_port()).unwrap_or_default();
        let host = host_of(&url).to_owned();
        let path = inner.to_owned();
        Ok(Self { kind, url, host, port, path, base })
    }

    /// The server that the client connects to, which the site's proxy and Edges must allow.
    pub(crate) fn server(&self, settings: &SiteSettings) -> Option<EdgeDestination> {
        match self.kind.transport {
            SiteTransport::Tcp { .. } => {
                let data_ports = self.kind.has("passive_ports").then(|| passive_ports(settings));
                Some(EdgeDestination { host: self.host.clone(), port: self.port, data_ports })
            }
            SiteTransport::Http { base_url } => destination_of_url(&base_url(self, settings)),
            SiteTransport::Local => None,
        }
    }

    /// Like [`Self::server`], if the site's HTTP client makes the connection.
    pub(crate) fn http_server(&self, settings: &SiteSettings) -> Option<EdgeDestination> {
        self.server(settings).filter(|_| matches!(self.kind.transport, SiteTransport::Http { .. }))
    }
}

pub(crate) fn parse_url(text: &str) -> Result<Url> {
    let url = Url::parse(text).map_err(|error| invalid(format!("not a URL such as scheme://host/folder: {error}")))?;
    if !url.username().is_empty() || url.password().is_some() {
        return Err(invalid("the URL must not contain a user or password, since it is not stored as a secret"));
    }
    if url.query().is_some() || url.fragment().is_some() {
        return Err(invalid(
            "the URL must not contain ? or #; in a name, write %3F or %23; an API has the setting `query`",
        ));
    }
    Ok(url)
}

/// Returns the host without the brackets of an IPv6 address.
pub(crate) fn host_of(url: &Url) -> &str {
    url.host_str().unwrap_or_default().trim_matches(['[', ']'])
}

fn is_loopback(url: &Url) -> bool {
    host_of(url) == "localhost" || host_of(url).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

pub(crate) fn is_label(text: &str) -> bool {
    is_plain(text) && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

pub(crate) fn require(holds: bool, field: &'static str, message: &str) -> Result<(), InvalidField> {
    if holds { Ok(()) } else { Err((field, message.into())) }
}

pub(crate) fn in_field<T>(field: &'static str, result: Result<T>) -> Result<T, InvalidField> {
    result.map_err(|error| (field, error.to_string()))
}

fn check_encryption(settings: &SiteSettings) -> Result<(), InvalidField> {
    let encryption = settings.encryption.as_deref();
    let is_known = matches!(encryption, None | Some("AES256" | "aws:kms" | "aws:kms:dsse"));
    require(is_known, "encryption", "use AES256, aws:kms or aws:kms:dsse")?;
    let Some(key) = &settings.kms_key else { return Ok(()) };
    let is_name = !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_graphic());
    require(is_name, "kms_key", "specify the key's id, ARN or alias")?;
    require(encryption != Some("AES256"), "kms_key", "AES256 does not use a KMS key; remove `encryption` or `kms_key`")
}

fn check_limits(settings: &SiteSettings) -> Vec<Result<(), InvalidField>> {
    let mut checks = Vec::new();
    if let Some(files) = settings.files_in_flight {
        checks.push(require((1..=64).contains(&files), "files_in_flight", "specify a number from 1 to 64"));
        let is_consistent = files == 1 || !settings.in_order;
        checks.push(require(is_consistent, "files_in_flight", "`in_order` allows only one file at a time"));
    }
    let has_time = settings.timeout.iter().all(|span| span.milliseconds() > 0);
    checks.extend([
        require(!(settings.any_order && settings.in_order), "any_order", "remove `any_order` or `in_order`"),
        require(!(settings.any_order && settings.data_sets), "any_order", "data sets are sent one after the other"),
        require(settings.max_connections != Some(0), "max_connections", "at least one connection must be allowed"),
        require(
            settings.max_rate.iter().all(|rate| rate.bytes() > 0),
            "max_rate",
            "the rate must be greater than zero",
        ),
        require(
            settings.idle_timeout.iter().all(|span| span.duration() <= AGE_MAX),
            "idle_timeout",
            "specify at most 15m; no connection is reused for longer",
        ),
        require(has_time, "timeout", "the timeout must be greater than zero"),
    ]);
    checks
}

/// The names of the settings for commands and data sets that the site uses.
fn mainframe_settings(settings: &SiteSettings) -> impl Iterator<Item = &'static str> {
    let all = [
        ("data_sets", settings.data_sets),
        ("before_send", !settings.before_send.is_empty()),
        ("after_send", !settings.after_send.is_empty()),
        ("before_fetch", !settings.before_fetch.is_empty()),
    ];
    all.into_iter().filter(|(_, is_set)| *is_set).map(|(field, _)| field)
}

fn check_mainframe(urls: &[String], settings: &SiteSettings) -> Vec<Result<(), InvalidField>> {
    let mut checks = Vec::new();
    for address in urls.iter().filter_map(|url| SiteAddress::parse(url).ok()) {
        for field in mainframe_settings(settings) {
            checks.push(require(address.kind.has(field), field, "only FTPS sites have this setting"));
        }
        if settings.data_sets && address.base.starts_with('/') {
            checks.push(in_field("urls", DataSetRoot::new(&address.base, "").map(drop)));
        }
    }
    let reads_back = settings.data_sets && settings.read_back;
    checks.push(require(!reads_back, "read_back", "a data set cannot be compared with the file, because z/OS pads it"));
    checks
}

/// Checks the addresses and settings of a site. An error names the field.
pub fn check_site(urls: &[String], settings: &SiteSettings) -> Result<(), (&'static str, String)> {
    site_errors(urls, settings).into_iter().next().map_or(Ok(()), Err)
}

/// All errors in the addresses and settings of a site, each with its field.
pub fn site_errors(urls: &[String], settings: &SiteSettings) -> Vec<(&'static str, String)> {
    let mut checks = vec![require(!urls.is_empty(), "urls", "a site needs an address")];
    let wrong = proxy_errors(settings.proxy.as_deref(), settings.proxy_user.as_deref(), &settings.edges);
    checks.extend(wrong.into_iter().map(Err));
    let proxy = settings.proxy.as_deref().and_then(|url| parse_url(url).ok());
    let kinds: Vec<_> = urls.iter().filter_map(|url| Some(SiteAddress::parse(url).ok()?.kind)).collect();
    let all_have = |field: &str| kinds.iter().all(|kind| kind.has(field));
    let can_use_edges = settings.edges.is_empty() || all_have("edges");
    checks.push(require(can_use_edges, "edges", "a folder on the nodes cannot be reached through an Edge"));
    let require_private = |url: &Url, field| {
        require(
            url.scheme() == "https" || settings.edges.is_empty(),
            field,
            "use https://; an Edge must not see plain text",
        )?;
        let is_local = url.scheme() == "http" && is_loopback(url) && proxy.iter().all(is_loopback);
        require(url.scheme() == "https" || is_local, field, "use https://; http:// is accepted only over loopback")
    };
    let user = settings.user.as_deref().unwrap_or_default();
    checks.push(require(!user.contains(char::is_control), "user", "the user must not contain control characters"));
    checks.extend(urls.iter().map(|url| -> Result<(), InvalidField> {
        let address = in_field("urls", SiteAddress::parse(url))?;
        address.kind.missing_user.map_or(Ok(()), |message| require(!user.is_empty(), "user", message))?;
        if matches!(address.url.scheme(), "https" | "http") { require_private(&address.url, "urls") } else { Ok(()) }
    }));
    let token_url = settings.oauth_token_url.as_deref().map(crate::api::without_query);
    for (field, url) in [("endpoint", settings.endpoint.as_deref()), ("oauth_token_url", token_url)] {
        checks
            .extend(url.iter().map(|url| in_field(field, parse_url(url)).and_then(|url| require_private(&url, field))));
    }
    let are_fingerprints = settings.certificates.iter().all(|text| parse_fingerprint(text).is_some());
    checks.extend([
        in_field("host_keys", TrustedHostKeys::parse(&settings.host_keys).map(drop)),
        in_field("older_algorithms", check_older_algorithms(&settings.older_algorithms)),
        require(are_fingerprints, "certificates", "write each SHA-256 fingerprint as 64 hexadecimal digits"),
        require(settings.region.as_deref().is_none_or(is_label), "region", "specify a region such as eu-central-1"),
        check_encryption(settings),
    ]);
    for (field, value) in [("encryption", &settings.encryption), ("kms_key", &settings.kms_key)] {
        checks.push(require(value.is_none() || all_have(field), field, "only s3:// sites have this setting"));
    }
    checks.extend(check_limits(settings));
    checks.extend(check_mainframe(urls, settings));
    checks.extend(crate::platform_settings::checks(&kinds, settings));
    checks.into_iter().filter_map(Result::err).collect()
}
