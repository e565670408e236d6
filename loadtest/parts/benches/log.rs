//! Benchmarks the write path on one node with a real disk: append, sync, commit, apply.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use criterion::{Criterion, Throughput};
use flotilla_consensus::disk::DirectoryDisk;
use flotilla_consensus::{Config, Consensus, PeerAddress, TrafficClass, Transport, TransportError};
use flotilla_model::NodeId;
use futures::future::BoxFuture;

use crate::{BATCH, runtime, state};

const NODE: NodeId = NodeId(1);

pub(crate) fn measure(criterion: &mut Criterion) {
    let runtime = runtime();
    let dir = tempfile::tempdir().unwrap();
    let consensus = runtime.block_on(start(dir.path()));
    let mut group = criterion.benchmark_group("log");
    for count in [1, BATCH] {
        group.throughput(Throughput::Elements(count as u64));
        group.bench_function(format!("commit-{count}"), |bencher| {
            bencher.iter(|| runtime.block_on(commit(&consensus, count)));
        });
    }
    group.finish();
    runtime.block_on(consensus.shutdown());
}

/// A stub network: a single node has no peers to call.
struct Nobody;

impl Transport for Nobody {
    fn call(
        &self,
        to: NodeId,
        _: TrafficClass,
        _: Vec<Bytes>,
        _: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move { Err(TransportError::Unreachable { reason: format!("there is no node {to}") }) })
    }
}

async fn start(dir: &std::path::Path) -> Consensus {
    let disk = Arc::new(DirectoryDisk::open(dir).unwrap());
    let consensus = Consensus::start(Config::new(NODE), disk, Arc::new(Nobody)).await.unwrap();
    let address = PeerAddress { name: "node-1".to_owned(), address: "node-1:44431".to_owned() };
    consensus.initialize(address).await.unwrap();
    for command in state::setup() {
        consensus.propose(command).await.unwrap().outcome.unwrap();
    }
    consensus
}

/// Commits `count` commands concurrently, so that they share log entries and syncs.
async fn commit(consensus: &Consensus, count: usize) {
    let mut tasks = tokio::task::JoinSet::new();
    for _ in 0..count {
        let consensus = consensus.clone();
        // Each command replaces a row, so the state does not grow.
        tasks.spawn(async move { consensus.propose(state::set_parameter()).await.unwrap().outcome.unwrap() });
    }
    while let Some(done) = tasks.join_next().await {
        done.unwrap();
    }
}
