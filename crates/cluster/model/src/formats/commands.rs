//! The feature that each command needs, so that no command reaches a node that cannot read it.

use super::Feature;
use crate::account_settings::StoredSetting;
use crate::activity::ActivityKind;
use crate::command::{
    ChangeRun, Command, EventAction, OpenUpload, ParameterChange, ParameterChanges, PutAccount, PutCondition,
    PutPartnerGroup, StoreFile,
};
use crate::integration::Integration;
use crate::legacy::CommandForm;
use crate::login_policy::is_of_login_policy;
use crate::member::MemberRole;
use crate::parameter_names;
use crate::route::Step;
use crate::route_run::RunChange;
use crate::upload::LENGTH_UNKNOWN;
use crate::work::WorkEnd;

impl Command {
    /// Whether the command requires folders to exist in their own right.
    pub(crate) fn needs_folders(&self) -> bool {
        matches!(
            self,
            Self::StoreFile(StoreFile { client_modified_ms: Some(_), .. })
                | Self::MakeFolder { .. }
                | Self::RemoveFolder { .. }
                | Self::MoveEntry(_)
                | Self::CopyEntry(_)
                | Self::ChangeProperties(_)
                | Self::LockEntry { .. }
                | Self::Unlock { .. }
                | Self::RecordActivity { .. }
                | Self::SetUploadLength { .. }
                | Self::JoinUploads(_)
                | Self::OpenUpload(OpenUpload { length: LENGTH_UNKNOWN, .. })
                | Self::OpenUpload(OpenUpload { condition: PutCondition::Never, .. })
        )
    }

    pub(crate) fn needs_attempts(&self) -> bool {
        use PutCondition::{Attempt, Continues, Extends, Lapsed};
        let condition = match self {
            Self::OpenUpload(command) => command.condition,
            Self::JoinUploads(command) => command.condition,
            Self::StoreFile(StoreFile { file, .. }) => file.condition,
            _ => return false,
        };
        matches!(condition, Attempt(_) | Lapsed(_) | Extends(_) | Continues(_))
    }

    pub(crate) fn needs_transfer_notes(&self) -> bool {
        matches!(
            self,
            Self::ChangeRun(ChangeRun { change: RunChange::NameAtSite { .. }, .. })
                | Self::ChangeEvents { action: EventAction::RetryWithCurrentRoute, .. }
        )
    }

    pub(crate) fn needs_as2(&self) -> bool {
        match self {
            Self::StoreAs2Message(_)
            | Self::QueueAs2Receipt { .. }
            | Self::RecordAs2Receipt { .. }
            | Self::ChangeRun(ChangeRun { change: RunChange::As2 { .. }, .. }) => true,
            Self::PutIntegration { integration, .. } => {
                [Integration::AS2_PARTNER, Integration::AS2_IDENTITY].contains(&integration.kind.as_str())
            }
            Self::RecordActivity { rows, .. } => rows.iter().any(|row| row.protocol == crate::Protocol::As2),
            _ => false,
        }
    }

    pub(crate) fn needs_automation(&self) -> bool {
        match self {
            Self::ChangeRun(_)
            | Self::FireSchedule { .. }
            | Self::EndQuarantine { .. }
            | Self::FeedRead { .. }
            | Self::ChangeObject { .. } => true,
            Self::PutKindRoute { kind, .. } if kind.route_name().or(kind.schedule_name()).is_some() => true,
            Self::PutIntegration { integration, .. } => Integration::SERVICES.contains(&integration.kind.as_str()),
            _ => self.steps().iter().any(Step::is_automation),
        }
    }

    fn steps(&self) -> &[Step] {
        match self {
            Self::PutKindRoute { steps, .. }
            | Self::ChangeEvents { action: EventAction::Retry { steps: Some(steps) }, .. } => steps,
            _ => &[],
        }
    }

    /// The cluster feature that the command requires. If it requires several, this is one from the latest release.
    pub fn feature(&self) -> Option<Feature> {
        let of_encoding = matches!(CommandForm::of(self), CommandForm::Named).then_some(Feature::NamedFields);
        latest(self.steps().iter().filter_map(Step::feature).chain(of_encoding).chain(self.own_feature()))
    }

