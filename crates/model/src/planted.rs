//! Bugs that the simulation must find: `cargo xtask sim --planted`.
//!
//! Compiled with the feature `planted-bugs` only, at the places that they break. One at a time is planted, for the whole process.

use std::sync::atomic::{AtomicU8, Ordering};

/// No bug.
const NONE: u8 = u8::MAX;

static PLANTED: AtomicU8 = AtomicU8::new(NONE);

/// A deliberate bug that a test can enable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlantedBug {
    /// The log acknowledges what it has written and not synced.
    AcknowledgeBeforeSync,
    /// A follower that does not answer counts as one that has the entries.
    SkipQuorum,
    /// A result counts although its lease was lost and given to another worker.
    AcceptStaleLease,
    /// Commands from or about a node's former process are accepted for its current process.
    IgnoreSession,
}

impl PlantedBug {
    /// All of them.
    pub const ALL: [Self; 4] =
        [Self::AcknowledgeBeforeSync, Self::SkipQuorum, Self::AcceptStaleLease, Self::IgnoreSession];

    /// For tests: plants this bug in place of the one before.
    pub fn plant(self) {
        PLANTED.store(self as u8, Ordering::Relaxed);
    }

    /// For tests: removes the planted bug.
    pub fn remove() {
        PLANTED.store(NONE, Ordering::Relaxed);
    }

    /// Whether it is planted.
    pub fn is_planted(self) -> bool {
        PLANTED.load(Ordering::Relaxed) == self as u8
    }
}
