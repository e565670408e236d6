//! The bounded ring of lines.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use parking_lot::Mutex;

use super::line::LogLine;
use super::rate_limit::LineRateLimit;

/// An idle node logs a few lines an hour, and a node with problems logs a few a second, so the ring holds hours of lines in a few
/// megabytes. When either limit is exceeded, the oldest line is dropped and counted.
const LINES_MAX: usize = 10_000;
const BYTES_MAX: usize = 4 << 20;
/// The size limit of one response, so that it fits into a message between nodes.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// A cheap handle to this process's most recent lines.
#[derive(Clone, Default)]
pub struct RecentLines(Arc<Mutex<Ring>>);

#[derive(Default)]
struct Ring {
    lines: VecDeque<Arc<LogLine>>,
    bytes: usize,
    lost: u64,
    last_us: u64,
    of_routes: LineRateLimit,
}

/// A range of lines, and the order in which to return them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Span {
    /// The lines before this time, newest first.
    Before(u64),
    /// The lines after this time, oldest first.
    After(u64),
}

impl Span {
    /// All lines, newest first.
    pub fn newest() -> Self {
        Self::Before(u64::MAX)
    }
}

/// The result of a search in the ring.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selection {
    pub lines: Vec<LogLine>,
    /// Whether more matching lines follow the last one returned.
    pub has_more: bool,
    /// The number of lines in the ring, whether or not they match.
    pub kept: u64,
    /// Lines dropped since the process started, to make room or because routes exceeded their rate limit.
    pub lost: u64,
    /// The times of the first and last lines in the ring; 0 if it is empty.
    pub oldest_us: u64,
    pub newest_us: u64,
}

impl RecentLines {
    /// Whether the next line from a route should be kept.
    pub(super) fn takes_of_route(&self) -> bool {
        let second = since_epoch().as_secs();
        let mut ring = self.0.lock();
        let takes = ring.of_routes.take(second);
        ring.lost += u64::from(!takes);
        takes
    }

    /// Keeps a line, identified by its wall-clock time. The time is bumped if the clock has not advanced or has gone back.
    pub(super) fn keep(&self, mut line: LogLine) {
        let now_us = u64::try_from(since_epoch().as_micros()).unwrap_or(u64::MAX);
        let mut ring = self.0.lock();
        line.at_us = now_us.max(ring.last_us + 1);
        ring.push(line);
    }

    /// Returns the lines in `span` that match `wanted`.
    pub fn select(&self, span: Span, limit: usize, wanted: impl Fn(&LogLine) -> bool) -> Selection {
        // Search a copy, so that threads that log do not wait for the search.
        let (lines, lost, newest_us) = {
            let ring = self.0.lock();
            (ring.lines.iter().cloned().collect::<Vec<_>>(), ring.lost, ring.last_us)
        };
        let fitting: Box<dyn Iterator<Item = &Arc<LogLine>>> = match span {
            Span::Before(end_us) => Box::new(lines.iter().rev().filter(move |line| line.at_us < end_us)),
            Span::After(start_us) => Box::new(lines.iter().filter(move |line| line.at_us > start_us)),
        };
        let mut fitting = fitting.filter(|line| wanted(line));
        let mut found = Vec::new();
        let mut bytes = 0;
        let mut has_more = false;
        for line in fitting.by_ref() {
            bytes += line.cost_bytes();
            if found.len() == limit || bytes > ANSWER_BYTES_MAX {
                has_more = true;
                break;
            }
            found.push(LogLine::clone(line));
        }
        Selection {
            lines: found,
            has_more,
            kept: lines.len() as u64,
            lost,
            oldest_us: lines.first().map_or(0, |line| line.at_us),
            newest_us,
        }
    }
}

fn since_epoch() -> Duration {
    flotilla_clock::machine_time().duration_since(UNIX_EPOCH).unwrap_or_default()
}

impl Ring {
    fn push(&mut self, line: LogLine) {
        self.last_us = line.at_us;
        self.bytes += line.cost_bytes();
        self.lines.push_back(Arc::new(line));
        while self.lines.len() > LINES_MAX || self.bytes > BYTES_MAX {
            let Some(oldest) = self.lines.pop_front() else { break };
            self.bytes -= oldest.cost_bytes();
            self.lost += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    fn recent(messages: impl IntoIterator<Item = String>) -> RecentLines {
        let recent = RecentLines::default();
        for message in messages {
            let mut line = LogLine::new(Level::INFO, "test", 1);
            line.note("message", format_args!("{message}"));
            recent.keep(line);
        }
        recent
    }

    fn messages(selection: &Selection) -> Vec<&str> {
        selection.lines.iter().map(|line| line.message()).collect()
    }

    #[test]
    fn lines_can_be_paged_from_either_end() {
        let recent = recent((1..=5).map(|number| number.to_string()));
        let first = recent.select(Span::newest(), 2, |_| true);
        assert_eq!((messages(&first), first.has_more, first.kept, first.lost), (vec!["5", "4"], true, 5, 0));
        let rest = recent.select(Span::Before(first.lines[1].at_us), 10, |line| line.message() != "2");
        assert_eq!((messages(&rest), rest.has_more), (vec!["3", "1"], false));
        let since = recent.select(Span::After(rest.lines[0].at_us), 10, |_| true);
        assert_eq!((messages(&since), since.newest_us), (vec!["4", "5"], first.lines[0].at_us));
        let none = recent.select(Span::After(first.newest_us), 10, |_| true);
        assert!(none.lines.is_empty() && !none.has_more);
    }

    #[test]
    fn the_oldest_lines_are_dropped_and_counted() {
        let many = recent((0..LINES_MAX + 3).map(|number| number.to_string())).select(Span::newest(), 1, |_| true);
        assert_eq!((many.kept, many.lost), (LINES_MAX as u64, 3));
        let large = recent((0..2000).map(|_| "x".repeat(4000)));
        let found = large.select(Span::newest(), 2000, |_| true);
        assert!(found.kept < 1100 && found.lost > 900, "{} kept", found.kept);
        assert!(found.has_more && found.lines.len() < 300, "an answer is bounded: {}", found.lines.len());
    }

    #[test]
    fn no_two_lines_have_the_same_time() {
        let recent = recent((0..1000).map(|_| String::new()));
        let found = recent.select(Span::newest(), 1000, |_| true);
        assert!(found.lines.is_sorted_by(|later, earlier| later.at_us > earlier.at_us));
    }
}