    /// The feature that the command requires apart from its steps and its encoding. The first arm that matches decides, so list later
    /// releases first.
    ///
    /// One match, however long, so that the order of its arms is visible in one place.
    fn own_feature(&self) -> Option<Feature> {
        match self {
            Self::StoreFile(StoreFile { file, .. }) if matches!(file.condition, PutCondition::Block(_)) => {
                Some(Feature::Arrivals)
            }
            Self::SettleItems { .. } => Some(Feature::GuardedApply),
            Self::SetClockBack { .. } => Some(Feature::ClockCorrection),
            Self::ChangeRun(ChangeRun { change: RunChange::NoteFault { .. }, .. }) => Some(Feature::CheckedReferences),
            Self::ChangeRun(ChangeRun { change: RunChange::BeginUploads { .. }, .. }) => {
                Some(Feature::InterruptedTransfers)
            }
            Self::StageLateContents(_) | Self::RestoreLateFiles { .. } => Some(Feature::LateFiles),
            Self::NoteSite { .. }
            | Self::ChangeRun(ChangeRun {
                change: RunChange::Legacy(crate::LegacyRunChange::DownloadingOne { .. }),
                ..
            }) => Some(Feature::SiteStates),
            Self::ChangeRun(ChangeRun { change: RunChange::Downloading { .. }, .. }) => Some(Feature::FetchRounds),
            Self::WithContents { command, .. } if matches!(command.decode(), Some(Self::ChangeRun(_))) => {
                Some(Feature::FetchRounds)
            }
            command if command.needs_as2() => Some(Feature::As2),
            Self::RequestSiteSlots { .. } => Some(Feature::SiteSlots),
            Self::ChangeReserve { .. } => Some(Feature::Reserve),
            Self::AdmitMember(member) if member.role == MemberRole::Reserve => Some(Feature::Reserve),
            Self::SetMemberZone { .. } | Self::AdmitMember(crate::AdmitMember { zone: Some(_), .. }) => {
                Some(Feature::Zones)
            }
            Self::DropReplica { .. } | Self::MemberFilled { .. } => Some(Feature::Zones),
            Self::ChangeErasure { .. } => Some(Feature::Erasure),
            Self::RotateSecret { sealed, .. } if sealed.0.is_empty() => Some(Feature::SecretOverMesh),
            Self::ChangeEncryption { .. } | Self::WithContents { ciphertext: Some(_), .. } => Some(Feature::Encryption),
            Self::PublishEvents { events, .. } if events.iter().any(|event| event.data.data_key().is_some()) => {
                Some(Feature::Encryption)
            }
            Self::ChangeApprovals(_) => Some(Feature::FourEyes),
            Self::ChangeSharedRoutes { .. } => Some(Feature::SharedRoutes),
            Self::PutExpectation { .. } | Self::RemoveExpectation { .. } | Self::AdvanceDeadlines { .. } => {
                Some(Feature::ExpectedFiles)
            }
            Self::ChangeRun(ChangeRun { change: RunChange::Conclude(_), .. }) => Some(Feature::WorkAreas),
            Self::ChangeRun(ChangeRun { change: RunChange::Deliveries { .. }, .. }) => {
                Some(Feature::DeliveriesInFlight)
            }
            Self::StageBatch { commands, .. } => {
                let commands = commands.iter().filter_map(crate::EncodedCommand::decode);
                let commands =
                    commands.filter(|one| one.is_of_configuration() || matches!(one, Self::SettleItems { .. }));
                latest(commands.filter_map(|command| command.feature()).chain([Feature::Batches]))
            }
            Self::CommitBatch { .. } => Some(Feature::Batches),
            Self::ChangeAuditLog { .. } => Some(Feature::AuditEvidence),
            Self::SetParameters { changes, .. } if changes.iter().any(|change| is_of_login_policy(&change.name)) => {
                Some(Feature::LoginPolicy)
            }
            Self::StageAccounts { .. } | Self::ImportAccounts { .. } => Some(Feature::AccountImports),
            command if command.needs_transfer_notes() => Some(Feature::TransferNotes),
            command if command.needs_automation() => Some(Feature::Automation),
            command if command.needs_attempts() => Some(Feature::Attempts),
            Self::WithContents { command, .. } if command.decode().is_some_and(|inner| inner.needs_attempts()) => {
                Some(Feature::Attempts)
            }
            Self::ChangeAcmeCertificate { .. } => Some(Feature::AcmeCertificates),
            Self::ChangeSshAccess { .. } | Self::ChangeSshHostKeys { .. } => Some(Feature::Ssh),
            Self::WithContents { .. } | Self::ContentsWritten { .. } => Some(Feature::CarriedContents),
            Self::PutIntegration { .. }
            | Self::RemoveIntegration { .. }
            | Self::SealIntegration { .. }
            | Self::DirectoryAnswered { .. } => Some(Feature::Integrations),
            Self::PutAccount(PutAccount { settings, .. }) => latest(settings.iter().map(StoredSetting::feature)),
            Self::PutPartnerGroup(PutPartnerGroup { settings, .. }) => {
                latest(settings.iter().map(StoredSetting::feature).chain([Feature::AccountSettings]))
            }
            Self::RemovePartnerGroup { .. } => Some(Feature::AccountSettings),
            Self::RecordActivity { rows, .. } if rows.iter().any(|row| row.owner().is_none()) => {
                Some(Feature::RefusedLogins)
            }
            Self::RecordActivity { rows, .. } if rows.iter().any(|row| row.kind == ActivityKind::Upload) => {
                Some(Feature::Ssh)
            }
            command if command.needs_folders() => Some(Feature::Folders),
            Self::Complete { results, .. } => {
                let is_postponed = results.iter().any(|result| matches!(result.end, WorkEnd::Postponed { .. }));
                is_postponed.then_some(Feature::PostponedEvents)
            }
            Self::SetParameters { changes: ParameterChanges::One(ParameterChange { name, .. }), .. }
                if name == parameter_names::QUOTED_KEYS_FROM =>
            {
                Some(Feature::QuotedKeys)
            }
            Self::SetParameters { changes: ParameterChanges::One(ParameterChange { name, .. }), .. }
                if name == parameter_names::STORE_FAULT =>
            {
                Some(Feature::StoreFaults)
            }
            Self::Attributed { command, .. } | Self::IfVersion { command, .. } | Self::Once { command, .. } => {
                command.decode()?.feature()
            }
            _ => None,
        }
    }
}

fn latest(features: impl Iterator<Item = Feature>) -> Option<Feature> {
    features.max_by_key(|feature| feature.line().1)
}
