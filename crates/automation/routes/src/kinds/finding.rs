//! The steps that find files in the account: `select` and `wait-for`.

use flotilla_config::TimeSpan;
use flotilla_model::{Feature, Release};
use flotilla_settings::SettingError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::plan::{Planned, Rehearsal};
use crate::steps::{Declaration, refuse_if};
use crate::{InTest, MenuGroup, NamingError, NextFiles, Selection, StepEffects, StepKind, awaited, selected};

/// Selects files of the account for the following steps. If there are none, the steps up to the next select or fetch are skipped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SelectStep {
    /// Default: the top folder.
    #[schema(format = "folder-template")]
    pub folder: Option<String>,
    /// Patterns with `*` and `?`. Default: all files.
    #[schema(format = "pattern-template")]
    pub names: Vec<String>,
    /// Include subfolders.
    pub recursive: bool,
    /// Only files that arrived at least this long ago, such as `90d` or `3 months`.
    pub older_than: Option<TimeSpan>,
    /// Only files that a partner downloaded at least this long ago, such as `0s`.
    pub fetched_before: Option<TimeSpan>,
    /// Fail if there is no file.
    pub required: bool,
    /// Also take imported files, although the route passes files on.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub imported: bool,
    /// Allow the route to deliver the same files at each run, because no step takes them away.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub repeats: bool,
    /// The schedule only archives files. No answer to a sender waits for it, or counts its deliveries.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub archives: bool,
}

impl SelectStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { next: NextFiles::Selected, ..StepEffects::NONE },
        needs_files: false,
        in_test: InTest::Runs,
        menu: MenuGroup::Get.entry(1, "Select files"),
        verb: "Select",
        sentence: " the files[names: named {}] in [folder:folder {}|the top folder][recursive: and its subfolders][older_than: that are older than {}][fetched_before:, if downloaded at least {} ago][imported:, also imported ones][repeats:, again at each run][archives:, only to archive them][required:, and fail if there is none]",
        usual_settings: &["folder", "names", "older_than", "recursive"],
        ..StepKind::USUAL
    };
}

impl Declaration for SelectStep {
    fn check_release(&self, formats: Release) -> Result<(), SettingError> {
        refuse_before_upgrade(formats, self.repeats, "repeats")?;
        refuse_before_upgrade(formats, self.archives, "archives")
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        let Selection { files, remaining, left_out, .. } =
            selected(run.state, run.account, self, run.steps, &run.values, run.values.at_ms)?;
        Ok(Planned { remaining, ..Planned::on(format!("takes {{files}}{}", remark(left_out)), files) })
    }
}

/// Waits until a trigger file or a set of files exists.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WaitForStep {
    /// Required. Each pattern, such as `{stem}.done`, must match a file.
    #[schema(format = "pattern-template")]
    pub names: Vec<String>,
    /// Default: the folder of the file.
    #[schema(format = "folder-template")]
    pub folder: Option<String>,
    /// Counted from the start of the run. Default: 1d.
    pub timeout: Option<TimeSpan>,
    /// The following steps also process these files.
    pub include: bool,
    /// Allow the files to stay in their folder, where they also count for later runs.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stays: bool,
}

impl WaitForStep {
    pub(super) const KIND: StepKind = StepKind {
        needs_files: false,
        in_test: InTest::Runs,
        menu: MenuGroup::Get.entry(3, "Wait for a file"),
        verb: "Wait",
        sentence: " for [names:{}|…][folder: in folder {}][timeout:, at most {}][include:, and process those files too][stays:, which may stay for later runs]",
        usual_settings: &["names", "timeout"],
        ..StepKind::USUAL
    };
}

impl Declaration for WaitForStep {
    fn effects(&self, usual: StepEffects) -> StepEffects {
        if self.include { StepEffects { next: NextFiles::WithFound, ..usual } } else { usual }
    }

    fn check_release(&self, formats: Release) -> Result<(), SettingError> {
        refuse_before_upgrade(formats, self.stays, "stays")
    }

    fn check(&self) -> Result<(), SettingError> {
        refuse_if(self.names.is_empty(), "names", "name at least one file")
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        let Selection { files, missing, left_out, .. } = awaited(run.state, run.account, self, &run.values)?;
        let waits = if missing.is_empty() { String::new() } else { format!(" and waits for {}", missing.join(", ")) };
        Ok(Planned::on(format!("finds {{files}}{waits}{}", remark(left_out)), files))
    }
}

fn refuse_before_upgrade(formats: Release, is_set: bool, name: &'static str) -> Result<(), SettingError> {
    refuse_if(
        is_set && !formats.has(Feature::DeliveryGate),
        name,
        "this setting is new in 0.11: finish the upgrade first",
    )
}

fn remark(text: Option<String>) -> String {
    text.map(|text| format!("; {text}")).unwrap_or_default()
}
