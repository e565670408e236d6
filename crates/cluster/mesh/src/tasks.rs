//! The tasks of a mesh, which all run on the runtime that opened it.
//!
//! The peers may be set from an actor's own thread. If links ran there, they would share the thread with that actor, and every message
//! would wake it.

use std::future::Future;

use futures::FutureExt;
use tokio::runtime::Handle;
use tokio_util::task::TaskTracker;

#[derive(Clone)]
pub(crate) struct Tasks {
    tracker: TaskTracker,
    runtime: Handle,
}

impl Tasks {
    /// Creates a set of tasks on the current runtime.
    pub(crate) fn here() -> Self {
        Self { tracker: TaskTracker::new(), runtime: Handle::current() }
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        // The future is boxed because tokio's task code is compiled separately for each future type.
        self.tracker.spawn_on(task.boxed(), &self.runtime);
    }

    /// Runs the caller's future in place, and tracks it as one of these tasks.
    pub(crate) async fn run(&self, task: impl Future<Output = ()>) {
        self.tracker.track_future(task).await;
    }

    /// Waits until all tasks have ended. No new task should start after this call.
    pub(crate) async fn ended(&self) {
        self.tracker.close();
        self.tracker.wait().await;
    }
}
