//! Chooses the form in which a command is written, and converts commands to their old forms and back.

use super::{NamedTwin, OldAdmitMember, OldCommand, OldEventAction, OldPutAccount, Wrapped};
use crate::command::Command;
use crate::integrations::Integration;
use crate::legacy::HasOldForm;
use crate::members::ZoneName;
use crate::partners::StoredSetting;
use crate::password::Password;
use crate::{
    AdministratorCommand, AdmitMember, ChangeSharedRoutes, EventAction, IntegrationCommand, ParameterChanges,
    ParameterCommand, PutAccount, PutExpectation, PutPartnerGroup, QueueCommand, RouteCommand, StoreFile,
};

/// How a command is written to the log.
pub(crate) enum CommandForm {
    /// The command's own fields, in order.
    Positional,
    Old(Box<OldCommand>),
    /// No old form can hold the command.
    Named,
}

impl CommandForm {
    pub(crate) fn of(command: &Command) -> Self {
        if let Some(old) = exact_old_command(command) {
            return Self::Old(Box::new(old));
        }
        match old_command(command) {
            None if needs_names(command) => Self::Named,
            None => Self::Positional,
            Some(old) if Command::from(old.clone()) == *command => Self::Old(Box::new(old)),
            Some(_) => Self::Named,
        }
    }
}

/// Whether a command without an old form has fields that cannot be written by position.
fn needs_names(command: &Command) -> bool {
    matches!(
        command,
        Command::Routes(ChangeSharedRoutes { .. })
            | Command::Expectations(PutExpectation { .. })
            | Command::WithContents { .. }
            | Command::Members(crate::CreateJoinToken { host: Some(_), .. })
            | Command::Files(crate::MoveEntry(crate::MoveEntry { expected: Some(_), .. }))
            | Command::Files(crate::MoveEntry(crate::MoveEntry { source_sha256: Some(_), .. }))
            | Command::Files(crate::CopyEntry(crate::CopyEntry { source_sha256: Some(_), .. }))
            | Command::Queue(QueueCommand::ResubmitTransfer { recorded: Some(_), .. })
            | Command::Files(StoreFile(StoreFile { login: Some(_), .. }))
    ) || matches!(command, Command::Queue(QueueCommand::ResubmitTransfer { archived, .. }) if !archived.is_empty())
        || matches!(command, Command::Queue(QueueCommand::ChangeEvents { action, .. }) if action.names_copies())
        || matches!(command, Command::Migration(crate::BeginImport { lists, .. }) if !lists.is_empty())
        || command.names_beginnings()
        || (matches!(command, Command::Integrations(IntegrationCommand::Provision { .. }))
            && command.feature().is_some())
}

/// The old forms that lose nothing, so uploads need no conversion back to check that. The patterns name every field.
fn exact_old_command(command: &Command) -> Option<OldCommand> {
    Some(match *command {
        Command::Files(StoreFile(StoreFile { account_created_ms, client_modified_ms, ref file, login: None })) => {
            let file = file.clone();
            match (account_created_ms, client_modified_ms) {
                (None, None) => OldCommand::FileStored { file },
                (Some(account_created_ms), None) => {
                    OldCommand::FileStoredFor { account_created_ms, file: Wrapped(file) }
                }
                _ => OldCommand::StoreFile { account_created_ms, client_modified_ms, file: Wrapped(file) },
            }
        }
        Command::WithContents { ciphertext, ref carried, ref command } => {
            let carried = carried.clone();
            let command = command.clone();
            match ciphertext {
                Some(ciphertext) => OldCommand::WithEncryptedContents { ciphertext, carried, command },
                None => OldCommand::WithContents { contents: carried?, command },
            }
        }
        Command::Parameters(ParameterCommand::SetParameters { ref changes, ref changed_by, now_ms }) => {
            let changed_by = changed_by.clone();
            match changes.clone() {
                ParameterChanges::One(change) => OldCommand::SetParameter { change, changed_by, now_ms },
                ParameterChanges::Import(changes) => OldCommand::SetParameters { changes, changed_by, now_ms },
            }
        }
        _ => return None,
    })
}

