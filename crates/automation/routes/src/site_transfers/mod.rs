//! The parts of a `send` or `fetch` beside the files themselves: commands, trigger files, and the names of data sets.
//!
//! Everything is expanded before the first request, so that a wrong value fails the step while the partner has nothing.

mod commands;
#[cfg(test)]
mod tests;
mod triggers;

use flotilla_config::SiteSettings;
use flotilla_model::{FilePath, FileSubject, IntegrationName, State, Step, WorkFile};
use flotilla_settings::{Service, SettingError};

use self::commands::expand_commands;
pub(crate) use self::commands::{CommandTime, check_commands, check_commands_of_site, problem_of_command};
pub use self::triggers::TriggerFile;
use self::triggers::{check_trigger, plan_triggers};
use crate::steps::refuse_if;
use crate::{
    FetchStep, NamingError, NextFiles, OrderError, Placeholders, SendStep, StepChange, StepEffects, conversion_of,
    is_as2_partner,
};

/// Stands for a placeholder in the result of [`written`].
const GAP: char = '\u{FFFC}';

enum TemplatePiece<'a> {
    Written(&'a str),
    /// With its braces.
    Placeholder(&'a str),
}

fn pieces(mut rest: &str) -> Vec<TemplatePiece<'_>> {
    let mut pieces = Vec::new();
    while let Some(start) = rest.find('{') {
        pieces.push(TemplatePiece::Written(&rest[..start]));
        let is_brace = rest[start..].starts_with("{{");
        let length = if is_brace { 2 } else { rest[start..].find('}').map_or(rest.len() - start, |end| end + 1) };
        let whole = &rest[start..start + length];
        pieces.push(match whole.strip_prefix("{literal:").and_then(|text| text.strip_suffix('}')) {
            Some(text) => TemplatePiece::Written(text),
            None if is_brace => TemplatePiece::Written("{"),
            None => TemplatePiece::Placeholder(whole),
        });
        rest = &rest[start + length..];
    }
    pieces.push(TemplatePiece::Written(rest));
    pieces
}

/// The text that the template's author has written.
fn written(template: &str) -> String {
    let mut text = String::new();
    for piece in pieces(template) {
        match piece {
            TemplatePiece::Written(part) => text += part,
            TemplatePiece::Placeholder(_) => text.push(GAP),
        }
    }
    text
}

/// Expands the template of a field, if each value passes the test. `rule` describes the test.
fn fill_checked(
    field: &str,
    template: &str,
    values: &Placeholders<'_>,
    index: usize,
    is_fit: impl Fn(&str) -> bool,
    rule: &str,
) -> Result<String, NamingError> {
    let mut text = String::new();
    for piece in pieces(template) {
        match piece {
            TemplatePiece::Written(part) => text += part,
            TemplatePiece::Placeholder(placeholder) => {
                let value = values.fill(placeholder, index)?;
                if !is_fit(&value) {
                    return Err(SettingError::new(field, format!("{placeholder} is {value:?}, but {rule}")).into());
                }
                text += &value;
            }
        }
    }
    Ok(text)
}

/// Whether the text is the full name of a data set.
pub(crate) fn is_quoted(text: &str) -> bool {
    text.len() > 2 && text.starts_with('\'') && text.ends_with('\'')
}

/// Whether each upload to this path creates another data set, at a site with `data_sets`.
pub fn is_new_generation(path: &FilePath) -> bool {
    path.as_str().contains("(+")
}

/// Quotes leave the site's prefix, and parentheses choose a member or a generation. So they must come from the template itself.
fn check_data_set_marks(field: &str, template: &str, expanded: &str) -> Result<(), SettingError> {
    let is_generation = |part: &&str| part.starts_with(['+', '-', '0']);
    let marks =
        |text: &str| (text.matches(['\'', '(', ')']).count(), text.split('(').skip(1).filter(is_generation).count());
    let why = format!(
        "{expanded:?} has a quote, a parenthesis or a generation from a value, which could name another data set"
    );
    refuse_if(marks(&written(template)) != marks(expanded), field, &why)
}

/// `None` unless a site has this name.
pub fn settings_of_site(state: &State, name: &str) -> Option<SiteSettings> {
    match Service::of(state.integrations.get(&IntegrationName::parse(name).ok()?)?)? {
        Service::Site(settings) => Some(settings),
        _ => None,
    }
}

