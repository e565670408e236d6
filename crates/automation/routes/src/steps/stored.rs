//! Converts steps to the form that the state stores, and back. Eight kinds have a variant of their own there. All others are stored as their
//! JSON, so a new kind needs nothing in this file.

use std::str::FromStr;

use flotilla_model::{ActionKind, IntegrationName, NameError, Reference, Step, Webhook};
use flotilla_settings::{SettingError, read_stored, without_defaults};
use serde::{Deserialize, Deserializer};

use crate::check::example;
use crate::kinds::selector_of;
use crate::{
    ChecksumStep, CommandStep, LogStep, Naming, OnFailureStep, Placeholders, PublishStep, ScanStep, StepChange,
    WebhookStep, references, with_example_values,
};

/// The settings are stored with each waiting event.
const SETTINGS_BYTES_MAX: usize = 8 << 10;

/// Skips the checks of requests, which cost time in every run.
struct Stored(StepChange);

impl<'de> Deserialize<'de> for Stored {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        StepChange::deserialize(deserializer).map(Self)
    }
}

impl StepChange {
    /// The change that saves a step unmodified. `None` if only the cluster creates such steps, or if this node cannot read the settings.
    pub fn of(step: &Step) -> Option<Self> {
        Some(match step.clone() {
            Step::Action { settings, .. } | Step::When { settings, .. } => read_stored::<Stored>(&settings)?.0,
            Step::Scan { scanner } => Self::Scan(ScanStep { scanner: scanner.to_string() }),
            Step::OnFailure => Self::OnFailure(OnFailureStep {}),
            Step::Checksum { reads_file } => Self::Checksum(ChecksumStep { reads_file }),
            Step::Publish { account, folder, replaces } => {
                Self::Publish(PublishStep { replaces, ..PublishStep::to_account(account.as_str(), &folder) })
            }
            Step::Webhook(Webhook { url, key, timeout_ms, idempotent, authorities_pem: ca_pem }) => {
                Self::Webhook(WebhookStep { url, key: None, keep_key: key.is_some(), timeout_ms, idempotent, ca_pem })
            }
            Step::Command { program, arguments, timeout_ms, idempotent, returns_files } => {
                Self::Command(CommandStep { program, arguments, timeout_ms, idempotent, returns_files })
            }
            Step::Log { message } => Self::Log(LogStep { message }),
        })
    }
}

/// Validates a step and returns its stored form. Texts that work, but hardly as meant, are left to [`crate::Checker`].
///
/// A webhook lacks its key and its CAs. The admin server adds them, because it can seal keys and read certificates.
pub fn step_of(change: &StepChange) -> Result<Step, SettingError> {
    check(change)?;
    let settings = || without_defaults(change).to_string();
    Ok(match change.clone() {
        StepChange::When(step) => Step::When { selector: Box::new(selector_of(&step)?), settings: settings() },
        StepChange::Scan(step) => Step::Scan { scanner: name_at("scanner", &step.scanner)? },
        StepChange::OnFailure(_) => Step::OnFailure,
        StepChange::Checksum(ChecksumStep { reads_file }) => Step::Checksum { reads_file },
        StepChange::Publish(PublishStep { account, folder, replaces, .. }) if change.is_basic() => {
            Step::Publish { account: name_at("account", &account)?, folder, replaces }
        }
        StepChange::Webhook(WebhookStep { url, timeout_ms, idempotent, .. }) => {
            Step::Webhook(Webhook { url, key: None, timeout_ms, idempotent, authorities_pem: None })
        }
        StepChange::Command(CommandStep { program, arguments, timeout_ms, idempotent, returns_files }) => {
            Step::Command { program, arguments, timeout_ms, idempotent: idempotent || returns_files, returns_files }
        }
        StepChange::Log(LogStep { message }) => Step::Log { message },
        _ => {
            let kind = ActionKind::named(change.kind()).ok_or_else(|| SettingError::unknown_kind(change.kind()))?;
            Step::Action { kind, settings: settings() }
        }
    })
}

fn check(change: &StepChange) -> Result<(), SettingError> {
    if change.is_basic() {
        return change.declaration().check();
    }
    if matches!(change, StepChange::Publish(_)) {
        // With an example for a partner's value, the receiver would look like a fixed one.
        change.declaration().check()?;
    }
    let values = without_defaults(change);
    if values.to_string().len() > SETTINGS_BYTES_MAX {
        return Err(SettingError::new("type", format!("a step's settings must not exceed {SETTINGS_BYTES_MAX} bytes")));
    }
    if let StepChange::Send(step) = change
        && (step.has_several_destinations() || step.first_setting_by_destination().is_some())
    {
        return step.check_destinations();
    }
    let filled = with_example_values(change)?;
    crate::checker::check_expandable(change.kind(), &values)?;
    filled.declaration().check()?;
    let files = example(&format!("in/{}a.csv", "a-".repeat(20)));
    let placeholders = Placeholders { account: "account", files: files.as_slice(), ..Placeholders::default() };
    Naming::of(&filled, 1).paths(&placeholders).map_err(|error| SettingError::new("name", error))?;
    let named = references(change);
    named.iter().try_for_each(|Reference { field, name, .. }| name_at::<IntegrationName>(field, name).map(drop))
}

pub(crate) fn name_at<N: FromStr<Err = NameError>>(field: &str, name: &str) -> Result<N, SettingError> {
    name.parse().map_err(|error: NameError| SettingError::new(field, error))
}
