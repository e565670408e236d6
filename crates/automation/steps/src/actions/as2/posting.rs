//! Posts a stored AS2 message, and records what the response proves.

use std::sync::Arc;

use flotilla_as2::{Document, Headers, Heading, ReceiptRequest};
use flotilla_clock::now_ms;
use flotilla_integrations::{
    As2Client, As2Exchange, As2HttpError, As2Partner, As2Request, As2Response, Payload, as2_health,
};
use flotilla_model::{
    As2Answer, As2Change, As2DispatchId, As2Envelope, As2Result, As2Sealed, As2Wait, DeliveryState, FailureText,
    Integration, RunChange,
};
use flotilla_sites::Source;
use reqwest::{Method, StatusCode};

use crate::actions::{StepFailure, StepRun};
use crate::content_source::ContentReader;
use crate::plain_text::beginning;

/// The part of a refusal's body that a report quotes.
const QUOTED_BYTES_MAX: usize = 200;

/// The HTTP clients for one partner.
pub(super) struct Poster<'a> {
    run: &'a StepRun<'a>,
    pub(super) partner: Arc<As2Partner>,
    /// One for each of the partner's addresses.
    clients: Vec<As2Client>,
}

/// Why a request did not succeed.
#[derive(Debug, PartialEq, Eq)]
struct PostFailure {
    reason: String,
    /// The partner may have accepted the message.
    is_in_doubt: bool,
    is_retryable: bool,
    /// Any other message would have failed too.
    is_down: bool,
}

impl PostFailure {
    fn new(reason: String, is_in_doubt: bool) -> Self {
        Self { reason, is_in_doubt, is_retryable: true, is_down: false }
    }

    /// A server error can follow the storing of the message, or come from a proxy that has passed the message on.
    fn of_status(status: StatusCode, body: &[u8]) -> Self {
        let detail = match beginning(body, QUOTED_BYTES_MAX) {
            _ if status.is_redirection() => ": redirects are not followed".to_owned(),
            _ if status == StatusCode::UNAUTHORIZED => ": check the partner's setting user and its password".to_owned(),
            text if text.is_empty() => text,
            text => format!(": {text}"),
        };
        let is_in_doubt = status.is_server_error() || flotilla_http_client::is_inconclusive(status);
        let is_retryable =
            status.is_server_error() || [StatusCode::REQUEST_TIMEOUT, StatusCode::TOO_MANY_REQUESTS].contains(&status);
        let is_down = matches!(status.as_u16(), 502..=504);
        Self { reason: format!("the response was {status}{detail}"), is_in_doubt, is_retryable, is_down }
    }
}

impl<'a> Poster<'a> {
    /// Fails in a cluster that may not contact other systems.
    pub(super) fn new(run: &'a StepRun<'a>, partner: Arc<As2Partner>) -> Result<Self, StepFailure> {
        if partner.urls.is_empty() {
            return Err(StepFailure::permanent(format!("the AS2 partner {} has no URL to send to", partner.name)));
        }
        let services = &run.steps.services;
        let settings = &partner.settings;
        let payload = if settings.skip_encryption { Payload::Readable } else { Payload::Encrypted };
        let clients = partner.urls.iter().map(|url| services.as2_client(&partner, url, &settings.edges, payload));
        let clients = clients.collect::<Result<_, _>>().map_err(StepFailure::permanent)?;
        Ok(Self { run, partner, clients })
    }

