//! Routes and their steps.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::action::ActionKind;
use super::selector::Selector;
use crate::formats::Feature;
use crate::named::is_default;
use crate::names::{AccountName, IntegrationName, KindPattern, LaneName};
use crate::queue::Priority;
use crate::sealed::Sealed;
use crate::state::State;

/// The steps that run, in order, for each file that an account sends, or for its events of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Route {
    pub steps: Vec<Step>,
    /// Incremented by every change. 0 for a route that was given to a single event.
    pub version: u64,
    /// The lane for the route's events; `None` for the account's lane.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lane: Option<LaneName>,
    /// The priority of events that do not specify their own.
    #[serde(default, skip_serializing_if = "is_default")]
    pub priority: Option<Priority>,
}

impl Route {
    pub(crate) fn has_guard(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Action { kind: ActionKind::Guard, .. }))
    }
}

/// One step of a route.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Step {
    /// Reports the SHA-256 that was computed during the upload.
    Checksum {
        /// The whole file is read again, and its SHA-256 is compared with that of the upload.
        #[serde(default, skip_serializing_if = "is_default")]
        reads_file: bool,
    },
    /// Publishes the file to a folder in another account. No bytes are copied.
    Publish {
        account: AccountName,
        folder: String,
        /// A file with the same name that the receiver has not fetched is replaced.
        #[serde(default, skip_serializing_if = "is_default")]
        replaces: bool,
    },
    Webhook(Webhook),
    /// Runs a program from the command folder, which each node configures locally, with the contents as its standard input.
    Command {
        /// The name of a file in that folder.
        program: String,
        #[serde(default, skip_serializing_if = "is_default")]
        arguments: Vec<String>,
        timeout_ms: u64,
        /// A second run does no harm, so a run with an unknown outcome may be repeated.
        #[serde(default, skip_serializing_if = "is_default")]
        idempotent: bool,
        /// The files that the program writes are the step's results. Requires `idempotent`.
        #[serde(default, skip_serializing_if = "is_default")]
        returns_files: bool,
    },
    /// Writes a line to the node's log.
    Log {
        message: String,
    },
    /// A step for which the state only needs the kind. `settings` is the step's JSON from the REST API.
    Action {
        kind: ActionKind,
        settings: String,
    },
    /// As the first step, selects the files that take this route. After a `read` step, tests values. `settings` is the step as the user wrote it.
    When {
        selector: Box<Selector>,
        settings: String,
    },
    /// Passes the files to a virus scanner.
    Scan {
        scanner: IntegrationName,
    },
    /// Marks the end of the normal steps. The steps after it run only when an earlier step has failed permanently.
    OnFailure,
}

/// A step that sends a signed HTTP POST, which describes the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Webhook {
    pub url: String,
    /// The key for the HMAC signature.
    #[serde(default, skip_serializing_if = "is_default")]
    pub key: Option<Sealed>,
    pub timeout_ms: u64,
    /// The receiver honours the idempotency key, so a delivery with an unknown outcome may be repeated.
    #[serde(default, skip_serializing_if = "is_default")]
    pub idempotent: bool,
    /// PEM certificates that may sign the receiver's certificate, in addition to those that every webhook trusts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub authorities_pem: Option<String>,
}

impl Step {
    /// The checksum step that does not read the file again.
    pub const CHECKSUM: Self = Self::Checksum { reads_file: false };

    /// Whether a name refers to a file in the command folder and cannot point outside it.
    pub fn is_program_name(name: &str) -> bool {
        (1..=255).contains(&name.len()) && !name.contains(['/', '\0']) && !matches!(name, "." | "..")
    }

    /// The user-facing name of the step's kind.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Checksum { .. } => "checksum",
            Self::Publish { .. } => "publish",
            Self::Webhook(_) => "webhook",
            Self::Command { .. } => "command",
            Self::Action { kind, .. } => kind.name(),
            Self::When { .. } => "when",
            Self::Scan { .. } => "scan",
            Self::OnFailure => "on-failure",
            Self::Log { .. } => "log",
        }
    }

    pub fn webhook(&self) -> Option<&Webhook> {
        if let Self::Webhook(webhook) = self { Some(webhook) } else { None }
    }

    pub(crate) fn scanner(&self) -> Option<&IntegrationName> {
        if let Self::Scan { scanner } = self { Some(scanner) } else { None }
    }

    /// The cluster feature that the step requires.
    pub(crate) fn feature(&self) -> Option<Feature> {
        match self {
            Self::Action { kind, .. } => kind.facts().feature,
            _ => None,
        }
    }

    /// Whether the step can stop a file because of what it contains.
    pub(crate) fn is_check(&self) -> bool {
        matches!(self, Self::Action { kind: ActionKind::Guard | ActionKind::Hold | ActionKind::Fail, .. })
    }

    /// Whether the step works on the files of a run.
    pub fn is_automation(&self) -> bool {
        matches!(
            self,
            Self::Action { .. }
                | Self::When { .. }
                | Self::Scan { .. }
                | Self::OnFailure
                | Self::Command { returns_files: true, .. }
        )
    }

    /// Whether the step passes a file, or news of it, to another system or account.
    pub fn is_delivery(&self) -> bool {
        match self {
            Self::Action { kind, .. } => kind.facts().is_delivery,
            _ => matches!(self, Self::Publish { .. } | Self::Webhook(_) | Self::Command { returns_files: false, .. }),
        }
    }

    /// Whether a second run does no harm. `send` qualifies, because it records each delivery and checks uncertain ones itself.
    pub fn is_idempotent(&self) -> bool {
        match self {
            Self::Checksum { .. }
            | Self::Publish { .. }
            | Self::Action { .. }
            | Self::When { .. }
            | Self::Scan { .. }
            | Self::OnFailure
            | Self::Log { .. } => true,
            Self::Webhook(Webhook { idempotent, .. }) | Self::Command { idempotent, .. } => *idempotent,
        }
    }
}

/// A route in use, with its account and its kind. A shared route has no account, and an account's main route no kind.
pub type RouteInUse<'a> = (Option<&'a AccountName>, Option<&'a KindPattern>, &'a Arc<Route>);

/// All routes and schedules, including the shared ones.
pub fn routes_in_use(state: &State) -> impl Iterator<Item = RouteInUse<'_>> {
    let main = state.routes.file_routes().iter().map(|(account, route)| (Some(account), None, route));
    let own = state.routes.kind_routes().iter().map(|((account, kind), route)| (Some(account), Some(kind), route));
    main.chain(own).chain(state.routes.shared_routes().iter().map(|(kind, row)| (None, Some(kind), &row.route)))
}

pub(crate) fn guarded_routes(state: &State) -> usize {
    let own = state.routes.file_routes().values().chain(state.routes.kind_routes().values());
    let shared = state.routes.shared_routes().values().map(|row| &row.route);
    own.chain(shared).filter(|route| route.has_guard()).count()
}
