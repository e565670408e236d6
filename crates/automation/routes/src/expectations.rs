//! Checks the settings of an expectation, and converts them to and from the stored row.

use flotilla_model::{
    DeadlineMail, DeadlineRule, DeadlineState, Expectation, ExpectationKind, ExpectedFiles, Integration,
    IntegrationName, State, files,
};
use flotilla_settings::{ExpectationSettings, SettingError};
use flotilla_timetable::CronAmbiguity;

use crate::deadlines::{holidays, timetable};
use crate::schedule::zone;
use crate::{Checker, EXPECTATION};

const SPAN_MAX_S: u64 = 366 * 86_400;
const USUAL_MAILS: [DeadlineState; 3] = [DeadlineState::AtRisk, DeadlineState::Missing, DeadlineState::Late];

/// The errors in the settings, in the order of the checks.
#[derive(Default)]
struct Findings(Vec<SettingError>);

impl Findings {
    fn add(&mut self, field: &str, message: impl ToString) {
        self.0.push(SettingError::new(field, message));
    }

    fn take<T>(&mut self, checked: Result<T, SettingError>) -> Option<T> {
        checked.map_err(|error| self.0.push(error)).ok()
    }
}

fn files_of(state: &State, settings: &ExpectationSettings, findings: &mut Findings) -> ExpectedFiles {
    let ExpectationSettings { min_bytes, max_bytes, .. } = *settings;
    let kind = ExpectationKind::from(settings.kind);
    let count = settings.count.unwrap_or(1);
    let folder = settings.folder.as_deref().unwrap_or_default().trim_matches('/');
    let is_temporary = |name: &&String| kind == ExpectationKind::Arrive && files::temporary_names(state).contain(name);
    for name in settings.names.iter().filter(is_temporary) {
        findings
            .add("names", format!("{name:?} is a temporary name (Files.temporaryNames), and such files never count"));
    }
    let has_wildcard = settings.names.iter().any(|name| name.contains(['*', '?']));
    if !(1..=ExpectedFiles::COUNT_MAX).contains(&count) {
        findings.add("count", format!("expect 1 to {} files", ExpectedFiles::COUNT_MAX));
    } else if !has_wildcard && (1..count as usize).contains(&settings.names.len()) {
        findings.add("count", "files with the same name count once: use a pattern with * or ?");
    }
    if max_bytes.is_some_and(|most| most < min_bytes.unwrap_or(1)) {
        findings.add("max_bytes", "the maximum size is below the minimum, which is 1 by default");
    }
    ExpectedFiles { kind, folder: folder.to_owned(), names: settings.names.clone(), count, min_bytes, max_bytes }
}

fn integration(field: &str, name: &str) -> Result<IntegrationName, SettingError> {
    IntegrationName::parse(name).map_err(|error| SettingError::new(field, error))
}

fn rule_of(state: &State, settings: &ExpectationSettings, now_ms: u64, findings: &mut Findings) -> DeadlineRule {
    let span = |field, seconds: Option<u64>, least: u64| match seconds {
        Some(seconds) if !(least..=SPAN_MAX_S).contains(&seconds) => {
            Err(SettingError::new(field, format!("the time must be between {least} s and 366 days")))
        }
        seconds => Ok(seconds.map(|seconds| seconds * 1000)),
    };
    let rule = DeadlineRule {
        by: settings.by.clone(),
        days: settings.days.clone(),
        cron: settings.cron.clone(),
        time_zone: settings.time_zone.clone(),
        calendar: settings.calendar.as_deref().and_then(|name| findings.take(integration("calendar", name))),
        opens_before_ms: findings.take(span("opens_before_s", settings.opens_before_s, 1)).flatten(),
        warn_before_ms: findings.take(span("warn_before_s", settings.warn_before_s, 1)).flatten(),
        late_for_ms: findings.take(span("late_for_s", settings.late_for_s, 0)).flatten(),
    };
    // If the zone or the calendar is wrong, the times are still checked: in UTC, and without holidays.
    let local = findings.take(zone(rule.time_zone.as_deref())).or_else(|| zone(None).ok());
    let days_off = findings.take(holidays(state, &rule)).unwrap_or_default();
    if let Some(table) = local.and_then(|local| findings.take(timetable(&rule, local, days_off))) {
        if let Some(ambiguity) = rule.cron.as_deref().and_then(CronAmbiguity::of) {
            findings.add("cron", ambiguity.advice);
        } else if table.next_after(now_ms).is_none() && !settings.paused {
            findings.add("cron", "all times in this line are in the past; check its years");
        }
    }
    if rule.warn_before_ms.zip(rule.opens_before_ms).is_some_and(|(warn, opens)| warn >= opens) {
        findings.add("warn_before_s", "the warning would come before any file can count");
    }
    rule
}

