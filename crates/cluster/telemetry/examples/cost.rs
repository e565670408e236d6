//! Measures the CPU overhead of spans: `cargo run --release -p flotilla-telemetry --example cost`.

use std::net::SocketAddr;
use std::sync::Arc;

use flotilla_model::{BlobId, EventId, NodeId, WorkerId};
use flotilla_telemetry::{EventRun, ExportConfig, RunEnd, StepEnd, Telemetry, Trace, Tracer, Upload};
use rustls::{ClientConfig, RootCertStore};
use tokio::runtime::Handle;

/// At five spans per file, this stays within the queue's capacity.
const FILES_IN_QUEUE: u64 = 1600;
const FILES: u64 = 100_000;

/// Traces an upload and a one-step run, which produces five spans.
fn trace_one(tracer: &Tracer, number: u64) {
    let blob = BlobId(u128::from(number));
    let mut upload = tracer.upload(&Upload {
        blob,
        account: "alice",
        path: "in/some-file-name.txt",
        protocol: "https",
        client: Some(SocketAddr::from(([192, 0, 2, 1], 4711))),
        traceparent: None,
        started_ms: 1_700_000_000_000,
    });
    upload.store().end();
    upload.stored(1024, &[NodeId(1), NodeId(2)]);
    upload.commit().end();
    upload.end_with(&Ok::<_, String>(()));
    let run = tracer.event(&EventRun {
        trace: Trace::of_file(blob),
        event: EventId(number),
        kind: "file.received",
        account: "alice",
        origin: NodeId(1),
        worker: WorkerId(1),
        attempt: 1,
        wait: None,
    });
    run.step(0, "checksum").end(StepEnd::Succeeded);
    run.end(RunEnd::Done);
}

/// The CPU time that this thread has used so far.
fn spent_ns() -> u64 {
    let statistics = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    statistics.split(' ').next().and_then(|number| number.parse().ok()).unwrap_or_default()
}

#[allow(clippy::print_stdout, reason = "the figures are its purpose")]
fn measure(what: &str, tracer: &Tracer, files: u64) {
    let before = spent_ns();
    (0..files).for_each(|number| trace_one(std::hint::black_box(tracer), number));
    println!("{what}: {} ns a file", (spent_ns() - before) / files);
}

/// The single thread never yields, so nothing is exported during the measurement.
#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), flotilla_telemetry::StartError> {
    let provider = Arc::new(flotilla_http_client::ring_provider());
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.expect("ring has all that these need");
    let tls = builder.with_root_certificates(RootCertStore::empty()).with_no_client_auth();
    let config = |sample_ratio| ExportConfig {
        endpoint: "http://127.0.0.1:9".to_owned(),
        sample_ratio,
        service_name: "flotilla".to_owned(),
        software_version: "0",
        node: NodeId(1),
        node_name: "node-1".to_owned(),
        cluster_id: 7,
    };
    let loops = flotilla_supervised_tasks::Loops::default();
    measure("off", &Tracer::off(), FILES);
    measure(
        "not in the sample",
        &Telemetry::start(&config(0.0), tls.clone(), &Handle::current(), &loops)?.tracer(),
        FILES,
    );
    let all = Telemetry::start(&config(1.0), tls, &Handle::current(), &loops)?.tracer();
    measure("traced", &all, FILES_IN_QUEUE);
    measure("traced, the queue full", &all, FILES);
    Ok(())
}
