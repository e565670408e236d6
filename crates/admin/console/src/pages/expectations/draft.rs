//! Converts the settings of an expectation to the fields of its form, and back. The fields have the names of the REST API.

use flotilla_api::{ExpectationSettings, ExpectedMove};
use flotilla_config::{Mismatch, parse_duration, parse_seconds, parse_size};
use flotilla_model::{ExpectationKind, ExpectedFiles};

use crate::error::ApiError;
use crate::form::filled;
use crate::resources::expectations::listed_weekdays;

/// The values and labels of the boxes and menus.
pub(super) const WEEKDAYS: [(&str, &str); 7] =
    [("mon", "Mon"), ("tue", "Tue"), ("wed", "Wed"), ("thu", "Thu"), ("fri", "Fri"), ("sat", "Sat"), ("sun", "Sun")];
pub(super) const MAIL_STATES: [(&str, &str); 4] =
    [("at-risk", "at risk"), ("missing", "missing"), ("late", "late"), ("met", "met")];
pub(super) const KINDS: [(&str, &str); 3] = [
    ("arrive", "arrive from the partner"),
    ("deliver", "be delivered by a route"),
    ("fetch", "be fetched by the partner"),
];
/// The states that send a mail if the settings name none.
const USUAL_MAIL_STATES: [&str; 3] = ["at-risk", "missing", "late"];

const TIME_UNITS: [(u64, &str); 4] = [(86_400, "d"), (3600, "h"), (60, "min"), (1, "s")];
const SIZE_UNITS: [(u64, &str); 7] = [
    (1_000_000_000, "GB"),
    (1 << 30, "GiB"),
    (1_000_000, "MB"),
    (1 << 20, "MiB"),
    (1000, "kB"),
    (1 << 10, "KiB"),
    (1, "B"),
];

/// The fields of the form. A group of boxes has one pair for each ticked box.
pub(super) struct ExpectationDraft(pub(super) Vec<(String, String)>);

/// Uses the largest unit that needs no rounding.
fn with_unit(amount: Option<u64>, units: &[(u64, &str)]) -> String {
    let Some(amount) = amount else { return String::new() };
    let exact = units.iter().find(|(size, _)| *size <= amount.max(1) && amount.is_multiple_of(*size));
    exact.map(|(size, unit)| format!("{} {unit}", amount / size)).unwrap_or_default()
}

/// A number without a unit is refused, because `30` could mean seconds or minutes.
fn seconds_of(text: &str) -> Result<u64, Mismatch> {
    parse_duration(text).and_then(|_| parse_seconds(text))
}

/// Writes consecutive days as a range, such as `mon-fri`. Returns `None` for all days.
fn days_of(ticked: &[&str]) -> Option<String> {
    let week = WEEKDAYS.map(|(day, _)| day);
    if !ticked.iter().all(|day| week.contains(day)) {
        return Some(ticked.join(","));
    }
    let runs = week.split(|day| !ticked.contains(day)).filter(|run| !run.is_empty());
    let text = |run: &[&str]| if let [first, _, .., last] = run { format!("{first}-{last}") } else { run.join(",") };
    Some(runs.map(text).collect::<Vec<_>>().join(",")).filter(|days| !days.is_empty() && days != "mon-sun")
}

impl ExpectationDraft {
    pub(super) fn of(settings: &ExpectationSettings) -> Self {
        let text = |value: &Option<String>| value.clone().unwrap_or_default();
        let single = [
            ("kind", ExpectationKind::from(settings.kind).name().to_owned()),
            ("folder", settings.folder.as_ref().map(|folder| format!("/{folder}")).unwrap_or_default()),
            ("names", settings.names.join("\n")),
            ("count", settings.count.unwrap_or(1).to_string()),
            ("min_bytes", with_unit(settings.min_bytes, &SIZE_UNITS)),
            ("max_bytes", with_unit(settings.max_bytes, &SIZE_UNITS)),
            ("by", text(&settings.by)),
            ("cron", text(&settings.cron)),
            ("time_zone", text(&settings.time_zone)),
            ("calendar", text(&settings.calendar)),
            ("opens_before_s", with_unit(settings.opens_before_s, &TIME_UNITS)),
            ("warn_before_s", with_unit(settings.warn_before_s, &TIME_UNITS)),
            ("late_for_s", with_unit(settings.late_for_s, &TIME_UNITS)),
            ("mail", text(&settings.mail)),
            ("to", settings.to.join("\n")),
            ("paused", if settings.paused { "true".to_owned() } else { String::new() }),
        ];
        let listed = listed_weekdays(settings.days.as_deref().unwrap_or("mon-sun")).unwrap_or_default();
        let days = WEEKDAYS.into_iter().filter(|(day, _)| listed.contains(day)).map(|(day, _)| ("days", day));
        let sends = |state: &str| match &settings.mail_on[..] {
            [] => USUAL_MAIL_STATES.contains(&state),
            named => named.iter().any(|name| name == state),
        };
        let states = MAIL_STATES.into_iter().filter(|(state, _)| sends(state)).map(|(state, _)| ("mail_on", state));
        let ticked = days.chain(states).map(|(field, value)| (field, value.to_owned()));
        Self(single.into_iter().chain(ticked).map(|(field, value)| (field.to_owned(), value)).collect())
    }