fn has_mail_server(state: &State, name: &IntegrationName) -> bool {
    state.integrations.get(name).is_some_and(|row| row.kind == Integration::MAIL)
}

fn mail_of(state: &State, settings: &ExpectationSettings, findings: &mut Findings) -> Option<DeadlineMail> {
    let Some(name) = &settings.mail else {
        if !(settings.to.is_empty() && settings.mail_on.is_empty()) {
            findings.add("mail", "name the mail server");
        }
        return None;
    };
    let server = findings.take(integration("mail", name));
    if server.as_ref().is_some_and(|server| !has_mail_server(state, server)) {
        findings.add("mail", format!("there is no mail server {name}: add it under integrations first"));
    }
    if settings.to.is_empty() {
        findings.add("to", "name at least one address");
    }
    let parse = |text: &String| {
        let found = DeadlineState::ALL.into_iter().find(|one| *one != DeadlineState::Waiting && one.name() == text);
        found.ok_or_else(|| SettingError::new("mail_on", format!("{text:?} is none of at-risk, missing, late and met")))
    };
    let on: Vec<_> = settings.mail_on.iter().filter_map(|text| findings.take(parse(text))).collect();
    if on.contains(&DeadlineState::AtRisk) && settings.warn_before_s.is_none() {
        findings.add("warn_before_s", "a mail for at-risk needs the time of the warning");
    }
    Some(DeadlineMail {
        server: server?,
        to: settings.to.clone(),
        on: if on.is_empty() { USUAL_MAILS.to_vec() } else { on },
    })
}

/// The row is valid only if there are no errors.
fn build(
    state: &State,
    settings: &ExpectationSettings,
    former: Option<&Expectation>,
    now_ms: u64,
) -> (Expectation, Vec<SettingError>) {
    let former = former.map(|row| serde_json::json!(expectation_settings(row)));
    let mut findings =
        Findings(Checker::of(state).settings(EXPECTATION, &serde_json::json!(settings), former.as_slice()));
    let row = Expectation {
        files: files_of(state, settings, &mut findings),
        rule: rule_of(state, settings, now_ms, &mut findings),
        mail: mail_of(state, settings, &mut findings),
        is_paused: settings.paused,
        ..Expectation::default()
    };
    (row, findings.0)
}

/// Checks everything except the form of the mail addresses, and builds the row. `former` is the row that it replaces.
pub fn expectation_of(
    state: &State,
    settings: &ExpectationSettings,
    former: Option<&Expectation>,
    now_ms: u64,
) -> Result<Expectation, SettingError> {
    let (row, errors) = build(state, settings, former, now_ms);
    errors.into_iter().next().map_or(Ok(row), Err)
}

/// All errors, of which [`expectation_of`] returns the first.
pub fn expectation_errors(
    state: &State,
    settings: &ExpectationSettings,
    former: Option<&Expectation>,
    now_ms: u64,
) -> Vec<SettingError> {
    build(state, settings, former, now_ms).1
}

/// The settings from which [`expectation_of`] builds the same row. Defaults are left out.
pub fn expectation_settings(expectation: &Expectation) -> ExpectationSettings {
    let Expectation { files, rule, mail, .. } = expectation.clone();
    let seconds = |ms: Option<u64>| ms.map(|ms| ms / 1000);
    let on = mail.iter().filter(|mail| mail.on != USUAL_MAILS).flat_map(|mail| &mail.on);
    ExpectationSettings {
        kind: files.kind.into(),
        folder: Some(files.folder).filter(|folder| !folder.is_empty()),
        names: files.names,
        count: Some(files.count).filter(|count| *count != 1),
        min_bytes: files.min_bytes,
        max_bytes: files.max_bytes,
        by: rule.by,
        days: rule.days,
        cron: rule.cron,
        time_zone: rule.time_zone,
        calendar: rule.calendar.map(|name| name.to_string()),
        opens_before_s: seconds(rule.opens_before_ms),
        warn_before_s: seconds(rule.warn_before_ms),
        late_for_s: seconds(rule.late_for_ms),
        mail_on: on.map(|state| state.name().to_owned()).collect(),
        mail: mail.as_ref().map(|mail| mail.server.to_string()),
        to: mail.map(|mail| mail.to).unwrap_or_default(),
        paused: expectation.is_paused,
    }
}

