//! The processing of each file or event of a load: the steps of its route.

use anyhow::{Result, ensure};
use serde::Deserialize;

/// One or more steps of a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Work {
    /// Writes a log line. This is the cheapest step.
    Log,
    /// Reads the file and compares its SHA-256. For uploads only.
    Checksum,
    /// An HTTP request to the harness, which responds after this many milliseconds.
    WebhookMs(u64),
    /// HTTP requests to the harness, which records them and verifies their order and count. For events only.
    Webhooks(Webhooks),
}

/// How webhooks are sent, and how the receiver handles them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Webhooks {
    /// The number of consecutive requests for each event.
    pub(crate) steps: u32,
    /// Whether the requests may be repeated.
    pub(crate) idempotent: bool,
    /// The receiver's response time.
    pub(crate) ms: u64,
    /// The first request of every nth event takes `slow_ms`. 0 disables this.
    pub(crate) slow_every: u64,
    pub(crate) slow_ms: u64,
    /// The first request of every nth event is handled, but the connection is closed without a response. 0 disables this.
    pub(crate) unanswered_every: u64,
}

impl Default for Webhooks {
    fn default() -> Self {
        Self { steps: 1, idempotent: false, ms: 5, slow_every: 0, slow_ms: 0, unanswered_every: 0 }
    }
}

impl Webhooks {
    pub(super) fn check(&self) -> Result<()> {
        ensure!((1..=32).contains(&self.steps), "webhooks.steps must be in the range 1 to 32");
        ensure!(self.ms.max(self.slow_ms) <= 60_000, "webhooks.ms and slow_ms must be at most 60000");
        // To resolve an unknown outcome, the harness has to know which step it belongs to.
        ensure!(self.idempotent || self.steps == 1, "webhooks that are not idempotent must have one step");
        Ok(())
    }
}
