//! Operations that publish events and set parameters.

use flotilla_client::ClientError;
use serde::Deserialize;

use super::ledger::Receipt;
use super::outcome::{AttemptOutcome, again, judge};
use super::{LoadClient, SILENCE};
use crate::run::contents;
use crate::scenario::PARAMETER;

pub(crate) const EVENT_KIND: &str = "load.event";
const PARAMETER_VALUES: u64 = 80_000;

#[derive(Deserialize)]
struct Published {
    id: u64,
}

impl LoadClient {
    fn event(&self, number: u64, size: u64) -> String {
        let data = contents::text(size as usize);
        let key = format!("{}-{number}", self.identity.run);
        match number.checked_rem(self.load.ordering_keys) {
            None => format!("{{\"kind\":\"{EVENT_KIND}\",\"idempotency_key\":\"{key}\",\"data\":\"{data}\"}}"),
            // Repeat the key in the data, because a webhook receiver would not see it otherwise.
            Some(order) => format!(
                "{{\"kind\":\"{EVENT_KIND}\",\"idempotency_key\":\"{key}\",\"ordering_key\":\"{order}\",\
                 \"data\":{{\"key\":{order},\"text\":\"{data}\"}}}}"
            ),
        }
    }

    pub(super) async fn publish(&self, gateway: &str, number: u64) -> AttemptOutcome {
        let size = self.load.size.draw(&mut contents::random_of(self.identity.seed, self.identity.index, number));
        let request = self.request(reqwest::Method::POST, format!("{gateway}/events"), number);
        let request = request.header("content-type", "application/json").timeout(SILENCE);
        let answer = match request.body(self.event(number, size)).send().await {
            Ok(answer) => answer,
            Err(error) => return again(&error),
        };
        if !answer.status().is_success() {
            return judge(answer, 0, Receipt::None).await;
        }
        match answer.json::<Published>().await {
            Ok(Published { id }) => AttemptOutcome::Done { bytes: size, receipt: Receipt::Event(id) },
            Err(error) => again(&error),
        }
    }

    pub(super) async fn set_parameter(&self, number: u64, attempt: u64) -> AttemptOutcome {
        let entrances = self.target.entrances();
        let client = &entrances[(number + attempt) as usize % entrances.len()].administrator;
        let value = (number % PARAMETER_VALUES).to_string();
        match tokio::time::timeout(SILENCE, client.set_parameter(PARAMETER, Some(&value), None)).await {
            Ok(Ok(_)) => AttemptOutcome::Done { bytes: value.len() as u64, receipt: Receipt::None },
            Ok(Err(error @ ClientError::Refused { .. })) if !error.is_retryable() => {
                AttemptOutcome::Refused(error.to_string())
            }
            Ok(Err(error)) => AttemptOutcome::Again(error.to_string()),
            Err(_) => AttemptOutcome::Again(format!("{} is not responding", client.url())),
        }
    }
}
