//! `/receipts`: the signed receipts of the partner's own transfers, their certificate, and AS2 receipts.

use std::sync::Arc;

use actix_web::http::header;
use actix_web::{HttpResponse, web};
use flotilla_file_space::error_mapping::RETRY_AFTER_S;
use flotilla_file_space::slots::Slot;
use flotilla_file_space::{Caller, Problem, codes};
use flotilla_history::Coverage;
use flotilla_model::State;
use flotilla_receipts::{
    AS2_RECEIPT_MEDIA_TYPE, CERTIFICATE_FILE_NAME, CERTIFICATE_MEDIA_TYPE, Listing, ListingQuery, RECEIPT_MEDIA_TYPE,
    Reader, Record, Records, Signer, SigningError, Statement, as2_exchanges,
};
use flotilla_reports::ReportForm;

use crate::access::authenticate;
use crate::context::{Context, now_ms};
use crate::page::in_pieces;
use crate::request::head::RequestHead;

const ROOT: &str = "/receipts/";
const UNCACHED: &str = "private, no-store";

/// The log that a list of receipts comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReceiptSource {
    Transfers,
    Activity,
}

/// The resource that a request path addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReceiptTarget {
    Certificate,
    List(ReceiptSource),
    Signed(Record),
    Reconciliation(ReportForm),
    As2 { transfer: u64, name: String },
}

impl ReceiptTarget {
    /// Returns `None` for a path outside `/receipts/`.
    pub(crate) fn parse(path: &str) -> Option<Result<Self, Problem>> {
        let parts: Vec<&str> = path.strip_prefix(ROOT)?.split('/').collect();
        let target = match parts[..] {
            ["certificate"] => Some(Self::Certificate),
            ["reconciliation"] => Some(Self::Reconciliation(ReportForm::Json)),
            ["reconciliation", form] => ReportForm::at_path(form).map(Self::Reconciliation),
            ["transfers"] => Some(Self::List(ReceiptSource::Transfers)),
            ["activity"] => Some(Self::List(ReceiptSource::Activity)),
            ["transfers", id] => id.parse().ok().map(|id| Self::Signed(Record::Transfer(id))),
            ["activity", id] => id.parse().ok().map(|id| Self::Signed(Record::Activity(id))),
            ["transfers", id, "as2", name] => {
                id.parse().ok().map(|transfer| Self::As2 { transfer, name: name.to_owned() })
            }
            _ => None,
        };
        let detail = "receipts are listed at /receipts/transfers and /receipts/activity";
        Some(target.ok_or_else(|| Problem::new(&codes::NO_SUCH_RECEIPT, detail).field("path")))
    }
}

pub(crate) async fn answer(
    context: &Context,
    head: RequestHead<'_>,
    target: ReceiptTarget,
) -> Result<HttpResponse, Problem> {
    if !matches!(head.method.as_str(), "GET" | "HEAD") {
        let problem = Problem::new(&codes::METHOD_NOT_ALLOWED, "receipts can only be read");
        return Err(problem.with(header::ALLOW, "GET, HEAD"));
    }
    let caller = authenticate(context, head).await?;
    let secrets = context.secrets.current();
    match target {
        ReceiptTarget::Certificate => {
            let state = latest(context, &caller).await?;
            let text = Signer::open(&state, &secrets).map_err(refusal)?.certificate_pem();
            Ok(attachment(CERTIFICATE_FILE_NAME, CERTIFICATE_MEDIA_TYPE, text.into_bytes()))
        }
        ReceiptTarget::Reconciliation(form) => crate::reconciliation::answer(context, head, &caller, form).await,
        ReceiptTarget::List(source) => {
            let (listing, slot) = list(context, &caller, source, query(head)?).await?;
            Ok(holding(HttpResponse::Ok().insert_header((header::CACHE_CONTROL, UNCACHED)).json(listing), slot))
        }
        ReceiptTarget::Signed(record) => {
            let sign = move |records: Records<'_>, reader: &Reader| {
                let statement =
                    Statement::of(records, record, reader, now_ms()).map_err(|coverage| missing(&coverage))?;
                Signer::open(records.state, &secrets).and_then(|signer| signer.sign(&statement)).map_err(refusal)
            };
            let (receipt, slot) = search(context, &caller, sign).await?;
            let receipt = receipt?;
            Ok(holding(attachment(&record.file_name(), RECEIPT_MEDIA_TYPE, receipt), slot))
        }
        ReceiptTarget::As2 { transfer, name } => {
            let find = move |records: Records<'_>, reader: &Reader| as2_exchanges(records, transfer, reader);
            let ((exchanges, coverage), _) = search(context, &caller, find).await?;
            let found = exchanges.into_iter().find(|one| one.name == name);
            let found = found.and_then(|one| Some((one.file_name(transfer), one.receipt?)));
            let (file_name, receipt) = found.ok_or_else(|| missing(&coverage))?;
            Ok(attachment(&file_name, AS2_RECEIPT_MEDIA_TYPE, receipt))
        }
    }
}

