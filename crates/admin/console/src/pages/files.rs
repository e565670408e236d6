//! *Transfer log*: the list of files.

use actix_web::web;
use askama::Template;
use flotilla_api::{RecordGap, TransferQuery, TransferView, from_ms};
use flotilla_model::{TransferState, UndeliveredKind};
use flotilla_rest::records::FoundRecords;
use jiff::Timestamp;
use serde::Deserialize;

use super::time;
use crate::error::ApiError;
use crate::form::filled;
use crate::pagination::{ListRequest, Pager, table};
use crate::record_export::{PART_ROWS, export, note};
use crate::resources::transfer_export::{COLUMNS, cells};
use crate::resources::transfers;
use crate::server::now_ms;
use crate::{Answer, Frame, Section, Tone, Visitor, filters, page};

const PATH: &str = "/console/files";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/files").get(list));
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    /// A name, a number or a SHA-256.
    contains: String,
    account: String,
    state: String,
    remote: String,
    sha256: String,
    /// One of [`WITHIN`].
    within: String,
    since: String,
    until: String,
}

/// Each entry has the form value, the label and the duration in milliseconds.
const WITHIN: [(&str, &str, u64); 4] = [
    ("", "any time", 0),
    ("24h", "last 24 hours", 86_400_000),
    ("7d", "last 7 days", 7 * 86_400_000),
    ("30d", "last 30 days", 30 * 86_400_000),
];

impl Filter {
    fn is_empty(&self) -> bool {
        let fields = [&self.account, &self.state, &self.contains, &self.within];
        fields.into_iter().all(String::is_empty) && !self.has_more()
    }

    /// Whether any field in the collapsed part of the filter is set.
    fn has_more(&self) -> bool {
        let fields = [&self.remote, &self.sha256, &self.since, &self.until];
        !fields.into_iter().all(String::is_empty)
    }

    fn times(&self) -> &'static [(&'static str, &'static str, u64)] {
        &WITHIN
    }

    /// The value and label of each choice for files that no route has delivered.
    fn undelivered_choices(&self) -> Vec<(&'static str, &'static str)> {
        let kinds = UndeliveredKind::ALL.map(|kind| (kind.name(), kind.title()));
        [("awaits-run", "Awaits run"), ("undelivered", "Not delivered, for any reason")]
            .into_iter()
            .chain(kinds)
            .collect()
    }

    fn query(&self) -> Result<TransferQuery, ApiError> {
        let within = WITHIN.iter().find(|(value, _, length_ms)| *value == self.within && *length_ms > 0);
        let since = within.map(|(_, _, length_ms)| from_ms(now_ms().saturating_sub(*length_ms)));
        Ok(TransferQuery {
            account: filled(&self.account),
            state: filled(&self.state),
            contains: filled(&self.contains),
            remote: filled(&self.remote),
            sha256: filled(&self.sha256),
            since: latest(time("since", &self.since)?, since),
            until: time("until", &self.until)?,
            ..TransferQuery::default()
        })
    }
}

fn latest(one: Option<Timestamp>, other: Option<Timestamp>) -> Option<Timestamp> {
    one.into_iter().chain(other).max()
}

#[derive(Template)]
#[template(path = "files.html")]
struct FilesPage {
    frame: Frame,
    filter: Filter,
    states: Vec<TransferState>,
    transfers: Vec<TransferView>,
    failed: transfers::FailedMatches,
    gaps: Vec<RecordGap>,
    pager: Pager,
}

async fn list(visitor: Visitor, list: ListRequest, filter: web::Query<Filter>) -> Answer {
    let filter = filter.into_inner();
    let query = filter.query()?;
    if let Some(is_oldest_first) = list.is_oldest_first().filter(|_| list.is_table()) {
        let admin = visitor.admin.clone();
        let scope = visitor.read_of()?.into_scope();
        let part = async move |cursor| {
            let query = TransferQuery { cursor, limit: Some(PART_ROWS), ..query.clone() };
            transfers::search_part(&admin, scope.clone(), query, is_oldest_first).await
        };
        return export("files", COLUMNS, cells, part).await;
    }
    let (FoundRecords { found, has_more, gaps }, failed) =
        transfers::search(&visitor.admin, visitor.read_of()?, query, list.part()).await?;
    if list.is_table() {
        return table("files", COLUMNS, found.items.into_iter().map(cells).chain(gaps.iter().map(note)));
    }
    // *Failed* includes this state, so only an address that asks for it shows it.
    let is_offered =
        |state: &TransferState| *state != TransferState::FailedSubtransmission || state.name() == filter.state;
    let states = TransferState::ALL.into_iter().filter(is_offered).collect();
    Ok(page(&FilesPage {
        frame: visitor.frame("Transfer log", Section::Files),
        pager: list.pager(PATH, "-time", found.total).with_more(has_more),
        gaps,
        states,
        filter,
        transfers: found.items,
        failed,
    }))
}
