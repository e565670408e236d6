//! Steps as users type them: `KEY=VALUE` on the command line, or the fields of a form.

use flotilla_settings::{Field, Service, SettingError, Settings, pairs_in_words, pairs_of, without_defaults};
use serde_json::{Map, Value};

use crate::{StepChange, StepView, Syntax};

/// The settings of a kind of step or service. The two never share a name.
pub fn settings_of_kind(kind: &str) -> Option<Settings> {
    StepChange::settings_schema(kind).map(|schema| Settings::described_by(&schema)).or_else(|| Service::settings(kind))
}

fn known(kind: &str) -> Result<Settings, SettingError> {
    settings_of_kind(kind).ok_or_else(|| SettingError::unknown_kind(kind))
}

impl StepChange {
    pub fn from_pairs(kind: &str, pairs: &[(String, String)]) -> Result<Self, SettingError> {
        Self::from_values(kind, known(kind)?.values(pairs)?)
    }

    /// Builds a step from the JSON values of its settings.
    pub fn from_values(kind: &str, values: Map<String, Value>) -> Result<Self, SettingError> {
        known(kind)?.build(values, |mut fields| {
            fields.insert("type".to_owned(), kind.into());
            Self::from_fields(fields)
        })
    }

    /// The settings that differ from their defaults. A command or a line may contain commas, so each has a pair of its own.
    pub(crate) fn pairs(&self) -> Vec<(String, String)> {
        let values = without_defaults(self);
        let mut pairs = Vec::new();
        for (name, text) in pairs_of(&values) {
            match (Syntax::of(self.kind(), &name), values[&name].as_array()) {
                (syntax, Some(lines))
                    if name == "lines"
                        || matches!(syntax, Syntax::CommandBefore | Syntax::CommandAfter | Syntax::LineTemplate) =>
                {
                    pairs.extend(lines.iter().filter_map(Value::as_str).map(|line| (name.clone(), line.to_owned())));
                }
                _ => pairs.push((name, text)),
            }
        }
        pairs
    }

    /// The settings as they are written on the command line.
    pub fn in_words(&self) -> String {
        pairs_in_words(&self.pairs())
    }
}

impl StepView {
    /// The settings that are not unset, off or empty, in the order of the form.
    fn values(&self) -> impl Iterator<Item = (Field, Value)> {
        let values = without_defaults(self.as_change());
        let fields = settings_of_kind(self.as_change().kind()).into_iter().flat_map(|settings| settings.fields);
        fields.filter_map(move |field| values.get(&field.name).cloned().map(|value| (field, value)))
    }

    /// The settings as the fields of a form.
    pub fn pairs(&self) -> Vec<(String, String)> {
        self.values().map(|(field, value)| (field.name.clone(), field.write(&value))).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(line: &str) -> Result<StepChange, SettingError> {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        StepChange::from_pairs(&words[0], &settings_of_kind(&words[0]).unwrap().pairs(&words[1..])?)
    }

    #[test]
    fn settings_round_trip_through_text() {
        let step = read("fetch site=bank names=*.csv names=*.xml stable-for=2m deletes").unwrap();
        let expected =
            json!({"type": "fetch", "site": "bank", "names": ["*.csv", "*.xml"], "stable_for": "2m", "deletes": true});
        assert_eq!(without_defaults(&step), expected);
        assert_eq!(read(&format!("fetch {}", StepView::from(step.clone()).in_words())), Ok(step));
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
            ("webhook url=http://a/ key=hush", "key"),
            ("webhook idempotent", "url"),
        ] {
            assert_eq!(read(line).unwrap_err().field, field, "{line}");
        }
    }

    #[test]
    fn every_setting_has_help() {
        for kind in StepChange::kinds().iter().chain(&flotilla_model::Integration::SERVICES) {
            let settings = settings_of_kind(kind).unwrap();
            assert!(
                !settings.help.is_empty() && settings.fields.iter().all(|field| !field.help.is_empty()),
                "{settings:?}"
            );
        }
    }
}
