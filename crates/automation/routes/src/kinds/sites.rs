//! The steps that use a site: `send` and `fetch`.

use flotilla_config::TimeSpan;
use flotilla_model::State;
use flotilla_settings::SettingError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::plan::{Planned, Rehearsal};
use crate::site_transfers::check_commands;
use crate::steps::{Declaration, StepTarget, refuse_if};
use crate::{
    LineEndings, MenuGroup, Naming, NamingError, NextFiles, SendPlan, StepEffects, StepKind, is_as2_partner,
    settings_of_site,
};

/// Limited because the wait blocks a worker.
const STABLE_MS_MAX: u64 = 600_000;

/// Delivers each file to a site, or as a message to an AS2 partner. With several destinations, each has its own state and retries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SendStep {
    /// Required, unless `sites` is set. Name of the site or AS2 partner.
    pub site: String,
    /// More sites or AS2 partners. No destination waits for another.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sites: Vec<String>,
    /// Accounts that also get the files, each as a destination of its own.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub accounts: Vec<String>,
    /// `DESTINATION=FOLDER` for each destination that does not use `folder`. Supports placeholders.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "site-folder-template")]
    pub folders: Vec<String>,
    /// `DESTINATION=NAME` for each destination that does not use `name`. Supports placeholders.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "name-template")]
    pub names: Vec<String>,
    /// With several destinations: the sites that get the commands, `as_text` and the trigger. Default: all.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub extras_for: Vec<String>,
    /// The site that decides the file's state, its cut-off and its deadline. By default, all destinations do.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub main: Option<String>,
    /// Supports placeholders. Default: the site's own folder.
    #[schema(format = "site-folder-template")]
    pub folder: Option<String>,
    /// Supports placeholders. Default: the name of the file.
    #[schema(format = "name-template")]
    pub name: Option<String>,
    /// Replace a file of the same name. Otherwise the step fails.
    pub replaces: bool,
    /// FTPS: commands to send before each upload, such as `SITE RECFM=FB LRECL=80`. Supports placeholders.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "commands-before")]
    pub before: Vec<String>,
    /// FTPS: commands to send for each file that has arrived. Supports placeholders; `{name}` is the name at the site.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "commands-after")]
    pub after: Vec<String>,
    /// Data sets: the server converts the file's lines to its records and its character set.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub as_text: bool,
    /// Name of a trigger file that is sent once all files have arrived, such as `{name}.ok` or `READY`. Supports placeholders; `{name}`
    /// is the name at the site.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "name-template")]
    pub trigger: Option<String>,
    /// Lines of the trigger file. Supports placeholders. Default: an empty file.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "line-template")]
    pub trigger_lines: Vec<String>,
    /// Character set of the trigger file, such as `IBM1141`. Default: UTF-8.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trigger_charset: Option<String>,
    /// Line endings of the trigger file. Default: lf.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(inline)]
    pub trigger_line_endings: Option<LineEndings>,
    /// Write each line of the trigger file as a record of this many bytes, padded with spaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trigger_record_length: Option<u32>,
    /// FTPS: commands to send before each trigger file, in place of `before`. Supports placeholders.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "commands-before")]
    pub before_trigger: Vec<String>,
}

impl SendStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { reads_contents: true, delivers: true, ..StepEffects::NONE },
        can_end_in_doubt: true,
        menu: MenuGroup::Deliver.entry(1, "Send to a site"),
        verb: "Send",
        sentence: " to [site:{}|…][sites: and {}][accounts:, and to the accounts {}][folder:, folder {}][folders:, with the folders {}][name:, as {}][names:, with the names {}][trigger:, and then the trigger file {}]",
        usual_settings: &["site", "sites", "folder"],
        ..StepKind::USUAL
    };
}

impl Declaration for SendStep {
    fn check(&self) -> Result<(), SettingError> {
        self.check_extras()
    }

    fn check_release(&self, formats: flotilla_model::Release) -> Result<(), SettingError> {
        let is_early = self.main.is_some() && !formats.has(flotilla_model::Feature::DeliveryGate);
        crate::steps::refuse_if(is_early, "main", "this setting is new in 0.11: finish the upgrade first")
    }

    fn check_references(&self, state: &State) -> Option<Result<(), SettingError>> {
        if self.has_several_destinations() {
            return Some(self.check_references_of_destinations(state));
        }
        if let Err(error) = self.check_extras_at(state) {
            return Some(Err(error));
        }
        let problem = |field, text| Err(SettingError::new(field, format!("{} is an AS2 partner: {text}", self.site)));
        let has_folder = self.name.as_ref().is_some_and(|name| name.contains('/'));
        is_as2_partner(state, &self.site).then(|| match (&self.folder, has_folder, self.replaces) {
            (Some(_), ..) => problem("folder", "a message has a file name, but no folder"),
            (_, true, _) => problem("name", "a message has a file name, but no folder"),
            (.., true) => problem("replaces", "the partner decides whether a file replaces another"),
            _ => Ok(()),
        })
    }

