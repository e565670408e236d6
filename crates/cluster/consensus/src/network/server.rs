//! Handles Raft calls from peers.

use std::sync::Arc;

use bytes::Bytes;
use flotilla_model::NodeId;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::{TransferLeaderRequest, VoteRequest};
use openraft::storage::Snapshot;
use tokio::sync::Mutex;

use super::term_guard::TermGuard;
use crate::disk::{Disk, run_blocking};
use crate::election::LeaderContact;
use crate::payloads::PayloadStore;
use crate::restored::{DivergenceDetector, VotingRight};
use crate::snapshot::{Incoming, Received, SnapshotFile};
use crate::types::{Raft, SnapshotMeta, TypeConfig, Vote};
use crate::wire::{self, AppendAnswer, Candidacy, Refusal, RequestKind, SnapshotPiece, SnapshotPieceAnswer, WireError};

/// The server side of Raft's network.
pub(crate) struct RaftServer {
    raft: Raft,
    disk: Arc<dyn Disk>,
    payloads: PayloadStore,
    contact: Arc<LeaderContact>,
    terms: TermGuard,
    right: Arc<VotingRight>,
    history: DivergenceDetector,
    /// Held while a piece is written or a snapshot is installed, so that these operations never overlap.
    incoming: Arc<Mutex<Incoming>>,
}

impl RaftServer {
    pub(crate) fn new(
        raft: Raft,
        disk: Arc<dyn Disk>,
        payloads: PayloadStore,
        contact: Arc<LeaderContact>,
        terms: TermGuard,
        right: Arc<VotingRight>,
        history: DivergenceDetector,
    ) -> Self {
        Self { raft, disk, payloads, contact, terms, right, history, incoming: Arc::default() }
    }

    pub(crate) async fn handle(&self, from: NodeId, kind: RequestKind, body: Bytes) -> Result<Bytes, Refusal> {
        match kind {
            RequestKind::AppendEntries => {
                let request = wire::decode_append(from, body)?;
                self.terms.check(&request.vote)?;
                self.check_leader(&request.vote)?;
                self.history.check(&request)?;
                self.record_message(&request.vote);
                let answer = AppendAnswer::from(self.raft.append_entries(request).await?);
                if answer == AppendAnswer::Success {
                    self.contact.heard();
                }
                wire::answer(&answer)
            }
            RequestKind::Vote => {
                let answer = self.raft.vote(self.candidacy(from, &body)?).await?;
                if answer.vote_granted {
                    self.contact.heard();
                }
                wire::answer(&answer)
            }
            RequestKind::PreVote => wire::answer(&self.raft.pre_vote(self.candidacy(from, &body)?).await?),
            RequestKind::SnapshotPiece => {
                let piece = SnapshotPiece::decode(from, body)?;
                self.terms.check(&piece.vote)?;
                self.check_leader(&piece.vote)?;
                self.record_message(&piece.vote);
                self.contact.heard();
                wire::answer(&self.take_piece(piece).await?)
            }
            RequestKind::TransferLeader => {
                let request: TransferLeaderRequest<TypeConfig> = wire::body_of(&body)?;
                self.check_candidate(from, request.from_leader())?;
                if request.to_node_id() == self.raft.node_id() {
                    if !self.right.is_full() {
                        return Err(NoVote.into());
                    }
                    self.contact.times.on_handover_request(request.from_leader().leader_id.term);
                }
                wire::answer(&self.raft.handle_transfer_leader(request).await?)
            }
            RequestKind::Forward | RequestKind::ReadIndex | RequestKind::Situation | RequestKind::CommitPosition => {
                Err(Refusal("wrong lane".to_owned()))
            }
        }
    }

    /// Deletes a snapshot that was received only in part.
    pub(crate) async fn discard_incoming(&self) -> std::io::Result<()> {
        let mut incoming = Arc::clone(&self.incoming).lock_owned().await;
        let disk = Arc::clone(&self.disk);
        run_blocking(self.disk.as_ref(), move || incoming.discard(disk.as_ref())).await
    }

