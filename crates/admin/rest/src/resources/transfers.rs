//! `logs/transfers`: the transfer log, newest first.

use std::collections::BTreeMap;

use actix_web::web;
use flotilla_api::{
    DeliveryView, NameView, Page, PublishedTransferView, StepRunView, TransferQuery, TransferView, from_ms,
};
use flotilla_model::{
    AccountName, KnownName, NameScope, Receiver, State, StepReport, StepResult, Transfer, TransferId, UndeliveredKind,
    transfers,
};

use super::page_size;
use super::transfer_filter::{TransferFilter, VisibleTransfer, visible_names};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::server::{ReadOf, Scope};

/// The maximum number of matching names shown in a list row.
const NAMES_LISTED: usize = 3;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes.get("/logs/transfers", list).named("listTransfers", "The transfer log, newest first");
    // Before `{id}`, which would match this path too.
    routes
        .get("/logs/transfers/export", super::transfer_export::export)
        .named("exportTransfers", "The transfer log in parts, oldest first")
        .explained("A part has at most 1,000 rows. Repeat the request with its `next_cursor`. `incomplete_until` reports transfers that have \
            left the log.");
    routes.get("/logs/transfers/{id}", show).named("getTransfer", "One transfer with all its steps");
    super::resubmission::add(routes);
    super::file_archive::add(routes);
}

pub async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<TransferQuery>,
) -> Result<web::Json<Page<TransferView>>, ApiError> {
    let limit = page_size(query.limit)?;
    let wanted = TransferFilter::new(query.into_inner(), scope)?;
    let state = admin.view().state;
    // Scanning a million rows takes a few tenths of a second.
    let found = move || {
        let mut found = wanted.find(&state, wanted.query.cursor.unwrap_or(u64::MAX));
        let items: Vec<_> = found.by_ref().take(limit).map(|row| describe_found(&state, &row, &wanted)).collect();
        let next_cursor = items.last().filter(|_| found.next().is_some()).map(|row| row.id.0);
        Page { items, next_cursor }
    };
    web::block(found).await.map(web::Json).map_err(|error| ApiError::internal(error.to_string()))
}

