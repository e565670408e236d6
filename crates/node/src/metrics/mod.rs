//! Measurements of the node's parts over time, for `/metrics`. The metrics of the ports for partners are in `partner_ports`.
//!
//! | file | subject |
//! |---|---|
//! | `edges` | partners' connections to the Edges |
//! | `mesh` | links to the other nodes |
//! | `integrations` | the company's services |
//! | `traces` | spans that were sent |

mod edges;
mod integrations;
mod mesh;
mod traces;

use std::sync::Arc;

use flotilla_mesh::Mesh;
use flotilla_steps::WorkMetrics;
use flotilla_telemetry::Telemetry;
use prometheus_client::registry::Registry;

pub(crate) use integrations::IntegrationMetrics;
use mesh::MeshMetrics;
use traces::TraceMetrics;

use crate::partner_ports::PartnerPorts;

/// All of the node's metrics.
pub(crate) struct Measured {
    work: WorkMetrics,
    partner_ports: Arc<PartnerPorts>,
    mesh: MeshMetrics,
    traces: TraceMetrics,
    pub(crate) integrations: IntegrationMetrics,
}

impl Measured {
    pub(crate) fn new(
        work: WorkMetrics,
        partner_ports: Arc<PartnerPorts>,
        mesh: Mesh,
        telemetry: &Telemetry,
        integrations: IntegrationMetrics,
    ) -> Self {
        Self { work, partner_ports, mesh: MeshMetrics(mesh), traces: TraceMetrics::of(telemetry), integrations }
    }

    pub(crate) fn register(&self, registry: &mut Registry) {
        self.work.register(registry);
        self.partner_ports.register_metrics(registry);
        self.mesh.register(registry);
        self.traces.register(registry);
        self.integrations.register(registry);
    }
}
