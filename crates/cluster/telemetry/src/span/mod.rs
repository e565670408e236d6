//! Spans. Dropping a span ends it automatically, so interrupted work is reported as cut off.

mod event;
mod publish;
mod upload;

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;
use std::time::SystemTime;

use opentelemetry::trace::{Link, SpanContext, SpanKind, Status};
use opentelemetry::{KeyValue, SpanId, TraceId, Value};
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanLinks};

pub use event::{EventRun, EventSpan, RunEnd, StepEnd, StepSpan};
pub use publish::Publish;
pub use upload::{Upload, UploadSpan};

use crate::trace::Trace;
use crate::tracer::Shared;

/// Failure reasons can come from anywhere, so long ones are truncated.
const REASON_BYTES_MAX: usize = 1024;

/// A timed operation. It is a no-op if its trace is not sampled.
#[derive(Debug)]
#[must_use = "a span that is dropped immediately reports its work as cut off"]
pub struct Span(Option<Box<OpenSpan>>);

#[derive(Debug)]
struct ParentSpan {
    id: SpanId,
    is_remote: bool,
}

#[derive(Debug)]
struct OpenSpan {
    shared: Arc<Shared>,
    trace: TraceId,
    id: SpanId,
    parent: ParentSpan,
    kind: SpanKind,
    name: &'static str,
    started: SystemTime,
    attributes: Vec<KeyValue>,
    links: SpanLinks,
}

impl Span {
    /// The root span of a trace.
    fn root(shared: &Arc<Shared>, trace: Trace, name: &'static str, kind: SpanKind, started: SystemTime) -> Self {
        let parent = ParentSpan { id: SpanId::INVALID, is_remote: false };
        Self::open(shared, trace.id(), trace.root(), parent, name, kind, started)
    }

    /// A child of a trace's root span, which may have been created on another node.
    fn below_root(shared: &Arc<Shared>, trace: Trace, is_remote: bool, name: &'static str, kind: SpanKind) -> Self {
        let id = shared.new_span_id();
        let parent = ParentSpan { id: trace.root(), is_remote };
        Self::open(shared, trace.id(), id, parent, name, kind, flotilla_clock::now())
    }

    fn child(&self, name: &'static str) -> Self {
        let Some(above) = &self.0 else { return Self(None) };
        let id = above.shared.new_span_id();
        let parent = ParentSpan { id: above.id, is_remote: false };
        Self::open(&above.shared, above.trace, id, parent, name, SpanKind::Internal, flotilla_clock::now())
    }

    fn open(
        shared: &Arc<Shared>,
        trace: TraceId,
        id: SpanId,
        parent: ParentSpan,
        name: &'static str,
        kind: SpanKind,
        started: SystemTime,
    ) -> Self {
        let attributes = shared.common_attributes();
        let shared = Arc::clone(shared);
        let links = SpanLinks::default();
        let open = OpenSpan { shared, trace, id, parent, kind, name, started, attributes, links };
        Self(Some(Box::new(open)))
    }

    fn set(&mut self, key: &'static str, value: impl Into<Value>) {
        if let Some(open) = &mut self.0 {
            open.attributes.push(KeyValue::new(key, value));
        }
    }

    fn link(&mut self, context: Option<SpanContext>) {
        if let (Some(open), Some(context)) = (&mut self.0, context) {
            open.links.links.push(Link::with_context(context));
        }
    }

    /// The W3C header that identifies this span to a called service.
    fn traceparent(&self) -> Option<String> {
        let open = self.0.as_ref()?;
        Some(format!("00-{}-{}-01", open.trace, open.id))
    }

    /// Ends the span as successful.
    pub fn end(mut self) {
        self.finish(Status::Unset);
    }

    /// Ends the span as successful or failed, according to `result`.
    pub fn end_with<T, E: fmt::Display>(mut self, result: &Result<T, E>) {
        if self.0.is_some() {
            self.finish(result.as_ref().map_or_else(|error| failed(&error.to_string()), |_| Status::Unset));
        }
    }

    /// Ends the span as failed.
    pub fn fail(mut self, reason: &str) {
        self.finish(failed(reason));
    }

    fn finish(&mut self, status: Status) {
        let Some(open) = self.0.take() else { return };
        let span = SpanData {
            span_context: open.shared.context(open.trace, open.id),
            parent_span_id: open.parent.id,
            parent_span_is_remote: open.parent.is_remote,
            span_kind: open.kind,
            name: Cow::Borrowed(open.name),
            start_time: open.started,
            // The clock may have been set back.
            end_time: flotilla_clock::now().max(open.started),
            attributes: open.attributes,
            dropped_attributes_count: 0,
            events: SpanEvents::default(),
            links: open.links,
            status,
            instrumentation_scope: open.shared.scope.clone(),
        };
        open.shared.hand_over(span);
    }
}

impl Drop for Span {
    fn drop(&mut self) {
        self.finish(failed("cut off"));
    }
}

fn failed(reason: &str) -> Status {
    Status::error(shortened(reason).to_owned())
}

fn shortened(text: &str) -> &str {
    &text[..text.floor_char_boundary(REASON_BYTES_MAX)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_reasons_are_truncated_at_a_character_boundary() {
        assert_eq!(shortened("no answer"), "no answer");
        let long = "ä".repeat(REASON_BYTES_MAX);
        assert_eq!(shortened(&format!("x{long}")).len(), REASON_BYTES_MAX - 1);
    }
}
