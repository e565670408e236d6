//! Elapsed and processor time. Linux adds a child's processor time to this process only when this process waits for the child.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};

/// `/proc` counts in hundredths of a second, whatever the kernel's own rate.
const TICK: Duration = Duration::from_millis(10);

pub(super) struct Stopwatch {
    started: Instant,
    processor_before: Duration,
}

#[derive(Clone, Copy)]
pub(super) struct Cost {
    pub(super) elapsed: Duration,
    pub(super) processor: Duration,
}

impl Stopwatch {
    pub(super) fn start() -> Result<Self> {
        Ok(Self { started: Instant::now(), processor_before: processor_time()? })
    }

    pub(super) fn read(&self) -> Result<Cost> {
        Ok(Cost { elapsed: self.started.elapsed(), processor: processor_time()? - self.processor_before })
    }
}

fn processor_time() -> Result<Duration> {
    let stat = std::fs::read_to_string("/proc/self/stat").context("cannot read /proc/self/stat")?;
    parse(&stat).context("/proc/self/stat has an unknown format")
}

/// Adds fields 14 to 17 of proc_pid_stat(5): the user and system time of the process, and of its children.
fn parse(stat: &str) -> Option<Duration> {
    let (_, from_field_3) = stat.rsplit_once(") ")?;
    let fields: Vec<&str> = from_field_3.split(' ').collect();
    fields.get(11..15)?.iter().map(|ticks| Some(TICK * ticks.parse().ok()?)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_times_of_the_process_and_its_children_are_added() {
        let stat = "7 (a) b) R 1 7 7 0 -1 4194304 88 99 5 6 1 20 300 4000 20 0 1";
        assert_eq!(parse(stat), Some(Duration::from_millis(43_210)));
        assert_eq!(parse("7 (a) R 1"), None);
    }
}
