//! *Statistics*: traffic by account, and the performance of the nodes.

use actix_web::web;
use askama::Template;
use flotilla_api::{
    History, NodeHistory, Sample, Statistics, StatisticsQuery, StatisticsView, TransferStatistics, from_ms, label,
    to_ms,
};
use serde::Deserialize;

use crate::chart::{Chart, Line, PERIODS, Period, Point, Subject, Unit};
use crate::error::ApiError;
use crate::form::filled;
use crate::history::{self, HistoryRange};
use crate::listing::{SortKey, select};
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::statistics;
use crate::server::now_ms;
use crate::statistics::{COUNTED_MAX, ExcessRows};
use crate::{Answer, Frame, Section, Visitor, filters, page};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/statistics").get(show)).service(web::resource("/statistics/nodes").get(nodes_live));
}

#[derive(Template)]
#[template(path = "statistics.html")]
struct StatisticsPage {
    frame: Frame,
    filter: Filter,
    /// Contains only the rows of the current page.
    found: Statistics,
    pager: Pager,
    gaps: Vec<flotilla_api::RecordGap>,
    arrivals: Chart,
    volume: Chart,
    /// `None` for delegates, who may not see the nodes.
    nodes: Option<Nodes>,
}

/// The part of the page that updates live.
#[derive(Template)]
#[template(path = "statistics_nodes.html")]
struct Nodes {
    measures: Vec<(&'static str, Vec<Chart>)>,
    /// The nodes that did not respond, each with the reason.
    silent: Vec<(String, String)>,
}

#[derive(Deserialize)]
#[serde(default)]
struct Filter {
    account: String,
    period: String,
    per: String,
}

impl Default for Filter {
    fn default() -> Self {
        Self { account: String::new(), period: "7d".to_owned(), per: "day".to_owned() }
    }
}

impl Filter {
    const ROWS: [(&'static str, &'static str); 3] = [("hour", "hour"), ("day", "day"), ("period", "account")];

    fn periods(&self) -> &'static [Period] {
        &PERIODS
    }

    fn rows(&self) -> &'static [(&'static str, &'static str)] {
        &Self::ROWS
    }
}

impl StatisticsPage {
    fn has_columns_of_time(&self) -> bool {
        self.found.per != "period"
    }

    /// A row can begin before its account was created. It then includes the files of a removed account with that name, if any.
    fn partner_of(&self, row: &StatisticsView) -> String {
        let partners = &self.frame.state.partners;
        if flotilla_model::AccountName::parse(&row.account).is_ok_and(|name| partners.has_removed_account(&name)) {
            self.frame.partner_name_at(&row.account, row.begins_at)
        } else {
            self.frame.partner_name(&row.account)
        }
    }

    fn has_merged_rows(&self) -> bool {
        !self.has_columns_of_time() && self.filter.per != self.found.per
    }

    fn failed_share(&self) -> String {
        let sum = &self.found.transfers;
        format!("{:.1} %", sum.faulty_files() as f64 / sum.files().max(1) as f64 * 100.0)
    }

    /// The time since which no events are missing, if the journal has dropped some within the period.
    fn events_since(&self) -> Option<jiff::Timestamp> {
        self.found.events_complete_since.filter(|since| *since > self.found.since)
    }
}

async fn show(visitor: Visitor, list: ListRequest, filter: web::Query<Filter>) -> Answer {
    let filter = filter.into_inner();
    let period = Period::of_value(&filter.period);
    let now = from_ms(now_ms());
    let query = StatisticsQuery {
        account: filled(&filter.account),
        since: Some(from_ms(period.since_ms(now))),
        until: None,
        per: filled(&filter.per),
    };
    let account = query.account.clone();
    // A file could not explain that its rows were merged.
    let excess = if list.is_table() { ExcessRows::Refuse } else { ExcessRows::Merge };
    let mut found = statistics::read(&visitor.admin, visitor.read_of()?, &query, excess).await?;
    let rows = select(found.items.into_iter().rev(), &list.part(), |row, column| match column {
        "account" => SortKey::Text(&row.account),
        "files" => SortKey::Number(row.transfers.files()),
        "size" => SortKey::Number(row.transfers.bytes),
        "failed" => SortKey::Number(row.transfers.faulty_files()),
        _ => SortKey::Number(to_ms(row.begins_at)),
    });
    if list.is_table() {
        let names = [
            "from",
            "account",
            "files",
            "bytes",
            "files_failed",
            "events",
            "events_failed",
            "runs",
            "runs_failed",
            "continued",
        ];
        return table(
            "statistics",
            names,
            rows.items.into_iter().map(cells).chain(found.gaps.iter().map(crate::record_export::note)),
        );
    }
    let pager = list.pager("/console/statistics", "-time", rows.total);
    found.items = rows.items;
    let ([arrivals, volume], of_charts) = of_files(&visitor, account.as_deref(), period, COUNTED_MAX).await?;
    let gaps = if found.gaps.is_empty() { of_charts } else { std::mem::take(&mut found.gaps) };
    let nodes = if visitor.is_delegate() { None } else { Some(read(&visitor, period).await?) };
    let frame = visitor.frame("Statistics", Section::Statistics);
    Ok(page(&StatisticsPage { frame, filter, found, gaps, pager, arrivals, volume, nodes }))
}

