//! Each node's two passes over the blobs: one copies them to their stores, and one verifies the objects so that the nodes can free the space.
//!
//! The passes take turns batch by batch, so space is freed long before a large backlog is copied.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_clock::now_ms;
use flotilla_model::{BlobId, BlobRecord, IntegrationName, NodeId, State};
use futures::future::join_all;
use tokio::task::{JoinError, spawn_blocking};

use super::requests::BATCH_BLOBS;
use super::rules::{MovePlanner, ObjectTask, StoreRule, store_rules};
use crate::automation::workers::BlobWorkers;
use crate::automation::{Automation, LOOK_EVERY};
use crate::passes::{BatchLimit, BlobScan, PassKind, Pick, ids_after};

/// A store has work all day, so these passes rest five times as long as others.
const COPIES: PassKind =
    PassKind { name: "object-copies", rest_per_blob: Duration::from_micros(300), ..PassKind::ON_DEMAND };
const EVICTIONS: PassKind = PassKind { name: "object-evictions", ..COPIES };
const BATCH: BatchLimit = BatchLimit { blobs: BATCH_BLOBS, bytes: 512 << 20 };
pub(super) const FAILURE_PAUSE: Duration = Duration::from_secs(10);
/// A pass that finds nothing for this long gives the other one its turn.
const SEARCH_TIME: Duration = Duration::from_millis(100);
/// Counting the backlog reads all blobs. The pause limits its cost to 1 % of a processor.
const COUNT_PAUSE_FACTOR: u32 = 100;

/// The blobs of a batch, by the position of their rule.
type Batch = BTreeMap<usize, Vec<BlobId>>;

/// One of the two passes.
struct MovePass {
    task: ObjectTask,
    scan: BlobScan,
    /// This node's due blobs at the last count, minus the blobs moved since then.
    backlog: u64,
    next_count: Instant,
    /// The stores that are left alone until a time, because they have failed.
    paused: BTreeMap<IntegrationName, Instant>,
}

impl MovePass {
    fn new(task: ObjectTask, scan: BlobScan) -> Self {
        Self { task, scan, backlog: 0, next_count: Instant::now(), paused: BTreeMap::new() }
    }

    /// Searches until a page has work. With one page for each batch of the other pass, ten million rows would take twenty minutes.
    fn search_pages(&mut self, state: &State, rules: &[StoreRule], node: NodeId) -> Option<Batch> {
        let started = Instant::now();
        loop {
            let batch = self.search(state, rules, node)?;
            if !batch.is_empty() || started.elapsed() >= SEARCH_TIME {
                return Some(batch);
            }
        }
    }

    /// Searches one page. `None` during a rest.
    fn search(&mut self, state: &State, rules: &[StoreRule], node: NodeId) -> Option<Batch> {
        let planner = MovePlanner::new(state, rules, node, now_ms());
        let task = self.task;
        let mut batch = Batch::new();
        let pick = |blob: BlobId, row: &BlobRecord| match planner.rule_for(task, blob, row) {
            None => Pick::Skip,
            Some(position) if self.paused.contains_key(&rules[position].name) => {
                Pick::Blocked("an object store is failing: see `flotilla integration list`")
            }
            Some(position) => {
                batch.entry(position).or_default().push(blob);
                Pick::Take { bytes: row.length }
            }
        };
        self.scan.search(now_ms(), BATCH, |after| candidates(state, task, after), pick)?;
        let started = Instant::now();
        if (!batch.is_empty() || self.backlog > 0) && started >= self.next_count {
            let due = candidates(state, task, None).filter(|(blob, row)| planner.rule_for(task, **blob, row).is_some());
            self.backlog = due.count() as u64;
            self.next_count = Instant::now() + started.elapsed() * COUNT_PAUSE_FACTOR;
        }
        Some(batch)
    }
}

/// The rows of a pass. Evictions read only blobs with an object: in the whole table, they would overtake the copies on their first page,
/// and free no more space until they had come round again.
fn candidates(
    state: &State,
    task: ObjectTask,
    after: Option<BlobId>,
) -> Box<dyn Iterator<Item = (&BlobId, &BlobRecord)> + '_> {
    let contents = &state.contents;
    if task == ObjectTask::Evict {
        let objects = contents.objects().range(ids_after(after));
        Box::new(objects.filter_map(move |(blob, _)| Some((blob, contents.get(blob)?))))
    } else {
        Box::new(contents.range(ids_after(after)))
    }
}

