//! Handles events whose webhooks the harness records. Resolves unknown outcomes as an operator would, by checking with the receiver, and
//! verifies afterwards that all webhooks arrived as guaranteed.

use std::sync::Arc;

use anyhow::Result;
use flotilla_api::{EventQuery, Resolution};

use super::client::LoadClient;
use super::verify::examples;
use crate::driver::Target;
use crate::report::run::Check;
use crate::scenario::Work;

const PAGE: usize = 1000;

/// Resolves the events with an unknown outcome. Returns whether there were any.
pub(crate) async fn answer(target: &Target, loads: &[Arc<LoadClient>]) -> Result<bool> {
    let receivers: Vec<_> = loads.iter().filter_map(|load| load.receiver.get()).collect();
    if receivers.is_empty() {
        return Ok(false);
    }
    let query = EventQuery { state: Some("outcome-unknown".to_owned()), limit: Some(PAGE), ..EventQuery::default() };
    let unknown: Vec<u64> =
        target.ask(|client| client.events(&query)).await?.items.iter().map(|event| event.id.0).collect();
    // Wait for webhooks that are still in flight; retrying them now would deliver them twice.
    if let Some(time) =
        receivers.iter().filter_map(|receiver| receiver.settled_at()).max().filter(|_| !unknown.is_empty())
    {
        tokio::time::sleep_until(time.into()).await;
    }
    let has_come = |event: &u64| receivers.iter().any(|receiver| receiver.has_had(*event));
    let (happened, lost): (Vec<u64>, Vec<u64>) = unknown.iter().partition(|event| has_come(event));
    for (events, resolution) in [(&happened, Resolution::Happened), (&lost, Resolution::DoItAgain)] {
        if !events.is_empty() {
            target.ask(|client| client.resolve_events(events, resolution)).await?;
        }
    }
    Ok(!unknown.is_empty())
}

/// Checks the delivery guarantees for the webhooks of a load.
pub(crate) fn webhooks(load: &LoadClient) -> Vec<Check> {
    let (Some(receiver), Some(Work::Webhooks(plan))) = (load.receiver.get(), load.load.work) else { return Vec::new() };
    let check = |promise: &str, wrong: Vec<String>, good: String| Check {
        name: format!("{}: {promise}", load.load.name),
        passed: wrong.is_empty(),
        detail: if wrong.is_empty() { good } else { format!("{}: {}", wrong.len(), examples(&wrong)) },
    };
    let mut checks = Vec::new();
    let ledger = load.ledger.lock();
    // After a restore from copies, earlier deliveries are forgotten and need not arrive again.
    if ledger.undone == 0 {
        let count = ledger.events.len();
        let good = format!("the webhooks of {count} events arrived");
        checks.push(check("every acknowledged event reaches the receiver", receiver.missing(&ledger.events), good));
    }
    if !plan.idempotent {
        let good = "each arrived once".to_owned();
        checks.push(check("no non-repeatable webhook ran twice", receiver.repeated(), good));
    }
    if load.load.ordering_keys > 0 {
        let good = format!("{} keys kept their order", load.load.ordering_keys);
        checks.push(check("events with the same key run in order, one at a time", receiver.out_of_order(), good));
    }
    checks
}
