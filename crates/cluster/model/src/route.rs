//! Routes and their steps.

use serde::{Deserialize, Serialize};

use crate::action::ActionKind;
use crate::lane::Priority;
use crate::names::{AccountName, LaneName};
use crate::sealed::Sealed;
use crate::selector::Selector;
use crate::webhook::WebhookOption;

/// One step of a route.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Step {
    /// Reports the SHA-256 that was computed during the upload.
    Checksum,
    /// Publishes the file to a folder in another account. No bytes are copied.
    Publish { account: AccountName, folder: String },
    /// Sends a signed HTTP POST that describes the file.
    Webhook {
        url: String,
        /// The key for the HMAC signature.
        key: Option<Sealed>,
        timeout_ms: u64,
        /// The receiver honours the idempotency key, so a delivery with an unknown outcome may be repeated.
        idempotent: bool,
    },
    /// Runs a program from the command folder, which each node configures locally, with the contents as its standard input.
    Command {
        /// The name of a file in that folder.
        program: String,
        arguments: Vec<String>,
        timeout_ms: u64,
        /// A second run does no harm, so a run with an unknown outcome may be repeated.
        idempotent: bool,
    },
    /// Writes a line to the node's log.
    Log { message: String },
    /// A webhook with options. Only used if there is at least one option, so that routes from earlier versions keep their format; see
    /// [`Step::webhook`].
    WebhookWith { url: String, key: Option<Sealed>, timeout_ms: u64, idempotent: bool, options: Vec<WebhookOption> },
    /// Like `Publish`, but if `replaces` is set, it replaces a file with the same name that the receiver has not fetched.
    PublishWith { account: AccountName, folder: String, replaces: bool },
    /// Reads the whole file and compares its SHA-256 with that of the upload.
    ChecksumOfFile,
    /// A step for which the state only needs the kind. `settings` is the step's JSON from the REST API.
    Action { kind: ActionKind, settings: String },
    /// As the first step, selects the files that take this route. `settings` is the step as the user wrote it.
    When { selector: Box<Selector>, settings: String },
    /// Passes the files to a virus scanner.
    Scan { scanner: AccountName },
    /// Marks the end of the normal steps. The steps after it run only when an earlier step has failed permanently.
    OnFailure,
    /// Like `Command`, but the files that the program writes are the step's results. A run with an unknown outcome is repeated.
    CommandWithFiles { program: String, arguments: Vec<String>, timeout_ms: u64 },
}

impl Step {
    /// Whether a name refers to a file in the command folder and cannot point outside it.
    pub fn is_program_name(name: &str) -> bool {
        (1..=255).contains(&name.len()) && !name.contains(['/', '\0']) && !matches!(name, "." | "..")
    }

    /// The user-facing name of the step's kind.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Checksum | Self::ChecksumOfFile => "checksum",
            Self::Publish { .. } | Self::PublishWith { .. } => "publish",
            Self::Webhook { .. } | Self::WebhookWith { .. } => "webhook",
            Self::Command { .. } | Self::CommandWithFiles { .. } => "command",
            Self::Action { kind, .. } => kind.name(),
            Self::When { .. } => "when",
            Self::Scan { .. } => "scan",
            Self::OnFailure => "on-failure",
            Self::Log { .. } => "log",
        }
    }

    pub(crate) fn scanner(&self) -> Option<&AccountName> {
        if let Self::Scan { scanner } = self { Some(scanner) } else { None }
    }

    /// Whether the step was introduced with [`crate::Feature::Automation`].
    pub fn is_automation(&self) -> bool {
        matches!(
            self,
            Self::Action { .. }
                | Self::When { .. }
                | Self::Scan { .. }
                | Self::OnFailure
                | Self::CommandWithFiles { .. }
        )
    }

    /// Whether a second run does no harm. `send` qualifies, because it records each delivery and checks uncertain ones itself.
    pub fn is_idempotent(&self) -> bool {
        match self {
            Self::Checksum
            | Self::ChecksumOfFile
            | Self::Publish { .. }
            | Self::PublishWith { .. }
            | Self::Action { .. }
            | Self::When { .. }
            | Self::Scan { .. }
            | Self::OnFailure
            | Self::CommandWithFiles { .. }
            | Self::Log { .. } => true,
            Self::Webhook { idempotent, .. }
            | Self::WebhookWith { idempotent, .. }
            | Self::Command { idempotent, .. } => *idempotent,
        }
    }
}

/// The steps that run, in order, for each file that an account sends, or for its events of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Route {
    pub steps: Vec<Step>,
    /// Incremented by every change. 0 for a route that was given to a single event.
    pub version: u64,
    /// The lane for the route's events; `None` for the account's lane.
    pub lane: Option<LaneName>,
    /// The priority of events that do not specify their own.
    pub priority: Option<Priority>,
}
