//! The steps that decide when the others run: `when`, `schedule` and `on-failure`.

use flotilla_config::{Size, TimeSpan};
use flotilla_model::{FilePath, NameRegex, Selector, TimeWindow};
use flotilla_settings::SettingError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::plan::{Planned, Rehearsal};
use crate::schedule::zone;
use crate::steps::{Declaration, refuse_if};
use crate::{InTest, MenuGroup, NamingError, StepKind, Times};

const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// As the first step: selects the files that take this route. After a `read` step: tests `values`, and governs the steps up to the next
/// `when`, `afterwards` or `on-failure`. All conditions must match.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WhenStep {
    /// Files in this folder or below it.
    #[schema(format = "folder")]
    pub folder: Option<String>,
    /// Patterns with `*` and `?`. The file name must match at least one.
    #[schema(format = "pattern")]
    pub names: Vec<String>,
    /// Minimum size.
    pub min_size: Option<Size>,
    /// Maximum size.
    pub max_size: Option<Size>,
    /// Conditions `KEY=PATTERN`. Keys are `protocol`, `source` (address or site), and names of WebDAV properties.
    #[schema(format = "condition")]
    pub metadata: Vec<String>,
    /// Days of arrival, such as `mon-fri` or `sun`.
    pub days: Vec<String>,
    /// Time of arrival, such as `08:00-17:30`.
    pub hours: Option<String>,
    /// Time zone for days and hours, such as `Europe/Berlin`. Default: UTC.
    #[schema(format = "time-zone")]
    pub time_zone: Option<String>,
    /// A regular expression that the whole file name must match, such as `PAY_\d{6}\.xml`.
    #[schema(format = "parsed")]
    pub regex: Option<String>,
    /// Conditions on values, such as `currency=EUR|USD`, `type!=TEST`, `iban~DE*` or `sum>1000000`. Leave this empty to end the previous condition.
    #[schema(format = "text-template")]
    pub values: Vec<String>,
    /// The route passes files on to the old server. It applies only while the account's `flow` is `old`, and then no other route does.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub passes_on: bool,
}

impl WhenStep {
    pub(super) const KIND: StepKind = StepKind {
        is_preliminary: true,
        accepts_held_files: true,
        in_test: InTest::Runs,
        menu: MenuGroup::Check.entry(5, "Begin or end a condition"),
        verb: "When",
        sentence: " a file[names: named {}][regex: whose name matches {}] arrives[folder: in folder {}][days:, {}][hours:, during {}][time_zone:, {} time][min_size:, of at least {}][max_size:, of at most {}][metadata:, with {}][passes_on:, while the flow is on the old server]",
        usual_settings: &["names", "folder"],
        ..StepKind::USUAL
    };
}

impl Declaration for WhenStep {
    fn check(&self) -> Result<(), SettingError> {
        self.regex.as_deref().map(NameRegex::parse).transpose().map_err(|error| SettingError::new("regex", error))?;
        refuse_if(self.passes_on && !self.values.is_empty(), "passes_on", "this belongs to the first step of a route")?;
        self.check_values()
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        if *self == Self::default() {
            return Ok(Planned::new("no conditions, so the next steps always run"));
        }
        if self.values.is_empty() {
            return Ok(Planned::new(run.step.in_words()));
        }
        match self.verdict(&run.values) {
            Ok(verdict) => Ok(Planned { excludes_steps: !verdict.is_met, ..Planned::new(verdict.reason) }),
            Err(NamingError::NotReadYet(_)) => Ok(Planned::new(format!(
                "the next steps run only if {}, which depends on the contents",
                self.values.join(" and ")
            ))),
            Err(error) => Err(error),
        }
    }
}

