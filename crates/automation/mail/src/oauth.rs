//! Access tokens for XOAUTH2 (RFC 6749): by client credentials for Microsoft 365, or by a refresh token for Gmail.
//!
//! Each node keeps its own token in memory. A refresh token is never replaced, so providers that rotate it are not supported.

use std::time::Duration;

use flotilla_config::MailSettings;
use flotilla_http_client::HttpPeer;
use reqwest::{Client, StatusCode};
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::Instant;
use url::form_urlencoded::Serializer;
use zeroize::Zeroizing;

use crate::MailError;

const MICROSOFT_SCOPE: &str = "https://outlook.office365.com/.default";
const STAGE: &str = "the request for an OAuth token";
/// Tokens are a few kilobytes long.
const ANSWER_BYTES_MAX: usize = 64 << 10;
/// The lifetime assumed if the provider does not state one.
const LIFE_DEFAULT_S: u64 = 300;
const LIFE_MAX_S: u64 = 86_400;

/// The secret of the integration: the client secret alone, or JSON with `client_secret` and `refresh_token`.
struct OauthSecret {
    client_secret: Zeroizing<String>,
    refresh_token: Option<Zeroizing<String>>,
}

impl OauthSecret {
    fn parse(secret: &str) -> Result<Self, MailError> {
        let secret = secret.trim();
        if secret.is_empty() {
            return Err(MailError::invalid("OAuth requires the integration's secret to be the client secret"));
        }
        if !secret.starts_with('{') {
            return Ok(Self { client_secret: secret.to_owned().into(), refresh_token: None });
        }
        let fields: Value = serde_json::from_str(secret).unwrap_or_default();
        let field = |name: &str| {
            let text =
                fields[name].as_str().filter(|text| !text.is_empty()).map(|text| Zeroizing::new(text.to_owned()));
            text.ok_or_else(|| {
                MailError::Invalid(format!(
                    "a JSON secret needs client_secret and refresh_token, but {name} is missing"
                ))
            })
        };
        Ok(Self { client_secret: field("client_secret")?, refresh_token: Some(field("refresh_token")?) })
    }
}

/// Validates a mail server's new secret. An empty string means no secret.
pub fn check_mail_secret(settings: &MailSettings, secret: &str) -> Result<(), MailError> {
    if settings.oauth_token_url.is_some() { OauthSecret::parse(secret).map(drop) } else { Ok(()) }
}

#[derive(Clone)]
pub(crate) struct AccessToken {
    pub(crate) text: Zeroizing<String>,
    renew_at: Instant,
    /// The token was cached from an earlier login, so it may have been revoked since.
    pub(crate) is_reused: bool,
}

pub(crate) struct TokenSource {
    http: Client,
    url: String,
    client_id: String,
    scope: Option<String>,
    secret: OauthSecret,
    timeout: Duration,
    /// Locked during a token request, so that concurrent mails share one request.
    kept: Mutex<Option<AccessToken>>,
}

impl TokenSource {
    /// `None` if the settings do not use OAuth.
    pub(crate) fn new(
        settings: &MailSettings,
        secret: &str,
        tls: rustls::ClientConfig,
        timeout: Duration,
    ) -> Result<Option<Self>, MailError> {
        let (Some(url), Some(client_id)) = (settings.oauth_token_url.clone(), settings.oauth_client_id.clone()) else {
            return Ok(None);
        };
        let secret = OauthSecret::parse(secret)?;
        let scope =
            settings.oauth_scope.clone().or_else(|| secret.refresh_token.is_none().then(|| MICROSOFT_SCOPE.to_owned()));
        let http = flotilla_http_client::builder(HttpPeer::Service, tls).https_only(true).build();
        let http = http.map_err(MailError::invalid)?;
        Ok(Some(Self { http, url, client_id, scope, secret, timeout, kept: Mutex::default() }))
    }

    /// Returns the cached token, or fetches a new one once 80% of its lifetime has passed. `server` is used in errors.
    pub(crate) async fn token(&self, server: &str) -> Result<AccessToken, MailError> {
        let getting = async {
            let mut kept = self.kept.lock().await;
            if let Some(token) = kept.as_ref().filter(|token| Instant::now() < token.renew_at) {
                return Ok(AccessToken { is_reused: true, ..token.clone() });
            }
            Ok(kept.insert(self.request(server).await?).clone())
        };
        let late = |_| self.unavailable(server, &format!("no response within {:?}", self.timeout));
        tokio::time::timeout(self.timeout, getting).await.map_err(late)?
    }

