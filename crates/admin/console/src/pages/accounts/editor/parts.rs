//! The parts that every block of the page is made of: rows, their lines, and fields.

use askama::Template;

use super::draft::PartnerDraft;

/// A longer list becomes a text field that suggests the names that contain what is typed.
const LISTED_MAX: usize = 200;
pub(super) const SUGGESTED_MAX: usize = 50;

/// One of the five subjects of the page.
#[derive(Default)]
pub(super) struct SetUpBlock {
    pub(super) id: &'static str,
    pub(super) title: &'static str,
    /// The reason why the block is not ready.
    pub(super) lack: Option<String>,
    /// The value and the label of each button in the heading.
    pub(super) buttons: Vec<(&'static str, &'static str)>,
    pub(super) rows: Vec<SetUpRow>,
    /// Fields below the rows.
    pub(super) inputs: Vec<PartnerInput>,
}

#[derive(Default)]
pub(super) struct SetUpRow {
    pub(super) id: String,
    pub(super) title: String,
    pub(super) note: String,
    pub(super) lines: Vec<RowLine>,
    /// The fields behind *Edit*.
    pub(super) inputs: Vec<PartnerInput>,
    /// The fields that are always visible.
    pub(super) switches: Vec<PartnerInput>,
    /// The page behind *Edit*, for a row without fields.
    pub(super) link: Option<String>,
    pub(super) button: Option<(String, &'static str)>,
}

impl SetUpRow {
    pub(super) fn new(id: &str, title: &str, note: &str) -> Self {
        Self { id: id.replace('.', "-"), title: title.to_owned(), note: note.to_owned(), ..Self::default() }
    }

    pub(super) fn is_open(&self) -> bool {
        self.inputs.iter().any(|input| input.is_changed || input.error.is_some())
    }
}

#[derive(Default)]
pub(super) struct RowLine {
    /// The steps of a route.
    pub(super) chips: Vec<String>,
    pub(super) text: String,
    pub(super) is_muted: bool,
    pub(super) warning: Option<String>,
    /// An address and its label.
    pub(super) link: Option<(String, &'static str)>,
}

impl RowLine {
    pub(super) fn plain(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }

    pub(super) fn muted(text: impl Into<String>) -> Self {
        Self { is_muted: true, ..Self::plain(text) }
    }

    pub(super) fn warning(text: impl Into<String>) -> Self {
        Self { warning: Some(text.into()), ..Self::default() }
    }

    pub(super) fn linked(self, address: String, label: &'static str) -> Self {
        Self { link: Some((address, label)), ..self }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Widget {
    Hidden,
    Text,
    Lines,
    Secret,
    Switch,
    Time,
    Zone,
    List,
    /// A text with suggestions.
    Search,
}

#[derive(Template)]
#[template(path = "partner_input.html")]
pub(super) struct PartnerInput {
    pub(super) name: String,
    widget: Widget,
    pub(super) label: String,
    help: &'static str,
    value: String,
    /// Values and their labels.
    options: Vec<(String, String)>,
    pub(super) error: Option<String>,
    is_changed: bool,
}

impl PartnerInput {
    pub(super) fn help(self, help: &'static str) -> Self {
        Self { help, ..self }
    }

    /// A value that the options lack is added to them, because the browser would otherwise send another one.
    pub(super) fn options(mut self, options: impl IntoIterator<Item = (String, String)>) -> Self {
        self.options.extend(options);
        if self.widget == Widget::List && self.options.iter().all(|(value, _)| *value != self.value) {
            self.options.push((self.value.clone(), self.value.clone()));
        }
        self
    }

    /// The field's name within its row, by which the style sheet hides those that the row does not need.
    fn part(&self) -> &str {
        self.name.rsplit('.').next().unwrap_or_default()
    }

    fn validity(&self) -> &'static str {
        if self.error.is_some() { " aria-invalid=\"true\"" } else { "" }
    }

    fn is_chosen(&self, value: &str) -> bool {
        self.value == value
    }
}

impl PartnerDraft {
    pub(super) fn input(&self, widget: Widget, name: &str, label: &str) -> PartnerInput {
        let error = self.errors.iter().find(|error| error.field.as_deref() == Some(name));
        // A browser empties a time field with another spelling, such as 6:00, and that would remove the deadline.
        let is_clock_time = matches!(self.typed.get(name).as_bytes(), [] | [_, _, b':', _, _]);
        let widget = if widget == Widget::Time && !is_clock_time { Widget::Text } else { widget };
        PartnerInput {
            name: name.to_owned(),
            widget,
            label: label.to_owned(),
            help: "",
            value: self.typed.get(name).to_owned(),
            options: Vec::new(),
            error: error.map(super::view::error_text),
            is_changed: self.typed.get(name) != self.initial.get(name),
        }
    }

    pub(super) fn choice(&self, name: &str, label: &str, options: &[(&str, &str)]) -> PartnerInput {
        let owned = options.iter().map(|(value, label)| ((*value).to_owned(), (*label).to_owned()));
        self.input(Widget::List, name, label).options(owned)
    }

    /// A field for one of the names. `first` are the options before them.
    pub(super) fn name_list(&self, name: &str, label: &str, first: &[(&str, &str)], names: &[&str]) -> PartnerInput {
        if names.len() <= LISTED_MAX {
            let all: Vec<_> = first.iter().copied().chain(names.iter().map(|name| (*name, *name))).collect();
            return self.choice(name, label, &all);
        }
        let text = self.typed.get(name).to_lowercase();
        let found = names.iter().filter(|name| name.to_lowercase().contains(&text)).map(|name| (*name, ""));
        let all = first.iter().copied().filter(|(value, _)| !value.is_empty()).chain(found).take(SUGGESTED_MAX);
        let input = self.input(Widget::Search, name, label).help("Type a part of the name, and choose from the list.");
        input.options(all.map(|(value, label)| (value.to_owned(), label.to_owned())))
    }

    /// The names of all integrations of a kind. Keys are only those without a private part.
    pub(super) fn integrations(&self, kind: &str) -> Vec<&str> {
        let rows = self.state.integrations.iter().filter(|(_, row)| row.kind == kind);
        let rows = rows.filter(|(_, row)| kind != flotilla_model::Integration::PGP_KEY || row.secret.is_none());
        rows.map(|(name, _)| name.as_str()).collect()
    }
}