pub(crate) fn selector_of(step: &WhenStep) -> Result<Selector, SettingError> {
    let folder = step.folder.as_deref().unwrap_or_default().trim_matches('/').to_owned();
    if !folder.is_empty() {
        FilePath::parse(&folder).map_err(|error| SettingError::new("folder", error))?;
    }
    let pair =
        |text: &String| text.split_once('=').map(|(key, pattern)| (key.trim().to_owned(), pattern.trim().to_owned()));
    let metadata = step.metadata.iter().map(pair).collect::<Option<_>>();
    let metadata = metadata.ok_or_else(|| SettingError::new("metadata", "use a form such as protocol=sftp"))?;
    let [min_bytes, max_bytes] = [&step.min_size, &step.max_size].map(|size| size.as_ref().map(|size| size.bytes()));
    let days = if step.days.is_empty() {
        Some(0x7f)
    } else {
        step.days.iter().try_fold(0, |all, text| Some(all | days(text)?))
    };
    let days = days.ok_or_else(|| SettingError::new("days", "use a form such as mon-fri or sat,sun"))?;
    let hours = step.hours.as_deref().unwrap_or("0:00-24:00").split_once('-');
    let hours = hours.and_then(|(from, until)| minute(from).zip(minute(until)));
    let (from_minute, until_minute) =
        hours.ok_or_else(|| SettingError::new("hours", "use a form such as 08:00-17:30"))?;
    let window =
        TimeWindow { zone_rule: zone(step.time_zone.as_deref())?.posix_rule(), days, from_minute, until_minute };
    let window = (step.hours.is_some() || !step.days.is_empty()).then_some(window);
    let regex = step.regex.clone().filter(|text| !text.is_empty());
    Ok(Selector {
        folder,
        names: step.names.clone(),
        min_bytes,
        max_bytes,
        metadata,
        window,
        regex,
        passes_on: step.passes_on,
    })
}

pub(crate) fn days(text: &str) -> Option<u8> {
    let day = |text: &str| DAYS.iter().position(|day| day.eq_ignore_ascii_case(text.trim()));
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let first = day(first)?;
    let last = day(last)?;
    Some((0..=(last + 7 - first) % 7).fold(0, |all, offset| all | 1 << ((first + offset) % 7)))
}

pub(crate) fn minute(text: &str) -> Option<u16> {
    let (hour, minute) = text.trim().split_once(':')?;
    let hour = u16::from(hour.parse::<u8>().ok()?);
    let minute = u16::from(minute.parse::<u8>().ok()?);
    Some(hour * 60 + minute).filter(|all| minute < 60 && *all <= 24 * 60)
}

/// As the first step of a schedule: sets the times at which it runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ScheduleStep {
    /// A cron expression, such as `30 6 * * mon-fri`.
    pub cron: Option<String>,
    /// An interval instead of a cron expression, such as `5m`.
    pub every: Option<TimeSpan>,
    /// Such as `Europe/Berlin`. Default: UTC.
    #[schema(format = "time-zone")]
    pub time_zone: Option<String>,
    /// A calendar of holidays on which the schedule does not run.
    pub calendar: Option<String>,
    /// How to handle missed runs: catch up `once`, run them `all`, or `skip` them. Default: once.
    #[schema(inline)]
    pub missed: Option<MissedRuns>,
    /// Run only when an operator starts it.
    pub paused: bool,
    /// The schedule fetches the partner's files from the old server. Other schedules rest while the account's `flow` is `old`. The
    /// fetched files start no route.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub passes_on: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum MissedRuns {
    #[default]
    Once,
    All,
    Skip,
}

impl ScheduleStep {
    pub(super) const KIND: StepKind = StepKind {
        is_preliminary: true,
        verb: "Run",
        sentence: "[cron: {}][every: every {}][time_zone:, {} time|, UTC][calendar:, except on the holidays of {}][passes_on:, to pass files on from the old server][paused: (paused)]",
        usual_settings: &["repeat", "days", "at", "every", "time_zone", "calendar"],
        ..StepKind::USUAL
    };
}

impl Declaration for ScheduleStep {
    fn check(&self) -> Result<(), SettingError> {
        let why = "months differ in length; use cron, such as '0 6 1 * *' for the first day of each month";
        refuse_if(self.every.as_ref().is_some_and(|every| every.has_months()), "every", why)?;
        Times::new(self, Default::default()).map(drop)
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(Planned::new(run.step.in_words()))
    }

    fn real_effect(&self) -> String {
        "start at the scheduled time; the test starts now".to_owned()
    }
}

/// Ends the route. The steps below it run when a step above it has failed permanently.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OnFailureStep {}

impl OnFailureStep {
    pub(super) const KIND: StepKind =
        StepKind { needs_files: false, in_test: InTest::Runs, verb: "If a step fails", ..StepKind::USUAL };
}

impl Declaration for OnFailureStep {
    fn dry_run(&self, _: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        Ok(Planned::new("ends the route; the steps below run only after a failure"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn day_ranges_wrap_around_the_week() {
        assert_eq!([days("Mon-Fri"), days("sat-mon"), days("wed")], [Some(0b001_1111), Some(0b110_0001), Some(0b100)]);
    }
}
