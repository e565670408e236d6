//! Outgoing Raft calls to one peer.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_model::NodeId;
use futures::Stream;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use openraft::type_config::alias::SnapshotOf;
use openraft::{OptionalSend, RPCTypes};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use super::term_guard::TermGuard;
use super::trailing::{INTERVAL, Timeliness, TrailingFollowers, may_trail};
use super::{pipeline, snapshot_sender};
use crate::commit_waiters::CommitWaiters;
use crate::contact_times::ContactTimes;
use crate::snapshot::SnapshotFile;
use crate::state_machine::PublishedState;
use crate::transport::{TrafficClass, Transport, TransportError};
use crate::types::{PeerAddress, TypeConfig, Vote};
use crate::wire::{self, AppendAnswer, Candidacy, RequestKind, WireError};

/// A follower responds to `AppendEntries` after syncing. If its disk stalls for longer than this, the request is retried.
const APPEND_TIMEOUT: Duration = Duration::from_secs(2);
/// The least timeout of a request to a reserve. Megabytes can be queued on its slow link, and repeating them would only lengthen the queue.
/// No commit waits for a reserve.
const RESERVE_TIMEOUT: Duration = Duration::from_secs(30);
/// Each piece of a snapshot costs a round trip, so a reserve gets larger ones.
const RESERVE_PIECE_FACTOR: u64 = 4;

/// Creates a client for each peer.
#[derive(Clone)]
pub(crate) struct PeerClients {
    pub(crate) node: NodeId,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) snapshot_piece_bytes: u64,
    pub(crate) awaited: Arc<CommitWaiters>,
    pub(crate) terms: TermGuard,
    pub(crate) published: Arc<PublishedState>,
    pub(crate) times: Arc<ContactTimes>,
    pub(crate) trailing: Arc<TrailingFollowers>,
    /// Cancelled when Raft has stopped. openraft abandons no call, so a call to a frozen peer would keep this node's disk open.
    pub(crate) closed: CancellationToken,
}

impl RaftNetworkFactory<TypeConfig> for PeerClients {
    type Network = PeerClient;

    async fn new_client(&mut self, target: u64, _address: &PeerAddress) -> PeerClient {
        PeerClient { clients: self.clone(), peer: NodeId(target), last_heartbeat: None }
    }

    async fn new_heartbeat_client(&mut self, target: u64, _address: &PeerAddress) -> PeerClient {
        PeerClient { clients: self.clone(), peer: NodeId(target), last_heartbeat: Some(Instant::now()) }
    }
}

/// The client for one peer. The transport handles the connection.
pub(crate) struct PeerClient {
    clients: PeerClients,
    peer: NodeId,
    /// Set only in the client that sends the heartbeats, each as a stream of one request.
    last_heartbeat: Option<Instant>,
}

pub(super) type RpcError = RPCError<TypeConfig>;

impl PeerClient {
    fn is_reserve(&self) -> bool {
        self.clients.published.view().state.members.is_reserve(self.peer)
    }

