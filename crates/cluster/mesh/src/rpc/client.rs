//! The client side of a connection: calls, the table of pending calls, and the loop that reads the responses.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use parking_lot::Mutex;
use tokio::io::AsyncRead;
use tokio::sync::{Notify, Semaphore, oneshot};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::error::{CallError, NotSentReason, UnknownReason};
use crate::handler::Body;
use crate::handshake::{Admission, Admitted, PeerChain};
use crate::limits::{ClassLimits, Limits};
use crate::rpc::fair_select::first_of;
use crate::rpc::ping::{ConnectionEnd, farewell, goodbye, keep_alive, linger};
use crate::stats::Stats;
use crate::wire::frame::{Frame, FrameKind};
use crate::wire::outbox::Outbox;
use crate::wire::reader::FrameReader;
use crate::wire::refusal::{CutReason, RefusedBody};
use crate::wire::writer::write_all;

/// How long a distrusted connection stays open. This is well below the one second in which a revocation must reach all nodes, and several
/// times the duration of a handshake.
const DISTRUSTED_GRACE: Duration = Duration::from_millis(300);

/// A handle to the connection; calls may be made from any task.
#[derive(Clone)]
pub(crate) struct RequestClient {
    pub(super) shared: Arc<Shared>,
}

pub(super) struct Shared {
    pub(super) outbox: Outbox,
    /// One permit per request in flight.
    pub(super) slots: Semaphore,
    /// One permit per byte of the requests in flight.
    pub(super) room: Semaphore,
    pub(super) class_limits: ClassLimits,
    /// All calls in progress, including those still waiting for capacity.
    pub(super) calls: TaskTracker,
    /// Notified when the peer has a new certificate.
    renewal: Notify,
    waiting: Mutex<HashMap<u64, oneshot::Sender<Result<Bytes, CallError>>>>,
    last_id: AtomicU64,
}

impl Shared {
    pub(super) fn register(&self, sender: oneshot::Sender<Result<Bytes, CallError>>) -> u64 {
        let id = self.last_id.fetch_add(1, Ordering::Relaxed) + 1;
        self.waiting.lock().insert(id, sender);
        id
    }

    /// Removes an entry. Returns whether it existed, that is, whether no response was delivered.
    pub(super) fn forget(&self, id: u64) -> bool {
        self.waiting.lock().remove(&id).is_some()
    }

    fn answer(&self, id: u64, answer: Result<Bytes, CallError>) {
        let sender = self.waiting.lock().remove(&id);
        // If there is no entry, the caller has given up and a cancellation is being sent. If there is no receiver, the caller is giving up
        // right now.
        if let Some(sender) = sender {
            let _ = sender.send(answer);
        }
    }

    fn close(&self, end: &ConnectionEnd) {
        self.slots.close();
        self.room.close();
        for id in self.outbox.close() {
            self.answer(id, Err(CallError::NotSent(NotSentReason::ConnectionEnded)));
        }
        let waiting = std::mem::take(&mut *self.waiting.lock());
        let mut waiting: Vec<_> = waiting.into_iter().collect();
        // Sort by call order, so that simulation runs are deterministic.
        waiting.sort_unstable_by_key(|(id, _)| *id);
        for (_, sender) in waiting {
            let reason = UnknownReason::ConnectionEnded(end.to_string());
            let _ = sender.send(Err(CallError::Unknown(reason)));
        }
    }
}

/// Fails the pending calls even if the task that runs the connection is aborted.
struct CloseOnDrop(Arc<Shared>);

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.0.close(&ConnectionEnd::Stopped);
    }
}

impl RequestClient {
    pub(crate) fn new(class_limits: ClassLimits) -> Self {
        let shared = Shared {
            outbox: Outbox::default(),
            slots: Semaphore::new(class_limits.in_flight_max),
            room: Semaphore::new(class_limits.queued_max_bytes),
            class_limits,
            calls: TaskTracker::new(),
            renewal: Notify::new(),
            waiting: Mutex::default(),
            last_id: AtomicU64::new(0),
        };
        Self { shared: Arc::new(shared) }
    }

