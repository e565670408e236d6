//! The facts that a node collects about itself and its surroundings. `crate::doctor` evaluates them.

use flotilla_client::api::ProcessStatus;
use flotilla_model::NodeId;
use serde::{Deserialize, Serialize};

/// The facts of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Examination {
    pub version: String,
    /// Its clock when it answered, in milliseconds since the Unix epoch.
    pub now_ms: u64,
    pub secret_fingerprint: String,
    /// `Cluster.Crypto.Alias` as it knows it, and the certificate in force.
    pub alias: String,
    pub certificate: CertificateFacts,
    /// The CAs that it trusts.
    pub authorities: Vec<CertificateFacts>,
    /// The `servers` list as it knows it.
    pub servers: Vec<NodeId>,
    pub disk: DiskFacts,
    /// Every server, this node too, and every integration that the cluster talks to.
    pub targets: Vec<TargetFacts>,
    /// The certificates that the members show, its own too, as its TLS judges them. Older versions do not tell.
    #[serde(default)]
    pub members: Vec<MemberCertificate>,
    /// The certificates that the administration and partner ports present. Older versions do not report them.
    #[serde(default)]
    pub ports: Vec<PortFacts>,
    /// Nodes whose state differs from its own, and the index of the log where that was seen. Older versions do not tell.
    #[serde(default)]
    pub differing: Vec<(NodeId, u64)>,
    /// Whether the node started from a copy of its data and has no vote yet. Older versions do not report this.
    #[serde(default)]
    pub is_restored: bool,
    /// Why its last snapshot failed. Older versions report neither this nor the next two.
    #[serde(default)]
    pub snapshot_failure: Option<String>,
    #[serde(default)]
    pub process: Option<ProcessStatus>,
    /// The error says why the check did not finish.
    #[serde(default)]
    pub contents: Option<Result<ContentFacts, String>>,
}

/// Files that lack contents, each group as a count with the first names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContentFacts {
    /// The state knows no place that has their contents.
    pub nowhere: Option<String>,
    /// The node should have the only copy, and has none or a damaged one.
    pub only_copy_lost: Option<String>,
    /// The same, but another node or an object store has a copy too.
    pub copy_lost: Option<String>,
}

/// The certificate that a port shows to people.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortFacts {
    /// `administration` or `partners`.
    pub port: String,
    /// The alias that the parameters ask for, and the certificate in force.
    pub alias: String,
    pub certificate: CertificateFacts,
    /// Whether browsers know the algorithms of its keys and signatures.
    pub is_for_browsers: bool,
}

/// The certificate of a member, seen from the node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberCertificate {
    pub node: NodeId,
    pub alias: String,
    /// Why the node would refuse it in a handshake; absent when it would not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateFacts {
    pub alias: String,
    pub subject: String,
    pub not_after_ms: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskFacts {
    pub free_bytes: u64,
    pub size_bytes: u64,
    /// The duration of a small write and its sync; absent if it failed or timed out.
    pub sync_us: Option<u64>,
    pub failure: Option<String>,
}

/// The purpose of a host and port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TargetKind {
    /// Traffic between the nodes.
    Cluster,
    Administration,
    Partners,
    /// Something outside: the receiver of a webhook.
    Integration,
}

impl TargetKind {
    pub fn name(self) -> &'static str {
        match self {
            Self::Cluster => "cluster port",
            Self::Administration => "admin port",
            Self::Partners => "port for partners",
            Self::Integration => "integration",
        }
    }
}

/// One host and port, seen from the node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetFacts {
    pub kind: TargetKind,
    /// The member, if it is one.
    pub node: Option<NodeId>,
    pub host: String,
    pub port: u16,
    /// The addresses that the name resolves to, or the lookup error.
    pub addresses: Result<Vec<String>, String>,
    /// The result of a reverse lookup of the first address.
    pub reverse: Result<String, String>,
    /// How long a connection took, in microseconds; or why there was none. To an integration over HTTPS it includes the handshake.
    pub connected: Result<u64, String>,
    /// The proxy that leads to an integration, as host and port. Then `addresses` are those of the proxy, and of an integration without
    /// TLS only the proxy is known to answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy: Option<String>,
    /// The target responds, but its certificate is refused.
    #[serde(default)]
    pub refused_certificate: bool,
}
