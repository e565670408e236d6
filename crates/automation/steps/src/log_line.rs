//! The `log` step: writes one line to the node's log, for tools that already follow that log.

use flotilla_model::EventRecord;
use flotilla_telemetry::ROUTE_TARGET;

/// A duplicate line is harmless, so this step needs no marker in the replicated log. The line is flushed before the result is reported.
pub(super) fn write(event: &EventRecord, message: &str) -> String {
    tracing::info!(target: ROUTE_TARGET, event = %event.id, kind = event.kind.name(), account = %event.account, "{message}");
    "written to the node's log".to_owned()
}