    /// The number of requests without a response.
    pub(crate) fn in_flight(&self) -> usize {
        self.shared.waiting.lock().len()
    }

    /// Waits until the peer has a new certificate, which requires a new connection.
    pub(crate) async fn peer_shows_another(&self) {
        self.shared.renewal.notified().await;
    }

    /// Stops accepting calls. Calls that are still waiting for capacity fail as not sent.
    pub(crate) fn retire(&self) {
        self.shared.slots.close();
        self.shared.room.close();
        self.shared.calls.close();
    }

    /// Waits until all calls on a retired connection have finished.
    pub(crate) async fn answered(&self) {
        self.shared.calls.wait().await;
    }

    /// Whether both handles refer to the same connection.
    pub(crate) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.shared, &other.shared)
    }

    /// Runs the connection until it ends, then fails all pending calls.
    pub(crate) async fn run(
        &self,
        admitted: Admitted,
        admission: &Admission,
        stats: &Arc<Stats>,
        stop: &CancellationToken,
    ) -> ConnectionEnd {
        let shared = &self.shared;
        let _close = CloseOnDrop(shared.clone());
        stats.heard();
        let (read, mut write) = tokio::io::split(admitted.stream);
        let mut reader = FrameReader::new(read, shared.class_limits.body_max_bytes, stats.clone());
        let limits: &Limits = &admission.limits;
        let end = {
            let writing = write_all(&mut write, &shared.outbox, limits, stats).fuse();
            let mut writing = std::pin::pin!(writing);
            let traffic = first_of(read_answers(&mut reader, shared, stats), writing.as_mut().map(ConnectionEnd::from));
            let end = tokio::select! {
                // Poll the rarely ready branches first, since they need no task budget. The other branches may be ready at every poll.
                biased;
                () = stop.cancelled() => ConnectionEnd::Stopped,
                () = outstayed(admission, &admitted.chain) => ConnectionEnd::Cut(CutReason::Distrusted),
                () = admission.outdated(&admitted.peer) => ConnectionEnd::Cut(CutReason::Distrusted),
                end = keep_alive(&shared.outbox, &shared.class_limits, stats) => end,
                end = traffic => end,
            };
            if end.can_be_sent() {
                for id in shared.outbox.finish(goodbye(&end)) {
                    shared.answer(id, Err(CallError::NotSent(NotSentReason::ConnectionEnded)));
                }
                farewell(&mut writing).await;
            } else if let ConnectionEnd::Cut(reason) = &end {
                admission.remember_cut(admitted.peer.node_id, admitted.peer.class, *reason);
            }
            end
        };
        shared.close(&end);
        if end.can_be_sent() {
            linger(&mut reader, &mut write).await;
        }
        end
    }
}

/// Returns shortly after the peer's certificate stops being trusted. A peer whose old certificate was revoked presents its new one on a new
/// connection, and the grace period lets that connection take over.
async fn outstayed(admission: &Admission, chain: &PeerChain) {
    admission.distrusted(chain).await;
    tokio::time::sleep(DISTRUSTED_GRACE).await;
}

async fn read_answers<R: AsyncRead + Unpin>(
    reader: &mut FrameReader<R>,
    shared: &Shared,
    stats: &Stats,
) -> ConnectionEnd {
    loop {
        let frame = match reader.next().await {
            Ok(frame) => frame,
            Err(error) => return ConnectionEnd::from(error),
        };
        match frame.kind {
            FrameKind::Response => shared.answer(frame.id, Ok(frame.body)),
            FrameKind::Refused => shared.answer(frame.id, Err(RefusedBody::decode(frame.body).into())),
            // The id of a ping is its creation time.
            FrameKind::Pong => stats.measured(stats.monotonic_us().saturating_sub(frame.id)),
            FrameKind::Ping => {
                if shared.outbox.push_control(Frame::bare(FrameKind::Pong, frame.id)).is_err() {
                    return ConnectionEnd::Cut(CutReason::Flood);
                }
            }
            FrameKind::Renew => shared.renewal.notify_one(),
            FrameKind::Goodbye => return ConnectionEnd::CutByPeer(CutReason::from_code(frame.id)),
            _ => return ConnectionEnd::Cut(CutReason::Malformed),
        }
    }
}

