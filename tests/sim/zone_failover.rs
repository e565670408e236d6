//! Times the failover of 2 + 2 + witness under load, after a single fault of a zone. Simulated time makes the limits exact.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use flotilla_consensus::random_below;
use flotilla_consensus::sim::LinkFaults;
use flotilla_model::{Command, NodeId};
use futures::future::try_join_all;
use tokio::time::{Instant, sleep};

use crate::clients::{Load, upload};
use crate::members;
use crate::setup::{form_cluster, wait_until};
use crate::simulation::{CONVERGENCE, check_end, check_work_is_done, remedy};
use crate::world::World;
use crate::zone_faults::ZoneFault;

/// The time that the surviving zone has to continue.
const FAILOVER: Duration = Duration::from_secs(2);
/// For how long TCP is assumed to keep sending without acknowledgements: two of Linux's shortest retransmission timeouts.
const TCP_STALLS_AFTER: Duration = Duration::from_millis(400);
/// The limit if a zone receives nothing but can keep sending, as through a proxy that acknowledges for it. Its messages count as contact.
const FAILOVER_WITHOUT_STALL: Duration = Duration::from_secs(5);
/// The time that a zone which is cut off has to notice that.
const WITHDRAWAL: Duration = Duration::from_millis(500);
/// For how long the term must stay the same afterwards.
const CALM: Duration = Duration::from_secs(4);

/// The zone of the first primary.
const FIRST: char = 'a';
const SECOND: char = 'b';

/// One fault of one zone.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ZoneCase {
    fault: ZoneFault,
    /// The zone that must be declared lost.
    zone: char,
    /// The witness receives the last entries of the primary, and the other zone does not.
    is_witness_ahead: bool,
    /// A zone that receives nothing stops sending after [`TCP_STALLS_AFTER`].
    stalls: bool,
}

impl ZoneCase {
    fn limit(self) -> Duration {
        match (self.fault, self.stalls) {
            (ZoneFault::CutInward, true) => FAILOVER + TCP_STALLS_AFTER,
            (ZoneFault::CutInward, false) => FAILOVER_WITHOUT_STALL,
            _ => FAILOVER,
        }
    }
}

const fn case(fault: ZoneFault, zone: char) -> ZoneCase {
    ZoneCase { fault, zone, is_witness_ahead: false, stalls: false }
}

/// The first cases, which differ most, run by default.
pub(crate) const USUAL_CASES: u64 = 3;

pub(crate) const ZONE_CASES: [ZoneCase; 13] = [
    case(ZoneFault::CutOff, FIRST),
    case(ZoneFault::CutFromOtherZones, SECOND),
    ZoneCase { is_witness_ahead: true, ..case(ZoneFault::CutOff, FIRST) },
    ZoneCase { is_witness_ahead: true, ..case(ZoneFault::Killed, FIRST) },
    case(ZoneFault::Killed, FIRST),
    case(ZoneFault::Killed, SECOND),
    case(ZoneFault::CutOff, SECOND),
    case(ZoneFault::CutOutward, FIRST),
    case(ZoneFault::CutOutward, SECOND),
    case(ZoneFault::CutInward, FIRST),
    case(ZoneFault::CutInward, SECOND),
    ZoneCase { stalls: true, ..case(ZoneFault::CutInward, FIRST) },
    ZoneCase { stalls: true, ..case(ZoneFault::CutInward, SECOND) },
];

pub(crate) async fn live(world: &Arc<World>, case: ZoneCase) {
    form_cluster(world).await;
    let delay_min = Duration::from_millis(2);
    let delay_max = Duration::from_millis(3);
    world.wires.set_faults(LinkFaults { delay_min, delay_max, losses_per_mille: 0 });
    let load = Load::start(world);
    sleep(Duration::from_millis(1_000 + random_below(500))).await;
    world.check(&format!("{case:?}"), fail_over(world, case).await);
    remedy(world).await;
    world.check("the return of a zone", members::settle(world, &world.layout.nodes(), CONVERGENCE).await);
    let has_returned = wait_until(CONVERGENCE, || world.cut_off.lock().is_empty()).await;
    world.check("the return of a zone", has_returned.then_some(()).ok_or_else(|| "a node stays cut off".to_owned()));
    load.stop(world).await;
    check_work_is_done(world).await;
    if world.violation().is_none() {
        check_end(world).await;
    }
}

async fn fail_over(world: &Arc<World>, case: ZoneCase) -> Result<(), String> {
    if world.primary() != Some(NodeId(1)) {
        return Err(format!("the primary is {:?} before the fault", world.primary()));
    }
    if case.is_witness_ahead {
        put_witness_ahead(world).await?;
    }
    case.fault.strike(world, case.zone);
    let start = Instant::now();
    if case.stalls {
        sleep(TCP_STALLS_AFTER).await;
        ZoneFault::CutOutward.strike(world, case.zone);
    }
    let lost = world.layout.nodes_in(case.zone);
    let others = world.layout.nodes_outside(case.zone);
    let knows_loss = |node: &NodeId| {
        let view = world.running()[node].consensus.view();
        view.state.members.values().all(|member| member.is_up() != lost.contains(&member.id))
    };
    let limit = case.limit();
    if !wait_until(limit - start.elapsed(), || others.iter().all(knows_loss)).await {
        return Err(format!("the zone is not declared lost within {limit:?}"));
    }
    let holders: Vec<NodeId> = others.iter().copied().filter(|node| !world.layout.is_witness(*node)).collect();
    try_join_all(holders.iter().map(|node| upload(world, *node, holders.clone()))).await?;
    let took = start.elapsed();
    println!("{case:?}: uploads continue after {} ms", took.as_millis());
    if took > limit {
        return Err(format!("uploads continue only after {took:?}"));
    }

    let expected: BTreeSet<NodeId> = lost.iter().copied().filter(|node| world.running().contains_key(node)).collect();
    let has_full_primary =
        || world.primary().is_some_and(|primary| others.contains(&primary) && !world.layout.is_witness(primary));
    let is_settled = || has_full_primary() && *world.cut_off.lock() == expected;
    if !wait_until(WITHDRAWAL, is_settled).await {
        return Err(format!("the primary is {:?}, and {:?} are cut off", world.primary(), world.cut_off.lock()));
    }
    let term = || others.iter().map(|node| world.running()[node].consensus.status().term).max();
    let first_term = term();
    if wait_until(CALM, || term() != first_term || !is_settled()).await {
        return Err(format!("the failover is not stable: term {first_term:?} became {:?}", term()));
    }
    Ok(())
}

/// Holds back the primary's messages to the second zone, until the witness has a longer log than that zone's nodes.
async fn put_witness_ahead(world: &Arc<World>) -> Result<(), String> {
    let primary = world.running()[&NodeId(1)].consensus.clone();
    let behind = world.layout.nodes_in(SECOND);
    behind.iter().for_each(|node| world.wires.cut(NodeId(1), *node));
    // Messages that are under way still arrive.
    sleep(Duration::from_millis(5)).await;
    drop(primary.propose(Command::Tick { now_ms: world.now_ms() }).await);
    let last = |node: NodeId| world.running()[&node].consensus.status().last_log_index;
    if behind.iter().all(|node| last(*node) < last(NodeId(5))) {
        Ok(())
    } else {
        Err("the witness is not ahead".to_owned())
    }
}
