//! Feeds operations to the writer: on a dedicated thread for a real disk, or in a task for a simulated one.
//!
//! The thread or task ends when the log is closed or its last handle is dropped, after finishing all queued operations.

use std::time::Duration;

use tokio::sync::mpsc;

use super::operation::Request;
use super::writer::Writer;
use crate::disk::{Disk, ExecutionMode};

/// Capacity of the queue; callers wait when it is full. An operation holds at most one Raft append.
pub(super) const QUEUE_OPERATIONS: usize = 1024;
/// No more operations are added to a frame once it reaches this size.
const FRAME_TARGET_BYTES: usize = 4 << 20;

/// The running writer, which can be awaited until it exits.
pub(super) enum WriterTask {
    Thread(std::thread::JoinHandle<()>),
    Task(tokio::task::JoinHandle<()>),
}

impl WriterTask {
    pub(super) fn start(disk: &dyn Disk, writer: Writer, queue: mpsc::Receiver<Request>) -> std::io::Result<Self> {
        match disk.pace() {
            ExecutionMode::Threads => {
                let thread = std::thread::Builder::new().name("log-writer".to_owned());
                Ok(Self::Thread(thread.spawn(move || run_thread(writer, queue))?))
            }
            ExecutionMode::Inline { .. } => Ok(Self::Task(tokio::spawn(run_task(writer, queue)))),
        }
    }

    pub(super) async fn ended(self) {
        // If the writer panicked, all its waiters have already received an error.
        match self {
            Self::Thread(thread) => drop(tokio::task::spawn_blocking(move || drop(thread.join())).await),
            Self::Task(task) => drop(task.await),
        }
    }
}

fn run_thread(mut writer: Writer, mut queue: mpsc::Receiver<Request>) {
    while !writer.is_closing()
        && let Some(first) = queue.blocking_recv()
    {
        let requests = drain(first, &mut queue);
        if let Some(written) = writer.write(requests) {
            writer.sync(written);
        }
    }
    writer.close();
}

async fn run_task(mut writer: Writer, mut queue: mpsc::Receiver<Request>) {
    while !writer.is_closing()
        && let Some(first) = queue.recv().await
    {
        let requests = drain(first, &mut queue);
        if let Some(written) = writer.write(requests) {
            tokio::time::sleep(writer.latency().unwrap_or(Duration::ZERO)).await;
            writer.sync(written);
        }
    }
    writer.close();
}

/// Collects the first request and all those queued after it. They share one sync.
fn drain(first: Request, queue: &mut mpsc::Receiver<Request>) -> Vec<Request> {
    let mut size_bytes = first.size_bytes();
    let mut requests = vec![first];
    while size_bytes < FRAME_TARGET_BYTES
        && let Ok(next) = queue.try_recv()
    {
        size_bytes += next.size_bytes();
        requests.push(next);
    }
    requests
}
