//! Measurements of the node's parts over time, for `/metrics`.
//!
//! | file | subject |
//! |---|---|
//! | `gateway`, `sftp`, `ftps` | partners' requests |
//! | `edges` | partners' connections to the Edges |
//! | `mesh` | links to the other nodes |
//! | `integrations` | the company's services |
//! | `traces` | spans that were sent |

mod edges;
mod ftps;
mod gateway;
mod integrations;
mod mesh;
mod sftp;
mod traces;

use std::sync::Arc;

use flotilla_gateway::Metrics;
use flotilla_mesh::Mesh;
use flotilla_steps::WorkMetrics;
use flotilla_telemetry::Telemetry;
use prometheus_client::registry::Registry;

use ftps::FtpsMetrics;
use gateway::GatewayMetrics;
pub(crate) use integrations::IntegrationMetrics;
use mesh::MeshMetrics;
use sftp::SftpMetrics;
use traces::TraceMetrics;

/// All of the node's metrics.
pub(crate) struct Measured {
    work: WorkMetrics,
    gateway: GatewayMetrics,
    sftp: SftpMetrics,
    ftps: FtpsMetrics,
    mesh: MeshMetrics,
    traces: TraceMetrics,
    pub(crate) integrations: IntegrationMetrics,
}

impl Measured {
    pub(crate) fn new(
        work: WorkMetrics,
        (gateway, sftp, ftps): (&Arc<Metrics>, &Arc<flotilla_sftp::Metrics>, &Arc<flotilla_ftp::Metrics>),
        mesh: Mesh,
        telemetry: &Telemetry,
        integrations: IntegrationMetrics,
    ) -> Self {
        let (gateway, mesh) = (GatewayMetrics(Arc::clone(gateway)), MeshMetrics(mesh));
        let sftp = SftpMetrics(Arc::clone(sftp));
        Self {
            work,
            gateway,
            sftp,
            ftps: FtpsMetrics(Arc::clone(ftps)),
            mesh,
            traces: TraceMetrics::of(telemetry),
            integrations,
        }
    }

    pub(crate) fn register(&self, registry: &mut Registry) {
        self.work.register(registry);
        self.gateway.register(registry);
        self.sftp.register(registry);
        self.ftps.register(registry);
        self.mesh.register(registry);
        self.traces.register(registry);
        self.integrations.register(registry);
    }
}
