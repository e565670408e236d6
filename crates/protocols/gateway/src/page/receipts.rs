//! The list of the partner's transfers, with links to their receipts.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use askama::Template;
use flotilla_file_space::Problem;
use flotilla_receipts::{ListedState, Listing};

use crate::access::Session;
use crate::context::Context;
use crate::page::frame::{Frame, html};
use crate::receipts::{ReceiptSource, holding, list, query};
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
    fn is_chosen(&self, state: &str) -> bool {
        self.state == state
    }
}

pub(super) async fn show(
    context: &Context,
    head: RequestHead<'_>,
    session: Session,
    source: ReceiptSource,
) -> Result<HttpResponse, Problem> {
    let query = query(head)?;
    let (contains, is_activity) = (query.contains.clone(), source == ReceiptSource::Activity);
    let applies = |state: &ListedState| !is_activity || !matches!(state, ListedState::Undelivered | ListedState::Held);
    let (state, states) =
        (query.state.name(), ListedState::ALL.into_iter().filter(applies).map(ListedState::name).collect());
    let (listing, slot) = list(context, &session.caller, source, query).await?;
    let log = if is_activity { "activity" } else { "transfers" };
    let page = ReceiptsPage { frame: Frame::of(&session, head), is_activity, log, contains, state, states, listing };
    Ok(holding(html(StatusCode::OK, &page), slot))
}
