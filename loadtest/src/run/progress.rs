//! The progress line of a run. It is updated every second on a terminal, and every ten seconds otherwise.

use std::fmt::Write as _;
use std::io::{IsTerminal, Write as _};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tokio::time::MissedTickBehavior;

use super::recorder::Recorder;

const ELSEWHERE_EACH: u64 = 10;

/// Shows the progress line until it is stopped.
#[expect(clippy::print_stderr, reason = "live progress of a command")]
pub(crate) async fn show(
    loads: Vec<(String, Arc<Recorder>)>,
    begun: Instant,
    duration_s: f64,
    mut stop: watch::Receiver<bool>,
) {
    let is_terminal = std::io::stderr().is_terminal();
    let mut clock =
        tokio::time::interval_at(tokio::time::Instant::now() + Duration::from_secs(1), Duration::from_secs(1));
    clock.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => break,
            _ = clock.tick() => {}
        }
        let now = begun.elapsed();
        let mut line = format!("{:>5} of {duration_s:.0} s", now.as_secs());
        for (name, recorder) in &loads {
            let glance = recorder.glance(now);
            // Writing to a string does not fail.
            let _ = write!(line, " | {name} {}/s p99 {:.1} ms", glance.rate, glance.p99_ms);
            if glance.failed > 0 {
                let _ = write!(line, ", {} failed", glance.failed);
            }
        }
        if is_terminal {
            eprint!("\r\x1b[2K{line}");
            // Progress output is best effort.
            let _ = std::io::stderr().flush();
        } else if now.as_secs().is_multiple_of(ELSEWHERE_EACH) {
            eprintln!("{line}");
        }
    }
    if is_terminal {
        eprintln!();
    }
}
