//! Placeholders in names and mails, such as `{stem}-{date:%Y%m%d}-{counter:4}.{ext}`. Substituted values are never expanded again.

mod days;
mod filters;
mod lookups;
#[cfg(test)]
mod tests;

use flotilla_model::{EventRecord, FilePath, Step, WorkFile};
use flotilla_timetable::{Holidays, Zone};
use jiff::Timestamp;

use crate::names::abridged;
use crate::{NamingError, Place};
use days::DayOffset;
pub(crate) use filters::Filtered;
pub use lookups::{Lookups, values_with_results};

const KNOWN: &str = "name, stem, ext, part:N, folder, path, size, sha256, transfer, account, event, date, date-1d, date+1wd(CALENDAR), time, counter, count, files, reason, literal:TEXT, partner.NAME, value.NAME";
/// Stands for each value, and for a missing part of a text, when a pattern is only checked.
const EXAMPLE: &str = "1";
/// The first word of each placeholder.
pub(crate) const NAMES: [&str; 19] = [
    "name", "stem", "ext", "part", "folder", "path", "size", "sha256", "transfer", "account", "event", "date", "time",
    "counter", "count", "files", "reason", "literal", "partner",
];
/// The maximum number of names that `{files}` lists.
const LISTED_MAX: usize = 100;
/// The maximum size of a mail text after expansion.
const TEXT_BYTES_MAX: usize = 1 << 20;
/// The limit for an expanded name, folder or pattern, which is the same as for a path.
const NAME_BYTES_MAX: usize = FilePath::MAX_LENGTH;

/// The values for one run.
#[derive(Clone, Copy, Default)]
pub struct Placeholders<'a> {
    pub account: &'a str,
    pub event: u64,
    /// When the file arrived, or when the run was scheduled. It is the same in every attempt.
    pub at_ms: u64,
    pub files: &'a [WorkFile],
    /// The `{counter}` value for the first file.
    pub first_number: u64,
    pub reason: &'a str,
    /// `None` if patterns are only checked: every value is then an example, and no day is a holiday.
    pub lookups: Option<&'a Lookups>,
    /// One text stands for all files, so it cannot take the first file's value.
    pub is_joint: bool,
}

/// The text between the braces of each placeholder.
pub(crate) fn placeholders_in(text: &str) -> impl Iterator<Item = &str> {
    let mut rest = text;
    std::iter::from_fn(move || {
        loop {
            rest = rest.split_once('{')?.1;
            match rest.strip_prefix('{') {
                Some(behind) => rest = behind,
                None => {
                    let (placeholder, behind) = rest.split_once('}')?;
                    rest = behind;
                    return Some(placeholder);
                }
            }
        }
    })
}

/// Whether a step may name or choose files by the date or the time. A mail does neither.
pub fn uses_date(step: &Step) -> bool {
    let has_date = |text: &String| text.contains("{date") || text.contains("{time");
    match step {
        Step::Action { settings, .. } | Step::When { settings, .. } => step.kind() != "notify" && has_date(settings),
        Step::Command { arguments, .. } => arguments.iter().any(has_date),
        _ => false,
    }
}

/// The `NAME` of `value.NAME`.
pub(crate) fn value_name(placeholder: &str) -> Option<&str> {
    placeholder.strip_prefix("value.")?.split('|').next()
}

impl<'a> Placeholders<'a> {
    pub fn of(event: &'a EventRecord, files: &'a [WorkFile], lookups: &'a Lookups) -> Self {
        let account = event.account.as_str();
        let at_ms = event.occurred_ms();
        Self { account, event: event.run_id().0, at_ms, files, lookups: Some(lookups), ..Self::default() }
    }

    /// Expands the pattern for the file at `index`. `{{` is a literal brace.
    pub fn fill(&self, pattern: &str, index: usize) -> Result<String, NamingError> {
        self.fill_as(pattern, index, Place::Text)
    }

    /// Like `fill`, for a name or a folder.
    pub(crate) fn fill_name(&self, pattern: &str, index: usize) -> Result<String, NamingError> {
        self.fill_as(pattern, index, Place::Path)
    }

    /// Like `fill`, and fails if one of the file's values does not fit the place.
    pub fn fill_as(&self, pattern: &str, index: usize, place: Place) -> Result<String, NamingError> {
        let bytes_max = if place == Place::Text { TEXT_BYTES_MAX } else { NAME_BYTES_MAX };
        let fitting = |text: String| match text.len() {
            length if length <= bytes_max => Ok(text),
            _ => Err(NamingError::TooLong { pattern: abridged(pattern), bytes_max }),
        };
        let mut text = String::new();
        let mut rest = pattern;
        while let Some((before, behind)) = rest.split_once('{') {
            text += before;
            if let Some(behind) = behind.strip_prefix('{') {
                text.push('{');
                rest = behind;
                continue;
            }
            let (placeholder, behind) = behind.split_once('}').ok_or(NamingError::NotClosed)?;
            text = fitting(text + &self.expand(placeholder, index, place)?)?;
            rest = behind;
        }
        fitting(text + rest)
    }