pub(crate) fn query(head: RequestHead<'_>) -> Result<ListingQuery, Problem> {
    let query = web::Query::<ListingQuery>::from_query(head.uri.query().unwrap_or_default());
    query.map(web::Query::into_inner).map_err(|error| Problem::new(&codes::BAD_QUERY, error))
}

pub(crate) async fn list(
    context: &Context,
    caller: &Caller,
    source: ReceiptSource,
    query: ListingQuery,
) -> Result<(Listing, Slot), Problem> {
    let list = move |records: Records<'_>, reader: &Reader| match source {
        ReceiptSource::Transfers => Listing::of_transfers(records, reader, &query),
        ReceiptSource::Activity => Listing::of_activity(records, reader, &query),
    };
    search(context, caller, list).await
}

/// Runs work that reads records, within the limits for large requests.
pub(crate) async fn search<T: Send + 'static>(
    context: &Context,
    caller: &Caller,
    work: impl FnOnce(Records<'_>, &Reader) -> T + Send + 'static,
) -> Result<(T, Slot), Problem> {
    let slot = context.large_requests.enter(&caller.account).await?;
    let state = latest(context, caller).await?;
    let reader = Reader::Partner(caller.login.clone());
    let history = context.history.clone();
    Ok((context.large_requests.run(move || work(Records { state: &state, history: &history }, &reader)).await?, slot))
}

/// With long paths a response has megabytes, so it keeps its slot until the client has read it.
pub(crate) fn holding(response: HttpResponse, slot: Slot) -> HttpResponse {
    response.map_body(|_, body| in_pieces(body, slot))
}

/// A node that is cut off must not sign an outdated record. The account may have changed since the state of the login.
pub(crate) async fn latest(context: &Context, caller: &Caller) -> Result<Arc<State>, Problem> {
    let state = context.latest_or_refuse().await?;
    caller.check(&state)?;
    Ok(state)
}

/// The same answer for another account's record and for a missing one.
pub(crate) fn missing(coverage: &Coverage) -> Problem {
    if !coverage.gaps.is_empty() {
        return Problem::new(&codes::RECORDS_UNAVAILABLE, "the record cannot be read at the moment")
            .retry_after_s(RETRY_AFTER_S);
    }
    Problem::new(&codes::NO_SUCH_RECEIPT, "the account has no such receipt, or its record has been removed")
}

pub(crate) fn refusal(error: SigningError) -> Problem {
    if matches!(error, SigningError::NoKey) {
        return Problem::new(&codes::UPGRADE_UNFINISHED, "receipts cannot be signed yet").retry_after_s(RETRY_AFTER_S);
    }
    tracing::error!(%error, "a receipt cannot be signed");
    Problem::new(&codes::INTERNAL, "the receipt cannot be signed")
}

pub(crate) fn attachment(name: &str, media_type: &'static str, contents: Vec<u8>) -> HttpResponse {
    HttpResponse::Ok()
        .content_type(media_type)
        .insert_header((header::CACHE_CONTROL, UNCACHED))
        .insert_header((header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")))
        .body(contents)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_parsed_into_targets() {
        let parse = |path: &str| ReceiptTarget::parse(path).map(Result::ok);
        let cases = [
            ("/receipts/certificate", ReceiptTarget::Certificate),
            ("/receipts/activity", ReceiptTarget::List(ReceiptSource::Activity)),
            ("/receipts/transfers/7", ReceiptTarget::Signed(Record::Transfer(7))),
            ("/receipts/transfers/7/as2/in", ReceiptTarget::As2 { transfer: 7, name: "in".to_owned() }),
        ];
        for (path, target) in cases {
            assert_eq!(parse(path), Some(Some(target)), "{path}");
        }
        for path in ["/receipts/", "/receipts/transfers/", "/receipts/transfers/-1", "/receipts/activity/7/as2/in"] {
            assert_eq!(parse(path), Some(None), "{path}");
        }
        for path in ["/", "/receiptsx", "/files/receipts/certificate"] {
            assert_eq!(parse(path), None, "{path}");
        }
    }
}
