//! The form fields for the settings of an account or a group, derived from their table.

use std::collections::HashMap;

use askama::Template;
use flotilla_api::account_settings::{AccountSetting, FormField, HasSettings, PROTOCOLS, ValueKind};
use flotilla_model::Integration;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use serde::Deserialize;
use serde_json::{Value, json};

use super::quota;
use crate::Visitor;
use crate::error::ApiError;
use crate::form::{Checks, filled, invalid};
use crate::pages::routes::Choices;

/// The values and labels of the drop-down list for one-time codes.
const CODE_CHOICES: [(&str, &str); 4] = [
    ("", "for SFTP, if the account has a second factor"),
    ("https", "for HTTPS"),
    ("sftp", "for SFTP, whatever a group sets"),
    ("https sftp", "for HTTPS and SFTP"),
];

#[derive(Template)]
#[template(path = "account_settings.html")]
pub(in crate::pages) struct SettingInputs {
    inputs: Vec<SettingInput>,
}

struct SettingInput {
    name: &'static str,
    kind: ValueKind,
    form: &'static FormField,
    text: String,
    /// The names to choose from, if the setting names something.
    options: Option<Vec<String>>,
    offers_as2: bool,
}

impl SettingInputs {
    pub(in crate::pages) fn of(view: &impl HasSettings) -> Self {
        let input = |(setting, value): (&'static AccountSetting, Value)| SettingInput {
            name: setting.name,
            options: None,
            offers_as2: true,
            kind: setting.kind,
            form: &setting.form,
            text: shown(setting.kind, &value),
        };
        Self { inputs: view.values().into_iter().map(input).collect() }
    }

    pub(super) fn only(mut self, is_kept: &dyn Fn(&str) -> bool) -> Self {
        self.inputs.retain(|input| is_kept(input.name));
        self
    }

    /// For a further login: AS2 messages arrive for the account itself.
    pub(in crate::pages) fn without_as2(mut self) -> Self {
        for input in &mut self.inputs {
            input.offers_as2 = false;
        }
        self
    }

    pub(super) fn names(&self) -> Vec<&'static str> {
        self.inputs.iter().map(|input| input.name).collect()
    }

    /// Offers the scanners as a list.
    pub(in crate::pages) fn with_scanners(mut self, visitor: &Visitor) -> Self {
        for input in self.inputs.iter_mut().filter(|input| input.name == "hold_until_scanned") {
            let mut names = Choices::of(visitor).names(Integration::SCANNER).to_vec();
            names.extend(filled(&input.text).filter(|chosen| !names.contains(chosen)));
            input.options = Some(names);
        }
        self
    }
}

impl SettingInput {
    /// The name, label and state of each protocol's checkbox.
    fn checkboxes(&self) -> Vec<(String, &'static str, bool)> {
        let is_checked = |name: &str| self.text.split(' ').any(|word| word == name);
        let checkbox = |name: &str, label| (checkbox_name(self.form, name), label, is_checked(name));
        let all = PROTOCOLS.iter().map(|(protocol, label)| (protocol.name(), *label));
        let offered = all.filter(|(name, _)| self.offers_as2 || *name != "as2" || is_checked(name));
        offered.map(|(name, label)| checkbox(name, label)).collect()
    }

    /// The value, label and state of each option of the drop-down list.
    fn choices(&self) -> Vec<(&'static str, &'static str, bool)> {
        let choices = match self.kind {
            ValueKind::Choice(choices) => [&[("", "the default, or what a group sets")][..], choices].concat(),
            _ => CODE_CHOICES.to_vec(),
        };
        choices.into_iter().map(|(value, label)| (value, label, value == self.text)).collect()
    }
}

fn checkbox_name(form: &FormField, protocol: &str) -> String {
    format!("{}_{protocol}", form.name)
}

