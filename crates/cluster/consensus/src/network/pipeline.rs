//! Pipelined `AppendEntries`: more requests are sent while a follower is still writing and syncing the first.
//!
//! The transport delivers the requests to Raft in the order they were sent. A failed request invalidates those after it, so the pipeline
//! ends and openraft starts a new one at the follower's position.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{self, Stream, StreamExt};
use openraft::OptionalSend;
use openraft::base::BoxStream;
use openraft::errors::NetworkError;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep, sleep_until};

use super::client::{PeerClient, RpcError, malformed};
use crate::types::{LogId, TypeConfig};
use crate::wire::{self, WireError};

/// Requests in flight per follower: one is being synced while the other is in transit. Entries that arrive in the meantime share the next
/// request.
const SLOTS: usize = 2;
/// On a high-latency link, an extra request is sent this long after the previous one, so that entries do not wait for earlier responses.
const PACE: Duration = Duration::from_millis(5);
/// A request that only carries the commit position waits this long for new entries that would carry it too, unless the follower is waiting
/// for the commit. Sequential writes then cost each follower one request and one response instead of two. A single client's write takes
/// less time than this.
const COMMIT_WAITS: Duration = Duration::from_millis(4);
/// Extra requests are sent only while fewer bytes than this are in flight. On a slow link, more would only queue up.
const BYTES_ON_THE_WAY: usize = 4 << 20;
/// After a request of this size, the next one is not held back for a trailing follower: little would be saved, and the follower may be
/// catching up.
const LARGE_REQUEST_BYTES: usize = 256 << 10;
/// An upper bound on requests in flight. It exceeds the number that can be sent within the response timeout.
const ON_THE_WAY_MAX: usize = 512;

type CallResult = Result<AppendResult<TypeConfig>, RpcError>;

/// A request arrived before its predecessor, which can happen if the connection was replaced between the two.
#[derive(Debug, thiserror::Error)]
#[error("AppendEntries after {after} arrived before its predecessor")]
struct OutOfOrder {
    after: LogId,
}

pub(super) fn stream_append<'s, S>(client: &'s PeerClient, requests: S, timeout: Duration) -> BoxStream<'s, CallResult>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
{
    let answers = paced(client, requests).map(move |message| append(client, message, timeout)).buffered(ON_THE_WAY_MAX);
    let first = Some((Box::pin(answers), true));
    Box::pin(stream::unfold(first, |state| async move {
        let (mut answers, is_first) = state?;
        let (answer, goes_on) = answers.next().await?;
        let answer = if is_first { answer } else { following(answer) };
        Some((answer, goes_on.then_some((answers, false))))
    }))
}

/// A request that is ready to be sent.
struct Message {
    before: Option<LogId>,
    last: Option<LogId>,
    encoded: Result<Vec<Bytes>, WireError>,
    _on_the_way: InFlight,
}

struct InFlight {
    _slot: Option<OwnedSemaphorePermit>,
    length: usize,
    bytes: Arc<AtomicUsize>,
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.bytes.fetch_sub(self.length, Ordering::Relaxed);
    }
}

struct Gate {
    slots: Arc<Semaphore>,
    bytes: Arc<AtomicUsize>,
    sent: Instant,
    /// The last commit position sent to the follower.
    told: u64,
}

impl Gate {
    /// Waits until a request may be sent.
    async fn pass(&self) -> Option<OwnedSemaphorePermit> {
        let has_room = self.bytes.load(Ordering::Relaxed) < BYTES_ON_THE_WAY;
        tokio::select! {
            biased;
            slot = Arc::clone(&self.slots).acquire_owned() => slot.ok(),
            () = sleep_until(self.sent + PACE), if has_room => None,
        }
    }

    fn on_the_way(&self, slot: Option<OwnedSemaphorePermit>, length: usize) -> InFlight {
        self.bytes.fetch_add(length, Ordering::Relaxed);
        InFlight { _slot: slot, length, bytes: Arc::clone(&self.bytes) }
    }
}

/// Pulls each request only when it may be sent, so that it carries every entry available by then.
fn paced<S>(client: &PeerClient, requests: S) -> impl Stream<Item = Message>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin,
{
    let requests = requests.fuse();
    let gate = Gate { slots: Arc::new(Semaphore::new(SLOTS)), bytes: Arc::default(), sent: Instant::now(), told: 0 };
    stream::unfold((requests, gate, 0), move |(mut requests, mut gate, last_bytes)| async move {
        let slot = gate.pass().await;
        let was_held_back = last_bytes < LARGE_REQUEST_BYTES && client.hold_back_entries(gate.sent, gate.told).await;
        let mut request = requests.next().await?;
        if !was_held_back {
            request = with_entries(request, &mut requests, client.awaits_beyond(gate.told)).await;
        }
        let before = request.prev_log_id;
        let last = request.last_log_id();
        let encoded = wire::encode_append(&request);
        let bytes: usize = encoded.iter().flatten().map(Bytes::len).sum();
        let on_the_way = gate.on_the_way(slot, bytes);
        gate.sent = Instant::now();
        gate.told = request.leader_commit.map_or(0, |id| id.index);
        Some((Message { before, last, encoded, _on_the_way: on_the_way }, (requests, gate, bytes)))
    })
}

