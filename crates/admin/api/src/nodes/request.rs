//! The requests and their responses. Both types may only be extended, never changed.

use std::collections::BTreeSet;

use crate::{ConnectionView, IntegrationCheck, NodeStatus, Sample, SiteHabits};
use flotilla_model::{AccountName, FailureText, IntegrationName, LoginSessionId, NodeId};
use serde::{Deserialize, Serialize};

use super::examination::Examination;
use super::{LogLines, LogRequest, PkiAnswer, PkiRequest};

/// A request to one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeRequest {
    /// Asks the primary to hand its role over, to the given node or to the first node of the `servers` list that has caught up.
    HandOver { to: Option<NodeId> },
    /// Asks for the status of the node's worker pool.
    Workers,
    /// Notifies the node that it is about to be removed from the cluster. `false` means that the removal is cancelled.
    ExpectRemoval { is_expected: bool },
    /// Asks for the digests of the node's state at the latest log indexes.
    Digests,
    /// Asks the node to rebuild its state from another node's.
    Rebuild { from: NodeId },
    /// Asks the node to examine itself and its environment.
    Examine,
    /// An operation on the node's keys and certificates.
    Pki(PkiRequest),
    /// Asks for the latest lines of the node's log.
    LogLines(LogRequest),
    /// Asks for performance samples from the last hour, or since a time in milliseconds since the Unix epoch.
    History { since_ms: Option<u64> },
    /// Asks for averaged performance samples over a longer period, up to 30 days.
    Trend { since_ms: u64, every_ms: u64 },
    /// Asks for the node's full status.
    Status,
    /// Asks the node to log in to every server of an integration.
    TestIntegration { name: IntegrationName },
    /// Asks the node to send a probe file to a folder on a site.
    ProbeSite { name: IntegrationName, folder: String },
    /// Asks the node to keep the next cluster secret on its disk, before the rotation starts.
    KeepNextSecret { secret: crate::Hidden },
    /// Asks for the new secret of the rotation in progress.
    NextSecret { fingerprint: String },
    /// Asks for the newest `limit` connections whose ids are at most `from`. Without `accounts`, all accounts match.
    Connections { accounts: Option<BTreeSet<AccountName>>, from: LoginSessionId, limit: usize },
    /// Asks the node to close a connection, or all connections of a browser session.
    EndConnection { id: LoginSessionId },
    /// Asks the first node of an isolated copy to verify that the original cluster no longer works.
    CheckOriginal,
}

/// A node's response.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum NodeAnswer {
    HandedOver {
        from: NodeId,
        to: NodeId,
        /// The time from the request until the new primary was confirmed.
        took_ms: u64,
    },
    Workers {
        workers: u64,
        busy: u64,
        is_claiming: bool,
        /// The node holds no events, and all results are recorded.
        is_drained: bool,
    },
    Done,
    Examined {
        examination: Box<Examination>,
    },
    Digests {
        /// Pairs of log index and digest, sorted by index.
        digests: Vec<(u64, String)>,
    },
    Rebuilt {
        from: NodeId,
        index: u64,
        digest: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        warning: Option<String>,
    },
    Pki(PkiAnswer),
    LogLines(LogLines),
    /// Oldest first.
    History(Vec<Sample>),
    Status(Box<NodeStatus>),
    IntegrationTested {
        checks: Vec<IntegrationCheck>,
    },
    SiteProbed(Result<SiteHabits, FailureText>),
    /// The text of a secret file.
    NextSecret(crate::Hidden),
    Connections {
        rows: Vec<(LoginSessionId, ConnectionView)>,
        /// The number of the accounts' connections, regardless of `from` and `limit`.
        total: u64,
    },
}