/// Leaves out whatever the old form cannot hold. One match, so that it mirrors the conversion back.
fn old_command(command: &Command) -> Option<OldCommand> {
    let hash = |password: &Option<Password>| password.as_ref().map(Password::to_old_lossy);
    Some(match *command {
        Command::Partners(PutAccount(ref put)) => {
            let PutAccount { enabled, quota_bytes, quota_files, expected_version, now_ms, .. } = *put;
            let name = put.name.clone();
            let password_hash = hash(&put.password);
            let account =
                OldPutAccount { name, password_hash, enabled, quota_bytes, quota_files, expected_version, now_ms };
            match put.settings.as_slice() {
                [] => OldCommand::PutAccount { account },
                settings => OldCommand::PutAccountWith { account: Wrapped(account), settings: settings.to_vec() },
            }
        }
        Command::Partners(PutPartnerGroup(ref put)) => {
            let PutPartnerGroup { name, settings, quota_bytes, quota_files, expected_version, now_ms, .. } =
                put.clone();
            OldCommand::PutPartnerGroup { name, settings, quota_bytes, quota_files, expected_version, now_ms }
        }
        Command::Administrators(AdministratorCommand::PutAdministrator {
            ref name,
            ref password,
            role,
            ref accounts,
            must_change_password,
            now_ms,
            ..
        }) => {
            let name = name.clone();
            let password_hash = hash(password);
            match accounts.clone() {
                Some(accounts) => {
                    OldCommand::PutDelegate { name, password_hash, must_change_password, accounts, now_ms }
                }
                None => OldCommand::PutAdministrator { name, password_hash, role, must_change_password, now_ms },
            }
        }
        Command::Routes(RouteCommand::PutKindRoute {
            ref account,
            ref kind,
            ref steps,
            ref lane,
            priority,
            expected_version,
            ..
        }) => {
            let account = account.clone();
            let kind = kind.clone();
            let steps = steps.to_old_lossy();
            let lane = lane.clone();
            OldCommand::PutKindRoute { account, kind, steps, lane, priority, expected_version }
        }
        Command::Queue(QueueCommand::ChangeEvents { ref events, ref action, now_ms, .. }) => {
            OldCommand::ChangeEvents { events: events.clone(), action: action.to_old_lossy(), now_ms }
        }
        Command::Integrations(IntegrationCommand::PutIntegration {
            ref name,
            ref integration,
            expected_version,
            now_ms,
            ..
        }) => {
            let name = name.clone();
            let integration = integration.to_old_lossy();
            OldCommand::PutIntegration { name, integration, expected_version, now_ms }
        }
        Command::Members(AdmitMember(ref admit)) => {
            let AdmitMember { token, name, role, mesh_address, admin_url, transfer_url, authority, now_ms, .. } =
                admit.clone();
            let member = OldAdmitMember { token, name, role, mesh_address, admin_url, transfer_url, authority, now_ms };
            match admit.zone.clone() {
                Some(zone) => OldCommand::AdmitMemberInZone { member, zone },
                None => OldCommand::AdmitMember { member },
            }
        }
        _ => return None,
    })
}

impl OldPutAccount {
    fn with(self, settings: Vec<StoredSetting>) -> PutAccount {
        let Self { name, password_hash, enabled, quota_bytes, quota_files, expected_version, now_ms } = self;
        let password = password_hash.map(Password::from_old);
        let unchanged = PutAccount::new(name, now_ms);
        PutAccount { password, enabled, quota_bytes, quota_files, settings, expected_version, ..unchanged }
    }
}

impl OldAdmitMember {
    fn with(self, zone: Option<ZoneName>) -> AdmitMember {
        let Self { token, name, role, mesh_address, admin_url, transfer_url, authority, now_ms } = self;
        AdmitMember { token, name, role, mesh_address, admin_url, transfer_url, authority, zone, now_ms }
    }
}

