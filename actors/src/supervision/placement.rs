//! Named Arbiters. Each is a thread with a single-threaded tokio runtime, named after its group so that a profile or `top -H` shows which
//! actors use the CPU. (actix numbers its own Arbiter threads and offers no way to name them.)

use std::collections::BTreeMap;
use std::io;
use std::thread::JoinHandle;

use actix_rt::{ArbiterHandle, System};
use parking_lot::Mutex;
use thiserror::Error;

/// An Arbiter could not be started.
#[derive(Debug, Error)]
pub(super) enum PlacementError {
    /// The operating system could not create the thread.
    #[error("cannot start the thread of actor group {group}")]
    Thread { group: String, source: io::Error },
    /// The thread ended before it was ready.
    #[error("the thread of actor group {group} ended before it was ready")]
    NotReady { group: String },
}

struct ThreadGroup {
    system: System,
    arbiter: ArbiterHandle,
    thread: JoinHandle<()>,
}

/// All Arbiters of a supervisor.
#[derive(Default)]
pub(super) struct Placement {
    groups: Mutex<BTreeMap<String, ThreadGroup>>,
}

impl Placement {
    /// Returns the Arbiter of a group. It is started on first use, and restarted if it has ended.
    pub(super) fn arbiter(&self, group: &str) -> Result<ArbiterHandle, PlacementError> {
        let mut groups = self.groups.lock();
        if let Some(running) = groups.get(group)
            && running.arbiter.alive()
            && !running.thread.is_finished()
        {
            return Ok(running.arbiter.clone());
        }
        let started = start(group)?;
        let arbiter = started.arbiter.clone();
        groups.insert(group.to_owned(), started);
        Ok(arbiter)
    }

    /// Stops all threads, and joins them if `wait` is set. This blocks, so do not call it from async code.
    pub(super) fn end_all(&self, wait: bool) {
        let groups = std::mem::take(&mut *self.groups.lock());
        let threads: Vec<_> = groups
            .into_values()
            .map(|group| {
                group.system.stop();
                group.thread
            })
            .collect();
        if wait {
            for thread in threads {
                // Ignore the result: a thread that panicked has also ended.
                let _ = thread.join();
            }
        }
    }
}

fn start(group: &str) -> Result<ThreadGroup, PlacementError> {
    let (ready, is_ready) = std::sync::mpsc::sync_channel(1);
    let thread = std::thread::Builder::new()
        .name(group.to_owned())
        .spawn(move || {
            let runner = System::new();
            let system = System::current();
            let arbiter = system.arbiter().clone();
            if ready.send((system, arbiter)).is_ok()
                && let Err(error) = runner.run()
            {
                tracing::error!(%error, "the Arbiter of an actor group ended");
            }
        })
        .map_err(|source| PlacementError::Thread { group: group.to_owned(), source })?;
    let (system, arbiter) = is_ready.recv().map_err(|_| PlacementError::NotReady { group: group.to_owned() })?;
    Ok(ThreadGroup { system, arbiter, thread })
}
