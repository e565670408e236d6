//! Plurals, sizes and dates, by the rules in each file's table `language`.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

use crate::Language;

const PLURALS: &str = "language.plurals.";

impl Language {
    /// The form whose rule has the number itself or, after a `*`, its longest ending.
    pub(crate) fn plural_form(self, digits: &str) -> &'static str {
        let closeness = |rule: &str| match rule.strip_prefix('*') {
            Some(ending) => digits.ends_with(ending).then_some(ending.len()),
            None => (rule == digits).then_some(usize::MAX),
        };
        let forms = self.patterns(PLURALS).filter_map(|(key, rules)| {
            Some((rules.split_whitespace().filter_map(closeness).max()?, key.strip_prefix(PLURALS)?))
        });
        forms.max().map_or("other", |(_, form)| form)
    }

    /// `512 B`, `4.2 kB` or `13 MB`.
    pub fn size(self, bytes: u64) -> String {
        let units: Vec<_> = self.pattern("language.sizes").unwrap_or("B").split(' ').collect();
        let mut value = bytes as f64;
        let mut unit = 0;
        while value >= 999.5 && unit + 1 < units.len() {
            value /= 1000.0;
            unit += 1;
        }
        let digits = usize::from(unit > 0 && value < 9.95);
        let number = format!("{value:.digits$}").replace('.', self.pattern("language.decimal-mark").unwrap_or("."));
        format!("{number} {}", units[unit])
    }

    /// The day in UTC: `30 Dec 2026`.
    pub fn date(self, at_ms: u64) -> String {
        let at = in_utc(at_ms);
        let mut months = self.pattern("language.months").unwrap_or_default().split(' ');
        let month = months.nth(usize::from(at.month().unsigned_abs()) - 1).unwrap_or_default();
        self.text("language.date").with("day", at.day()).with("month", month).with("year", at.year()).to_string()
    }

    /// `30 Dec 2026, 07:37 UTC`.
    pub fn time(self, at_ms: u64) -> String {
        let clock = in_utc(at_ms).strftime("%H:%M");
        self.text("language.time").with("date", self.date(at_ms)).with("clock", clock).to_string()
    }
}

fn in_utc(at_ms: u64) -> DateTime {
    let at = i64::try_from(at_ms).ok().and_then(|at_ms| Timestamp::from_millisecond(at_ms).ok());
    Offset::UTC.to_datetime(at.unwrap_or(Timestamp::MAX))
}
