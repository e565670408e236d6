//! The whole replicated state. Cloning is cheap and gives a consistent view.

use serde::{Deserialize, Serialize};

use crate::access::{AdministratorCertificate, ApiToken, Delegation};
use crate::account::Accounts;
use crate::acme::AcmeCertificate;
use crate::activity::{Activity, ActivityIndex};
use crate::administrator::Administrator;
use crate::apply::{Job, QuarantinedFile, Schedule, StoredObject};
use crate::audit::{AuditId, AuditIndex, AuditRecord};
use crate::contents::Contents;
use crate::deduplication::RememberedKey;
use crate::event::{EventRecord, EventTable};
use crate::feed::FeedEntry;
use crate::file_tree::FileTree;
use crate::ids::{BlobId, EventId, LaneId, NodeId, Sha256, TransferId};
use crate::integration::{DirectoryRefusals, Integration};
use crate::journal::Journal;
use crate::lane::{Lane, LaneTotals};
use crate::limits::Limits;
use crate::lock::Locks;
use crate::login::{LoginFailures, LoginSession, LoginSessionId, SecondFactor};
use crate::member::{Authority, Cluster, JoinToken, Member};
use crate::names::{AccountName, EventKey, GroupName, IntegrationName, KindPattern, LaneName};
use crate::ordered_map::{OrderedMap, OrderedSet};
use crate::parameter::{Parameter, ParameterVersion};
use crate::parameter_names;
use crate::partner_group::PartnerGroup;
use crate::partner_session::PartnerSessions;
use crate::queue::Queue;
use crate::recount::Recount;
use crate::request::RememberedRequest;
use crate::route::Route;
use crate::route_run::{FetchedFile, RouteRun, WorkFile};
use crate::ssh::{PartnerFactor, SshHostKey, SshKey};
use crate::table::Table;
use crate::transfer::Transfer;
use crate::trust::{CertificateRecord, Revocation, SecretRotation};
use crate::upload::{PartialUpload, UploadId};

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
    pub members: Table<NodeId, Member>,
    pub authorities: Table<String, Authority>,
    pub join_tokens: Table<Sha256, JoinToken>,
    /// Keyed by name and, for a node-specific value, the node's id.
    pub parameters: Table<(String, Option<NodeId>), Parameter>,
    pub accounts: Accounts,
    pub administrators: Table<AccountName, Administrator>,
    pub routes: Table<AccountName, std::sync::Arc<Route>>,
    pub files: FileTree,
    pub blobs: Contents,
    pub events: EventTable<EventRecord>,
    pub transfers: Table<TransferId, Transfer>,
    pub lanes: Table<LaneId, Lane>,
    /// Routes for application events, by account and kind pattern.
    pub kind_routes: Table<(AccountName, KindPattern), std::sync::Arc<Route>>,
    /// Routes and schedules for many accounts, by kind.
    pub shared_routes: Table<KindPattern, crate::SharedRoute>,
    pub route_versions: Table<crate::RouteVersionKey, crate::RouteVersion>,
    pub idempotency_keys: Table<(AccountName, EventKey), RememberedKey>,
    pub journal: Journal,
    pub audit: Table<AuditId, AuditRecord>,
    /// This table and the next two have at most one row each.
    pub(crate) audit_keys: Table<(), crate::AuditKey>,
    pub(crate) audit_signatures: Table<(), crate::AuditSignature>,
    pub(crate) audit_shortenings: Table<(), crate::AuditShortening>,
    /// Every value that a parameter was set to, by version. The oldest are dropped first.
    pub parameter_history: Table<u64, ParameterVersion>,
    /// Local certificates of the nodes, by node and alias.
    pub certificates: Table<(NodeId, String), CertificateRecord>,
    /// By serial number.
    pub revocations: Table<String, Revocation>,
    /// The last rotation of the cluster secret, keyed by the new secret's fingerprint. At most one row.
    pub secret_rotations: Table<String, SecretRotation>,
    /// At most one row.
    pub(crate) hand_overs: Table<(), crate::HandOver>,
    /// Keyed by the hash of the token's secret.
    pub api_tokens: Table<Sha256, ApiToken>,
    pub login_sessions: Table<LoginSessionId, LoginSession>,
    pub login_failures: Table<AccountName, LoginFailures>,
    pub second_factors: Table<AccountName, SecondFactor>,
    pub approvals: crate::Approvals,
    /// Administrators' requests that were carried out under an idempotency key.
    pub requests: Table<Sha256, RememberedRequest>,
    /// Keyed by the certificate's SHA-256.
    pub administrator_certificates: Table<Sha256, AdministratorCertificate>,
    /// The delegation of each administrator who has the delegate role.
    pub delegations: Table<AccountName, Delegation>,
    /// Multipart uploads.
    pub uploads: Table<(AccountName, UploadId), PartialUpload>,
    /// Partners who are logged in with a browser.
    pub partner_sessions: PartnerSessions,
    /// Certificates from ACME CAs, by alias.
    pub acme_certificates: Table<String, AcmeCertificate>,
    pub activity: Table<u64, Activity>,
    pub locks: Locks,
    /// Partners' keys, by account and fingerprint.
    pub ssh_keys: Table<(AccountName, String), SshKey>,
    pub partner_factors: Table<AccountName, PartnerFactor>,
    /// By algorithm.
    pub ssh_host_keys: Table<String, SshHostKey>,
    pub partner_groups: Table<GroupName, PartnerGroup>,
    pub integrations: Table<IntegrationName, Integration>,
    pub(crate) directory_refusals: Table<AccountName, DirectoryRefusals>,
    pub(crate) runs: Table<EventId, RouteRun>,
    /// The files of runs that work on something other than the received file.
    pub run_files: Table<EventId, Vec<WorkFile>>,
    /// The results of unfinished steps, in order.
    pub(crate) run_results: Table<(EventId, u32), WorkFile>,
    /// By event and step: the part of [`crate::Deliveries`] that the step's progress cannot express.
    pub(crate) run_deliveries: Table<(EventId, u32), std::collections::BTreeMap<u32, crate::DeliveryState>>,
    pub(crate) run_placements: Table<EventId, crate::work_area::RunPlacements>,
    /// Files that are kept for a limited time, the earliest first. A row may outlive its file.
    pub(crate) file_expiries: Table<crate::work_area::ExpiryKey, crate::work_area::FileExpiry>,
    /// Where the search for expiries without a file continues. At most one row.
    pub(crate) expiry_sweep: Table<(), crate::work_area::ExpiryKey>,
    /// The last value of `{counter}`, by account and name pattern.
    pub counters: Table<(AccountName, String), u64>,
    pub fetched: Table<(Sha256, Sha256), FetchedFile>,
    /// The progress of each account in its own and in shared schedules. Read it through [`State::schedule`].
    pub schedules: Table<(AccountName, KindPattern), Schedule>,
    pub quarantine: Table<BlobId, QuarantinedFile>,
    pub feed: Table<u64, FeedEntry>,
    /// The position up to which each integration has read the feed.
    pub feed_readers: Table<IntegrationName, u64>,
    pub objects: Table<BlobId, StoredObject>,
    /// At most one row.
    pub(crate) erasure: Table<(), crate::Erasure>,
    /// Ordered by month first, so that the oldest figures are dropped first.
    pub(crate) report_rows: Table<(crate::Month, AccountName), crate::report::ReportRow>,
    /// At most one row.
    pub(crate) report_start: Table<(), crate::ReportStart>,
    /// Blob references that have not been counted yet.
    pub(crate) recounts: Table<u64, Recount>,
    /// Other work that later commands finish.
    pub(crate) jobs: Table<u64, Job>,
    pub site_states: Table<IntegrationName, crate::SiteState>,
    pub(crate) login_turns: Table<IntegrationName, crate::LoginTurn>,
    pub site_slots: Table<IntegrationName, crate::SiteSlots>,
    /// The remote paths of the files that a `fetch` step is reading, one on each line.
    pub downloads: Table<EventId, String>,
    pub expectations: Table<crate::ExpectationKey, crate::Expectation>,
    /// May have rows whose expectation no longer applies, until the primary removes them.
    pub deadline_watches: Table<crate::WatchKey, crate::DeadlineWatch>,
    pub(crate) deadline_results: crate::expectation::DeadlineResults,
    /// By number. Empty while encryption is off.
    pub data_keys: Table<u32, crate::DataKeyRow>,
    pub(crate) as2_inbox: crate::as2_inbox::As2Inbox,
    pub(crate) as2_outbox: crate::as2_outbox::As2Outbox,
    pub(crate) late: crate::LateTables,
    pub(crate) manual_changes: Table<crate::ConfigurationItem, crate::manual::ManualChanges>,
    /// Lane counts accumulated during a command; empty between commands.
    pub(crate) tally: Vec<(LaneId, LaneTotals)>,
    // Derived data: rebuilt from the tables, never persisted and not in the digest (except for the lanes' turns in the queue).
    pub(crate) queue: Queue,
    /// Bytes held in upload parts, by account; accounts without parts have no entry.
    pub(crate) partial_bytes: OrderedMap<AccountName, u64>,
    pub(crate) upload_expiries: OrderedSet<(u64, AccountName, UploadId)>,
    /// Attempt rows, by the blob that they are going to replace.
    pub(crate) attempts_by_replaced: OrderedSet<(BlobId, AccountName, UploadId)>,
    pub(crate) transfer_of_blob: OrderedMap<BlobId, TransferId>,
    pub(crate) ended_transfers: OrderedSet<TransferId>,
    pub(crate) lane_ids: OrderedMap<LaneName, LaneId>,
    pub(crate) keys_by_age: OrderedMap<EventId, (AccountName, EventKey)>,
    pub(crate) audit_index: AuditIndex,
    pub(crate) activity_index: ActivityIndex,
    /// No lease expires before this time, so leases are only scanned once it is reached.
    pub(crate) lease_check_ms: u64,
    /// The total number of references in `recounts`.
    pub(crate) uncounted: u64,
    pub(crate) limits: Limits,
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

    /// The effective value on `node`: its own, else the cluster's, else `None` (use the catalogue's default).
    pub fn parameter(&self, name: &str, node: Option<NodeId>) -> Option<&Parameter> {
        let of = |node| self.parameters.find(|key| key.0.as_str().cmp(name).then(key.1.cmp(&node)));
        node.and_then(|node| of(Some(node))).or_else(|| of(None))
    }

    /// A numeric parameter that `apply` reads. A non-numeric value counts as unset: validation is the admin API's job, and `apply` must
    /// cope with whatever is in the log.
    pub(crate) fn number(&self, name: &str, fallback: u64) -> u64 {
        self.parameter(name, None).and_then(|row| row.value.parse().ok()).unwrap_or(fallback)
    }

    /// The order in which nodes are promoted: the `servers` list, but with witnesses last, since they hold no files, and without reserves.
    /// Nodes that [step aside](State::steps_aside) follow the other full nodes, because their log may run out of space next.
    pub fn promotion_order(&self) -> Vec<NodeId> {
        let is_full = |node: &&NodeId| self.members.get(node).is_some_and(Member::is_full);
        let eligible = self.header.servers.iter().filter(|node| !self.is_reserve(**node));
        let (mut full, witnesses): (Vec<&NodeId>, Vec<&NodeId>) = eligible.partition(is_full);
        full.sort_by_key(|node| self.steps_aside(**node));
        full.into_iter().chain(witnesses).copied().collect()
    }

    /// Whether the cluster is limited to a single member.
    pub(crate) fn is_disabled(&self) -> bool {
        self.parameter(parameter_names::CLUSTER_MODE, None).is_some_and(|row| row.value == "disabled")
    }

    /// The ids of former members. They are never reused.
    pub fn former_members(&self) -> impl Iterator<Item = NodeId> {
        (1..=self.header.last_node).map(NodeId).filter(|node| !self.members.contains(node))
    }

    pub fn is_member(&self, node: NodeId) -> bool {
        self.members.contains(&node)
    }

    /// Whether copies on the node count as permanent. The copies on a reserve never count.
    pub fn keeps_contents(&self, node: NodeId) -> bool {
        self.may_hold_contents(node) && !self.is_leaving(node)
    }

    pub(crate) fn next_version(&mut self) -> u64 {
        self.header.last_version += 1;
        self.header.last_version
    }
}