/// The commands and trigger files of one run of a `send` step.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct SendPlan {
    /// The commands before each file. Empty if the step and the site have no such settings.
    pub before: Vec<Vec<String>>,
    /// The commands after each file, likewise.
    pub after: Vec<Vec<String>>,
    pub triggers: Vec<TriggerFile>,
    /// Each file has a trigger of its own, which must arrive before the next file. A job that a trigger starts reads the newest
    /// generation, and a site with `in_order` depends on the order of all files.
    pub is_paired: bool,
}

impl SendPlan {
    /// Whether the step only transfers files, so that its plan is the default one.
    pub fn is_needless(step: &SendStep, site: &SiteSettings) -> bool {
        step.first_extra().is_none() && !site.data_sets && site.before_send.is_empty() && site.after_send.is_empty()
    }

    /// `paths` are those of the files at the site. In commands and triggers, `{name}` refers to them.
    pub fn new(
        step: &SendStep,
        site: &SiteSettings,
        values: &Placeholders<'_>,
        paths: &[FilePath],
    ) -> Result<Self, NamingError> {
        let (folder, name) = (step.folder.as_deref().unwrap_or_default(), step.name.as_deref().unwrap_or_default());
        let mut files = Vec::new();
        for (one, path) in values.files.iter().zip(paths) {
            let mut path = path.clone();
            if site.data_sets {
                check_data_set_marks("name", &format!("{folder}/{name}"), path.as_str())?;
                path = FilePath::parse(&path.as_str().replace('\'', "")).unwrap_or(path);
            }
            files.push(WorkFile { account: one.account.clone(), file: FileSubject { path, ..one.file } });
        }
        let (values, mut plan) = (Placeholders { files: &files, ..*values }, Self::default());
        for index in 0..files.len() {
            let mut before = expand_commands("before_send", &site.before_send, CommandTime::Before, &values, index)?;
            before.extend(expand_commands("before", &step.before, CommandTime::Before, &values, index)?);
            let mut after = expand_commands("after", &step.after, CommandTime::After, &values, index)?;
            after.extend(expand_commands("after_send", &site.after_send, CommandTime::After, &values, index)?);
            plan.before.push(before);
            plan.after.push(after);
        }
        plan.triggers = plan_triggers(step, site, &values, paths)?;
        let has_generations = site.data_sets && paths.iter().any(is_new_generation);
        plan.is_paired = plan.triggers.len() == paths.len() && (has_generations || site.in_order);
        Ok(plan)
    }

    /// Continues a sentence about the delivery, with the first file as the example.
    pub fn in_words(&self) -> String {
        let mut text = String::new();
        for (when, commands) in [("before", self.before.first()), ("after", self.after.first())] {
            if let Some(commands) = commands.filter(|commands| !commands.is_empty()) {
                text += &format!(", with the commands {commands:?} {when} the transfer");
            }
        }
        if let Some(TriggerFile { path, contents, .. }) = self.triggers.first() {
            text += &format!(", and then the trigger file {path} ({} bytes)", contents.len());
        }
        text
    }
}

impl SendStep {
    /// The first setting that asks for more than a binary transfer.
    pub(crate) fn first_extra(&self) -> Option<&'static str> {
        self.first_for_ftps().or(self.trigger.as_ref().map(|_| "trigger"))
    }

    fn first_for_ftps(&self) -> Option<&'static str> {
        let lists = [("before", &self.before), ("after", &self.after), ("before_trigger", &self.before_trigger)];
        let first = lists.into_iter().find(|(_, commands)| !commands.is_empty());
        first.map(|(field, _)| field).or(self.as_text.then_some("as_text"))
    }

    pub(crate) fn check_extras(&self) -> Result<(), SettingError> {
        let has_counter = |text: &String| text.contains("{counter");
        let is_counted = self.name.iter().chain(&self.folder).any(has_counter);
        for (field, texts) in
            [("before", &self.before), ("after", &self.after), ("before_trigger", &self.before_trigger)]
        {
            check_commands(field, texts)?;
        }
        for (field, texts) in [
            ("before", &self.before[..]),
            ("after", &self.after[..]),
            ("before_trigger", &self.before_trigger[..]),
            ("trigger", self.trigger.as_slice()),
            ("trigger_lines", &self.trigger_lines[..]),
        ] {
            let why = "{counter} repeats the file's number, so name or folder must have it too";
            refuse_if(!is_counted && texts.iter().any(has_counter), field, why)?;
        }
        let has_folder = self.folder.as_ref().is_some_and(|folder| !folder.is_empty());
        let why = "a data set name in quotes is complete: remove the folder";
        refuse_if(has_folder && self.name.as_deref().is_some_and(is_quoted), "folder", why)?;
        check_trigger(self)
    }

    /// Refuses the settings that a destination would have to ignore.
    pub(crate) fn check_extras_at(&self, state: &State) -> Result<(), SettingError> {
        let site = self.site.as_str();
        if let Some(field) = self.first_extra().filter(|_| is_as2_partner(state, site)) {
            return Err(SettingError::new(field, format!("{site} is an AS2 partner, which gets only messages")));
        }
        let names = [("name", &self.name), ("folder", &self.folder), ("trigger", &self.trigger)];
        check_site(state, site, self.first_for_ftps(), self.as_text, &names)
    }
}

