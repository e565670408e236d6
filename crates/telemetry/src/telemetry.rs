//! The export as a whole: started, counted, ended.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use flotilla_loops::Loops;
use flotilla_model::Isolated;
use opentelemetry::InstrumentationScope;
use opentelemetry_sdk::trace::{RandomIdGenerator, Sampler};
use rustls::ClientConfig;
use tokio::runtime::Handle;
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::export::{ExportConfig, ExportGate, Limits, Otlp, Sink, StartError, run};
use crate::tracer::{Shared, Tracer};

/// Traces of a process. One that is off has a tracer that does nothing.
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

    /// Exports on `runtime` until [`Telemetry::stop`]; `tls` says whom to trust over HTTPS. Nothing is sent before there is a span.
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

    /// From now on, spans are dropped while `check` fails. Only the first call counts.
    pub fn ask_before_export(&self, check: impl Fn() -> Result<(), Isolated> + Send + Sync + 'static) {
        let _ = self.gate.0.set(Box::new(check));
    }

    fn with_sink(sink: impl Sink, config: &ExportConfig, limits: Limits, runtime: &Handle, loops: &Loops) -> Self {
        let (counters, stop) = (Arc::new(Counters::default()), CancellationToken::new());
        let (sender, queue) = mpsc::channel(limits.queue);
        // Both outlive a panic; the batch in hand is lost.
        let ends = Arc::new(Mutex::new((sink, queue)));
        let (counted, stopped) = (Arc::clone(&counters), stop.clone());
        let export = runtime.spawn(loops.keep("traces", move || {
            let (ends, counters, stop) = (Arc::clone(&ends), Arc::clone(&counted), stopped.clone());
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

    /// Reads the counts, now or later.
    pub fn counts(&self) -> impl Fn() -> Counts + Send + Sync + 'static {
        let counters = Arc::clone(&self.counters);
        move || counters.counts()
    }

    /// Exports what waits, and ends. Spans that end later are lost. The caller bounds the time.
    pub async fn stop(self) {
        self.stop.cancel();
        if let Some(export) = self.export
            && let Err(error) = export.await
        {
            tracing::warn!(%error, "the export of traces did not end in order");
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

/// Spans since the process started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Taken by the receiver.
    pub exported: u64,
    /// Lost because the queue was full.
    pub queue_full: u64,
    /// Lost because the receiver was away, too slow, or refused them.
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
