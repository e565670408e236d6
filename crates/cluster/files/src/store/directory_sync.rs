//! Makes file names durable, with one directory sync for all waiting callers.

use std::{fs::File, io, sync::Arc, thread};

use flotilla_supervised_tasks::Loops;
use tokio::sync::{mpsc, oneshot};

use crate::{Counters, DiskGate, DiskOperation, StoreError};

/// How many renames may wait for a sync. Each belongs to one waiting upload; further uploads block on the channel.
const QUEUE_BOUND: usize = 1024;

type Reply = oneshot::Sender<Result<(), StoreError>>;

pub(crate) struct DirectorySync {
    queue: mpsc::Sender<Reply>,
}

impl DirectorySync {
    /// The thread ends when the handle is dropped.
    pub(crate) fn start(
        directory: File,
        gate: Arc<dyn DiskGate>,
        counters: Arc<Counters>,
        loops: Loops,
    ) -> io::Result<Self> {
        const NAME: &str = "blob-directory";
        let (queue, mut waiting) = mpsc::channel::<Reply>(QUEUE_BOUND);
        thread::Builder::new()
            .name(NAME.into())
            .spawn(move || loops.keep_blocking(NAME, || run(&directory, gate.as_ref(), &counters, &mut waiting)))?;
        Ok(Self { queue })
    }

    /// Returns when every rename before the call is durable.
    pub(crate) async fn sync(&self) -> Result<(), StoreError> {
        let (reply, answer) = oneshot::channel();
        self.queue.send(reply).await.map_err(|_| StoreError::Closed)?;
        answer.await.map_err(|_| StoreError::Closed)?
    }
}

fn run(directory: &File, gate: &dyn DiskGate, counters: &Counters, waiting: &mut mpsc::Receiver<Reply>) {
    while let Some(first) = waiting.blocking_recv() {
        let mut replies = vec![first];
        while let Ok(reply) = waiting.try_recv() {
            replies.push(reply);
        }
        Counters::add(&counters.directory_syncs, 1);
        let result = gate
            .before(DiskOperation::Sync, 0)
            .and_then(|()| directory.sync_all())
            .map_err(StoreError::io("sync the blob directory"));
        for reply in replies {
            // If the receiver is gone, the upload was abandoned.
            let _ = reply.send(result.clone());
        }
    }
}
