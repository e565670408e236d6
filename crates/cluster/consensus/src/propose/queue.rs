//! Queues proposals and groups them. A lone proposal is sent immediately; while earlier groups are in flight, the next group grows.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_model::Command;
use flotilla_supervised_tasks::Loops;
use futures::FutureExt;
use tokio::sync::{Mutex, Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::{Applied, Dispatcher, ProposeError};
use crate::batch::{self, BATCH_BYTES_MAX, Commands};

/// Queue limits, by count and by size. When the queue is full, a proposer waits for room until its deadline and then gets "overloaded". 16
/// MiB is about thirty full groups, or more than a second of work.
const QUEUE_PROPOSALS: usize = 8192;
const QUEUE_BYTES: usize = 16 << 20;
/// Enough groups in flight to keep the disk busy while responses are in transit.
const GROUPS_IN_FLIGHT: usize = 8;
/// While other groups are in flight, the next group is sent as soon as one of them gets a response, or this long after the previous group
/// was sent. Every group costs each node about the same CPU time, so a few large groups are cheaper than many small ones. On high-latency
/// links, this interval sets the rate.
const PACE: Duration = Duration::from_millis(2);

type ProposalResult = Result<Vec<Applied>, ProposeError>;

struct Proposal {
    commands: Commands,
    deadline: Instant,
    answer: oneshot::Sender<ProposalResult>,
    _room: OwnedSemaphorePermit,
}

/// The entry point for proposals. Clones share the same queue.
#[derive(Clone)]
pub(crate) struct Proposer {
    queue: mpsc::Sender<Proposal>,
    room: Arc<Semaphore>,
    timeout: Duration,
}

impl Proposer {
    /// Starts the grouping task, which ends when `stop` is cancelled. `tasks` tracks the groups in flight.
    pub(crate) fn start(
        dispatcher: Dispatcher,
        timeout: Duration,
        stop: CancellationToken,
        tasks: &TaskTracker,
        loops: &Loops,
    ) -> Self {
        let (queue, waiting) = mpsc::channel(QUEUE_PROPOSALS);
        // Queued proposals survive a panic. Those being processed fail with an unknown outcome.
        let waiting = Arc::new(Mutex::new(waiting));
        let own_tasks = tasks.clone();
        tasks.spawn(loops.keep("proposals", move || {
            let waiting = Arc::clone(&waiting);
            let dispatcher = dispatcher.clone();
            let stop = stop.clone();
            let tasks = own_tasks.clone();
            async move { group(&mut *waiting.lock().await, dispatcher, stop, tasks).await }
        }));
        Self { queue, room: Arc::new(Semaphore::new(QUEUE_BYTES)), timeout }
    }

    pub(crate) async fn propose(&self, commands: &[Command]) -> ProposalResult {
        let commands =
            Commands::encode(commands).map_err(|error| ProposeError::Encoding { reason: error.to_string() })?;
        if commands.count == 0 {
            return Ok(Vec::new());
        }
        if !commands.fits() {
            return Err(ProposeError::TooLarge { bytes: commands.bytes.len(), commands: commands.count });
        }
        commands.check().map_err(|_| ProposeError::Unreadable)?;
        let deadline = Instant::now() + self.timeout;
        let bytes = commands.bytes.len().max(1) as u32;
        let room = timeout_at(deadline, Arc::clone(&self.room).acquire_many_owned(bytes)).await;
        let room = room.map_err(|_| ProposeError::Overloaded)?.map_err(|_| ProposeError::Shutdown)?;
        let (answer, answered) = oneshot::channel();
        let proposal = Proposal { commands, deadline, answer, _room: room };
        let sent = timeout_at(deadline, self.queue.send(proposal)).await;
        sent.map_err(|_| ProposeError::Overloaded)?.map_err(|_| ProposeError::Shutdown)?;
        // The proposal's group has a deadline, so a result always arrives.
        answered.await.unwrap_or(Err(ProposeError::Unknown))
    }
}

async fn group(
    waiting: &mut mpsc::Receiver<Proposal>,
    dispatcher: Dispatcher,
    stop: CancellationToken,
    tasks: TaskTracker,
) {
    let slots = Arc::new(Semaphore::new(GROUPS_IN_FLIGHT));
    let answered = Arc::new(Notify::new());
    let mut next = None;
    let mut sent = Instant::now();
    loop {
        let received = async {
            match next.take() {
                Some(proposal) => Some(proposal),
                None => waiting.recv().await,
            }
        };
        let first = tokio::select! {
            biased;
            () = stop.cancelled() => break,
            first = received => first,
        };
        let Some(first) = first else { break };
        // More proposals accumulate during this wait.
        let turn = async {
            let slot = Arc::clone(&slots).acquire_owned().await;
            if slots.available_permits() + 1 < GROUPS_IN_FLIGHT {
                drop(timeout_at(sent + PACE, answered.notified()).await);
            }
            slot
        };
        let slot = tokio::select! {
            biased;
            () = stop.cancelled() => {
                next = Some(first);
                break;
            }
            slot = turn => slot,
        };
        let (proposals, left) = fill(first, waiting);
        next = left;
        let dispatcher = dispatcher.clone();
        let answered = Arc::clone(&answered);
        sent = Instant::now();
        // Only a response that arrives after this point may release the next group early.
        answered.notified().now_or_never();
        tasks.spawn(async move {
            // The semaphore is never closed.
            carry(proposals, dispatcher, slot.ok()).await;
            answered.notify_one();
        });
    }
    waiting.close();
    let never_sent = next.into_iter().chain(std::iter::from_fn(|| waiting.try_recv().ok()));
    never_sent.for_each(|proposal| drop(proposal.answer.send(Err(ProposeError::Shutdown))));
}

/// Adds queued proposals to `first` for as long as they fit in one entry. Also returns the proposal that did not fit.
fn fill(first: Proposal, waiting: &mut mpsc::Receiver<Proposal>) -> (Vec<Proposal>, Option<Proposal>) {
    let mut size = Commands { count: first.commands.count, bytes: Bytes::new() };
    let mut bytes = first.commands.bytes.len();
    let mut proposals = vec![first];
    while let Ok(proposal) = waiting.try_recv() {
        bytes += proposal.commands.bytes.len();
        if bytes > BATCH_BYTES_MAX || !size.fits_with(&proposal.commands) {
            return (proposals, Some(proposal));
        }
        size.count += proposal.commands.count;
        proposals.push(proposal);
    }
    (proposals, None)
}

/// Sends a group to the log and reports the results to each proposer.
async fn carry(proposals: Vec<Proposal>, dispatcher: Dispatcher, slot: Option<OwnedSemaphorePermit>) {
    let now = Instant::now();
    let (proposals, late): (Vec<_>, Vec<_>) = proposals.into_iter().partition(|proposal| proposal.deadline > now);
    late.into_iter().for_each(|proposal| drop(proposal.answer.send(Err(ProposeError::Overloaded))));
    let Some(deadline) = proposals.iter().map(|proposal| proposal.deadline).max() else { return };
    let count: usize = proposals.iter().map(|proposal| proposal.commands.count).sum();
    let payload = batch::join(proposals.iter().map(|proposal| &proposal.commands));
    let reply = match dispatcher.dispatch(payload, deadline, slot).await {
        Ok(reply) if reply.results.len() == count => Ok(reply),
        // Only a faulty peer sends this response.
        Ok(_) => Err(ProposeError::Unknown),
        Err(error) => Err(error),
    };
    match reply {
        Err(error) => {
            proposals.into_iter().for_each(|proposal| drop(proposal.answer.send(Err(error.clone()))));
        }
        Ok(reply) => {
            let index = reply.index;
            let mut results = reply.results.into_iter().map(|outcome| Applied { index, outcome });
            for proposal in proposals {
                let own = results.by_ref().take(proposal.commands.count).collect();
                drop(proposal.answer.send(Ok(own)));
            }
        }
    }
}