fn cells(StatisticsView { begins_at, account, transfers, events, .. }: StatisticsView) -> [String; 10] {
    let numbers = [transfers.count, transfers.bytes, transfers.failed, events.published, events.failed];
    let [files, bytes, files_failed, events, events_failed] = numbers.map(|number| number.to_string());
    let parts = [transfers.runs, transfers.failed_runs, transfers.continued];
    let [runs, runs_failed, continued] = parts.map(|number| number.to_string());
    [begins_at.to_string(), account, files, bytes, files_failed, events, events_failed, runs, runs_failed, continued]
}

/// The newest files that a chart counts on a page that is about something else.
pub(super) const GLANCED_MAX: usize = 200_000;

/// Charts of the newest `most` files and their bytes, for one account or for all, and what they lack.
pub(super) async fn of_files(
    visitor: &Visitor,
    account: Option<&str>,
    period: Period,
    most: usize,
) -> Result<([Chart; 2], Vec<flotilla_api::RecordGap>), ApiError> {
    let now = from_ms(now_ms());
    let (found, gaps) =
        statistics::arrivals(&visitor.admin, visitor.read_of()?, account, period.since_ms(now), period.step_ms, most)
            .await?;
    let subject = |title, unit| Subject { title, unit, period, now };
    let bytes = found.iter().map(|(at_ms, one)| Point { at_ms: *at_ms, value: one.bytes as f64 });
    let bytes = vec![Line { name: "received".to_owned(), points: bytes.collect() }];
    let files = Chart::bars(subject("Files", Unit::Count), arrival_lines(&found));
    Ok(([files, Chart::bars(subject("Volume", Unit::Bytes), bytes)], gaps))
}

pub(super) fn arrival_lines(found: &[(u64, TransferStatistics)]) -> Vec<Line> {
    let line = |name: &str, value: fn(&TransferStatistics) -> u64| Line {
        name: name.to_owned(),
        points: found.iter().map(|(at_ms, one)| Point { at_ms: *at_ms, value: value(one) as f64 }).collect(),
    };
    // The position of a line determines its colour.
    let mut lines = vec![
        line("processed", TransferStatistics::done_files),
        line("failed", TransferStatistics::faulty_files),
        line("held, rejected or undelivered", |one| one.held_files() + one.undelivered + one.rejected),
        line("in progress", TransferStatistics::open_files),
    ];
    if found.iter().any(|(_, one)| one.untracked_parts > 0) {
        lines.push(line("parts not tracked", |one| one.untracked_parts));
    }
    lines
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Which {
    period: String,
}

async fn nodes_live(visitor: Visitor, which: web::Query<Which>) -> Answer {
    Ok(page(&read(&visitor, Period::of_value(&which.period)).await?))
}

/// Requests individual samples for the last hour, and averages for longer periods.
pub(super) fn wanted(period: Period) -> HistoryRange {
    let now = from_ms(now_ms());
    match period {
        Period::HOUR => HistoryRange::Samples { since_ms: None },
        _ => HistoryRange::means(period.since_ms(now), period.step_ms, to_ms(now)),
    }
}

async fn read(visitor: &Visitor, period: Period) -> Result<Nodes, ApiError> {
    visitor.read()?;
    let found = history::of_nodes(&visitor.admin, visitor.admin.named_nodes(None), wanted(period)).await;
    let silent = |node: &NodeHistory| node.failure.clone().map(|failure| (name_of(node, &found), failure));
    Ok(Nodes { silent: found.nodes.iter().filter_map(silent).collect(), measures: measures(&found, period) })
}

/// For each measure, a small chart per node.
fn measures(found: &History, period: Period) -> Vec<(&'static str, Vec<Chart>)> {
    let now = from_ms(now_ms());
    let measure = |title, unit, value: fn(&Sample) -> Option<f64>| {
        (title, Chart::each(Subject { title, unit, period, now }, node_lines(found, value)))
    };
    vec![
        measure("CPU", Unit::Processors, |one| Some(one.process?.processors)),
        measure("Memory", Unit::Bytes, |one| Some(one.process?.resident_bytes as f64)),
        measure("From partners", Unit::BytesPerSecond, |one| Some(one.bytes_in_per_s)),
        measure("To partners", Unit::BytesPerSecond, |one| Some(one.bytes_out_per_s)),
    ]
}

/// The charts of one node, each titled with its measure.
pub(super) fn node_charts(found: &History, period: Period) -> Vec<Chart> {
    let titled = |(title, charts): (&'static str, Vec<Chart>)| charts.into_iter().map(|chart| chart.titled(title));
    measures(found, period).into_iter().flat_map(titled).collect()
}

/// One line per node for the given measure.
pub(super) fn node_lines(found: &History, value: impl Fn(&Sample) -> Option<f64>) -> Vec<Line> {
    let line = |node: &NodeHistory| Line { name: name_of(node, found), points: points(&node.samples, &value) };
    found.nodes.iter().map(line).collect()
}

fn name_of(node: &NodeHistory, all: &History) -> String {
    label(node.node, all.nodes.iter().map(|one| (one.node, one.name.as_str())))
}

/// The time series of one measure in the samples.
pub(super) fn points(samples: &[Sample], value: impl Fn(&Sample) -> Option<f64>) -> Vec<Point> {
    samples.iter().filter_map(|sample| Some(Point { at_ms: to_ms(sample.at), value: value(sample)? })).collect()
}
