//! `deadlines`: how each account stands with each of its expectations.

use actix_web::web;
use flotilla_api::{CountedFileView, DeadlineResultView, DeadlineView, DeadlinesQuery, KeyedPage, from_ms};
use flotilla_model::{
    AccountName, CountedFile, Deadline, DeadlineState, DeadlineWatch, Expectation, ExpectationKey, ExpectationOwner,
    State, expectations, transfers,
};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use serde::{Deserialize, Serialize};

use super::owner_cursor::OwnerCursor;
use super::reports::accounts_of;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::problems::Code;
use crate::server::{ReadOf, Scope, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Routes);
    routes
        .get("/deadlines", list)
        .named("listDeadlines", "The states of expected files")
        .explained("One item for each account and each expectation that applies to it, ordered by account.")
        .refuses(&[Code::NotFound]);
}

/// One account and one of its expectations.
struct DeadlineRow<'a> {
    account: &'a AccountName,
    key: &'a ExpectationKey,
    expectation: &'a Expectation,
    watch: Option<&'a DeadlineWatch>,
    shown: Option<&'a Deadline>,
}

impl DeadlineRow<'_> {
    fn state(&self) -> &'static str {
        match self.shown {
            _ if self.expectation.is_paused => DeadlineView::PAUSED,
            Some(deadline) => deadline.state.name(),
            None => DeadlineState::Waiting.name(),
        }
    }

    fn group(&self) -> Option<&str> {
        if let ExpectationOwner::Group(group) = &self.key.owner { Some(group.as_str()) } else { None }
    }

    fn due_ms(&self) -> u64 {
        self.shown.map_or(u64::MAX, |deadline| deadline.times.due_ms)
    }

    /// The position of the state in [`DeadlineView::states`].
    fn urgency(&self) -> usize {
        DeadlineView::states().position(|name| name == self.state()).unwrap_or_default()
    }
}

fn rows<'a>(state: &'a State, is_wanted: impl Fn(&AccountName) -> bool) -> impl Iterator<Item = DeadlineRow<'a>> {
    let now_ms = now_ms();
    let most = if state.expectations.is_empty() { 0 } else { usize::MAX };
    let accounts = state.partners.accounts().iter().take(most).map(|(account, _)| account);
    accounts.filter(move |account| is_wanted(account)).flat_map(move |account| rows_of(state, account, now_ms))
}

fn rows_of<'a>(state: &'a State, account: &'a AccountName, now_ms: u64) -> impl Iterator<Item = DeadlineRow<'a>> {
    expectations::expectations_for(state, account).map(move |(key, expectation)| {
        let watch = state.expectations.deadline_watch(&(account.clone(), key.clone()), expectation);
        DeadlineRow { account, key, expectation, watch, shown: watch.and_then(|watch| watch.shown(now_ms)) }
    })
}

fn check_state_name(query: &DeadlinesQuery) -> Result<(), ApiError> {
    if query.state.as_deref().is_none_or(|wanted| DeadlineView::states().any(|name| name == wanted)) {
        return Ok(());
    }
    let names: Vec<_> = DeadlineView::states().collect();
    Err(ApiError::invalid("state", format!("the state must be one of {}", names.join(", "))))
}

fn matches_account(scope: &Scope, query: &DeadlinesQuery, account: &AccountName) -> bool {
    query.account.as_deref().is_none_or(|wanted| wanted == account.as_str()) && scope.covers(account)
}

fn matches_row(state: &State, scope: &Scope, query: &DeadlinesQuery, row: &DeadlineRow<'_>) -> bool {
    let has_group = |group: &str| row.group() == Some(group) && !scope.view(state).hides_group(group);
    query.group.as_deref().is_none_or(has_group)
        && query.name.as_deref().is_none_or(|wanted| wanted == row.key.name.as_str())
        && query.state.as_deref().is_none_or(|wanted| wanted == row.state())
}

/// Orders the rows of one account: its own expectations, then those of its groups.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum DeadlineRowKey {
    Own {
        name: String,
    },
    Group {
        group: String,
        name: String,
    },
    /// The reader may not learn the group's name, so the key has its position among the account's groups.
    HiddenGroup {
        position: usize,
        name: String,
    },
}

fn key_of(state: &State, scope: &Scope, row: &DeadlineRow<'_>) -> DeadlineRowKey {
    let name = row.key.name.to_string();
    match row.group() {
        None => DeadlineRowKey::Own { name },
        Some(group) if scope.view(state).hides_group(group) => {
            let position = state.settings_of(row.account).groups().iter().position(|one| one.as_str() == group);
            DeadlineRowKey::HiddenGroup { position: position.unwrap_or_default(), name }
        }
        Some(group) => DeadlineRowKey::Group { group: group.to_owned(), name },
    }
}

