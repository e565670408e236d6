//! Validates settings and addresses, without I/O.

use flotilla_config::MailSettings;
use lettre::message::Mailbox;
use url::Url;

use crate::{InvalidField, MailError};

pub fn check_mail(urls: &[String], settings: &MailSettings) -> Result<(), InvalidField> {
    if urls.is_empty() {
        return Err(("urls", "specify a server, such as smtp://mail.example.org:587".to_owned()));
    }
    for url in urls {
        Relay::parse(url, settings.without_tls).map_err(|error| ("urls", error.to_string()))?;
    }
    check_address(&settings.from).map_err(|error| ("from", error.to_string()))?;
    if settings.without_tls && settings.user.is_some() {
        return Err(("user", "a login requires TLS; remove user or without_tls".to_owned()));
    }
    if settings.timeout.as_ref().is_some_and(|timeout| timeout.duration().is_zero()) {
        return Err(("timeout", "the timeout must be longer than zero".to_owned()));
    }
    check_oauth(settings)
}

fn check_oauth(settings: &MailSettings) -> Result<(), InvalidField> {
    let is_plain_https = |url: Url| url.scheme() == "https" && url.username().is_empty() && url.password().is_none();
    let (field, problem) = match &settings.oauth_token_url {
        None if settings.oauth_client_id.is_none() && settings.oauth_scope.is_none() => return Ok(()),
        None => ("oauth_token_url", "OAuth needs the URL of the provider's token endpoint"),
        Some(url) if !Url::parse(url).is_ok_and(is_plain_https) => {
            ("oauth_token_url", "the address must begin with https://, and must not contain a user or a password")
        }
        Some(_) if settings.oauth_client_id.as_deref().is_none_or(str::is_empty) => {
            ("oauth_client_id", "OAuth needs the id of the registered application")
        }
        Some(_) if settings.user.as_deref().is_none_or(|user| user.is_empty() || user.contains(char::is_control)) => {
            ("user", "OAuth needs the address of the mailbox")
        }
        Some(_) => return Ok(()),
    };
    Err((field, problem.to_owned()))
}

/// Accepts one address, as `ops@example.org` or `Operations <ops@example.org>`.
pub fn check_address(address: &str) -> Result<(), MailError> {
    mailbox(address).map(drop)
}

pub(crate) fn mailbox(address: &str) -> Result<Mailbox, MailError> {
    let plain = address.len() <= 512 && !address.contains(char::is_control);
    let parsed = plain.then(|| address.parse().ok()).flatten();
    parsed.ok_or_else(|| MailError::Invalid(format!("{address:?} is not a mail address such as ops@example.org")))
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Encryption {
    None,
    StartTls,
    Implicit,
}

pub(crate) struct Relay {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) encryption: Encryption,
}

impl Relay {
    pub(crate) fn name(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// Errors do not repeat the address, which may contain a password.
    pub(crate) fn parse(text: &str, without_tls: bool) -> Result<Self, MailError> {
        let url = Url::parse(text).map_err(|error| MailError::Invalid(format!("the address is not a URL: {error}")))?;
        if url.password().is_some() || !url.username().is_empty() {
            return Err(MailError::invalid(
                "the address must not contain a user or a password; set the user and the secret separately",
            ));
        }
        let (encryption, default_port) = match (url.scheme(), without_tls) {
            ("smtp", true) => (Encryption::None, 25),
            ("smtp", false) => (Encryption::StartTls, 587),
            ("smtps", false) => (Encryption::Implicit, 465),
            ("smtps", true) => return Err(MailError::invalid("smtps:// always uses TLS; remove without_tls")),
            _ => return Err(MailError::invalid("the address must begin with smtp:// or smtps://")),
        };
        if url.path().len() > 1 || url.query().is_some() || url.fragment().is_some() {
            return Err(MailError::invalid("the address must end after the host and port"));
        }
        let host = url.host_str().ok_or_else(|| MailError::invalid("the address has no host"))?;
        let host = host.trim_matches(['[', ']']).to_owned();
        Ok(Self { host, port: url.port().unwrap_or(default_port), encryption })
    }
}
