//! The pool with its workers: real actors, a fake log, fake steps.

use std::sync::atomic::Ordering;
use std::time::Duration;

use flotilla_model::{EventState, NodeId, SessionId, TransferState};
use flotilla_replicated_log::ProposalFault;

use super::bench::Bench;
use crate::ports::ReplicatedLog;
use crate::testing::{ChangeCluster, within};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_are_run_and_recorded() {
    let bench = Bench::start(4, |_| {});
    bench.runner.gate.add_permits(1000);
    for node in [1, 2, 1, 2, 1] {
        bench.log.change_cluster(|cluster| cluster.upload(node, 10));
    }
    bench.completed(5).await;
    let status = within(bench.gmp.status().wait_for(|status| status.totals.completed == 5)).await;
    assert_eq!((status.workers, status.target, status.totals.claimed), (4, 4, 5));
    let view = within(bench.log.wait_for(|_| true)).await;
    for transfer in view.state.transfers.values() {
        assert_eq!(transfer.state, TransferState::Processed);
        assert_eq!(transfer.steps.len(), 1);
        assert_eq!(transfer.worker.unwrap().0, NodeId(1));
    }
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn thousands_of_events_need_few_proposals() {
    const EVENTS: u64 = 5000;
    let bench = Bench::start(16, |_| ());
    bench.runner.gate.add_permits(EVENTS as usize);
    bench.log.change_cluster(|cluster| (0..EVENTS).for_each(|_| _ = cluster.upload(1, 10)));
    bench.completed(EVENTS).await;
    let proposals = bench.log.proposed().len() as u64;
    assert!(proposals < EVENTS / 4, "{proposals} proposals for {EVENTS} events: nothing is batched");
    let mut runs = bench.runner.runs.lock().clone();
    runs.sort_unstable();
    runs.dedup();
    assert_eq!(runs.len() as u64, EVENTS, "each ran");
    assert_eq!(bench.runner.runs.lock().len() as u64, EVENTS, "each ran once");
    bench.log.view().state.check_invariants().unwrap();
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn buffered_step_output_is_flushed_before_results_are_proposed() {
    let bench = Bench::start(4, |_| {});
    bench.runner.gate.add_permits(1000);
    for event in 1..=100 {
        bench.log.change_cluster(|cluster| cluster.upload(1, 10));
        bench.completed(event).await;
        assert_eq!(bench.runner.flushed.load(Ordering::SeqCst) as u64, event);
    }
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn results_survive_rejected_proposals_and_lost_responses() {
    let bench = Bench::start(2, |_| {});
    bench.log.change_cluster(|cluster| (0..4).for_each(|_| _ = cluster.upload(1, 10)));
    within(bench.gmp.status().wait_for(|status| status.busy == 2)).await;
    bench.log.trouble_next(&[ProposalFault::Refused, ProposalFault::AnswerLost, ProposalFault::Refused]);
    bench.runner.gate.add_permits(1000);
    bench.completed(4).await;
    assert_eq!(bench.runner.runs.lock().len(), 4, "no event ran twice");
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn losing_the_session_stops_the_work() {
    let bench = Bench::start(2, |_| {});
    bench.log.change_cluster(|cluster| cluster.upload(1, 10));
    within(bench.gmp.status().wait_for(|status| status.busy == 1)).await;
    bench.log.change_cluster(|cluster| cluster.lose(1));
    within(bench.gmp.status().wait_for(|status| status.busy == 0)).await;
    assert_eq!(bench.log.view().state.totals().events_completed, 0);
    // The process announces itself again, and the event is handed out again with a higher attempt number.
    bench.runner.gate.add_permits(1000);
    bench.log.change_cluster(|cluster| cluster.start(1, SessionId(1000)));
    bench.completed(1).await;
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_majority_repeatable_steps_are_interrupted_and_the_others_wait() {
    let bench = Bench::start(2, |cluster| cluster.set("Cluster.connectionTimeout", Some("500")));
    bench.runner.idempotent.store(false, Ordering::SeqCst);
    let once = bench.log.change_cluster(|cluster| cluster.upload(1, 10));
    within(bench.runner.begun.acquire()).await.unwrap().forget();
    bench.runner.idempotent.store(true, Ordering::SeqCst);
    let repeatable = bench.log.change_cluster(|cluster| cluster.upload(1, 10));
    within(bench.runner.begun.acquire()).await.unwrap().forget();
    within(bench.gmp.status().wait_for(|status| status.busy == 2)).await;
    bench.log.cut_off(true);
    within(bench.gmp.status().wait_for(|status| status.busy == 1)).await;
    assert!(bench.log.view().state.queue.events().contains(&repeatable), "nothing of it is known to the log yet");

    bench.log.cut_off(false);
    within(bench.gmp.status().wait_for(|status| status.busy == 2)).await;
    let state = bench.log.view().state;
    let mut reports = state.transfers.values().flat_map(|row| &row.steps);
    assert!(reports.any(|report| format!("{:?}", report.result).contains("interrupted: this node lost contact")));
    bench.runner.gate.add_permits(1000);
    bench.completed(2).await;
    assert_eq!(*bench.runner.runs.lock(), [once, repeatable, repeatable]);
    assert_eq!(bench.log.view().state.totals().events_retried, 0, "it was no failure of the event");
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_step_that_must_not_be_repeated_does_nothing_more_once_its_lease_may_be_lost() {
    let bench = Bench::start(2, |cluster| cluster.set("Cluster.connectionTimeout", Some("500")));
    for is_idempotent in [false, true] {
        bench.runner.idempotent.store(is_idempotent, Ordering::SeqCst);
        bench.log.change_cluster(|cluster| cluster.upload(1, 10));
        within(bench.runner.begun.acquire()).await.unwrap().forget();
    }
    within(bench.gmp.status().wait_for(|status| status.busy == 2)).await;
    bench.log.cut_off(true);
    // The interruption of the repeatable step shows that the fence has closed.
    within(bench.gmp.status().wait_for(|status| status.busy == 1)).await;
    bench.runner.gate.add_permits(1);
    bench.log.change_cluster(|cluster| cluster.lose(1));
    bench.log.cut_off(false);
    within(bench.gmp.status().wait_for(|status| status.busy == 0)).await;
    assert_eq!(bench.runner.ended.load(Ordering::SeqCst), 0);
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stop_lets_workers_finish_and_returns_queued_events() {
    let bench = Bench::start(1, |_| {});
    bench.log.change_cluster(|cluster| (0..3).for_each(|_| _ = cluster.upload(1, 10)));
    within(bench.gmp.status().wait_for(|status| status.busy == 1)).await;
    let stopping = {
        let gmp = bench.gmp.clone();
        tokio::spawn(async move { gmp.stop(Duration::from_secs(10)).await })
    };
    within(bench.gmp.status().wait_for(|status| !status.claiming)).await;
    bench.runner.gate.add_permits(1);
    within(stopping).await.unwrap().unwrap();
    let view = bench.log.wait_for(|_| true).await;
    assert_eq!(view.state.totals().events_completed, 1);
    assert_eq!(view.state.queue.ready_count(), 2, "nothing stays leased");
    within(bench.supervisor.shutdown()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopping_pool_renews_the_leases_of_running_events() {
    let bench = Bench::start(1, |cluster| cluster.set("EventQueue.leaseTimeout", Some("5")));
    let event = bench.log.change_cluster(|cluster| cluster.upload(1, 10));
    within(bench.gmp.status().wait_for(|status| status.busy == 1)).await;
    let stopping = {
        let gmp = bench.gmp.clone();
        tokio::spawn(async move { gmp.stop(Duration::from_secs(20)).await })
    };
    within(bench.gmp.status().wait_for(|status| !status.claiming)).await;
    let expires_ms = |state: &EventState| match state {
        EventState::Leased(lease) => lease.expires_ms,
        _ => 0,
    };
    let first_ms = expires_ms(&bench.log.view().state.queue.events().get(&event).unwrap().state);
    bench.event_is(event, |state| expires_ms(state) > first_ms).await;
    bench.runner.gate.add_permits(1);
    within(stopping).await.unwrap().unwrap();
    assert_eq!(bench.log.view().state.totals().events_completed, 1);
    within(bench.supervisor.shutdown()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_that_miss_the_stop_deadline_are_returned() {
    let bench = Bench::start(1, |_| {});
    let event = bench.log.change_cluster(|cluster| cluster.upload(1, 10));
    within(bench.gmp.status().wait_for(|status| status.busy == 1)).await;
    within(bench.gmp.stop(Duration::from_millis(100))).await.unwrap();
    let view = bench.log.view();
    let state = &view.state.queue.events().get(&event).unwrap().state;
    assert!(matches!(state, EventState::Ready { .. }), "{state:?}");
    within(bench.supervisor.shutdown()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_queued_behind_long_steps_are_left_to_other_nodes() {
    let bench = Bench::start(1, |_| {});
    bench.log.change_cluster(|cluster| (0..3).for_each(|_| _ = cluster.upload(1, 10)));
    // One event was prefetched before the pool had measured how long the work takes.
    let status = within(bench.gmp.status().wait_for(|status| status.busy == 1 && status.totals.returned > 0)).await;
    within(bench.gmp.status().wait_for(|later| later.beat > status.beat + 2)).await;
    assert_eq!(bench.log.view().state.queue.ready_count(), 2, "none is claimed again");
    bench.runner.gate.add_permits(1000);
    bench.completed(3).await;
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_event_is_lost_when_the_pool_itself_panics() {
    // Printing a backtrace may take seconds, and this node must not lose its work during that time.
    let bench = Bench::start(2, |cluster| cluster.set("Cluster.connectionTimeout", Some("20000")));
    bench.log.change_cluster(|cluster| (0..6).for_each(|_| _ = cluster.upload(1, 10)));
    within(bench.gmp.status().wait_for(|status| status.busy == 2)).await;
    bench.runner.flush_panics.store(true, Ordering::SeqCst);
    let has_restarted = || bench.supervisor.statuses().iter().any(|life| life.name == "gmp-pool" && life.restarts == 1);
    within(async {
        while !has_restarted() {
            tokio::task::yield_now().await;
        }
    })
    .await;
    bench.runner.gate.add_permits(1000);
    bench.completed(6).await;
    let runs = bench.runner.runs.lock().clone();
    assert_eq!(runs.len(), 6, "an event ran twice: {runs:?}, {:#?}", bench.log.proposed());
    bench.end().await;
}
