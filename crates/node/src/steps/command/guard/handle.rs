//! The node's end of the pipe.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::time::Duration;

use flotilla_actors::ports::Fence;
use parking_lot::Mutex;

use super::{GUARD_ARGUMENT, Order, monotonic_ms};

/// The program that runs, also when its file was replaced meanwhile.
const OWN_PROGRAM: &str = "/proc/self/exe";
/// How often the guard is told that a program may go on.
const TELL_EVERY: Duration = Duration::from_millis(250);
/// The node itself ends its programs in time, and knows why, if it can.
const GRACE_MS: u64 = 100;

/// Starts the guard when it is needed first.
#[derive(Default)]
pub(crate) struct Guard(Mutex<Option<Running>>);

struct Running {
    process: Child,
    /// Never blocks. An order is shorter than what a pipe takes at once: it goes whole or not at all.
    orders: ChildStdin,
}

/// Programs may run while this node's fence is open.
#[derive(Clone, Copy)]
pub(crate) struct Limit<'a> {
    pub(crate) guard: &'a Guard,
    pub(crate) fence: &'a Fence,
}

impl Running {
    fn start() -> io::Result<Self> {
        let mut command = Command::new(OWN_PROGRAM);
        // A group of its own: what is sent to the node's is not meant for it.
        command.arg(GUARD_ARGUMENT).current_dir("/").env_clear().process_group(0);
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let orders = process.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
        rustix::io::ioctl_fionbio(&orders, true)?;
        Ok(Self { process, orders })
    }

    fn tell(&self, order: Order) -> io::Result<()> {
        (&self.orders).write(order.line().as_bytes()).map(drop)
    }
}

impl Guard {
    fn tell(&self, order: Order) {
        let mut running = self.0.lock();
        if let Err(error) = tell(&mut running, order) {
            tracing::warn!(%error, "nobody would end the programs of this node if it were killed or frozen");
            if let Some(mut former) = running.take() {
                // The guard process has exited or accepts no more input. The next order starts a new one.
                let _ = former.process.kill();
                let _ = former.process.wait();
            }
        }
    }
}

fn tell(running: &mut Option<Running>, order: Order) -> io::Result<()> {
    let running = match running {
        Some(running) => running,
        None => running.insert(Running::start()?),
    };
    running.tell(order)
}

/// A program that is guarded until this is dropped.
pub(crate) struct Guarded<'a> {
    limit: Limit<'a>,
    group: i32,
}

impl<'a> Limit<'a> {
    /// `group` was started just now.
    pub(crate) fn begin(self, group: i32) -> Guarded<'a> {
        let guarded = Guarded { limit: self, group };
        guarded.tell();
        guarded
    }
}

impl Guarded<'_> {
    fn tell(&self) {
        // The clock first: a process that is frozen in between names an earlier end.
        let now_ms = monotonic_ms();
        let left_ms = u64::try_from(self.limit.fence.left().as_millis()).unwrap_or(u64::MAX);
        let until_ms = now_ms.saturating_add(left_ms).saturating_add(GRACE_MS);
        self.limit.guard.tell(Order { group: self.group, until_ms });
    }

    /// Puts the end off as long as the fence is open. Never ends by itself.
    pub(crate) async fn keep(&self) -> std::convert::Infallible {
        loop {
            tokio::time::sleep(TELL_EVERY).await;
            self.tell();
        }
    }
}

impl Drop for Guarded<'_> {
    fn drop(&mut self) {
        // Never starts a guard: this may be the end of the runtime, too.
        if let Some(running) = &*self.limit.guard.0.lock() {
            let ended = Order { group: self.group, until_ms: 0 };
            // A guard that does not take it has ended, or kills a group that is gone.
            let _ = running.tell(ended);
        }
    }
}
