//! The `guard` step. `guarding` turns its settings into a question to the log.

use flotilla_config::TimeSpan;
use flotilla_model::{AccountName, GuardCheck};
use flotilla_settings::SettingError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::afterwards::begins_with_bare_m;
use crate::guarding::{CutOff, sides_of};
use crate::plan::{Planned, Rehearsal};
use crate::steps::{Declaration, name_at, refuse_if};
use crate::{InTest, MenuGroup, NamingError, StepKind};

const USUAL_PERIOD_MS: u64 = 30 * 86_400_000;

/// Holds the files for a person's decision if one of them looks wrong: a duplicate, an unusual size, a gap in a sequence, a missed
/// cut-off, or totals that differ from its header.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct GuardStep {
    /// Hold a file with the same `contents`, or the same `name`, as an earlier one.
    pub same: Vec<String>,
    /// Hold a file with the same id as an earlier one, such as `{value.message_id}`.
    #[schema(format = "text-template")]
    pub id: Option<String>,
    /// How long files are remembered. Default: 30 days.
    pub within: Option<TimeSpan>,
    /// A name under which routes and accounts share one memory. Default: the account's own memory.
    pub memory: Option<String>,
    /// Hold an empty file.
    pub holds_empty: bool,
    /// Hold a file that is more than this many times larger or smaller than the usual one.
    pub size_factor: Option<u32>,
    /// The file's sequence number, such as `{part:2}`. A gap, a repetition or a step back holds the file.
    #[schema(format = "text-template")]
    pub sequence: Option<String>,
    /// Each text has its own sequence and usual size, such as `{date}` for numbers that restart daily.
    #[schema(format = "text-template")]
    pub series: Option<String>,
    /// The number with which a series must begin. Default: any.
    pub first_number: Option<u32>,
    /// After this number, the sequence continues with `first_number`, or else with 1.
    pub last_number: Option<u32>,
    /// Hold files from this time of day on, such as `16:00`. A later delivery that misses it is held too.
    pub cut_off: Option<String>,
    /// With `cut_off`: the working days, such as `mon-fri`. Files are held on all others. Default: every day.
    pub days: Vec<String>,
    /// With `cut_off`: a calendar of holidays, on which files are held.
    pub calendar: Option<String>,
    /// Time zone of the cut-off, such as `Europe/Berlin`. Default: UTC.
    #[schema(format = "time-zone")]
    pub time_zone: Option<String>,
    /// Pairs that must be equal, such as `{value.sum}={value.declared_sum}`. Numbers are compared as exact decimals.
    #[schema(format = "text-template")]
    pub equal: Vec<String>,
}

impl GuardStep {
    pub(super) const KIND: StepKind = StepKind {
        in_test: InTest::Runs,
        menu: MenuGroup::Check.entry(5, "Guard against duplicates and unusual files"),
        verb: "Guard",
        sentence: " the files[same:, against the same {}][id:, against the same id {}][within:, within {}][memory:, with the memory {}][holds_empty:, against empty ones][size_factor:, against {} times the usual size][sequence:, against gaps in {}][series:, for each {}][cut_off:, with the cut-off {}][days:, {}][time_zone:, {} time][calendar:, with the holidays of {}][equal:, requiring {}]",
        usual_settings: &["same", "id", "within", "holds_empty"],
        ..StepKind::USUAL
    };

    pub(crate) fn compares(&self, what: &str) -> bool {
        self.same.iter().any(|one| one == what)
    }

    pub(crate) fn period_ms(&self) -> u64 {
        self.within.as_ref().map_or(USUAL_PERIOD_MS, TimeSpan::milliseconds)
    }

    pub(crate) fn has_series(&self) -> bool {
        self.sequence.is_some() || self.size_factor.is_some()
    }

    fn finds_duplicates(&self) -> bool {
        !self.same.is_empty() || self.id.is_some()
    }

