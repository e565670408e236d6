//! OTLP over HTTP with protobuf, using the OpenTelemetry project's exporter and the workspace's HTTP client.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use flotilla_http_client::HttpPeer;
use opentelemetry::KeyValue;
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{Protocol, SpanExporter, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{SpanData, SpanExporter as _};
use parking_lot::Mutex;
use rustls::ClientConfig;

use super::{ExportConfig, ExportError, ExportGate, Sink, StartError};

/// Receivers are nearby, so one that cannot be reached within this time is down.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for one request. A batch is a few hundred kilobytes.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for a batch, including retries. The queue has to hold the spans created in the meantime.
const BATCH_TIMEOUT: Duration = Duration::from_secs(10);

/// The exporter and the cause of its last failure.
#[derive(Debug)]
pub(crate) struct Otlp {
    exporter: SpanExporter,
    pub(crate) gate: ExportGate,
    failure: Arc<Mutex<Option<String>>>,
}

impl Otlp {
    /// `tls` sets the trusted CAs for HTTPS.
    pub(crate) fn new(config: &ExportConfig, tls: ClientConfig) -> Result<Self, StartError> {
        let client = flotilla_http_client::builder(HttpPeer::Service, tls)
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(REQUEST_TIMEOUT)
            .build()
            .map_err(StartError::Client)?;
        let failure = Arc::new(Mutex::new(None));
        let mut exporter = SpanExporter::builder()
            .with_http()
            .with_http_client(ErrorRecordingClient { client, failure: Arc::clone(&failure) })
            .with_endpoint(format!("{}/v1/traces", config.endpoint))
            .with_protocol(Protocol::HttpBinary)
            .with_timeout(BATCH_TIMEOUT)
            .build()
            .map_err(StartError::Exporter)?;
        exporter.set_resource(&resource(config));
        Ok(Self { exporter, gate: ExportGate::default(), failure })
    }
}

impl Sink for Otlp {
    async fn take(&self, batch: Vec<SpanData>) -> Result<(), ExportError> {
        self.gate.check()?;
        let exported = self.exporter.export(batch).await;
        let cause = self.failure.lock().take();
        exported.map_err(|error| match cause {
            Some(cause) => ExportError::Request { error, cause },
            None => ExportError::Exporter(error),
        })
    }
}

/// The attributes that all spans of this process share.
fn resource(config: &ExportConfig) -> Resource {
    Resource::builder()
        .with_service_name(config.service_name.clone())
        .with_attributes([
            KeyValue::new("service.version", config.software_version),
            KeyValue::new("service.instance.id", format!("{:032x}-{}", config.cluster_id, config.node)),
            KeyValue::new("host.name", config.node_name.clone()),
            KeyValue::new("flotilla.cluster", format!("{:032x}", config.cluster_id)),
        ])
        .build()
}

/// An HTTP client that records the cause of a failure, because the exporter's own error does not include it.
#[derive(Debug)]
struct ErrorRecordingClient {
    client: reqwest::Client,
    failure: Arc<Mutex<Option<String>>>,
}

#[async_trait]
impl HttpClient for ErrorRecordingClient {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let answer = self.client.send_bytes(request).await;
        *self.failure.lock() = answer.as_ref().err().map(|error| innermost(&**error));
        answer
    }
}

fn innermost(error: &(dyn Error + 'static)) -> String {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}

#[cfg(test)]
mod tests {
    use flotilla_model::NodeId;

    use super::*;

    fn trusting_nobody() -> ClientConfig {
        let builder = ClientConfig::builder_with_provider(Arc::new(flotilla_http_client::ring_provider()));
        let builder = builder.with_safe_default_protocol_versions().unwrap();
        builder.with_root_certificates(rustls::RootCertStore::empty()).with_no_client_auth()
    }

    #[tokio::test]
    async fn a_failure_includes_its_cause() {
        let port = flotilla_free_ports::free_port().unwrap();
        let config = ExportConfig {
            endpoint: format!("http://127.0.0.1:{port}"),
            sample_ratio: 1.0,
            service_name: "flotilla".to_owned(),
            software_version: "0.0.0",
            node: NodeId(1),
            node_name: "node-1".to_owned(),
            cluster_id: 7,
        };
        let reason = Otlp::new(&config, trusting_nobody()).unwrap().take(Vec::new()).await.unwrap_err().to_string();
        assert!(reason.contains("refused"), "{reason}");
    }
}
