//! Requests to one specific node, about its own process or disk. A request for a node other than the one that received it travels over the
//! mesh, so that every operation works through any node.
//!
//! Requests travel as JSON: an older node refuses an unknown request by name, and fields may be added.

mod examination;
mod log_lines;
mod pki;
mod problem;
mod request;

use async_trait::async_trait;
use flotilla_model::NodeId;

pub use examination::{
    CertificateFacts, ContentFacts, DiskFacts, Examination, MemberCertificate, PortFacts, TargetFacts, TargetKind,
};
pub use log_lines::{LogLines, LogRequest, NodeLogLine};
pub use pki::{PkiAnswer, PkiRequest};
pub use problem::NodeProblem;
pub use request::{NodeAnswer, NodeRequest};

/// Sends requests to individual nodes.
#[async_trait]
pub trait NodeOperations: Send + Sync + 'static {
    /// Sends a request to a node, which may be this one, and waits for the response.
    async fn ask(&self, node: NodeId, request: NodeRequest) -> Result<NodeAnswer, NodeProblem>;
}
