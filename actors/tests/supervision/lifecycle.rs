//! Names, status, graceful stop, and leaks.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use flotilla_actors::supervision::{ActorState, Liveness, SpawnError, StopError};

use crate::probe::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stop_ends_the_actor_permanently() {
    let supervisor = supervisor();
    let (handle, _) = spawn(&supervisor, "probe", policy());
    assert_eq!(stop(&handle).await, Ok(()));
    assert_eq!(handle.life().get().state, ActorState::Stopped);
    assert_eq!(within(handle.stop(Duration::ZERO)).await, Ok(()), "stopping twice is fine");
    assert!(supervisor.statuses().is_empty());
    within(supervisor.shutdown()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_draining_actor_still_gets_turns() {
    let supervisor = supervisor();
    let (handle, orders) = spawn(&supervisor, "probe", policy().with_tick(Duration::from_millis(1)));
    orders.drains.store(true, Ordering::SeqCst);
    let stopping = {
        let handle = handle.clone();
        tokio::spawn(async move { stop(&handle).await })
    };
    within(handle.life().wait_for(|life| life.state == ActorState::Stopping)).await;
    let ticks = handle.status().get().ticks;
    within(handle.status().wait_for(|status| status.ticks > ticks + 1)).await;
    orders.ask(ProbeCommand::Finish);
    assert_eq!(within(stopping).await.unwrap(), Ok(()));
    within(supervisor.shutdown()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hung_actor_is_cut_off_and_reported_as_leaked() {
    let supervisor = supervisor();
    let liveness = Liveness { ping_every: Duration::from_millis(5), answer_within: Duration::from_millis(20) };
    let (handle, orders) = spawn(&supervisor, "probe", policy().with_liveness(liveness));
    let blocked = orders.block();
    within(orders.begun()).await;
    let deadline = Duration::from_millis(10);
    let expected = StopError { name: "probe".to_owned(), deadline };
    assert_eq!(within(handle.stop(deadline)).await, Err(expected));
    let leaked = within(supervisor.shutdown()).await.unwrap_err();
    assert_eq!(leaked.names, ["probe"]);
    drop(blocked);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_actor_that_was_never_stopped_is_reported_as_leaked() {
    let supervisor = supervisor();
    let (handle, _) = spawn(&supervisor, "probe", policy());
    incarnation(&handle, 1).await;
    assert_eq!(within(supervisor.shutdown()).await.unwrap_err().names, ["probe"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_actor_may_finish_by_itself() {
    let supervisor = supervisor();
    let (handle, orders) = spawn(&supervisor, "probe", policy());
    orders.ask(ProbeCommand::Finish);
    within(handle.stopped()).await;
    assert_eq!(handle.life().get().restarts, 0);
    within(supervisor.shutdown()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn names_are_unique_and_statuses_are_serialisable() {
    let supervisor = supervisor();
    let (handle, orders) = spawn(&supervisor, "probe", policy());
    let twin = supervisor.spawn("probe", policy(), factory(&orders));
    assert!(matches!(twin, Err(SpawnError::NameTaken(name)) if name == "probe"));
    within(handle.life().wait_for(|life| life.state == ActorState::Running)).await;
    assert_eq!(
        serde_json::to_value(supervisor.statuses()).unwrap(),
        serde_json::json!([{
            "name": "probe", "group": "probes", "critical": false, "state": "running", "unresponsive": false,
            "restarts": 0, "panics": 0, "errors": 0, "stops": 0, "last_failure": null,
        }])
    );
    end(supervisor, handle).await;
    let late = self::supervisor();
    within(late.shutdown()).await.unwrap();
    assert!(matches!(late.spawn("late", policy(), factory(&Arc::default())), Err(SpawnError::ShutDown)));
}
