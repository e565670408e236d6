//! Writes our receipts, and returns them in the response or queues them for the partner's address.

use actix_web::HttpResponse;
use flotilla_as2::{Document, Mic, ReceiptDraft};
use flotilla_file_space::commit::{Repeat, commit};
use flotilla_file_space::{Problem, add, codes};
use flotilla_model::{As2Receipt, As2ReceiptDelivery, Command, QueueAs2Receipt};
use tokio::task::spawn_blocking;

use super::message::IncomingMessage;
use crate::context::now_ms;

fn unwritable(error: impl std::fmt::Display) -> Problem {
    tracing::error!(%error, "an AS2 receipt could not be written");
    Problem::new(&codes::INTERNAL, "the receipt could not be written")
}

impl IncomingMessage<'_> {
    /// The address at which the sender wants its receipt, if not in the response.
    pub(super) fn receipt_url(&self) -> Option<&str> {
        self.heading.receipt.as_ref()?.url.as_deref()
    }

    pub(super) fn check_receipt_url(&self) -> Result<(), Problem> {
        let Some(url) = self.receipt_url().filter(|url| !(self.relationship.allows_receipt_url)(url)) else {
            return Ok(());
        };
        let detail = format!("the address {url:.200} is not among the partner's receipt_urls");
        Err(Problem::new(&codes::AS2_RECEIPT_URL, detail).field("receipt-delivery-option"))
    }

    /// Records the true cause, which only administrators see.
    pub(super) fn record_refusal(&self, file_name: Option<&str>, cause: &str) {
        let path = file_name.and_then(|name| self.path_of(name).ok());
        let partner = &self.relationship.name;
        let message_id = &self.heading.message_id;
        let reason = format!("AS2 partner {partner}: {cause} (Message-ID {message_id})");
        add(&self.context.metrics.as2_refused, 1);
        let path = path.as_ref().map_or("", |path| path.as_str());
        self.context.activity.upload_failed(&self.caller, path, &Problem::new(&codes::AS2_REFUSED, reason));
    }

    fn signs_receipt(&self) -> bool {
        self.relationship.identity.is_some() && self.heading.receipt.as_ref().is_some_and(|request| request.is_signed)
    }

    /// Returns `None` if the sender has asked for no receipt.
    async fn write_receipt(
        &self,
        result: Result<Mic, flotilla_as2::Problem>,
        now_ms: u64,
    ) -> Result<Option<String>, Problem> {
        if self.heading.receipt.is_none() {
            return Ok(None);
        }
        let heading = self.heading.clone();
        let identity = self.relationship.identity.clone();
        let scheme = self.relationship.scheme;
        let signing = spawn_blocking(move || {
            let result = result.as_ref().map_err(|problem| *problem);
            ReceiptDraft { heading: &heading, result, identity: identity.as_ref(), scheme, now_ms }.build()
        });
        let document = signing.await.map_err(unwritable)?.map_err(unwritable)?;
        String::from_utf8(document.to_bytes()).map(Some).map_err(unwritable)
    }

    /// The receipt must not leave the node before the file is committed.
    pub(super) async fn positive_receipt(&self, mic: &Mic, now_ms: u64) -> Result<Option<As2Receipt>, Problem> {
        let document = self.write_receipt(Ok(mic.clone()), now_ms).await?;
        Ok(document.map(|document| As2Receipt { mic: mic.to_string(), is_signed: self.signs_receipt(), document }))
    }

    /// Answers a repetition with the first receipt. A sender that has packed the file differently expects another MIC, and gets a new one.
    pub(super) async fn confirm_again(
        &self,
        mic: &Mic,
        kept: Option<&As2Receipt>,
        received_ms: u64,
    ) -> Result<HttpResponse, Problem> {
        let fits = |kept: &&As2Receipt| {
            self.heading.receipt.is_some() && kept.mic == mic.to_string() && kept.is_signed == self.signs_receipt()
        };
        let document = match kept.filter(fits) {
            Some(kept) => Some(kept.document.clone()),
            None => self.write_receipt(Ok(mic.clone()), received_ms).await?,
        };
        self.respond(document).await
    }

    /// Answers with a negative receipt or, if the sender has asked for none, with `problem`.
    pub(super) async fn refuse(
        &self,
        answer: flotilla_as2::Problem,
        problem: Problem,
    ) -> Result<HttpResponse, Problem> {
        let document = self.write_receipt(Err(answer), now_ms()).await?.ok_or(problem)?;
        self.respond(Some(document)).await
    }

    /// Sends a receipt in the way that the sender has asked for.
    pub(super) async fn respond(&self, document: Option<String>) -> Result<HttpResponse, Problem> {
        let Some(document) = document else { return Ok(HttpResponse::Ok().finish()) };
        let Some(url) = self.receipt_url() else { return in_response(&document) };
        let delivery = As2ReceiptDelivery {
            partner: self.relationship.name.clone(),
            message_id: self.heading.message_id.to_string(),
            url: url.to_owned(),
            document,
        };
        let account = self.caller.account.clone();
        let node = self.context.node;
        // A partner may get the same receipt twice in any case, because the event is retried.
        commit(
            self.context,
            Command::As2(QueueAs2Receipt { account, delivery, node, now_ms: now_ms() }),
            Repeat::Harmless,
        )
        .await?;
        Ok(HttpResponse::Ok().finish())
    }
}

fn in_response(document: &str) -> Result<HttpResponse, Problem> {
    let Document { headers, body } = Document::from_bytes(document.as_bytes()).map_err(unwritable)?;
    let mut response = HttpResponse::Ok();
    for header in headers.iter().filter(|(name, _)| !name.eq_ignore_ascii_case("Content-Length")) {
        response.insert_header(header);
    }
    let mut response = response.body(body);
    // AS2 is older than HTTP/2, and its products are used to capitals.
    response.head_mut().set_camel_case_headers(true);
    Ok(response)
}
