//! Stops the programs of a node that was itself killed, frozen or cut off. Other nodes or an operator restart its events, and the old
//! programs must not still be running.
//!
//! The guard is a small companion process that starts with the first program. For each program, the node regularly writes a deadline
//! derived from its fence. When the deadline passes, the guard kills a repeatable program and everything that it started. It suspends any
//! other program until a new deadline arrives, because the node may still have the lease. When the socket closes because the node is gone,
//! the guard kills all programs.
//!
//! The guard also keeps each program's input open until the node has written all of it. This covers a program that closes the descriptors
//! that it has inherited, and with them its latch.

mod handle;
mod process;
pub(super) mod socket;

pub use handle::Guard;
pub(crate) use handle::{GuardedProgram, Limit};
pub use process::guard_commands;

/// The argument that runs the node's executable as the guard.
pub const GUARD_ARGUMENT: &str = "guard-commands";
/// Precedes the id of a group whose input is complete.
const INPUT_ENDED: &str = "input-ended ";

/// A process group and its deadline on the system-wide monotonic clock. A deadline of 0 means that the group has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Order {
    group: i32,
    until_ms: u64,
    is_repeatable: bool,
}

impl Order {
    fn line(self) -> String {
        format!("{} {} {}", self.group, self.until_ms, self.is_repeatable)
    }

    fn parse(line: &str) -> Option<Self> {
        let (group, rest) = line.split_once(' ')?;
        let (until_ms, is_repeatable) = rest.split_once(' ')?;
        // The ids 0 and 1 would target unrelated processes.
        let group = group.parse().ok().filter(|group| *group > 1)?;
        Some(Self { group, until_ms: until_ms.parse().ok()?, is_repeatable: is_repeatable.parse().ok()? })
    }
}

fn monotonic_ms() -> u64 {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
    time.tv_sec.unsigned_abs() * 1_000 + time.tv_nsec.unsigned_abs() / 1_000_000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orders_survive_a_round_trip() {
        let order = Order { group: 4711, until_ms: 86_400_000, is_repeatable: true };
        assert_eq!(Order::parse(&order.line()), Some(order));
        for line in ["", "7", "7 5", "1 5 true", "0 5 true", "-7 5 true", "x 5 true", "7 x true", "7 5 3"] {
            assert_eq!(Order::parse(line), None, "{line:?}");
        }
    }
}
