//! The settings of the five steps that are not an [`Action`](crate::Action). Their doc comments serve as help text in the console, on the
//! command line and in the manual.
//!
//! The structs accept unknown fields because responses use them too. [`StepChange`](super::StepChange) refuses such fields in requests.

use std::ops::Not;

use flotilla_settings::Password;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Reports the SHA-256 that was computed during the upload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChecksumStep {
    /// Read the stored file again, and compare its SHA-256 with the one from the upload.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub reads_file: bool,
}

/// Gives the file to another account, without copying bytes. The file keeps its name, but not its folders.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PublishStep {
    /// Required. The account that gets the file.
    #[schema(format = "account")]
    pub account: String,
    /// Default: the account's top folder.
    #[serde(default)]
    #[schema(format = "folder")]
    pub folder: String,
    /// Replace a file of the same name that its receiver has not fetched. Otherwise a number is added to the new file's name.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub replaces: bool,
}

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
    pub fn default_timeout_ms() -> u64 {
        10_000
    }

    /// A webhook with the default settings.
    pub fn new(url: impl Into<String>) -> Self {
        let timeout_ms = Self::default_timeout_ms();
        Self { url: url.into(), key: None, keep_key: false, timeout_ms, idempotent: false, ca_pem: None }
    }
}

/// Runs a program with the file as its input.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CommandStep {
    /// Required. The name of a file in the command folder (`node.commands_dir`) of every node.
    pub program: String,
    /// At most 64 arguments of 4,096 bytes each. No shell interprets them.
    #[schema(format = "argument")]
    #[serde(default)]
    pub arguments: Vec<String>,
    /// Time after which the program is killed, at most one day. Default: one minute.
    #[serde(default = "CommandStep::default_timeout_ms")]
    pub timeout_ms: u64,
    /// Running the program twice is harmless, so a run with an unknown outcome may be repeated.
    #[serde(default)]
    pub idempotent: bool,
    /// The files that the program writes to the folder `$FLOTILLA_OUTPUT` are the step's results. Implies `idempotent`.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub returns_files: bool,
}

impl CommandStep {
    pub fn default_timeout_ms() -> u64 {
        60_000
    }

    /// A command with the default settings.
    pub fn new(program: impl Into<String>) -> Self {
        let timeout_ms = Self::default_timeout_ms();
        Self { program: program.into(), arguments: Vec::new(), timeout_ms, idempotent: false, returns_files: false }
    }
}

/// Writes a line to the log of the node that runs the step.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LogStep {
    /// Required. One line of at most 1,024 bytes.
    #[schema(format = "remark")]
    pub message: String,
}
