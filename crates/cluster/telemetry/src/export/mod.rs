//! Span export.

mod batches;
mod otlp;

use std::fmt;
use std::sync::{Arc, OnceLock};

use flotilla_model::{Isolated, NodeId};
use opentelemetry_sdk::error::OTelSdkError;

pub(crate) use batches::{Limits, run};
pub(crate) use otlp::Otlp;

/// The destination of spans, and the attributes that describe this process.
#[derive(Clone, Debug)]
pub struct ExportConfig {
    /// The base URL of an OTLP receiver, without a trailing slash.
    pub endpoint: String,
    /// The fraction of traces that are sampled, from 0 to 1.
    pub sample_ratio: f64,
    pub service_name: String,
    pub software_version: &'static str,
    pub node: NodeId,
    pub node_name: String,
    pub cluster_id: u128,
}

/// Why traces cannot be exported.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("the HTTP client for traces cannot be created")]
    Client(#[source] reqwest::Error),
    #[error("trace export cannot be set up: see telemetry.otlp_endpoint and the OTEL_EXPORTER_OTLP_ variables")]
    Exporter(#[source] opentelemetry_otlp::ExporterBuildError),
}

type Check = Box<dyn Fn() -> Result<(), Isolated> + Send + Sync>;

/// Decides whether the receiver may be contacted. The export starts before the state is read, so the check is set later.
#[derive(Clone, Default)]
pub(crate) struct ExportGate(pub(crate) Arc<OnceLock<Check>>);

impl ExportGate {
    fn check(&self) -> Result<(), Isolated> {
        self.0.get().map_or(Ok(()), |check| check())
    }
}

impl fmt::Debug for ExportGate {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("ExportGate")
    }
}

/// Why the receiver has not accepted a batch.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ExportError {
    #[error(transparent)]
    Isolated(#[from] Isolated),
    #[error(transparent)]
    Exporter(OTelSdkError),
    /// The exporter's own error omits the cause of a failed request.
    #[error("{error}: {cause}")]
    Request { error: OTelSdkError, cause: String },
}

/// A destination for batches of spans.
pub(crate) trait Sink: Send + 'static {
    /// Returns when the receiver has accepted the batch or the export has failed. Always finishes in bounded time.
    fn take(
        &self,
        batch: Vec<opentelemetry_sdk::trace::SpanData>,
    ) -> impl Future<Output = Result<(), ExportError>> + Send;
}