    fn naming(&self, _: usize) -> Option<Naming<'_>> {
        Some(Naming::new(self.folder.as_deref().unwrap_or_default(), Some(self.name.as_deref().unwrap_or("{name}"))))
    }

    fn target(&self) -> Option<StepTarget<'_>> {
        let folder = self.folder.as_deref();
        let name = self.name.as_deref();
        Some(StepTarget { account: None, site: Some(&self.site), folder, name, replaces: self.replaces })
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        if self.has_several_destinations() {
            return self.dry_run_of_destinations(run);
        }
        Ok(run.on_results(match is_as2_partner(run.state, &self.site) {
            true => format!("sends {{files}} to {} over AS2", self.site),
            false => {
                let site = settings_of_site(run.state, &self.site).unwrap_or_default();
                let plan = SendPlan::new(self, &site, &run.values, &run.paths)?;
                format!("delivers {{files}} to {}{}", self.site, plan.in_words())
            }
        }))
    }
}

/// Fetches each new, complete file in a site's folder once. The files are routed like uploads. If there are none, the steps up to the next
/// select or fetch are skipped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FetchStep {
    /// Required. Name of the site.
    pub site: String,
    /// Supports placeholders. Default: the site's own folder.
    #[schema(format = "site-folder-template")]
    pub folder: Option<String>,
    /// Patterns with `*` and `?`. Default: all but temporary names.
    #[schema(format = "pattern-template")]
    pub names: Vec<String>,
    /// Patterns with `*` and `?` for the names of files and subfolders to leave out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "pattern-template")]
    pub exclude: Vec<String>,
    /// Include subfolders.
    pub recursive: bool,
    /// Destination folder in the account. Supports placeholders. Default: the top folder.
    #[schema(format = "folder-template")]
    pub into: Option<String>,
    /// A file counts as complete when it has not changed for this long. Default: 5s.
    pub stable_for: Option<TimeSpan>,
    /// Delete each file from the site once the cluster has stored it.
    pub deletes: bool,
    /// Move each file to this folder on the site instead of deleting it. Supports placeholders.
    #[schema(format = "site-folder-template")]
    pub move_to: Option<String>,
    /// Do not test with a second download whether downloads consume the files. Only for a server that is no mailbox.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub skip_second_read: bool,
    /// Fetch a file only when its marker exists next to it, such as `{name}.done`, `{stem}.ok` or `READY`. Markers are not fetched, but are
    /// deleted or moved with their files.
    #[schema(format = "name-template")]
    pub marker: Option<String>,
    /// Fail if there is no new file.
    pub required: bool,
    /// FTPS: commands to send before each download, such as `SITE RDW`. Supports placeholders.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "commands-before")]
    pub before: Vec<String>,
    /// Data sets: the server converts its records to lines of ASCII that end with CRLF.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub as_text: bool,
}

impl FetchStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { next: NextFiles::Fetched, ..StepEffects::NONE },
        needs_files: false,
        menu: MenuGroup::Get.entry(2, "Fetch from a site"),
        verb: "Fetch",
        sentence: " new files[names: named {}] from [site:{}|…][folder:, folder {}][recursive: and its subfolders][exclude:, except {}][into:, into {}][deletes:, and delete them there][move_to:, and move them there to {}]",
        usual_settings: &["site", "folder", "into", "deletes"],
        ..StepKind::USUAL
    };
}

impl Declaration for FetchStep {
    fn check(&self) -> Result<(), SettingError> {
        let is_too_long = self.stable_for.as_ref().is_some_and(|time| time.milliseconds() > STABLE_MS_MAX);
        refuse_if(is_too_long, "stable_for", "the maximum is 10m")?;
        check_commands("before", &self.before)?;
        crate::fetching::check_fetch(self)
    }

    fn check_release(&self, formats: flotilla_model::Release) -> Result<(), SettingError> {
        let is_early = !formats.has(flotilla_model::Feature::OutsideServers);
        let why = "this setting is new in 0.11: finish the upgrade first";
        refuse_if(is_early && !self.exclude.is_empty(), "exclude", why)?;
        refuse_if(is_early && self.skip_second_read, "skip_second_read", why)
    }

    fn check_references(&self, state: &State) -> Option<Result<(), SettingError>> {
        self.check_extras_at(state).err().map(Err)
    }

    fn naming(&self, _: usize) -> Option<Naming<'_>> {
        Some(Naming::new(self.into.as_deref().unwrap_or_default(), None))
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        let folder = run.values.folder(self.into.as_deref().unwrap_or_default(), 0)?;
        let commands = self.commands(&settings_of_site(run.state, &self.site).unwrap_or_default(), &run.values)?;
        let before =
            if commands.is_empty() { String::new() } else { format!(", each after the commands {commands:?}") };
        Ok(Planned::new(format!("fetches new files from {} into /{folder}{before}", self.site)))
    }
}
