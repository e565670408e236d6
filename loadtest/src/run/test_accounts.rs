//! Creates the accounts, routes and files that a scenario needs before its clock starts, and disables the accounts afterwards.

use std::sync::Arc;

use anyhow::{Context, Result};
use flotilla_api::{AccountChange, ChecksumStep, LogStep, RouteChange, StepChange, WebhookStep};
use futures::{StreamExt, TryStreamExt, stream};

use super::client::{EVENT_KIND, LoadClient};
use super::webhooks::WebhookReceiver;
use crate::collector::progress;
use crate::driver::Target;
use crate::scenario::{LoadKind, Work};
use crate::sink::Sink;

/// The number of concurrent requests. It is small because password hashing is CPU-bound.
const AT_ONCE: usize = 4;
/// A webhook is retried if it gets no response within its normal duration plus this time.
const WEBHOOK_GRACE_MS: u64 = 10_000;
const LOG_TEXT: &str = "load";

/// Creates everything that a load needs, and returns its webhook receiver, if it has one.
pub(crate) async fn prepare(load: &Arc<LoadClient>) -> Result<Option<Sink>> {
    let target = &load.target;
    if load.load.kind == LoadKind::Parameter {
        return Ok(None);
    }
    let sink = match load.load.work {
        Some(Work::WebhookMs(ms)) => Some(Sink::start_at(target.outside, std::time::Duration::from_millis(ms))?),
        _ => None,
    };
    if let Some(Work::Webhooks(webhooks)) = load.load.work {
        let receiver = WebhookReceiver::start(target.outside, webhooks).await?;
        // A load is prepared once.
        let _ = load.receiver.set(receiver);
    }
    let steps = steps(load, sink.as_ref().map(|sink| sink.url.as_str()));
    let accounts = load.load.accounts;
    progress(format!("{}: {accounts} accounts", load.load.name));
    stream::iter((0..u64::from(accounts)).map(|number| account(target, load, number, &steps)))
        .buffer_unordered(AT_ONCE)
        .try_collect::<Vec<()>>()
        .await?;
    if load.load.kind == LoadKind::Download {
        progress(format!("{}: {} files", load.load.name, load.load.files));
        let files = (0..u64::from(load.load.files)).map(|number| load.fill(number));
        stream::iter(files).buffer_unordered(AT_ONCE * 2).try_collect::<Vec<()>>().await?;
    }
    Ok(sink)
}

async fn account(target: &Target, load: &LoadClient, number: u64, steps: &[StepChange]) -> Result<()> {
    let name = load.account(number);
    let change = AccountChange { password: Some(target.password.clone()), ..AccountChange::default() };
    let made = target.ask(|client| client.put_account(&name, &change, None)).await;
    made.with_context(|| format!("cannot create account {name}"))?;
    if steps.is_empty() {
        return Ok(());
    }
    let kind = (load.load.kind == LoadKind::Event).then_some(EVENT_KIND);
    let route = RouteChange { steps: steps.to_vec(), lane: None, priority: None };
    let set = target.ask(|client| client.put_route(&name, kind, &route, None)).await;
    set.with_context(|| format!("cannot set the route of account {name}"))?;
    Ok(())
}

/// Disables the accounts. Their files are kept for inspection.
pub(crate) async fn clean_up(load: &LoadClient) -> Result<()> {
    if load.load.kind == LoadKind::Parameter {
        return Ok(());
    }
    for number in 0..u64::from(load.load.accounts) {
        let name = load.account(number);
        let change = AccountChange { is_enabled: Some(false), ..AccountChange::default() };
        load.target.ask(|client| client.put_account(&name, &change, None)).await?;
    }
    Ok(())
}

/// The steps of the load's route.
fn steps(load: &LoadClient, sink: Option<&str>) -> Vec<StepChange> {
    let webhook = |url: String, ms: u64, idempotent: bool| {
        StepChange::Webhook(WebhookStep { timeout_ms: ms + WEBHOOK_GRACE_MS, idempotent, ..WebhookStep::new(url) })
    };
    match (load.load.work, load.receiver.get()) {
        (None, _) => Vec::new(),
        (Some(Work::Log), _) => vec![StepChange::Log(LogStep { message: LOG_TEXT.to_owned() })],
        (Some(Work::Checksum), _) => vec![StepChange::Checksum(ChecksumStep::default())],
        (Some(Work::WebhookMs(ms)), _) => vec![webhook(sink.unwrap_or_default().to_owned(), ms, true)],
        (Some(Work::Webhooks(plan)), receiver) => {
            let url = |step| receiver.map_or_else(String::new, |receiver| receiver.url(step));
            (1..=plan.steps).map(|step| webhook(url(step), plan.ms.max(plan.slow_ms), plan.idempotent)).collect()
        }
    }
}
