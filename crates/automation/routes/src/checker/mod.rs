//! The one check of every setting that is text. It refuses a value that would be taken literally although its author meant a pattern or a
//! placeholder, and says what to write instead.
//!
//! A field declares its [`Syntax`] with `#[schema(format = "…")]`. A field without a declaration is plain text, so a new field refuses
//! placeholders until it declares that it expands them. A value that is already stored is not checked again, so that it never blocks
//! another change; `doctor` reports it.
//!
//! | file | subject |
//! |---|---|
//! | `syntax` | the kinds of text, and the fields that have them |
//! | `rules` | the rules for each kind |
//! | `conditions` | conditions of `when` that exclude every file |
//! | `templates` | our placeholders in a text |
//! | `foreign` | the variables and patterns of other products |

mod conditions;
mod foreign;
mod rules;
mod syntax;
mod templates;
#[cfg(test)]
mod tests;

use flotilla_model::{Entry, Integration, Reference, State, StoredSetting};
use flotilla_settings::{SettingError, composed};
use serde_json::Value;

pub use syntax::{EXPECTATION, Syntax};

use crate::PublishStep;
use crate::names::abridged;
use crate::receivers::with_example_receiver;
use crate::site_transfers::{check_commands_of_site, is_quoted};
use crate::steps::Declaration;

/// Why a text cannot work.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Problem {
    /// A clause that follows the quoted text.
    message: String,
    /// The text cannot be expanded or stored at all. Otherwise it works, but hardly as it was meant.
    is_fatal: bool,
}

impl Problem {
    fn doubt(message: impl Into<String>) -> Self {
        Self { message: message.into(), is_fatal: false }
    }

    fn fatal(message: impl Into<String>) -> Self {
        Self { message: message.into(), is_fatal: true }
    }

    fn at(&self, field: &str, text: &str) -> SettingError {
        // An address may contain a password.
        let shown = if text.contains("://") { "the value".to_owned() } else { format!("{:?}", abridged(text)) };
        SettingError::new(field, format!("{shown} {}", self.message))
    }
}

fn texts_of(value: &Value) -> impl Iterator<Item = &str> {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter().filter_map(Value::as_str)
}

/// Each text of a step's or an integration's settings, with its field. Names of other items have checks of their own.
fn texts_in<'a>(subject: &str, settings: &'a Value) -> Vec<(&'a str, &'a str)> {
    let references = Reference::all_in(subject, settings);
    let fields = settings.as_object().into_iter().flatten();
    let fields = fields.filter(|(field, _)| references.iter().all(|found| found.field != field.as_str()));
    fields.flat_map(|(field, value)| texts_of(value).map(move |text| (field.as_str(), text))).collect()
}

/// The path of an AS2 message is normalised like that of an upload, so the spelling of its folder's accents does not matter.
fn as_used(subject: &str, field: &str, syntax: Syntax, text: &str) -> String {
    match (subject, field) {
        (Integration::AS2_PARTNER, _) => composed(text),
        // `check_references` refuses the quotes unless the site has data sets.
        ("send" | "fetch", "name" | "folder" | "trigger" | "move_to") if is_quoted(text) => {
            text[1..text.len() - 1].to_owned()
        }
        ("publish", "folder" | "name") if syntax.is_template() => {
            with_example_receiver(text).unwrap_or_else(|_| text.to_owned())
        }
        _ => text.to_owned(),
    }
}

/// The syntax of a field beside these other settings. The folder of a plain `publish` step has always been taken literally.
fn syntax_in(subject: &str, field: &str, settings: &Value) -> Syntax {
    let is_plain =
        || serde_json::from_value::<PublishStep>(settings.clone()).is_ok_and(|step| !step.outgrows_basic_form());
    if (subject, field) == ("publish", "folder") && is_plain() { Syntax::Folder } else { Syntax::of(subject, field) }
}

