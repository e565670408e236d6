//! `logs/transfers`: the transfer log, newest first.

use actix_web::web;
use flotilla_client::api::{DeliveryView, Page, Resubmitted, StepRunView, TransferQuery, TransferView, from_ms, to_ms};
use flotilla_model::{AccountName, Command, Outcome, StepReport, StepResult, Transfer, TransferId, TransferState};

use super::page_size;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::problems::Code;
use crate::server::{Operate, ReadOf, Scope, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes.get("/logs/transfers", list).named("listTransfers", "The transfer log, newest first");
    routes.get("/logs/transfers/{id}", show).named("getTransfer", "One transfer with each step");
    routes
        .post("/logs/transfers/{id}/operations/resubmit", resubmit)
        .named("resubmitTransfer", "Runs the account's route again on the file, from its beginning")
        .explained("As the route is now. A dead letter starts again; a transfer that has ended gets a new event, if its contents are \
            still there. Receivers get what they may have got before under another idempotency key.")
        .refuses(&[Code::WrongState]);
}

pub(crate) async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<TransferQuery>,
) -> Result<web::Json<Page<TransferView>>, ApiError> {
    let limit = page_size(query.limit)?;
    let wanted = Wanted::new(query.into_inner(), scope)?;
    let state = admin.view().state;
    // A million rows take a few tenths of a second.
    let found = move || {
        let rows = state.transfers.range(..TransferId(wanted.query.cursor.unwrap_or(u64::MAX))).rev();
        let mut found = rows.map(|(_, row)| row).filter(|row| wanted.fits(row));
        let items: Vec<_> = found.by_ref().take(limit).map(describe).collect();
        let next_cursor = items.last().filter(|_| found.next().is_some()).map(|row| row.id.0);
        Page { items, next_cursor }
    };
    web::block(found).await.map(web::Json).map_err(|error| ApiError::internal(error.to_string()))
}

/// For people: a part of the list, with the number of all that fit, and how many of them failed.
pub(crate) async fn search(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    query: TransferQuery,
    part: Part,
) -> Result<(Found<TransferView>, usize), ApiError> {
    let (state, mut wanted) = (admin.view().state, Wanted::new(query, scope)?);
    wanted.is_for_people = true;
    let is_account = |name: &str| {
        AccountName::parse(name).is_ok_and(|name| state.accounts.contains(&name) && wanted.scope.covers(&name))
    };
    if !wanted.query.account.as_deref().is_some_and(is_account) {
        wanted.part_of_account = wanted.query.account.take().map(|part| part.to_lowercase());
    }
    let found = move || {
        let failed = std::cell::Cell::new(0);
        let note = |row: &&Transfer| {
            let has_failed = matches!(row.state, TransferState::Failed | TransferState::FailedSubtransmission);
            failed.set(failed.get() + usize::from(has_failed));
        };
        let rows = state.transfers.iter().rev().map(|(_, row)| row).filter(|row| wanted.fits(row)).inspect(note);
        let found = select(rows, &part, |row, column| match column {
            "name" => SortKey::Text(row.path.as_str().rsplit('/').next().unwrap_or_default()),
            "account" => SortKey::Text(row.account.as_str()),
            "size" => SortKey::Number(row.length),
            _ => SortKey::Number(row.id.0),
        });
        (found.map(describe), failed.get())
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

/// Fewer hexadecimal digits are a part of a name.
const HASH_DIGITS_MIN: usize = 8;

/// Subject of a search.
struct Wanted {
    query: TransferQuery,
    /// Empty for all.
    states: Vec<TransferState>,
    contains: String,
    sha256: String,
    scope: Scope,
    /// A search for a name also finds the number of a transfer and the beginning of a SHA-256.
    is_for_people: bool,
    /// In lower case. People may enter a part of an account's name.
    part_of_account: Option<String>,
}

impl Wanted {
    fn new(query: TransferQuery, scope: Scope) -> Result<Self, ApiError> {
        let states = query.state.as_deref().map(parse_states).transpose()?.unwrap_or_default();
        let lower = |text: &Option<String>| text.as_deref().unwrap_or_default().trim().to_lowercase();
        let (contains, sha256) = (lower(&query.contains), lower(&query.sha256));
        if !sha256.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(ApiError::invalid("sha256", "a SHA-256 has hexadecimal digits only"));
        }
        Ok(Self { query, states, contains, sha256, scope, is_for_people: false, part_of_account: None })
    }

    /// The cheapest questions first.
    fn fits(&self, row: &Transfer) -> bool {
        let query = &self.query;
        (self.states.is_empty() || self.states.contains(&row.state))
            && query.since.is_none_or(|since| row.stored_ms >= to_ms(since))
            && query.until.is_none_or(|until| row.stored_ms < to_ms(until))
            && query.account.as_deref().is_none_or(|account| row.account.as_str() == account)
            && self.scope.covers(&row.account)
            && self.part_of_account.as_deref().is_none_or(|part| row.account.as_str().to_lowercase().contains(part))
            && query.remote.as_deref().is_none_or(|part| row.remote.contains(part))
            && (self.sha256.is_empty() || row.sha256.to_string().starts_with(&self.sha256))
            && (self.contains.is_empty()
                || row.path.as_str().to_lowercase().contains(&self.contains)
                || (self.is_for_people && self.is_named(row)))
    }

    fn is_named(&self, row: &Transfer) -> bool {
        let is_hash = self.contains.len() >= HASH_DIGITS_MIN && row.sha256.to_string().starts_with(&self.contains);
        is_hash || self.contains == row.id.to_string()
    }
}

pub(crate) async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    id: web::Path<u64>,
) -> Result<web::Json<TransferView>, ApiError> {
    let state = admin.view().state;
    // One of somebody else's account is not there for a delegate.
    let row = state.transfers.get(&TransferId(*id)).filter(|row| scope.covers(&row.account));
    let row = row.ok_or_else(|| {
        ApiError::not_found(format!("there is no transfer {id}"))
            .mend("old records go when TransferLog.maxRecords is reached")
    })?;
    let (view, blob) = (describe(row), row.blob);
    let found = move || {
        let deliveries =
            state.activity.values().filter(|done| done.fetched == Some(blob) && scope.covers(&done.account));
        let deliveries = deliveries.map(|done| DeliveryView {
            at: from_ms(done.at_ms),
            account: done.account.to_string(),
            path: done.path.clone(),
            remote: done.remote.clone(),
        });
        TransferView { deliveries: deliveries.collect(), ..view }
    };
    web::block(found).await.map(web::Json).map_err(|error| ApiError::internal(error.to_string()))
}

