//! State that all handlers share.

use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_client::LocalToken;
use flotilla_credentials::{LeakyBuckets, Passwords, Rate};
use flotilla_edge::Edges;
use flotilla_ldap::Directories;
use flotilla_model::{ApprovalChange, ApprovalRefusal, Command, EncodedCommand, NodeId, Origin, Outcome, State};
use flotilla_oidc::SignOns;
use flotilla_replicated_log::{Committed, ProposalError, ReplicatedLog, View};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::timeout;

use super::administrator_use::NotedUses;
use super::reads::ReadRecorder;
use super::{
    Caller, Credential, EventDataKeys, GuardedCredentials, GuardedNodes, GuardedPorts, GuardedSecretHandle,
    StaffAction, StaffPermit, now_ms,
};
use crate::api_token::LastUse;
use crate::error::ApiError;
use crate::login_guard::LoginGuard;
use crate::ports::NodeFacts;
use crate::problems::Code;
use crate::resources::reviews::paged_expiries::PagedExpiries;
use crate::server::event_stream::STREAMS_MAX;
use crate::statuses::Statuses;
use flotilla_api::join_token::Peers;
use flotilla_api::nodes::{NodeAnswer, NodeRequest};

/// The rate limit for join requests on one node: an initial burst, then five per second.
const JOIN_RATE: Rate = Rate { burst: 20, recover: Duration::from_millis(200) };

/// The timeout for each node when a request queries several.
const NODE_PATIENCE: Duration = Duration::from_secs(3);

/// The components that the server depends on.
pub struct AdminParts {
    pub log: Arc<dyn ReplicatedLog>,
    pub facts: Arc<dyn NodeFacts>,
    pub nodes: GuardedNodes,
    pub guarded: GuardedPorts,
    /// The records of transfers and activity, also those that have left the state.
    pub history: flotilla_history::History,
    pub data_keys: EventDataKeys,
    pub passwords: Passwords,
    /// Checks passwords against the company's directories. `None` in tests.
    pub directories: Option<Arc<Directories>>,
    /// Handles logins through OpenID providers. `None` in tests.
    pub sign_ons: Option<Arc<SignOns>>,
    /// Relays in the DMZ. `None` in tests.
    pub edges: Option<Arc<Edges>>,
    pub credentials: GuardedCredentials,
    pub secrets: GuardedSecretHandle,
    pub local_token: LocalToken,
    /// The URL at which other hosts reach this server.
    pub admin_url: String,
    /// The hosts that may join with the join secret.
    pub peers: Option<Peers>,
    /// The port on which this node accepts SFTP.
    pub sftp_port: Option<u16>,
    /// The port on which this node accepts FTPS.
    pub ftps_port: Option<u16>,
}

/// A cheaply cloneable handle to the parts, of which each process has one set.
#[derive(Clone)]
pub struct Admin {
    shared: Arc<Shared>,
}

struct Shared {
    parts: AdminParts,
    /// A single bucket that all clients share.
    joins: Mutex<LeakyBuckets>,
    api_token_use: LastUse,
    noted_uses: NotedUses,
    login_guard: LoginGuard,
    reads: ReadRecorder,
    changes: Arc<Semaphore>,
    statuses: Statuses,
    paged_expiries: PagedExpiries,
    stopping: watch::Sender<bool>,
}

