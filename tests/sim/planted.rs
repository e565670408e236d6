//! A simulation that finds nothing may be blind. So bugs are put in on purpose, one after the other, and each has to be found.

use flotilla_model::PlantedBug;

use crate::seeds;
use crate::simulation::{self, JoinedBy};

const SEEDS_MAX: u64 = 1_000;

#[test]
#[expect(clippy::print_stdout, reason = "the test's report")]
fn every_planted_bug_is_found() {
    let is_missed = |bug: &PlantedBug| {
        bug.plant();
        let run = |seed| simulation::run(seed, JoinedBy::Wires).map(drop).map_err(|failure| failure.violation);
        let Some((seed, violation)) = seeds::run_all(0..SEEDS_MAX, 1, run).into_iter().next() else { return true };
        PlantedBug::remove();
        assert_eq!(run(seed), Ok(()), "seed {seed} fails without {bug:?} too");
        println!("{bug:?}: found by seed {seed}: {violation}");
        false
    };
    // The last ones are found soonest.
    let missed: Vec<_> = PlantedBug::ALL.into_iter().rev().filter(is_missed).collect();
    assert!(missed.is_empty(), "not found within {SEEDS_MAX} seeds: {missed:?}");
}
