//! One step of a draft: its fields as the user typed them, valid or not.

use std::collections::BTreeMap;

use flotilla_api::StepView;
use flotilla_api::sentences::{Weekdays, WeeklyTime, clock_time};
use flotilla_routes::settings_of_kind;
use flotilla_settings::{SettingError, without_defaults};
use serde_json::{Map, Value};

pub(super) const WHEN: &str = "when";
pub(super) const READ: &str = "read";
pub(super) const SCHEDULE: &str = "schedule";
pub(super) const AFTERWARDS: &str = "afterwards";
pub(super) const ON_FAILURE: &str = "on-failure";

/// Texts by the name of their field. None is empty.
pub(super) type Texts = BTreeMap<String, String>;

/// The fields may include a new key, so a step does not implement `Debug`.
#[derive(Clone, Default)]
pub(super) struct DraftStep {
    pub(super) kind: String,
    typed: Texts,
    /// The step's position in the saved version from which the draft was made.
    pub(super) origin: Option<usize>,
    /// The page shows the step's fields.
    pub(super) is_open: bool,
}

/// Browsers send every kind of line ending as CRLF.
fn with_line_feeds(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}

impl DraftStep {
    pub(super) fn new(kind: &str, fields: &[(&str, &str)]) -> Self {
        let mut step = Self { kind: kind.to_owned(), ..Self::default() };
        fields.iter().for_each(|(name, text)| step.set(name, text));
        step
    }

    pub(super) fn of_view(view: &StepView, position: usize) -> Self {
        let mut step = Self { origin: Some(position), ..Self::new(view.as_change().kind(), &[]) };
        view.pairs().iter().for_each(|(name, text)| step.set(name, text));
        if let Some(time) = WeeklyTime::of_cron(step.get("cron")) {
            step.set("cron", "");
            step.set("days", &time.days.list());
            step.set("at", &time.clock());
        }
        if let Some(days) = Weekdays::parse(step.get("days")) {
            step.set("days", &days.list());
        }
        step
    }

    /// Whether the kind has a block of its own, and so cannot be added, moved or removed. A `when` has one only at the start.
    pub(super) fn is_fixed(&self) -> bool {
        [SCHEDULE, AFTERWARDS, ON_FAILURE].contains(&self.kind.as_str())
    }

    pub(super) fn get(&self, name: &str) -> &str {
        self.typed.get(name).map_or("", String::as_str)
    }

    pub(super) fn is_on(&self, name: &str) -> bool {
        matches!(self.get(name), "true" | "on")
    }

    pub(super) fn set(&mut self, name: &str, text: &str) {
        if text.is_empty() {
            self.typed.remove(name);
        } else {
            self.typed.insert(name.to_owned(), with_line_feeds(text));
        }
    }

    /// Reads one field of the form. Checkboxes and lists repeat a name for each of their values.
    pub(super) fn receive(&mut self, name: &str, text: &str) {
        match (name, self.get(name)) {
            ("kind", _) => text.clone_into(&mut self.kind),
            ("origin", _) => self.origin = text.parse().ok(),
            _ if text.is_empty() => {}
            (_, "") => self.set(name, text),
            (_, earlier) => {
                let both = format!("{earlier},{text}");
                self.set(name, &both);
            }
        }
    }

    /// Whether a schedule without a cron line runs at an interval, and not at a clock time.
    pub(super) fn has_interval(&self) -> bool {
        self.get("repeat") == "every" || (self.get("repeat").is_empty() && !self.get("every").is_empty())
    }

    /// The step's settings, without the fields that exist only in the form.
    pub(super) fn settings(&self) -> Texts {
        let mut settings = self.typed.clone();
        settings.remove("has_key");
        if self.kind != SCHEDULE {
            return settings;
        }
        let has_cron = !self.get("cron").trim().is_empty();
        settings.retain(|name, _| match name.as_str() {
            "repeat" | "days" | "at" => false,
            "every" => !has_cron && self.has_interval(),
            "cron" => has_cron,
            _ => true,
        });
        let weekly = WeeklyTime::of_form(self.get("days"), self.get("at"));
        settings
            .extend(weekly.filter(|_| !has_cron && !self.has_interval()).map(|time| ("cron".to_owned(), time.cron())));
        settings
    }

