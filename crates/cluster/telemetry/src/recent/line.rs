//! One log line.

use std::borrow::Cow;
use std::fmt::{self, Write};

use tracing::Level;

use super::secrets::{hidden_value, without_secrets};

/// The name of the field in which `tracing` passes the message.
const MESSAGE: &str = "message";
/// Longer messages are truncated, since a line is meant for human readers.
const MESSAGE_BYTES_MAX: usize = 4096;
const VALUE_BYTES_MAX: usize = 1024;
/// The same limit as in `tracing` itself.
const FIELDS_MAX: usize = 32;
/// The approximate memory overhead of a line in bytes, in addition to its texts.
const AROUND_THE_TEXTS: usize = 128;

/// One log line. It uses few allocations, because a node under load logs a line for each event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogLine {
    /// Microseconds since the Unix epoch. The value is unique within a process, so it also identifies the line on its node.
    pub at_us: u64,
    pub level: Level,
    /// The component that logged the line.
    pub target: Cow<'static, str>,
    /// The message and the field values, concatenated.
    texts: String,
    /// The name of each field, and the end of its value in `texts`.
    ends: Vec<(&'static str, usize)>,
}

impl LogLine {
    /// Creates a line without a timestamp, with room for `fields` fields.
    pub(super) fn new(level: Level, target: &'static str, fields: usize) -> Self {
        let ends = Vec::with_capacity(fields.min(FIELDS_MAX));
        Self { at_us: 0, level, target: Cow::Borrowed(target), texts: String::with_capacity(64), ends }
    }

    /// Adds the message or a field. Anything that looks like a secret is hidden.
    pub(super) fn note(&mut self, name: &'static str, value: fmt::Arguments<'_>) {
        if self.ends.len() == FIELDS_MAX {
            return;
        }
        let start = self.texts.len();
        if let Some(hidden) = hidden_value(name) {
            self.texts.push_str(hidden);
        } else {
            // Writing to a String fails only if formatting the value fails.
            let _ = self.texts.write_fmt(value);
            let bytes_max = if name == MESSAGE { MESSAGE_BYTES_MAX } else { VALUE_BYTES_MAX };
            self.texts.truncate(self.texts.floor_char_boundary(start + bytes_max));
            if let Cow::Owned(clean) = without_secrets(&self.texts[start..]) {
                self.texts.replace_range(start.., &clean);
            }
        }
        self.ends.push((name, self.texts.len()));
    }

    fn texts(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let mut start = 0;
        self.ends.iter().map(move |(name, end)| (*name, &self.texts[std::mem::replace(&mut start, *end)..*end]))
    }

    pub fn message(&self) -> &str {
        self.texts().find(|(name, _)| *name == MESSAGE).map_or("", |(_, text)| text)
    }

    /// The fields, in their original order.
    pub fn fields(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.texts().filter(|(name, _)| *name != MESSAGE)
    }

    pub(super) fn cost_bytes(&self) -> usize {
        AROUND_THE_TEXTS + self.texts.capacity() + self.ends.capacity() * size_of::<(&str, usize)>()
    }

    /// The whole line as searchable text: `flotilla_node: a message name=value`.
    pub fn text(&self) -> String {
        let mut text = format!("{}: {}", self.target, self.message());
        for (name, value) in self.fields() {
            // Writing to a String cannot fail.
            let _ = write!(text, " {name}={value}");
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lines_are_truncated_and_secrets_are_hidden() {
        let mut line = LogLine::new(Level::WARN, "flotilla_rest", 5);
        line.note("password", format_args!("swordfish"));
        line.note(MESSAGE, format_args!("{}", "ä".repeat(5000)));
        line.note("account", format_args!("alice"));
        line.note("reason", format_args!("refused flt_abcdefghijklmnopqrstuvwxyz"));
        line.note("long", format_args!("{}", "x".repeat(5000)));
        (0..100).for_each(|number| line.note("n", format_args!("{number}")));
        assert_eq!((line.message().len(), line.fields().count()), (MESSAGE_BYTES_MAX, FIELDS_MAX - 1));
        let text = line.text();
        assert!(text.starts_with("flotilla_rest: ää") && text.contains("ä password=(hidden) account=alice "), "{text}");
        assert!(text.contains(" reason=refused flt_(hidden) long=xx") && !text.contains(&"x".repeat(1025)), "{text}");
    }
}
