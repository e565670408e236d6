//! The list of the partner's transfers, with links to their receipts, and the receipt to print.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use askama::Template;
use flotilla_file_space::Problem;
use flotilla_languages::Text;
use flotilla_model::TransferId;
use flotilla_receipts::{FileStatus, ListedReceipt, ListedState, Listing, Reader, Records, SentFile};

use crate::access::Session;
use crate::context::{Context, now_ms};
use crate::page::frame::{Frame, html};
use crate::page::status::Status;
use crate::receipts::{ReceiptSource, holding, list, missing, query, search};
use crate::request::head::RequestHead;

#[derive(Template)]
#[template(path = "receipts.html")]
struct ReceiptsPage {
    frame: Frame,
    is_activity: bool,
    /// The part of the URLs that names the log.
    log: &'static str,
    contains: String,
    /// The name of the chosen state, and those of all choices.
    state: &'static str,
    states: Vec<&'static str>,
    listing: Listing,
}

impl ReceiptsPage {
    /// The sentence for the last page, if older records are no longer kept.
    fn older_removed(&self) -> Option<Text> {
        let since = self.frame.language.time(self.listing.complete_since?.as_millisecond().unsigned_abs());
        Some(self.frame.text("receipts.removed").with("time", since))
    }

    fn is_chosen(&self, state: &str) -> bool {
        self.state == state
    }

    /// A kind or an outcome of the signed receipt, in the page's language.
    fn word(&self, word: &str) -> String {
        let text = self.frame.language.optional_text(&format!("receipt-word.{word}"));
        text.map_or_else(|| word.to_owned(), |text| text.to_string())
    }

    /// The receipt's word is left out where it would seem to contradict the state, as `failed` does for a delay on our side.
    fn outcome(&self, row: &ListedReceipt) -> String {
        let agrees = row.outcome == "completed" || matches!(row.status, None | Some(FileStatus::Faulty(_)));
        if agrees { self.word(row.outcome) } else { String::new() }
    }

    fn status(&self, row: &ListedReceipt) -> Option<Status> {
        row.status.as_ref().map(|status| Status::of(self.frame.language, status))
    }

    fn time(&self, row: &ListedReceipt) -> String {
        self.frame.time(&row.at.as_millisecond().unsigned_abs())
    }
}

pub(super) async fn show(
    context: &Context,
    head: RequestHead<'_>,
    session: Session,
    source: ReceiptSource,
) -> Result<HttpResponse, Problem> {
    let query = query(head)?;
    let contains = query.contains.clone();
    let is_activity = source == ReceiptSource::Activity;
    let applies = |state: &ListedState| !is_activity || !matches!(state, ListedState::Undelivered | ListedState::Held);
    let state = query.state.name();
    let states = ListedState::ALL.into_iter().filter(applies).map(ListedState::name).collect();
    let (listing, slot) = list(context, &session.caller, source, query).await?;
    let log = if is_activity { "activity" } else { "transfers" };
    let page = ReceiptsPage { frame: Frame::of(&session, head), is_activity, log, contains, state, states, listing };
    Ok(holding(html(StatusCode::OK, &page), slot))
}

#[derive(Template)]
#[template(path = "receipt.html")]
struct ReceiptPage {
    frame: Frame,
    account: String,
    file: SentFile,
    status: Status,
    sender: Option<Text>,
    delivered_ms: Option<u64>,
    issued_ms: u64,
}

/// Like the signed receipt, the page is never made from an outdated state.
pub(super) async fn show_one(
    context: &Context,
    head: RequestHead<'_>,
    session: Session,
    id: u64,
) -> Result<HttpResponse, Problem> {
    let login = session.login.clone();
    let find = move |records: Records<'_>, _: &Reader| SentFile::find(records, &login, TransferId(id));
    let file = search(context, &session.caller, find).await?.0.map_err(|coverage| missing(&coverage))?;
    let frame = Frame::of(&session, head);
    let sender = file.sender.as_ref().map(|(login, protocol, address)| {
        let text = frame.text("refused-login.client").with("login", login);
        text.with("protocol", protocol.to_uppercase()).with("address", address)
    });
    let page = ReceiptPage {
        account: session.account.to_string(),
        status: Status::of(frame.language, &file.status),
        sender,
        delivered_ms: file.ended_ms.filter(|_| file.status == FileStatus::Delivered),
        issued_ms: now_ms(),
        frame,
        file,
    };
    Ok(html(StatusCode::OK, &page))
}
