//! A webhook receiver that records each request, so that duplicate, out-of-order and missing requests can be found afterwards.
//!
//! Like real receivers, it can be slow and can close a connection without responding. It handles each request to completion, even if the
//! node that sent it is gone.

mod delivery;
mod rules;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};

use crate::scenario::Webhooks;
use crate::sink::Requests;
use delivery::{Delivery, Request};
use rules::Interruption;

const ANSWER: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
const READ_BYTES: usize = 16 * 1024;
/// Maximum extra delay of a request that was in flight when its node was frozen or cut off: TCP backs off between retransmissions.
const LATE_MAX: Duration = Duration::from_secs(6);

/// Listens until it is dropped.
pub(crate) struct WebhookReceiver {
    address: SocketAddr,
    plan: Webhooks,
    memory: Arc<Mutex<DeliveryLog>>,
    task: JoinHandle<()>,
}

#[derive(Default)]
struct DeliveryLog {
    deliveries: Vec<Delivery>,
    /// The number of earlier deliveries that have been discarded.
    forgotten: usize,
    interruptions: Vec<Interruption>,
}

impl WebhookReceiver {
    pub(crate) async fn start(address: IpAddr, plan: Webhooks) -> Result<Self> {
        let listener = TcpListener::bind((address, 0)).await.context("cannot listen for webhooks")?;
        let address = listener.local_addr()?;
        let memory = Arc::new(Mutex::new(DeliveryLog::default()));
        let task = tokio::spawn(accept(listener, plan, Arc::clone(&memory)));
        Ok(Self { address, plan, memory, task })
    }

    /// The URL for step `step` of a route (1-based).
    pub(crate) fn url(&self, step: u32) -> String {
        format!("http://{}/{step}", self.address)
    }

    /// Records that a node has been frozen or cut off from this receiver since `from`, so its requests may arrive late.
    pub(crate) fn interrupted(&self, node: IpAddr, from: Instant) {
        self.memory.lock().interruptions.push(Interruption { node, from, until: Instant::now() + LATE_MAX });
    }

    /// Discards the record after a restore from copies, because the cluster may repeat whatever it did after they were taken.
    pub(crate) fn forget(&self) {
        let mut memory = self.memory.lock();
        memory.forgotten += memory.deliveries.len();
        memory.deliveries.clear();
    }

    /// The time by which every request in flight has either arrived or been lost.
    pub(crate) fn settled_at(&self) -> Option<Instant> {
        self.memory.lock().interruptions.iter().map(|interruption| interruption.until).max()
    }

    pub(crate) fn has_had(&self, event: u64) -> bool {
        self.memory.lock().deliveries.iter().any(|delivery| delivery.request.event == event)
    }

    /// Describes the steps of these events that never arrived.
    pub(crate) fn missing(&self, events: &[u64]) -> Vec<String> {
        let memory = self.memory.lock();
        let come: BTreeSet<_> =
            memory.deliveries.iter().map(|delivery| (delivery.request.event, delivery.request.step)).collect();
        let steps = events.iter().flat_map(|event| (1..=self.plan.steps).map(move |step| (*event, step)));
        let missing = steps.filter(|step| !come.contains(step));
        missing.map(|(event, step)| format!("event {event}: webhook {step} never arrived")).collect()
    }

    /// Describes non-idempotent webhooks that were repeated.
    pub(crate) fn repeated(&self) -> Vec<String> {
        if self.plan.idempotent { Vec::new() } else { rules::repeated(&self.memory.lock().deliveries) }
    }

    /// Describes events that ran out of order within their key.
    pub(crate) fn out_of_order(&self) -> Vec<String> {
        let memory = self.memory.lock();
        rules::out_of_order(&memory.deliveries, self.plan.steps, &memory.interruptions)
    }

    /// All received requests, one per line, for debugging.
    pub(crate) fn protocol(&self) -> String {
        let memory = self.memory.lock();
        let Some(first) = memory.deliveries.first() else { return String::new() };
        memory.deliveries.iter().map(|delivery| delivery.line(first.began)).collect()
    }
}

impl Drop for WebhookReceiver {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn accept(listener: TcpListener, plan: Webhooks, memory: Arc<Mutex<DeliveryLog>>) {
    let mut connections = JoinSet::new();
    // A failed listener shows up as missing webhooks.
    while let Ok((stream, node)) = listener.accept().await {
        while connections.try_join_next().is_some() {}
        connections.spawn(serve(stream, node.ip(), plan, Arc::clone(&memory)));
    }
}

/// Records the end time of a delivery, unless the delivery has been forgotten in the meantime.
fn end(memory: &mut DeliveryLog, position: usize) {
    let position = position.checked_sub(memory.forgotten);
    if let Some(delivery) = position.and_then(|position| memory.deliveries.get_mut(position)) {
        delivery.ended = Some(Instant::now());
    }
}

/// Serves a connection until the client closes it or sends an invalid request.
async fn serve(mut stream: TcpStream, node: IpAddr, plan: Webhooks, memory: Arc<Mutex<DeliveryLog>>) -> Result<()> {
    let mut requests = Requests::default();
    let mut buffer = vec![0; READ_BYTES];
    loop {
        while let Some(request) = requests.take_request()? {
            let request = Request::read(&request)?;
            let is_first = !memory.lock().deliveries.iter().any(|delivery| delivery.request.event == request.event);
            let is_meant = |every: u64| is_first && every > 0 && request.event % every == 0;
            let ms = if is_meant(plan.slow_every) { plan.slow_ms } else { plan.ms };
            let is_answered = !is_meant(plan.unanswered_every);
            let position = {
                let mut memory = memory.lock();
                memory.deliveries.push(Delivery { request, node, began: Instant::now(), ended: None });
                memory.forgotten + memory.deliveries.len() - 1
            };
            tokio::time::sleep(Duration::from_millis(ms)).await;
            end(&mut memory.lock(), position);
            if !is_answered {
                return Ok(());
            }
            stream.write_all(ANSWER).await?;
        }
        match stream.read(&mut buffer).await? {
            0 => return requests.end(),
            length => requests.push(&buffer[..length]),
        }
    }
}
