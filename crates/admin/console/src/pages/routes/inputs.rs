//! The form fields of one step. They follow from the step's settings, so a new setting appears behind *More options* automatically.

use askama::Template;
use flotilla_api::sentences::DAYS;
use flotilla_routes::settings_of_kind;
use flotilla_settings::FieldKind;

use super::choices::{Choices, NameList, OPTIONS_MAX, ZONES};
use super::draft::LISTED_MAX;
use super::labels::{PARTNERS_CONTACT, choices_in_words, label, value_in_words};
use super::step::{DraftStep, SCHEDULE, WHEN};
use crate::resources::route_drafts::example_name;

const EXAMPLE_FILE: &str = "orders.csv";

/// The text of a button, and the placeholder that it inserts.
type Placeholder = (&'static str, &'static str);

const IN_NAMES: &[Placeholder] = &[
    ("File name", "{name}"),
    ("Name without extension", "{stem}"),
    ("Extension", "{ext}"),
    ("Partner", "{account}"),
    ("Date", "{date}"),
    ("Time", "{time}"),
    ("Counter", "{counter:4}"),
];
const IN_FOLDERS: &[Placeholder] = &[("Partner", "{account}"), ("Date", "{date}"), ("Folder", "{folder}")];
const IN_MAILS: &[Placeholder] = &[
    ("Partner", "{account}"),
    ("File name", "{name}"),
    ("All files", "{files}"),
    ("Number of files", "{count}"),
    ("Reason of the failure", "{reason}"),
];

pub(super) struct Choice {
    pub(super) value: String,
    pub(super) label: String,
    pub(super) is_chosen: bool,
}

impl Choice {
    pub(super) fn new(value: &str, label: &str, is_chosen: bool) -> Self {
        Self { value: value.to_owned(), label: label.to_owned(), is_chosen }
    }
}

#[derive(Default)]
enum Control {
    #[default]
    Text,
    Lines,
    Secret,
    Time,
    Switch,
    Checkboxes,
    /// A setting with several values has one list for each of them.
    Lists,
}

#[derive(Default, Template)]
#[template(path = "route_input.html")]
pub(super) struct StepInput {
    pub(super) setting: String,
    place: usize,
    label: String,
    help: String,
    value: String,
    control: Control,
    lists: Vec<Vec<Choice>>,
    suggestions: Vec<String>,
    placeholders: &'static [Placeholder],
    /// The name that [`EXAMPLE_FILE`] would get.
    example: Option<String>,
    add: Option<(&'static str, &'static str)>,
    /// The hidden field which remembers that a secret is stored.
    stored_secret: Option<String>,
    pub(super) error: Option<String>,
    pub(super) has_focus: bool,
}

/// A list that starts with `empty`. It includes the chosen value even if that is not among the options, so that saving keeps it.
fn list<'a>(empty: &str, options: impl Iterator<Item = &'a str>, chosen: &str) -> Vec<Choice> {
    let choice = |value: &str| Choice::new(value, &value_in_words("", value), value == chosen);
    let mut list: Vec<_> = [Choice::new("", empty, chosen.is_empty())].into_iter().chain(options.map(choice)).collect();
    if !list.iter().any(|choice| choice.is_chosen) {
        list.insert(1, choice(chosen));
    }
    list
}

