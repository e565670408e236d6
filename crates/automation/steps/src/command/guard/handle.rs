//! The node's end of the socket to the guard process.

use std::io;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use flotilla_actors::ports::Fence;
use parking_lot::Mutex;

use super::{GUARD_ARGUMENT, INPUT_ENDED, Order, monotonic_ms, socket};

/// The running executable, even if its file has been replaced since.
const OWN_PROGRAM: &str = "/proc/self/exe";
/// How often the node sends the guard a new deadline for a program.
const TELL_EVERY: Duration = Duration::from_millis(250);
/// The node gets this long to stop its programs itself, so that it can record the reason.
const GRACE_MS: u64 = 100;

/// Starts the guard on first use.
#[derive(Default)]
pub struct Guard(Mutex<Option<GuardProcess>>);

struct GuardProcess {
    process: Child,
    orders: OwnedFd,
}

/// Programs may run while this node's fence is open.
#[derive(Clone, Copy)]
pub(crate) struct Limit<'a> {
    pub(crate) guard: &'a Guard,
    pub(crate) fence: &'a Fence,
    pub(crate) is_repeatable: bool,
}

impl GuardProcess {
    fn start() -> io::Result<Self> {
        let mut command = Command::new(OWN_PROGRAM);
        // Use a separate process group, so that signals for the node's group do not reach the guard.
        command.arg(GUARD_ARGUMENT).current_dir("/").env_clear().process_group(0);
        let (orders, other_end) = socket::pair()?;
        let process = command.stdin(other_end).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        Ok(Self { process, orders })
    }
}

/// The reaction to a socket that has no room for a message.
#[derive(Clone, Copy, PartialEq)]
enum WhenFull {
    /// The next message makes up for this one.
    Skip,
    ReplaceGuard,
}

impl Guard {
    fn tell(&self, line: &str, input: Option<BorrowedFd<'_>>, when_full: WhenFull) {
        let mut running = self.0.lock();
        if let Err(error) = tell(&mut running, line, input) {
            if when_full == WhenFull::Skip && running.is_some() && error.kind() == io::ErrorKind::WouldBlock {
                return;
            }
            tracing::warn!(%error, "the guard process is unavailable: programs would keep running if this node were killed or frozen");
            if let Some(mut former) = running.take() {
                // The guard process has exited or accepts no more input. The next order starts a new guard.
                let _ = former.process.kill();
                let _ = former.process.wait();
            }
        }
    }
}

fn tell(running: &mut Option<GuardProcess>, line: &str, input: Option<BorrowedFd<'_>>) -> io::Result<()> {
    let running = match running {
        Some(running) => running,
        None => running.insert(GuardProcess::start()?),
    };
    socket::send(&running.orders, line, input)
}

/// A program that is guarded until this is dropped.
pub(crate) struct GuardedProgram<'a> {
    limit: Limit<'a>,
    group: i32,
}

impl<'a> Limit<'a> {
    /// Starts guarding `group`, which has just been started. `input` stays open until [`GuardedProgram::end_input`].
    pub(crate) fn begin(self, group: i32, input: Option<BorrowedFd<'_>>) -> GuardedProgram<'a> {
        let guarded = GuardedProgram { limit: self, group };
        guarded.tell(input, WhenFull::ReplaceGuard);
        guarded
    }
}

impl GuardedProgram<'_> {
    fn tell(&self, input: Option<BorrowedFd<'_>>, when_full: WhenFull) {
        // Read the clock first, so that a freeze between the two reads makes the deadline earlier, not later.
        let now_ms = monotonic_ms();
        let left_ms = u64::try_from(self.limit.fence.left().as_millis()).unwrap_or(u64::MAX);
        let until_ms = now_ms.saturating_add(left_ms).saturating_add(GRACE_MS);
        let order = Order { group: self.group, until_ms, is_repeatable: self.limit.is_repeatable };
        self.limit.guard.tell(&order.line(), input, when_full);
    }

    /// Lets the program see the end of its input.
    pub(crate) fn end_input(&self) {
        self.limit.guard.tell(&format!("{INPUT_ENDED}{}", self.group), None, WhenFull::ReplaceGuard);
    }

    /// Extends the deadline while the fence is open. Never returns.
    pub(crate) async fn keep(&self) -> std::convert::Infallible {
        loop {
            tokio::time::sleep(TELL_EVERY).await;
            self.tell(None, WhenFull::Skip);
        }
    }
}

impl Drop for GuardedProgram<'_> {
    fn drop(&mut self) {
        // Never start a guard here, because the runtime may be shutting down.
        if let Some(running) = &*self.limit.guard.0.lock() {
            let ended = Order { group: self.group, until_ms: 0, is_repeatable: self.limit.is_repeatable };
            // If the write fails, the guard has either exited or will kill a group that no longer exists.
            let _ = socket::send(&running.orders, &ended.line(), None);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refresh_keeps_the_guard_if_the_socket_is_full() {
        let (orders, _unread) = socket::pair().unwrap();
        while socket::send(&orders, "order", None).is_ok() {}
        let guard = Guard(Mutex::new(Some(GuardProcess { process: Command::new("true").spawn().unwrap(), orders })));
        guard.tell("order", None, WhenFull::Skip);
        assert!(guard.0.lock().is_some());
        guard.tell("order", None, WhenFull::ReplaceGuard);
        assert!(guard.0.lock().is_none());
    }
}
