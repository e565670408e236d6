//! `/receipts/reconciliation`: the reconciliation of the partner's own files.

use actix_web::body::{BodySize, MessageBody};
use actix_web::{HttpResponse, web};
use flotilla_body_memory::RECONCILIATION_RESPONSES;
use flotilla_file_space::slots::Slot;
use flotilla_file_space::{Caller, Problem, codes};
use flotilla_model::State;
use flotilla_receipts::{Reader, Records, Signer, report_file};
use flotilla_reports::{ReconciliationQuery, ReconciliationReport, ReportForm};

use crate::context::{Context, now_ms};
use crate::large_requests::no_room_for_body;
use crate::page::in_pieces;
use crate::receipts::{attachment, latest, refusal};
use crate::request::head::RequestHead;

pub(crate) async fn answer(
    context: &Context,
    head: RequestHead<'_>,
    caller: &Caller,
    form: ReportForm,
) -> Result<HttpResponse, Problem> {
    let secrets = context.secrets.current();
    let write = move |report: &ReconciliationReport, state: &State| {
        let contents = report_file(report, form, || Signer::open(state, &secrets));
        contents.map(|contents| (report.file_name(form), contents)).map_err(refusal)
    };
    let ((name, contents), slot) = reconcile(context, head, caller, write).await?;
    within_budget(attachment(&name, form.media_type(), contents), slot)
}

/// A report can be larger than a slot allows for, so its response also holds a part of a budget until the client has read it.
pub(crate) fn within_budget(response: HttpResponse, slot: Slot) -> Result<HttpResponse, Problem> {
    let bytes = match response.body().size() {
        BodySize::Sized(bytes) => usize::try_from(bytes).unwrap_or(usize::MAX),
        BodySize::None | BodySize::Stream => 0,
    };
    let room = RECONCILIATION_RESPONSES.try_reserve(bytes).map_err(no_room_for_body)?;
    Ok(response.map_body(|_, body| in_pieces(body, (slot, room))))
}

/// Makes the report that the request asks for, and lets `write` turn it into a response on the same blocking thread.
pub(crate) async fn reconcile<T: Send + 'static>(
    context: &Context,
    head: RequestHead<'_>,
    caller: &Caller,
    write: impl FnOnce(&ReconciliationReport, &State) -> Result<T, Problem> + Send + 'static,
) -> Result<(T, Slot), Problem> {
    let query = web::Query::<ReconciliationQuery>::from_query(head.uri.query().unwrap_or_default());
    let query = query.map_err(|error| Problem::new(&codes::BAD_QUERY, error))?.into_inner().without_blanks();
    let scan = context.large_requests.begin_scan(&caller.account).await?;
    let slot = context.large_requests.enter(&caller.account).await?;
    let now_ms = now_ms();
    let state = latest(context, caller).await?;
    let reader = Reader::Partner(caller.login.clone());
    let history = context.history.clone();
    let thread = tokio::task::spawn_blocking(move || {
        let _scan = scan;
        match (Records { state: &state, history: &history }).reconcile(&query, &reader, now_ms) {
            Ok(report) => write(&report, &state),
            Err(error) => Err(Problem::new(&codes::BAD_QUERY, error.to_string()).field(error.field())),
        }
    });
    Ok((thread.await.map_err(|error| Problem::new(&codes::INTERNAL, error))??, slot))
}

#[cfg(test)]
mod tests {
    use flotilla_file_space::slots::Slots;
    use flotilla_model::AccountName;

    use super::*;

    #[test]
    fn an_unread_response_keeps_its_part_of_the_budget() {
        let slots = Slots::default();
        let ann = AccountName::parse("ann").unwrap();
        let respond = |bytes: usize| {
            let slot = slots.enter(&ann, 8_usize).unwrap();
            within_budget(HttpResponse::Ok().body(vec![0_u8; bytes]), slot)
        };
        let unread = respond(40 << 20);
        assert!(unread.is_ok());
        assert!(respond(1 << 20).is_ok());
        assert!(respond(4 << 20).is_err());
        drop(unread);
        assert!(respond(4 << 20).is_ok());
    }
}
