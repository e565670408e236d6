//! The declaration of a kind of step. The checks of a route, the dry run, retention, schedules, the workers and the editor read it, so
//! none of them lists kinds. The part that the replicated state needs, such as the integrations that a step names, is in
//! [`flotilla_model::ActionKind`].

use flotilla_model::{Release, State};
use flotilla_settings::SettingError;

use crate::plan::{Planned, Rehearsal};
use crate::{Naming, NamingError, StepEffects};

/// The facts about a kind of step that do not depend on its settings.
#[derive(Debug)]
pub struct StepKind {
    /// The effects that the editor assumes before it knows the settings. The settings may change them.
    pub effects: StepEffects,
    /// The step cannot run before an upload or an earlier step has supplied files.
    pub needs_files: bool,
    /// The step neither uses the contents nor passes them on, so it may run before a virus scanner has released them.
    pub accepts_held_files: bool,
    /// The step admits files to the route. It takes none of the partner's values, and runs even if a later step lacks one.
    pub is_preliminary: bool,
    /// An attempt can leave a question for an operator. Every other step is safe to repeat, or has the setting `idempotent`.
    pub can_end_in_doubt: bool,
    /// The step is one of five whose texts have no placeholders. Their JSON includes defaults, and responses may add fields to it.
    pub is_basic: bool,
    /// The settings that name an OpenPGP key and need its private part.
    pub private_keys: &'static [&'static str],
    pub in_test: InTest,
    /// `None` if the editor has a fixed block for the step.
    pub menu: Option<MenuEntry>,
    /// The beginning of the sentence that describes the step in the console.
    pub verb: &'static str,
    /// The rest of that sentence. `[site: to {}| to …]` is the first text if the setting has a value, and otherwise the second.
    pub sentence: &'static str,
    /// The settings that the editor shows first. The others are behind *More options*.
    pub usual_settings: &'static [&'static str],
}

impl StepKind {
    pub(crate) const USUAL: Self = Self {
        effects: StepEffects::NONE,
        needs_files: true,
        accepts_held_files: false,
        is_preliminary: false,
        can_end_in_doubt: false,
        is_basic: false,
        private_keys: &[],
        in_test: InTest::NotRun,
        menu: None,
        verb: "",
        sentence: "",
        usual_settings: &[],
    };
}

/// The treatment of a step in a test on a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InTest {
    /// The step affects nothing outside the test.
    Runs,
    /// The step runs, but its changes reach only a copy of the folders.
    Simulated,
    /// The step affects other systems. A worker may try its login instead.
    NotRun,
}

/// The place of a step in the editor's menu. Entries sort in the order of the menu.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MenuEntry {
    pub group: MenuGroup,
    pub rank: u8,
    pub label: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MenuGroup {
    Get,
    Check,
    Unpack,
    Pack,
    Place,
    Deliver,
    Notify,
}

impl MenuGroup {
    pub(crate) const fn entry(self, rank: u8, label: &'static str) -> Option<MenuEntry> {
        Some(MenuEntry { group: self, rank, label })
    }

    pub fn title(self) -> &'static str {
        match self {
            Self::Get => "Get files",
            Self::Check => "Check",
            Self::Unpack => "Unpack",
            Self::Pack => "Pack",
            Self::Place => "Name and place",
            Self::Deliver => "Deliver",
            Self::Notify => "Notify",
        }
    }
}

/// The place to which a step puts files, as its author wrote it.
#[derive(Default)]
pub(crate) struct StepTarget<'a> {
    /// `None` for the account that owns the file, and for a site.
    pub(crate) account: Option<&'a str>,
    pub(crate) site: Option<&'a str>,
    pub(crate) folder: Option<&'a str>,
    pub(crate) name: Option<&'a str>,
    pub(crate) replaces: bool,
}

/// The facts about a step that depend on its settings. Only the dry run has no default.
pub(crate) trait Declaration {
    /// `usual` holds the effects of the [`StepKind`].
    fn effects(&self, usual: StepEffects) -> StepEffects {
        usual
    }

    /// The kind is basic, but this step has a setting that the kind's variant in the state lacks. It is then stored as its JSON, and its
    /// texts have placeholders.
    fn outgrows_basic_form(&self) -> bool {
        false
    }

    /// Validates the settings, in which examples stand for the partner's values. Patterns, paths and placeholders need no check here.
    fn check(&self) -> Result<(), SettingError> {
        Ok(())
    }

    /// Until the upgrade is finished, refuses settings that nodes of the previous release cannot read.
    fn check_release(&self, _formats: Release) -> Result<(), SettingError> {
        Ok(())
    }

    /// A result replaces the usual check that the step's accounts and integrations exist.
    fn check_references(&self, _state: &State) -> Option<Result<(), SettingError>> {
        None
    }

    /// The paths that the step gives to this many files; `None` if it gives none.
    fn naming(&self, _files: usize) -> Option<Naming<'_>> {
        None
    }

    /// The place at which the files of several partners could meet, or the name that they have there later.
    fn target(&self) -> Option<StepTarget<'_>> {
        None
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError>;

    /// Completes "a real run would" for a step that a test does not run.
    fn real_effect(&self) -> String {
        "run this step".to_owned()
    }

    /// The object of the step in lists; `None` lists the settings as `KEY=VALUE`.
    fn summary(&self) -> Option<String> {
        None
    }

    /// The settings as `route show` prints them.
    fn in_words(&self) -> Option<String> {
        self.summary()
    }
}

pub(crate) fn refuse_if(is_wrong: bool, field: &str, message: &str) -> Result<(), SettingError> {
    if is_wrong { Err(SettingError::new(field, message)) } else { Ok(()) }
}
