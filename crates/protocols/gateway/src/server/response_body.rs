//! Wraps a response body to count its bytes and to mark the request finished when the body ends.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::http::Method;
use bytes::Bytes;
use tokio::time::Instant;

use crate::metrics::Metrics;
use crate::server::activity::RequestGuard;
use flotilla_file_space::add;

/// Marks a response as an open-ended stream.
#[derive(Clone, Copy)]
pub(crate) struct LongLived;

/// Tracks a request from its headers to the last response byte.
pub(crate) struct RunningRequest {
    metrics: Arc<Metrics>,
    method: Method,
    status: u16,
    since: Instant,
    is_counted: bool,
    is_timed: bool,
    _busy: Option<RequestGuard>,
}

impl RunningRequest {
    pub(crate) fn new(metrics: Arc<Metrics>, method: Method, busy: Option<RequestGuard>) -> Self {
        add(&metrics.requests_in_flight, 1);
        // The status recorded if the client disconnects before there is a response.
        let status = 499;
        Self { metrics, method, status, since: Instant::now(), is_counted: true, is_timed: true, _busy: busy }
    }

    pub(crate) fn answered(mut self, status: u16) -> Self {
        self.status = status;
        self
    }

    /// Excludes the request from latency metrics, since the client decides how long it lasts.
    pub(crate) fn long_lived(mut self) -> Self {
        self.is_timed = false;
        self
    }

    /// Skips counting here, because the request continues and is counted by its handler.
    pub(crate) fn continued(mut self) {
        self.is_counted = false;
    }
}

impl Drop for RunningRequest {
    fn drop(&mut self) {
        self.metrics.requests_in_flight.fetch_sub(1, std::sync::atomic::Ordering::Relaxed);
        if self.is_counted {
            let took = self.is_timed.then(|| self.since.elapsed());
            self.metrics.request(self.method.as_str(), self.status, took);
        }
    }
}

pub(crate) struct AnswerBody {
    inner: BoxBody,
    running: RunningRequest,
}

impl AnswerBody {
    pub(crate) fn new(inner: BoxBody, running: RunningRequest) -> Self {
        Self { inner, running }
    }
}

impl MessageBody for AnswerBody {
    type Error = Box<dyn std::error::Error>;

    fn size(&self) -> BodySize {
        self.inner.size()
    }

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Bytes, Self::Error>>> {
        let this = &mut *self;
        let next = Pin::new(&mut this.inner).poll_next(context);
        if let Poll::Ready(Some(Ok(piece))) = &next {
            add(&this.running.metrics.shared.bytes_out, piece.len() as u64);
        }
        next
    }
}