impl Admin {
    pub fn new(parts: AdminParts) -> Self {
        let login_guard = LoginGuard::new(Arc::clone(&parts.log));
        let shared = Shared {
            paged_expiries: PagedExpiries::default(),
            reads: ReadRecorder::new(Arc::clone(&parts.log)),
            parts,
            joins: Mutex::new(LeakyBuckets::new(JOIN_RATE)),
            api_token_use: LastUse::default(),
            noted_uses: NotedUses::default(),
            login_guard,
            changes: Arc::new(Semaphore::new(STREAMS_MAX)),
            statuses: Statuses::default(),
            stopping: watch::Sender::new(false),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Sends a request to one node.
    pub(crate) async fn ask(&self, node: NodeId, request: NodeRequest) -> Result<NodeAnswer, ApiError> {
        Ok(self.shared.parts.nodes.ask(node, request).await?)
    }

    /// Queries one node as part of a response that combines all nodes. The timeout keeps a frozen or unreachable node from delaying that
    /// response for long.
    pub(crate) async fn ask_patiently(&self, node: NodeId, request: NodeRequest) -> Result<NodeAnswer, ApiError> {
        timeout(NODE_PATIENCE, self.ask(node, request)).await.map_err(|_| {
            let detail = format!("node {node} did not respond within {} s", NODE_PATIENCE.as_secs());
            ApiError::new(Code::Unavailable, detail)
        })?
    }

    /// The ids and names of all nodes in order of promotion, or of just the selected one.
    pub fn named_nodes(&self, only: Option<NodeId>) -> Vec<(NodeId, String)> {
        let state = self.view().state;
        let wanted = state.servers().iter().filter(|node| only.is_none_or(|only| only == **node));
        wanted.filter_map(|node| Some((*node, state.members.get(node)?.name.clone()))).collect()
    }

    pub fn parts(&self) -> &AdminParts {
        &self.shared.parts
    }

    pub(crate) fn paged_expiries(&self) -> &PagedExpiries {
        &self.shared.paged_expiries
    }

    /// Whether the rate limit allows another join request now.
    pub(crate) fn admits_join(&self, now: Instant) -> bool {
        self.shared.joins.lock().try_add(&(), now)
    }

    pub(crate) fn api_token_use(&self) -> &LastUse {
        &self.shared.api_token_use
    }

    pub(super) fn noted_uses(&self) -> &NotedUses {
        &self.shared.noted_uses
    }

    pub fn login_guard(&self) -> &LoginGuard {
        &self.shared.login_guard
    }

    pub(super) fn reads(&self) -> &ReadRecorder {
        &self.shared.reads
    }

    pub(crate) fn statuses(&self) -> &Statuses {
        &self.shared.statuses
    }

    /// Reserves a slot for a streaming client. Returns `None` if all slots are taken.
    pub(crate) fn stream_slot(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.shared.changes).try_acquire_owned().ok()
    }

    /// Signals that the server is stopping, so that streaming responses can end.
    pub(crate) fn stopping(&self) -> watch::Receiver<bool> {
        self.shared.stopping.subscribe()
    }

    pub(super) fn stop(&self) {
        self.shared.stopping.send_replace(true);
    }

    pub fn view(&self) -> View {
        self.shared.parts.log.view()
    }

    /// A view that includes every change that any node has acknowledged so far.
    pub async fn fresh_view(&self) -> Result<View, ApiError> {
        Ok(self.shared.parts.log.latest().await?)
    }

    /// The latest state of the log, for reading the result of a node's operation. Without a majority, falls back to this node's local view.
    pub(crate) async fn latest_view(&self) -> View {
        self.fresh_view().await.unwrap_or_else(|_| self.view())
    }

    /// Makes a change on behalf of a caller, and records it in the audit log in the same entry.
    pub(crate) async fn change(&self, caller: &Caller, command: Command) -> Result<Committed, ApiError> {
        self.propose(caller, command).await?.map_err(|error| caller.shown(&self.view().state, ApiError::from(error)))
    }

    /// Whether the command would now have to wait for an approval.
    pub(crate) fn would_wait(caller: &Caller, state: &State, command: &Command) -> Result<bool, ApiError> {
        if state.approvals.policy().is_none() {
            return Ok(false);
        }
        Ok(matches!(state.clone().apply(&attributed(caller, command))?, Outcome::AwaitsApproval { .. }))
    }

    /// For handlers that prepare the nodes before they propose `command`. If it needs an approval, this requests one and fails.
    pub(crate) async fn require_approval(
        &self,
        caller: &Caller,
        state: &State,
        command: Command,
    ) -> Result<(), ApiError> {
        if !Self::would_wait(caller, state, &command)? {
            return Ok(());
        }
        self.change(caller, command).await?;
        let detail = "the approval arrived while this request was running, and the change was made unprepared";
        Err(ApiError::new(Code::OutcomeUnknown, detail).remedy("check the result with 'flotilla status'"))
    }

    /// Like [`Admin::change`], for callers that map the log's errors themselves. The outer error is a refused permit.
    pub(crate) async fn propose(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Result<Committed, ProposalError>, ApiError> {
        let permit = self.authorise(caller, StaffAction::Change(&command)).await?;
        Ok(self.submit(&permit, command).await)
    }

    pub(super) async fn submit(&self, permit: &StaffPermit<'_>, command: Command) -> Result<Committed, ProposalError> {
        let caller = permit.caller();
        if caller.is_in_emergency() {
            tracing::warn!(credential = %caller.credential, "EMERGENCY: a change is being made without approval");
        }
        let committed = self.shared.parts.log.propose(attributed(caller, &command)).await?;
        if let Outcome::AwaitsApproval { request, needs_repeat } = committed.outcome {
            caller.requester.filed.get_or_init(|| request);
            let explained = self.explain(caller, request).await;
            // The console must still show a generated password. Its page of the request shows that the reason is missing.
            if !matches!(caller.credential, Credential::Session(_)) {
                explained?;
            }
            // As an error, a held change stops its handler and cannot be mistaken for success.
            return Err(ProposalError::Rejected(ApprovalRefusal::Waits { request, needs_repeat }.into()));
        }
        Ok(committed)
    }

    /// Gives a new request the caller's reason. After a failure the caller repeats the change, which finds the same request.
    async fn explain(&self, caller: &Caller, request: u64) -> Result<(), ProposalError> {
        let Some(reason) = caller.requester.reason.clone() else { return Ok(()) };
        let command = Command::ChangeApprovals(ApprovalChange::Explain { request, reason });
        self.shared.parts.log.propose(attributed(caller, &command)).await.map(drop)
    }
}

fn attributed(caller: &Caller, command: &Command) -> Command {
    let origin = Origin { who: caller.name.clone(), remote: caller.remote.clone() };
    let credential = caller.credential.to_string();
    let command = EncodedCommand::new(command);
    Command::Attributed { origin, credential, command, now_ms: now_ms() }
}
