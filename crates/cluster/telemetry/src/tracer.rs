//! The handle that a node's components use to create spans.

use std::sync::Arc;

use flotilla_model::NodeId;
use opentelemetry::trace::{SpanContext, SpanKind, TraceFlags, TraceState};
use opentelemetry::{InstrumentationScope, KeyValue, SpanId, TraceId};
use opentelemetry_sdk::trace::{IdGenerator, RandomIdGenerator, Sampler, SamplingDecision, ShouldSample, SpanData};
use tokio::sync::mpsc;

use crate::span::{EventRun, EventSpan, Publish, Span, Upload, UploadSpan};
use crate::telemetry::{Counters, add};
use crate::trace::Trace;

/// Creates spans and passes them to the exporter. It is cheap to clone, and does nothing if tracing is off.
#[derive(Clone, Debug, Default)]
pub struct Tracer(Option<Arc<Shared>>);

#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) node: NodeId,
    pub(crate) sampler: Sampler,
    pub(crate) scope: InstrumentationScope,
    pub(crate) ids: RandomIdGenerator,
    pub(crate) queue: mpsc::Sender<SpanData>,
    pub(crate) counters: Arc<Counters>,
}

impl Tracer {
    /// A tracer that records nothing.
    pub fn off() -> Self {
        Self::default()
    }

    pub(crate) fn on(shared: Shared) -> Self {
        Self(Some(Arc::new(shared)))
    }

    /// Whether spans are exported.
    pub fn is_on(&self) -> bool {
        self.0.is_some()
    }

    /// Starts the span of an upload, which is the root of its file's trace.
    pub fn upload(&self, upload: &Upload<'_>) -> UploadSpan {
        UploadSpan::begin(self, upload)
    }

    /// Starts the first span of an event that an application has published.
    pub fn publish(&self, publish: &Publish<'_>) -> Span {
        publish.begin(self)
    }

    /// Starts the span of a worker's run of a leased event.
    pub fn event(&self, run: &EventRun<'_>) -> EventSpan {
        EventSpan::begin(self, run)
    }

    /// The shared state that spans need, if this trace is sampled. The decision depends only on the trace id, so all nodes with the same
    /// sampling ratio make the same decision.
    pub(crate) fn sampled(&self, trace: Trace) -> Option<&Arc<Shared>> {
        let shared = self.0.as_ref()?;
        let sampled = shared.sampler.should_sample(None, trace.id(), "", &SpanKind::Internal, &[], &[]);
        (sampled.decision == SamplingDecision::RecordAndSample).then_some(shared)
    }
}

impl Shared {
    /// The attributes that every span carries.
    pub(crate) fn common_attributes(&self) -> Vec<KeyValue> {
        vec![KeyValue::new("flotilla.node", self.node.0 as i64)]
    }

    pub(crate) fn new_span_id(&self) -> SpanId {
        self.ids.new_span_id()
    }

    pub(crate) fn context(&self, trace: TraceId, span: SpanId) -> SpanContext {
        SpanContext::new(trace, span, TraceFlags::SAMPLED, false, TraceState::NONE)
    }

    /// Never blocks: if the queue is full, the span is dropped and counted.
    pub(crate) fn hand_over(&self, span: SpanData) {
        if self.queue.try_send(span).is_err() {
            add(&self.counters.queue_full, 1);
        }
    }
}
