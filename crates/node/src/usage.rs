//! The load of this machine's processors, and the CPU time and memory that this process uses.
//!
//! Low-priority work counts as load too. Otherwise the pool would treat that time as idle and keep starting more low-priority work.

use std::time::{Duration, Instant};

use flotilla_actors::ports::CpuLoad;
use flotilla_api::ProcessStatus;
use parking_lot::Mutex;
use rustix::time::{ClockId, clock_gettime};

use crate::memory_limit::memory_limit_bytes;

/// The averaging window: short enough for the pool to see the effect of its last growth step, and long enough for the kernel's resolution
/// of 10 ms.
const WINDOW: Duration = Duration::from_millis(200);

/// The time since boot, in ticks summed over all processors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Ticks {
    total: u64,
    idle: u64,
}

#[derive(Debug, Clone, Copy)]
struct Reading {
    at: Instant,
    ticks: Ticks,
    /// The utilisation in the window before this reading.
    busy_share: Option<f64>,
}

/// Reads on demand, at most once per window.
#[derive(Debug, Default)]
pub(crate) struct ProcStat(Mutex<Option<Reading>>);

impl CpuLoad for ProcStat {
    fn busy_share(&self) -> Option<f64> {
        let mut latest = self.0.lock();
        let now = Instant::now();
        if let Some(reading) = latest.filter(|reading| now.duration_since(reading.at) < WINDOW) {
            return reading.busy_share;
        }
        let ticks = parse(&std::fs::read_to_string("/proc/stat").ok()?)?;
        let busy_share = latest.and_then(|before| busy_share(before.ticks, ticks));
        *latest = Some(Reading { at: now, ticks, busy_share });
        busy_share
    }
}

/// Parses the first line: `cpu`, then user, nice, system, idle, iowait, irq, softirq, steal (proc(5)). Guest time is already included in
/// user and nice.
fn parse(text: &str) -> Option<Ticks> {
    let fields = text.lines().next()?.strip_prefix("cpu ")?.split_whitespace();
    let ticks: Vec<u64> = fields.take(8).map_while(|field| field.parse().ok()).collect();
    let [_, _, _, idle, waiting, ..] = ticks[..] else { return None };
    Some(Ticks { total: ticks.iter().sum(), idle: idle + waiting })
}

fn busy_share(before: Ticks, after: Ticks) -> Option<f64> {
    let total = after.total.checked_sub(before.total).filter(|total| *total > 0)?;
    // The kernel's idle time may decrease slightly.
    let idle = after.idle.saturating_sub(before.idle).min(total);
    Some(1.0 - idle as f64 / total as f64)
}

/// The current usage; `None` if the kernel does not report it.
pub(crate) fn process_usage() -> Option<ProcessStatus> {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    let cpu_ms = u64::try_from(time.tv_sec).ok()? * 1000 + u64::try_from(time.tv_nsec).ok()? / 1_000_000;
    let resident_bytes = resident_bytes(&std::fs::read_to_string("/proc/self/status").ok()?)?;
    Some(ProcessStatus { cpu_ms_total: cpu_ms, resident_bytes, memory_limit_bytes: memory_limit_bytes() })
}

/// The line `VmRSS:    1234 kB` of `/proc/self/status` (proc(5)).
fn resident_bytes(text: &str) -> Option<u64> {
    let value = text.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = value.trim().strip_suffix("kB")?.trim().parse().ok()?;
    kib.checked_mul(1024)
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn the_first_line_of_proc_stat_is_parsed() {
        let text = "cpu  10 20 30 400 50 6 7 8 9 1\ncpu0 1 2 3 4 5 6 7 8 9 1\nintr 5\n";
        assert_eq!(parse(text), Some(Ticks { total: 531, idle: 450 }));
        assert_eq!(parse("cpu  10 20 30 400 50"), Some(Ticks { total: 510, idle: 450 }), "an old kernel");
        for wrong in ["", "cpu", "cpu  1 2 3", "cpu  a b c d e", "intr 1 2 3 4 5 6 7 8"] {
            assert_eq!(parse(wrong), None, "{wrong:?}");
        }
    }

    #[test]
    fn the_busy_share_is_computed_from_two_readings() {
        let ticks = |total, idle| Ticks { total, idle };
        for (before, after, expected) in [
            (ticks(100, 50), ticks(200, 50), Some(1.0)),
            (ticks(100, 50), ticks(200, 150), Some(0.0)),
            (ticks(100, 50), ticks(200, 100), Some(0.5)),
            (ticks(100, 50), ticks(200, 49), Some(1.0)),
            (ticks(100, 50), ticks(100, 50), None),
            (ticks(100, 50), ticks(90, 50), None),
        ] {
            assert_eq!(busy_share(before, after), expected, "{before:?} {after:?}");
        }
    }

    #[test]
    fn the_cpu_load_of_this_machine_can_be_read() {
        let load = ProcStat::default();
        assert_eq!(load.busy_share(), None, "one reading says nothing");
        assert!(load.0.lock().is_some_and(|reading| reading.ticks.total > 0));
    }

    #[test]
    fn resident_memory_is_parsed_from_the_process_status() {
        assert_eq!(resident_bytes("Name:\tx\nVmRSS:\t    1234 kB\nVmData: 1 kB\n"), Some(1_263_616));
        for wrong in ["", "VmRSS:", "VmRSS: 12", "VmRSS: x kB", "VmRSS: 99999999999999999999 kB"] {
            assert_eq!(resident_bytes(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn the_resource_usage_of_this_process_can_be_read() {
        let usage = process_usage().unwrap();
        assert!(usage.resident_bytes > 100_000, "{usage:?}");
        assert!(usage.memory_limit_bytes > Some(usage.resident_bytes), "{usage:?}");
    }
}
