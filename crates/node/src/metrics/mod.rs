//! Measurements of the node's parts over time, for `/metrics`. The metrics of the ports for partners are in `partner_ports`.
//!
//! | file | subject |
//! |---|---|
//! | `costs` | allocations, wake-ups of actors and syncs of contents |
//! | `edges` | partners' connections to the Edges |
//! | `guards` | the memory of guards |
//! | `log` | syncs and reads of the replicated log |
//! | `mesh` | links to the other nodes |
//! | `integrations` | the company's services |
//! | `schedules` | firings that are overdue or skipped |
//! | `traces` | spans that were sent |

mod costs;
mod edges;
mod guards;
mod integrations;
mod log;
mod mesh;
mod schedules;
mod traces;

use std::sync::Arc;

use flotilla_consensus::Consensus;
use flotilla_mesh::Mesh;
use flotilla_steps::WorkMetrics;
use flotilla_telemetry::Telemetry;
use prometheus_client::registry::Registry;

pub(crate) use costs::register_costs;
pub(crate) use integrations::IntegrationMetrics;
use log::LogMetrics;
use mesh::MeshMetrics;
pub(crate) use schedules::ScheduleMetrics;
use traces::TraceMetrics;

use crate::partner_ports::PartnerPorts;

/// All of the node's metrics.
pub(crate) struct Measured {
    work: WorkMetrics,
    partner_ports: Arc<PartnerPorts>,
    log: LogMetrics,
    mesh: MeshMetrics,
    traces: TraceMetrics,
    pub(crate) integrations: IntegrationMetrics,
    pub(crate) schedules: ScheduleMetrics,
}

impl Measured {
    pub(crate) fn new(
        work: WorkMetrics,
        partner_ports: Arc<PartnerPorts>,
        consensus: Consensus,
        mesh: Mesh,
        telemetry: &Telemetry,
        integrations: IntegrationMetrics,
    ) -> Self {
        let (log, mesh, traces) = (LogMetrics(consensus), MeshMetrics(mesh), TraceMetrics::of(telemetry));
        Self { work, partner_ports, log, mesh, traces, integrations, schedules: ScheduleMetrics::default() }
    }

    pub(crate) fn register(&self, registry: &mut Registry) {
        self.work.register(registry);
        self.partner_ports.register_metrics(registry);
        self.log.register(registry);
        self.mesh.register(registry);
        self.traces.register(registry);
        self.integrations.register(registry);
        self.schedules.register(registry);
    }
}
