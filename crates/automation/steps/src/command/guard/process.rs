//! The guard process.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::AsFd;
use std::process::ExitCode;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::unix::pipe::Receiver;

use super::{Order, monotonic_ms};

/// With nothing to guard, the process only waits for orders.
const NOTHING_TO_DO: Duration = Duration::from_secs(3600);

/// The guarded process groups and their deadlines.
#[derive(Debug, Default)]
struct GuardedGroups(BTreeMap<i32, u64>);

impl GuardedGroups {
    fn take(&mut self, order: Order) {
        match order.until_ms {
            0 => self.0.remove(&order.group),
            until_ms => self.0.insert(order.group, until_ms),
        };
    }

    /// Removes and returns the process groups whose deadline has passed, so each is returned only once.
    fn overdue(&mut self, now_ms: u64) -> Vec<i32> {
        self.0.extract_if(.., |_, until_ms| *until_ms <= now_ms).map(|(group, _)| group).collect()
    }

    fn next_end(&self, now_ms: u64) -> Duration {
        let next_ms = self.0.values().min().map(|until_ms| until_ms.saturating_sub(now_ms));
        next_ms.map_or(NOTHING_TO_DO, Duration::from_millis)
    }
}

fn kill(groups: Vec<i32>) {
    for group in groups.into_iter().filter_map(Pid::from_raw) {
        // An error only means that the group is already gone.
        let _ = kill_process_group(group, Signal::KILL);
    }
}

/// Reads orders from standard input, and exits when the writing process exits.
///
/// `catch_signals` installs handlers for the signals that stop a node. They stay installed until its result is dropped.
pub fn guard_commands<S>(catch_signals: fn() -> io::Result<S>) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    match runtime.and_then(|runtime| runtime.block_on(guard(catch_signals))) {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    }
}

async fn guard<S>(catch_signals: fn() -> io::Result<S>) -> io::Result<()> {
    // A stop signal may go to all of the node's processes. The guard ignores it, because it is needed until the node has exited.
    let _deaf = catch_signals()?;
    let input = Receiver::from_owned_fd(io::stdin().as_fd().try_clone_to_owned()?)?;
    let mut lines = BufReader::new(input).lines();
    let mut guarded = GuardedGroups::default();
    loop {
        tokio::select! {
            // Read pending orders first: they may extend a deadline that has just passed.
            biased;
            line = lines.next_line() => match line {
                Ok(Some(line)) => {
                    if let Some(order) = Order::parse(&line) {
                        guarded.take(order);
                    }
                }
                Ok(None) | Err(_) => {
                    kill(guarded.overdue(u64::MAX));
                    return Ok(());
                }
            },
            () = tokio::time::sleep(guarded.next_end(monotonic_ms())) => kill(guarded.overdue(monotonic_ms())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_killed_at_their_deadline_unless_it_is_extended() {
        let mut guarded = GuardedGroups::default();
        assert_eq!(guarded.next_end(5), NOTHING_TO_DO);
        for (group, until_ms) in [(7, 100), (8, 200), (9, 50), (7, 150), (9, 0)] {
            guarded.take(Order { group, until_ms });
        }
        assert_eq!((guarded.next_end(100), guarded.overdue(149)), (Duration::from_millis(50), vec![]));
        assert_eq!((guarded.overdue(150), guarded.overdue(150)), (vec![7], vec![]));
        assert_eq!(guarded.overdue(u64::MAX), [8]);
    }
}
