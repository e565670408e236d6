//! Authorises requests to Azure, repeats them, and reads its error codes.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use jiff::Timestamp;
use percent_encoding::percent_decode_str;
use reqwest::{RequestBuilder, Response};
use ring::hmac;
use zeroize::Zeroizing;

use super::AzureClient;
use crate::Source;
use crate::error::{IN_USE, Result, SiteError, printable};
use crate::http::{copy_of, explain, header, status_error};
use crate::oauth::with_token;
use crate::payload::Payload;
use crate::retry_delay::{Repeats, asked_pause};
use crate::site::SiteContext;

const API_VERSION: &str = "2021-12-02";
pub(super) const NO_PERMISSION: [&str; 2] = ["AuthorizationPermissionMismatch", "AuthorizationResourceTypeMismatch"];
/// The headers between `Content-Length` and the `x-ms-` ones, in the order in which Shared Key signs them.
const SIGNED_HEADERS: [&str; 8] = [
    "content-md5",
    "content-type",
    "date",
    "if-modified-since",
    "if-match",
    "if-none-match",
    "if-unmodified-since",
    "range",
];

pub(super) enum AzureLogin {
    /// The query of a shared access signature (SAS).
    Signature(Zeroizing<String>),
    AccountKey(hmac::Key),
    Token,
}

/// Accepts a SAS alone, in its URL, or in a connection string.
fn signature_in(secret: &str) -> Option<&str> {
    let part = secret.trim().split([';', '?']).find(|part| part.contains('&') && part.contains("sig="))?;
    Some(part.trim_start_matches("SharedAccessSignature="))
}

/// The end of the SAS in an Azure site's secret. A SAS with a stored access policy may name none.
pub fn signature_expiry_ms(secret: &str) -> Option<u64> {
    let end = |pair: &str| {
        // A user delegation SAS also ends with its key.
        let text = percent_decode_str(pair.strip_prefix("se=").or(pair.strip_prefix("ske="))?).decode_utf8().ok()?;
        let time: Timestamp = text.parse().or_else(|_| format!("{text}T00:00Z").parse()).ok()?;
        u64::try_from(time.as_millisecond()).ok()
    };
    signature_in(secret)?.split('&').filter_map(end).min()
}

impl AzureLogin {
    pub(super) fn of(site: &SiteContext) -> Result<Self> {
        let secret = site.config.secret.trim();
        if site.tokens.is_some() {
            return Ok(Self::Token);
        }
        if let Some(end_ms) = signature_expiry_ms(secret).filter(|end_ms| *end_ms <= flotilla_clock::now_ms()) {
            return Err(SiteError::LoginRejected(format!(
                "the SAS expired at {}; store a new one",
                flotilla_clock::from_ms(end_ms)
            )));
        }
        if let Some(query) = signature_in(secret) {
            return Ok(Self::Signature(query.to_owned().into()));
        }
        let key = secret.split(';').find_map(|part| part.strip_prefix("AccountKey=")).unwrap_or(secret);
        let key = BASE64_STANDARD.decode(key).ok().filter(|key| !key.is_empty()).map(Zeroizing::new);
        let wrong = || {
            SiteError::Invalid("Azure requires the site's secret to be a SAS token, an account key, or with `oauth_token_url` a client secret".into())
        };
        key.map(|key| Self::AccountKey(hmac::Key::new(hmac::HMAC_SHA256, &key))).ok_or_else(wrong)
    }

    /// The result may contain the SAS, and must not appear in a message.
    pub(super) fn url(&self, resource: &str, query: &str) -> String {
        match (self, query) {
            (Self::Signature(signature), "") => format!("{resource}?{}", signature.as_str()),
            (Self::Signature(signature), _) => format!("{resource}?{query}&{}", signature.as_str()),
            (_, "") => resource.to_owned(),
            _ => format!("{resource}?{query}"),
        }
    }

    /// Whether the login is a SAS that is meant for uploads without listings. A stored access policy hides the permissions.
    pub(super) fn may_be_write_only(&self) -> bool {
        let Self::Signature(query) = self else { return false };
        let value = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name));
        // A user delegation SAS that cannot use its right to list has no role behind it.
        let lacks_role = |rights: &str| rights.contains('l') && value("skoid=").is_some();
        value("sp=").is_none_or(|rights| rights.contains(['w', 'c']) && !lacks_role(rights))
    }

    pub(super) fn in_words(&self) -> String {
        match self {
            Self::Signature(query) => signature_expiry_ms(query)
                .map_or("the SAS".into(), |end_ms| format!("the SAS until {}", flotilla_clock::from_ms(end_ms))),
            Self::AccountKey(_) => "the account key".into(),
            Self::Token => "the OAuth token".into(),
        }
    }
}

impl AzureClient {
    /// Sends a request that does no harm if it takes effect twice.
    pub(super) async fn send(&self, request: RequestBuilder, path: &str) -> Result<Response> {
        self.exchange(&request, None, path, true).await
    }