    async fn take_piece(&self, piece: SnapshotPiece) -> Result<SnapshotPieceAnswer, Refusal> {
        let mut incoming = Arc::clone(&self.incoming).lock_owned().await;
        let disk = Arc::clone(&self.disk);
        let payloads = self.payloads.clone();
        let vote = piece.vote;
        let view = self.history.published.view();
        let history = self.history.clone();
        let work = move || {
            let received = incoming.take(disk.as_ref(), piece.id, piece.length, piece.offset, &piece.bytes)?;
            let checked = match received {
                Received::Wanted(offset) => SnapshotProgress::Wanted(offset),
                Received::Complete(file) => {
                    let read = file.read_sharing(&payloads, &view.state);
                    let (meta, state) = read.map_err(|error| std::io::Error::other(error.reason()))?;
                    if history.would_lose_changes(&view, &state)? {
                        SnapshotProgress::Contradicting
                    } else {
                        SnapshotProgress::Complete(meta, file)
                    }
                }
            };
            Ok((checked, incoming))
        };
        let taken = run_blocking(self.disk.as_ref(), work).await;
        let (checked, incoming) =
            taken.inspect_err(|error| self.history.published.refuse_snapshot(&error.to_string()))?;
        match checked {
            SnapshotProgress::Wanted(offset) => Ok(SnapshotPieceAnswer::Wanted(offset)),
            SnapshotProgress::Contradicting => {
                self.history.suspect(&vote);
                Err(Refusal("the snapshot lacks changes that this node has stored".to_owned()))
            }
            SnapshotProgress::Complete(meta, snapshot) => {
                self.terms.check_snapshot(&vote, &meta).inspect_err(|_| self.history.suspect(&vote))?;
                let raft = self.raft.clone();
                // Raft continues the installation even if the sender disconnects, so it runs in its own task: nothing else may be received
                // into the same file until it has finished. The task ends no later than Raft does.
                let installation = tokio::spawn(async move {
                    let answer = raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await;
                    drop(incoming);
                    answer
                });
                Ok(SnapshotPieceAnswer::Finished(installation.await??.vote))
            }
        }
    }

    fn candidacy(&self, from: NodeId, body: &Bytes) -> Result<VoteRequest<TypeConfig>, Refusal> {
        let candidacy: Candidacy = wire::body_of(body)?;
        self.check_candidate(from, &candidacy.vote)?;
        let own = self.raft.server_metrics().borrow_watched().vote;
        if self.right.covers(candidacy.last_log_id) { Ok(candidacy.request(own)) } else { Err(NoVote.into()) }
    }

    /// Records a leader's message, unless Raft is certain to reject it.
    fn record_message(&self, vote: &Vote) {
        if vote.leader_id.term >= self.terms.0.term() {
            self.contact.times.on_primary_message(vote.leader_id.term);
        }
    }

    fn check_leader(&self, vote: &Vote) -> Result<(), NoVote> {
        if self.right.follows(vote.leader_id.term) { Ok(()) } else { Err(NoVote) }
    }

    /// Rejects a candidacy or a leadership transfer that is made on behalf of another node.
    fn check_candidate(&self, from: NodeId, vote: &Vote) -> Result<(), WireError> {
        if vote.leader_id.voted_for != from.0 {
            return Err(WireError::InvalidField { field: "vote" });
        }
        self.terms.check(vote)
    }
}

/// The refusal that a node sends if it may have lost acknowledged data.
#[derive(Debug, thiserror::Error)]
#[error(
    "this node started from a copy of its data: it cannot vote, and must first ask its peers which primary to follow"
)]
struct NoVote;

enum SnapshotProgress {
    Wanted(u64),
    Contradicting,
    Complete(SnapshotMeta, SnapshotFile),
}