    /// Drops a token that the mail server has refused.
    pub(crate) async fn forget(&self, refused: &AccessToken) {
        self.kept.lock().await.take_if(|token| token.text == refused.text);
    }

    fn form(&self) -> String {
        let mut form = Serializer::new(String::new());
        form.append_pair("client_id", &self.client_id).append_pair("client_secret", &self.secret.client_secret);
        match &self.secret.refresh_token {
            Some(token) => form.append_pair("grant_type", "refresh_token").append_pair("refresh_token", token),
            None => form.append_pair("grant_type", "client_credentials"),
        };
        form.extend_pairs(self.scope.iter().map(|scope| ("scope", scope))).finish()
    }

    async fn request(&self, server: &str) -> Result<AccessToken, MailError> {
        let asked_at = Instant::now();
        let (status, answer) = self.post(server).await?;
        if status.is_server_error() || [StatusCode::TOO_MANY_REQUESTS, StatusCode::REQUEST_TIMEOUT].contains(&status) {
            return Err(self.unavailable(server, &format!("the response status is {status}")));
        }
        let is_token = |text: &&str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic());
        let Some(text) = answer["access_token"].as_str().filter(is_token).filter(|_| status.is_success()) else {
            return Err(MailError::Refused {
                server: server.to_owned(),
                stage: STAGE,
                reason: self.refusal(status, &answer),
            });
        };
        // Older Microsoft endpoints send the number as a string.
        let life_s = answer["expires_in"].as_u64().or_else(|| answer["expires_in"].as_str()?.parse().ok());
        let life = Duration::from_secs(life_s.unwrap_or(LIFE_DEFAULT_S).min(LIFE_MAX_S));
        Ok(AccessToken { text: text.to_owned().into(), renew_at: asked_at + life * 4 / 5, is_reused: false })
    }

    /// The returned body is `null` if it is not JSON.
    async fn post(&self, server: &str) -> Result<(StatusCode, Value), MailError> {
        let failed = |error| self.unavailable(server, &with_causes(error));
        let request = self.http.post(&self.url).header("content-type", "application/x-www-form-urlencoded");
        let request = request.header("accept", "application/json").body(self.form());
        let (mut response, mut body) = (request.send().await.map_err(failed)?, Vec::new());
        while let Some(piece) = response.chunk().await.map_err(failed)? {
            body.extend_from_slice(&piece);
            if body.len() > ANSWER_BYTES_MAX {
                return Err(self.unavailable(server, &format!("the response is larger than {ANSWER_BYTES_MAX} bytes")));
            }
        }
        Ok((response.status(), serde_json::from_slice(&body).unwrap_or_default()))
    }

    fn unavailable(&self, server: &str, reason: &str) -> MailError {
        let reason = format!("{}: {reason}; check oauth_token_url, and that the nodes can reach it", self.url);
        MailError::Unavailable { server: server.to_owned(), stage: STAGE, reason }
    }

    fn refusal(&self, status: StatusCode, answer: &Value) -> String {
        let code = answer["error"].as_str().unwrap_or("no token");
        let remedy = match code {
            "invalid_client" => "check oauth_client_id, and use the value of an unexpired client secret, not its id",
            "unauthorized_client" => "check oauth_client_id, and the tenant in oauth_token_url",
            "invalid_scope" | "invalid_resource" => "check oauth_scope",
            "invalid_grant" if self.secret.refresh_token.is_some() => {
                "the refresh token has expired or was revoked: update the secret with a new token"
            }
            "unsupported_grant_type" if self.secret.refresh_token.is_none() => {
                "this provider needs a refresh token: set the secret as JSON with client_secret and refresh_token"
            }
            _ => "check oauth_token_url, including the tenant",
        };
        let mut words = format!("{code} {}", answer["error_description"].as_str().unwrap_or_default());
        for secret in self.secret.refresh_token.iter().chain([&self.secret.client_secret]) {
            words = words.replace(secret.as_str(), "…");
        }
        format!("{} returned {status}: {}; {remedy}", self.url, crate::printable(words.trim_end()))
    }
}

fn with_causes(error: reqwest::Error) -> String {
    let causes = std::iter::successors(std::error::Error::source(&error), |cause| cause.source());
    let causes: String = causes.map(|cause| format!(": {cause}")).collect();
    format!("{}{causes}", error.without_url())
}