pub async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<DeadlinesQuery>,
) -> Result<web::Json<KeyedPage<DeadlineView>>, ApiError> {
    let state = admin.view().state;
    let cursor =
        OwnerCursor::<AccountName, DeadlineRowKey>::new(&state, query.cursor, query.after.as_deref(), query.limit)?;
    // For a mistyped name, an empty list would suggest that nothing is missing.
    for owner in [(query.account.as_deref(), None), (None, query.group.as_deref())] {
        if owner != (None, None) {
            accounts_of(&state, &scope, owner)?;
        }
    }
    check_state_name(&query)?;

    let now_ms = now_ms();
    let accounts = state.partners.accounts().iter().map(|(account, _)| account);
    let is_wanted = |row: &DeadlineRow<'_>| matches_row(&state, &scope, &query, row);
    Ok(web::Json(cursor.page_by_owner(
        accounts.filter(|account| matches_account(&scope, &query, account)),
        AccountName::clone,
        |account| rows_of(&state, account, now_ms).filter(is_wanted).collect(),
        |row| key_of(&state, &scope, row),
        |row| scope.shown(&state, describe(&state, &row)),
    )))
}

/// Returns a range of the matching rows, and their number. `text` is a part of the account's or the expectation's name.
pub fn search(
    admin: &Admin,
    ReadOf(scope): &ReadOf,
    query: &DeadlinesQuery,
    text: &str,
    part: &Part,
) -> Result<Found<DeadlineView>, ApiError> {
    check_state_name(query)?;
    let state = admin.view().state;
    let text = text.trim().to_lowercase();
    let has_text = |name: &str| text.is_empty() || name.to_lowercase().contains(&text);
    let all = rows(&state, |account| matches_account(scope, query, account));
    let matching = all.filter(|row| {
        matches_row(&state, scope, query, row) && (has_text(row.account.as_str()) || has_text(row.key.name.as_str()))
    });
    let found = select(matching, part, |row, column| match column {
        "name" => SortKey::Text(row.key.name.as_str()),
        "due" => SortKey::Number(row.due_ms()),
        // Within one state, the earliest deadline comes first. Times in milliseconds need fewer than 56 bits.
        "state" => SortKey::Number(((row.urgency() as u64) << 56) | (row.due_ms() & (u64::MAX >> 8))),
        _ => SortKey::Text(row.account.as_str()),
    });
    Ok(found.map(|row| scope.shown(&state, describe(&state, &row))))
}

fn count<'a>(rows: impl Iterator<Item = DeadlineRow<'a>>) -> Vec<(&'static str, u64)> {
    let mut counts: Vec<_> = DeadlineView::states().map(|name| (name, 0)).collect();
    rows.for_each(|row| counts[row.urgency()].1 += 1);
    counts
}

