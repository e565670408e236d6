//! *Partner activity*: logins, downloads, renames and refused requests.

use actix_web::web;
use askama::Template;
use flotilla_api::{ActivityQuery, ActivityView, RecordGap};
use flotilla_model::ActivityKind;
use flotilla_rest::records::FoundRecords;
use serde::Deserialize;

use super::time;
use crate::form::filled;
use crate::pagination::{ListRequest, Pager, table};
use crate::record_export::{PART_ROWS, export, note};
use crate::resources::activity;
use crate::{Answer, Frame, Section, Visitor, filters, page};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/activity").get(list));
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    account: String,
    kind: String,
    failed: bool,
    contains: String,
    remote: String,
    since: String,
    until: String,
}

#[derive(Template)]
#[template(path = "activity.html")]
struct ActivityPage {
    frame: Frame,
    filter: Filter,
    kinds: [ActivityKind; ActivityKind::ALL.len()],
    rows: Vec<ActivityView>,
    gaps: Vec<RecordGap>,
    /// False until a new cluster has created its key for receipts.
    can_sign: bool,
    pager: Pager,
}

async fn list(visitor: Visitor, list: ListRequest, filter: web::Query<Filter>) -> Answer {
    let filter = filter.into_inner();
    let query = ActivityQuery {
        account: filled(&filter.account),
        kind: filled(&filter.kind),
        succeeded: filter.failed.then_some(false),
        contains: filled(&filter.contains),
        remote: filled(&filter.remote),
        since: time("since", &filter.since)?,
        until: time("until", &filter.until)?,
        ..ActivityQuery::default()
    };
    if let Some(is_oldest_first) = list.is_oldest_first().filter(|_| list.is_table()) {
        let admin = visitor.admin.clone();
        let scope = visitor.read_of()?.into_scope();
        let part = async move |cursor| {
            let query = ActivityQuery { cursor, limit: Some(PART_ROWS), ..query.clone() };
            activity::search_part(&admin, scope.clone(), query, is_oldest_first).await
        };
        return export("activity", activity::COLUMNS, activity::cells, part).await;
    }
    let FoundRecords { found, has_more, gaps } =
        activity::search(&visitor.admin, visitor.read_of()?, query, list.part()).await?;
    if list.is_table() {
        let rows = found.items.into_iter().map(activity::cells);
        return table("activity", activity::COLUMNS, rows.chain(gaps.iter().map(note)));
    }
    Ok(page(&ActivityPage {
        frame: visitor.frame("Partner activity", Section::Activity),
        pager: list.pager("/console/activity", "-time", found.total).with_more(has_more),
        gaps,
        filter,
        kinds: ActivityKind::ALL,
        rows: found.items,
        can_sign: visitor.admin.view().state.audit.key().is_some(),
    }))
}
