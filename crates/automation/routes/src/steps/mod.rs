//! A step of a route in requests and in responses. Both forms hold the settings struct of the step's kind, and differ only in the key of
//! a webhook.
//!
//! | file | subject |
//! |---|---|
//! | `basic`, `action`, `convert`, `afterwards` | the settings of each kind |
//! | `json`, `schema`, `pairs` | steps in JSON, in the OpenAPI document and as users type them |
//! | `webhook` | the request that a webhook sends |

mod action;
mod afterwards;
mod basic;
mod convert;
mod json;
mod pairs;
mod schema;
#[cfg(test)]
mod tests;
mod webhook;

use serde::{Deserialize, Serialize};
use utoipa::PartialSchema;
use utoipa::openapi::{RefOr, Schema};

pub use action::*;
pub use afterwards::*;
pub use basic::{ChecksumStep, CommandStep, LogStep, PublishStep, WebhookStep};
pub use convert::*;
pub use pairs::settings_of_kind;
pub use webhook::*;

/// A step in a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self", tag = "type", rename_all = "lowercase")]
pub enum StepChange {
    Checksum(ChecksumStep),
    Publish(PublishStep),
    Webhook(WebhookStep),
    Command(CommandStep),
    Log(LogStep),
    #[serde(skip)]
    Action(Box<Action>),
}

impl StepChange {
    /// The kinds that are not an [`Action`].
    const BASIC_KINDS: &[&str] = &["checksum", "publish", "webhook", "command", "log"];

    pub fn kinds() -> Vec<&'static str> {
        [Self::BASIC_KINDS, Action::KINDS].concat()
    }

    pub fn kind(&self) -> &'static str {
        match self {
            Self::Checksum(_) => "checksum",
            Self::Publish(_) => "publish",
            Self::Webhook(_) => "webhook",
            Self::Command(_) => "command",
            Self::Log(_) => "log",
            Self::Action(action) => action.kind(),
        }
    }

    pub fn webhook(&self) -> Option<&WebhookStep> {
        if let Self::Webhook(webhook) = self { Some(webhook) } else { None }
    }

    pub(crate) fn settings_schema(kind: &str) -> Option<RefOr<Schema>> {
        match kind {
            "checksum" => Some(ChecksumStep::schema()),
            "publish" => Some(PublishStep::schema()),
            "webhook" => Some(WebhookStep::schema()),
            "command" => Some(CommandStep::schema()),
            "log" => Some(LogStep::schema()),
            action => Action::schema(action),
        }
    }
}

/// A step in a response. It holds the change that saves the step unmodified, in which `keep_key` takes the place of a webhook's key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepView(StepChange);

impl StepView {
    pub fn as_change(&self) -> &StepChange {
        &self.0
    }

    /// The step in one line: its kind, and the object that it works on.
    pub fn summary(&self) -> (&'static str, String) {
        let object = match &self.0 {
            StepChange::Checksum(_) => String::new(),
            StepChange::Publish(step) => format!("{}/{}", step.account, step.folder),
            StepChange::Webhook(step) => step.url.clone(),
            StepChange::Command(step) => format!("{} {}", step.program, step.arguments.join(" ")),
            StepChange::Log(step) => step.message.clone(),
            StepChange::Action(action) => action.in_words(),
        };
        (self.0.kind(), object)
    }

    /// The step's settings, as `route show` prints them.
    pub fn in_words(&self) -> String {
        let either = |condition, yes, no| if condition { yes } else { no };
        let repeat = |idempotent| either(idempotent, "idempotent", "not idempotent");
        match &self.0 {
            StepChange::Checksum(step) => either(step.reads_file, "of the stored file", "of the upload").to_owned(),
            StepChange::Publish(PublishStep { account, folder, replaces, .. }) => {
                format!(
                    "to {account}, folder {folder:?}{}",
                    either(*replaces, ", replacing files of the same name", "")
                )
            }
            StepChange::Webhook(WebhookStep { url, keep_key, timeout_ms, idempotent, ca_pem, .. }) => {
                let signed = either(*keep_key, "signed", "not signed");
                let trust = either(ca_pem.is_some(), ", with its own CA", "");
                format!("{url}, {signed}, {timeout_ms} ms, {}{trust}", repeat(*idempotent))
            }
            StepChange::Command(CommandStep { program, arguments, timeout_ms, idempotent, returns_files, .. }) => {
                let words = arguments.iter().fold(program.clone(), |words, argument| format!("{words} {argument:?}"));
                let results = either(*returns_files, ", returns files", "");
                format!("{words}, {timeout_ms} ms, {}{results}", repeat(*idempotent))
            }
            StepChange::Log(_) | StepChange::Action(_) => self.summary().1,
        }
    }
}

/// Removes the key of a webhook, so that no view can show it.
impl From<StepChange> for StepView {
    fn from(mut step: StepChange) -> Self {
        if let StepChange::Webhook(webhook) = &mut step {
            webhook.keep_key |= webhook.key.take().is_some();
        }
        Self(step)
    }
}

impl From<StepView> for StepChange {
    fn from(view: StepView) -> Self {
        view.0
    }
}