    /// The fields that need a value and have none.
    pub(super) fn missing(&self) -> Vec<SettingError> {
        let is_empty = |name: &str| self.get(name).trim().is_empty();
        let mut missing = Vec::new();
        if self.kind == SCHEDULE && is_empty("cron") {
            let is_weekly = !self.has_interval();
            let checks = [
                (!is_weekly && is_empty("every"), "every", "enter an interval, such as 15 min"),
                (is_weekly && Weekdays::parse(self.get("days")).is_none(), "days", "choose at least one day"),
                (is_weekly && clock_time(self.get("at")).is_none(), "at", "enter a time, such as 06:00"),
            ];
            missing.extend(checks.iter().filter(|check| check.0).map(|(_, name, text)| SettingError::new(name, text)));
        }
        let fields = settings_of_kind(&self.kind).into_iter().flat_map(|settings| settings.fields);
        // A `publish` step can find its account by a variable, and the members of an archive stay in theirs.
        let needs_account = is_empty("variable") && is_empty("as_members");
        let fields = fields.filter(|field| field.name != "account" || needs_account);
        let required = fields.filter(|field| field.help.starts_with("Required") && is_empty(&field.name));
        let required = required.filter(|field| field.name != "site" || is_empty("sites"));
        missing.extend(required.map(|field| SettingError::new(&field.name, "a value is required")));
        missing
    }

    /// Reads the settings, and returns the errors of those that cannot be read.
    ///
    /// A form cannot express every value, such as a name pattern with a comma. A field that the user has not changed therefore takes its
    /// value from `origin`, the saved step.
    pub(super) fn values(&self, origin: Option<&StepView>) -> (Map<String, Value>, Vec<SettingError>) {
        let mut values = Map::new();
        let mut errors = self.missing();
        let Some(known) = settings_of_kind(&self.kind) else { return (values, errors) };
        let shown = origin.map(|view| Self::of_view(view, 0).settings()).unwrap_or_default();
        let saved = origin.map(|view| without_defaults(view.as_change())).unwrap_or_default();
        for (name, text) in self.settings() {
            if let Some(value) = saved.get(&name).filter(|_| shown.get(&name) == Some(&text)) {
                errors.retain(|error| error.field != name);
                values.insert(name, value.clone());
            } else if !text.trim().is_empty() || (self.kind == "webhook" && name == "key") {
                match known.patch(&[(name, text)], &[]) {
                    Ok(read) => values.extend(read),
                    Err(error) => errors.push(error),
                }
            }
        }
        (values, errors)
    }
}

#[cfg(test)]
mod tests {
    use flotilla_api::StepChange;
    use serde_json::json;

    use super::*;

    fn saved_again(step: &Value, edit: impl Fn(&mut DraftStep)) -> Value {
        let view = StepView::from(serde_json::from_value::<StepChange>(step.clone()).unwrap());
        let mut draft = DraftStep::of_view(&view, 0);
        edit(&mut draft);
        let (values, errors) = draft.values(Some(&view));
        assert_eq!(errors, []);
        without_defaults(&StepChange::from_values(&draft.kind, values).unwrap())
    }

    #[test]
    fn untouched_fields_keep_values_that_a_form_cannot_express() {
        for mut step in [
            json!({"type": "when", "names": ["a,b*", " c"], "days": ["FRI-mon"]}),
            json!({"type": "schedule", "cron": "00 06 * * MON-FRI"}),
            json!({"type": "schedule", "cron": "0 6 L * *"}),
            json!({"type": "schedule", "every": "5m"}),
        ] {
            let again = saved_again(&step, |draft| draft.set("time_zone", "Europe/Berlin"));
            step["time_zone"] = "Europe/Berlin".into();
            assert_eq!(again, step);
        }
    }

    #[test]
    fn a_schedule_has_only_one_kind_of_times() {
        let weekly = json!({"type": "schedule", "cron": "0 6 * * mon-fri"});
        let changed = |fields: &[(&str, &str)]| {
            saved_again(&weekly, |draft| fields.iter().for_each(|(name, text)| draft.set(name, text)))
        };
        assert_eq!(changed(&[("repeat", "weekly"), ("every", "5m"), ("at", "07:30")])["cron"], "30 7 * * mon-fri");
        assert_eq!(changed(&[("repeat", "every"), ("every", "5m")]), json!({"type": "schedule", "every": "5m"}));
        let by_cron = changed(&[("repeat", "every"), ("every", "5m"), ("cron", "@monthly")]);
        assert_eq!(by_cron, json!({"type": "schedule", "cron": "@monthly"}));
    }
}