/// Such as `1 file *.csv in /in must arrive by 06:00 mon-fri (Europe/Berlin)`.
pub fn expectation_summary(expectation: &Expectation) -> String {
    let rule = &expectation.rule;
    let when = match (&rule.by, &rule.cron) {
        (Some(by), _) => format!("{by} {}", rule.days.as_deref().unwrap_or("daily")),
        (None, line) => cron_in_words(line.as_deref().unwrap_or_default()),
    };
    let holidays = rule.calendar.as_ref().map(|name| format!(", except on the holidays of {name}")).unwrap_or_default();
    format!("{} by {when} ({}){holidays}", expectation.files.in_words(), rule.time_zone.as_deref().unwrap_or("UTC"))
}

/// A daily time with seconds can only be set as a cron line, but is shown like any other time.
fn cron_in_words(line: &str) -> String {
    let fields = line.strip_suffix(" * * *").unwrap_or_default().split(' ');
    let numbers: Option<Vec<u8>> = fields.map(|field| field.parse().ok()).collect();
    match numbers.as_deref() {
        Some([second, minute, hour]) => format!("{hour:02}:{minute:02}:{second:02} daily"),
        _ => format!("the times of '{line}'"),
    }
}

/// Names an integration that the expectation needs and that is gone.
pub fn expectation_problem(state: &State, expectation: &Expectation) -> Option<String> {
    let lost = expectation.mail.as_ref().filter(|mail| !has_mail_server(state, &mail.server));
    let of_mail = lost.map(|mail| format!("there is no mail server {}, so each mail fails", mail.server));
    let of_calendar = || holidays(state, &expectation.rule).err();
    of_mail.or_else(|| of_calendar().map(|error| format!("{}, so holidays have deadlines too", error.message)))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn checked(mut settings: Value) -> Result<(ExpectationSettings, Expectation), SettingError> {
        if settings.get("cron").is_none() {
            settings["by"] = "06:00".into();
        }
        let settings = serde_json::from_value(settings).unwrap();
        expectation_of(&State::default(), &settings, None, 1_800_000_000_000).map(|row| (settings, row))
    }

    #[test]
    fn settings_that_could_never_work_are_refused() {
        for (settings, field) in [
            (json!({ "names": ["*.csv; *.xml"] }), "names"),
            (json!({ "names": ["*.csv,*.xml"] }), "names"),
            (json!({ "names": ["*.csv *.xml"] }), "names"),
            (json!({ "names": ["in/*.csv"] }), "names"),
            (json!({ "names": ["pay-{date}.csv"] }), "names"),
            (json!({ "names": ["*.tmp"] }), "names"),
            (json!({ "names": ["pay.csv"], "count": 2 }), "count"),
            (json!({ "count": 0 }), "count"),
            (json!({ "folder": "in/../out" }), "folder"),
            (json!({ "folder": "in/{date}" }), "folder"),
            (json!({ "min_bytes": 9, "max_bytes": 8 }), "max_bytes"),
            (json!({ "time_zone": "Mars" }), "time_zone"),
            (json!({ "calendar": "bank" }), "calendar"),
            (json!({ "cron": "0 6 * * *", "days": "mon" }), "days"),
            (json!({ "cron": "0 0 6 1 1 * 2020" }), "cron"),
            (json!({ "late_for_s": u64::MAX }), "late_for_s"),
            (json!({ "warn_before_s": 60, "opens_before_s": 60 }), "warn_before_s"),
            (json!({ "to": ["ops@example.com"] }), "mail"),
            (json!({ "mail": "smtp", "to": ["ops@example.com"] }), "mail"),
        ] {
            assert_eq!(checked(settings.clone()).unwrap_err().field, field, "{settings}");
        }
    }

    #[test]
    fn one_error_hides_no_other() {
        let given = json!({ "folder": "*", "count": 0, "time_zone": "Mars", "by": "25:00", "mail": "smtp" });
        let errors = expectation_errors(&State::default(), &serde_json::from_value(given).unwrap(), None, 0);
        let fields: Vec<_> = errors.iter().map(|error| error.field.as_str()).collect();
        assert_eq!(fields, ["folder", "count", "time_zone", "by", "mail", "to"]);
    }

    #[test]
    fn settings_are_read_back_as_they_were_given() {
        let given =
            json!({ "folder": "in", "names": ["Report *.csv"], "count": 2, "days": "mon-fri", "late_for_s": 0 });
        let (settings, row) = checked(given).unwrap();
        assert_eq!(expectation_settings(&row), settings);
        assert_eq!(expectation_summary(&row), "2 files Report *.csv in /in must arrive by 06:00 mon-fri (UTC)");
    }
}
