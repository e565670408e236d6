//! Three nodes in one process, on an in-memory network, with a paused clock.
//!
//! | file | subject |
//! |---|---|
//! | `harness`, `forged` | test clusters and hand-built messages |
//! | `durability`, `real_disk`, `group_commit`, `snapshots`, `long_queue`, `erase` | the log |
//! | `failover`, `membership`, `restored`, `replace` | nodes that die, join, or return with different data |
//! | `reads` | linearizable reads |
//! | `trailing` | followers that get fewer messages under load |
//! | `overloaded` | a primary without room for forwarded batches |
//! | `hostile`, `unreadable` | bad messages and commands |

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod durability;
mod erase;
mod failover;
mod forged;
mod group_commit;
mod harness;
mod hostile;
mod long_queue;
mod membership;
mod overloaded;
mod reads;
mod real_disk;
mod replace;
mod restored;
mod snapshots;
mod trailing;
mod unreadable;