    /// The values of a field, without empty ones.
    pub(super) fn all(&self, field: &str) -> Vec<&str> {
        let pairs = self.0.iter().filter(|(name, value)| name == field && !value.is_empty());
        pairs.map(|(_, value)| value.as_str()).collect()
    }

    pub(super) fn text(&self, field: &str) -> &str {
        self.all(field).first().copied().unwrap_or_default()
    }

    pub(super) fn has(&self, field: &str, value: &str) -> bool {
        self.all(field).contains(&value)
    }

    fn lines(&self, field: &str) -> Vec<String> {
        self.text(field).lines().filter_map(filled).collect()
    }

    /// Reads the settings. A field that cannot be read gets its default, so that the others can still be checked.
    pub(super) fn read(&self, errors: &mut Vec<ApiError>) -> ExpectationSettings {
        let text = |field: &str| filled(self.text(field));
        let mut amount = |field: &str, parse: fn(&str) -> Result<u64, Mismatch>| {
            let wrong = |error: Mismatch| errors.push(ApiError::invalid(field, error.message).remedy(error.remedy));
            parse(&text(field)?).map_err(wrong).ok()
        };
        let mut settings = ExpectationSettings {
            folder: text("folder"),
            names: self.lines("names"),
            min_bytes: amount("min_bytes", parse_size),
            max_bytes: amount("max_bytes", parse_size),
            by: text("by"),
            days: days_of(&self.all("days")),
            cron: text("cron"),
            time_zone: text("time_zone"),
            calendar: text("calendar"),
            opens_before_s: amount("opens_before_s", seconds_of),
            warn_before_s: amount("warn_before_s", seconds_of),
            late_for_s: amount("late_for_s", seconds_of),
            mail: text("mail"),
            to: self.lines("to"),
            paused: self.has("paused", "true"),
            ..ExpectationSettings::default()
        };
        match serde_json::from_value::<ExpectedMove>(self.text("kind").into()) {
            Ok(kind) => settings.kind = kind,
            Err(_) => errors.push(ApiError::invalid("kind", "choose arrive, deliver or fetch")),
        }
        match text("count").map(|count| count.parse::<u32>()).transpose() {
            Ok(count) => settings.count = count,
            Err(_) => errors.push(ApiError::invalid(
                "count",
                format!("enter a whole number from 1 to {}", ExpectedFiles::COUNT_MAX),
            )),
        }
        if settings.cron.is_none() && self.all("days").is_empty() {
            errors.push(ApiError::invalid("days", "choose at least one day"));
        }
        let states = self.all("mail_on");
        if settings.mail.is_some() && states.is_empty() {
            errors.push(ApiError::invalid("mail_on", "choose at least one state, or no mail server"));
        } else if settings.mail.is_some() && states != USUAL_MAIL_STATES {
            settings.mail_on = states.into_iter().map(str::to_owned).collect();
        }
        settings
    }

    /// Restores the stored spelling of unchanged fields, such as `sun-thu`. A configuration file would otherwise differ after each save.
    pub(super) fn keep_spelling(&self, former: &ExpectationSettings, settings: &mut ExpectationSettings) {
        let shown = Self::of(former);
        let is_same = |field: &str| self.all(field) == shown.all(field);
        if is_same("folder") {
            settings.folder.clone_from(&former.folder);
        }
        if is_same("cron") {
            settings.cron.clone_from(&former.cron);
        }
        if is_same("days") && settings.cron.is_none() {
            settings.days.clone_from(&former.days);
        }
        if is_same("mail_on") && settings.mail.is_some() {
            settings.mail_on.clone_from(&former.mail_on);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consecutive_days_become_a_range() {
        for (ticked, days) in [
            ("mon,tue,wed,thu,fri", Some("mon-fri")),
            ("sun,mon,tue,wed,sat", Some("mon-wed,sat,sun")),
            ("thu", Some("thu")),
            ("mon,tue,wed,thu,fri,sat,sun", None),
            ("mon,someday", Some("mon,someday")),
        ] {
            assert_eq!(days_of(&ticked.split(',').collect::<Vec<_>>()).as_deref(), days, "{ticked}");
        }
    }

    #[test]
    fn times_and_sizes_are_shown_without_rounding() {
        for amount in [0, 1, 59, 60, 90, 1000, 1024, 5400, 86_400, 1_000_001, 3 << 20, 366 * 86_400] {
            assert_eq!(seconds_of(&with_unit(Some(amount), &TIME_UNITS)), Ok(amount));
            assert_eq!(parse_size(&with_unit(Some(amount), &SIZE_UNITS)), Ok(amount));
        }
        assert!(seconds_of("30").is_err());
    }
}
