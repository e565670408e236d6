//! The number of log entries for routed files, whose claims and results travel with uploads.

use std::sync::Arc;

use flotilla_model::{BeginStep, Claim, Command, Complete, EventId, NodeId, SessionId, WorkEnd, WorkResult, WorkerId};
use flotilla_replicated_log::ProposalFault;
use futures::FutureExt;

use super::bench::Bench;
use crate::gmp::{Effect, PoolConfig, PoolCore};
use crate::ports::{Applied, Clock, Now, SystemClock};
use crate::testing::{Cluster, upload_command, within};

const CONFIG: PoolConfig = PoolConfig { node: NodeId(1), session: SessionId(1000), steal_after_ms: 50 };

/// A pool's core, whose workers need 3 ms for each event and whose log answers immediately.
struct Scene {
    cluster: Cluster,
    pool: PoolCore,
    now_ms: u64,
    running: Vec<(u64, WorkResult)>,
    /// The time of each entry that the pool has needed for itself.
    own_entries_ms: Vec<u64>,
}

impl Scene {
    fn new(workers: u32) -> Self {
        let cluster = Cluster::new(2);
        let pool = PoolCore::new(CONFIG, workers);
        Self { cluster, pool, now_ms: 0, running: Vec::new(), own_entries_ms: Vec::new() }
    }

    fn now(&self) -> Now {
        Now { unix_ms: self.now_ms, monotonic_ms: self.now_ms }
    }

    fn commit(&mut self, id: u64, commands: Arc<[Command]>) {
        let answers = commands.iter().map(|command| self.cluster.apply(command.clone())).collect();
        self.pool.on_answer(id, Ok(Applied { index: self.cluster.view.index, answers }), self.now());
    }

    fn upload(&mut self) -> EventId {
        let joined = self.pool.join_upload(&self.cluster.view, true, self.now());
        let event = self.cluster.upload(1, self.now_ms);
        joined.into_iter().for_each(|(id, commands)| self.commit(id, commands));
        self.decide();
        event
    }

    fn decide(&mut self) {
        for effect in self.pool.decide(&self.cluster.view, self.now()) {
            match effect {
                Effect::Hand(work) => {
                    let event = work.event.id;
                    let attempt = work.lease.attempt;
                    let result =
                        WorkResult { event, attempt, worker: WorkerId(1), steps: Vec::new(), end: WorkEnd::Done };
                    self.running.push((self.now_ms + 3, result));
                }
                Effect::Propose(id, commands) => {
                    self.own_entries_ms.push(self.now_ms);
                    self.commit(id, commands);
                }
                Effect::Revoke(..) | Effect::DecideAfter(_) => {}
            }
        }
    }

    fn pass(&mut self, time_ms: u64) {
        for _ in 0..time_ms {
            self.now_ms += 1;
            for (_, result) in self.running.extract_if(.., |(end_ms, _)| *end_ms <= self.now_ms) {
                self.pool.on_result(result, 3000);
            }
            self.decide();
        }
    }

    fn completed(&self) -> u64 {
        self.cluster.state().totals().events_completed
    }
}

#[test]
fn a_routed_file_takes_one_entry_at_twenty_files_a_second_and_two_at_ten() {
    for (interval_ms, own_entries) in [(50, 1), (100, 20)] {
        let mut scene = Scene::new(4);
        for _ in 0..20 {
            scene.upload();
            scene.pass(interval_ms);
        }
        scene.pass(50);
        assert_eq!((scene.completed(), scene.own_entries_ms.len()), (20, own_entries), "{interval_ms}");
    }
}

#[test]
fn a_result_waits_for_an_upload_only_if_nothing_depends_on_it() {
    type Circumstance = fn(&mut Scene, EventId);
    let cases: [(&str, Circumstance, u64); 5] = [
        ("usual", |_, _| {}, 53),
        (
            "failed",
            |scene, _| scene.running[0].1.end = WorkEnd::Failed { reason: "no".to_owned(), retryable: false },
            3,
        ),
        ("stopping", |scene, _| scene.pool.on_stop(), 3),
        ("no upload for a while", |scene, _| scene.running[0].0 = 300, 300),
        (
            "not safe to repeat",
            |scene, event| {
                let PoolConfig { node, session, .. } = CONFIG;
                let attempt = 1;
                let begun = BeginStep { event, attempt, node, session, step: 0, now_ms: 0 };
                scene.cluster.apply(Command::Queue(begun)).unwrap();
            },
            3,
        ),
    ];
    for (name, circumstance, reported_ms) in cases {
        let mut scene = Scene::new(4);
        let event = scene.upload();
        circumstance(&mut scene, event);
        scene.pass(400);
        assert_eq!(scene.own_entries_ms, [reported_ms], "{name}");
    }
}