/// Changes when a rule does, or the division of the work.
fn occasion(state: &State, rules: &[StoreRule]) -> (Vec<u64>, usize) {
    let versions = rules.iter().filter_map(|rule| Some(state.integrations.get(&rule.name)?.version));
    (versions.collect(), BlobWorkers::of(state).count())
}

impl Automation {
    pub(in crate::automation) async fn move_contents(self) {
        let mut copies = MovePass::new(ObjectTask::Copy, self.passes.resume(COPIES));
        let mut evictions = MovePass::new(ObjectTask::Evict, self.passes.resume(EVICTIONS));
        let mut last = None;
        loop {
            let now = {
                let state = self.log.view().state;
                occasion(&state, &store_rules(&state, now_ms()))
            };
            if last.replace(now.clone()).is_some_and(|last| last != now) {
                for pass in [&mut copies, &mut evictions] {
                    pass.scan.begin_here();
                    pass.paused.clear();
                }
            }
            let (is_copying, is_evicting);
            (copies, is_copying) = self.advance_pass(copies).await;
            (evictions, is_evicting) = self.advance_pass(evictions).await;
            for pass in [&copies, &evictions] {
                self.passes.publish(&pass.scan, pass.backlog);
            }
            if !is_copying && !is_evicting {
                tokio::time::sleep(LOOK_EVERY).await;
            }
        }
    }

    fn moves_contents(&self, state: &State) -> bool {
        BlobWorkers::of(state).contains(self.node) && !state.members.is_handed_over() && !state.is_isolated()
    }

    /// Works off one batch. Returns whether the pass continues without a pause.
    async fn advance_pass(&self, mut pass: MovePass) -> (MovePass, bool) {
        let state = self.log.view().state;
        let rules = Arc::new(store_rules(&state, now_ms()));
        let may_have_work = |rule: &StoreRule| {
            let objects = state.contents.objects_at(rule.site.as_str());
            pass.task == ObjectTask::Copy || objects.kept > objects.only
        };
        if !rules.iter().any(may_have_work) || !self.moves_contents(&state) {
            pass.scan.idle(now_ms());
            pass.backlog = 0;
            return (pass, false);
        }
        pass.paused.retain(|_, until| *until > Instant::now());
        if rules.iter().all(|rule| pass.paused.contains_key(&rule.name)) {
            return (pass, false);
        }
        let own_rules = Arc::clone(&rules);
        let node = self.node;
        let searching = spawn_blocking(move || (pass.search_pages(&state, &own_rules, node), pass));
        let (batch, mut pass) = match searching.await.map_err(JoinError::try_into_panic) {
            Ok(searched) => searched,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The node is stopping.
            Err(Err(_)) => std::future::pending().await,
        };
        let Some(batch) = batch else { return (pass, false) };
        if !batch.is_empty() {
            self.passes.publish_backlog(&pass.scan, pass.backlog);
            self.move_batch(&mut pass, &rules, batch).await;
            self.passes.publish(&pass.scan, pass.backlog);
        }
        (pass, true)
    }

    async fn move_batch(&self, pass: &mut MovePass, rules: &[StoreRule], batch: Batch) {
        let task = pass.task;
        let moves = batch.into_iter().map(|(position, blobs)| async move {
            (position, self.carry_out(task, &rules[position].site, blobs).await)
        });
        let mut recorded = 0;
        let mut obstacle = None;
        for (position, outcome) in join_all(moves).await {
            let name = &rules[position].name;
            recorded += outcome.recorded;
            if outcome.recorded > 0 || outcome.failure.is_some() {
                self.services.note(name.as_str(), &outcome.failure.as_ref().map_or(Ok(()), Err));
            }
            if let Some(error) = outcome.failure {
                tracing::warn!(store = %name, %error, "contents could not be moved; the nodes keep their copies");
                obstacle = Some(format!("contents cannot be moved to {name}: {error}"));
            }
            if outcome.is_store_failing {
                pass.paused.insert(name.clone(), Instant::now() + FAILURE_PAUSE);
            }
        }
        pass.backlog = pass.backlog.saturating_sub(recorded);
        pass.scan.note(recorded > 0, obstacle);
    }
}
