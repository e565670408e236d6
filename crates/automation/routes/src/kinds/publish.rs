//! The `publish` step. `receivers` finds the account and the path for each file.

use std::ops::Not;

use flotilla_model::{AccountName, Feature, GroupName, Release, State};
use flotilla_settings::{SettingError, is_variable_name};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::partner::PARTNER;
use crate::plan::{Planned, Rehearsal};
use crate::receivers::{self, check_receiver_values};
use crate::steps::{Declaration, StepTarget, name_at, refuse_if};
use crate::{InTest, MenuGroup, NamingError, StepEffects, StepKind};

/// Gives each file to another account, without copying bytes. The account can depend on the file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PublishStep {
    /// Required, unless `variable` or `as_members` is set. The account that gets the file. Supports placeholders, such as `{part:2}`.
    #[serde(default)]
    #[schema(format = "name-template")]
    pub account: String,
    /// Default: the account's top folder. Supports placeholders and `{receiver.NAME}`, except in a step that has only a fixed `account`,
    /// `folder` and `replaces`.
    #[serde(default)]
    #[schema(format = "folder-template")]
    pub folder: String,
    /// Replace a file of the same name that its receiver has not fetched. Otherwise a number is added to the new file's name.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub replaces: bool,
    /// Only the accounts of this group can get a file. Needed with `starts_route` if the account depends on the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Finds the account by one of its variables, such as `number={value.customer}`. The value supports placeholders.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = "text-template")]
    pub variable: Option<String>,
    /// Supports placeholders and `{receiver.NAME}`. Default: the name of the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(format = "name-template")]
    pub name: Option<String>,
    /// The file starts the receiver's route, as an upload would, and gets a transfer of its own there.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub starts_route: bool,
    /// Each unpacked file stays in the account, gets a transfer of its own, and starts a route as the partner's upload would.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub as_members: bool,
}

impl PublishStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { delivers: true, ..StepEffects::NONE },
        is_basic: true,
        in_test: InTest::Simulated,
        menu: MenuGroup::Deliver.entry(2, "Give to an account"),
        verb: "Give",
        sentence: " the file to the account[account: {}][group: of the group {}][variable: that has {}][folder:, folder {}][name:, as {}]\
                   [starts_route:, and start its route][as_members:, with a transfer for each unpacked file]",
        usual_settings: &["account", "folder", "group", "variable", "starts_route"],
        ..StepKind::USUAL
    };

    /// The step with only the settings of release 0.9.
    pub fn to_account(account: &str, folder: &str) -> Self {
        Self { account: account.to_owned(), folder: folder.to_owned(), ..Self::default() }
    }

    /// The account, if it is the same for all files.
    pub(crate) fn fixed_account(&self) -> Option<&str> {
        Some(self.account.as_str()).filter(|account| !account.is_empty() && !account.contains('{'))
    }

    fn check_receiver(&self) -> Result<(), SettingError> {
        if self.as_members {
            let has_receiver = !self.account.is_empty() || self.group.is_some() || self.variable.is_some();
            let problem = "the files stay in their account and replace nothing: set only folder and name";
            return refuse_if(has_receiver || self.replaces, "as_members", problem);
        }
        match &self.variable {
            None => refuse_if(self.account.is_empty(), "account", "a value is required, unless variable is set")?,
            Some(variable) => {
                refuse_if(!self.account.is_empty(), "variable", "set either account or variable")?;
                let is_entry =
                    variable.split_once('=').is_some_and(|(name, value)| is_variable_name(name) && !value.is_empty());
                refuse_if(!is_entry, "variable", "write NAME=VALUE, such as number={value.customer}")?;
            }
        }
        self.fixed_account().iter().try_for_each(|account| name_at::<AccountName>("account", account).map(drop))?;
        match &self.group {
            Some(group) => name_at::<GroupName>("group", group).map(drop),
            None if self.starts_route && self.fixed_account().is_none() => Err(SettingError::new(
                "group",
                "name the group of the receivers, so that a file cannot start the route of any account",
            )),
            // With its value inserted, the account would count as a fixed one, and a takeover of its name would go unnoticed.
            None => refuse_if(
                self.account.contains(PARTNER),
                "group",
                "name the group of the receivers if the account is a partner's value",
            ),
        }
    }

    fn dry_run_of_plain(&self, run: &Rehearsal<'_>) -> Planned {
        let (Some(file), Ok(account)) = (run.file(), AccountName::parse(&self.account)) else {
            return Planned::without_file("gives a file to another account");
        };
        let path = match file.path.inside(&self.folder) {
            Ok(path) => path,
            Err(error) => return Planned::new(format!("gives the file to {account}")).failing(error),
        };
        let does = format!("gives the file to {account} as {path}");
        match run.state.check_target(&account, &path, file.length) {
            Ok(Some(_)) => Planned::new(format!("{does}, replacing the existing file of that name")),
            Ok(None) => run.needing_contents(does),
            Err(rejection) => Planned::new(does).failing(rejection),
        }
    }
}