    /// Why a message that may have arrived must not be sent again by itself. Some partners would process it twice.
    pub(super) fn reason_to_ask(&self) -> Option<&'static str> {
        let state = self.run.state();
        if flotilla_model::gate::has_guarded_file(&state, &self.run.work.event) {
            return Some("a guard has judged its file");
        }
        self.partner.reason_to_ask(&state)
    }

    /// Leaves a message in doubt to an operator. Like a missing receipt, this is recorded, so that no later attempt repeats the message.
    pub(super) async fn hold(&self, id: As2DispatchId, cause: &str) -> Result<(), StepFailure> {
        let reason = format!("{cause}; it is not sent again, because {}", self.reason_to_ask().unwrap_or_default());
        self.run.change_as2(id, As2Change::Awaiting(As2Wait { until_ms: 0, reason })).await
    }

    /// `was_in_doubt` tells whether an earlier request may have delivered the message.
    pub(super) async fn post(&self, id: As2DispatchId, position: u32, was_in_doubt: bool) -> Result<(), StepFailure> {
        let row = self.run.state().as2.dispatch(id).filter(|row| row.answer.is_none()).cloned();
        // The failure of a repetition says nothing about the first request, even if a person has asked for it.
        let was_in_doubt = was_in_doubt || row.as_ref().is_some_and(|row| row.is_repeated);
        // A receipt for an earlier request has arrived in the meantime.
        let Some((envelope, sealed)) = row.and_then(|row| Some((row.envelope?, row.sealed))) else { return Ok(()) };
        let headers = Headers::parse(envelope.headers.as_bytes()).map_err(StepFailure::permanent)?;
        // The partner's settings may have changed since the message was sealed.
        let request = Heading::read(&headers).map_err(StepFailure::permanent)?.receipt;
        let outcome = match self.post_anywhere(&headers, &envelope, request.as_ref()).await {
            Ok((status, document)) => self.judge(&sealed, request, status, document).await,
            Err(failure) => Err(failure),
        };
        let steps = self.run.steps;
        steps.services.note(self.partner.name.as_str(), &health_after(&outcome));
        steps.watch.metrics.posted_as2(label_of(&outcome));
        let down = outcome.as_ref().err().filter(|failure| failure.is_down).map(|failure| failure.reason.as_str());
        steps.services.note_outage(Integration::AS2_PARTNER, self.partner.name.as_str(), down).await;
        let PostFailure { reason, is_in_doubt, is_retryable, .. } = match outcome {
            Ok(change) => return self.run.change_as2(id, change).await,
            Err(failure) => failure,
        };
        let is_in_doubt = is_in_doubt || was_in_doubt;
        if is_in_doubt && self.reason_to_ask().is_some() {
            return self.hold(id, &reason).await;
        }
        if !is_in_doubt {
            self.run.change(RunChange::Deliveries { files: vec![(position, DeliveryState::NotDelivered)] }).await?;
        }
        let verb = if is_in_doubt { "may have been" } else { "was not" };
        let As2Sealed { name, partner, message_id, .. } = sealed;
        let message = format!("{name} {verb} delivered to {partner} as message {message_id}: {reason}");
        Err(StepFailure::Failed { message, retryable: is_retryable })
    }

    /// Tries the next address only if the message has certainly not arrived.
    async fn post_anywhere(
        &self,
        headers: &Headers,
        envelope: &As2Envelope,
        receipt: Option<&ReceiptRequest>,
    ) -> Result<(StatusCode, Document), PostFailure> {
        let mut reasons = Vec::new();
        let mut is_retryable = false;
        let mut is_down = true;
        for client in &self.clients {
            match self.exchange(client, headers, envelope, receipt).await {
                Err(failure) if !failure.is_in_doubt => {
                    is_retryable |= failure.is_retryable;
                    is_down &= failure.is_down;
                    reasons.push(failure.reason);
                }
                other => return other,
            }
        }
        Err(PostFailure { reason: reasons.join("; "), is_in_doubt: false, is_retryable, is_down })
    }

    async fn exchange(
        &self,
        client: &As2Client,
        headers: &Headers,
        envelope: &As2Envelope,
        receipt: Option<&ReceiptRequest>,
    ) -> Result<(StatusCode, Document), PostFailure> {
        let steps = self.run.steps;
        let reader = ContentReader::new(&steps.files, &steps.log, envelope.blob, Some(self.run.progress.clone()));
        let unreadable =
            |error: std::io::Error| PostFailure::new(format!("the stored message cannot be read: {error}"), false);
        let body = Some(reader.read_from(0).await.map_err(unreadable)?);
        let progress = self.run.progress.clone();
        let on_progress = Arc::new(move || progress.advanced());
        let request = As2Request { method: Method::POST, headers, body, reads_body: true, on_progress };
        let As2Exchange { sent_bytes, result } = client.exchange(request).await;
        steps.watch.metrics.sent_as2_bytes(sent_bytes);
        let failed = |error: As2HttpError| PostFailure {
            reason: steps.http.explain_for_as2(&error),
            // A body that is shorter than its `Content-Length` is no message.
            is_in_doubt: error.was_connected() && sent_bytes >= envelope.length,
            is_retryable: error.is_retryable(),
            is_down: !error.was_connected() && error.is_retryable(),
        };
        let As2Response { status, document, unclear_end } = result.map_err(failed)?;
        if let Some(error) = unclear_end.filter(|_| !tolerates_unclear_end(receipt, &document.body)) {
            return Err(failed(error));
        }
        // Without a receipt, nothing else would show that the rest has arrived.
        if receipt.is_none() && status.is_success() && sent_bytes < envelope.length {
            return Err(PostFailure::new(format!("the response was {status} before the whole message was sent"), true));
        }
        Ok((status, document))
    }

    /// A valid receipt decides, whatever the status: some products send a negative receipt with an HTTP error.
    async fn judge(
        &self,
        sealed: &As2Sealed,
        request: Option<ReceiptRequest>,
        status: StatusCode,
        document: Document,
    ) -> Result<As2Change, PostFailure> {
        let refusal = (!status.is_success()).then(|| PostFailure::of_status(status, &document.body));
        let receipt = if document.body.is_empty() || request.is_none() {
            Err("the response has no receipt".into())
        } else {
            let partner = Arc::clone(&self.partner);
            let sealed = sealed.clone();
            self.run.steps.cpu.run(move || partner.answer_in(&document, &sealed, now_ms())).await
        };
        match (receipt, refusal, request) {
            (Ok(answer), ..) => Ok(As2Change::Answered(answer)),
            (Err(_), Some(refusal), _) => Err(refusal),
            (Err(_), None, None) => Ok(As2Change::Answered(As2Answer {
                result: As2Result::Accepted,
                document: None,
                received_ms: now_ms(),
            })),
            // No further receipt is expected.
            (Err(reason), None, Some(ReceiptRequest { url: None, .. })) => {
                Ok(As2Change::Awaiting(As2Wait { until_ms: 0, reason: reason.to_string() }))
            }
            (Err(_), None, Some(_)) => {
                let timeout_ms = self.partner.receipt_timeout().as_millis() as u64;
                let reason = format!(
                    "the partner accepted the request, but no valid receipt arrived within {} s \
                     ('flotilla activity list --kind login' shows refused receipts)",
                    timeout_ms / 1000
                );
                Ok(As2Change::Awaiting(As2Wait { until_ms: now_ms().saturating_add(timeout_ms), reason }))
            }
        }
    }
}

