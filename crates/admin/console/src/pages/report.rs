//! *Monthly report*: what a partner, a group or all accounts have received and delivered in a calendar month.

use actix_web::web;
use askama::Template;
use flotilla_api::{AccountReport, MonthlyReport, MonthlyReportQuery, to_ms};
use flotilla_model::Month;
use serde::Deserialize;

use crate::download::download;
use crate::form::filled;
use crate::listing::{SortKey, select};
use crate::pagination::{ListRequest, Pager};
use crate::resources::reports;
use crate::server::now_ms;
use crate::{Answer, Frame, Section, Visitor, filters, page};

/// The number of months that the form offers. The URL can name an earlier one.
const MONTHS_OFFERED: usize = 36;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/report").get(show));
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    account: String,
    group: String,
    month: String,
}

#[derive(Template)]
#[template(path = "report.html")]
struct ReportPage {
    frame: Frame,
    filter: Filter,
    /// The value and the name of each month in the form, and whether it is the report's month.
    months: Vec<(String, String, bool)>,
    /// The report without its items.
    report: MonthlyReport,
    rows: Vec<AccountReport>,
    pager: Pager,
}

impl ReportPage {
    fn heading(&self) -> String {
        let subject = match (&self.report.account, &self.report.group) {
            (Some(account), _) => account.clone(),
            (None, Some(group)) => format!("Group {group}"),
            (None, None) => "All partners".to_owned(),
        };
        format!("{subject}, {}", self.report.since.strftime("%B %Y"))
    }

    fn notes(&self, are_gaps: bool) -> Vec<&str> {
        self.report.notes.iter().filter(|note| note.is_gap == are_gaps).map(|note| note.text.as_str()).collect()
    }

    /// Names the month, so that the export matches the page even if a new month has begun.
    fn export_link(&self) -> String {
        let MonthlyReport { account, group, month, .. } = &self.report;
        // Valid names need no escaping in a query.
        let account = account.as_deref().unwrap_or_default();
        let group = group.as_deref().unwrap_or_default();
        format!("/console/report?month={month}&account={account}&group={group}&as=csv")
    }
}

fn months(shown: Month) -> Vec<(String, String, bool)> {
    let recent = std::iter::successors(Some(Month::containing(now_ms())), |month| month.previous());
    let mut months: Vec<Month> = recent.take(MONTHS_OFFERED).collect();
    if !months.contains(&shown) {
        months.push(shown);
    }
    let name = |month: Month| flotilla_api::from_ms(month.start_ms()).strftime("%B %Y").to_string();
    months.into_iter().map(|month| (month.to_string(), name(month), month == shown)).collect()
}

async fn show(visitor: Visitor, list: ListRequest, filter: web::Query<Filter>) -> Answer {
    let filter = filter.into_inner();
    let account = filled(&filter.account);
    let group = filled(&filter.group);
    let month = filled(&filter.month);
    let query = web::Query(MonthlyReportQuery { account, group, month });
    let mut report = reports::show(visitor.admin.clone(), visitor.read_of()?, query).await?.into_inner();
    if list.is_table() {
        let subject = report.account.as_deref().or(report.group.as_deref()).unwrap_or("all");
        let name = format!("report-{subject}-{}.csv", report.month);
        return Ok(download(&name, "text/csv; charset=utf-8", reports::csv(report).await?));
    }
    let rows = select(std::mem::take(&mut report.items).into_iter(), &list.part(), |row, column| match column {
        "received" => SortKey::Number(row.figures.received_files),
        "delivered" => SortKey::Number(row.figures.delivered_files),
        "provided" => SortKey::Number(row.figures.provided_files),
        "failed" => SortKey::Number(row.figures.failed_without_runs()),
        "undelivered" => SortKey::Number(row.figures.undelivered_files),
        "met" => SortKey::Number(row.figures.deadlines_met),
        "late" => SortKey::Number(row.figures.deadlines_late),
        "missing" => SortKey::Number(row.figures.deadlines_missing),
        _ => SortKey::Text(&row.account),
    });
    Ok(page(&ReportPage {
        frame: visitor.frame("Monthly report", Section::Report),
        pager: list.pager("/console/report", "account", rows.total),
        months: months(Month::containing(to_ms(report.since))),
        rows: rows.items,
        filter,
        report,
    }))
}