impl Declaration for PublishStep {
    /// A step without these settings is stored in the form of release 0.9, whose folder is no template.
    fn outgrows_basic_form(&self) -> bool {
        let has_text = [&self.group, &self.variable, &self.name].into_iter().flatten().any(|text| !text.is_empty());
        has_text || self.starts_route || self.as_members || self.account.contains('{')
    }

    fn check(&self) -> Result<(), SettingError> {
        for (field, text) in [("group", &self.group), ("variable", &self.variable), ("name", &self.name)] {
            refuse_if(text.as_deref() == Some(""), field, "the value is empty")?;
        }
        self.check_receiver()?;
        if !self.outgrows_basic_form() {
            return Ok(());
        }
        let name = self.name.as_deref().unwrap_or_default();
        for (field, text) in [("account", self.account.as_str()), ("folder", self.folder.as_str()), ("name", name)] {
            refuse_if(
                text.contains("{counter"),
                field,
                "publish has no {counter}: number the files with a rename step first",
            )?;
        }
        check_receiver_values("folder", &self.folder)?;
        check_receiver_values("name", name)
    }

    fn check_release(&self, formats: Release) -> Result<(), SettingError> {
        let is_early = self.as_members && !formats.has(Feature::BalancedDays);
        refuse_if(is_early, "as_members", "this setting is new in 0.11: finish the upgrade first")
    }

    /// The state itself rejects a plain step whose receiver does not exist.
    fn check_references(&self, state: &State) -> Option<Result<(), SettingError>> {
        if !self.outgrows_basic_form() {
            return Some(Ok(()));
        }
        let is_group = |name: &&str| GroupName::parse(name).is_ok_and(|name| state.partners.groups().contains(&name));
        let missing = self.group.as_deref().filter(|name| !is_group(name))?;
        Some(Err(SettingError::new("group", format!("there is no group {missing}"))))
    }

    fn target(&self) -> Option<StepTarget<'_>> {
        let folder = self.outgrows_basic_form().then_some(self.folder.as_str());
        let name = self.name.as_deref();
        let account = (!self.as_members).then_some(self.account.as_str());
        Some(StepTarget { account, site: None, folder, name, replaces: self.replaces })
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        if self.as_members {
            let does = format!("puts each file into /{}, with its own transfer and route", self.folder);
            return Ok(Planned::new(does));
        }
        if self.outgrows_basic_form() { receivers::dry_run(self, run) } else { Ok(self.dry_run_of_plain(run)) }
    }

    fn summary(&self) -> Option<String> {
        (!self.outgrows_basic_form()).then(|| format!("{}/{}", self.account, self.folder))
    }

    fn in_words(&self) -> Option<String> {
        let replaces = if self.replaces { ", replacing files of the same name" } else { "" };
        (!self.outgrows_basic_form()).then(|| format!("to {}, folder {:?}{replaces}", self.account, self.folder))
    }
}
