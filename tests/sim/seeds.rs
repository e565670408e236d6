//! Selects the seeds and runs them on all processors.

use std::io::Write;
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

/// Real time after which a seed counts as hung. A seed normally takes seconds.
const HANGS_AFTER: Duration = Duration::from_secs(600);

fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} is no number: {text}")))
}

/// The seeds to run: `seeds_by_default` of them, unless the environment overrides that.
pub(crate) fn wanted(seeds_by_default: u64) -> Range<u64> {
    let first = number("SIM_FIRST_SEED").unwrap_or(0);
    first..first + number("SIM_SEEDS").unwrap_or(seeds_by_default)
}

/// Runs seeds until all are done or `failures_max` have failed, and returns the failures in seed order. Each run has its own thread.
pub(crate) fn run_all<E: Send>(
    seeds: Range<u64>,
    failures_max: usize,
    run: impl Fn(u64) -> Result<(), E> + Sync,
) -> Vec<(u64, E)> {
    let next = AtomicU64::new(seeds.start);
    let failed = Mutex::new(Vec::new());
    let work = || {
        while failed.lock().unwrap().len() < failures_max {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return;
            }
            if let Err(failure) = watched(seed, || run(seed)) {
                failed.lock().unwrap().push((seed, failure));
            }
        }
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(work);
        }
    });
    let mut failed = failed.into_inner().unwrap();
    failed.sort_by_key(|(seed, _)| *seed);
    failed
}

/// A task that never yields stops the simulated clock, so no timeout inside the run could end it.
fn watched<T>(seed: u64, run: impl FnOnce() -> T) -> T {
    let (_running, ended) = channel::<()>();
    std::thread::spawn(move || {
        if ended.recv_timeout(HANGS_AFTER) == Err(RecvTimeoutError::Timeout) {
            // Not `eprintln!`, because the test runner would capture the line.
            drop(writeln!(std::io::stderr(), "seed {seed} hangs: a task runs without ever waiting"));
            std::process::abort();
        }
    });
    run()
}
