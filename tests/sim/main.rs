//! The seeded simulation: decisions, consensus, log, model and network of three nodes in one deterministic process.
//!
//! Disks lose unsynced writes when a node is killed, messages are delayed and lost, links are cut, members are about to leave and stay.
//! At the end all is mended, then one node is lost: the others must notice it and finish its work. When it is back, the nodes must come to
//! one state, and nothing that was acknowledged may be missing.
//!
//! There are two scenarios, which differ in what joins the nodes. Over wires made for the simulation each message is delayed
//! or lost by itself, which is the harder test of consensus and fast. Over the mesh (its handshakes, admission, lanes, frames
//! and back-off, on a network in memory) connections break, stall and are made anew, as in a real node.
//!
//! A seed decides everything: the same seed gives the same run, event by event, over the mesh too. That needed: selects that
//! are biased or take turns, no `watch` where several wait (tokio wakes them in random order), no order of a `HashMap`, a
//! seed for the pauses between dials, times counted from the start of each link. Keys, signatures and nonces are truly
//! random in each run, as TLS must have them, and change nothing that the trace shows: bytes are carried in pieces of up to
//! 16 KiB, the delay of a piece does not depend on its length, and a handshake's flight fits into one piece however long
//! its signatures are. Certificates are checked against the real clock; it decides nothing as long as they are valid.
//!
//! Each node decides by the real cores of its failure detector, membership, ticker and pool of workers (`actors/`). Their supervised
//! actors are absent, and so is the bulk lane with its files.
//!
//! `cargo xtask sim --seeds 2000` runs many seeds, with our crates optimised. A seed that fails leaves its trace in a file, and the command
//! that repeats it. With the feature `planted-bugs` the simulation has to find bugs that are put in on purpose: `cargo xtask sim --planted`.
//!
//! `SIM_SEEDS` says how many seeds to run (by default a few, for CI), `SIM_FIRST_SEED` where to begin. `SIM_LOG=openraft=debug` adds
//! log lines to the trace.
//!
//! | file | subject |
//! |---|---|
//! | `seeds`, `simulation`, `setup`, `world`, `trace` | a run |
//! | `actors`, `wires` | the nodes' decisions and connections |
//! | `clients`, `small_files` | the load |
//! | `nemesis`, `copies`, `members` | the faults |
//! | `oracles`, `planted` | the checks, and bugs that they must find |

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod actors;
mod clients;
mod copies;
mod members;
mod nemesis;
mod oracles;
#[cfg(feature = "planted-bugs")]
mod planted;
mod seeds;
mod setup;
mod simulation;
mod small_files;
mod trace;
mod wires;
mod world;

use simulation::{Failure, JoinedBy};
use trace::Trace;

/// When so many seeds fail, further ones would only take time.
const FAILURES_MAX: usize = 10;

#[expect(clippy::print_stdout, reason = "the test's report")]
fn run_seeds(seeds_by_default: u64, joined_by: JoinedBy, test: &str) {
    let failed = seeds::run_all(seeds::wanted(seeds_by_default), FAILURES_MAX, |seed| {
        let Failure { violation, trace } = match simulation::run(seed, joined_by) {
            Ok(trace) => {
                // Shown with `--nocapture`: equal in every process.
                println!("seed {seed}: run {:016x}", trace.hash());
                return Ok(());
            }
            Err(failure) => failure,
        };
        let path = trace.write(&format!("{joined_by:?}-{seed}.txt").to_lowercase()).unwrap();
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
        let (first, second) = (run(seed), run(seed));
        if let Some((line, one, other)) = first.difference(&second) {
            panic!("seed {seed} differs at event {line}:\n{one}\n{other}");
        }
        first.hash()
    });
    assert_ne!(one, other);
}

#[test]
fn nothing_acknowledged_is_lost_whatever_happens() {
    run_seeds(20, JoinedBy::Wires, "nothing_acknowledged_is_lost_whatever_happens");
}

#[test]
fn nothing_acknowledged_is_lost_over_the_mesh() {
    run_seeds(4, JoinedBy::Mesh, "nothing_acknowledged_is_lost_over_the_mesh");
}

#[test]
fn the_same_seed_gives_the_same_run() {
    check_same([3, 4], JoinedBy::Wires);
}

#[test]
fn the_same_seed_gives_the_same_run_over_the_mesh() {
    check_same([3, 4], JoinedBy::Mesh);
}
