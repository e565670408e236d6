//! A peer's requests in progress. They are bounded, can be cancelled by id, and are dropped with the connection.

use std::collections::HashMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{AbortHandle, Abortable, BoxFuture};
use futures::stream::{FuturesUnordered, StreamExt};
use tokio::sync::Semaphore;

use crate::error::{CODE_ANSWER_TOO_LONG, CODE_DEADLINE, CODE_PANIC};
use crate::handler::Handler;
use crate::identity::PeerIdentity;
use crate::limits::ClassLimits;
use crate::wire::frame::{Frame, FrameKind};
use crate::wire::outbox::Outbox;
use crate::wire::refusal::{RefusedBody, RefusedClass};

/// The client counts a request until it has the response, and the server until the response is queued. A cancelled request may also overlap
/// with its successor. A well-behaved peer therefore never reaches twice its own limit.
const SLACK: usize = 2;

/// The requests in progress. They run in the connection's own task, because a task per request would wake another thread for work that
/// mostly waits.
pub(super) struct Jobs {
    context: Arc<JobContext>,
    running: FuturesUnordered<Abortable<BoxFuture<'static, u64>>>,
    handles: HashMap<u64, AbortHandle>,
}

struct JobContext {
    handler: Arc<dyn Handler>,
    peer: PeerIdentity,
    limits: ClassLimits,
    outbox: Arc<Outbox>,
    /// One permit per byte of the responses waiting to be written.
    answer_room: Arc<Semaphore>,
    request_bytes: AtomicUsize,
}

/// Releases the bytes of a request when its task ends, however it ends.
struct RequestBytes {
    context: Arc<JobContext>,
    bytes: usize,
}

impl Drop for RequestBytes {
    fn drop(&mut self) {
        self.context.request_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

impl Jobs {
    pub(super) fn new(handler: Arc<dyn Handler>, peer: PeerIdentity, limits: ClassLimits, outbox: Arc<Outbox>) -> Self {
        let answer_room = Arc::new(Semaphore::new(limits.queued_max_bytes));
        let request_bytes = AtomicUsize::new(0);
        let context = JobContext { handler, peer, limits, outbox, answer_room, request_bytes };
        Self { context: Arc::new(context), running: FuturesUnordered::new(), handles: HashMap::new() }
    }

    /// Starts a request, or returns `false` if there is no capacity. The handler is first polled here, in arrival order.
    pub(super) fn begin(&mut self, request: Frame) -> bool {
        let context = &self.context;
        let bytes = request.body.len();
        let held = context.request_bytes.load(Ordering::Relaxed);
        let limits = &context.limits;
        // Count the running requests rather than the handles, because requests with the same id share a handle.
        if self.running.len() >= limits.in_flight_max * SLACK || held + bytes > limits.queued_max_bytes * SLACK {
            return false;
        }
        context.request_bytes.fetch_add(bytes, Ordering::Relaxed);
        let bytes = RequestBytes { context: context.clone(), bytes };
        let id = request.id;
        let mut job = async move {
            run(&bytes.context, request).await;
            id
        }
        .boxed();
        if job.as_mut().now_or_never().is_none() {
            let (handle, registration) = AbortHandle::new_pair();
            self.handles.insert(id, handle);
            self.running.push(Abortable::new(job, registration));
        }
        true
    }

    pub(super) fn cancel(&mut self, id: u64) {
        if let Some(handle) = self.handles.remove(&id) {
            handle.abort();
        }
    }

    /// Waits until a request has finished, or forever if there is none. Cancel-safe.
    pub(super) async fn one_ended(&mut self) {
        match self.running.next().await {
            Some(Ok(id)) => {
                self.handles.remove(&id);
            }
            // The request was cancelled, which already removed it from the table.
            Some(Err(_)) => {}
            None => std::future::pending().await,
        }
    }

    /// Waits up to `timeout` for all requests to finish.
    pub(super) async fn drain(&mut self, timeout: Duration) {
        let all_ended = async { while self.running.next().await.is_some() {} };
        // Requests still running after the timeout are dropped with the set.
        let _ = tokio::time::timeout(timeout, all_ended).await;
    }
}

async fn run(context: &JobContext, request: Frame) {
    let id = request.id;
    let timeout = Duration::from_millis(u64::from(request.deadline_ms));
    let asked = context.handler.request(context.peer.node_id, context.peer.class, request.body);
    let outcome = tokio::time::timeout(timeout, AssertUnwindSafe(asked).catch_unwind()).await;
    let unknown = |code, text: &str| Err(RefusedBody::new(RefusedClass::Unknown, code, text));
    let answer = match outcome {
        Err(_) => unknown(CODE_DEADLINE, "the deadline passed while the request was being processed"),
        Ok(Err(_)) => {
            tracing::error!(peer = context.peer.node_id.0, lane = ?context.peer.class, "a request handler panicked");
            unknown(CODE_PANIC, "its handler panicked")
        }
        Ok(Ok(Ok(body))) if body.len() > context.limits.body_max_bytes => {
            unknown(CODE_ANSWER_TOO_LONG, "its response exceeds the lane's size limit")
        }
        Ok(Ok(Ok(body))) => Ok(body),
        Ok(Ok(Err(refusal))) => Err(RefusedBody::new(RefusedClass::Application, refusal.code, refusal.text)),
    };
    let frame = match answer {
        Ok(body) => Frame::new(FrameKind::Response, id, body),
        Err(refused) => Frame::new(FrameKind::Refused, id, refused.encode()),
    };
    queue_answer(context, frame).await;
}

async fn queue_answer(context: &JobContext, frame: Frame) {
    let bytes = frame.body.len().clamp(1, context.limits.queued_max_bytes);
    let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
    let Ok(permit) = context.answer_room.clone().acquire_many_owned(bytes).await else { return };
    // If the outbox is closed, the connection has ended and the response is not needed.
    let _ = context.outbox.push(frame, Some(permit));
}
