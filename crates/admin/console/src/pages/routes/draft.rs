//! The draft of a route in the form. It holds the user's input, valid or not, until the route is saved.

use flotilla_api::{Action, RouteView, StepChange, StepView};
use flotilla_config::parse_milliseconds;

use super::arguments;
use crate::error::ApiError;
use crate::form::{SettingsForm, filled};
use crate::resources::steps::at_step;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Draft {
    pub(super) account: String,
    pub(super) kind: String,
    pub(super) lane: String,
    pub(super) priority: String,
    /// The version of the existing route; 0 if there is none.
    pub(super) version: u64,
    pub(super) steps: Vec<DraftStep>,
}

/// The fields of all step kinds; each kind uses only some of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct DraftStep {
    pub(super) kind: String,
    pub(super) account: String,
    pub(super) folder: String,
    pub(super) replaces: bool,
    /// A checksum step reads the file again.
    pub(super) reads_file: bool,
    pub(super) url: String,
    pub(super) key: String,
    /// The existing route has a key for this URL.
    pub(super) has_key: bool,
    pub(super) keep_key: bool,
    /// The CA certificates that are trusted for this receiver only.
    pub(super) ca_pem: String,
    pub(super) timeout_ms: String,
    pub(super) idempotent: bool,
    pub(super) program: String,
    /// In the format of [`arguments`].
    pub(super) arguments: String,
    pub(super) message: String,
    pub(super) returns_files: bool,
    /// The settings of an action.
    settings: Vec<(String, String)>,
}

pub(super) fn kinds() -> impl Iterator<Item = &'static str> {
    StepChange::BASIC_KINDS.into_iter().chain(Action::KINDS.iter().copied())
}

/// The maximum number of steps in a route.
const STEPS_MAX: usize = 32;

impl DraftStep {
    pub(super) fn new(kind: &str) -> Self {
        let timeout_ms = if kind == "command" { "60000" } else { "10000" };
        Self { kind: kind.to_owned(), timeout_ms: timeout_ms.to_owned(), ..Self::default() }
    }

    pub(super) fn form(&self, place: &usize) -> SettingsForm<'_> {
        SettingsForm::new(&self.kind, &self.settings, format!(".{place}"))
    }

    fn of_view(view: &StepView) -> Self {
        let (kind, _) = view.summary();
        let plain = Self::new(kind);
        match view.clone() {
            StepView::Checksum { reads_file } => Self { reads_file, ..plain },
            StepView::Publish { account, folder, replaces } => Self { account, folder, replaces, ..plain },
            StepView::Webhook { url, has_key, timeout_ms, idempotent, ca_pem } => {
                let (timeout_ms, ca_pem) = (timeout_ms.to_string(), ca_pem.unwrap_or_default());
                Self { url, has_key, keep_key: has_key, timeout_ms, idempotent, ca_pem, ..plain }
            }
            StepView::Command { program, arguments, timeout_ms, idempotent, returns_files } => {
                let (arguments, timeout_ms) = (arguments::write(&arguments), timeout_ms.to_string());
                Self { program, arguments, timeout_ms, idempotent, returns_files, ..plain }
            }
            StepView::Log { message } => Self { message, ..plain },
            StepView::Action(action) => Self { settings: action.pairs(), ..plain },
        }
    }

    fn set(&mut self, field: &str, value: String) {
        match field {
            "kind" => self.kind = value,
            // The kind is the first field of each step.
            _ if Action::KINDS.contains(&self.kind.as_str()) => self.settings.push((field.to_owned(), value)),
            "returns_files" => self.returns_files = true,
            "account" => self.account = value,
            "folder" => self.folder = value,
            "replaces" => self.replaces = true,
            "reads_file" => self.reads_file = true,
            "url" => self.url = value,
            "key" => self.key = value,
            "has_key" => self.has_key = true,
            "keep_key" => self.keep_key = true,
            "ca_pem" => self.ca_pem = value,
            "timeout_ms" => self.timeout_ms = value,
            "idempotent" => self.idempotent = true,
            "program" => self.program = value,
            "arguments" => self.arguments = value,
            "message" => self.message = value,
            _ => {}
        }
    }

    pub(super) fn change(&self, position: usize) -> Result<StepChange, ApiError> {
        let timeout_ms = || {
            let field = format!("steps[{position}].timeout_ms");
            parse_milliseconds(&self.timeout_ms)
                .map_err(|error| ApiError::invalid(field, error.message).mend(error.mend))
        };
        let text = |text: &str| text.trim().to_owned();
        Ok(match self.kind.as_str() {
            "checksum" => StepChange::Checksum { reads_file: self.reads_file },
            "publish" => StepChange::Publish {
                account: text(&self.account),
                folder: text(&self.folder),
                replaces: self.replaces,
            },
            "webhook" => {
                let key = Some(self.key.clone()).filter(|key| !key.is_empty());
                StepChange::Webhook {
                    url: text(&self.url),
                    keep_key: key.is_none() && self.keep_key,
                    key,
                    timeout_ms: timeout_ms()?,
                    idempotent: self.idempotent,
                    ca_pem: filled(&self.ca_pem),
                }
            }
            "command" => StepChange::Command {
                program: text(&self.program),
                arguments: arguments::read(&self.arguments).map_err(|wrong| {
                    let field = format!("steps[{position}].arguments[{wrong}]");
                    ApiError::invalid(field, "the closing quotation mark is missing")
                        .mend(r#"write it as in JSON: "two\nlines", "\"quoted\"""#)
                })?,
                timeout_ms: timeout_ms()?,
                idempotent: self.idempotent,
                returns_files: self.returns_files,
            },
            kind if Action::KINDS.contains(&kind) => StepChange::Action(Box::new(
                Action::from_pairs(kind, &self.settings).map_err(|error| at_step(position, error))?,
            )),
            "log" => StepChange::Log { message: text(&self.message) },
            kind => {
                let detail = format!("unknown step kind {kind:?}");
                return Err(ApiError::invalid(format!("steps[{position}].type"), detail));
            }
        })
    }
}

