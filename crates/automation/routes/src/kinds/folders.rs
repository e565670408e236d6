//! The steps that change only the folders: `copy`, `move`, `rename` and `delete`.

use flotilla_settings::SettingError;
use serde::{Deserialize, Serialize};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

use crate::names::SAME_FOLDER;
use crate::plan::{Planned, Rehearsal};
use crate::steps::{Declaration, StepTarget, refuse_if};
use crate::{Deletes, InTest, MenuGroup, Naming, NamingError, NextFiles, StepEffects, StepKind};

/// Copies, moves or renames each file. A copy uses no additional disk space.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PlaceStep {
    /// Default: the account that owns the file.
    pub account: Option<String>,
    /// Supports placeholders; `/` is the top folder. Default: the folder of the file.
    #[schema(format = "folder-template")]
    pub folder: Option<String>,
    /// Supports placeholders. Default: the name of the file.
    #[schema(format = "name-template")]
    pub name: Option<String>,
    /// Replace a file of the same name. Otherwise a number is added to the new file's name.
    pub replaces: bool,
}

impl PlaceStep {
    fn check_destination(&self) -> Result<(), SettingError> {
        let is_missing = [&self.account, &self.folder, &self.name] == [&None; 3];
        refuse_if(is_missing, "folder", "specify an account, a folder or a name")
    }

    fn naming(&self) -> Naming<'_> {
        Naming::new(self.folder.as_deref().unwrap_or(SAME_FOLDER), Some(self.name.as_deref().unwrap_or("{name}")))
    }

    fn target(&self) -> StepTarget<'_> {
        let [account, folder, name] = [&self.account, &self.folder, &self.name].map(Option::as_deref);
        StepTarget { account, site: None, folder, name, replaces: self.replaces }
    }

    fn planned(&self, verb: &str, run: &Rehearsal<'_>) -> Planned {
        let owner = self.account.as_ref().map(|name| format!(" of {name}")).unwrap_or_default();
        run.on_results(format!("{verb} to {{files}}{owner}"))
    }
}

macro_rules! steps_with_a_place {
    ($($name:ident),*) => {$(
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub PlaceStep);

        impl PartialSchema for $name {
            fn schema() -> RefOr<Schema> {
                PlaceStep::schema()
            }
        }
    )*};
}

steps_with_a_place!(CopyStep, MoveStep, RenameStep);

impl CopyStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { delivers: true, ..StepEffects::NONE },
        in_test: InTest::Simulated,
        menu: MenuGroup::Place.entry(3, "Copy"),
        verb: "Copy",
        sentence: " each file[account: to the account {}][folder: into folder {}][name: as {}]",
        usual_settings: &["account", "folder"],
        ..StepKind::USUAL
    };
}

impl Declaration for CopyStep {
    fn check(&self) -> Result<(), SettingError> {
        self.0.check_destination()
    }

    fn naming(&self, _: usize) -> Option<Naming<'_>> {
        Some(self.0.naming())
    }

    fn target(&self) -> Option<StepTarget<'_>> {
        Some(self.0.target())
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(self.0.planned("copies", run))
    }
}

impl MoveStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { next: NextFiles::Moved, delivers: true, ..StepEffects::NONE },
        in_test: InTest::Simulated,
        menu: MenuGroup::Place.entry(2, "Move"),
        verb: "Move",
        sentence: " each file[account: to the account {}][folder: into folder {}][name: as {}]",
        usual_settings: &["account", "folder"],
        ..StepKind::USUAL
    };
}

impl Declaration for MoveStep {
    fn check(&self) -> Result<(), SettingError> {
        self.0.check_destination()
    }

    fn naming(&self, _: usize) -> Option<Naming<'_>> {
        Some(self.0.naming())
    }

    fn target(&self) -> Option<StepTarget<'_>> {
        Some(self.0.target())
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(self.0.planned("moves", run))
    }
}

impl RenameStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { next: NextFiles::Renamed, ..StepEffects::NONE },
        in_test: InTest::Simulated,
        menu: MenuGroup::Place.entry(1, "Rename"),
        verb: "Rename",
        sentence: " each file to [name:{}|…][account:, in the account {}][folder:, in folder {}]",
        usual_settings: &["name"],
        ..StepKind::USUAL
    };
}

impl Declaration for RenameStep {
    fn check(&self) -> Result<(), SettingError> {
        refuse_if(self.0.name.is_none(), "name", "specify the new name")
    }

    fn naming(&self, _: usize) -> Option<Naming<'_>> {
        Some(self.0.naming())
    }

    fn target(&self) -> Option<StepTarget<'_>> {
        Some(self.0.target())
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(if run.ending.has_work_area { run.on_results("renames to {files}") } else { self.0.planned("moves", run) })
    }
}

/// Deletes the files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DeleteStep {}

impl DeleteStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { deletes: Deletes::Files, ..StepEffects::NONE },
        accepts_held_files: true,
        in_test: InTest::Simulated,
        menu: MenuGroup::Place.entry(4, "Delete"),
        verb: "Delete",
        sentence: " the files",
        ..StepKind::USUAL
    };
}

impl Declaration for DeleteStep {
    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(run.on_inputs("deletes {files}"))
    }
}
