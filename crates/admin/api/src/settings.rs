//! Settings of steps and services as users enter them: `KEY=VALUE` on the command line, or the fields of a form.
//!
//! Both are derived from the REST schemas, so a new setting appears everywhere automatically.

use flotilla_config::{DirectorySettings, Mismatch, PartnerMapping, RoleMapping, SignOnSettings};
use serde::Serialize;
use serde_json::{Map, Value, json};
use utoipa::PartialSchema;
use utoipa::openapi::{RefOr, Schema};

use crate::{Action, Service};

/// The settings of one kind of step or service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    pub help: String,
    /// Required fields come first.
    pub fields: Vec<Field>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field {
    pub name: String,
    pub help: String,
    pub kind: FieldKind,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FieldKind {
    Text,
    Number,
    Switch,
    /// Separated by commas or line breaks.
    List,
    Choice(Vec<String>),
}

/// An invalid setting.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {message}")]
pub struct SettingError {
    pub field: String,
    pub message: String,
}

impl SettingError {
    pub fn new(field: &str, message: impl ToString) -> Self {
        Self { field: field.to_owned(), message: message.to_string() }
    }
}

/// Looks up a keyword in a schema, or in one of its alternatives.
fn keyword<'a>(schema: &'a Value, name: &str) -> Option<&'a Value> {
    let alternatives = ["oneOf", "anyOf", "allOf"].into_iter().filter_map(|key| schema[key].as_array()).flatten();
    schema.get(name).or_else(|| alternatives.filter_map(|one| keyword(one, name)).next_back())
}

fn help_of(schema: &Value) -> String {
    keyword(schema, "description").map(text_of).unwrap_or_default().replace('\n', " ")
}

fn text_of(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(values) => values.iter().map(text_of).collect::<Vec<_>>().join(","),
        other => other.to_string(),
    }
}

impl Field {
    fn of(name: &str, schema: &Value) -> Self {
        let kind = match (keyword(schema, "enum").and_then(Value::as_array), text_of(&schema["type"])) {
            (Some(choices), _) => FieldKind::Choice(choices.iter().map(text_of).collect()),
            (_, kind) if kind.contains("boolean") => FieldKind::Switch,
            (_, kind) if kind.contains("integer") => FieldKind::Number,
            (_, kind) if kind.contains("array") => FieldKind::List,
            _ => FieldKind::Text,
        };
        Self { name: name.to_owned(), help: help_of(schema), kind }
    }

    fn read(&self, text: &str) -> Result<Value, SettingError> {
        let wrong = |wanted: &str| SettingError::new(&self.name, format!("{text:?} is not {wanted}"));
        match self.kind {
            FieldKind::Text | FieldKind::Choice(_) => Ok(text.into()),
            FieldKind::Number => text.parse::<u32>().map(Value::from).map_err(|_| wrong("a whole number")),
            FieldKind::List => Ok(text.split([',', '\n']).map(str::trim).filter(|one| !one.is_empty()).collect()),
            FieldKind::Switch => match text.to_ascii_lowercase().as_str() {
                "true" | "yes" | "on" => Ok(true.into()),
                "false" | "no" | "off" => Ok(false.into()),
                _ => Err(wrong("true or false")),
            },
        }
    }
}

impl Settings {
    /// The settings of a kind of [`Action`] or [`Service`]. The two never share a kind name.
    pub fn of(kind: &str) -> Option<Self> {
        Action::schema(kind).or_else(|| Service::settings_schema(kind)).map(|schema| Self::described_by(&schema))
    }

    /// The settings of a service, a directory or a provider.
    pub fn of_integration(kind: &str) -> Option<Self> {
        let schema = match kind {
            "directory" => DirectorySettings::schema(),
            "sign-on" => SignOnSettings::schema(),
            service => Service::settings_schema(service)?,
        };
        Some(Self::described_by(&schema))
    }

    fn described_by(schema: &RefOr<Schema>) -> Self {
        let schema = json!(schema);
        let properties = schema["properties"].as_object().into_iter().flatten();
        let mut fields: Vec<_> = properties.map(|(name, schema)| Field::of(name, schema)).collect();
        fields.sort_by_key(|field| (!field.help.starts_with("Required"), field.kind == FieldKind::Switch));
        Self { help: help_of(&schema), fields }
    }

    /// Returns the merge patch that sets the pairs and resets the settings in `unset` to their defaults.
    pub fn patch(&self, pairs: &[(String, String)], unset: &[String]) -> Result<Map<String, Value>, SettingError> {
        let mut values = Map::new();
        for name in unset {
            values.insert(self.field(name)?.name.clone(), Value::Null);
        }
        for (name, text) in pairs {
            let field = self.field(name)?;
            let wrong = |error: Mismatch| SettingError::new(name, error);
            // A mapping contains commas, so each one must be given as a separate pair.
            let value = match field.name.as_str() {
                "partners" => json!([text.parse::<PartnerMapping>().map_err(wrong)?]),
                "roles" => json!([text.parse::<RoleMapping>().map_err(wrong)?]),
                _ => field.read(text.trim())?,
            };
            match (values.get_mut(&field.name), value) {
                (Some(Value::Array(list)), Value::Array(more)) => list.extend(more),
                (Some(_), _) => return Err(SettingError::new(name, "the setting is specified twice")),
                (None, value) => drop(values.insert(field.name.clone(), value)),
            }
        }
        Ok(values)
    }

