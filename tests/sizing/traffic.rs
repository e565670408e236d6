//! Counts the traffic on the simulated wires.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use flotilla_consensus::sim::SimTransport;
use flotilla_consensus::{TrafficClass, Transport, TransportError};
use flotilla_model::NodeId;
use futures::future::BoxFuture;

/// Message and byte counters for all nodes together.
#[derive(Default)]
pub(crate) struct Traffic {
    messages: AtomicU64,
    bytes: AtomicU64,
}

impl Traffic {
    fn count(&self, body: &[Bytes]) {
        self.messages.fetch_add(1, Ordering::Relaxed);
        self.bytes.fetch_add(body.iter().map(Bytes::len).sum::<usize>() as u64, Ordering::Relaxed);
    }

    /// Messages and bytes so far, including both requests and responses.
    pub(crate) fn so_far(&self) -> (u64, u64) {
        (self.messages.load(Ordering::Relaxed), self.bytes.load(Ordering::Relaxed))
    }
}

pub(crate) struct Counted {
    pub(crate) inner: Arc<SimTransport>,
    pub(crate) traffic: Arc<Traffic>,
}

impl Transport for Counted {
    fn call(
        &self,
        to: NodeId,
        class: TrafficClass,
        request: Vec<Bytes>,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move {
            self.traffic.count(&request);
            let answer = self.inner.call(to, class, request, deadline).await?;
            self.traffic.count(std::slice::from_ref(&answer));
            Ok(answer)
        })
    }
}