/// Some servers end a response by closing the connection without closing TLS, which looks like a break. A signature shows whether a
/// receipt is complete, but an unsigned one could have lost the word `error`.
fn tolerates_unclear_end(receipt: Option<&ReceiptRequest>, body: &[u8]) -> bool {
    receipt.is_none_or(|receipt| if body.is_empty() { receipt.url.is_some() } else { receipt.is_signed })
}

/// A partner that answers but confirms nothing, as after a change of its certificate, is failing too.
fn health_after(outcome: &Result<As2Change, PostFailure>) -> Result<(), FailureText> {
    match outcome {
        Ok(As2Change::Answered(answer)) => as2_health(answer).map_err(FailureText::of),
        Ok(As2Change::Awaiting(As2Wait { until_ms: 0, reason })) | Err(PostFailure { reason, .. }) => {
            Err(FailureText::of(reason))
        }
        Ok(_) => Ok(()),
    }
}

/// The value of the metric's label `result`.
fn label_of(outcome: &Result<As2Change, PostFailure>) -> &'static str {
    match outcome {
        Ok(As2Change::Answered(answer)) if answer.result.is_delivered() => "delivered",
        Ok(As2Change::Answered(answer)) if !matches!(answer.result, As2Result::Inconclusive(_)) => "refused",
        Ok(As2Change::Awaiting(wait)) if wait.until_ms > 0 => "receipt-awaited",
        Err(failure) if !failure.is_in_doubt => "not-accepted",
        Ok(_) | Err(_) => "in-doubt",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unclear_end_is_tolerated_unless_it_could_hide_a_part_of_the_receipt() {
        assert!(tolerates_unclear_end(None, b""));
        for (is_signed, is_asynchronous, body, expected) in [
            (true, false, "receipt", true),
            (true, false, "", false),
            (false, false, "receipt", false),
            (false, true, "", true),
            (false, true, "receipt", false),
        ] {
            let receipt =
                ReceiptRequest::new(is_signed, is_asynchronous.then(|| "https://acme.example/as2".to_owned()));
            assert_eq!(tolerates_unclear_end(Some(&receipt), body.as_bytes()), expected, "{receipt:?} {body:?}");
        }
    }

    #[test]
    fn only_a_clear_refusal_ends_the_doubt_about_a_message() {
        for (status, is_in_doubt, is_retryable) in [
            (303, true, false),
            (307, false, false),
            (403, false, false),
            (408, true, true),
            (409, true, false),
            (429, false, true),
            (500, true, true),
            (504, true, true),
        ] {
            let failure = PostFailure::of_status(StatusCode::from_u16(status).unwrap(), b"");
            assert_eq!((failure.is_in_doubt, failure.is_retryable), (is_in_doubt, is_retryable), "{status}");
        }
        let failure = PostFailure::of_status(StatusCode::FORBIDDEN, b"unknown\r\npartner");
        assert_eq!(failure.reason, "the response was 403 Forbidden: unknown partner");
    }
}