    fn expand(&self, placeholder: &str, index: usize, place: Place) -> Result<String, NamingError> {
        let parsed = Filtered::parse(placeholder)?;
        let filtered = |text: &str| match parsed.apply(text) {
            Err(NamingError::NothingLeft(_)) if self.lookups.is_none() => Ok(EXAMPLE.to_owned()),
            result => result,
        };
        let Some(name) = value_name(parsed.source) else { return filtered(&self.built_in(parsed.source, index)?) };
        let Some(lookups) = self.lookups else { return filtered(EXAMPLE) };
        if lookups.unread.contains(name) {
            return lookups
                .shows_unread
                .then(|| format!("<{name}>"))
                .ok_or_else(|| NamingError::NotReadYet(name.to_owned()));
        }
        let value_at = |index| -> Result<String, NamingError> {
            let text = match lookups.values.get(self.files, index, name) {
                Some(text) => filtered(text)?,
                // The mail about a failure has to leave even if the file could not be read.
                None if !self.reason.is_empty() => return Ok("(unknown)".to_owned()),
                None => return Err(NamingError::MissingValue(name.to_owned())),
            };
            match place.check(&text) {
                Ok(()) => Ok(text),
                Err(problem) => Err(NamingError::UnfitValue { name: name.to_owned(), problem, value: text }),
            }
        };
        if !self.is_joint || self.files.len() < 2 || lookups.values.common.contains_key(name) {
            return value_at(index);
        }
        let all = (0..self.files.len()).map(value_at).collect::<Result<std::collections::BTreeSet<_>, _>>()?;
        if all.len() > 1 && place != Place::Text {
            return Err(NamingError::SeveralValues(name.to_owned()));
        }
        let more = (all.len() > LISTED_MAX).then(|| format!("and {} more", all.len() - LISTED_MAX));
        Ok(all.into_iter().take(LISTED_MAX).chain(more).collect::<Vec<_>>().join(", "))
    }

    fn built_in(&self, placeholder: &str, index: usize) -> Result<String, NamingError> {
        if let Some((offset, rest)) = DayOffset::parse(placeholder) {
            let (format, zone) = rest.split_once('@').unwrap_or((rest, "UTC"));
            let format = format.strip_prefix(':').filter(|format| !format.is_empty());
            return self.time(format.unwrap_or("%Y-%m-%d"), zone, Some(offset));
        }
        if let Some(text) = placeholder.strip_prefix("literal:") {
            return Ok(text.to_owned());
        }
        let file = self.files.get(index).map(|one| &one.file);
        let path = file.map_or("", |file| file.path.as_str());
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let (stem, extension) = name.rsplit_once('.').filter(|(stem, _)| !stem.is_empty()).unwrap_or((name, ""));
        let (head, zone) = placeholder.split_once('@').unwrap_or((placeholder, "UTC"));
        let number = |text: &str| {
            let number = text.parse::<usize>().ok().filter(|number| (1..=20).contains(number));
            number.ok_or_else(|| NamingError::NoNumber(placeholder.to_owned()))
        };
        let counter = self.first_number + index as u64;
        Ok(match head.split_once(':').unwrap_or((head, "")) {
            ("name", "") => name.to_owned(),
            ("stem", "") => stem.to_owned(),
            ("ext", "") => extension.to_owned(),
            ("part", place) => stem.split(['_', '-', '.', ' ']).nth(number(place)? - 1).unwrap_or_default().to_owned(),
            ("folder", "") => folder.to_owned(),
            ("path", "") => path.to_owned(),
            ("size", "") => file.map(|file| file.length.to_string()).unwrap_or_default(),
            ("sha256", "") => file.map(|file| file.sha256.to_string()).unwrap_or_default(),
            ("transfer", "") => file.map(|file| file.transfer.to_string()).unwrap_or_default(),
            ("account", "") => self.account.to_owned(),
            ("event", "") => self.event.to_string(),
            ("date", "") => self.time("%Y-%m-%d", zone, None)?,
            ("time", "") => self.time("%H%M%S", zone, None)?,
            ("date" | "time", format) => self.time(format, zone, None)?,
            ("counter", "") => counter.to_string(),
            ("counter", width) => format!("{counter:0width$}", width = number(width)?),
            ("count", "") => self.files.len().to_string(),
            ("files", "") => self.list(),
            ("reason", "") => self.reason.to_owned(),
            _ => return Err(NamingError::UnknownPlaceholder { name: placeholder.to_owned(), known: KNOWN }),
        })
    }

    fn time(&self, format: &str, zone: &str, offset: Option<DayOffset<'_>>) -> Result<String, NamingError> {
        let zone = Zone::parse(zone).map_err(|error| NamingError::UnknownZone(error.to_string()))?.time_zone();
        let mut at = Timestamp::from_millisecond(self.at_ms as i64).unwrap_or_default().to_zoned_datetime(zone);
        if let Some(offset) = offset {
            let holidays = match offset.calendar.zip(self.lookups) {
                Some((name, lookups)) => crate::schedule::holidays(&lookups.integrations, name)
                    .map_err(|error| NamingError::Calendar(error.message))?,
                None => Holidays::default(),
            };
            at = offset.applied_to(&at, &holidays).ok_or(NamingError::NoSuchDay)?;
        }
        jiff::fmt::strtime::format(format, &at).map_err(|_| NamingError::TimeFormat(format.to_owned()))
    }

    fn list(&self) -> String {
        let lines =
            self.files.iter().take(LISTED_MAX).map(|one| format!("{} ({} bytes)", one.file.path, one.file.length));
        let more = (self.files.len() > LISTED_MAX).then(|| format!("and {} more", self.files.len() - LISTED_MAX));
        lines.chain(more).collect::<Vec<_>>().join("\n")
    }
}