/// Returns a page of matching transfers, the total number of matches, and how many of them failed. Used by the console.
pub async fn search(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    query: TransferQuery,
    part: Part,
) -> Result<(Found<TransferView>, usize), ApiError> {
    let state = admin.view().state;
    let wanted = TransferFilter::new(query, scope)?.for_people(&state);
    let found = move || {
        let rows: Vec<_> = wanted.find(&state, u64::MAX).collect();
        let failed = rows.iter().filter(|visible| visible.row().standing().state.is_failure()).count();
        let found = select(rows.iter(), &part, |visible, column| {
            let row = VisibleTransfer::row(visible);
            match column {
                "name" => SortKey::Text(row.path.file_name()),
                "account" => SortKey::Text(row.account.as_str()),
                "size" => SortKey::Number(row.length),
                _ => SortKey::Number(row.id.0),
            }
        });
        (found.map(|row| describe_found(&state, row, &wanted)), failed)
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

/// The stored files of one account that wait for the same reason.
pub struct WaitingFiles {
    pub kind: UndeliveredKind,
    pub count: u64,
    /// The oldest of the files.
    pub oldest: TransferView,
}

/// Groups the files that wait for a route or a name, largest group first. Used by the console.
pub async fn waiting(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    account: Option<String>,
    part: Part,
) -> Result<Found<WaitingFiles>, ApiError> {
    let state = admin.view().state;
    let found = move || {
        let is_wanted =
            |name: &AccountName| scope.covers(name) && account.as_deref().is_none_or(|only| only == name.as_str());
        let mut groups: BTreeMap<_, (u64, UndeliveredKind, &Transfer)> = BTreeMap::new();
        for (row, kind) in transfers::waiting_files(&state).filter(|(row, _)| is_wanted(&row.account)) {
            let count = groups.get(&(&row.account, kind.name())).map_or(0, |(count, ..)| *count);
            groups.insert((&row.account, kind.name()), (count + 1, kind, row));
        }
        let mut groups: Vec<_> = groups.into_values().collect();
        groups.sort_by_key(|(count, ..)| std::cmp::Reverse(*count));
        select(groups.into_iter(), &part, |(count, ..), _| SortKey::Number(*count)).map(|(count, kind, row)| {
            WaitingFiles { kind, count, oldest: describe(&state, &VisibleTransfer::Whole(row), &scope) }
        })
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

pub async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    id: web::Path<u64>,
) -> Result<web::Json<TransferView>, ApiError> {
    let state = admin.view().state;
    // A transfer outside a delegate's accounts is reported as not found.
    let row = state.transfer(TransferId(*id)).and_then(|row| VisibleTransfer::of(row, &scope, None));
    let visible = row.ok_or_else(|| {
        ApiError::not_found(format!("there is no transfer {id}"))
            .remedy("old records are removed when TransferLog.maxRecords is reached; 'flotilla archive list --transfer ID' may still find its files")
    })?;
    let row = visible.row();
    let names = visible_names(row, &scope).map(describe_name).collect();
    let as2_messages = super::receipts::as2_messages(&state, *id, &scope);
    let destinations = super::destinations::describe_all(&state, &visible, &scope);
    let (view, blob) =
        (TransferView { destinations, names, as2_messages, ..describe(&state, &visible, &scope) }, row.blob);
    let found = move || {
        let deliveries =
            state.tracking.activity().values().filter(|done| done.fetched == Some(blob) && scope.covers(&done.account));
        let deliveries = deliveries.map(|done| DeliveryView {
            at: from_ms(done.at_ms),
            account: done.account.to_string(),
            login: done.login().map(ToString::to_string),
            path: done.path.clone(),
            remote: done.remote.clone(),
        });
        TransferView { deliveries: deliveries.collect(), published_as: published_as(&state, view.id, &scope), ..view }
    };
    web::block(found).await.map(web::Json).map_err(|error| ApiError::internal(error.to_string()))
}

pub(super) fn describe_found(state: &State, visible: &VisibleTransfer<'_>, filter: &TransferFilter) -> TransferView {
    let names = filter.matching_names(visible.row()).take(NAMES_LISTED).map(describe_name).collect();
    TransferView { names, ..describe(state, visible, filter.scope()) }
}

/// Reads all later rows of the log.
fn published_as(state: &State, id: TransferId, scope: &Scope) -> Vec<PublishedTransferView> {
    let later = state.transfers.range(id..).map(|(_, row)| row);
    let view = |row: &Transfer| PublishedTransferView {
        id: row.id.0,
        account: row.account.to_string(),
        state: describe(state, &VisibleTransfer::Whole(row), scope).shown_state().to_owned(),
    };
    later.filter(|row| row.published_from() == Some(id) && scope.covers(&row.account)).map(view).collect()
}

fn describe_receiver(receiver: &Receiver) -> NameView {
    let (path, account) = (receiver.path.to_string(), Some(receiver.account.to_string()));
    NameView { path, account, site: None, sent_at: Some(from_ms(receiver.at_ms)) }
}

fn describe_name(name: &KnownName) -> NameView {
    let (account, site, sent_ms) = match &name.place {
        NameScope::Account(account) => (Some(account.to_string()), None, None),
        NameScope::Site { site, sent_ms, .. } => (None, Some(site.clone()), *sent_ms),
    };
    NameView { path: name.path.to_string(), account, site, sent_at: sent_ms.map(from_ms) }
}

fn describe(state: &State, visible: &VisibleTransfer<'_>, scope: &Scope) -> TransferView {
    match visible {
        VisibleTransfer::Whole(row) => {
            let receivers = row.receivers().iter().filter(|receiver| scope.covers(&receiver.account));
            let (kind, reason) = state.undelivered(row).map(|why| (why.kind.name().to_owned(), why.reason)).unzip();
            let receivers = receivers.map(describe_receiver).collect();
            let awaits_run = transfers::awaited_run(state, row).map(str::to_owned);
            let published_from = row.published_from().map(|sender| sender.0);
            let holds = row.holds().iter().map(|hold| super::holds::describe(state, &row.account, hold)).collect();
            let failure = super::site_pause::wait_of_event(state, row.standing().event)
                .or_else(|| row.standing().failure.map(str::to_owned));
            TransferView {
                failure,
                holds,
                undelivered: kind,
                undelivered_reason: reason,
                awaits_run,
                published_from,
                receivers,
                ..describe_row(row)
            }
        }
        VisibleTransfer::Received(row) => TransferView {
            protocol: "internal".to_owned(),
            blob: String::new(),
            trace: String::new(),
            ..describe_row(row)
        },
    }
}

fn describe_row(row: &Transfer) -> TransferView {
    let standing = row.standing();
    let of_contents = |text: String| if row.is_run() { String::new() } else { text };
    TransferView {
        id: row.id,
        account: row.account.to_string(),
        path: row.path.to_string(),
        protocol: row.protocol_name().to_owned(),
        login: row.login().map(ToString::to_string),
        remote: row.remote.clone(),
        size_bytes: row.length,
        sha256: of_contents(row.sha256.to_string()),
        blob: of_contents(row.blob.to_string()),
        trace: of_contents(format!("{:032x}", row.blob.0)),
        state: standing.state.name().to_owned(),
        undelivered: None,
        undelivered_reason: None,
        awaits_run: None,
        continued_by: row.continued_by().map(|next| next.0),
        sent_as: (*row.sent_as() != row.path).then(|| row.sent_as().to_string()),
        appended_bytes: Some(row.brought_bytes()).filter(|bytes| *bytes < row.length),
        receivers: Vec::new(),
        published_from: None,
        published_as: Vec::new(),
        node: row.node,
        replicas: row.replicas.clone(),
        started_at: from_ms(row.started_ms),
        stored_at: from_ms(row.stored_ms),
        ended_at: standing.ended_ms.map(from_ms),
        event: standing.event.map(|event| event.0),
        worker_node: row.worker.map(|(node, _)| node),
        worker: row.worker.map(|(_, worker)| worker.0),
        steps: row.steps.iter().map(describe_run).collect(),
        failure: standing.failure.map(str::to_owned),
        holds: Vec::new(),
        destinations: Vec::new(),
        deliveries: Vec::new(),
        names: Vec::new(),
        as2_messages: Vec::new(),
    }
}

pub(super) fn describe_run(report: &StepReport) -> StepRunView {
    let (succeeded, detail) = match &report.result {
        StepResult::Succeeded { detail } => (true, detail),
        StepResult::Failed { message } => (false, message),
    };
    StepRunView {
        step: report.step,
        kind: report.kind.clone(),
        attempt: report.attempt,
        node: report.node,
        worker: report.worker.0,
        started_at: from_ms(report.started_ms),
        duration_us: report.duration_us,
        succeeded,
        detail: detail.clone(),
    }
}

#[cfg(test)]
mod tests;
