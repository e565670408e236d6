//! Sends our receipt for an AS2 message in a request of its own. A repetition is harmless, because the partner matches receipts by their
//! Message-ID.

use std::sync::Arc;

use flotilla_as2::Document;
use flotilla_integrations::{As2Request, Payload};
use flotilla_model::As2ReceiptDelivery;
use futures::{StreamExt, stream};
use reqwest::{Method, StatusCode};

use super::{Report, StepFailure, StepRun};

impl StepRun<'_> {
    pub(super) async fn send_as2_receipt(&self) -> Report {
        let data = self.work.event.data().ok_or_else(|| StepFailure::permanent("the event has no receipt"))?;
        let delivery = serde_json::from_slice(&self.steps.data(data).await?).map_err(StepFailure::permanent)?;
        let As2ReceiptDelivery { partner, message_id, url, document } = delivery;
        let Document { headers, body } = Document::from_bytes(document.as_bytes()).map_err(StepFailure::permanent)?;
        let partner = self.steps.services.as2_partner(partner.as_str()).map_err(StepFailure::permanent)?;
        let subject = format!("the receipt for {message_id:.200} to {}", partner.name);
        // The address may have been removed since the message arrived.
        if !partner.allows_receipt_url(&url) {
            return Err(StepFailure::permanent(format!(
                "{subject} was not sent: its address is no longer among the receipt_urls"
            )));
        }
        let client = self.steps.services.as2_client(&partner, &url, &partner.settings.edges, Payload::Readable);
        let client = client.map_err(StepFailure::permanent)?;
        let body = Some(stream::iter([Ok(body.into())]).boxed());
        let progress = self.progress.clone();
        let on_progress = Arc::new(move || progress.advanced());
        let request = As2Request { method: Method::POST, headers: &headers, body, reads_body: false, on_progress };
        let answer = client.exchange(request).await.result.map_err(|error| StepFailure::Failed {
            message: format!("{subject}: {}", self.steps.http.explain_for_as2(&error)),
            retryable: error.is_retryable(),
        })?;
        match answer.status {
            status if status.is_success() => Ok(format!("sent {subject}")),
            status => Err(StepFailure::Failed {
                message: format!("{subject} was answered with {status}"),
                retryable: may_succeed_later(status),
            }),
        }
    }
}

/// Redirects are not followed, because their target is not configured for the partner. Any other refusal is retried: some products
/// refuse a receipt that arrives before they have recorded their own message.
fn may_succeed_later(status: StatusCode) -> bool {
    !status.is_redirection()
}
