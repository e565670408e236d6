//! One run: forms a cluster, injects faults while clients work, repairs the faults, and checks the result.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use flotilla_consensus::sim::DiskFaults;
use flotilla_consensus::{random_below, random_u64, seed_randomness};
use flotilla_model::{NodeId, State};
use tokio::time::sleep;

use crate::clients::Load;
use crate::copies;
use crate::layout::Layout;
use crate::members;
use crate::nemesis;
use crate::oracles::{Acknowledged, check_order, panics};
use crate::setup::{form_cluster, wait_until};
use crate::trace::{self, Trace};
use crate::wires::{DirectWires, MeshWires, Wires};
use crate::world::World;
use crate::zone_faults::any_zone;

/// Simulated time for all nodes to converge after the faults are repaired.
pub(crate) const CONVERGENCE: Duration = Duration::from_secs(30);

/// Simulated time until all work must be done.
const WORK: Duration = Duration::from_secs(60);

/// Longer than the time after which an absent voter is replaced.
const LONG_ABSENCE: Duration = Duration::from_secs(62);

/// The network between the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JoinedBy {
    Wires,
    Mesh,
}

impl JoinedBy {
    fn wires(self, nodes: Vec<NodeId>) -> Box<dyn Wires> {
        match self {
            Self::Wires => Box::new(DirectWires::new(nodes)),
            Self::Mesh => Box::new(MeshWires::new(nodes, random_u64())),
        }
    }
}

/// A violated invariant.
pub(crate) struct Failure {
    pub(crate) violation: String,
    pub(crate) trace: Trace,
}

/// Runs a seed with random faults on this thread.
pub(crate) fn run(seed: u64, joined_by: JoinedBy) -> Result<Trace, Failure> {
    run_scenario(seed, Layout::of_seed(seed), joined_by, live)
}

/// Runs any scenario on this thread.
pub(crate) fn run_scenario(
    seed: u64,
    layout: Layout,
    joined_by: JoinedBy,
    scenario: impl AsyncFnOnce(&Arc<World>),
) -> Result<Trace, Failure> {
    seed_randomness(seed);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    let world = runtime.block_on(async { World::new(layout, joined_by.wires(layout.nodes())) });
    let _log = trace::add_log(&world);
    panics::record();
    drop(catch_unwind(AssertUnwindSafe(|| runtime.block_on(scenario(&world)))));
    let panic = panics::first();
    match panic.or(world.violation()) {
        None => Ok(world.trace()),
        Some(violation) => Err(Failure { violation, trace: world.trace() }),
    }
}

async fn live(world: &Arc<World>) {
    form_cluster(world).await;
    let load = Load::start(world);
    nemesis::rage(world, Duration::from_millis(3000 + random_below(3000))).await;
    remedy(world).await;
    let layout = world.layout;
    let lost = if layout.has_zones() { layout.nodes_in(any_zone(world)) } else { vec![nemesis::any_node(world)] };
    if world.violation().is_none() {
        world.check("members", members::resolve_unknown_outcomes(world, CONVERGENCE).await);
        world.check("members", members::settle(world, &layout.nodes(), CONVERGENCE).await);
        lost.iter().for_each(|node| world.crash_node(*node));
    }
    load.stop(world).await;
    if world.violation().is_none() {
        check_loss(world, &lost).await;
    }
    if world.violation().is_none() {
        check_end(world).await;
    }
}

/// A run in which clients work for a few seconds without any fault.
pub(crate) async fn live_calmly(world: &Arc<World>) {
    form_cluster(world).await;
    let load = Load::start(world);
    sleep(Duration::from_secs(3)).await;
    load.stop(world).await;
    check_work_is_done(world).await;
    check_end(world).await;
}

/// Repairs all faults, and restarts dead nodes as their supervisor would.
pub(crate) async fn remedy(world: &Arc<World>) {
    world.note("all faults have ended");
    world.calm();
    // Give a log that has already failed time to end its process.
    sleep(Duration::from_millis(50)).await;
    for node in world.layout.nodes() {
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

/// The other nodes detect that a node or a zone is gone, and finish all work, including its share. Then the lost nodes return.
async fn check_loss(world: &Arc<World>, lost: &[NodeId]) {
    let nodes = world.layout.nodes();
    let others: Vec<NodeId> = nodes.iter().copied().filter(|node| !lost.contains(node)).collect();
    world.check("the loss of nodes", members::settle(world, &others, CONVERGENCE).await);
    check_work_is_done(world).await;
    if world.layout.has_zones() {
        world.check("the loss of a zone", check_survivors(world, others[0]).await);
    }
    // Members without a vote could now be given those of the lost zone.
    if world.layout.voters < nodes.len() && random_below(4) == 0 {
        sleep(LONG_ABSENCE).await;
        world.check("the long absence of a zone", members::settle(world, &others, CONVERGENCE).await);
    }
    for node in lost {
        start_again(world, *node).await;
    }
    world.check("the return of nodes", members::settle(world, &nodes, CONVERGENCE).await);
}

/// Checks that everything acknowledged can be read through a surviving node.
async fn check_survivors(world: &World, node: NodeId) -> Result<(), String> {
    let running = world.running().remove(&node).ok_or_else(|| format!("node {node} does not run"))?;
    let view = running.consensus.linearizable_view().await.map_err(|error| error.to_string())?;
    Acknowledged::check_read(&view.state, &world.oracles.acknowledged.happened())
}

pub(crate) async fn check_work_is_done(world: &World) {
    let is_done = || world.running().values().all(|running| unfinished(&running.consensus.view().state) == 0);
    if !wait_until(WORK, is_done).await {
        let queues: Vec<_> =
            world.running().values().map(|running| running.consensus.view().state.queue_statistics()).collect();
        world.check("events", Err(format!("work is never finished: {queues:#?}")));
    }
}

fn unfinished(state: &State) -> u64 {
    let queue = state.queue_statistics();
    queue.ready + queue.waiting + queue.blocked + queue.leased + queue.outcome_unknown + queue.dead
}

pub(crate) async fn check_end(world: &Arc<World>) {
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
        match world.oracles.zones.check_files(&world.layout, &view.state) {
            Ok(protected) => world.note(format!("{protected} files had to be in two zones")),
            Err(reason) => world.check(&context, Err(reason)),
        }
        world.check(&context, check_order(&view.state));
        world.check(&context, view.state.check_invariants().map_err(|violation| violation.to_string()));
        if view.index < highest {
            world.check(&context, Err(format!("it is at {}, but {highest} was applied before", view.index)));
        }
    }
    let indices = world.oracles.digests.count();
    let terms = world.oracles.leaders.terms();
    let steps = world.oracles.work.begun();
    world.note(format!("{indices} indices were seen, {terms} terms had a leader, {steps} steps were begun"));
    if indices < 20 || terms == 0 || steps == 0 {
        world.check("oracles", Err(format!("they saw only {indices} indices, {terms} leaders and {steps} steps")));
    }
}
