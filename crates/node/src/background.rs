//! The loops of a node that are no actors. Each runs as long as the node, as a task of its own, and again after a panic.

use std::sync::Arc;

use flotilla_files::DiskProbe;
use flotilla_loops::Loops;
use flotilla_tcp::Dialler;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::task::JoinHandle;

use crate::addresses;
use crate::data_dir::DataDir;
use crate::facts::Facts;
use crate::fitness::Health;
use crate::history::History;
use crate::replication::Replication;

/// The components that the background loops share.
pub(crate) struct Background {
    pub(crate) replication: Replication,
    pub(crate) health: Arc<Health>,
    pub(crate) disk: DiskProbe,
    pub(crate) history: History,
    pub(crate) facts: Arc<Facts>,
    pub(crate) dir: DataDir,
    pub(crate) dialler: Dialler,
}

type Run = fn(Arc<Background>) -> BoxFuture<'static, ()>;

const LOOPS: [(&str, Run); 7] = [
    ("replica-repair", |of| async move { of.replication.keep_copies().await }.boxed()),
    // By itself: the disk must get free also while copies are made for hours.
    ("contents-sweep", |of| async move { of.replication.keep_house().await }.boxed()),
    // By itself: a lost copy is not to wait for a large content that is re-read.
    ("contents-check", |of| async move { of.replication.keep_reading().await }.boxed()),
    // In a loop of its own: the fewer contents the state carries, the shorter are snapshots.
    ("carried-contents", |of| async move { of.replication.keep_writing().await }.boxed()),
    ("disk-probe", |of| async move { of.health.probe(&of.disk).await }.boxed()),
    ("history", |of| async move { of.history.keep(&of.facts).await }.boxed()),
    ("peer-addresses", |of| async move { of.keep_addresses().await }.boxed()),
];

impl Background {
    async fn keep_addresses(&self) {
        addresses::keep(&self.dir, &self.dialler, self.facts.node, self.facts.consensus.watch()).await;
    }

    /// The tasks end when the node aborts them.
    pub(crate) fn start(self, loops: &Loops) -> Vec<JoinHandle<()>> {
        let all = Arc::new(self);
        let start = |(name, run): (&str, Run)| {
            let all = Arc::clone(&all);
            tokio::spawn(loops.keep(name, move || run(Arc::clone(&all))).boxed())
        };
        LOOPS.into_iter().map(start).collect()
    }
}

#[cfg(test)]
mod tests;
