//! Tells which parts of a period an answer does not cover, so that an empty or short answer is never taken for the whole truth.

use std::ops::ControlFlow;

use flotilla_api::{RecordGap, RecordGapCause, from_ms};
use flotilla_history::{Coverage, GapCause, Hint, Order, Query};
use flotilla_model::{AccountName, ActivityKind, StartCause, State, Stream, TransferId, history, transfers};

use super::{RecordSearch, Records};
use crate::Admin;
use crate::error::ApiError;
use crate::problems::Code;
use crate::server::Scope;

/// The segments that one answer names for each cause. The status names all damaged ones.
const NAMED_MAX: usize = 5;

impl RecordSearch<'_> {
    /// `last` is the id of the answer's last row, if further rows match. The gaps beyond it belong to the next page.
    pub(crate) fn gaps(&self, records: Records<'_>, coverage: &Coverage, last: Option<u64>) -> Vec<RecordGap> {
        let state = records.state;
        let query = &self.query;
        let time_of = |id: u64| match self.stream {
            Stream::Activity => Some(id / 1000),
            _ => records.history.transfer(state, TransferId(id)).0.map(|row| row.stored_ms),
        };
        let end_ms = last.or(coverage.resume_after).and_then(time_of);
        let (from_ms, to_ms) = match query.order {
            Order::NewestFirst => (end_ms, None),
            Order::OldestFirst => {
                (query.after.and_then(|id| time_of(id).or_else(|| time_of(id.checked_add(1)?))), end_ms)
            }
        };
        let since_ms = query.since_ms.max(from_ms).unwrap_or(0);
        let until_ms = query.until_ms.unwrap_or(u64::MAX).min(to_ms.map_or(u64::MAX, |at_ms| at_ms + 1));
        let overlaps = |(first_ms, last_ms): &(u64, u64)| *last_ms >= since_ms && *first_ms < until_ms;

        let mut gaps = unreadable(coverage);
        gaps.extend(
            coverage.begins_ms.filter(|at_ms| since_ms < *at_ms).map(|at_ms| beginning(state, self.stream, at_ms)),
        );
        let lost =
            state.history.losses(self.stream).chain(&coverage.losses).map(|lost| (lost.oldest_ms, lost.newest_ms));
        let reason = "are lost: the history could not be written, or a damaged segment was discarded";
        gaps.extend(between(RecordGapCause::Lost, lost.filter(overlaps), reason));
        let restores = transfers::restore_gaps_ms(state).into_iter().filter(overlaps);
        let reason = "may be missing: the cluster was restored, recovered or promoted from an earlier state";
        gaps.extend(restores.filter_map(|one| between(RecordGapCause::Restore, std::iter::once(one), reason)));
        gaps.extend(self.erased(state, since_ms).or_else(|| self.erased_senders(records, since_ms, until_ms)));
        if coverage.resume_after.is_some() {
            gaps.push(stopped("the search has stopped at its limit on work", query.order, end_ms));
        }
        gaps
    }

    /// Names no account, because the purpose of an erasure may be to forget the name.
    fn erased(&self, state: &State, since_ms: u64) -> Option<RecordGap> {
        let is_meant = |account: &AccountName, until_ms: u64| {
            self.account.is_none_or(|only| only == account.as_str()) && self.scope.covers_at(state, account, until_ms)
        };
        let erasures = state.history.erasures().iter().filter(|(account, row)| is_meant(account, row.until_ms));
        let until = from_ms(erasures.map(|(_, row)| row.until_ms).max().filter(|until_ms| *until_ms > since_ms)?);
        let whose =
            if self.account.is_some() { "the account's records" } else { "the records of at least one account" };
        let detail = format!("{whose} from before {until:.0} were erased");
        Some(RecordGap { cause: RecordGapCause::Erased, since: None, until: Some(until), segment: None, detail })
    }

    /// A received file is listed through its sender's transfer, which is erased with the sender's records.
    fn erased_senders(&self, records: Records<'_>, since_ms: u64, until_ms: u64) -> Option<RecordGap> {
        let Records { state, history } = records;
        let erased_ms = state.history.erasures().values().map(|row| row.requested_ms).max();
        let erased_ms = erased_ms.filter(|at_ms| self.stream == Stream::Transfers && *at_ms > since_ms)?;
        let hint = Hint::All(vec![self.scope.hint(self.account), Hint::Kind(ActivityKind::Receive)]);
        let since_ms = Some(since_ms);
        let until_ms = Some(until_ms.min(erased_ms + 1));
        let mut has_received = false;
        let coverage = history.activity(state, &Query { since_ms, until_ms, hint, ..Query::default() }, |_, row| {
            has_received = row.kind == ActivityKind::Receive
                && self.account.is_none_or(|only| only == row.account.as_str())
                && self.scope.covers_at(state, &row.account, row.at_ms);
            if has_received { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        let until = from_ms(erased_ms);
        let detail = format!(
            "files received before {until:.0} may be missing, because another account's records were erased; the activity log lists them"
        );
        let gap = RecordGap { cause: RecordGapCause::Erased, since: None, until: Some(until), segment: None, detail };
        (has_received || coverage.resume_after.is_some()).then_some(gap)
    }
}

impl Admin {
    /// Records are read from this node's own state, so that this also works without a majority.
    pub(crate) fn gap_of_newest(&self) -> Option<RecordGap> {
        let detail = "the newest records may be missing: this node cannot reach a primary with a majority".to_owned();
        let gap = RecordGap { cause: RecordGapCause::Unreachable, since: None, until: None, segment: None, detail };
        self.parts().facts.may_be_behind().then_some(gap)
    }
}

fn beginning(state: &State, stream: Stream, at_ms: u64) -> RecordGap {
    let until = from_ms(at_ms);
    let (cause, detail) = match history::coverage_start(state, stream).map(|start| start.cause) {
        Some(StartCause::Retention) => {
            let retention_ms = history::retention_ms(state, stream);
            let was_shorter = at_ms > state.clock_ms().saturating_sub(retention_ms);
            let reason = if was_shorter { "was shorter than today's" } else { "is" };
            let days = retention_ms / 86_400_000;
            (
                RecordGapCause::Retention,
                format!("records from before {until:.0} are no longer kept: the retention {reason} {days} days"),
            )
        }
        _ => (
            RecordGapCause::BeforeHistory,
            format!(
                "records from before {until:.0} may be missing: a limit on rows removed them when the cluster had no history"
            ),
        ),
    };
    RecordGap { cause, since: None, until: Some(until), segment: None, detail }
}

/// One gap for all periods of a cause.
fn between(cause: RecordGapCause, periods: impl Iterator<Item = (u64, u64)>, reason: &str) -> Option<RecordGap> {
    let (since_ms, until_ms) = periods.reduce(|all, one| (all.0.min(one.0), all.1.max(one.1)))?;
    let since = from_ms(since_ms);
    let until = from_ms(until_ms);
    let detail = format!("records between {since:.0} and {until:.0} {reason}");
    Some(RecordGap { cause, since: Some(since), until: Some(until), segment: None, detail })
}

/// The segments that the answer needed and could not use.
fn unreadable(coverage: &Coverage) -> Vec<RecordGap> {
    let of = |cause: GapCause| coverage.gaps.iter().filter(move |gap| gap.cause == cause);
    let periods = |cause: GapCause| of(cause).map(|gap| (gap.from_ms, gap.until_ms));
    let mut gaps = Vec::new();
    for (cause, shown, of_one, of_many) in [
        (GapCause::Damaged, RecordGapCause::Damaged, "is damaged", "are damaged"),
        (
            GapCause::Unreachable,
            RecordGapCause::Unreachable,
            "is not served by any node or object store",
            "are not served",
        ),
    ] {
        for gap in of(cause).take(NAMED_MAX) {
            let reason = format!("cannot be read: segment {} of the history {of_one}", gap.segment);
            let described = between(shown, std::iter::once((gap.from_ms, gap.until_ms)), &reason);
            gaps.extend(described.map(|described| RecordGap { segment: Some(gap.segment.to_string()), ..described }));
        }
        let reason = format!("cannot be read: further segments of the history {of_many}");
        gaps.extend(between(shown, periods(cause).skip(NAMED_MAX), &reason));
    }
    let reason = "cannot be searched yet: this node is building its index";
    gaps.extend(between(RecordGapCause::Indexing, periods(GapCause::Indexing), reason));
    gaps
}

/// The gap beyond the last record that was read.
pub(crate) fn stopped(reason: &str, order: Order, at_ms: Option<u64>) -> RecordGap {
    let at = at_ms.map(from_ms);
    let (since, until, rest) = match (order, at) {
        (_, None) => (None, None, "further records".to_owned()),
        (Order::NewestFirst, Some(at)) => (None, Some(at), format!("records from before {at:.0}")),
        (Order::OldestFirst, Some(at)) => (Some(at), None, format!("records from after {at:.0}")),
    };
    let detail = format!("{reason}, so {rest} are not included");
    RecordGap { cause: RecordGapCause::Stopped, since, until, segment: None, detail }
}

/// The error for a record that may exist where this node cannot read it. `what` is a noun with its id.
pub(crate) fn unreadable_record(what: &str, reason: &str) -> ApiError {
    ApiError::new(Code::HistoryUnreadable, format!("{what} cannot be looked up: {reason}"))
        .remedy("try again later or on another node; 'flotilla doctor' checks the history")
}

/// The error for a record that was not found, or that the caller may not see. `what` is a noun with its id.
pub(crate) fn missing(
    records: Records<'_>,
    stream: Stream,
    id: u64,
    scope: &Scope,
    coverage: &Coverage,
    what: &str,
) -> ApiError {
    let details = |gaps: Vec<RecordGap>| gaps.into_iter().map(|gap| gap.detail).collect::<Vec<_>>().join("; ");
    if !coverage.gaps.is_empty() {
        return unreadable_record(what, &details(unreadable(coverage)));
    }
    let error = ApiError::not_found(format!("there is no {what}"));
    if stream == Stream::Transfers && (id == 0 || id > records.state.last_transfer().0) {
        return error.remedy("no transfer has had this number; search with 'flotilla transfer list'");
    }
    // The number of an activity tells its time.
    let since_ms = (stream == Stream::Activity).then_some(id / 1000);
    let query = Query { since_ms, until_ms: since_ms.map(|at_ms| at_ms + 1), ..Query::default() };
    let gaps = RecordSearch { stream, query, scope, account: None }.gaps(records, coverage, None);
    if gaps.is_empty() {
        return error.remedy("check the number");
    }
    let error = ApiError::not_found(format!("there is no {what} any longer, or never was: {}", details(gaps)));
    error.remedy("'flotilla archive list --transfer ID' may still find the files of a transfer")
}