    /// Converts words such as `site=bank`, or the bare name of a switch, into pairs.
    pub fn pairs(&self, words: &[String]) -> Result<Vec<(String, String)>, SettingError> {
        let pair = |word: &String| match word.split_once('=') {
            // An unset shell variable must not turn `folder=$DIR` into the top folder.
            Some((name, text)) if text.trim().is_empty() => Err(SettingError::new(name, "the value is empty")),
            Some((name, text)) => Ok((name.to_owned(), text.to_owned())),
            None if self.field(word)?.kind == FieldKind::Switch => Ok((word.clone(), "true".to_owned())),
            None => Err(SettingError::new(word, format!("the value is missing: write {word}=VALUE"))),
        };
        words.iter().map(pair).collect()
    }

    fn field(&self, name: &str) -> Result<&Field, SettingError> {
        self.fields.iter().find(|field| field.name == name.replace('-', "_")).ok_or_else(|| {
            let names: Vec<_> = self.fields.iter().map(|field| field.name.as_str()).collect();
            let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            SettingError::new(name, format!("there is no such setting; the settings are: {known}"))
        })
    }

    /// `build` is called after each pair, so that an error is attributed to the setting that caused it. Empty values are skipped.
    fn read<T>(
        kind: &str,
        pairs: &[(String, String)],
        build: impl Fn(Map<String, Value>) -> serde_json::Result<T>,
    ) -> Result<T, SettingError> {
        let settings = Self::of(kind).ok_or_else(|| SettingError::new("type", format!("{kind:?} does not exist")))?;
        let mut values = Map::new();
        let mut built = build(Map::new()).map_err(|error| SettingError::new("type", error))?;
        for (name, text) in pairs.iter().filter(|(_, text)| !text.trim().is_empty()) {
            let field = settings.field(name)?;
            match (values.get_mut(&field.name), field.read(text.trim())?) {
                (Some(Value::Array(list)), Value::Array(more)) => list.extend(more),
                (Some(_), _) => return Err(SettingError::new(name, "the setting is specified twice")),
                (None, value) => drop(values.insert(field.name.clone(), value)),
            }
            built = build(values.clone()).map_err(|error| SettingError::new(&field.name, error))?;
        }
        Ok(built)
    }
}

/// JSON without the fields that are unset, off or empty.
pub fn without_defaults(value: &impl Serialize) -> Value {
    fn prune(value: &mut Value) {
        match value {
            Value::Array(values) => values.iter_mut().for_each(prune),
            Value::Object(fields) => {
                fields.retain(|_, value| ![Value::Null, json!(false), json!(""), json!([])].contains(value));
                fields.values_mut().for_each(prune);
            }
            _ => {}
        }
    }
    let mut value = json!(value);
    prune(&mut value);
    value
}

fn pairs_of(value: &Value) -> Vec<(String, String)> {
    let fields = value.as_object().into_iter().flatten().filter(|(name, _)| *name != "type");
    fields.map(|(name, value)| (name.clone(), text_of(value))).collect()
}

impl Action {
    pub fn from_pairs(kind: &str, pairs: &[(String, String)]) -> Result<Self, SettingError> {
        Settings::read(kind, pairs, |mut values| {
            values.insert("type".to_owned(), kind.into());
            serde_json::from_value(values.into())
        })
    }

    /// The settings that differ from their defaults.
    pub fn pairs(&self) -> Vec<(String, String)> {
        pairs_of(&without_defaults(self))
    }

    /// The settings as they are written on the command line.
    pub fn in_words(&self) -> String {
        let word = |(name, text): (String, String)| {
            if text.contains([' ', '\n', '"', '\'']) { format!("{name}={text:?}") } else { format!("{name}={text}") }
        };
        self.pairs().into_iter().map(word).collect::<Vec<_>>().join(" ")
    }
}

impl Service {
    pub fn from_pairs(kind: &str, pairs: &[(String, String)]) -> Result<Self, SettingError> {
        Settings::read(kind, pairs, |values| serde_json::from_value(json!({ kind: values })))
    }

    /// The settings that differ from their defaults.
    pub fn pairs(&self) -> Vec<(String, String)> {
        pairs_of(&without_defaults(self)[self.kind()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Action, SettingError> {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        Action::from_pairs(&words[0], &Settings::of(&words[0]).unwrap().pairs(&words[1..])?)
    }

    #[test]
    fn settings_round_trip_through_text() {
        let action = read("fetch site=bank names=*.csv names=*.xml stable-for=2m deletes").unwrap();
        let expected =
            json!({"type": "fetch", "site": "bank", "names": ["*.csv", "*.xml"], "stable_for": "2m", "deletes": true});
        assert_eq!(without_defaults(&action), expected);
        assert_eq!(read(&format!("fetch {}", action.in_words())), Ok(action));
    }

    #[test]
    fn an_error_names_its_setting() {
        for (line, field) in [
            ("select older_than=soon", "older_than"),
            ("select folder", "folder"),
            ("select folder=", "folder"),
            ("select folder=a folder=b", "folder"),
            ("select olderthan=1d", "olderthan"),
            ("select recursive=maybe", "recursive"),
            ("compress format=rar", "format"),
            ("decompress max_files=-1", "max_files"),
        ] {
            assert_eq!(read(line).unwrap_err().field, field, "{line}");
        }
    }

    #[test]
    fn every_setting_has_help() {
        for kind in Action::KINDS.iter().chain(&flotilla_model::Integration::SERVICES) {
            let settings = Settings::of(kind).unwrap();
            assert!(
                !settings.help.is_empty() && settings.fields.iter().all(|field| !field.help.is_empty()),
                "{settings:?}"
            );
        }
    }
}