    async fn call(&self, action: RPCTypes, request: Vec<Bytes>, timeout: Duration) -> Result<Bytes, RpcError> {
        let timeout = if self.is_reserve() { timeout.max(RESERVE_TIMEOUT) } else { timeout };
        if matches!(action, RPCTypes::AppendEntries | RPCTypes::InstallSnapshot) {
            // Only a primary sends these, and its vote is on disk by then.
            self.clients.times.on_primary_message(self.clients.terms.0.term());
        }
        let call = self.clients.transport.call(self.peer, TrafficClass::Raft, request, timeout);
        let ended = tokio::select! {
            biased;
            ended = tokio::time::timeout(timeout, call) => ended,
            () = self.clients.closed.cancelled() => return Err(NetworkError::from_string("this node has stopped").into()),
        };
        match ended {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(error @ TransportError::Unreachable { .. })) => Err(Unreachable::new(&error).into()),
            Ok(Err(error @ TransportError::Unknown { .. })) => Err(NetworkError::new(&error).into()),
            Err(_) => Err(Timeout { action, id: self.clients.node.0, target: self.peer.0, timeout }.into()),
        }
    }

    /// Returns as soon as the peer is waiting for a commit beyond `told`.
    pub(super) async fn awaits_beyond(&self, told: u64) {
        self.clients.awaited.beyond(self.peer, told).await;
    }

    /// Records that the peer has stored the entries up to `index`.
    pub(super) fn record_stored(&self, index: u64) {
        let PeerClients { node, published, trailing, terms, .. } = &self.clients;
        let voters = published.voters();
        let now = Instant::now();
        // The commit position would not do: a busy primary handles several responses before it advances that position.
        let has_stored = |voter: &&NodeId| {
            if *voter == node { terms.0.has_synced(index) } else { trailing.has_stored(**voter, index, now) }
        };
        let earlier = voters.iter().filter(|voter| **voter != self.peer).filter(has_stored).count();
        let is_late = earlier > voters.len() / 2 && may_trail(&published.view().state, *node, self.peer);
        let timeliness = if is_late { Timeliness::Late } else { Timeliness::Needed };
        trailing.record(self.peer, index, timeliness, now);
    }

    /// If the peer trails, the end of the interval that began with the message `sent`, unless it is over.
    fn interval_end(&self, sent: Instant) -> Option<Instant> {
        let now = Instant::now();
        (now < sent + INTERVAL && self.clients.trailing.contains(self.peer, now)).then_some(sent + INTERVAL)
    }

    /// Lets entries accumulate for a trailing peer, unless it is waiting for a commit beyond `told`. Returns whether they were held back.
    pub(super) async fn hold_back_entries(&self, sent: Instant, told: u64) -> bool {
        let Some(end) = self.interval_end(sent).filter(|_| self.last_heartbeat.is_none()) else { return false };
        tokio::select! {
            biased;
            () = self.awaits_beyond(told) => false,
            () = sleep_until(end) => true,
        }
    }

    /// Every linearizable read triggers a heartbeat to all followers. The faster ones confirm the read, so a trailing peer can wait.
    async fn hold_back_heartbeat(&mut self) {
        let Some(sent) = self.last_heartbeat else { return };
        if let Some(end) = self.interval_end(sent) {
            sleep_until(end).await;
        }
        self.last_heartbeat = Some(Instant::now());
    }

    pub(super) async fn append(
        &self,
        encoded: Result<Vec<Bytes>, WireError>,
        timeout: Duration,
    ) -> Result<AppendAnswer, RpcError> {
        let call = self.call_append(encoded, timeout);
        #[cfg(feature = "planted-bugs")]
        let call =
            super::planted::credit_earlier_answer((self.clients.node, self.peer), self.last_heartbeat.is_some(), call);
        call.await
    }

    async fn call_append(
        &self,
        encoded: Result<Vec<Bytes>, WireError>,
        timeout: Duration,
    ) -> Result<AppendAnswer, RpcError> {
        let answer = self.call(RPCTypes::AppendEntries, encoded.map_err(malformed)?, timeout).await;
        #[cfg(feature = "planted-bugs")]
        if answer.is_err() && flotilla_model::PlantedBug::SkipQuorum.is_planted() {
            return Ok(AppendAnswer::Success);
        }
        let answer = answer?;
        let answer = wire::accept_answer(&answer).map_err(malformed)?;
        if let AppendAnswer::HigherVote(vote) = &answer {
            self.clients.terms.check(vote).map_err(malformed)?;
        }
        Ok(answer)
    }

    /// Requests a vote or a pre-vote.
    async fn stand(
        &self,
        kind: RequestKind,
        request: VoteRequest<TypeConfig>,
        timeout: Duration,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let message = wire::request(kind, &Candidacy::from(request)).map_err(malformed)?;
        let answer = self.call(RPCTypes::Vote, vec![message], timeout).await?;
        let answer: VoteResponse<TypeConfig> = wire::accept_answer(&answer).map_err(malformed)?;
        self.clients.terms.check(&answer.vote).map_err(malformed)?;
        Ok(answer)
    }
}

pub(super) fn malformed(error: WireError) -> RpcError {
    // An immediate retry would get the same response, so back off.
    Unreachable::new(&error).into()
}

impl RaftNetworkV2<TypeConfig> for PeerClient {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        let answer = self.append(wire::encode_append(&request), APPEND_TIMEOUT).await?;
        answer.result(request.prev_log_id, request.last_log_id()).map_err(malformed)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(async move {
            self.hold_back_heartbeat().await;
            // openraft sends the next heartbeat only when this one has ended, so a lost heartbeat must end early.
            let timeout = if self.last_heartbeat.is_some() { option.hard_ttl() } else { APPEND_TIMEOUT };
            Ok(pipeline::stream_append(self, requests, timeout))
        })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.stand(RequestKind::Vote, request, option.hard_ttl()).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.stand(RequestKind::PreVote, request, option.hard_ttl()).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, SnapshotFile>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let piece_bytes = self.clients.snapshot_piece_bytes * if self.is_reserve() { RESERVE_PIECE_FACTOR } else { 1 };
        let disk = snapshot.snapshot;
        let call = |message, timeout| self.call(RPCTypes::InstallSnapshot, vec![message], timeout);
        let send = snapshot_sender::send(vote, disk, self.clients.node, piece_bytes, call);
        let answer = tokio::select! {
            biased;
            closed = cancel => return Err(closed.into()),
            sent = send => sent?,
        };
        self.clients.terms.check(&answer.vote).map_err(malformed)?;
        Ok(answer)
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        let message = wire::request(RequestKind::TransferLeader, &request).map_err(malformed)?;
        let answer = self.call(RPCTypes::TransferLeader, vec![message], option.hard_ttl()).await?;
        wire::accept_answer(&answer).map_err(malformed)
    }
}