/// The text of a field that shows the value.
fn shown(kind: ValueKind, value: &Value) -> String {
    match kind {
        ValueKind::Switch { .. } if *value == true => "on".to_owned(),
        ValueKind::Rate => value.as_u64().map_or_else(String::new, quota::megabytes),
        ValueKind::Expiry => value.as_str().and_then(last_day).unwrap_or_default(),
        _ => kind.lines(value).join("\n"),
    }
}

/// The submitted fields by name.
#[derive(Deserialize)]
#[serde(transparent)]
pub(in crate::pages) struct SentSettings(HashMap<String, String>);

impl SentSettings {
    /// The change that the form requests. Invalid fields are left out, and reported to `checks`.
    pub(in crate::pages) fn read<T: HasSettings>(&self, checks: &mut Checks) -> Result<T, ApiError> {
        self.read_some(checks, &|_| true)
    }

    /// Like [`Self::read`], for a form that has only the settings with these names.
    pub(super) fn read_some<T: HasSettings>(
        &self,
        checks: &mut Checks,
        is_sent: &dyn Fn(&str) -> bool,
    ) -> Result<T, ApiError> {
        let mut values = Vec::new();
        for setting in T::settings().filter(|setting| is_sent(setting.name)) {
            let text = self.text(setting)?;
            if setting.form.before.is_none_or(|before| self.get(before) != text) {
                values.extend(checks.take(parse(setting, text.trim())).map(|value| (setting, value)));
            }
        }
        T::from_values(values).map_err(|error| invalid(&error))
    }

    fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// The counterpart of [`shown`].
    fn text(&self, AccountSetting { kind, form, .. }: &AccountSetting) -> Result<String, ApiError> {
        if *kind == ValueKind::Protocols {
            let names = PROTOCOLS.iter().map(|(protocol, _)| protocol.name());
            let checked: Vec<_> = names.filter(|name| !self.get(&checkbox_name(form, name)).is_empty()).collect();
            return Ok(checked.join(" "));
        }
        // A browser omits an unchecked box, and the page of an earlier release lacks the newer fields. Any other missing field must not
        // count as blank, because that would remove the setting.
        let may_be_missing =
            form.before.is_some_and(|before| !self.0.contains_key(before)) || matches!(kind, ValueKind::Switch { .. });
        if !may_be_missing && !self.0.contains_key(form.name) {
            return Err(invalid(&format_args!("missing field `{}`", form.name)));
        }
        Ok(self.get(form.name).to_owned())
    }
}

/// Parses a field. Unlike the command line, a form has no keywords: a blank field removes the setting.
fn parse(setting: &AccountSetting, text: &str) -> Result<Value, ApiError> {
    let field = setting.form.name;
    Ok(match setting.kind {
        ValueKind::Switch { .. } => json!(!text.is_empty()),
        ValueKind::Count => {
            let count = quota::read_count(field, text)?.map(u32::try_from).transpose();
            json!(count.map_err(|_| ApiError::invalid(field, "this number is too large"))?)
        }
        ValueKind::Rate => json!(quota::read_megabytes(field, text)?),
        ValueKind::Name | ValueKind::Choice(_) => json!(filled(text)),
        ValueKind::Expiry => json!(filled(text).map(|day| end_of(field, &day)).transpose()?),
        ValueKind::Days if text.is_empty() => Value::Null,
        kind if kind.is_list() && text.is_empty() => json!([]),
        kind => kind.parse(text).map_err(|error| ApiError::invalid(field, error.to_string()))?,
    })
}

/// The end of a day in UTC.
fn end_of(field: &str, day: &str) -> Result<Timestamp, ApiError> {
    let end = |day: Date| day.checked_add(1.day())?.to_zoned_datetime(TimeZone::UTC).map(|end| end.timestamp());
    let wrong = |_| ApiError::invalid(field, "this is not a valid date").remedy("use the format 2027-12-31");
    day.parse::<Date>().and_then(end).map_err(wrong)
}

/// Drops a change of the expiry within its last day. A form has only the day, so saving it would extend the expiry to midnight.
pub(in crate::pages) fn keep_time_of_expiry(change: &mut Option<Option<Timestamp>>, stored: Option<Timestamp>) {
    if let Some((sent, stored)) = change.flatten().zip(stored)
        && last_day(&sent.to_string()) == last_day(&stored.to_string())
    {
        *change = None;
    }
}

