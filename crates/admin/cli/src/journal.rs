//! Prefixes lines for systemd's journal with their priority, such as `<4>`, as `sd-daemon(3)` specifies. Elsewhere the prefix would be
//! noise.

use std::env;
use std::fmt;
use std::io::stderr;

use rustix::fs::fstat;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

pub(crate) const ERROR: u8 = 3;

/// Whether standard error goes to the journal. `JOURNAL_STREAM` holds the device and inode of the stream that systemd connected.
pub fn reads_standard_error() -> bool {
    let Ok(named) = env::var("JOURNAL_STREAM") else { return false };
    fstat(stderr()).is_ok_and(|file| named == format!("{}:{}", file.st_dev, file.st_ino))
}

/// Prefixes every line, because the journal reads lines individually.
pub(crate) fn with_priority(text: &str, priority: u8) -> String {
    text.lines().map(|line| format!("<{priority}>{line}\n")).collect()
}

/// Writes events as `format` does, adding their priority if they go to the journal.
pub struct Prioritised<F> {
    pub format: F,
    pub is_for_journal: bool,
}

impl<S, N, F> FormatEvent<S, N> for Prioritised<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        if !self.is_for_journal {
            return self.format.format_event(context, writer, event);
        }
        let mut text = String::new();
        self.format.format_event(context, Writer::new(&mut text), event)?;
        writer.write_str(&with_priority(&text, priority(*event.metadata().level())))
    }
}

/// The priority number defined by syslog(3).
fn priority(level: Level) -> u8 {
    match level {
        Level::ERROR => ERROR,
        Level::WARN => 4,
        Level::INFO => 6,
        Level::DEBUG | Level::TRACE => 7,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_has_its_priority() {
        assert_eq!(
            with_priority("nothing was made, since\n  a port is taken\n", 3),
            "<3>nothing was made, since\n<3>  a port is taken\n"
        );
    }
}
