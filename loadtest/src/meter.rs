//! Processor usage during a measurement, split into the nodes, this program and all other processes.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};

/// `USER_HZ`, which is the same on every Linux that this program runs on.
const TICKS_PER_SECOND: f64 = 100.0;

pub(crate) struct Meter {
    nodes: Vec<u32>,
    nodes_s: f64,
    client_s: f64,
    machine: Machine,
}

/// CPU time used during an interval.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Usage {
    /// Seconds used by all nodes together.
    pub(crate) nodes_s: f64,
    /// Seconds used by this program.
    pub(crate) client_s: f64,
    /// Share of the machine used by other processes. Above a few percent, the measurement is unreliable.
    pub(crate) others_percent: f64,
}

/// CPU time of the whole machine since boot.
struct Machine {
    all_s: f64,
    busy_s: f64,
}

impl Usage {
    /// CPU time of all nodes per event, in microseconds, for `count` events.
    pub(crate) fn nodes_us_each(&self, count: u64) -> f64 {
        self.nodes_s * 1e6 / count as f64
    }

    /// CPU time of this program per event, in microseconds.
    pub(crate) fn client_us_each(&self, count: u64) -> f64 {
        self.client_s * 1e6 / count as f64
    }
}

impl Meter {
    /// `nodes` holds the nodes' process ids.
    pub(crate) fn start(nodes: Vec<u32>) -> Result<Self> {
        let client_s = process_cpu_s(std::process::id())?;
        Ok(Self { nodes_s: sum(&nodes)?, nodes, client_s, machine: Machine::read()? })
    }

    pub(crate) fn stop(self) -> Result<Usage> {
        let machine = Machine::read()?;
        let nodes_s = sum(&self.nodes)? - self.nodes_s;
        let client_s = process_cpu_s(std::process::id())? - self.client_s;
        let all_s = (machine.all_s - self.machine.all_s).max(1.0 / TICKS_PER_SECOND);
        let others_s = machine.busy_s - self.machine.busy_s - nodes_s - client_s;
        // The sums are rounded to whole ticks, so the result can be slightly negative on a quiet machine.
        let others_percent = (others_s / all_s * 100.0).max(0.0);
        Ok(Usage { nodes_s, client_s, others_percent })
    }
}

fn sum(processes: &[u32]) -> Result<f64> {
    processes.iter().map(|id| process_cpu_s(*id)).sum()
}

/// User and system time of a process with all its threads.
pub(crate) fn process_cpu_s(id: u32) -> Result<f64> {
    let file = format!("/proc/{id}/stat");
    let stat = std::fs::read_to_string(&file).with_context(|| format!("cannot read {file}"))?;
    // The program name, in parentheses, may contain any character.
    let fields: Vec<&str> = stat.rsplit(')').next().unwrap_or_default().split_whitespace().collect();
    ensure!(fields.len() > 13, "unexpected {file}");
    Ok((fields[11].parse::<f64>()? + fields[12].parse::<f64>()?) / TICKS_PER_SECOND)
}

/// The scheduler's times for the threads of a process, which can measure work that is shorter than a tick.
pub(crate) struct ThreadTimes {
    process_id: u32,
    process_s: f64,
    threads_ns: BTreeMap<PathBuf, u64>,
}

impl ThreadTimes {
    pub(crate) fn read(process_id: u32) -> Result<Self> {
        let process_s = process_cpu_s(process_id)?;
        let mut threads_ns = BTreeMap::new();
        for thread in std::fs::read_dir(format!("/proc/{process_id}/task"))? {
            let file = thread?.path().join("schedstat");
            // The thread may just have ended.
            let Ok(text) = std::fs::read_to_string(&file) else { continue };
            let used_ns: u64 = text.split_whitespace().next().context("unexpected schedstat")?.parse()?;
            threads_ns.insert(file, used_ns);
        }
        ensure!(!threads_ns.is_empty(), "the kernel reports no times of threads: use one with CONFIG_SCHED_INFO");
        Ok(Self { process_id, process_s, threads_ns })
    }

    pub(crate) fn used_since_ms(&self) -> Result<f64> {
        let now = Self::read(self.process_id)?;
        let mut used_ns = 0_u64;
        for (thread, total_ns) in &now.threads_ns {
            used_ns += total_ns.saturating_sub(self.threads_ns.get(thread).copied().unwrap_or(0));
        }
        // Only the time of the process includes threads that have ended. Rounding can add up to two ticks to it.
        let at_least_s = now.process_s - self.process_s - 2.0 / TICKS_PER_SECOND;
        Ok((used_ns as f64 / 1e6).max(at_least_s * 1000.0))
    }
}

impl Machine {
    fn read() -> Result<Self> {
        let stat = std::fs::read_to_string("/proc/stat").context("cannot read /proc/stat")?;
        let line = stat.lines().next().context("unexpected /proc/stat")?;
        // The fields are user, nice, system, idle, iowait, irq, softirq and steal. Guest time is included in user.
        let fields: Vec<f64> = line.split_whitespace().skip(1).take(8).map(str::parse).collect::<Result<_, _>>()?;
        ensure!(fields.len() == 8, "unexpected /proc/stat");
        let all: f64 = fields.iter().sum();
        Ok(Self { all_s: all / TICKS_PER_SECOND, busy_s: (all - fields[3] - fields[4]) / TICKS_PER_SECOND })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_times_of_this_machine_can_be_read() {
        let first = Machine::read().unwrap();
        let begun = process_cpu_s(std::process::id()).unwrap();
        let second = Machine::read().unwrap();
        assert!(second.all_s >= first.all_s && second.busy_s <= second.all_s);
        assert!(process_cpu_s(std::process::id()).unwrap() >= begun);
        assert!(process_cpu_s(u32::MAX).is_err());
    }
}
