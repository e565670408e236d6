//! One source of load: its kind, its rate, and the expected results.

use anyhow::{Result, ensure};
use serde::Deserialize;

use super::size::Size;
use super::work::Work;

const ACCOUNTS_MAX: u32 = 100_000;

/// One source of load, with its own accounts. It is open-loop: operations are issued on schedule, regardless of response times.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Load {
    pub(crate) name: String,
    pub(crate) kind: LoadKind,
    /// Operations per second.
    pub(crate) rate: f64,
    /// The final rate, if the rate rises or falls linearly.
    pub(crate) rate_end: Option<f64>,
    /// Peaks in the rate.
    pub(crate) burst: Option<Burst>,
    #[serde(default)]
    pub(crate) arrivals: ArrivalKind,
    #[serde(default)]
    pub(crate) from_s: f64,
    pub(crate) until_s: Option<f64>,
    /// The maximum number of operations.
    pub(crate) count_max: Option<u64>,
    /// The maximum number of operations in flight, including retries. Further operations wait, and the wait counts as latency.
    #[serde(default = "concurrency")]
    pub(crate) concurrency_max: u32,
    #[serde(default = "one_account")]
    pub(crate) accounts: u32,
    #[serde(default)]
    pub(crate) through: EntryNodes,
    /// Size of a file's contents or an event's data.
    #[serde(default)]
    pub(crate) size: Size,
    /// The processing applied to each file or event. Event loads should set this; otherwise their events have no steps.
    pub(crate) work: Option<Work>,
    /// Events cycle through this many ordering keys. 0 means no keys.
    #[serde(default)]
    pub(crate) ordering_keys: u64,
    /// The number of files uploaded before a download load begins.
    #[serde(default = "files")]
    pub(crate) files: u32,
    #[serde(default)]
    pub(crate) expect: Expectation,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum LoadKind {
    Upload,
    Download,
    /// A file is stored and then renamed.
    Rename,
    /// A file is stored and then deleted.
    Delete,
    /// A file is sent with another file's checksum, and must be refused.
    Refusal,
    /// The first half of a file is sent as a resumable upload; the rest follows after the load.
    Resumable,
    /// A random history of puts, appends, resumes, renames and deletions over SFTP, FTPS and HTTPS.
    History,
    Event,
    Parameter,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ArrivalKind {
    /// Random arrivals, as from many independent clients.
    #[default]
    Poisson,
    /// Equally spaced arrivals.
    Even,
}

/// Every `every_s` seconds, the rate changes to `rate` for `for_s` seconds.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Burst {
    pub(crate) every_s: f64,
    pub(crate) for_s: f64,
    pub(crate) rate: f64,
}

/// The nodes that clients try first. If a node does not respond, the client moves on to the next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum EntryNodes {
    #[default]
    All,
    Primary,
    Secondaries,
    /// The nodes that a load balancer would choose by polling `/readyz` every second.
    Balanced,
}

/// Limits that fail the run if they are exceeded.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Expectation {
    pub(crate) p50_ms: Option<f64>,
    pub(crate) p99_ms: Option<f64>,
    /// Longest time without an acknowledgement.
    pub(crate) gap_ms: Option<f64>,
    /// Operations that were refused, have an unknown outcome, or were never started.
    pub(crate) failed: Option<u64>,
    /// Attempts that failed and were retried. A client that does not retry would have seen these as errors.
    pub(crate) repeated: Option<u64>,
}

fn one_account() -> u32 {
    1
}

fn concurrency() -> u32 {
    256
}

fn files() -> u32 {
    100
}

impl Load {
    /// The time at which the load ends.
    pub(crate) fn until_s(&self, duration_s: f64) -> f64 {
        self.until_s.unwrap_or(duration_s).min(duration_s)
    }

    pub(super) fn check(&self, duration_s: f64) -> Result<()> {
        let is_name =
            !self.name.is_empty() && self.name.chars().all(|c| c.is_ascii_alphanumeric() || " -_,.".contains(c));
        ensure!(is_name, "a name may contain only letters, digits, spaces and -_,.");
        let rates = [Some(self.rate), self.rate_end, self.burst.map(|burst| burst.rate)];
        let is_rate = |rate: f64| (0.0..=1e6).contains(&rate);
        ensure!(rates.into_iter().flatten().all(is_rate), "a rate must be in the range 0 to 1000000 per second");
        ensure!(rates.into_iter().flatten().any(|rate| rate > 0.0), "a rate must be above 0");
        if let Some(burst) = self.burst {
            ensure!(
                burst.every_s > 0.0 && (0.0..=burst.every_s).contains(&burst.for_s),
                "burst.for_s must not exceed every_s"
            );
        }
        let until_s = self.until_s.unwrap_or(duration_s);
        ensure!(
            self.from_s >= 0.0 && self.from_s < until_s && until_s <= duration_s,
            "from_s and until_s must lie within the duration"
        );
        ensure!((1..=65_536).contains(&self.concurrency_max), "concurrency_max must be in the range 1 to 65536");
        ensure!((1..=ACCOUNTS_MAX).contains(&self.accounts), "accounts must be in the range 1 to {ACCOUNTS_MAX}");
        self.size.check()?;
        match self.kind {
            LoadKind::Event => {
                ensure!(self.size.largest() <= 60_000, "an event's data must be at most 60000 bytes");
                ensure!(
                    self.work.is_none_or(|work| work != Work::Checksum),
                    "events have no file, so they cannot use checksum"
                );
            }
            LoadKind::Download => {
                ensure!((1..=100_000).contains(&self.files), "files must be in the range 1 to 100000")
            }
            LoadKind::Parameter => ensure!(self.work.is_none(), "a parameter load cannot have a work setting"),
            LoadKind::Rename | LoadKind::Delete | LoadKind::Refusal | LoadKind::Resumable | LoadKind::History => {
                ensure!(self.work.is_none(), "only upload, download and event loads can have a work setting");
            }
            LoadKind::Upload => {}
        }
        if let Some(Work::Webhooks(webhooks)) = self.work {
            ensure!(self.kind == LoadKind::Event, "only events can have recorded webhooks");
            webhooks.check()?;
        }
        ensure!(self.ordering_keys == 0 || self.kind == LoadKind::Event, "only events have ordering keys");
        Ok(())
    }
}
