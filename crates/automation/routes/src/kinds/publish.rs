//! The `publish` step.

use std::ops::Not;

use flotilla_model::{AccountName, State};
use flotilla_settings::SettingError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::plan::{Planned, Rehearsal};
use crate::steps::{Declaration, StepTarget};
use crate::{InTest, MenuGroup, NamingError, StepEffects, StepKind};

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

impl PublishStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { delivers: true, ..StepEffects::NONE },
        is_basic: true,
        in_test: InTest::Simulated,
        menu: MenuGroup::Deliver.entry(2, "Give to an account"),
        verb: "Give",
        sentence: " the file to the account [account:{}|…][folder:, folder {}]",
        usual_settings: &["account", "folder"],
        ..StepKind::USUAL
    };
}

impl Declaration for PublishStep {
    /// The state rejects a route whose receiver does not exist.
    fn check_references(&self, _: &State) -> Option<Result<(), SettingError>> {
        Some(Ok(()))
    }

    fn target(&self) -> Option<StepTarget<'_>> {
        Some(StepTarget { account: Some(&self.account), replaces: self.replaces, ..StepTarget::default() })
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        let (Some(file), Ok(account)) = (run.file(), AccountName::parse(&self.account)) else {
            return Ok(Planned::without_file("gives a file to another account"));
        };
        let path = match file.path.inside(&self.folder) {
            Ok(path) => path,
            Err(error) => return Ok(Planned::new(format!("gives the file to {account}")).failing(error)),
        };
        let does = format!("gives the file to {account} as {path}");
        Ok(match run.state.check_target(&account, &path, file.length) {
            Ok(Some(_)) => Planned::new(format!("{does}, replacing the existing file of that name")),
            Ok(None) => run.needing_contents(does),
            Err(rejection) => Planned::new(does).failing(rejection),
        })
    }

    fn summary(&self) -> Option<String> {
        Some(format!("{}/{}", self.account, self.folder))
    }

    fn in_words(&self) -> Option<String> {
        let replaces = if self.replaces { ", replacing files of the same name" } else { "" };
        Some(format!("to {}, folder {:?}{replaces}", self.account, self.folder))
    }
}
