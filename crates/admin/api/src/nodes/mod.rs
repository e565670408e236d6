//! Requests that concern the process or disk of one specific node. A request for another node is forwarded over the mesh, so every
//! operation works through any node.
//!
//! Requests are encoded as JSON, so that fields can be added and an older node can report the name of a request that it does not support.

mod examination;
mod log_lines;
mod pki;
mod problem;
mod request;

use flotilla_model::NodeId;
use futures::future::BoxFuture;

pub use examination::{
    CertificateFacts, ContentFacts, DiskFacts, Examination, MemberCertificate, PortFacts, RootKeyFacts, TargetFacts,
    TargetKind,
};
pub use log_lines::{LogLines, LogRequest, NodeLogLine};
pub use pki::{PkiAnswer, PkiRequest};
pub use problem::NodeProblem;
pub use request::{NodeAnswer, NodeRequest};

/// Sends requests to individual nodes.
pub trait NodeOperations: Send + Sync + 'static {
    /// Sends a request to a node, which may be this one, and waits for the response.
    fn ask(&self, node: NodeId, request: NodeRequest) -> BoxFuture<'_, Result<NodeAnswer, NodeProblem>>;
}
