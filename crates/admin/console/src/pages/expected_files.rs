//! *Expected files*: how each partner stands with its deadlines.

use actix_web::web;
use askama::Template;
use flotilla_api::{DeadlineView, DeadlinesQuery};
use serde::Deserialize;

use crate::error::ApiError;
use crate::form::filled;
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::deadlines;
use crate::{Answer, Frame, Section, Visitor, filters, page};

/// The number of problems that the overview lists.
const ROWS_SHOWN: usize = 6;
/// The list starts with the most urgent state.
const USUAL_SORT: &str = "state";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/expected-files").get(list));
    config.service(web::resource("/overview/expected").get(block_live));
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct DeadlineFilter {
    text: String,
    state: String,
}

/// A state, as the pages show it.
struct StateBadge {
    name: &'static str,
    words: String,
    tone: &'static str,
}

impl StateBadge {
    fn of(state: &str) -> Self {
        let name = DeadlineView::states().find(|name| *name == state).unwrap_or_default();
        let tone = match name {
            "missing" => "bad",
            "at-risk" | "late" => "warn",
            _ => "",
        };
        Self { name, words: name.replace('-', " "), tone }
    }
}

fn with_badges(rows: Vec<DeadlineView>) -> Vec<(StateBadge, DeadlineView)> {
    rows.into_iter().map(|row| (StateBadge::of(&row.state), row)).collect()
}

#[derive(Template)]
#[template(path = "expected_files.html")]
struct ExpectedFilesPage {
    frame: Frame,
    filter: DeadlineFilter,
    states: Vec<StateBadge>,
    rows: Vec<(StateBadge, DeadlineView)>,
    pager: Pager,
}

/// The block on the overview. It is empty if no files are expected.
#[derive(Template)]
#[template(path = "overview_expected.html")]
pub(super) struct ExpectedBlock {
    state: std::sync::Arc<flotilla_model::State>,
    /// The states that occur.
    counts: Vec<(StateBadge, u64)>,
    /// The results of the latest deadlines that have passed, such as `20 met, 1 late`.
    last_results: String,
    /// The most urgent problems.
    rows: Vec<(StateBadge, DeadlineView)>,
}

pub(super) fn block(visitor: &Visitor) -> Result<ExpectedBlock, ApiError> {
    let totals = deadlines::totals(&visitor.admin, &visitor.read_of()?, ROWS_SHOWN);
    let counts = totals.counts.into_iter().filter(|(_, count)| *count > 0);
    let mut rows = with_badges(totals.most_urgent);
    rows.retain(|(badge, _)| !badge.tone.is_empty());
    let results = totals.last_results.into_iter().filter(|(_, count)| *count > 0);
    let last_results = results.map(|(result, count)| format!("{count} {result}")).collect::<Vec<_>>().join(", ");
    Ok(ExpectedBlock {
        state: visitor.admin.view().state,
        counts: counts.map(|(state, count)| (StateBadge::of(state), count)).collect(),
        last_results,
        rows,
    })
}

async fn block_live(visitor: Visitor) -> Answer {
    // Like the rest of the overview, the block is not for delegates.
    visitor.read()?;
    Ok(page(&block(&visitor)?))
}

async fn list(visitor: Visitor, list: ListRequest, filter: web::Query<DeadlineFilter>) -> Answer {
    let (filter, mut part) = (filter.into_inner(), list.part());
    if part.sort.is_empty() {
        USUAL_SORT.clone_into(&mut part.sort);
    }
    let query = DeadlinesQuery { state: filled(&filter.state), ..DeadlinesQuery::default() };
    let found = deadlines::search(&visitor.admin, &visitor.read_of()?, &query, &filter.text, &part)?;
    if list.is_table() {
        let names = [
            "account",
            "expectation",
            "group",
            "expects",
            "state",
            "deadline",
            "files",
            "needed",
            "problem",
            "last_result",
        ];
        return table("expected-files", names, found.items.into_iter().map(cells));
    }
    Ok(page(&ExpectedFilesPage {
        frame: visitor.frame("Expected files", Section::ExpectedFiles),
        pager: list.pager("/console/expected-files", USUAL_SORT, found.total),
        filter,
        states: DeadlineView::states().map(StateBadge::of).collect(),
        rows: with_badges(found.items),
    }))
}

fn cells(row: DeadlineView) -> [String; 10] {
    let last = row.results.first().map(|result| result.state.clone()).unwrap_or_default();
    let (due, group) = (row.due_at.map(|at| at.to_string()).unwrap_or_default(), row.group.unwrap_or_default());
    let (files, needed) = (row.files.len().to_string(), row.needed.to_string());
    [row.account, row.name, group, row.summary, row.state, due, files, needed, row.problem.unwrap_or_default(), last]
}
