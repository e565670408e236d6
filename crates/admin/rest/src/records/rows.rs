//! Collects the rows of a search. A search may match hundreds of millions of rows, so it ends when it has enough.

use std::ops::ControlFlow;

use flotilla_api::{RecordGap, RecordPage};
use flotilla_history::{Coverage, Order};

use super::{RecordSearch, Records, stopped};
use crate::listing::{Found, Part, SortKey, select};

/// The matching rows that a page of the console counts, unless it lies further back.
const COUNTED_MAX: usize = 2000;
/// The newest matching rows that are sorted by another column than the time.
const SORTED_MAX: usize = 10_000;

/// The rows of a page that continues with a cursor.
pub(crate) struct PageRows<T> {
    items: Vec<T>,
    limit: usize,
    last: Option<u64>,
    has_more: bool,
}

impl<T> PageRows<T> {
    pub(crate) fn new(limit: usize) -> Self {
        Self { items: Vec::new(), limit, last: None, has_more: false }
    }

    pub(crate) fn add(&mut self, id: u64, describe: impl FnOnce() -> T) -> ControlFlow<()> {
        self.has_more = self.items.len() >= self.limit;
        if self.has_more {
            return ControlFlow::Break(());
        }
        self.items.push(describe());
        self.last = Some(id);
        ControlFlow::Continue(())
    }

    pub(crate) fn page(self, records: Records<'_>, search: &RecordSearch<'_>, coverage: &Coverage) -> RecordPage<T> {
        let last = self.last.filter(|_| self.has_more);
        let (next_cursor, gaps) = (last.or(coverage.resume_after), search.gaps(records, coverage, last));
        RecordPage { items: self.items, next_cursor, gaps }
    }
}

/// A numbered page of the console.
pub struct FoundRecords<T> {
    pub found: Found<T>,
    /// More rows match than were counted.
    pub has_more: bool,
    pub gaps: Vec<RecordGap>,
}

/// The rows of a numbered page, and a bounded count of all matches.
pub(crate) struct CountedRows<T> {
    part: Part,
    items: Vec<T>,
    total: usize,
    /// The id and the time of the last row that was counted.
    last: Option<(u64, u64)>,
    has_more: bool,
}

impl<T> CountedRows<T> {
    pub(crate) fn new(part: Part) -> Self {
        Self { part, items: Vec::new(), total: 0, last: None, has_more: false }
    }

    pub(crate) fn order(&self) -> Order {
        if self.part.sort == "time" { Order::OldestFirst } else { Order::NewestFirst }
    }

    fn is_sorted(&self) -> bool {
        !["", "time", "-time"].contains(&self.part.sort.as_str())
    }

    pub(crate) fn add(&mut self, id: u64, at_ms: u64, describe: impl FnOnce() -> T) -> ControlFlow<()> {
        let shown = self.part.skip..self.part.skip.saturating_add(self.part.take);
        self.has_more =
            self.total >= if self.is_sorted() { SORTED_MAX } else { COUNTED_MAX.max(shown.end.saturating_add(1)) };
        if self.has_more {
            return ControlFlow::Break(());
        }
        if self.is_sorted() || shown.contains(&self.total) {
            self.items.push(describe());
        }
        (self.total, self.last) = (self.total + 1, Some((id, at_ms)));
        ControlFlow::Continue(())
    }

    /// `key` gives the value of a row in a column.
    pub(crate) fn found(
        self,
        records: Records<'_>,
        search: &RecordSearch<'_>,
        coverage: &Coverage,
        key: impl for<'a> Fn(&'a T, &str) -> SortKey<'a>,
    ) -> FoundRecords<T> {
        let last = self.last.filter(|_| self.has_more);
        let mut gaps = search.gaps(records, coverage, last.map(|(id, _)| id));
        let has_more = self.has_more || coverage.resume_after.is_some();
        if !self.is_sorted() {
            return FoundRecords { found: Found { items: self.items, total: self.total }, has_more, gaps };
        }
        let reason = format!("only the newest {SORTED_MAX} matches are sorted");
        gaps.extend(last.map(|(_, at_ms)| stopped(&reason, Order::NewestFirst, Some(at_ms))));
        FoundRecords { found: select(self.items.into_iter(), &self.part, key), has_more, gaps }
    }
}
