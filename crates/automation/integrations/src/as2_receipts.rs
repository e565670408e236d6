//! Checks the partners' receipts for our AS2 messages, and records the asynchronous ones.

use std::sync::Arc;

use flotilla_as2::{Document, Headers, MessageId, Mic, Outcome, Receipt};
use flotilla_clock::now_ms;
use flotilla_model::{
    As2Answer, As2DispatchId, As2Result, As2Sealed, Command, FailureText, IntegrationName, RecordAs2Receipt, Rejection,
};
use flotilla_replicated_log::ProposalError;

use crate::{As2Partner, Services};

/// A receipt is stored in the state. Usual ones have a few KiB.
const KEPT_BYTES_MAX: usize = 64 << 10;
/// The part of a negative receipt's explanation that a report quotes.
const QUOTED_CHARACTERS_MAX: usize = 300;

/// Why an asynchronous receipt was not recorded.
#[derive(Debug, thiserror::Error)]
pub enum As2ReceiptError {
    /// The receipt proves nothing.
    #[error("{0}")]
    Invalid(String),
    /// The partner should send the receipt again.
    #[error("{0}")]
    Unavailable(String),
}

fn invalid(reason: FailureText) -> As2ReceiptError {
    As2ReceiptError::Invalid(reason.to_string())
}

fn unavailable(error: impl ToString) -> As2ReceiptError {
    As2ReceiptError::Unavailable(error.to_string())
}

/// The receipt as a MIME file. HTTP headers such as `Authorization` and `Set-Cookie` are left out.
fn kept_form(document: &Document) -> Option<Vec<u8>> {
    let is_kept = |name: &str| {
        let name = name.to_ascii_lowercase();
        ["as2-", "content-", "date", "message-id", "mime-version", "subject"]
            .iter()
            .any(|start| name.starts_with(start))
    };
    let headers: Headers = document.headers.iter().filter(|(name, _)| is_kept(name)).collect();
    let bytes = [headers.to_bytes().as_slice(), &document.body].concat();
    if bytes.len() > KEPT_BYTES_MAX {
        tracing::warn!(size_bytes = bytes.len(), "an AS2 receipt is too large to keep; ask the partner for a copy");
    }
    (bytes.len() <= KEPT_BYTES_MAX).then_some(bytes)
}

/// `explanation` is the receipt's text for people. The error explains why the receipt proves nothing.
fn result_of(outcome: Outcome, explanation: &str, accepts_missing_mic: bool) -> Result<As2Result, FailureText> {
    Ok(match outcome {
        Outcome::Delivered { warning } => As2Result::Confirmed { warning },
        Outcome::Unchecked(text) if accepts_missing_mic => As2Result::Confirmed { warning: Some(text) },
        Outcome::Unchecked(text) => As2Result::Inconclusive(format!(
            "{text}; if the partner could read the file and always answers like this, set accept_missing_mic"
        )),
        Outcome::Duplicate(text) => {
            As2Result::Inconclusive(format!("{text}; ask the partner whether it has accepted the first copy"))
        }
        Outcome::Refused(text) if explanation.is_empty() => As2Result::Refused(text),
        Outcome::Refused(text) => As2Result::Refused(format!("{text} ({explanation:.QUOTED_CHARACTERS_MAX$})")),
        Outcome::WrongMic { received, .. } => As2Result::WrongMic(received),
        Outcome::Unknown(reason) => return Err(reason.into()),
    })
}

/// The partner's health after this answer.
pub fn as2_health(answer: &As2Answer) -> Result<(), FailureText> {
    match &answer.result {
        As2Result::Confirmed { .. } | As2Result::Accepted => Ok(()),
        As2Result::Refused(text) => Err(format!("the last message was refused by a receipt: {text}").into()),
        As2Result::WrongMic(_) => Err("the last receipt reports a wrong checksum (MIC)".into()),
        As2Result::Inconclusive(text) => Err(format!("the last receipt is inconclusive: {text}").into()),
    }
}

