//! The actor under test. It has a queue of actions, and performs the pending ones at each turn.

use std::collections::VecDeque;
use std::future::Future;
use std::panic::Location;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::mpsc as blocking;
use std::time::Duration;

use flotilla_actors::ports::{Changes, changes};
use flotilla_actors::supervision::{
    ActorHandle, Cause, Ctx, Drain, Policy, RestartPolicy, StopError, Supervised, Supervisor,
};
use parking_lot::Mutex;
use serde::Serialize;
use tokio::sync::watch;

pub(crate) enum ProbeCommand {
    Panic,
    PanicInFuture {
        offloaded: bool,
    },
    Fail,
    Finish,
    /// Ends the actor's thread and everything that runs on it.
    EndThread,
    /// Blocks the actor's thread until the sender is dropped.
    Block(blocking::Receiver<()>),
}

/// The state that a probe keeps across its incarnations.
#[derive(Default)]
pub(crate) struct Orders {
    commands: Mutex<VecDeque<ProbeCommand>>,
    pub(crate) asked: watch::Sender<()>,
    born: AtomicU32,
    /// Makes a stop wait for [`ProbeCommand::Finish`].
    pub(crate) drains: AtomicBool,
}

impl Orders {
    pub(crate) fn ask(&self, command: ProbeCommand) {
        self.commands.lock().push_back(command);
        self.asked.send_replace(());
    }

    /// Blocks the actor's thread until the returned sender is dropped.
    pub(crate) fn block(&self) -> blocking::Sender<()> {
        let (unblock, blocked) = blocking::channel();
        self.ask(ProbeCommand::Block(blocked));
        unblock
    }

    /// Waits until the probe has started all requested actions.
    pub(crate) async fn begun(&self) {
        while !self.commands.lock().is_empty() {
            tokio::task::yield_now().await;
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub(crate) struct ProbeStatus {
    pub(crate) incarnation: u32,
    pub(crate) changes: u32,
    pub(crate) ticks: u32,
    pub(crate) thread: String,
}

pub(crate) struct Probe {
    orders: Arc<Orders>,
    status: ProbeStatus,
}

impl Supervised for Probe {
    type Status = ProbeStatus;

    fn turn(&mut self, cause: Cause, ctx: &mut Ctx<'_, Self>) {
        match cause {
            Cause::Start => self.status.thread = std::thread::current().name().unwrap_or_default().to_owned(),
            Cause::Tick => self.status.ticks += 1,
            Cause::Change => self.status.changes += 1,
        }
        let next = || self.orders.commands.lock().pop_front();
        while let Some(command) = next() {
            match command {
                ProbeCommand::Panic => panic!("the probe was told to panic"),
                ProbeCommand::PanicInFuture { offloaded } => {
                    let future = async { panic!("a future of the probe panicked") };
                    if offloaded { ctx.offload(future, |_, (), _| {}) } else { ctx.spawn(future, |_, (), _| {}) }
                }
                // The remaining actions are left for the next incarnation.
                ProbeCommand::Fail => return ctx.fail("the probe reports an error"),
                ProbeCommand::Finish => ctx.finish(),
                ProbeCommand::EndThread => actix_rt::System::current().stop(),
                ProbeCommand::Block(blocked) => drop(blocked.recv()),
            }
        }
    }

    fn status(&self) -> ProbeStatus {
        self.status.clone()
    }

    fn changes(&self) -> Vec<Changes> {
        vec![changes(self.orders.asked.subscribe())]
    }

    fn stopping(&mut self) -> Drain {
        if self.orders.drains.load(Ordering::SeqCst) { Drain::Later } else { Drain::Done }
    }
}

pub(crate) type Handle = ActorHandle<ProbeStatus>;

pub(crate) fn supervisor() -> Supervisor {
    Supervisor::new(tokio::runtime::Handle::current())
}

pub(crate) fn quick() -> RestartPolicy {
    RestartPolicy {
        restarts_in_window: 3,
        window: Duration::from_secs(600),
        first_backoff: Duration::from_millis(1),
        longest_backoff: Duration::from_millis(2),
    }
}

pub(crate) fn policy() -> Policy {
    Policy::ordinary("probes").with_restart(quick())
}

pub(crate) fn spawn(supervisor: &Supervisor, name: &str, policy: Policy) -> (Handle, Arc<Orders>) {
    let orders = Arc::new(Orders::default());
    (supervisor.spawn(name, policy, factory(&orders)).unwrap(), orders)
}

pub(crate) fn factory(orders: &Arc<Orders>) -> impl Fn() -> Probe + Send + Sync + 'static {
    let orders = Arc::clone(orders);
    move || {
        let incarnation = orders.born.fetch_add(1, Ordering::SeqCst) + 1;
        Probe { orders: Arc::clone(&orders), status: ProbeStatus { incarnation, ..ProbeStatus::default() } }
    }
}

/// Waits until this incarnation has had a turn.
pub(crate) async fn incarnation(handle: &Handle, incarnation: u32) -> ProbeStatus {
    within(handle.status().wait_for(|status| status.incarnation == incarnation)).await
}

pub(crate) async fn stop(handle: &Handle) -> Result<(), StopError> {
    within(handle.stop(Duration::from_secs(10))).await
}

pub(crate) async fn end(supervisor: Supervisor, handle: Handle) {
    stop(&handle).await.unwrap();
    within(supervisor.shutdown()).await.unwrap();
}

/// Turns a hang into a failure that names the caller's location. Nothing in these tests should need a long wait.
#[track_caller]
pub(crate) fn within<F: Future>(future: F) -> impl Future<Output = F::Output> {
    let place = Location::caller();
    async move {
        let Ok(output) = tokio::time::timeout(Duration::from_secs(20), future).await else {
            panic!("hung at {place}");
        };
        output
    }
}