    /// Whether the step needs the log even if it has no objection.
    pub fn remembers(&self) -> bool {
        self.finds_duplicates() || self.has_series() || self.cut_off.is_some()
    }

    /// Refuses a setting that would have no effect.
    fn check_combinations(&self) -> Result<(), SettingError> {
        let has_memory = self.finds_duplicates() || self.has_series();
        let has_cut_off = self.cut_off.is_some();
        let has_numbers = self.sequence.is_some();
        let needs = [
            ("within", self.within.is_some(), has_memory, "same, id, sequence or size_factor"),
            ("memory", self.memory.is_some(), has_memory, "same, id, sequence or size_factor"),
            ("series", self.series.is_some(), self.has_series(), "sequence or size_factor"),
            ("first_number", self.first_number.is_some(), has_numbers, "sequence"),
            ("last_number", self.last_number.is_some(), has_numbers, "sequence"),
            ("days", !self.days.is_empty(), has_cut_off, "cut_off"),
            ("calendar", self.calendar.is_some(), has_cut_off, "cut_off"),
            ("time_zone", self.time_zone.is_some(), has_cut_off, "cut_off"),
        ];
        needs.into_iter().try_for_each(|(field, is_set, has_effect, needed)| {
            refuse_if(is_set && !has_effect, field, &format!("has an effect only with {needed}"))
        })?;
        let has_check = self.remembers() || self.holds_empty || !self.equal.is_empty();
        refuse_if(!has_check, "same", "choose at least one check, such as the same contents")
    }
}

impl Declaration for GuardStep {
    fn check(&self) -> Result<(), SettingError> {
        self.check_combinations()?;
        let is_unknown = |one: &String| !["contents", "name"].contains(&one.as_str());
        refuse_if(self.same.iter().any(is_unknown), "same", "write contents, name or both; ids have the setting id")?;
        let has_months = self.within.as_ref().is_some_and(TimeSpan::has_months);
        refuse_if(has_months, "within", "months and years differ in length: write days, such as 90d")?;
        let is_ambiguous = self.within.as_ref().is_some_and(|time| begins_with_bare_m(&time.to_string()));
        refuse_if(is_ambiguous, "within", "m could be meant as minutes or as months: write min, or days, such as 90d")?;
        let is_in_range = (1000..=GuardCheck::PERIOD_MS_MAX).contains(&self.period_ms());
        refuse_if(!is_in_range, "within", "must be between 1 second and 3660 days")?;
        self.memory.iter().try_for_each(|name| name_at::<AccountName>("memory", name).map(drop))?;
        refuse_if(self.size_factor.is_some_and(|factor| factor < 2), "size_factor", "must be at least 2")?;
        let is_too_low = self.last_number.is_some_and(|last| last <= self.first_number.unwrap_or(1));
        refuse_if(is_too_low, "last_number", "must be higher than the first number")?;
        for (field, template) in [("id", &self.id), ("sequence", &self.sequence)] {
            let is_fixed = template.as_ref().is_some_and(|text| !text.contains('{'));
            refuse_if(is_fixed, field, "would be the same for every file: use a placeholder, such as {part:2}")?;
        }
        let is_no_pair = |pair: &String| sides_of(pair).is_none();
        refuse_if(self.equal.iter().any(is_no_pair), "equal", "write two sides with one =, as in {value.a}={value.b}")?;
        let lacks_placeholder = self.equal.iter().any(|pair| !pair.contains('{'));
        refuse_if(lacks_placeholder, "equal", "compares fixed texts: use placeholders, as in {value.a}={value.b}")?;
        let is_unique = self.id.as_ref().is_some_and(|id| id.contains("{transfer}") || id.contains("{event}"));
        refuse_if(is_unique, "id", "would differ for every upload: use a value of the file, such as {value.id}")?;
        CutOff::of(self).map(drop)
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        let settings = run.step.in_words();
        Ok(run.on_inputs(format!("holds {{files}} unless all checks pass ({settings}); a test shows the verdict")))
    }
}