impl From<OldCommand> for Command {
    /// One match, so that the compiler catches any unhandled form.
    fn from(old: OldCommand) -> Self {
        let password = |hash: Option<String>| hash.map(Password::from_old);
        match old {
            OldCommand::PutAccount { account } => Self::Partners(PutAccount(account.with(Vec::new()))),
            OldCommand::PutAccountWith { account, settings } => Self::Partners(PutAccount(account.0.with(settings))),
            OldCommand::PutPartnerGroup { name, settings, quota_bytes, quota_files, expected_version, now_ms } => {
                let put = PutPartnerGroup { name, settings, quota_bytes, quota_files, expected_version, now_ms };
                Self::Partners(PutPartnerGroup(put))
            }
            OldCommand::PutAdministrator { name, password_hash, role, must_change_password, now_ms } => {
                let password = password(password_hash);
                Self::Administrators(AdministratorCommand::PutAdministrator {
                    handles_files: None,
                    name,
                    password,
                    role,
                    accounts: None,
                    groups: Vec::new(),
                    must_change_password,
                    now_ms,
                })
            }
            OldCommand::PutDelegate { name, password_hash, must_change_password, accounts, now_ms } => {
                NamedTwin::PutDelegate {
                    name,
                    password: password(password_hash),
                    must_change_password,
                    accounts,
                    now_ms,
                }
                .into()
            }
            OldCommand::PutRoute { account, steps, expected_version } => {
                NamedTwin::PutRoute { account, steps: Vec::from_old(steps), expected_version }.into()
            }
            OldCommand::PutKindRoute { account, kind, steps, lane, priority, expected_version } => {
                Self::Routes(RouteCommand::PutKindRoute {
                    account,
                    kind,
                    steps: Vec::from_old(steps),
                    lane,
                    priority,
                    expected_version,
                })
            }
            OldCommand::ChangeEvents { events, action, now_ms } => {
                Self::Queue(QueueCommand::ChangeEvents { events, action: EventAction::from_old(action), now_ms })
            }
            OldCommand::PutIntegration { name, integration, expected_version, now_ms } => {
                Self::Integrations(IntegrationCommand::PutIntegration {
                    name,
                    integration: Integration::from_old(integration),
                    expected_version,
                    now_ms,
                })
            }
            OldCommand::AdmitMember { member } => Self::Members(AdmitMember(member.with(None))),
            OldCommand::AdmitMemberInZone { member, zone } => Self::Members(AdmitMember(member.with(Some(zone)))),
            OldCommand::SetParameter { change, changed_by, now_ms } => Self::set_parameter(change, changed_by, now_ms),
            OldCommand::SetParameters { changes, changed_by, now_ms } => {
                Self::Parameters(ParameterCommand::SetParameters {
                    changes: ParameterChanges::Import(changes),
                    changed_by,
                    now_ms,
                })
            }
            OldCommand::WithContents { contents, command } => {
                Self::WithContents { ciphertext: None, carried: Some(contents), command }
            }
            OldCommand::WithEncryptedContents { ciphertext, carried, command } => {
                Self::WithContents { ciphertext: Some(ciphertext), carried, command }
            }
            OldCommand::FileStored { file } => file.into(),
            OldCommand::FileStoredFor { account_created_ms, file: Wrapped(file) } => {
                let account_created_ms = Some(account_created_ms);
                Self::Files(StoreFile(StoreFile { account_created_ms, client_modified_ms: None, file, login: None }))
            }
            OldCommand::StoreFile { account_created_ms, client_modified_ms, file: Wrapped(file) } => {
                Self::Files(StoreFile(StoreFile { account_created_ms, client_modified_ms, file, login: None }))
            }
        }
    }
}

impl HasOldForm for EventAction {
    type Old = OldEventAction;

    fn to_old_lossy(&self) -> OldEventAction {
        match self {
            Self::Retry { steps } => OldEventAction::Retry { steps: steps.as_ref().map(Vec::to_old_lossy) },
            Self::Discard => OldEventAction::Discard,
            Self::Cancel => OldEventAction::Cancel,
            Self::Resolve(answer) => OldEventAction::Resolve(*answer),
            Self::RetryWithCurrentRoute => OldEventAction::RetryWithCurrentRoute,
            // A decision has no old form. This one does not fit, so the command is written with named fields.
            Self::Release(_)
            | Self::Reject(_)
            | Self::ResolveAttempts { .. }
            | Self::RetryFailure { .. }
            | Self::DiscardFailure { .. } => OldEventAction::Cancel,
        }
    }

    fn from_old(old: OldEventAction) -> Self {
        match old {
            OldEventAction::Retry { steps } => Self::Retry { steps: steps.map(Vec::from_old) },
            OldEventAction::Discard => Self::Discard,
            OldEventAction::Cancel => Self::Cancel,
            OldEventAction::Resolve(answer) => Self::Resolve(answer),
            OldEventAction::RetryWithCurrentRoute => Self::RetryWithCurrentRoute,
        }
    }
}
