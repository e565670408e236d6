//! Starts and stops all clients of a run.

use std::sync::Arc;

use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::{operator, reader, writer};
use crate::small_files;
use crate::world::World;

const WRITERS: u64 = 2;

/// The clients that write and read. The operator, and the nodes' writing of small files, continue until the simulation ends.
pub(crate) struct Load {
    stop: CancellationToken,
    tasks: Vec<JoinHandle<()>>,
}

impl Load {
    pub(crate) fn start(world: &Arc<World>) -> Self {
        let stop = CancellationToken::new();
        tokio::spawn(operator::answer(Arc::clone(world)));
        tokio::spawn(small_files::write(Arc::clone(world)));
        let write = |client| tokio::spawn(writer::write(Arc::clone(world), client, stop.clone()));
        let mut tasks: Vec<_> = (1..=WRITERS).map(write).collect();
        tasks.push(tokio::spawn(reader::read(Arc::clone(world), stop.clone())));
        Self { stop, tasks }
    }

    /// Waits until every request has its response.
    pub(crate) async fn stop(self, world: &World) {
        self.stop.cancel();
        for task in self.tasks {
            if let Err(error) = task.await {
                world.check("clients", Err(error.to_string()));
            }
        }
    }
}
