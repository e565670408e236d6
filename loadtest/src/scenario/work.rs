//! The processing of each file or event of a load: the steps of its route.

use anyhow::{Result, ensure};
use serde::Deserialize;

/// A route's step, or several.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Work {
    /// A line in the log: the cheapest.
    Log,
    /// Reads the file and compares its SHA-256. For uploads only.
    Checksum,
    /// An HTTP request to the harness, which answers after so many milliseconds.
    WebhookMs(u64),
    /// HTTP requests to the harness, which remembers each and verifies when and how often it came. For events only.
    Webhooks(Webhooks),
}

/// How they are made, and how the receiver treats them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Webhooks {
    /// Requests for each event, one after the other.
    pub(crate) steps: u32,
    /// Whether the requests may be repeated.
    pub(crate) idempotent: bool,
    /// From a request to its answer.
    pub(crate) ms: u64,
    /// Each so many-th event's first request takes `slow_ms`; 0: none.
    pub(crate) slow_every: u64,
    pub(crate) slow_ms: u64,
    /// Each so many-th event's first request is carried out but not answered: the connection ends. 0: none.
    pub(crate) unanswered_every: u64,
}

impl Default for Webhooks {
    fn default() -> Self {
        Self { steps: 1, idempotent: false, ms: 5, slow_every: 0, slow_ms: 0, unanswered_every: 0 }
    }
}

impl Webhooks {
    pub(super) fn check(&self) -> Result<()> {
        ensure!((1..=32).contains(&self.steps), "webhooks.steps must be 1 to 32");
        ensure!(self.ms.max(self.slow_ms) <= 60_000, "webhooks.ms and slow_ms must be at most 60000");
        // The harness answers for events whose outcome is unknown, which takes that it knows the step.
        ensure!(self.idempotent || self.steps == 1, "webhooks that must not be repeated have one step");
        Ok(())
    }
}