impl FetchStep {
    pub(crate) fn first_extra(&self) -> Option<&'static str> {
        (!self.before.is_empty()).then_some("before").or(self.as_text.then_some("as_text"))
    }

    pub(crate) fn check_extras_at(&self, state: &State) -> Result<(), SettingError> {
        let names = [("folder", &self.folder), ("move_to", &self.move_to)];
        check_site(state, &self.site, self.first_extra(), self.as_text, &names)
    }

    /// The commands before each download. Fails if a value would name a data set outside the step's folders.
    pub fn commands(&self, site: &SiteSettings, values: &Placeholders<'_>) -> Result<Vec<String>, NamingError> {
        for (field, template) in [("folder", &self.folder), ("move_to", &self.move_to)] {
            if let Some(template) = template.as_deref().filter(|_| site.data_sets) {
                check_data_set_marks(field, template, &values.folder(template, 0)?)?;
            }
        }
        let mut commands = expand_commands("before_fetch", &site.before_fetch, CommandTime::Before, values, 0)?;
        commands.extend(expand_commands("before", &self.before, CommandTime::Before, values, 0)?);
        Ok(commands)
    }
}

/// A site that does not exist, or that a partner's value names, is left to other checks.
fn check_site(
    state: &State,
    site: &str,
    for_ftps: Option<&str>,
    as_text: bool,
    names: &[(&str, &Option<String>)],
) -> Result<(), SettingError> {
    let row = IntegrationName::parse(site).ok().and_then(|name| state.integrations.get(&name));
    // A row without addresses stands in for a faulty site of a configuration file, and says nothing about its settings.
    let Some(row) = row.filter(|row| !row.urls.is_empty()) else { return Ok(()) };
    let quoted = names.iter().find(|(_, name)| name.as_deref().is_some_and(is_quoted)).map(|(field, _)| *field);
    let for_data_sets = quoted.or(as_text.then_some("as_text"));
    if let Some(field) = for_data_sets.filter(|_| settings_of_site(state, site).is_some_and(|site| !site.data_sets)) {
        let remedy = if quoted.is_some() { "remove the quotes" } else { "use convert" };
        let why = format!("this is for the data sets of z/OS: set data_sets for the site {site}, or {remedy}");
        return Err(SettingError::new(field, why));
    }
    let is_other = |url: &String| !url.to_ascii_lowercase().starts_with("ftp");
    match for_ftps.filter(|_| row.urls.iter().any(is_other)) {
        Some(field) => Err(SettingError::new(field, format!("{site} is no FTPS site, so it takes no commands"))),
        None => Ok(()),
    }
}

/// Refuses `as_text` for the result of a `convert` that is no lines of ASCII. The server would convert it again, and report no error.
pub(crate) fn check_text_transfers(steps: &[Step]) -> Result<(), OrderError> {
    let mut is_binary = false;
    for (position, step) in steps.iter().enumerate() {
        match StepChange::of(step) {
            Some(StepChange::Convert(convert)) => {
                is_binary = conversion_of(&convert)
                    .is_ok_and(|made| !made.to.extends_ascii() || made.to_record_length.is_some());
            }
            Some(StepChange::Send(send)) if send.as_text && is_binary => {
                let problem = "send with as_text would let the server convert the result of convert again: \
                               remove as_text, or that step";
                return Err(OrderError::at(position, problem));
            }
            // Under another condition, or after a failure, the conversion may not have run.
            Some(StepChange::When(_) | StepChange::OnFailure(_)) => is_binary = false,
            _ => {
                let next = StepEffects::of(step).next;
                is_binary &= matches!(next, NextFiles::Same | NextFiles::Moved | NextFiles::Renamed);
            }
        }
    }
    Ok(())
}
