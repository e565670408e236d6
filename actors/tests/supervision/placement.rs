//! Actors run on the thread that their policy names.

use flotilla_actors::supervision::Policy;

use crate::probe::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn actors_run_on_the_named_thread_of_their_group() {
    let supervisor = supervisor();
    let mut handles = Vec::new();
    for group in ["control", "gmp-0", "gmp-1"] {
        let (handle, _) = spawn(&supervisor, group, Policy::ordinary(group));
        assert_eq!(incarnation(&handle, 1).await.thread, group);
        handles.push(handle);
    }
    for handle in handles {
        stop(&handle).await.unwrap();
    }
    within(supervisor.shutdown()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_panic_does_not_affect_other_actors_on_the_same_thread() {
    let supervisor = supervisor();
    let (handle, orders) = spawn(&supervisor, "probe", policy());
    let (neighbour, others) = spawn(&supervisor, "neighbour", policy());
    let before = incarnation(&neighbour, 1).await.changes;
    orders.ask(ProbeCommand::Panic);
    incarnation(&handle, 2).await;
    others.asked.send_replace(());
    let status = within(neighbour.status().wait_for(|status| status.changes > before)).await;
    assert_eq!(status.incarnation, 1);
    stop(&neighbour).await.unwrap();
    end(supervisor, handle).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn actors_outlive_the_thread_of_their_group() {
    let supervisor = supervisor();
    let (handle, orders) = spawn(&supervisor, "probe", policy());
    orders.ask(ProbeCommand::EndThread);
    let status = within(handle.status().wait_for(|status| status.incarnation > 1)).await;
    assert_eq!(status.thread, "probes");
    let life = handle.life().get();
    assert!(life.stops >= 1 && life.panics == 0, "an end that nobody asked for is counted as such: {life:?}");
    end(supervisor, handle).await;
}
