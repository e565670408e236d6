//! Runs disk calls on the appropriate thread.

use std::io;
use std::thread;

use rustix::process::{getpriority_process, setpriority_process};
use rustix::thread::gettid;
use tokio::sync::oneshot;

use super::{Disk, ExecutionMode};

/// Under load, a thread with this niceness gets about a tenth of a normal thread's CPU time (sched(7): each step is a factor of 1.25).
const NICENESS: i32 = 10;

/// Runs `work` on a blocking thread for a real disk, or in the current task for a simulated one. A panic is returned as an error.
pub(crate) async fn run_blocking<T, F>(disk: &dyn Disk, work: F) -> io::Result<T>
where
    T: Send + 'static,
    F: FnOnce() -> io::Result<T> + Send + 'static,
{
    match disk.pace() {
        ExecutionMode::Threads => tokio::task::spawn_blocking(work).await.map_err(io::Error::other)?,
        ExecutionMode::Inline { latency } => {
            tokio::time::sleep(latency).await;
            work()
        }
    }
}

/// Like [`run_blocking`], but on a low-priority thread. For long background work that no client is waiting for.
pub(crate) async fn run_giving_way<T, F>(disk: &dyn Disk, name: &str, work: F) -> io::Result<T>
where
    T: Send + 'static,
    F: FnOnce() -> io::Result<T> + Send + 'static,
{
    if matches!(disk.pace(), ExecutionMode::Inline { .. }) {
        return run_blocking(disk, work).await;
    }
    let (answer, answered) = oneshot::channel();
    thread::Builder::new().name(name.to_owned()).spawn(move || {
        if let Err(error) = lower_thread_priority() {
            tracing::debug!(%error, "cannot lower the thread's priority");
        }
        // The receiver is gone if the node is stopping.
        let _ = answer.send(work());
    })?;
    answered.await.map_err(|_| io::Error::other("the background thread panicked"))?
}

/// On Linux, priority is per thread, and these calls accept a thread id in place of a process id.
fn lower_thread_priority() -> io::Result<()> {
    let own = Some(gettid());
    setpriority_process(own, getpriority_process(own)? + NICENESS)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::DirectoryDisk;

    fn niceness() -> i32 {
        getpriority_process(Some(gettid())).unwrap()
    }

    #[tokio::test]
    async fn background_work_runs_at_low_priority_and_reports_panics_as_errors() {
        let folder = tempfile::tempdir().unwrap();
        let disk = DirectoryDisk::open(folder.path()).unwrap();
        let name_and_niceness = || Ok((thread::current().name().map(str::to_owned), niceness()));
        let (name, lowered) = run_giving_way(&disk, "long", name_and_niceness).await.unwrap();
        // 19 is the lowest priority.
        assert_eq!((name.as_deref(), lowered), (Some("long"), (niceness() + NICENESS).min(19)));
        run_giving_way(&disk, "long", || -> io::Result<()> { panic!("told to") }).await.unwrap_err();
    }
}
