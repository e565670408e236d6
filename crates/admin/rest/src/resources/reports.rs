//! `reports/monthly`: what a partner, a group or all accounts have received and delivered in a month, as JSON or CSV.

use actix_web::http::StatusCode;
use actix_web::{HttpResponse, web};
use flotilla_api::{AccountReport, MonthlyReport, MonthlyReportQuery, ReportFigures, ReportNote, from_ms};
use flotilla_model::history::{self, Stream};
use flotilla_model::{Account, AccountName, GroupName, Month, State, Volume, expectations, transfers};

use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing;
use crate::problems::Code;
use crate::server::{ReadOf, Scope, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes
        .get("/reports/monthly", show)
        .named("getMonthlyReport", "Files received, delivered and failed, and deadlines met, in a calendar month")
        .explained("Months begin and end in UTC. If the figures do not cover the whole month, `notes` says why.")
        .refuses(&[Code::NotFound]);
    routes
        .get("/reports/monthly/export", export)
        .named("exportMonthlyReport", "The monthly report as CSV")
        .answers_as(
            StatusCode::OK,
            "text/csv",
            "A header line, one line per account and, unless `account` is set, a total",
        )
        .refuses(&[Code::NotFound]);
}

pub async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<MonthlyReportQuery>,
) -> Result<web::Json<MonthlyReport>, ApiError> {
    let state = admin.view().state;
    let query = query.into_inner();
    let now_ms = now_ms();
    let report = web::block(move || build(&state, &scope, query, now_ms)).await;
    report.map_err(|error| ApiError::internal(error.to_string()))?.map(web::Json)
}

async fn export(
    admin: web::Data<Admin>,
    guard: ReadOf,
    query: web::Query<MonthlyReportQuery>,
) -> Result<HttpResponse, ApiError> {
    let report = show(admin, guard, query).await?.into_inner();
    Ok(listing::csv_answer(csv(report).await?))
}

fn build(state: &State, scope: &Scope, query: MonthlyReportQuery, now_ms: u64) -> Result<MonthlyReport, ApiError> {
    let month = month_of(query.month.as_deref(), now_ms)?;
    let mut held = std::collections::BTreeMap::<&AccountName, Volume>::new();
    for row in super::holds::held_transfers(state).filter(|row| Month::containing(row.stored_ms) == month) {
        let sum = held.entry(&row.account).or_default();
        (sum.files, sum.bytes) = (sum.files + 1, sum.bytes.saturating_add(row.length));
    }
    let failed_runs = state.transfers.failed_runs(month);
    let runs_of = |row: &Account| failed_runs.get(&row.name).copied().unwrap_or(0);
    let items: Vec<_> = accounts_of(state, scope, (query.account.as_deref(), query.group.as_deref()))?
        .into_iter()
        .map(|row| describe(state, row, month, held.get(&row.name).copied().unwrap_or_default(), runs_of(row)))
        .collect();
    let mut notes = gaps(state, month, now_ms);
    notes.extend(misdated_files(state, month));
    let is_complete = notes.is_empty();
    notes.extend(remarks(&query, scope, &items));
    notes.extend(uncertain_deadlines(state, month, &items));
    if items.iter().any(|row| row.figures.failed_files > 0) {
        notes.extend(expired_failures(month, history::expired_before_ms(state, Stream::Transfers)));
    }
    Ok(MonthlyReport {
        month: month.to_string(),
        time_zone: "UTC".to_owned(),
        since: from_ms(month.start_ms()),
        until: from_ms(month.next().start_ms()),
        account: query.account,
        group: query.group,
        is_complete,
        notes,
        total: items.iter().fold(ReportFigures::default(), |sum, row| sum.plus(row.figures)),
        items,
    })
}

fn month_of(text: Option<&str>, now_ms: u64) -> Result<Month, ApiError> {
    let current = Month::containing(now_ms);
    let Some(text) = text else { return Ok(current) };
    match Month::parse(text) {
        Some(month) if month <= current => Ok(month),
        Some(month) => Err(ApiError::invalid("month", format!("the month {month} has not begun yet"))
            .remedy(format!("use {current} or an earlier month"))),
        None => Err(ApiError::invalid("month", "this is not a valid month")
            .remedy(format!("give the year and the month, such as {current}"))),
    }
}

