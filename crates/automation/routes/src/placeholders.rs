//! Placeholders in names and mails, such as `{stem}-{date:%Y%m%d}-{counter:4}.{ext}`. Substituted values are never expanded again.

use flotilla_model::{EventKind, EventRecord, FilePath, WorkFile};
use flotilla_timetable::Zone;
use jiff::Timestamp;

use crate::NamingError;
use crate::names::abridged;

const KNOWN: &str = "name, stem, ext, part:N, folder, path, size, sha256, transfer, account, event, date, time, counter, count, files, reason, literal:TEXT, partner.NAME";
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
#[derive(Clone, Copy, Debug, Default)]
pub struct Placeholders<'a> {
    pub account: &'a str,
    pub event: u64,
    /// When the file arrived, or when the run was scheduled. It is the same in every attempt.
    pub at_ms: u64,
    pub files: &'a [WorkFile],
    /// The `{counter}` value for the first file.
    pub first_number: u64,
    pub reason: &'a str,
}

impl<'a> Placeholders<'a> {
    pub fn of(event: &'a EventRecord, files: &'a [WorkFile]) -> Self {
        let at_ms = if let EventKind::Scheduled { due_ms, .. } = event.kind { due_ms } else { event.created_ms };
        Self { account: event.account.as_str(), event: event.id.0, at_ms, files, ..Self::default() }
    }

    /// Expands the pattern for the file at `index`. `{{` is a literal brace.
    pub fn fill(&self, pattern: &str, index: usize) -> Result<String, NamingError> {
        self.fill_up_to(pattern, index, TEXT_BYTES_MAX)
    }

    /// Like `fill`, for a name, a folder or a name pattern.
    pub(crate) fn fill_name(&self, pattern: &str, index: usize) -> Result<String, NamingError> {
        self.fill_up_to(pattern, index, NAME_BYTES_MAX)
    }

    fn fill_up_to(&self, pattern: &str, index: usize, bytes_max: usize) -> Result<String, NamingError> {
        let fitting = |text: String| match text.len() {
            length if length <= bytes_max => Ok(text),
            _ => Err(NamingError::TooLong { pattern: abridged(pattern), bytes_max }),
        };
        let (mut text, mut rest) = (String::new(), pattern);
        while let Some((before, behind)) = rest.split_once('{') {
            text += before;
            if let Some(behind) = behind.strip_prefix('{') {
                text.push('{');
                rest = behind;
                continue;
            }
            let (placeholder, behind) = behind.split_once('}').ok_or(NamingError::NotClosed)?;
            text = fitting(text + &self.value(placeholder, index)?)?;
            rest = behind;
        }
        fitting(text + rest)
    }

    fn value(&self, placeholder: &str, index: usize) -> Result<String, NamingError> {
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
            ("date", "") => self.time("%Y-%m-%d", zone)?,
            ("time", "") => self.time("%H%M%S", zone)?,
            ("date" | "time", format) => self.time(format, zone)?,
            ("counter", "") => counter.to_string(),
            ("counter", width) => format!("{counter:0width$}", width = number(width)?),
            ("count", "") => self.files.len().to_string(),
            ("files", "") => self.list(),
            ("reason", "") => self.reason.to_owned(),
            _ => return Err(NamingError::UnknownPlaceholder { name: placeholder.to_owned(), known: KNOWN }),
        })
    }

    fn time(&self, format: &str, zone: &str) -> Result<String, NamingError> {
        let zone = Zone::parse(zone).map_err(|error| NamingError::UnknownZone(error.to_string()))?.time_zone();
        let at = Timestamp::from_millisecond(self.at_ms as i64).unwrap_or_default().to_zoned(zone);
        jiff::fmt::strtime::format(format, &at).map_err(|_| NamingError::TimeFormat(format.to_owned()))
    }

    fn list(&self) -> String {
        let lines =
            self.files.iter().take(LISTED_MAX).map(|one| format!("{} ({} bytes)", one.file.path, one.file.length));
        let more = (self.files.len() > LISTED_MAX).then(|| format!("and {} more", self.files.len() - LISTED_MAX));
        lines.chain(more).collect::<Vec<_>>().join("\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::example;

    #[test]
    fn placeholders_are_expanded_only_once() {
        let files = [example("in/PAY_{date}-7.csv").unwrap(), example(".profile").unwrap()];
        let at_ms = "2027-06-30T22:30:05Z".parse::<Timestamp>().unwrap().as_millisecond() as u64;
        let values = Placeholders { account: "ann", files: &files, at_ms, first_number: 9, ..Placeholders::default() };
        for (pattern, index, expected) in [
            ("{folder}/{stem}.{ext}", 0, "in/PAY_{date}-7.csv"),
            ("{part:1}{part:3}{part:4}", 0, "PAY7"),
            ("{stem}|{ext}|{counter:4}", 1, ".profile||0010"),
            ("{date} {time} {date:%d.%m. %H:%M@Europe/Berlin}", 0, "2027-06-30 223005 01.07. 00:30"),
            ("{{{account}} {count}", 0, "{ann} 2"),
            ("{literal:%DATE%@a:b}", 0, "%DATE%@a:b"),
        ] {
            assert_eq!(values.fill(pattern, index).unwrap(), expected);
        }
        for wrong in ["{nmae}", "{name", "{part:0}", "{counter:999999}", "{date:%}", "{date@Mars}"] {
            assert!(values.fill(wrong, 0).is_err(), "{wrong}");
        }
    }

    #[test]
    fn expanded_texts_are_bounded() {
        let files = vec![example(&["x".repeat(200).as_str(); 20].join("/")).unwrap(); 200];
        let values = Placeholders { files: &files, ..Placeholders::default() };
        assert!(values.fill("{files}", 0).is_ok() && values.fill_name("{path}", 0).is_ok());
        assert!(values.fill(&"{files}".repeat(1000), 0).unwrap_err().to_string().contains("more than 1048576 bytes"));
        assert!(values.folder("{path}/{path}", 0).unwrap_err().to_string().contains("more than 4096 bytes"));
        assert!(values.patterns(&["{files}".to_owned()]).is_err());
    }
}