/// The first setting of a step that no release could run.
pub(crate) fn check_expandable(subject: &str, settings: &Value) -> Result<(), SettingError> {
    for (field, text) in texts_in(subject, settings) {
        let syntax = syntax_in(subject, field, settings);
        if let Some(problem) = syntax.problem(&as_used(subject, field, syntax, text)).filter(|problem| problem.is_fatal)
        {
            return Err(problem.at(field, text));
        }
    }
    Ok(())
}

/// Checks settings. Its methods return all errors, in the order of the fields.
#[derive(Clone, Copy, Default)]
pub struct Checker<'a> {
    state: Option<&'a State>,
    accepts_real_folders: bool,
}

impl<'a> Checker<'a> {
    /// A checker that accepts an unusual folder name if an account has such a folder. The default checker looks at no folders.
    pub fn of(state: &'a State) -> Self {
        Self { state: Some(state), accepts_real_folders: true }
    }

    /// A checker for stored settings. A wrong one may itself have created a folder of its name, so existing folders excuse nothing.
    pub fn of_stored(state: &'a State) -> Self {
        Self { state: Some(state), accepts_real_folders: false }
    }

    pub fn text(self, field: &str, syntax: Syntax, text: &str) -> Option<SettingError> {
        let problem = syntax.problem(text)?;
        let is_there = |state: &State| {
            let folder = text.trim_matches('/');
            state
                .partners
                .accounts()
                .iter()
                .any(|(account, _)| matches!(state.entry(account, folder), Some(Entry::Folder(_))))
        };
        let is_real = self.accepts_real_folders
            && matches!(syntax, Syntax::Folder | Syntax::RuleFolder)
            && self.state.is_some_and(is_there);
        (problem.is_fatal || !is_real).then(|| problem.at(field, text))
    }

    /// `subject` is a kind of step or integration, or [`EXPECTATION`]. `former` holds the stored settings that these replace.
    pub fn settings(self, subject: &str, settings: &Value, former: &[Value]) -> Vec<SettingError> {
        let error = |(field, text): (&str, &str)| {
            let syntax = syntax_in(subject, field, settings);
            let has_it =
                |old: &Value| texts_of(&old[field]).any(|one| one == text) && syntax_in(subject, field, old) == syntax;
            if former.iter().any(has_it) {
                None
            } else {
                self.text(field, syntax, &as_used(subject, field, syntax, text))
            }
        };
        let mut errors: Vec<_> = texts_in(subject, settings).into_iter().filter_map(error).collect();
        if subject == Integration::SITE && errors.is_empty() {
            errors.extend(check_commands_of_site(settings).err());
        }
        if subject == "when" && errors.is_empty() {
            let stored: Vec<_> = former.iter().flat_map(|old| conditions::unmeetable(self.state, old)).collect();
            errors.extend(
                conditions::unmeetable(self.state, settings).into_iter().filter(|error| !stored.contains(error)),
            );
        }
        errors
    }

    /// The addresses of an integration.
    pub fn urls(self, urls: &[String], former: &[String]) -> Vec<SettingError> {
        urls.iter().filter(|url| !former.contains(url)).filter_map(|url| self.text("urls", Syntax::Url, url)).collect()
    }

    /// The settings of an account or a group.
    pub fn account(self, settings: &[StoredSetting], former: &[StoredSetting]) -> Vec<SettingError> {
        let stored: Vec<_> = former.iter().flat_map(syntax::texts_of_account).collect();
        let new = settings.iter().flat_map(syntax::texts_of_account).filter(|one| !stored.contains(one));
        // A shared folder keeps separate accents only where its owner's folder already has them.
        let spelled =
            |field: &str, text: &str| if field == "shared_folders" { composed(text) } else { text.to_owned() };
        new.filter_map(|(field, syntax, text)| self.text(field, syntax, &spelled(field, text))).collect()
    }

    /// A parameter that holds patterns, separated by spaces.
    pub fn name_list(self, field: &str, value: &str, former: &str) -> Vec<SettingError> {
        let new = value.split_whitespace().filter(|word| former.split_whitespace().all(|old| old != *word));
        new.filter_map(|word| self.text(field, Syntax::SimplePattern, word)).collect()
    }
}