/// The accounts that the name of an account or of a group selects. Unknown names are refused.
pub(super) fn accounts_of<'a>(
    state: &'a State,
    scope: &Scope,
    names: (Option<&str>, Option<&str>),
) -> Result<Vec<&'a Account>, ApiError> {
    match names {
        (Some(_), Some(_)) => {
            Err(ApiError::invalid("group", "a report is for an account or for a group, not for both"))
        }
        (Some(name), None) => {
            let name = AccountName::parse(name).map_err(|error| ApiError::invalid("account", error.to_string()))?;
            scope.require(&name)?;
            let account = state.partners.accounts().get(&name);
            Ok(vec![account.ok_or_else(|| ApiError::not_found(format!("there is no account {name}")))?])
        }
        (None, Some(name)) => {
            let name = GroupName::parse(name).map_err(|error| ApiError::invalid("group", error.to_string()))?;
            let members = state.partners.accounts_in(&name).filter(|account| scope.covers(account));
            let members: Vec<&'a Account> =
                members.filter_map(|account| state.partners.accounts().get(account)).collect();
            // A delegate does not learn whether a group of other accounts exists.
            if scope.view(state).hides_group(name.as_str()) || (members.is_empty() && scope.is_of_delegate()) {
                let detail = format!("none of the accounts that you manage is in a group {name} that you may see");
                return Err(ApiError::new(Code::Forbidden, detail).remedy("ask an administrator"));
            }
            if !state.partners.groups().contains(&name) {
                return Err(ApiError::not_found(format!("there is no group {name}")));
            }
            Ok(members)
        }
        (None, None) => Ok(state.partners.accounts().values().filter(|row| scope.covers(&row.name)).collect()),
    }
}

fn describe(state: &State, account: &Account, month: Month, held: Volume, failed_runs: u64) -> AccountReport {
    let since_ms = month.start_ms();
    let counted = state.transfers.monthly_figures(&account.name, month);
    let deadlines = expectations::deadline_counts(state, &account.name, since_ms, month.next().start_ms());
    AccountReport {
        account: account.name.to_string(),
        created_at: (account.created_ms > since_ms).then(|| from_ms(account.created_ms)),
        figures: ReportFigures {
            received_files: counted.received.files,
            received_bytes: counted.received.bytes,
            delivered_files: counted.delivered.files,
            delivered_bytes: counted.delivered.bytes,
            provided_files: counted.provided.files,
            provided_bytes: counted.provided.bytes,
            failed_files: counted.failed.files,
            failed_bytes: counted.failed.bytes,
            failed_runs,
            undelivered_files: counted.undelivered.files,
            undelivered_bytes: counted.undelivered.bytes,
            unnamed_files: counted.unnamed.files,
            unnamed_bytes: counted.unnamed.bytes,
            held_files: held.files,
            held_bytes: held.bytes,
            deadlines_met: deadlines.met,
            deadlines_late: deadlines.late,
            deadlines_missing: deadlines.missing,
        },
    }
}

fn minute(at: jiff::Timestamp) -> String {
    at.strftime("%Y-%m-%d %H:%M UTC").to_string()
}

/// The reasons why the figures do not cover the whole month.
fn gaps(state: &State, month: Month, now_ms: u64) -> Vec<ReportNote> {
    let since_ms = month.start_ms();
    let until_ms = month.next().start_ms();
    let mut notes = Vec::new();
    let mut note = |code: &str, text: String| notes.push(ReportNote { code: code.to_owned(), text, is_gap: true });
    let time = |at_ms: u64| minute(from_ms(at_ms));
    if now_ms < until_ms {
        note("month-not-over", format!("The month is not over: the figures are those of {}.", time(now_ms)));
    }
    let start = transfers::report_start(state);
    if let Some(start) = start.filter(|start| start.since_ms > since_ms) {
        let text = format!("The records begin on {}: earlier files are not counted.", time(start.since_ms));
        note("records-begin-later", text);
    }
    if start.is_some_and(|start| start.dropped >= Some(month)) {
        let text = "Records of this month were dropped to stay within Reports.maxRecords: the figures may be too low.";
        note("records-dropped", text.to_owned());
    }
    let known_ms = state.expectations.deadlines_known_since_ms();
    if known_ms > since_ms {
        let text =
            format!("Results of deadlines before {} were dropped: their figures may be too low.", time(known_ms));
        note("deadlines-dropped", text);
    }
    for (left_ms, restored_ms) in transfers::restore_gaps_ms(state) {
        if left_ms < until_ms && restored_ms > since_ms {
            let left = time(left_ms);
            let restored = time(restored_ms);
            let text =
                format!("The cluster was restored to an earlier state: nothing is counted from {left} to {restored}.");
            note("restored", text);
        }
    }
    notes
}

fn misdated_files(state: &State, month: Month) -> Option<ReportNote> {
    let (first, last) = state.misdated_months().into_iter().find(|(first, last)| (*first..=*last).contains(&month))?;
    let text =
        format!("The cluster's time was set forward from {first} to {last}, so later files may count for {first}.");
    Some(ReportNote { code: "clock-corrected".to_owned(), text, is_gap: true })
}

/// A deadline can be open long before its date, and take late files after it, so the doubts of the neighbouring months count too.
fn uncertain_deadlines(state: &State, month: Month, items: &[AccountReport]) -> Option<ReportNote> {
    const MARGIN_MS: u64 = 31 * 86_400_000;
    let since_ms = month.start_ms().saturating_sub(MARGIN_MS);
    let until_ms = month.next().start_ms() + MARGIN_MS;
    let mut periods = expectations::uncertain_periods_ms(state);
    periods.retain(|(first_ms, last_ms)| *first_ms < until_ms && *last_ms >= since_ms);

    let first = minute(from_ms(periods.first()?.0));
    let last = minute(from_ms(periods.last()?.1));
    let text =
        format!("Between {first} and {last}, a doubt about the time may have falsified or dropped deadline results.");
    let note = ReportNote { code: "deadlines-uncertain".to_owned(), text, is_gap: false };
    // A correction back may have dropped all results of the month.
    (!state.expectations.is_empty() || items.iter().any(|row| row.figures.deadlines() > 0)).then_some(note)
}

