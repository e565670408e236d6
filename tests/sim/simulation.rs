//! One run: forms a cluster, injects faults while clients work, repairs the faults, and checks the result.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use flotilla_consensus::sim::DiskFaults;
use flotilla_consensus::{random_below, random_u64, seed_randomness};
use flotilla_model::{NodeId, State};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::clients;
use crate::copies;
use crate::members;
use crate::nemesis;
use crate::oracles::{check_order, panics};
use crate::setup::{form_cluster, wait_until};
use crate::small_files;
use crate::trace::{self, Trace};
use crate::wires::{DirectWires, MeshWires, Wires};
use crate::world::{NODES, World};

const WRITERS: u64 = 2;
/// Simulated time for all nodes to converge after the faults are repaired.
const CONVERGENCE: Duration = Duration::from_secs(30);

/// Simulated time until all work must be done.
const WORK: Duration = Duration::from_secs(60);

/// The network between the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JoinedBy {
    Wires,
    Mesh,
}

impl JoinedBy {
    fn wires(self) -> Box<dyn Wires> {
        match self {
            Self::Wires => Box::new(DirectWires::new()),
            Self::Mesh => Box::new(MeshWires::new(random_u64())),
        }
    }
}

/// A violated invariant.
pub(crate) struct Failure {
    pub(crate) violation: String,
    pub(crate) trace: Trace,
}

/// Runs a seed on this thread.
pub(crate) fn run(seed: u64, joined_by: JoinedBy) -> Result<Trace, Failure> {
    seed_randomness(seed);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    let world = runtime.block_on(async { World::new(joined_by.wires()) });
    let _log = trace::add_log(&world);
    panics::record();
    drop(catch_unwind(AssertUnwindSafe(|| runtime.block_on(live(&world)))));
    let panic = panics::first();
    match panic.or(world.violation()) {
        None => Ok(world.trace()),
        Some(violation) => Err(Failure { violation, trace: world.trace() }),
    }
}

async fn live(world: &Arc<World>) {
    form_cluster(world).await;
    let stop = CancellationToken::new();
    tokio::spawn(clients::answer(Arc::clone(world)));
    tokio::spawn(small_files::write(Arc::clone(world)));
    let mut tasks: Vec<_> =
        (1..=WRITERS).map(|client| tokio::spawn(clients::write(Arc::clone(world), client, stop.clone()))).collect();
    tasks.push(tokio::spawn(clients::read(Arc::clone(world), stop.clone())));

    nemesis::rage(world, Duration::from_millis(3000 + random_below(3000))).await;
    remedy(world).await;
    let lost = NODES[random_below(NODES.len() as u64) as usize];
    if world.violation().is_none() {
        world.check("members", members::settle(world, &NODES, CONVERGENCE).await);
        world.crash_node(lost);
    }
    stop.cancel();
    for task in tasks {
        if let Err(error) = task.await {
            world.check("clients", Err(error.to_string()));
        }
    }
    if world.violation().is_none() {
        check_loss(world, lost).await;
    }
    if world.violation().is_none() {
        check_end(world).await;
    }
}

/// Repairs all faults, and restarts dead nodes as their supervisor would.
async fn remedy(world: &Arc<World>) {
    world.note("all faults have ended");
    world.calm();
    // Give a log that has already failed time to end its process.
    sleep(Duration::from_millis(50)).await;
    for node in NODES {
        if !world.running().contains_key(&node) {
            start_again(world, node).await;
        }
    }
}

async fn start_again(world: &Arc<World>, node: NodeId) {
    copies::replace_damaged(world, node);
    world.disks[&node].set_faults(DiskFaults::default());
    world.start_node(node).await;
}

/// Two nodes detect that the third is gone and finish all work, including its share. Then the third node returns.
async fn check_loss(world: &Arc<World>, lost: NodeId) {
    let others: Vec<NodeId> = NODES.into_iter().filter(|node| *node != lost).collect();
    world.check("the loss of a node", members::settle(world, &others, CONVERGENCE).await);
    let is_done = || world.running().values().all(|running| unfinished(&running.consensus.view().state) == 0);
    if !wait_until(WORK, is_done).await {
        let queues: Vec<_> =
            world.running().values().map(|running| running.consensus.view().state.queue_statistics()).collect();
        world.check("events", Err(format!("work is never finished: {queues:#?}")));
    }
    start_again(world, lost).await;
    world.check("the return of a node", members::settle(world, &NODES, CONVERGENCE).await);
}

fn unfinished(state: &State) -> u64 {
    let queue = state.queue_statistics();
    queue.ready + queue.waiting + queue.blocked + queue.leased + queue.outcome_unknown + queue.dead
}

async fn check_end(world: &Arc<World>) {
    let have_converged = wait_until(CONVERGENCE, || {
        let indices: BTreeSet<_> = world.running().values().map(|node| node.consensus.status().applied_index).collect();
        let lasts: BTreeSet<_> = world.running().values().map(|node| node.consensus.status().last_log_index).collect();
        indices.len() == 1 && indices == lasts
    })
    .await;
    if !have_converged {
        let statuses: Vec<_> = world.running().values().map(|node| node.consensus.status()).collect();
        return world.check("convergence", Err(format!("the nodes do not come together: {statuses:#?}")));
    }
    let highest = world.oracles.digests.highest_index();
    for (node, running) in world.running() {
        let view = running.consensus.view();
        let context = format!("the end, node {node}");
        world.check(&context, world.oracles.digests.view(node, &view));
        world.check(&context, world.oracles.acknowledged.check_end(&view.state));
        let small = world.oracles.acknowledged.small_files();
        world.check(&context, world.blob_disks.check_end(&view.state, &small));
        world.check(&context, check_order(&view.state));
        world.check(&context, view.state.check_invariants().map_err(|violation| violation.to_string()));
        if view.index < highest {
            world.check(&context, Err(format!("it is at {}, but {highest} was applied before", view.index)));
        }
    }
    let (indices, terms) = (world.oracles.digests.count(), world.oracles.leaders.terms());
    let steps = world.oracles.work.begun();
    world.note(format!("{indices} indices were seen, {terms} terms had a leader, {steps} steps were begun"));
    if indices < 20 || terms == 0 || steps == 0 {
        world.check("oracles", Err(format!("they saw only {indices} indices, {terms} leaders and {steps} steps")));
    }
}
