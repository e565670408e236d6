//! Parses client commands.

use flotilla_model::TIME_MAX_MS;

/// An upper-case verb and its argument.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Command {
    pub(crate) verb: String,
    pub(crate) argument: Vec<u8>,
}

impl Command {
    pub(crate) fn parse(line: &[u8]) -> Self {
        let end = line.iter().position(|byte| *byte == b' ').unwrap_or(line.len());
        let verb = String::from_utf8_lossy(&line[..end]).to_ascii_uppercase();
        // Names may begin and end with spaces, so strip only the space after the verb.
        Self { verb, argument: line.get(end + 1..).unwrap_or_default().to_vec() }
    }

    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.argument).trim().to_owned()
    }
}

/// Parses `20260131080000`, with an optional fraction of a second. Returns `None` if the time is malformed or out of range for a file.
pub(crate) fn read_time(text: &str) -> Option<u64> {
    let digits = text.split('.').next()?;
    let time = jiff::civil::DateTime::strptime("%Y%m%d%H%M%S", digits).ok()?;
    let at = time.to_zoned_datetime(jiff::tz::TimeZone::UTC).ok()?.timestamp();
    u64::try_from(at.as_millisecond()).ok().filter(|at_ms| *at_ms <= TIME_MAX_MS)
}

pub(crate) fn show_time(at_ms: u64) -> String {
    let at = jiff::Timestamp::from_millisecond(at_ms.min(TIME_MAX_MS) as i64);
    at.unwrap_or_default().strftime("%Y%m%d%H%M%S").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_split_after_the_verb() {
        let command = Command::parse(b"stor  a b ");
        assert_eq!((command.verb.as_str(), command.argument.as_slice()), ("STOR", &b" a b "[..]));
        assert_eq!(Command::parse(b"PWD"), Command { verb: "PWD".to_owned(), argument: Vec::new() });
    }

    #[test]
    fn times_round_trip() {
        assert_eq!(read_time("20260131080000"), Some(1_769_846_400_000));
        assert_eq!(read_time("20260131080000.123"), Some(1_769_846_400_000));
        assert_eq!(show_time(1_769_846_400_000), "20260131080000");
        for wrong in ["", "2026", "20261331080000", "19600101000000", "99991230000001", "99991231235959"] {
            assert_eq!(read_time(wrong), None, "{wrong}");
        }
        assert_eq!(read_time("99991230000000"), Some(TIME_MAX_MS));
        assert_eq!(show_time(u64::MAX), "99991230000000");
    }
}
