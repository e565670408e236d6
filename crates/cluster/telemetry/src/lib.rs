//! Traces that follow a file through the cluster under one id, from the upload on one node to the last step on another.
//!
//! Every node derives the same ids from the replicated state ([`Trace`]), so no trace context is sent between nodes and the model does not
//! depend on traces. The [`Tracer`]'s methods create spans, which wait in a bounded queue and are exported in batches with OTLP over HTTP.
//! If a receiver is slow or down, spans are dropped and counted; the traced work is never delayed. Without an endpoint, a tracer does
//! nothing.
//!
//! The crate also handles the node's log: its output ([`LogOutput`]) and its most recent lines ([`RecentLines`]).

mod export;
mod output;
mod recent;
mod span;
mod telemetry;
mod trace;
mod traceparent;
mod tracer;

pub use export::{ExportConfig, StartError};
pub use output::{LogOutput, ROUTE_TARGET};
pub use recent::{LogLine, RecentLines, Selection, Span as LogSpan};
pub use span::{EventRun, EventSpan, Publish, RunEnd, Span, StepEnd, StepSpan, Upload, UploadSpan};
pub use telemetry::{Counts, Telemetry};
pub use trace::Trace;
pub use tracer::Tracer;

/// The log of the process.
#[derive(Clone, Default)]
pub struct ProcessLog {
    pub output: LogOutput,
    pub recent_lines: RecentLines,
}