impl As2Partner {
    /// The error explains why the receipt proves nothing about the message.
    fn judge(
        &self,
        receipt: &Receipt,
        document: &Document,
        sealed: &As2Sealed,
        now_ms: u64,
    ) -> Result<As2Answer, FailureText> {
        let message_id = MessageId::parse(&sealed.message_id).map_err(FailureText::of)?;
        let mic = sealed.mic.parse::<Mic>().map_err(FailureText::of)?;
        let outcome = receipt.judge(&message_id, &mic, sealed.requests_signature);
        let mut result = result_of(outcome, &receipt.text, self.settings.accept_missing_mic)?;
        let document = kept_form(document);
        if let (As2Result::Confirmed { warning }, None) = (&mut result, &document) {
            let earlier = warning.take().map(|text| format!("{text}; ")).unwrap_or_default();
            *warning = Some(format!("{earlier}the receipt is too large to keep"));
        }
        Ok(As2Answer { result, document, received_ms: now_ms })
    }

    fn read_receipt(&self, document: &Document, now_ms: u64) -> Result<Receipt, FailureText> {
        let receipt = Receipt::read(&document.headers, &document.body, &self.accepted_certificates(now_ms));
        receipt.map_err(|cause| format!("the receipt is not valid: {cause}").into())
    }

    /// Judges a synchronous receipt. The error explains why it proves nothing. Verifies a signature, so call it on a compute thread.
    pub fn answer_in(&self, document: &Document, sealed: &As2Sealed, now_ms: u64) -> Result<As2Answer, FailureText> {
        self.judge(&self.read_receipt(document, now_ms)?, document, sealed, now_ms)
    }
}

impl Services {
    /// Verifies and records an asynchronous receipt. A repeated receipt succeeds, and changes nothing.
    pub async fn accept_as2_receipt(
        self: Arc<Self>,
        partner: &IntegrationName,
        document: Document,
    ) -> Result<(), As2ReceiptError> {
        let services = Arc::clone(&self);
        let name = partner.clone();
        let read = tokio::task::spawn_blocking(move || -> Result<_, As2ReceiptError> {
            let partner = services.as2_partner(name.as_str()).map_err(unavailable)?;
            let receipt = partner.read_receipt(&document, now_ms()).map_err(invalid)?;
            Ok((partner, receipt, document))
        });
        let (partner, receipt, document) = read.await.map_err(unavailable)??;
        let original = &receipt.original_message_id;
        let unknown =
            || As2ReceiptError::Invalid(format!("no message {:.200} to this partner is known", original.as_str()));
        let id = As2DispatchId::of_message_id(original.as_str()).ok_or_else(unknown)?;
        let mut state = self.log.view().state;
        // Another node has logged the message before posting it, but this node may be behind.
        if state.as2.dispatch(id).is_none() {
            state = self.log.latest().await.map_err(unavailable)?.state;
        }
        let row = state.as2.dispatch(id).filter(|row| row.sealed.partner == partner.name).ok_or_else(unknown)?;
        let answer = partner.judge(&receipt, &document, &row.sealed, now_ms()).map_err(invalid)?;
        // Anybody can replay a receipt, so a repetition must not cost a log entry.
        if !row.takes(&answer) {
            return Ok(());
        }
        drop(state);
        self.note(partner.name.as_str(), &as2_health(&answer));
        match self.log.propose(Command::As2(RecordAs2Receipt { id, answer: Box::new(answer) })).await {
            Ok(_) => Ok(()),
            Err(ProposalError::Rejected(Rejection::ConditionFailed)) => Err(unknown()),
            Err(error) => Err(unavailable(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_mic_can_be_accepted_but_never_for_a_duplicate() {
        for (outcome, accepts_missing_mic, is_delivered) in [
            (Outcome::Unchecked("no MIC".to_owned()), false, false),
            (Outcome::Unchecked("no MIC".to_owned()), true, true),
            (Outcome::Duplicate("duplicate-document".to_owned()), true, false),
        ] {
            let result = result_of(outcome, "", accepts_missing_mic).unwrap();
            assert_eq!(result.is_delivered(), is_delivered, "{result:?}");
            assert_eq!(matches!(result, As2Result::Inconclusive(_)), !is_delivered, "{result:?}");
        }
    }

    #[test]
    fn a_refusal_quotes_the_explanation() {
        let result = result_of(Outcome::Refused("failed".to_owned()), "The mailbox is full.", false);
        assert_eq!(result, Ok(As2Result::Refused("failed (The mailbox is full.)".to_owned())));
    }
}
