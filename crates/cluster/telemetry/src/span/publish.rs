//! The first span of an event that an application has published. The event either has its own trace or continues its publisher's.

use std::time::{Duration, UNIX_EPOCH};

use flotilla_model::EventId;
use opentelemetry::trace::SpanKind;

use super::Span;
use crate::trace::Trace;
use crate::tracer::Tracer;

/// The details of a published event, once the log has assigned its id.
#[derive(Clone, Copy, Debug)]
pub struct Publish<'a> {
    /// The event's own trace, or the one that its publisher specified.
    pub trace: Trace,
    pub event: EventId,
    pub kind: &'a str,
    pub account: &'a str,
    /// When the request arrived, in Unix time.
    pub started_ms: u64,
}

impl Publish<'_> {
    pub(crate) fn begin(&self, tracer: &Tracer) -> Span {
        let Some(shared) = tracer.sampled(self.trace) else { return Span(None) };
        let started = UNIX_EPOCH + Duration::from_millis(self.started_ms);
        let mut span = Span::root(shared, self.trace, "publish", SpanKind::Producer, started);
        span.set("flotilla.account", self.account.to_owned());
        span.set("flotilla.event", self.event.0 as i64);
        span.set("flotilla.event.kind", self.kind.to_owned());
        span
    }
}
