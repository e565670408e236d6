//! The guard process.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::process::ExitCode;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::Interest;
use tokio::net::UnixStream;

use super::{INPUT_ENDED, Order, monotonic_ms, socket};

/// With nothing to guard, the process only waits for orders.
const NOTHING_TO_DO: Duration = Duration::from_secs(3600);

/// A signal for a process group.
type GroupSignal = (i32, Signal);

#[derive(Debug, Default)]
struct GuardedGroups {
    /// The last order for each group that may run.
    running: BTreeMap<i32, Order>,
    suspended: BTreeSet<i32>,
}

impl GuardedGroups {
    fn take(&mut self, order: Order, now_ms: u64) -> Option<GroupSignal> {
        if order.until_ms == 0 {
            self.running.remove(&order.group);
            self.suspended.remove(&order.group);
            return None;
        }
        self.running.insert(order.group, order);
        (order.until_ms > now_ms && self.suspended.remove(&order.group)).then_some((order.group, Signal::CONT))
    }

    /// Returns the signals for the groups whose deadline has passed, each only once.
    fn overdue(&mut self, now_ms: u64) -> Vec<GroupSignal> {
        let orders: Vec<_> =
            self.running.extract_if(.., |_, order| order.until_ms <= now_ms).map(|(_, order)| order).collect();
        self.suspended.extend(orders.iter().filter(|order| !order.is_repeatable).map(|order| order.group));
        orders
            .iter()
            .map(|order| (order.group, if order.is_repeatable { Signal::KILL } else { Signal::STOP }))
            .collect()
    }

    fn into_kills(self) -> impl Iterator<Item = GroupSignal> {
        self.running.into_keys().chain(self.suspended).map(|group| (group, Signal::KILL))
    }

    fn next_end(&self, now_ms: u64) -> Duration {
        let next_ms = self.running.values().map(|order| order.until_ms.saturating_sub(now_ms)).min();
        next_ms.map_or(NOTHING_TO_DO, Duration::from_millis)
    }
}

fn send(signals: impl IntoIterator<Item = GroupSignal>) {
    for (group, signal) in signals {
        // An error only means that the group is already gone.
        let _ = Pid::from_raw(group).map(|group| kill_process_group(group, signal));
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
    follow_orders(io::stdin().as_fd().try_clone_to_owned()?).await
}

async fn follow_orders(orders: OwnedFd) -> io::Result<()> {
    // The stream only tells when the socket is readable.
    let orders = UnixStream::from_std(orders.into())?;
    // The incomplete inputs, by group. If the node dies, they are closed only after the kills.
    let mut inputs = BTreeMap::<i32, OwnedFd>::new();
    let mut guarded = GuardedGroups::default();
    loop {
        tokio::select! {
            // Read pending orders first: they may extend a deadline that has just passed.
            biased;
            message = orders.async_io(Interest::READABLE, || socket::receive(&orders)) => match message {
                Ok(Some((line, input))) => {
                    if let Some(order) = Order::parse(&line) {
                        inputs.extend(input.map(|pipe| (order.group, pipe)));
                        if order.until_ms == 0 {
                            inputs.remove(&order.group);
                        }
                        send(guarded.take(order, monotonic_ms()));
                    } else if let Some(Ok(group)) = line.strip_prefix(INPUT_ENDED).map(str::parse::<i32>) {
                        inputs.remove(&group);
                    }
                }
                Ok(None) | Err(_) => {
                    send(guarded.into_kills());
                    return Ok(());
                }
            },
            () = tokio::time::sleep(guarded.next_end(monotonic_ms())) => send(guarded.overdue(monotonic_ms())),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::Stdio;

    use tokio::process::{Child, Command};

    use super::*;

    /// Starts a program that succeeds at the end of its input, and closes the node's end of that input.
    fn start_reader(node: &OwnedFd) -> Child {
        let mut child = Command::new("cat").stdin(Stdio::piped()).process_group(0).kill_on_drop(true).spawn().unwrap();
        let input = child.stdin.take().unwrap();
        let group = child.id().unwrap().cast_signed();
        let order = Order { group, until_ms: monotonic_ms() + 60_000, is_repeatable: true };
        socket::send(node, &order.line(), Some(input.as_fd())).unwrap();
        child
    }

    #[tokio::test]
    async fn the_death_of_the_node_does_not_end_an_input() {
        let (node, orders) = socket::pair().unwrap();
        let mut interrupted = start_reader(&node);
        let mut complete = start_reader(&node);
        socket::send(&node, &format!("{INPUT_ENDED}{}", complete.id().unwrap()), None).unwrap();
        let following = tokio::spawn(follow_orders(orders));
        assert!(complete.wait().await.unwrap().success());
        drop(node);
        following.await.unwrap().unwrap();
        assert_eq!(interrupted.wait().await.unwrap().signal(), Some(9));
    }

    #[test]
    fn groups_are_killed_at_their_deadline_unless_it_is_extended() {
        let mut guarded = GuardedGroups::default();
        assert_eq!(guarded.next_end(5), NOTHING_TO_DO);
        for (group, until_ms) in [(7, 100), (8, 200), (9, 50), (7, 150), (9, 0)] {
            guarded.take(Order { group, until_ms, is_repeatable: true }, 0);
        }
        assert_eq!((guarded.next_end(100), guarded.overdue(149)), (Duration::from_millis(50), vec![]));
        assert_eq!((guarded.overdue(150), guarded.overdue(150)), (vec![(7, Signal::KILL)], vec![]));
        assert!(guarded.into_kills().eq([(8, Signal::KILL)]));
    }

    #[test]
    fn a_program_that_must_not_be_repeated_is_suspended_until_a_later_deadline() {
        let mut guarded = GuardedGroups::default();
        let order = |until_ms| Order { group: 7, until_ms, is_repeatable: false };
        assert_eq!((guarded.take(order(100), 0), guarded.overdue(100)), (None, vec![(7, Signal::STOP)]));
        assert_eq!(guarded.take(order(150), 200), None, "the order was delayed");
        assert_eq!(guarded.take(order(300), 200), Some((7, Signal::CONT)));
        assert_eq!(guarded.overdue(300), [(7, Signal::STOP)]);
        assert!(guarded.into_kills().eq([(7, Signal::KILL)]));
    }
}
