//! Routes and their steps. A step could not gain a field, so each addition has a twin variant, which is used only when it is needed.

use serde::{Deserialize, Serialize};

use super::HasOldForm;
use crate::names::{AccountName, IntegrationName, LaneName};
use crate::queue::Priority;
use crate::routes::{ActionKind, Route, Selector, Step, Webhook};
use crate::sealed::Sealed;

#[derive(Clone, Hash, Serialize, Deserialize)]
pub(crate) struct OldRoute {
    steps: Vec<OldStep>,
    version: u64,
    lane: Option<LaneName>,
    priority: Option<Priority>,
}

#[derive(Clone, Hash, Serialize, Deserialize)]
pub(crate) enum OldStep {
    Checksum,
    Publish { account: AccountName, folder: String },
    Webhook { url: String, key: Option<Sealed>, timeout_ms: u64, idempotent: bool },
    Command { program: String, arguments: Vec<String>, timeout_ms: u64, idempotent: bool },
    Log { message: String },
    WebhookWith { url: String, key: Option<Sealed>, timeout_ms: u64, idempotent: bool, options: Vec<WebhookOption> },
    PublishWith { account: AccountName, folder: String, replaces: bool },
    ChecksumOfFile,
    Action { kind: ActionKind, settings: String },
    When { selector: Box<Selector>, settings: String },
    Scan { scanner: IntegrationName },
    OnFailure,
    CommandWithFiles { program: String, arguments: Vec<String>, timeout_ms: u64 },
}

#[derive(Clone, Hash, Serialize, Deserialize)]
pub(crate) enum WebhookOption {
    Authorities { pem: String },
}

impl HasOldForm for Route {
    type Old = OldRoute;

    fn to_old_lossy(&self) -> OldRoute {
        let Self { version, priority, .. } = *self;
        OldRoute { steps: self.steps.to_old_lossy(), version, lane: self.lane.clone(), priority }
    }

    fn from_old(OldRoute { steps, version, lane, priority }: OldRoute) -> Self {
        Self { steps: Vec::from_old(steps), version, lane, priority }
    }
}

impl HasOldForm for Vec<Step> {
    type Old = Vec<OldStep>;

    fn to_old_lossy(&self) -> Vec<OldStep> {
        self.iter().cloned().map(old_step).collect()
    }

    fn from_old(steps: Vec<OldStep>) -> Self {
        steps.into_iter().map(new_step).collect()
    }
}

fn old_step(step: Step) -> OldStep {
    match step {
        Step::Checksum { reads_file: false, .. } => OldStep::Checksum,
        Step::Checksum { .. } => OldStep::ChecksumOfFile,
        Step::Publish { account, folder, replaces: false, .. } => OldStep::Publish { account, folder },
        Step::Publish { account, folder, replaces, .. } => OldStep::PublishWith { account, folder, replaces },
        Step::Webhook(Webhook { url, key, timeout_ms, idempotent, authorities_pem, .. }) => match authorities_pem {
            None => OldStep::Webhook { url, key, timeout_ms, idempotent },
            Some(pem) => {
                let options = vec![WebhookOption::Authorities { pem }];
                OldStep::WebhookWith { url, key, timeout_ms, idempotent, options }
            }
        },
        Step::Command { program, arguments, timeout_ms, returns_files: true, .. } => {
            OldStep::CommandWithFiles { program, arguments, timeout_ms }
        }
        Step::Command { program, arguments, timeout_ms, idempotent, .. } => {
            OldStep::Command { program, arguments, timeout_ms, idempotent }
        }
        Step::Log { message, .. } => OldStep::Log { message },
        Step::Action { kind, settings, .. } => OldStep::Action { kind, settings },
        Step::When { selector, settings, .. } => {
            OldStep::When { selector: Box::new(Selector { regex: None, passes_on: false, ..*selector }), settings }
        }
        Step::Scan { scanner, .. } => OldStep::Scan { scanner },
        Step::OnFailure => OldStep::OnFailure,
    }
}

fn new_step(step: OldStep) -> Step {
    match step {
        OldStep::Checksum => Step::Checksum { reads_file: false },
        OldStep::ChecksumOfFile => Step::Checksum { reads_file: true },
        OldStep::Publish { account, folder } => Step::Publish { account, folder, replaces: false },
        OldStep::PublishWith { account, folder, replaces } => Step::Publish { account, folder, replaces },
        OldStep::Webhook { url, key, timeout_ms, idempotent } => {
            Step::Webhook(Webhook { url, key, timeout_ms, idempotent, authorities_pem: None })
        }
        OldStep::WebhookWith { url, key, timeout_ms, idempotent, options } => {
            let authorities_pem = options.into_iter().map(|WebhookOption::Authorities { pem }| pem).next();
            Step::Webhook(Webhook { url, key, timeout_ms, idempotent, authorities_pem })
        }
        OldStep::Command { program, arguments, timeout_ms, idempotent } => {
            Step::Command { program, arguments, timeout_ms, idempotent, returns_files: false }
        }
        OldStep::CommandWithFiles { program, arguments, timeout_ms } => {
            Step::Command { program, arguments, timeout_ms, idempotent: true, returns_files: true }
        }
        OldStep::Log { message } => Step::Log { message },
        OldStep::Action { kind, settings } => Step::Action { kind, settings },
        OldStep::When { selector, settings } => Step::When { selector, settings },
        OldStep::Scan { scanner } => Step::Scan { scanner },
        OldStep::OnFailure => Step::OnFailure,
    }
}
