//! The fields of a form for the settings of an action or a service.

use askama::Template;
use flotilla_client::settings::{Field, FieldKind, Settings};

#[derive(Template)]
#[template(path = "settings_form.html")]
pub(super) struct SettingsForm<'a> {
    settings: Option<Settings>,
    values: &'a [(String, String)],
    /// Behind the name of each field.
    suffix: String,
}

impl<'a> SettingsForm<'a> {
    pub(super) fn new(kind: &str, values: &'a [(String, String)], suffix: String) -> Self {
        Self { settings: Settings::of(kind), values, suffix }
    }

    pub(super) fn help(&self) -> &str {
        self.settings.as_ref().map_or("", |settings| &settings.help)
    }

    fn value(&self, field: &Field) -> &str {
        self.values.iter().find(|(name, _)| *name == field.name).map_or("", |(_, value)| value)
    }

    fn label(&self, field: &Field) -> String {
        field.name[..1].to_uppercase() + &field.name[1..].replace('_', " ")
    }

    fn has_lines(&self, field: &Field) -> bool {
        ["body", "public_key", "holidays", "host_keys"].contains(&field.name.as_str())
    }
}
