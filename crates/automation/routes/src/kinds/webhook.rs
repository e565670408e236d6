//! The `webhook` step, and the notice that it sends. A dry run shows the exact text.

use std::ops::Not;

use flotilla_model::{AccountName, EventKind, FileSubject};
use flotilla_settings::{Password, SettingError};
use serde::{Deserialize, Serialize};
use url::Url;
use utoipa::ToSchema;

use crate::plan::{Planned, Rehearsal};
use crate::steps::Declaration;
use crate::{MenuGroup, NamingError, StepKind};

/// The context for sealing a webhook's key. The admin server seals the key, and the node that runs the step opens it.
pub const WEBHOOK_KEY_CONTEXT: &[u8] = b"flotilla v1 webhook key";
const URL_BYTES_MAX: usize = 2048;
const TIMEOUT_MS_MAX: u64 = 300_000;
/// The maximum amount of data that a dry run shows.
const SHOWN_BYTES_MAX: usize = 16 * 1024;

/// Sends an HTTP POST.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WebhookStep {
    /// Required. An `http` or `https` URL, such as `https://example.org/received`.
    #[schema(format = "address")]
    pub url: String,
    /// The key that signs the requests with HMAC. It is stored encrypted and never shown. Default: no signature.
    #[schema(value_type = Option<String>, write_only)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Password>,
    /// Keep the signing key that the saved route has for this URL, unless a new key is given.
    #[schema(write_only)]
    #[serde(default, skip_serializing_if = "Not::not")]
    pub keep_key: bool,
    /// Time to wait for the response, at most 5 minutes. Default: 10 seconds.
    #[serde(default = "WebhookStep::default_timeout_ms")]
    pub timeout_ms: u64,
    /// The receiver ignores duplicates by their idempotency key, so a delivery with an unknown outcome may be repeated.
    #[serde(default)]
    pub idempotent: bool,
    /// CA certificates in PEM, or the receiver's own certificate; at most 16 KiB. This step trusts them in addition to the CAs of the
    /// cluster and of the nodes' systems. For HTTPS only.
    #[schema(format = "pem")]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_pem: Option<String>,
}

impl WebhookStep {
    pub(super) const KIND: StepKind = StepKind {
        is_basic: true,
        needs_files: false,
        accepts_held_files: true,
        menu: MenuGroup::Notify.entry(2, "Call a webhook"),
        verb: "Call",
        sentence: " [url:{}|…][keep_key:, signed][key:, signed with a new key]",
        usual_settings: &["url", "key", "keep_key"],
        ..StepKind::USUAL
    };

    pub fn default_timeout_ms() -> u64 {
        10_000
    }

    /// A webhook with the default settings.
    pub fn new(url: impl Into<String>) -> Self {
        let timeout_ms = Self::default_timeout_ms();
        Self { url: url.into(), key: None, keep_key: false, timeout_ms, idempotent: false, ca_pem: None }
    }

    fn signed_in_words(&self) -> &'static str {
        if self.keep_key { "signed" } else { "not signed" }
    }

    fn problem_of_url(&self) -> Option<String> {
        Some(match Url::parse(&self.url) {
            _ if self.url.len() > URL_BYTES_MAX => format!("a URL must not exceed {URL_BYTES_MAX} bytes"),
            Err(error) => format!("this is not a URL: {error}"),
            Ok(url) if !matches!(url.scheme(), "http" | "https") || !url.has_host() => {
                "only http and https URLs can be called".to_owned()
            }
            Ok(url) if !url.username().is_empty() || url.password().is_some() => {
                "a URL must not contain credentials; use a key".to_owned()
            }
            Ok(_) => return None,
        })
    }
}

impl Declaration for WebhookStep {
    fn check(&self) -> Result<(), SettingError> {
        match self.problem_of_url() {
            Some(problem) => {
                Err(SettingError::new("url", problem).with_remedy("use a URL like https://example.org/received"))
            }
            None => super::command::check_timeout(self.timeout_ms, TIMEOUT_MS_MAX),
        }
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        let body = match run.file() {
            Some(file) => webhook_notice(run.values.event, run.account, file, run.values.at_ms).ok(),
            None => run.data.filter(|data| data.len() <= SHOWN_BYTES_MAX).map(<[u8]>::to_vec),
        };
        let does = format!("POST {}, {}, with a timeout of {} ms", self.url, self.signed_in_words(), self.timeout_ms);
        Ok(Planned { sends: body.and_then(|bytes| String::from_utf8(bytes).ok()), ..Planned::new(does) })
    }

    fn real_effect(&self) -> String {
        format!("call {}", self.url)
    }

    fn summary(&self) -> Option<String> {
        Some(self.url.clone())
    }

    fn in_words(&self) -> Option<String> {
        let repeat = super::command::repeat_in_words(self.idempotent);
        let trust = if self.ca_pem.is_some() { ", with its own CA" } else { "" };
        Some(format!("{}, {}, {} ms, {repeat}{trust}", self.url, self.signed_in_words(), self.timeout_ms))
    }
}

/// The request body of the webhook.
#[derive(Serialize)]
struct Notice<'a> {
    event: u64,
    kind: &'a str,
    transfer: u64,
    account: &'a str,
    path: &'a str,
    size_bytes: u64,
    sha256: String,
    received_ms: u64,
}

/// The JSON notice for a received file.
pub fn webhook_notice(
    event: u64,
    account: &AccountName,
    file: &FileSubject,
    received_ms: u64,
) -> Result<Vec<u8>, serde_json::Error> {
    serde_json::to_vec(&Notice {
        event,
        kind: EventKind::FILE_RECEIVED,
        transfer: file.transfer.0,
        account: account.as_str(),
        path: file.path.as_str(),
        size_bytes: file.length,
        sha256: file.sha256.to_string(),
        received_ms,
    })
}