    /// Repeats a request that Azure has turned away as too much. After an error of the server, it repeats only a harmless one.
    pub(super) async fn exchange(
        &self,
        request: &RequestBuilder,
        body: Option<(&Payload, &dyn Source)>,
        path: &str,
        is_harmless: bool,
    ) -> Result<Response> {
        let mut repeats = Repeats::default();
        loop {
            let send = |request| async move {
                match body {
                    Some((payload, source)) => payload.send(&self.site, request, source).await,
                    None => self.site.http.send(request).await,
                }
            };
            let response =
                with_token(&self.site, self.signed(request, body.map(|(payload, _)| payload))?, send).await?;
            let Some(error) = error_of(&response, path) else { return Ok(response) };
            let is_busy = header(&response, "x-ms-error-code") == "ServerBusy";
            let may_repeat =
                is_busy || (is_harmless && matches!(response.status().as_u16(), 408 | 429 | 500 | 502..=504));
            if !may_repeat || !repeats.pause(asked_pause(&response)).await {
                return Err(error);
            }
        }
    }

    fn signed(&self, request: &RequestBuilder, payload: Option<&Payload>) -> Result<RequestBuilder> {
        let mut builder = copy_of(request)?
            .header("x-ms-version", API_VERSION)
            .header("x-ms-date", httpdate::fmt_http_date(flotilla_clock::now()));
        if let Some(payload) = payload {
            builder = builder.header("content-md5", &payload.md5);
        }
        let AzureLogin::AccountKey(key) = &self.login else { return Ok(builder) };
        let request = copy_of(&builder)?.build().map_err(explain)?;
        let account = self.site.user();
        let headers: BTreeMap<_, _> =
            request.headers().iter().map(|(name, value)| (name.as_str(), value.to_str().unwrap_or_default())).collect();
        let length = payload.map(|payload| payload.length).or_else(|| Some(request.body()?.as_bytes()?.len() as u64));
        let length = length.filter(|length| *length > 0).map(|length| length.to_string()).unwrap_or_default();
        let mut lines = vec![request.method().to_string(), String::new(), String::new(), length];
        lines.extend(SIGNED_HEADERS.map(|name| headers.get(name).copied().unwrap_or_default().to_owned()));
        lines.extend(
            headers.iter().filter(|(name, _)| name.starts_with("x-ms-")).map(|(name, value)| format!("{name}:{value}")),
        );
        lines.push(format!("/{account}{}", request.url().path()));
        lines.extend(
            request
                .url()
                .query_pairs()
                .collect::<BTreeMap<_, _>>()
                .iter()
                .map(|(name, value)| format!("{name}:{value}")),
        );
        let signature = BASE64_STANDARD.encode(hmac::sign(key, lines.join("\n").as_bytes()));
        Ok(builder.header("authorization", format!("SharedKey {account}:{signature}")))
    }
}

/// An answer without Azure's own headers comes from a gateway, and proves neither success nor a missing blob.
fn error_of(response: &Response, path: &str) -> Option<SiteError> {
    let status = response.status();
    let code = printable(header(response, "x-ms-error-code"));
    if status.is_success() {
        return header(response, "x-ms-request-id").is_empty().then(|| SiteError::malformed("Azure"));
    }
    let detail = if code.is_empty() { String::new() } else { format!(" ({code})") };
    let text = format!("the server returned {status}{detail} for {path:?}");
    Some(match (status.as_u16(), code.as_str()) {
        (_, "BlobNotFound") => SiteError::Missing(path.into()),
        (_, "BlobAlreadyExists" | "ConditionNotMet" | "TargetConditionNotMet") => SiteError::Exists(path.into()),
        (_, "AuthenticationFailed" | "KeyBasedAuthenticationNotPermitted") => {
            SiteError::LoginRejected(format!("{text}; check the account, the secret and the clock"))
        }
        (_, "AuthorizationFailure") => {
            SiteError::Refused(format!("{text}; check the secret and the account's firewall"))
        }
        (_, "ContainerNotFound") => SiteError::Refused(format!("{text}; create the container, or correct the address")),
        (_, "BlobArchived" | "SnapshotsPresent" | "BlobImmutableDueToPolicy" | "InvalidBlobType")
        | (_, "BlobImmutableDueToLegalHold" | "BlobOperationNotSupported") => SiteError::Refused(text),
        (_, "InvalidBlobOrBlock") => SiteError::Refused(format!(
            "{text}; another program has an unfinished upload of this name, which Azure discards after a week"
        )),
        (_, "LeaseIdMissing") => SiteError::Failed(text + IN_USE),
        (_, "ServerBusy" | "InvalidBlockList" | "Md5Mismatch") | (404 | 410 | 412, _) => SiteError::Failed(text),
        _ => status_error(status, path, &detail),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_signature_for_uploads_may_lack_the_right_to_list() {
        assert!(!AzureLogin::Token.may_be_write_only());
        for (query, expected) in [("sp=cw", true), ("si=policy", true), ("sp=r", false), ("sp=wl&skoid=1", false)] {
            assert_eq!(AzureLogin::Signature(query.to_owned().into()).may_be_write_only(), expected, "{query}");
        }
    }

    #[test]
    fn the_end_of_a_signature_is_found_in_each_form_that_the_portal_offers() {
        for secret in [
            "?sv=1&se=2027-01-01T00%3A00%3A00Z&sig=a\n",
            "https://a.blob.core.windows.net/c?se=2027-01-01&sig=a",
            "BlobEndpoint=https://a/;SharedAccessSignature=se=2027-01-01T00:00Z&sig=a",
            "se=2028-01-01&ske=2027-01-01T00:00:00Z&sig=a",
        ] {
            assert_eq!(signature_expiry_ms(secret), Some(1_798_761_600_000), "{secret}");
        }
        assert_eq!((signature_expiry_ms("si=policy&sig=a"), signature_in("YWJjsig==")), (None, None));
    }
}
