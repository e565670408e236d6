//! `logs/transfers`: the transfer log, newest first.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use actix_web::web;
use flotilla_api::{
    DeliveryView, NameView, PublishedTransferView, RecordGap, RecordPage, StepRunView, TransferQuery, TransferView,
    from_ms,
};
use flotilla_history::{Coverage, Hint, Order, Query};
use flotilla_model::administrators::UnitView;
use flotilla_model::reconciliation::{self, Addressee};
use flotilla_model::{
    AccountName, KnownName, NameScope, Receiver, State, StepReport, StepResult, Stream, Transfer, TransferId,
    TransferState, UndeliveredKind, outcomes, transfers,
};

use super::page_size;
use super::transfer_filter::{TransferFilter, VisibleTransfer, visible_names};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::problems::Code;
use crate::records::{CountedRows, FoundRecords, PageRows, RecordSearch, Records, missing, stopped, unreadable_record};
use crate::server::{ReadOf, Scope};

/// The maximum number of matching names shown in a list row.
const NAMES_LISTED: usize = 3;
/// The maximum number of downloads, and of receivers' own transfers, that one transfer lists.
const RELATED_MAX: usize = 10_000;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes
        .get("/logs/transfers", list)
        .named("listTransfers", "The transfer log, newest first")
        .explained("Covers the whole history. A page may be short or empty before the end, which has no `next_cursor`. `gaps` names the \
            periods from which records are missing.");
    // Before `{id}`, which would match this path too.
    routes
        .get("/logs/transfers/export", super::transfer_export::export)
        .named("exportTransfers", "The transfer log in parts, oldest first")
        .explained("A part has at most 1,000 rows. Repeat the request with its `next_cursor`. `incomplete_until` and `gaps` report missing \
            transfers.");
    routes
        .get("/logs/transfers/{id}", show)
        .named("getTransfer", "One transfer with all its steps")
        .refuses(&[Code::HistoryUnreadable]);
    super::resubmission::add(routes);
    super::file_archive::add(routes);
}

pub async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<TransferQuery>,
) -> Result<web::Json<RecordPage<TransferView>>, ApiError> {
    let limit = page_size(query.limit)?;
    let wanted = TransferFilter::new(query.into_inner(), scope)?;
    let found = move |records: Records<'_>| page(records, &wanted, Order::NewestFirst, limit);
    let mut page = admin.read_records(admin.view().state, found).await?;
    page.gaps.extend(admin.gap_of_newest());
    Ok(web::Json(page))
}

pub(super) fn page(
    records: Records<'_>,
    wanted: &TransferFilter,
    order: Order,
    limit: usize,
) -> RecordPage<TransferView> {
    let search = wanted.search(order);
    let mut rows = PageRows::new(limit);
    let coverage = wanted.find(records, &search, |visible| {
        rows.add(visible.row().id.0, || describe_found(records.state, visible, wanted))
    });
    rows.page(records, &search, &coverage)
}

#[derive(Default)]
pub struct FailedMatches {
    pub total: usize,
    /// The part of the total that an operator has rejected.
    pub rejected: usize,
}

/// Returns a page of matching transfers, the number of matches, and how many of them failed. Used by the console.
pub async fn search(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    query: TransferQuery,
    part: Part,
) -> Result<(FoundRecords<TransferView>, FailedMatches), ApiError> {
    let state = admin.view().state;
    let wanted = TransferFilter::new(query, scope)?.for_people(&state);
    let found = move |records: Records<'_>| {
        let mut rows = CountedRows::new(part);
        let mut failed = FailedMatches::default();
        let search = wanted.search(rows.order());
        let coverage = wanted.find(records, &search, |visible| {
            let row = visible.row();
            rows.add(row.id.0, row.stored_ms, || describe_found(records.state, visible, &wanted))?;
            failed.total += usize::from(row.standing().state.is_failure());
            failed.rejected += usize::from(row.is_shown_as_rejected());
            ControlFlow::Continue(())
        });
        let found = rows.found(records, &search, &coverage, |row, column| match column {
            "name" => SortKey::Text(row.name()),
            "account" => SortKey::Text(&row.account),
            "size" => SortKey::Number(row.size_bytes),
            _ => SortKey::Number(row.id.0),
        });
        (found, failed)
    };
    let (mut rows, failed) = admin.read_records(state, found).await?;
    rows.gaps.extend(admin.gap_of_newest());
    Ok((rows, failed))
}

/// Returns the part of a [`search`] that follows the query's cursor. Used by the console's export.
pub async fn search_part(
    admin: &Admin,
    scope: Scope,
    query: TransferQuery,
    is_oldest_first: bool,
) -> Result<RecordPage<TransferView>, ApiError> {
    let state = admin.view().state;
    let limit = page_size(query.limit)?;
    let wanted = TransferFilter::new(query, scope)?.for_people(&state);
    let order = if is_oldest_first { Order::OldestFirst } else { Order::NewestFirst };
    let mut part = admin.read_records(state, move |records| page(records, &wanted, order, limit)).await?;
    part.gaps.extend(admin.gap_of_newest());
    Ok(part)
}