impl Draft {
    pub(super) fn of_view(view: &RouteView) -> Self {
        Self {
            account: view.account.clone(),
            kind: view.kind.clone(),
            lane: view.lane.clone().unwrap_or_default(),
            priority: view.priority.map_or_else(String::new, |priority| priority.to_string()),
            version: view.version,
            steps: view.steps.iter().map(DraftStep::of_view).collect(),
        }
    }

    /// Builds a draft from form fields. For example, `url.2` belongs to the third step.
    pub(super) fn of_fields(fields: &[(String, String)]) -> Self {
        let mut draft = Self::default();
        for (name, value) in fields {
            let value = value.clone();
            match name.split_once('.') {
                Some((field, place)) => {
                    let Some(place) = place.parse().ok().filter(|place: &usize| *place < STEPS_MAX) else { continue };
                    if draft.steps.len() <= place {
                        draft.steps.resize(place + 1, DraftStep::default());
                    }
                    draft.steps[place].set(field, value);
                }
                None => match name.as_str() {
                    "account" => draft.account = value,
                    "kind" => draft.kind = value,
                    "lane" => draft.lane = value,
                    "priority" => draft.priority = value,
                    "version" => draft.version = value.parse().unwrap_or(0),
                    _ => {}
                },
            }
        }
        draft
    }

    /// Applies a form button that changes only the draft: `add webhook`, `up 2`, `down 2`, `drop 2`.
    pub(super) fn rearrange(&mut self, deed: &str) {
        let (deed, on) = deed.split_once(' ').unwrap_or((deed, ""));
        if deed == "add" && kinds().any(|kind| kind == on) && self.steps.len() < STEPS_MAX {
            let place = if matches!(on, "when" | "schedule") { 0 } else { self.steps.len() };
            self.steps.insert(place, DraftStep::new(on));
        }
        let Some(place) = on.parse().ok().filter(|place: &usize| *place < self.steps.len()) else { return };
        match deed {
            "up" if place > 0 => self.steps.swap(place - 1, place),
            "down" if place + 1 < self.steps.len() => self.steps.swap(place, place + 1),
            "drop" => drop(self.steps.remove(place)),
            _ => {}
        }
    }

    pub(super) fn changes(&self) -> Result<Vec<StepChange>, ApiError> {
        self.steps.iter().enumerate().map(|(position, step)| step.change(position)).collect()
    }

    pub(super) fn lane(&self) -> Option<String> {
        filled(&self.lane)
    }

    pub(super) fn priority(&self) -> Result<Option<u8>, ApiError> {
        let number = |text: String| {
            text.parse().map_err(|_| ApiError::invalid("priority", "the priority must be between 0 and 9"))
        };
        filled(&self.priority).map(number).transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fields(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    fn kinds(draft: &Draft) -> Vec<&str> {
        draft.steps.iter().map(|step| step.kind.as_str()).collect()
    }

    #[test]
    fn steps_are_read_by_index_and_can_be_rearranged() {
        let mut draft = Draft::of_fields(&fields(&[
            ("account", "a"),
            ("kind.1", "log"),
            ("message.1", "came in"),
            ("kind.0", "command"),
            ("program.0", " scan.sh "),
            ("arguments.0", "--deep\r\na b"),
            ("timeout_ms.0", "5"),
            ("url.99", "beyond"),
        ]));
        let arguments = vec!["--deep".to_owned(), "a b".to_owned()];
        let command = StepChange::Command {
            program: "scan.sh".to_owned(),
            arguments,
            timeout_ms: 5,
            idempotent: false,
            returns_files: false,
        };
        let log = StepChange::Log { message: "came in".to_owned() };
        assert_eq!(draft.changes(), Ok(vec![command, log]));
        draft.rearrange("add webhook");
        draft.rearrange("up 1");
        assert_eq!(kinds(&draft), ["log", "command", "webhook"]);
        draft.rearrange("down 2");
        draft.rearrange("drop 0");
        draft.rearrange("drop 7");
        draft.rearrange("add nonsense");
        assert_eq!(kinds(&draft), ["command", "webhook"]);
    }

    #[test]
    fn a_key_is_kept_unless_a_new_one_is_entered() {
        let key = |key: &str| {
            let step = DraftStep { key: key.to_owned(), has_key: true, keep_key: true, ..DraftStep::new("webhook") };
            match step.change(0).unwrap() {
                StepChange::Webhook { key, keep_key, .. } => (key, keep_key),
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(key(""), (None, true));
        assert_eq!(key("new"), (Some("new".to_owned()), false));
        let wrong = DraftStep { timeout_ms: "soon".to_owned(), ..DraftStep::new("webhook") }.change(3).unwrap_err();
        assert_eq!(wrong.field.as_deref(), Some("steps[3].timeout_ms"));
    }
}