/// The last day before an expiry time, in UTC.
fn last_day(end: &str) -> Option<String> {
    let last = end.parse::<Timestamp>().and_then(|end| end.checked_sub(1.millisecond())).ok()?;
    Some(last.to_zoned_datetime(TimeZone::UTC).date().to_string())
}

#[cfg(test)]
mod tests {
    use flotilla_api::{AccountChange, GroupChange};

    use super::*;

    fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
        text.split_once(start)?.1.split(end).next()
    }

    /// The fields that a browser submits if the user edits nothing.
    fn submitted(view: &impl HasSettings) -> SentSettings {
        let html = SettingInputs::of(view).render().unwrap();
        let field = |rest: &str| {
            let (name, rest) = rest.split_once('"')?;
            let tag = rest.split('>').next()?;
            let value = match between(tag, "value=\"", "\"") {
                Some("on") if !tag.contains("checked") && !name.ends_with("_before") => return None,
                Some(value) => value,
                None if tag.contains("rows=") => between(rest, ">", "</textarea>")?,
                None => between(rest, "<option selected value=\"", "\"")?,
            };
            Some((name.to_owned(), value.to_owned()))
        };
        SentSettings(html.split(" name=\"").skip(1).filter_map(field).collect())
    }

    fn read<T: HasSettings>(sent: &SentSettings) -> Value {
        let mut checks = Checks::default();
        let change: T = sent.read(&mut checks).unwrap();
        assert!(checks.end().is_ok());
        json!(change)
    }

    fn check_fields<T: HasSettings>() {
        for setting in T::settings() {
            let value = setting.kind.parse(setting.example).unwrap();
            let mut sent = submitted(&T::from_values([(setting, value.clone())]).unwrap());
            if let Some(before) = setting.form.before {
                assert_eq!(read::<T>(&sent).get(setting.name), None, "an unedited field was forwarded");
                sent.0.remove(before);
            }
            assert_eq!(read::<T>(&sent)[setting.name], value, "{}", setting.name);
        }
    }

    #[test]
    fn every_setting_round_trips_through_the_form() {
        check_fields::<AccountChange>();
        check_fields::<GroupChange>();
    }

    #[test]
    fn a_cleared_field_removes_its_setting_but_a_missing_one_is_refused() {
        let change = AccountChange { is_keys_only: Some(true), sessions_max: Some(Some(5)), ..Default::default() };
        let mut sent = submitted(&change);
        sent.0.remove("keys_only");
        sent.0.insert("sessions".to_owned(), " ".to_owned());
        let change = read::<AccountChange>(&sent);
        assert_eq!((&change["is_keys_only"], change.get("sessions_max")), (&json!(false), Some(&Value::Null)));
        for field in ["networks", "last_day", "hold_until_scanned"] {
            let mut without = SentSettings(sent.0.clone());
            without.0.remove(field);
            assert!(without.read::<AccountChange>(&mut Checks::default()).is_err(), "{field}");
        }
    }

    #[test]
    fn an_unchanged_day_keeps_the_time_of_an_expiry() {
        for (day, changes) in [(Some("2027-12-31"), false), (Some("2028-01-01"), true), (None, true)] {
            let mut change = Some(day.map(|day| end_of("", day).unwrap()));
            keep_time_of_expiry(&mut change, "2027-12-31T08:00:00Z".parse().ok());
            assert_eq!(change.is_some(), changes, "{day:?}");
        }
    }

    #[test]
    fn the_last_day_is_shown_as_entered() {
        for day in ["2027-12-31", "2028-02-29"] {
            assert_eq!(last_day(&end_of("", day).unwrap().to_string()).unwrap(), day);
        }
        assert_eq!(last_day("2027-12-31T08:00:00Z").unwrap(), "2027-12-31");
        assert!(end_of("", "31.12.2027").is_err());
    }
}