/// The stored files of one account that wait for the same reason.
pub struct WaitingFiles {
    pub kind: UndeliveredKind,
    pub count: u64,
    /// The account has reached the limit beyond which waiting files are not counted.
    pub may_be_more: bool,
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
            WaitingFiles {
                kind,
                count,
                may_be_more: transfers::accounts_with_too_many_waiting_files(&state).any(|name| *name == row.account),
                oldest: describe(&state, &VisibleTransfer::Whole(scope.view(&state).transfer(row)), &scope),
            }
        })
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

pub async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    id: web::Path<u64>,
) -> Result<web::Json<TransferView>, ApiError> {
    let id = TransferId(*id);
    let state = admin.view().state;
    let newest = admin.gap_of_newest();
    if let Some(gap) = newest.as_ref().filter(|_| id > state.last_transfer()) {
        return Err(unreadable_record(&format!("transfer {id}"), &gap.detail));
    }
    let mut view = admin.read_records(state, move |records| story(records, id, &scope)).await??;
    view.gaps.extend(newest);
    Ok(web::Json(view))
}

fn story(records: Records<'_>, id: TransferId, scope: &Scope) -> Result<TransferView, ApiError> {
    let state = records.state;
    let (found, mut coverage) = records.history.transfer(state, id);
    // A transfer outside a delegate's accounts is reported as not found.
    let visible = found.as_ref().and_then(|row| VisibleTransfer::of(records, row, scope, None, &mut coverage));
    let Some(visible) = visible else {
        return Err(missing(records, Stream::Transfers, id.0, scope, &coverage, &format!("transfer {id}")));
    };
    let row = visible.row();
    let (downloads, has_more_downloads, of_downloads) = records.downloads_of(row, RELATED_MAX);
    let is_shown = |done: &&flotilla_model::Activity| {
        done.fetched == Some(row.blob) && scope.covers_at(state, &done.account, done.at_ms)
    };
    let deliveries = downloads.iter().filter(is_shown).map(|done| DeliveryView {
        at: from_ms(done.at_ms),
        account: done.account.to_string(),
        login: done.login().map(ToString::to_string),
        path: done.path.clone(),
        remote: done.remote.clone(),
    });
    let (published, of_published) = published_as(records, found.as_ref().unwrap_or(row), scope);
    let (as2_messages, of_as2) = super::receipts::as2_messages(records, id.0, scope);
    let is_cut = has_more_downloads || of_published.resume_after.is_some() || published.len() >= RELATED_MAX;
    [of_published, of_as2].into_iter().for_each(|other| coverage.merge(other));
    coverage.begins_ms = of_downloads.begins_ms;
    coverage.resume_after = None;
    coverage.merge(Coverage { resume_after: None, ..of_downloads });
    let query = Query { since_ms: Some(row.stored_ms), ..Query::default() };
    let account = (!flotilla_model::history::may_lack_erased_downloads(state, row)).then_some(row.account.as_str());
    let search = RecordSearch { stream: Stream::Activity, query, scope, account };
    let mut gaps: Vec<RecordGap> = search.gaps(records, &coverage, None);
    gaps.extend(is_cut.then(|| stopped("the list of downloads and receivers is limited", Order::OldestFirst, None)));
    let mut view = describe(state, &visible, scope);
    for earlier in view.holds.iter_mut().filter_map(|hold| hold.earlier.as_mut()).filter(|one| !one.is_in_log) {
        let found = records.history.transfer(state, TransferId(earlier.transfer)).0;
        let found =
            found.filter(|one| !scope.covers(&one.account) || scope.covers_at(state, &one.account, one.stored_ms));
        *earlier = super::holds::describe_earlier(TransferId(earlier.transfer), found.as_ref(), &row.account);
    }
    view.destinations = super::destinations::describe_all(state, &visible, scope);
    if matches!(visible, VisibleTransfer::Whole(_)) {
        let mails: Vec<_> = reconciliation::recorded_hold_mails(row).map(|report| describe_run(&report)).collect();
        view.hold_mails = scope.shown(state, mails);
    }
    let (members, published): (Vec<_>, Vec<_>) = published.into_iter().partition(|row| row.member_of().is_some());
    Ok(TransferView {
        ask_about: super::receiver_references::of_transfer(state, &view, scope),
        names: visible_names(row, scope).map(describe_name).collect(),
        deliveries: deliveries.collect(),
        members: members.iter().map(|row| describe_published(state, row, scope)).collect(),
        published_as: published.iter().map(|row| describe_published(state, row, scope)).collect(),
        as2_messages,
        gaps,
        ..view
    })
}

pub(super) fn describe_found(state: &State, visible: &VisibleTransfer<'_>, filter: &TransferFilter) -> TransferView {
    let names = filter.matching_names(visible.row()).take(NAMES_LISTED).map(describe_name).collect();
    TransferView { names, ..describe(state, visible, filter.scope()) }
}