/// The node that answers has the first go: it is the one that has no less to do than to answer.
pub(crate) async fn resubmit(
    admin: web::Data<Admin>,
    Operate(caller): Operate,
    id: web::Path<u64>,
) -> Result<web::Json<Resubmitted>, ApiError> {
    let (transfer, node) = (TransferId(*id), admin.parts().facts.status().node);
    let applied = admin.change(&caller, Command::ResubmitTransfer { transfer, node, now_ms: now_ms() }).await?;
    let Outcome::Resubmitted { event } = applied.outcome else {
        return Err(ApiError::internal("the log answered something else"));
    };
    tracing::info!(%transfer, %event, by = %caller.name, log_index = applied.index, "transfer resubmitted");
    Ok(web::Json(Resubmitted { transfer, event: event.0, log_index: applied.index }))
}

/// `in-progress` is `In progress`; `failed` is all that went wrong.
fn parse_states(text: &str) -> Result<Vec<TransferState>, ApiError> {
    let normal = |text: &str| text.to_lowercase().replace(['-', '_'], " ");
    let found = TransferState::ALL.into_iter().find(|state| normal(state.name()) == normal(text));
    match found {
        Some(TransferState::Failed) => {
            Ok(vec![TransferState::Failed, TransferState::FailedSubtransmission, TransferState::Paused])
        }
        Some(state) => Ok(vec![state]),
        None => {
            let names = TransferState::ALL.map(TransferState::name).join(", ");
            let error = ApiError::invalid("state", "transfers do not have this state");
            Err(error.mend(format!("write one of {names}")))
        }
    }
}

fn describe(row: &Transfer) -> TransferView {
    TransferView {
        id: row.id,
        account: row.account.to_string(),
        path: row.path.to_string(),
        protocol: row.protocol.name().to_owned(),
        remote: row.remote.clone(),
        size_bytes: row.length,
        sha256: row.sha256.to_string(),
        blob: row.blob.to_string(),
        trace: format!("{:032x}", row.blob.0),
        state: row.state.name().to_owned(),
        node: row.node,
        replicas: row.replicas.clone(),
        started_at: from_ms(row.started_ms),
        stored_at: from_ms(row.stored_ms),
        ended_at: row.ended_ms.map(from_ms),
        event: row.event.map(|event| event.0),
        worker_node: row.worker.map(|(node, _)| node),
        worker: row.worker.map(|(_, worker)| worker.0),
        steps: row.steps.iter().map(describe_run).collect(),
        failure: row.failure.clone(),
        deliveries: Vec::new(),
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
mod tests {
    use super::*;

    #[test]
    fn states_are_found_however_they_are_written() {
        for text in ["Failed subtransmission", "failed-subtransmission", "FAILED_SUBTRANSMISSION"] {
            assert_eq!(parse_states(text), Ok(vec![TransferState::FailedSubtransmission]));
        }
        assert_eq!(parse_states("failed").unwrap().len(), 3, "everything that went wrong");
        let error = parse_states("done").unwrap_err();
        assert!(error.mend.unwrap().contains("Processed"));
    }
}