#[test]
fn a_claim_for_an_upload_without_an_event_delays_no_later_claim() {
    let mut scene = Scene::new(4);
    let (needless, commands) = scene.pool.join_upload(&scene.cluster.view, true, scene.now()).unwrap();
    scene.commit(needless, commands);
    scene.cluster.upload(1, 0);
    scene.decide();
    assert_eq!(scene.own_entries_ms, [0]);
}

#[test]
fn uploads_leave_room_for_the_pool_when_its_leases_are_due() {
    let mut scene = Scene::new(4);
    scene.upload();
    scene.now_ms = 150_000;
    assert!(scene.pool.join_upload(&scene.cluster.view, true, scene.now()).is_none());
    scene.decide();
    assert_eq!(scene.own_entries_ms, [150_000], "the renewal");
    assert!(scene.pool.join_upload(&scene.cluster.view, true, scene.now()).is_some());
}

#[test]
fn an_upload_claims_the_ready_events_too_but_no_more_than_the_pool_may_take() {
    let claim_of = |scene: &mut Scene| {
        let (_, commands) = scene.pool.join_upload(&scene.cluster.view, true, scene.now())?;
        let [Command::Queue(Claim { count, .. })] = commands[..] else { panic!("{commands:?}") };
        Some(count)
    };
    // Each worker prefetches one event.
    for (workers, ready, expected) in [(4, 0, [Some(1), Some(1)]), (4, 3, [Some(4), Some(1)]), (1, 3, [Some(2), None])]
    {
        let mut scene = Scene::new(workers);
        (0..ready).for_each(|_| _ = scene.cluster.upload(1, 0));
        assert_eq!([claim_of(&mut scene), claim_of(&mut scene)], expected, "{workers} {ready}");
    }
    let mut scene = Scene::new(4);
    scene.pool.on_settings(4, false, 300_000);
    assert_eq!(claim_of(&mut scene), None, "a node that claims nothing");
}

fn upload(number: u128) -> Command {
    upload_command(number, 1, SystemClock::default().unix_ms())
}

/// Returns a pool that has read its size, because it has processed one event.
async fn working_pool() -> Bench {
    let bench = Bench::start(4, |_| {});
    bench.runner.gate.add_permits(100);
    bench.log.apply(upload(1));
    bench.completed(1).await;
    within(bench.gmp.status().clone().wait_for(|status| status.drained)).await;
    bench
}

#[tokio::test(flavor = "multi_thread")]
async fn the_claim_follows_the_file_in_its_entry_and_the_upload_gets_only_its_own_result() {
    let bench = working_pool().await;
    let before = bench.log.proposed().len();
    let applied = bench.gmp.log_for_uploads().propose_many(&[upload(2)]).await.unwrap();
    assert_eq!(applied.answers.len(), 1);
    bench.completed(2).await;
    let entries = bench.log.proposed().split_off(before);
    let entries: Vec<&[Command]> = entries.iter().map(Vec::as_slice).collect();
    assert!(
        matches!(entries[..], [[Command::Files(_), Command::Queue(Claim { .. })], [Command::Queue(Complete { .. })]]),
        "{entries:?}"
    );
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_event_runs_once_if_its_upload_loses_the_response_or_stops_waiting() {
    let bench = working_pool().await;
    let uploads = bench.gmp.log_for_uploads();
    bench.log.trouble_next(&[ProposalFault::AnswerLost]);
    uploads.propose(upload(2)).await.unwrap_err();
    bench.completed(2).await;
    within(bench.gmp.status().clone().wait_for(|status| status.drained)).await;

    // Two rounds without an answer would leave the pool none for itself.
    bench.log.hold(true);
    for number in [3, 4] {
        assert!(uploads.propose(upload(number)).now_or_never().is_none());
    }
    bench.log.hold(false);
    uploads.propose(upload(5)).await.unwrap();
    bench.completed(3).await;
    assert_eq!(*bench.runner.runs.lock(), [1, 2, 3].map(EventId));
    bench.end().await;
}
