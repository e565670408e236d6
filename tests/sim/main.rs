//! The seeded simulation: the decision logic, consensus, log, model and network of a cluster in one deterministic process.
//!
//! Disks lose unsynced writes when a node is killed, messages are delayed and lost, links stall or are cut, and members start to leave
//! and then stay. At the end all faults are repaired, and then one node is lost: the others must detect that and finish its work.
//! When it returns, the nodes must converge on one state, and nothing that was acknowledged may be missing.
//!
//! Even seeds run three nodes without zones. Odd seeds run up to seven nodes in zones (`layout`): faults then also hit whole zones, and a
//! whole zone is lost at the end. Every acknowledged file must survive any one zone, and no zone may hold a majority of the votes.
//!
//! There are two scenarios, which differ in how the nodes are connected. Over simulated wires, each message is delayed or lost
//! independently, which is fast and is the harder test of consensus. Over the mesh (with its handshakes, admission, traffic classes, frames and
//! back-off, on an in-memory network), connections break, stall and are re-established, as in a real node.
//!
//! The seed determines everything: the same seed gives the same run, event by event, even over the mesh. This requires:
//!
//! - selects that are biased or take turns, which `cargo xtask tidy` checks;
//! - no `watch` with several waiters, because tokio wakes them in random order;
//! - no dependence on `HashMap` order;
//! - a seed for the pauses between dials;
//! - times that count from the start of each link.
//!
//! Keys, signatures and nonces are truly random in each run, as TLS requires, but they do not affect the trace. Bytes are carried in pieces
//! of up to 16 KiB, the delay of a piece does not depend on its length, and a handshake flight fits into one piece however long its
//! signatures are. Certificates are checked against the real clock, which has no effect as long as they are valid.
//!
//! Each node runs the real cores of its failure detector, membership, ticker and worker pool (`actors/`). The supervised actors around them
//! are not simulated, nor are the bulk connections with their files.
//!
//! `cargo xtask sim --seeds 2000` runs many seeds, with our crates optimised. A failing seed writes its trace to a file and prints the
//! command that repeats it. With the feature `planted-bugs`, the simulation must find deliberately inserted bugs: `cargo xtask sim
//! --planted`.
//!
//! `SIM_SEEDS` sets the number of seeds (by default a few, for CI), and `SIM_FIRST_SEED` the first one. `SIM_LOG=openraft=debug` adds log
//! lines to the trace.
//!
//! | file | subject |
//! |---|---|
//! | `seeds`, `simulation`, `setup`, `layout`, `world`, `trace` | a run |
//! | `zone_failover` | a run with a single fault of a zone, whose failover is timed |
//! | `actors`, `wires` | the nodes' decisions and connections |
//! | `clients`, `small_files` | the load |
//! | `nemesis`, `stalls`, `zone_faults`, `copies`, `members` | the faults |
//! | `oracles`, `planted` | the checks, and bugs that they must find |

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod actors;
mod clients;
mod copies;
mod layout;
mod members;
mod nemesis;
mod oracles;
#[cfg(feature = "planted-bugs")]
mod planted;
mod seeds;
mod setup;
mod simulation;
mod small_files;
mod stalls;
mod trace;
mod wires;
mod world;
mod zone_failover;
mod zone_faults;

use std::sync::Arc;

use layout::Layout;
use simulation::{Failure, JoinedBy};
use trace::Trace;
use world::World;
use zone_failover::{USUAL_CASES, ZONE_CASES};

/// Stop after this many failed seeds. Running more would only waste time.
const FAILURES_MAX: usize = 10;

fn run_seeds(seeds_by_default: u64, test: &str, run: impl Fn(u64) -> Result<Trace, Failure> + Sync) {
    let failed = seeds::run_all(seeds::wanted(seeds_by_default), FAILURES_MAX, |seed| {
        let Failure { violation, trace } = match run(seed) {
            Ok(trace) => {
                // Shown with `--nocapture`. The hash is the same in every process.
                println!("seed {seed}: run {:016x}", trace.hash());
                return Ok(());
            }
            Err(failure) => failure,
        };
        let path = trace.write(&format!("{test}-{seed}.txt")).unwrap();
        println!("seed {seed}: {violation}\nall events: {}", path.display());
        println!("repeat it with: cargo xtask sim --first {seed} --seeds 1 {test}");
        Err(())
    });
    let seeds: Vec<u64> = failed.into_iter().map(|(seed, ())| seed).collect();
    assert!(seeds.is_empty(), "failed seeds: {seeds:?}");
}

fn check_same(seeds: [u64; 2], joined_by: JoinedBy) {
    let run = |seed| -> Trace {
        simulation::run(seed, joined_by).unwrap_or_else(|failure| panic!("seed {seed}: {}", failure.violation))
    };
    let [one, other] = seeds.map(|seed| {
        let first = run(seed);
        let second = run(seed);
        if let Some((line, one, other)) = first.difference(&second) {
            panic!("seed {seed} differs at event {line}:\n{one}\n{other}");
        }
        first.hash()
    });
    assert_ne!(one, other);
}

#[test]
fn nothing_acknowledged_is_lost_under_any_fault() {
    // Fourteen seeds run each layout once.
    run_seeds(14, "nothing_acknowledged_is_lost_under_any_fault", |seed| simulation::run(seed, JoinedBy::Wires));
}

#[test]
fn nothing_acknowledged_is_lost_over_the_mesh() {
    run_seeds(4, "nothing_acknowledged_is_lost_over_the_mesh", |seed| simulation::run(seed, JoinedBy::Mesh));
}

#[test]
fn one_zone_continues_when_the_other_fails() {
    run_seeds(USUAL_CASES, "one_zone_continues_when_the_other_fails", |seed| {
        let case = ZONE_CASES[seed as usize % ZONE_CASES.len()];
        let scenario = async |world: &Arc<World>| zone_failover::live(world, case).await;
        simulation::run_scenario(seed, Layout::RECOMMENDED, JoinedBy::Mesh, scenario)
    });
}

#[test]
fn files_are_found_in_one_zone_unless_the_members_have_zones() {
    let violation = |sets_zones| {
        let layout = Layout { sets_zones, ..Layout::RECOMMENDED };
        simulation::run_scenario(0, layout, JoinedBy::Wires, simulation::live_calmly).err().map(|it| it.violation)
    };
    assert_eq!(violation(true), None);
    let found = violation(false).unwrap_or_default();
    assert!(found.contains("would be lost with zone"), "{found}");
}

#[test]
fn the_same_seed_gives_the_same_run() {
    check_same([3, 4], JoinedBy::Wires);
}

#[test]
fn the_same_seed_gives_the_same_run_over_the_mesh() {
    check_same([3, 4], JoinedBy::Mesh);
}