/// A retry corrects the figures through its transfer, so it cannot do that once the transfer has expired.
fn expired_failures(month: Month, expired_before_ms: u64) -> Option<ReportNote> {
    let text = "The month began longer ago than History.retention: a failure stays counted if it was retried after its transfer had expired.";
    let note = ReportNote { code: "transfers-expired".to_owned(), text: text.to_owned(), is_gap: false };
    (month.start_ms() < expired_before_ms).then_some(note)
}

/// Notes on which accounts the report covers.
fn remarks(query: &MonthlyReportQuery, scope: &Scope, items: &[AccountReport]) -> Vec<ReportNote> {
    let mut notes = Vec::new();
    let mut note = |code: &str, text: String| notes.push(ReportNote { code: code.to_owned(), text, is_gap: false });
    if query.account.is_none() {
        let text = match &query.group {
            Some(group) => format!("The report lists today's members of {group}, each with its whole month."),
            None => "The report lists today's accounts.".to_owned(),
        };
        note("current-members", format!("{text} Removed accounts are not counted."));
        if scope.is_of_delegate() {
            note("own-accounts", "The report covers only the accounts that you manage.".to_owned());
        }
    }
    let new: Vec<_> = items.iter().filter_map(|row| Some((&row.account, row.created_at?))).collect();
    let text = match new.as_slice() {
        [] => None,
        [(account, at)] => Some(format!("The account {account} was created on {}.", minute(*at))),
        _ => Some(format!("{} accounts were created after the start of the month.", new.len())),
    };
    if let Some(text) = text {
        note("new-accounts", format!("{text} Files of an earlier account with the same name are not counted."));
    }
    notes
}

/// New columns are added at the end, because spreadsheets refer to them by position.
const COLUMNS: [&str; 24] = [
    "month",
    "time_zone",
    "account",
    "received_files",
    "received_bytes",
    "delivered_files",
    "delivered_bytes",
    "provided_files",
    "provided_bytes",
    "failed_files",
    "failed_bytes",
    "deadlines_met",
    "deadlines_late",
    "deadlines_missing",
    "created_at",
    "complete",
    "notes",
    "undelivered_files",
    "undelivered_bytes",
    "unnamed_files",
    "unnamed_bytes",
    "held_files",
    "held_bytes",
    "failed_runs",
];

/// The `account` cell of the total. No account can have this name.
const TOTAL: &str = "(total)";

/// Writes a report as CSV. Every line says whether the report is complete, and the last line has the notes.
pub async fn csv(report: MonthlyReport) -> Result<Vec<u8>, ApiError> {
    let write = move || {
        let total = AccountReport { account: TOTAL.to_owned(), created_at: None, figures: report.total };
        let rows: Vec<_> = report.items.iter().chain(report.account.is_none().then_some(&total)).collect();
        let notes = report.notes.iter().map(|note| note.text.as_str()).collect::<Vec<_>>().join(" ");
        let notes_at = |index: usize| if index + 1 == rows.len() { notes.as_str() } else { "" };
        listing::table(COLUMNS, rows.iter().enumerate().map(|(index, row)| cells(&report, row, notes_at(index))))
    };
    web::block(write).await.map_err(|error| ApiError::internal(error.to_string()))?
}

fn cells(report: &MonthlyReport, row: &AccountReport, notes: &str) -> [String; 24] {
    let figures = &row.figures;
    [
        report.month.clone(),
        report.time_zone.clone(),
        row.account.clone(),
        figures.received_files.to_string(),
        figures.received_bytes.to_string(),
        figures.delivered_files.to_string(),
        figures.delivered_bytes.to_string(),
        figures.provided_files.to_string(),
        figures.provided_bytes.to_string(),
        figures.failed_files.to_string(),
        figures.failed_bytes.to_string(),
        figures.deadlines_met.to_string(),
        figures.deadlines_late.to_string(),
        figures.deadlines_missing.to_string(),
        row.created_at.map(|at| at.to_string()).unwrap_or_default(),
        if report.is_complete { "yes" } else { "no" }.to_owned(),
        notes.to_owned(),
        figures.undelivered_files.to_string(),
        figures.undelivered_bytes.to_string(),
        figures.unnamed_files.to_string(),
        figures.unnamed_bytes.to_string(),
        figures.held_files.to_string(),
        figures.held_bytes.to_string(),
        figures.failed_runs.to_string(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_get_a_note_once_their_month_begins_to_expire() {
        let month = Month::parse("2023-12").unwrap();
        assert!(expired_failures(month, month.start_ms()).is_none());
        assert!(expired_failures(month, month.start_ms() + 1).is_some_and(|note| !note.is_gap));
    }
}