/// The transfers that a `publish` step has begun for the receivers of a file or for its members, oldest first.
pub(super) fn published_as(records: Records<'_>, sender: &Transfer, scope: &Scope) -> (Vec<Transfer>, Coverage) {
    if sender.receivers().is_empty() && sender.members().next().is_none() {
        return Default::default();
    }
    let query = Query {
        order: Order::OldestFirst,
        after: Some(sender.id.0),
        hint: Hint::Source(sender.id),
        ..Query::default()
    };
    let mut rows = Vec::new();
    let coverage = records.history.transfers(records.state, &query, |row| {
        if row.source() == Some(sender.id) && scope.covers_at(records.state, &row.account, row.stored_ms) {
            rows.push(row.clone());
        }
        if rows.len() < RELATED_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    (rows, coverage)
}

fn describe_published(state: &State, row: &Transfer, scope: &Scope) -> PublishedTransferView {
    let state =
        describe(state, &VisibleTransfer::Whole(scope.view(state).transfer(row)), scope).shown_state().to_owned();
    PublishedTransferView { id: row.id.0, account: row.account.to_string(), path: row.path.to_string(), state }
}

/// The counts of deliveries, without the destinations of other units. `row` is already the unit's view.
fn delivery_counts(row: &Transfer, scope: &Scope) -> BTreeMap<String, u32> {
    let mut counts = reconciliation::delivery_counts(row);
    counts.retain(|destination, _| match destination {
        Addressee::Undecided | Addressee::Mailbox => false,
        Addressee::Site(site) => site != UnitView::NAME,
        Addressee::Account(name) => AccountName::parse(name).is_ok_and(|name| scope.covers(&name)),
        _ => true,
    });
    counts.into_iter().map(|(destination, count)| (destination.to_string(), count)).collect()
}

fn describe_receiver(receiver: &Receiver) -> NameView {
    let path = receiver.path.to_string();
    let account = Some(receiver.account.to_string());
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
    let row = visible.row();
    let holds: Vec<_> = row.holds().iter().map(|hold| super::holds::describe(state, &row.account, hold)).collect();
    let holds = scope.shown(state, holds);
    let is_processed = row.standing().state == TransferState::Processed;
    match visible {
        VisibleTransfer::Whole(row) => {
            let receivers =
                row.receivers().iter().filter(|receiver| scope.covers_at(state, &receiver.account, receiver.at_ms));
            let (kind, reason) = state.undelivered(row).map(|why| (why.kind.name().to_owned(), why.reason)).unzip();
            let receivers = receivers.map(describe_receiver).collect();
            let awaits_run = transfers::awaited_run(state, row).map(str::to_owned);
            let published_from = row.published_from().map(|sender| sender.0);
            let own_event = row.standing().event.filter(|event| !scope.view(state).hides_run(row, *event));
            let failure = super::site_pause::wait_of_event(state, own_event)
                .or_else(|| row.standing().failure.map(str::to_owned));
            TransferView {
                remote: scope.shown_remote(state, &row.account, row.protocol, &row.remote),
                failure,
                holds,
                has_waiting_parts: visible.has_waiting_parts(state, scope),
                has_untracked_parts: is_processed && outcomes::has_untracked_parts(state, row),
                undelivered: kind,
                undelivered_reason: reason,
                awaits_run,
                published_from,
                member_of: row.member_of().map(|archive| archive.0),
                values: reconciliation::kept_values(row),
                delivery_counts: delivery_counts(row, scope),
                receivers,
                delivered_to: super::destinations::sites_despite_problem(state, row, scope),
                ..describe_row(row)
            }
        }
        VisibleTransfer::Received { row, was_stopped } => TransferView {
            protocol: "internal".to_owned(),
            blob: String::new(),
            trace: String::new(),
            holds,
            has_waiting_parts: visible.has_waiting_parts(state, scope),
            has_stopped_parts: is_processed
                && (*was_stopped
                    || outcomes::stopped_parts(state, row.id).iter().any(|part| scope.covers(&part.account))),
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
        is_rejected: row.is_shown_as_rejected(),
        delivered_to: Vec::new(),
        undelivered: None,
        undelivered_reason: None,
        awaits_run: None,
        has_open_delivery: row.has_open_side_delivery(),
        has_failed_delivery: row.has_failed_side_delivery(),
        has_waiting_parts: false,
        has_untracked_parts: false,
        has_stopped_parts: false,
        continued_by: row.continued_by().map(|next| next.0),
        sent_as: (*row.sent_as() != row.path).then(|| row.sent_as().to_string()),
        appended_bytes: Some(row.brought_bytes()).filter(|bytes| *bytes < row.length),
        receivers: Vec::new(),
        published_from: None,
        published_as: Vec::new(),
        member_of: None,
        members: Vec::new(),
        values: BTreeMap::new(),
        delivery_counts: BTreeMap::new(),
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
        hold_mails: Vec::new(),
        destinations: Vec::new(),
        ask_about: Vec::new(),
        deliveries: Vec::new(),
        names: Vec::new(),
        as2_messages: Vec::new(),
        gaps: Vec::new(),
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
