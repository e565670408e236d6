//! Generates the rounds. Each round depends only on the seed and its number, and is a valid scenario for `flotilla-loadtest run`.

use std::fmt::Write;

use rand::RngExt;
use rand::SeedableRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha8Rng;

use super::faults::{Fault, FaultCompatibility};

/// Positions of the nodes in a three-node cluster.
const PLACES: [usize; 3] = [1, 2, 3];
/// The longest that a client may wait for a response. Faults last a few seconds, so a longer wait means that the cluster is stuck on
/// something else.
const GAP_MAX_MS: u32 = 18_000;
/// The time in which the queue must empty after a round.
const DRAIN_S: u32 = 40;
/// A round without time limits still fails if its queue is stuck.
const UNTIMED_DRAIN_S: u32 = 300;

/// The faults and the scenario of one round.
pub(super) struct Plan {
    pub(super) faults: Vec<Fault>,
    pub(super) scenario: String,
}

impl Plan {
    pub(super) fn names(&self) -> String {
        self.faults.iter().map(|fault| fault.name()).collect::<Vec<_>>().join(" + ")
    }
}

/// Failures are retried quickly, and no number of crashes turns an event into a dead letter.
const PARAMETERS: &str = r#"
[cluster]
nodes = 3

[cluster.parameters]
"EventQueue.retryDelayInterval" = "1"
"EventQueue.maxRetryDelayInterval" = "2"
"EventQueue.internalRetryDelayInterval" = "1"
"EventQueue.maxRetryCount" = "100"
"EventQueue.poisonLimit" = "100"
"Files.uploadLifetime" = "600"
"#;

/// The loads of a round: name, kind, operations per second, and extra TOML lines.
const LOADS: [(&str, &str, f64, &str); 7] = [
    ("uploads", "upload", 10.0, "size = { median = '8 KiB', sigma = 1.5, max = '1 MiB' }\nwork = 'checksum'\nGAP"),
    ("renames", "rename", 3.0, ""),
    ("deletions", "delete", 3.0, ""),
    ("refusals", "refusal", 1.0, ""),
    ("parts", "resumable", 1.0, "size = '8 KiB'"),
    ("orders", "event", 15.0, ORDERS),
    ("payments", "event", 8.0, "work = { webhooks = { ms = 10, unanswered_every = 97 } }"),
];
const ORDERS: &str = "ordering_keys = 10\n\
    work = { webhooks = { steps = 2, idempotent = true, ms = 10, slow_every = 41, slow_ms = 3500, unanswered_every = 83 } }";
/// Histories per second. Each lasts several seconds, so every fault overlaps several of them.
const HISTORY_RATE: f64 = 1.0;
/// The minimum rate, so that each load performs at least one operation even in the shortest round.
const RATE_MIN: f64 = 0.5;
/// Up to this rate, operations are evenly spaced, because random arrivals could leave a round without any.
const EVEN_UP_TO: f64 = 2.0;

/// The amount of load in each round.
#[derive(Clone, Copy, Debug)]
pub(super) struct Workload {
    /// Multiplier for the rates of all loads.
    pub(super) rate: f64,
    pub(super) has_histories: bool,
    /// Whether a slow cluster fails the round.
    pub(super) is_timed: bool,
}

impl Workload {
    fn loads(self, gap: &str) -> String {
        let histories = self.has_histories.then_some(("partners", "history", HISTORY_RATE, ""));
        let text = |(name, kind, rate, more): (&str, &str, f64, &str)| {
            let rate = (rate * self.rate).max(RATE_MIN);
            let arrivals = if rate <= EVEN_UP_TO { "even" } else { "poisson" };
            let more = more.replace("GAP", gap);
            format!("\n[[load]]\nname = '{name}'\nkind = '{kind}'\nrate = {rate:.2}\narrivals = '{arrivals}'\n{more}\n")
        };
        LOADS.into_iter().chain(histories).map(text).collect()
    }
}

/// A scenario that holds only the parameters shared by the clusters of all rounds.
pub(super) fn settings() -> String {
    let loads = Workload { rate: 1.0, has_histories: false, is_timed: false }.loads("");
    format!("description = 'parameters'\nduration_s = 1\n{PARAMETERS}{loads}")
}