/// Returns the request, or a later one if new entries arrive soon. openraft treats the response to the later request as the response to
/// both.
async fn with_entries<S>(
    mut request: AppendEntriesRequest<TypeConfig>,
    requests: &mut S,
    awaited: impl Future<Output = ()>,
) -> AppendEntriesRequest<TypeConfig>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin,
{
    let soon = async {
        while request.entries.is_empty()
            && let Some(later) = requests.next().await
        {
            request = later;
        }
    };
    tokio::select! {
        biased;
        () = soon => {}
        () = awaited => {}
        () = sleep(COMMIT_WAITS) => {}
    }
    request
}

/// Returns the response, and whether the pipeline can continue.
async fn append(client: &PeerClient, message: Message, timeout: Duration) -> (CallResult, bool) {
    let Message { before, last, encoded, _on_the_way } = message;
    let result =
        client.append(encoded, timeout).await.and_then(|answer| answer.result(before, last).map_err(malformed));
    let is_whole = matches!(&result, Ok(Ok(reached)) if *reached == last);
    if let Some(stored) = last.filter(|_| is_whole && last != before) {
        client.record_stored(stored.index);
    }
    (result, is_whole)
}

/// Checks the response to a request whose predecessor this follower has just acknowledged. Such a request cannot conflict, and passing on a
/// conflict would make openraft believe that the follower has lost its log.
fn following(answer: CallResult) -> CallResult {
    match answer {
        Ok(Err(AppendError::Conflict { log_id: after, .. })) => Err(NetworkError::new(&OutOfOrder { after }).into()),
        answer => answer,
    }
}

#[cfg(test)]
mod tests {
    use openraft::entry::RaftEntry;
    use openraft::errors::RPCError;

    use super::*;
    use crate::types::{Entry, Vote, log_id};

    #[test]
    fn a_request_cannot_conflict_if_its_predecessor_was_acknowledged() {
        let id = log_id(3, 7);
        let conflict = following(Ok(Err(AppendError::Conflict { log_id: id, hint: None })));
        assert!(matches!(conflict, Err(RPCError::Network(_))), "{conflict:?}");
        assert_eq!(following(Ok(Ok(Some(id)))).unwrap(), Ok(Some(id)));
    }

    /// Offers an empty request and, after the delay `later`, a request with one entry. Returns the number of entries sent and the delay.
    async fn commit_alone(later: Duration, awaited: impl Future<Output = ()>) -> (usize, Duration) {
        let request = |entries: &[u64]| AppendEntriesRequest {
            vote: Vote { leader_id: crate::types::LeaderId { term: 3, voted_for: 1 }, committed: true },
            prev_log_id: Some(log_id(3, 7)),
            entries: entries.iter().map(|index| Entry::new_blank(log_id(3, *index))).collect(),
            leader_commit: Some(log_id(3, 7)),
        };
        let with_entry = request(&[8]);
        let mut requests = Box::pin(stream::once(async move {
            sleep(later).await;
            with_entry
        }));
        let start = Instant::now();
        (with_entries(request(&[]), &mut requests, awaited).await.entries.len(), start.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn a_commit_notice_waits_briefly_for_entries_unless_the_follower_needs_it() {
        let soon = COMMIT_WAITS / 2;
        let nobody = std::future::pending::<()>;
        assert_eq!(commit_alone(soon, nobody()).await, (1, soon));
        assert_eq!(commit_alone(COMMIT_WAITS * 9, nobody()).await, (0, COMMIT_WAITS));
        assert_eq!(commit_alone(soon, async {}).await, (0, Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_first_two_requests_are_sent_without_pacing() {
        let gate = |bytes| Gate {
            slots: Arc::new(Semaphore::new(SLOTS)),
            bytes: Arc::new(AtomicUsize::new(bytes)),
            sent: Instant::now(),
            told: 0,
        };
        let start = Instant::now();
        let roomy = gate(0);
        let first = roomy.pass().await;
        let second = roomy.pass().await;
        assert!(first.is_some() && second.is_some() && start.elapsed().is_zero());
        assert!(roomy.pass().await.is_none(), "no slot is free");
        assert_eq!(start.elapsed(), PACE);

        let full = gate(BYTES_ON_THE_WAY);
        let first = full.pass().await;
        let _second = full.pass().await;
        let waiting = async { tokio::time::timeout(PACE * 100, full.pass()).await };
        assert!(waiting.await.is_err(), "only an answer makes room");
        drop(first);
        assert!(full.pass().await.is_some());
    }
}
