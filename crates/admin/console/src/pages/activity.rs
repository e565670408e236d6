//! *Partner activity*: logins, downloads, renames and refused requests.

use actix_web::web;
use askama::Template;
use flotilla_api::{ActivityQuery, ActivityView};
use flotilla_model::ActivityKind;
use serde::Deserialize;

use super::time;
use crate::form::filled;
use crate::pagination::{ListRequest, Pager, table};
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
    let found = activity::search(&visitor.admin, visitor.read_of()?, query, list.part()).await?;
    if list.is_table() {
        return table("activity", activity::COLUMNS, found.items.into_iter().map(activity::cells));
    }
    Ok(page(&ActivityPage {
        frame: visitor.frame("Partner activity", Section::Activity),
        pager: list.pager("/console/activity", "-time", found.total),
        filter,
        kinds: ActivityKind::ALL,
        rows: found.items,
        can_sign: visitor.admin.view().state.audit.key().is_some(),
    }))
}