/// The figures of all rows that a reader may see.
pub struct DeadlineTotals {
    /// The number of rows in each state, the most urgent first.
    pub counts: Vec<(&'static str, u64)>,
    /// The number of rows by the result of their latest deadline that has passed. A row's state usually describes the next deadline.
    pub last_results: [(&'static str, usize); 3],
    pub most_urgent: Vec<DeadlineView>,
}

/// Reads each row once, because looking the rows up is most of the cost.
pub fn totals(admin: &Admin, ReadOf(scope): &ReadOf, urgent_max: usize) -> DeadlineTotals {
    let state = admin.view().state;
    let mut all: Vec<_> = rows(&state, |account| scope.covers(account)).collect();
    let active = all.iter().filter(|row| !row.expectation.is_paused);
    let results: Vec<_> = active.filter_map(|row| Some(row.watch?.passed.as_ref()?.state)).collect();
    let last_results = [DeadlineState::Met, DeadlineState::Late, DeadlineState::Missing]
        .map(|wanted| (wanted.name(), results.iter().filter(|result| **result == wanted).count()));

    all.sort_by_cached_key(|row| (row.urgency(), row.due_ms()));
    let most_urgent = all.iter().take(urgent_max).map(|row| scope.shown(&state, describe(&state, row))).collect();
    DeadlineTotals { counts: count(all.into_iter()), last_results, most_urgent }
}

/// The rows that are missing, or those that are late. Every console page calls this, so it reads no other rows.
pub fn missed(state: &State, wanted: DeadlineState) -> Vec<&(AccountName, ExpectationKey)> {
    let now_ms = now_ms();
    let found = state.expectations.missed_watches().filter_map(|(key, watch)| {
        watch.shown(now_ms).filter(|shown| shown.state == wanted)?;
        // The primary may not have removed the watch of a paused or replaced expectation yet.
        state.expectations.deadline_watch(key, expectations::watched_expectation(state, key)?).map(|_| key)
    });
    found.collect()
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct DeadlineLabels {
    state: &'static str,
}

pub(super) fn metrics(registry: &mut Registry, state: &State) {
    let family = Family::<DeadlineLabels, Gauge>::default();
    for (state, count) in count(rows(state, |_| true)) {
        family.get_or_create(&DeadlineLabels { state }).set(super::metrics::clamp(count));
    }
    registry.register("deadlines", "Expectations of accounts, by the state of their deadline", family);

    let uncertain: Gauge = Gauge::default();
    uncertain.set(super::metrics::clamp(
        rows(state, |_| true).filter(|row| uncertainty(state, row).is_some()).count() as u64
    ));
    registry.register("uncertain_deadlines", "Expectations of accounts whose result may be wrong", uncertain);
}

fn uncertainty(state: &State, row: &DeadlineRow<'_>) -> Option<&'static str> {
    expectations::deadline_uncertainty(state, row.expectation, row.watch?, row.shown?)
}

/// The remark on the earlier results that the view lists.
fn earlier_uncertainty(state: &State, row: &DeadlineRow<'_>) -> Option<String> {
    let watch = row.watch?;
    let periods = expectations::uncertain_periods_ms(state);
    let is_uncertain = |due_ms: &u64| periods.iter().any(|(first_ms, last_ms)| (first_ms..=last_ms).contains(&due_ms));
    let passed = watch.passed.iter().map(|passed| passed.times.due_ms);
    let count = watch.earlier.iter().map(|(due_ms, _)| *due_ms).chain(passed).filter(is_uncertain).count();
    (count > 0).then(|| format!("earlier results that are uncertain after a doubt about the time: {count}"))
}

/// The remark for a deadline that counts an upload which goes nowhere.
fn remark_on_undelivered(state: &State, row: &DeadlineRow<'_>) -> Option<String> {
    row.shown?.files.iter().find_map(|file| {
        let upload = state.transfer(file.transfer?).filter(|upload| upload.account == *row.account)?;
        state.undelivered(upload).map(|_| format!("{} has arrived, but nothing delivers it", file.path))
    })
}

fn describe(state: &State, row: &DeadlineRow<'_>) -> DeadlineView {
    let times = row.shown.map(|shown| shown.times);
    let mail = row.shown.and_then(|shown| shown.mail.as_ref());
    let next = row.watch.and_then(|watch| watch.next.as_ref());
    let results = row.watch.into_iter().flat_map(|watch| {
        let passed = watch.passed.iter().map(|passed| (passed.times.due_ms, passed.state));
        passed.chain(watch.earlier.iter().rev().copied())
    });
    let file = |file: &CountedFile| CountedFileView {
        path: file.path.to_string(),
        size_bytes: file.length,
        at: from_ms(file.at_ms),
        transfer: file.transfer.map(|transfer| transfer.0),
    };
    let of_mail = mail.and_then(|mail| match mail {
        Err(reason) => Some(format!("no mail was sent: {reason}")),
        Ok(id) => transfers::reason_of(state, state.queue.events().get(id)?)
            .map(|reason| format!("the mail has not been sent: {reason}")),
    });
    let awaits_delivery = row.expectation.files.kind == flotilla_model::ExpectationKind::Deliver
        && row.shown.is_some_and(|shown| !matches!(shown.state, DeadlineState::Met | DeadlineState::Late));
    let counted = row.shown.iter().flat_map(|shown| &shown.files).filter_map(|file| file.transfer);
    let of_holds = super::holds::remark_on_deadline(state, awaits_delivery.then_some(row.account), counted);
    // A watch that catches up after an outage lacks its next deadline for a moment.
    let has_ended = next.is_none()
        && flotilla_routes::next_deadlines(state, &row.expectation.rule, state.clock_ms(), 1)
            .is_ok_and(|all| all.is_empty());
    let problem = flotilla_routes::expectation_problem(state, row.expectation)
        .or(of_mail)
        .or(of_holds)
        .or_else(|| remark_on_undelivered(state, row))
        .or_else(|| has_ended.then(|| "there is no further deadline".to_owned()));
    DeadlineView {
        account: row.account.to_string(),
        name: row.key.name.to_string(),
        group: row.group().map(str::to_owned),
        summary: flotilla_routes::expectation_summary(row.expectation),
        state: row.state().to_owned(),
        due_at: times.map(|times| from_ms(times.due_ms)),
        opens_at: times.map(|times| from_ms(times.opens_ms)),
        closes_at: times.map(|times| from_ms(times.closes_ms)),
        needed: row.shown.map_or(row.expectation.files.count, |shown| shown.needed),
        files: row.shown.iter().flat_map(|shown| &shown.files).map(file).collect(),
        mail_event: mail.and_then(|mail| mail.as_ref().ok()).map(|event| event.0),
        next_due_at: next.map(|next| from_ms(next.times.due_ms)),
        results: results
            .map(|(due_ms, result)| DeadlineResultView { due_at: from_ms(due_ms), state: result.name().to_owned() })
            .collect(),
        problem: problem
            .into_iter()
            .chain(uncertainty(state, row).map(str::to_owned).or_else(|| earlier_uncertainty(state, row)))
            .reduce(|one, other| format!("{one}; {other}")),
    }
}