impl StepInput {
    /// `account` is used in examples.
    pub(super) fn all(step: &DraftStep, place: usize, choices: &Choices, account: &str) -> Vec<Self> {
        let fields = settings_of_kind(&step.kind).into_iter().flat_map(|settings| settings.fields);
        let of_form = ["repeat", "days", "at"].into_iter().filter(|_| step.kind == SCHEDULE);
        let of_form = of_form.map(|name| (name.to_owned(), String::new(), FieldKind::Text));
        let mut inputs = Vec::new();
        for (setting, help, kind) in fields.map(|field| (field.name, field.help, field.kind)).chain(of_form) {
            // The first `when` selects files, and a later one tests values.
            if step.kind == WHEN && (setting == "values") != (place > 0) {
                continue;
            }
            let value = step.get(&setting).to_owned();
            let mut input = Self { label: label(&step.kind, &setting), setting, place, help, value, ..Self::default() };
            if let FieldKind::KeepSecret(hidden) = &kind {
                if !step.is_on(&input.setting) && !step.is_on(hidden) {
                    continue;
                }
                input.stored_secret = Some(hidden.clone());
            }
            // A list cannot offer placeholders. Choosing a group turns it into a text field.
            let is_template =
                input.setting == "account" && (!step.get("group").is_empty() || input.value.contains('{'));
            match choices.list_for(&step.kind, &input.setting).filter(|_| !is_template) {
                Some(names) => input.offer(&names, kind == FieldKind::List),
                None => input.choose_control(step, &kind),
            }
            input.add_aids(&step.kind, account);
            inputs.push(input);
        }
        inputs
    }

    fn offer(&mut self, names: &NameList<'_>, is_multiple: bool) {
        self.add = names.add;
        let options = || names.partners.into_iter().chain(names.names.iter().map(String::as_str));
        if names.names.len() > OPTIONS_MAX {
            self.suggestions = options().take(LISTED_MAX).map(str::to_owned).collect();
            self.help += " The list suggests only the first names; type any other.";
            return;
        }
        let empty = match (self.help.starts_with("Required"), self.setting.as_str()) {
            (true, _) => "Choose…",
            (false, "account") => "The file’s own account",
            (false, "signed_by") => "No signature is required",
            (false, "extras_for" | "main") => "All sites",
            (false, _) => "None",
        };
        let chosen: Vec<_> =
            if is_multiple { self.value.split(',').map(str::trim).collect() } else { vec![self.value.as_str()] };
        self.lists = chosen.iter().map(|chosen| list(empty, options(), chosen)).collect();
        if is_multiple && !self.value.is_empty() && options().count() > chosen.len() {
            self.lists.push(list(
                if matches!(self.setting.as_str(), "sites" | "accounts" | "extras_for") {
                    "No more"
                } else {
                    "No further key"
                },
                options(),
                "",
            ));
        }
        self.control = Control::Lists;
        self.help.clear();
    }

    fn choose_control(&mut self, step: &DraftStep, kind: &FieldKind) {
        let value = self.value.as_str();
        let (control, options): (_, Vec<Choice>) = match (self.setting.as_str(), kind) {
            ("days", _) => {
                let day = |(name, words): (&str, &str)| {
                    Choice::new(name, &words[..3], value.split(',').any(|day| day == name))
                };
                (Control::Checkboxes, DAYS.into_iter().map(day).collect())
            }
            ("repeat", _) => {
                let weekly = Choice::new("weekly", "On certain days", !step.has_interval());
                (Control::Lists, vec![weekly, Choice::new("every", "At an interval", step.has_interval())])
            }
            ("values", _) if step.kind != WHEN => (Control::Lines, Vec::new()),
            ("at", _) => (Control::Time, Vec::new()),
            ("time_zone", _) => (Control::Lists, list("UTC", ZONES.iter().copied(), value)),
            (name, FieldKind::Choice(all)) => (Control::Lists, worded(name, all, value)),
            (_, FieldKind::Switch | FieldKind::KeepSecret(_)) => (Control::Switch, Vec::new()),
            (_, FieldKind::Secret) => (Control::Secret, Vec::new()),
            ("body" | "partner_body", _) | (_, FieldKind::Pem | FieldKind::Arguments) => (Control::Lines, Vec::new()),
            _ if value.contains('\n') => (Control::Lines, Vec::new()),
            _ => (Control::Text, Vec::new()),
        };
        match (self.setting.as_str(), kind) {
            ("days", _) if step.kind == WHEN => {
                "With no day chosen, files of every day match.".clone_into(&mut self.help)
            }
            ("cron", _) => self.help += " If this field is filled, it replaces the days, the time and the interval.",
            ("every", _) => "Such as 15 min or 2 h.".clone_into(&mut self.help),
            _ if !options.is_empty() => self.help.clear(),
            (_, FieldKind::List) => self.help += " Separate several with commas.",
            (name, FieldKind::Arguments) if name != "arguments" => self.help += " Write one on each line.",
            (_, FieldKind::Arguments) => self.help += " Write one on each line; `\"\"` is an empty argument.",
            (_, FieldKind::Milliseconds) => self.help += " In ms, or with a unit: 10 s.",
            _ => {}
        }
        (self.control, self.lists) = (control, vec![options]);
    }

