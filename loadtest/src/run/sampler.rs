//! Samples the resource usage of the nodes' processes every second.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use flotilla_client::Client;
use futures::future::join_all;
use tokio::sync::watch;
use tokio::time::MissedTickBehavior;

use crate::driver::{Processes, Target};
use crate::meter::process_cpu_s;
use crate::process::state_and_memory;
use crate::report::run::{NodeRecord, Sample};

/// A frozen node must not delay the samples of the other nodes.
const ASK_TIMEOUT: Duration = Duration::from_millis(500);
const NETWORK: [&str; 4] = [
    "flotilla_gateway_in_bytes_total",
    "flotilla_gateway_out_bytes_total",
    "flotilla_mesh_sent_bytes_total",
    "flotilla_mesh_received_bytes_total",
];
const MIB: f64 = (1 << 20) as f64;

/// Counters of a process since it was started.
#[derive(Clone, Copy)]
struct Reading {
    process: u32,
    at: Instant,
    cpu_s: f64,
    read_bytes: f64,
    write_bytes: f64,
    /// `None` if the node did not respond.
    network_bytes: Option<f64>,
}

/// Takes samples until it is stopped.
pub(crate) async fn sample(
    processes: Processes,
    target: Arc<Target>,
    begun: Instant,
    mut stop: watch::Receiver<bool>,
) -> Vec<NodeRecord> {
    let mut records: Vec<NodeRecord> = Vec::new();
    let mut readings: Vec<Option<Reading>> = Vec::new();
    let mut clock = tokio::time::interval(Duration::from_secs(1));
    clock.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => return records,
            _ = clock.tick() => {}
        }
        let now: Vec<_> = processes.lock().clone();
        // Add records for nodes that have joined. Nodes that have left keep their positions.
        for number in records.len() + 1..=now.len() {
            records.push(NodeRecord { name: format!("node {number}"), samples: Vec::new() });
            readings.push(None);
        }
        let entrances = target.entrances();
        let network = entrances.iter().map(async |node| (node.number, network_bytes(&node.administrator).await));
        let network: HashMap<u16, Option<f64>> = join_all(network).await.into_iter().collect();
        for (index, ((process, record), before)) in now.into_iter().zip(&mut records).zip(&mut readings).enumerate() {
            let at_s = begun.elapsed().as_secs_f64();
            let number = u16::try_from(index + 1).unwrap_or(u16::MAX);
            let network_bytes = network.get(&number).copied().flatten();
            let reading = process.and_then(|process| Reading::take(process, network_bytes).ok());
            let sample = reading.map_or(Sample { at_s, ..Sample::default() }, |now| now.since(before.as_ref(), at_s));
            record.samples.push(sample);
            *before = reading;
        }
    }
}

impl Reading {
    fn take(process: u32, network_bytes: Option<f64>) -> Result<Self> {
        let file = format!("/proc/{process}/io");
        let io = std::fs::read_to_string(&file).with_context(|| format!("cannot read {file}"))?;
        let value =
            |name: &str| io.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap_or(0.0);
        Ok(Self {
            process,
            at: Instant::now(),
            cpu_s: process_cpu_s(process)?,
            read_bytes: value("read_bytes:"),
            write_bytes: value("write_bytes:"),
            network_bytes,
        })
    }

    /// The first sample of a process has no rates.
    fn since(&self, before: Option<&Self>, at_s: f64) -> Sample {
        let (state, resident_mib) = state_and_memory(self.process).unwrap_or_default();
        let count = |folder| std::fs::read_dir(format!("/proc/{}/{folder}", self.process)).map_or(0, Iterator::count);
        let is_up = !matches!(state, 'T' | 'Z');
        let threads = count("task") as u32;
        let open_files = count("fd") as u32;
        let mut sample = Sample { at_s, is_up, resident_mib, threads, open_files, ..Sample::default() };
        if let Some(before) = before.filter(|before| before.process == self.process) {
            let elapsed_s = (self.at - before.at).as_secs_f64().max(1e-3);
            let rate = |now: f64, before: f64| (now - before).max(0.0) / elapsed_s;
            sample.cpu_percent = rate(self.cpu_s, before.cpu_s) * 100.0;
            sample.disk_read_mib_s = rate(self.read_bytes, before.read_bytes) / MIB;
            let network = self.network_bytes.zip(before.network_bytes);
            sample.network_mib_s = network.map_or(0.0, |(now, before)| rate(now, before)) / MIB;
            sample.disk_write_mib_s = rate(self.write_bytes, before.write_bytes) / MIB;
        }
        sample
    }
}

/// The node's own count of bytes exchanged with partners and other nodes since it started.
async fn network_bytes(client: &Client) -> Option<f64> {
    let text = tokio::time::timeout(ASK_TIMEOUT, client.metrics()).await.ok()?.ok()?;
    let counted = text.lines().filter(|line| NETWORK.iter().any(|name| line.starts_with(name)));
    Some(counted.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum())
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn running_processes_count_as_up_and_missing_ones_as_down() {
        let processes: Processes = Arc::new(Mutex::new(vec![Some(std::process::id()), None]));
        let target = Arc::new(Target::new(&std::collections::BTreeSet::new()).unwrap());
        let (stop, stopped) = watch::channel(false);
        let sampler = tokio::spawn(sample(processes, target, Instant::now(), stopped));
        tokio::time::sleep(Duration::from_millis(1200)).await;
        stop.send(true).unwrap();
        let records = sampler.await.unwrap();
        assert_eq!(records.iter().map(|record| record.name.as_str()).collect::<Vec<_>>(), ["node 1", "node 2"]);
        assert!(records[0].samples.len() >= 2);
        assert!(records[0].samples.iter().all(|sample| sample.is_up && sample.resident_mib > 1.0));
        assert!(records[1].samples.iter().all(|sample| !sample.is_up && sample.resident_mib == 0.0));
    }
}