/// The largest timeout that a request can encode. Later deadlines are capped to it.
const DEADLINE_MAX_MS: u128 = u32::MAX as u128;

impl RequestClient {
    /// Sends a request and waits for its response until `deadline`. Dropping the future cancels the request.
    pub(crate) async fn call(&self, body: Body, deadline: Instant) -> Result<Bytes, CallError> {
        let shared = &self.shared;
        let _on_its_way = shared.calls.token();
        let limits = &shared.class_limits;
        if body.len() > limits.body_max_bytes {
            let reason = NotSentReason::TooLong { length_bytes: body.len(), limit_bytes: limits.body_max_bytes };
            return Err(CallError::NotSent(reason));
        }
        let bytes = u32::try_from(body.len().clamp(1, limits.queued_max_bytes)).unwrap_or(u32::MAX);
        let room = async {
            let slot = shared.slots.acquire().await;
            let room = shared.room.acquire_many(bytes).await;
            slot.and_then(|slot| room.map(|room| (slot, room)))
        };
        // Held until the response arrives, so that we never send more than the peer agreed to buffer.
        let _room = match timeout_at(deadline, room).await {
            Err(_) => return Err(CallError::NotSent(NotSentReason::Deadline)),
            Ok(Err(_closed)) => return Err(CallError::NotSent(NotSentReason::ConnectionEnded)),
            Ok(Ok(room)) => room,
        };
        let (mut pending, answer) = PendingCall::register(shared);
        let time_left = deadline.saturating_duration_since(Instant::now()).as_millis().min(DEADLINE_MAX_MS);
        let deadline_ms = u32::try_from(time_left).unwrap_or(u32::MAX);
        let Body { first, more } = body;
        let frame = Frame { kind: FrameKind::Request, id: pending.id, deadline_ms, body: first, more };
        if shared.outbox.push(frame, None).is_err() {
            return Err(CallError::NotSent(NotSentReason::ConnectionEnded));
        }
        pending.queued = true;
        match timeout_at(deadline, answer).await {
            Ok(Ok(answer)) => {
                pending.queued = false;
                answer
            }
            // The reader only disappears without a result if its task was aborted.
            Ok(Err(_)) => Err(CallError::Unknown(UnknownReason::ConnectionEnded("aborted".to_owned()))),
            Err(_) if shared.outbox.withdraw(pending.id) => {
                pending.queued = false;
                Err(CallError::NotSent(NotSentReason::Deadline))
            }
            Err(_) => Err(CallError::Unknown(UnknownReason::Deadline)),
        }
    }
}

/// An entry in the table of pending calls. When dropped, it removes itself and cancels an unanswered request on the peer.
struct PendingCall<'a> {
    shared: &'a Shared,
    id: u64,
    queued: bool,
}

impl<'a> PendingCall<'a> {
    fn register(shared: &'a Shared) -> (Self, oneshot::Receiver<Result<Bytes, CallError>>) {
        let (sender, answer) = oneshot::channel();
        let id = shared.register(sender);
        (Self { shared, id, queued: false }, answer)
    }
}

impl Drop for PendingCall<'_> {
    fn drop(&mut self) {
        if self.shared.forget(self.id) && self.queued && !self.shared.outbox.withdraw(self.id) {
            // Best effort: if the frame cannot be queued, the connection is ending and the peer drops the request anyway.
            let _ = self.shared.outbox.push_control(Frame::bare(FrameKind::Cancel, self.id));
        }
    }
}