    /// Adds suggestions, the buttons for placeholders, and the example.
    fn add_aids(&mut self, kind: &str, account: &str) {
        self.placeholders = match (kind, self.setting.as_str()) {
            ("publish", "name") => &IN_NAMES[..6],
            (WHEN | "publish", _) => &[],
            ("notify", "to") => {
                &[("The partner’s contact", PARTNERS_CONTACT), ("The operators", flotilla_routes::THE_OPERATORS)]
            }
            ("share", "to") => &[("The partner’s contact", PARTNERS_CONTACT)],
            ("select" | "fetch", "folder" | "into" | "move_to") => &IN_FOLDERS[..2],
            (_, "folder") => IN_FOLDERS,
            (_, "name") => IN_NAMES,
            (_, "subject" | "body" | "partner_subject" | "partner_body") => IN_MAILS,
            _ => &[],
        };
        let suggestions: &[&str] = match (kind, self.setting.as_str()) {
            ("guard", "same") => &["contents", "name", "contents,name"],
            ("guard", "within") => &["1 day", "30 days", "90 days", "400 days"],
            (_, "older_than" | "for") => &["7 days", "30 days", "90 days", "12 months"],
            ("read", "charset") | ("convert", "from" | "to") | ("send", "trigger_charset") => {
                &["UTF-8", "UTF-16", "Windows-1252", "ISO-8859-1", "IBM037", "IBM273", "IBM500", "IBM1047"]
            }
            _ => &[],
        };
        self.suggestions.extend(suggestions.iter().map(|text| (*text).to_owned()));
        if self.setting == "name" && !self.value.is_empty() {
            self.example = example_name(&self.value, account, EXAMPLE_FILE);
        }
    }

    fn example_file(&self) -> &'static str {
        EXAMPLE_FILE
    }

    fn is_switch(&self) -> bool {
        matches!(self.control, Control::Switch)
    }

    fn name(&self) -> String {
        format!("{}.{}", self.setting, self.place)
    }

    /// The attributes that tie a control to its help and its error. They contain no user input.
    fn attributes(&self, is_first: bool) -> String {
        let name = self.name();
        let invalid = if self.error.is_some() { " aria-invalid=\"true\"" } else { "" };
        let id = if is_first { format!(" id=\"field-{name}\"") } else { String::new() };
        let focus = if is_first && self.has_focus { " autofocus" } else { "" };
        format!("{id} aria-describedby=\"about-{name}\"{invalid}{focus}")
    }

    /// HTML drops a line break at the start of a `textarea`.
    fn lines(&self) -> String {
        if self.value.starts_with('\n') { format!("\n{}", self.value) } else { self.value.clone() }
    }
}

/// The default has the empty value, unless the step names it explicitly.
fn worded(setting: &str, all: &[String], chosen: &str) -> Vec<Choice> {
    let words = choices_in_words(setting);
    if !all.iter().all(|value| words.iter().any(|(known, _)| known == value)) {
        return list("Default", all.iter().map(String::as_str), chosen);
    }
    let choice = |(index, (value, label)): (usize, &(&str, &str))| {
        let value = if index == 0 && *value != chosen { "" } else { *value };
        Choice::new(value, label, value == chosen)
    };
    words.iter().enumerate().map(choice).collect()
}
