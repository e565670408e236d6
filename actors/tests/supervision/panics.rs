//! A panic ends only one incarnation of an actor: the handle stays valid, and the next incarnation continues the work.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use flotilla_actors::supervision::{ActorState, Ctx, FailureKind, Policy, RestartPolicy, Supervised};

use crate::probe::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_handle_survives_a_panic_in_a_turn() {
    let supervisor = supervisor();
    let (handle, orders) = spawn(&supervisor, "probe", policy());
    incarnation(&handle, 1).await;
    orders.ask(ProbeCommand::Panic);
    incarnation(&handle, 2).await;
    let life = within(handle.life().wait_for(|life| life.state == ActorState::Running)).await;
    assert_eq!((life.restarts, life.panics, life.errors, life.stops), (1, 1, 0, 0));
    let failure = life.last_failure.unwrap();
    assert_eq!((failure.kind, failure.message.as_str()), (FailureKind::Panic, "the probe was told to panic"));
    end(supervisor, handle).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_panic_in_a_spawned_future_restarts_the_actor() {
    for offloaded in [false, true] {
        let supervisor = supervisor();
        let (handle, orders) = spawn(&supervisor, "probe", policy());
        orders.ask(ProbeCommand::PanicInFuture { offloaded });
        incarnation(&handle, 2).await;
        assert_eq!(handle.life().get().last_failure.unwrap().message, "a future of the probe panicked");
        end(supervisor, handle).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn errors_are_counted_separately_from_panics() {
    let supervisor = supervisor();
    let (handle, orders) = spawn(&supervisor, "probe", policy());
    orders.ask(ProbeCommand::Fail);
    let life = within(handle.life().wait_for(|life| life.restarts == 1)).await;
    assert_eq!((life.panics, life.errors, life.stops), (0, 1, 0));
    assert_eq!(life.last_failure.unwrap().message, "the probe reports an error");
    end(supervisor, handle).await;
}

struct Stillborn(u32);
impl Supervised for Stillborn {
    type Status = ();
    fn turn(&mut self, _cause: flotilla_actors::supervision::Cause, ctx: &mut Ctx<'_, Self>) {
        match self.0 {
            1 => panic!("the second one panics in its first turn"),
            2 => ctx.fail("the third one fails in its first turn"),
            _ => {}
        }
    }
    fn status(&self) {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failure_in_the_factory_or_the_first_turn_causes_a_restart() {
    let supervisor = supervisor();
    let born = Arc::new(AtomicU32::new(0));
    let factory = move || match born.fetch_add(1, Ordering::SeqCst) {
        0 => panic!("the factory panics first"),
        earlier => Stillborn(earlier),
    };
    let handle = supervisor.spawn("stillborn", policy(), factory).unwrap();
    let life = within(handle.life().wait_for(|life| life.state == ActorState::Running)).await;
    assert_eq!((life.restarts, life.panics, life.errors), (3, 2, 1));
    assert_eq!(life.last_failure.unwrap().message, "the third one fails in its first turn");
    within(handle.stop(Duration::from_secs(10))).await.unwrap();
    within(supervisor.shutdown()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ordinary_actor_is_suspended_when_it_runs_out_of_restarts() {
    let supervisor = supervisor();
    let restart = RestartPolicy { window: Duration::from_secs(2), ..quick() };
    let (handle, orders) = spawn(&supervisor, "probe", policy().with_restart(restart));
    // Use errors, because printing the backtraces of panics may take longer than the window.
    (0..4).for_each(|_| orders.ask(ProbeCommand::Fail));
    let life = within(handle.life().wait_for(|life| life.state == ActorState::Failed)).await;
    assert_eq!((life.restarts, life.errors), (3, 4));
    incarnation(&handle, 5).await;
    end(supervisor, handle).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_exhausted_restart_budget_is_fatal_for_a_critical_actor() {
    let supervisor = supervisor();
    let (handle, orders) = spawn(&supervisor, "probe", Policy::critical("probes").with_restart(quick()));
    (0..4).for_each(|_| orders.ask(ProbeCommand::Panic));
    let reason = within(supervisor.fatal()).await;
    assert!(reason.starts_with("actor probe: ") && reason.contains("the probe was told to panic"), "{reason}");
    end(supervisor, handle).await;
}
