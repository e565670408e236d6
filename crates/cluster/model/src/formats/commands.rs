//! The feature that each command needs, so that no command reaches a node that cannot read it.

use super::Feature;
use crate::command::{ChangeRun, Command, EventAction, PutAccount, PutCondition, PutPartnerGroup, StoreFile};
use crate::parameter_names;
use crate::partners::StoredSetting;
use crate::routes::{SharedRouteChange, Step};
use crate::runs::RunChange;

impl Command {
    /// A cluster feature that the command requires. `None` if the previous release can apply the command.
    pub fn feature(&self) -> Option<Feature> {
        match self {
            Self::StoreFile(StoreFile { file, .. }) if matches!(file.condition, PutCondition::Block(_)) => {
                Some(Feature::Arrivals)
            }
            Self::PutAccount(PutAccount { settings, .. }) | Self::PutPartnerGroup(PutPartnerGroup { settings, .. }) => {
                settings.iter().find_map(StoredSetting::feature)
            }
            Self::PutKindRoute { steps, .. }
            | Self::ChangeEvents { action: EventAction::Retry { steps: Some(steps) }, .. } => {
                steps.iter().find_map(Step::feature)
            }
            Self::ChangeSharedRoutes { change: SharedRouteChange::Put { route, .. }, .. } => {
                route.steps.iter().find_map(Step::feature)
            }
            Self::SettleItems { .. } => Some(Feature::GuardedApply),
            Self::SetClockBack { .. } => Some(Feature::ClockCorrection),
            Self::ChangeRun(ChangeRun { change: RunChange::NoteFault { .. }, .. }) => Some(Feature::CheckedReferences),
            Self::ChangeRun(ChangeRun { change: RunChange::BeginUploads { .. }, .. }) => {
                Some(Feature::InterruptedTransfers)
            }
            Self::StageLateContents(_) | Self::RestoreLateFiles { .. } => Some(Feature::LateFiles),
            Self::SetParameters { changes, .. } => {
                changes.iter().any(|change| change.name == parameter_names::STORE_FAULT).then_some(Feature::StoreFaults)
            }
            Self::StageBatch { commands, .. } => {
                let commands = commands.iter().filter_map(crate::EncodedCommand::decode);
                let mut commands =
                    commands.filter(|one| one.is_of_configuration() || matches!(one, Self::SettleItems { .. }));
                commands.find_map(|command| command.feature())
            }
            Self::Attributed { command, .. }
            | Self::IfVersion { command, .. }
            | Self::Once { command, .. }
            | Self::WithContents { command, .. } => command.decode()?.feature(),
            _ => None,
        }
    }
}
