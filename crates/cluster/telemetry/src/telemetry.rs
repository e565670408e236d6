//! Starts and stops the span export, and counts its results.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use flotilla_model::Isolated;
use flotilla_supervised_tasks::Loops;
use opentelemetry::InstrumentationScope;
use opentelemetry_sdk::trace::{RandomIdGenerator, Sampler};
use rustls::ClientConfig;
use tokio::runtime::Handle;
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::export::{ExportConfig, ExportGate, Limits, Otlp, Sink, StartError, run};
use crate::tracer::{Shared, Tracer};

/// The tracing state of a process. If tracing is off, the tracer does nothing.
#[derive(Debug, Default)]
pub struct Telemetry {
    tracer: Tracer,
    counters: Arc<Counters>,
    stop: CancellationToken,
    export: Option<JoinHandle<()>>,
    gate: ExportGate,
}

impl Telemetry {
    pub fn off() -> Self {
        Self::default()
    }

    /// Exports on `runtime` until [`Telemetry::stop`]. `tls` sets the trusted CAs for HTTPS. Nothing is sent until there is a span.
    pub fn start(
        config: &ExportConfig,
        tls: ClientConfig,
        runtime: &Handle,
        loops: &Loops,
    ) -> Result<Self, StartError> {
        let sink = Otlp::new(config, tls)?;
        let gate = sink.gate.clone();
        Ok(Self { gate, ..Self::with_sink(sink, config, Limits::default(), runtime, loops) })
    }

    /// Installs a check. Spans are dropped while `check` fails. Only the first call has any effect.
    pub fn ask_before_export(&self, check: impl Fn() -> Result<(), Isolated> + Send + Sync + 'static) {
        let _ = self.gate.0.set(Box::new(check));
    }

    fn with_sink(sink: impl Sink, config: &ExportConfig, limits: Limits, runtime: &Handle, loops: &Loops) -> Self {
        let counters = Arc::new(Counters::default());
        let stop = CancellationToken::new();
        let (sender, queue) = mpsc::channel(limits.queue);
        // The sink and the queue survive a panic; only the current batch is lost.
        let ends = Arc::new(Mutex::new((sink, queue)));
        let counted = Arc::clone(&counters);
        let stopped = stop.clone();
        let export = runtime.spawn(loops.keep("traces", move || {
            let ends = Arc::clone(&ends);
            let counters = Arc::clone(&counted);
            let stop = stopped.clone();
            async move {
                let (sink, queue) = &mut *ends.lock().await;
                run(sink, queue, limits, counters, stop).await;
            }
        }));
        let tracer = Tracer::on(Shared {
            node: config.node,
            sampler: Sampler::TraceIdRatioBased(config.sample_ratio),
            scope: InstrumentationScope::builder("flotilla").with_version(config.software_version).build(),
            ids: RandomIdGenerator::default(),
            queue: sender,
            counters: Arc::clone(&counters),
        });
        Self { tracer, counters, stop, export: Some(export), gate: ExportGate::default() }
    }

    pub fn tracer(&self) -> Tracer {
        self.tracer.clone()
    }

    /// Returns a function that reads the current counts.
    pub fn counts(&self) -> impl Fn() -> Counts + Send + Sync + 'static {
        let counters = Arc::clone(&self.counters);
        move || counters.counts()
    }

    /// Exports the queued spans and stops. Spans that end later are lost. The caller must apply a timeout.
    pub async fn stop(self) {
        self.stop.cancel();
        if let Some(export) = self.export
            && let Err(error) = export.await
        {
            tracing::warn!(%error, "trace export did not stop cleanly");
        }
    }
}

#[cfg(test)]
mod tests;

#[derive(Debug, Default)]
pub(crate) struct Counters {
    pub(crate) exported: AtomicU64,
    pub(crate) queue_full: AtomicU64,
    pub(crate) export_failed: AtomicU64,
}

/// Span counts since the process started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Accepted by the receiver.
    pub exported: u64,
    /// Lost because the queue was full.
    pub queue_full: u64,
    /// Lost because the receiver was down or too slow, or rejected them.
    pub export_failed: u64,
}

impl Counters {
    pub(crate) fn counts(&self) -> Counts {
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Counts {
            exported: load(&self.exported),
            queue_full: load(&self.queue_full),
            export_failed: load(&self.export_failed),
        }
    }
}

pub(crate) fn add(counter: &AtomicU64, spans: u64) {
    counter.fetch_add(spans, Ordering::Relaxed);
}