/// Each fault takes a turn as a round's first fault, so that none is left out. The round's other faults are random.
pub(super) fn plan(seed: u64, number: u32, faults: &[Fault], workload: Workload) -> Plan {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut order = faults.to_vec();
    order.shuffle(&mut random);
    random.set_stream(number.into());
    let first = order[number as usize % order.len()];
    let faults = with_company(first, faults, &mut random);

    let mut places = PLACES;
    places.shuffle(&mut random);
    let mut moments = String::new();
    // Changes that wait for other faults to end come last, because they would delay everything after them.
    let mut sorted = faults.clone();
    sorted.sort_by_key(|fault| (*fault == Fault::JoinAndLeave, fault.company() == FaultCompatibility::Alone));
    for (index, fault) in sorted.iter().enumerate() {
        let s = 1.0 + index as f64 * random.random_range(0..=12_u32) as f64 / 10.0;
        moments.push_str(&fault.moments(places[index], s, &mut random));
    }
    // No gap limit for the restore faults: clients have to wait while folders are copied and the cluster has no majority.
    let limits_gap = workload.is_timed && faults.iter().all(|fault| fault.company() != FaultCompatibility::Alone);
    let gap = if limits_gap { format!("expect = {{ gap_ms = {GAP_MAX_MS} }}") } else { String::new() };
    let drain_s = if workload.is_timed { DRAIN_S } else { UNTIMED_DRAIN_S };
    let names = faults.iter().map(|fault| fault.name()).collect::<Vec<_>>().join(", ");
    let mut scenario = String::new();
    // Writing to a string does not fail.
    let _ = write!(
        scenario,
        "description = \"Round {number} of seed {seed}: {names}\"\nseed = {}\nduration_s = 6\nuntil_done = true\ndrain_s = {drain_s}\n\
         {PARAMETERS}{}{moments}",
        // Runs with different seeds get different histories. TOML has no numbers above 2^63.
        (seed % (1 << 40)) * 1_000_000 + u64::from(number),
        workload.loads(&gap),
    );
    Plan { faults, scenario }
}

fn with_company(first: Fault, faults: &[Fault], random: &mut ChaCha8Rng) -> Vec<Fault> {
    let count = *[1, 2, 2, 2, 3].choose(random).unwrap_or(&1);
    let mut chosen = vec![first];
    let fits = |fault: &Fault, chosen: &[Fault]| {
        let has_disk = chosen.iter().any(|other| other.company() == FaultCompatibility::NoOtherDisk);
        match fault.company() {
            FaultCompatibility::Any => !chosen.contains(fault),
            FaultCompatibility::NoOtherDisk => !has_disk,
            FaultCompatibility::Alone => false,
        }
    };
    while first.company() != FaultCompatibility::Alone && chosen.len() < count {
        let others: Vec<Fault> = faults.iter().copied().filter(|fault| fits(fault, &chosen)).collect();
        let Some(next) = others.choose(random) else { break };
        chosen.push(*next);
    }
    chosen
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use clap::ValueEnum;

    use super::*;
    use crate::scenario::Scenario;

    #[test]
    fn only_a_timed_round_limits_the_time_without_an_acknowledgement() {
        for is_timed in [true, false] {
            let plan = plan(1, 1, &[Fault::Kill], Workload { rate: 1.0, has_histories: true, is_timed });
            let scenario = Scenario::parse("round", &plan.scenario).unwrap();
            assert_eq!(scenario.loads.iter().any(|load| load.expect.gap_ms.is_some()), is_timed);
        }
    }

    #[test]
    fn every_round_is_a_valid_and_reproducible_scenario() {
        let faults = Fault::value_variants();
        let mut seen = BTreeSet::new();
        for number in 1..=500 {
            let workload =
                Workload { rate: if number % 2 == 0 { 1.0 } else { 0.01 }, has_histories: true, is_timed: true };
            let plan = super::plan(7, number, faults, workload);
            let scenario = Scenario::parse("round", &plan.scenario).unwrap_or_else(|error| panic!("{error:#}"));
            assert!(scenario.timeline.len() >= plan.faults.len() && scenario.until_done);
            assert!(scenario.loads.len() == LOADS.len() + 1 && scenario.loads.iter().all(|load| load.rate >= RATE_MIN));
            assert_eq!(plan.scenario, super::plan(7, number, faults, workload).scenario);
            assert_ne!(plan.scenario, super::plan(8, number, faults, workload).scenario);
            let disks = plan.faults.iter().filter(|fault| fault.company() == FaultCompatibility::NoOtherDisk).count();
            assert!(disks <= 1 && (1..=3).contains(&plan.faults.len()), "{:?}", plan.faults);
            seen.extend(plan.faults);
        }
        assert_eq!(seen.len(), faults.len());
        assert!(Scenario::parse("settings", &settings()).unwrap().cluster.parameters.len() > 3);
    }
}
