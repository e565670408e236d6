//! The whole replicated state. Cloning is cheap and gives a consistent view.

use serde::{Deserialize, Serialize};

use crate::administrators::Administrators;
use crate::approvals::Approvals;
use crate::as2::As2;
use crate::audit::Audit;
use crate::backlog::Backlog;
use crate::configuration::Configuration;
use crate::contents::Contents;
use crate::encryption::Encryption;
use crate::expectations::Expectations;
use crate::file_archive::FileArchive;
use crate::files::Files;
use crate::guards::Guards;
use crate::ids::{EventId, NodeId};
use crate::integrations::Integrations;
use crate::limits::Limits;
use crate::members::{Cluster, Members};
use crate::parameters::Parameters;
use crate::partners::Partners;
use crate::queue::Queue;
use crate::recovery::Recovery;
use crate::routes::Routes;
use crate::runs::Runs;
use crate::tracking::Tracking;
use crate::transfers::Transfers;
use crate::trust::Trust;
use crate::uploads::Uploads;

/// The state's scalar fields.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Header {
    pub(crate) cluster: Cluster,
    /// The log's time: the latest timestamp of any command.
    pub(crate) clock_ms: u64,
    pub(crate) last_node: u64,
    pub(crate) last_event: u64,
    pub(crate) last_transfer: u64,
    /// The last row version. All rows share one counter, so that a recreated row never repeats a version.
    pub(crate) last_version: u64,
    /// The `servers` list: the primary first, then in promotion order.
    pub(crate) servers: Vec<NodeId>,
    pub(crate) totals: Totals,
    pub(crate) last_lane: u32,
    /// The newest event that has been dropped from the journal.
    pub(crate) journal_lost: EventId,
}

impl Default for Header {
    fn default() -> Self {
        Self {
            cluster: Cluster::default(),
            clock_ms: 0,
            last_node: 0,
            last_event: 0,
            last_transfer: 0,
            last_version: 0,
            servers: Vec::new(),
            totals: Totals::default(),
            last_lane: 0,
            journal_lost: EventId(0),
        }
    }
}

/// Counters since the cluster was created.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Totals {
    pub events_published: u64,
    pub events_completed: u64,
    pub events_failed: u64,
    pub events_discarded: u64,
    pub leases_granted: u64,
    /// Leases that ended before their worker reported, because its process died, they were not renewed, or the event was cancelled.
    pub leases_lost: u64,
    pub results_stale: u64,
    /// Attempts that failed and were rescheduled.
    pub events_retried: u64,
    pub events_expired: u64,
    pub events_cancelled: u64,
    /// Events published again with the same idempotency key.
    pub events_repeated: u64,
}

/// The replicated state of the cluster.
#[derive(Clone, Default)]
pub struct State {
    pub(crate) header: Header,
    pub members: Members,
    pub trust: Trust,
    pub parameters: Parameters,
    pub partners: Partners,
    pub administrators: Administrators,
    pub approvals: Approvals,
    pub configuration: Configuration,
    pub files: Files,
    pub uploads: Uploads,
    pub archive: FileArchive,
    pub contents: Contents,
    pub encryption: Encryption,
    pub queue: Queue,
    pub routes: Routes,
    pub runs: Runs,
    pub integrations: Integrations,
    pub transfers: Transfers,
    pub tracking: Tracking,
    pub history: crate::HistoryTables,
    pub audit: Audit,
    pub expectations: Expectations,
    pub as2: As2,
    pub guards: Guards,
    pub(crate) gate: crate::gate::Gate,
    pub reviews: crate::Reviews,
    pub grants: crate::Grants,
    pub migration: crate::Migration,
    pub(crate) recovery: Recovery,
    pub(crate) backlog: Backlog,
    pub(crate) limits: Limits,
    /// Set in the private state of a route's test, which delivers nothing. Not stored.
    pub(crate) bypasses_gate: bool,
    /// See [`State::was_read_with_repairs`].
    pub(crate) is_repaired: bool,
}

impl State {
    pub fn cluster(&self) -> &Cluster {
        &self.header.cluster
    }

    /// The log's time.
    pub fn clock_ms(&self) -> u64 {
        self.header.clock_ms
    }

    /// The `servers` list: the primary first, then in promotion order.
    pub fn servers(&self) -> &[NodeId] {
        &self.header.servers
    }

    /// A non-zero number that identifies the promotion order: equal numbers mean the same order.
    pub fn servers_version(&self) -> u64 {
        use std::hash::{Hash, Hasher};
        let mut hasher = rustc_hash::FxHasher::default();
        self.header.servers.hash(&mut hasher);
        hasher.finish().max(1)
    }

    pub fn totals(&self) -> Totals {
        self.header.totals
    }

    /// The newest event that has been dropped from the journal. A consumer at an earlier position has missed events.
    pub fn journal_lost(&self) -> EventId {
        self.header.journal_lost
    }

    pub(crate) fn next_version(&mut self) -> u64 {
        self.header.last_version += 1;
        self.header.last_version
    }
}
