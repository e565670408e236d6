//! The clients of one load. Each operation is retried until it succeeds, is refused or times out.
//!
//! | file | subject |
//! |---|---|
//! | `outcome` | classification of responses |
//! | `events` | events and parameters |
//! | `files` | uploads, downloads, renames, deletions, and how they are read back |
//! | `histories` | histories of SFTP, FTPS and HTTPS clients |
//! | `ledger` | the record of acknowledgements |
//! | `uploads` | resumable uploads, started during the load and finished after it |

mod events;
mod files;
mod histories;
mod ledger;
mod outcome;
mod uploads;

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::Result;
use parking_lot::Mutex;

pub(crate) use events::EVENT_KIND;
use histories::Histories;
pub(crate) use ledger::{Ledger, LedgerMark};
use outcome::AttemptOutcome;

use super::contents::Contents;
use super::recorder::End;
use super::webhooks::WebhookReceiver;
use crate::driver::Target;
use crate::scenario::{Load, LoadKind};

/// How long an operation is retried before its outcome counts as unknown.
const PATIENCE: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// Timeout for a node that accepts a request and never responds. Another node is tried long before `PATIENCE` runs out.
const SILENCE: Duration = Duration::from_secs(3);
/// The minimum throughput expected of a slow node.
const BYTES_PER_SECOND: u64 = 1 << 20;
/// Shorter than the time for which the cluster keeps idempotency keys, so a retry within it finds the earlier attempt's event.
const KEYS_LAST: Duration = Duration::from_secs(240);

/// Identifies a load within its run.
#[derive(Clone, Debug)]
pub(crate) struct LoadIdentity {
    /// The index among the scenario's loads.
    pub(crate) index: usize,
    pub(crate) seed: u64,
    /// A prefix for this run's names, so that a second run on the same cluster does not collide with the first.
    pub(crate) run: String,
}

pub(crate) struct LoadClient {
    pub(crate) load: Load,
    pub(crate) identity: LoadIdentity,
    pub(crate) target: Arc<Target>,
    /// Acknowledged operations, kept for verification.
    pub(crate) ledger: Mutex<Ledger>,
    /// Empty unless this is a `history` load.
    pub(crate) histories: Mutex<Histories>,
    /// The webhook receiver, if the load records its webhooks for verification.
    pub(crate) receiver: OnceLock<WebhookReceiver>,
}

/// A part of an operation, retried until it succeeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    Only,
    /// Stores the file that the second part renames or deletes.
    First,
    Second,
    /// The second part, after a first part that needed retries. An abandoned attempt may still store the file again.
    SecondInDoubt,
}

impl LoadClient {
    pub(crate) fn new(load: Load, identity: LoadIdentity, target: Arc<Target>) -> Self {
        Self {
            load,
            identity,
            target,
            ledger: Mutex::default(),
            histories: Mutex::default(),
            receiver: OnceLock::new(),
        }
    }

    /// Name of an account of this load.
    pub(crate) fn account(&self, number: u64) -> String {
        format!("{}-{}-{}", self.identity.run, self.identity.index, number % u64::from(self.load.accounts))
    }

    pub(crate) fn contents(&self, number: u64) -> Contents {
        Contents::of(self.identity.seed, self.identity.index, number, &self.load.size)
    }

    fn request(&self, method: reqwest::Method, url: String, number: u64) -> reqwest::RequestBuilder {
        self.target.http().request(method, url).basic_auth(self.account(number), Some(&self.target.password))
    }

    /// Performs operation `number`. Returns its outcome and the number of retries.
    pub(crate) async fn perform(&self, number: u64) -> (End, u64) {
        if self.load.kind == LoadKind::History {
            return (self.play_history(number).await, 0);
        }
        if !matches!(self.load.kind, LoadKind::Rename | LoadKind::Delete) {
            return self.try_from(0, number, Part::Only).await;
        }
        let (end, first) = self.try_from(0, number, Part::First).await;
        if !matches!(end, End::Acknowledged { .. }) {
            return (end, first);
        }
        let part = if first == 0 { Part::Second } else { Part::SecondInDoubt };
        let (end, second) = self.try_from(0, number, part).await;
        (end, first + second)
    }

    /// Once the faults are over, retries the operations whose outcome is unknown. An outcome stays unknown if a retry could apply the
    /// operation twice or would reveal nothing about the earlier attempts. After one failed retry, all the rest stay unknown too.
    pub(crate) async fn settle(&self) {
        let can_settle = |since: Instant| match self.load.kind {
            LoadKind::Upload | LoadKind::Refusal => true,
            LoadKind::Event => since.elapsed() < KEYS_LAST,
            LoadKind::Download
            | LoadKind::Parameter
            | LoadKind::Rename
            | LoadKind::Delete
            | LoadKind::Resumable
            | LoadKind::History => false,
        };
        let doubtful = std::mem::take(&mut self.ledger.lock().doubtful);
        let mut is_in_vain = false;
        for (number, since) in doubtful {
            if !is_in_vain && can_settle(since) {
                match self.try_from(1, number, Part::Only).await.0 {
                    End::Acknowledged { .. } => continue,
                    End::Refused(_) | End::NotBegun => {}
                    // The retry has already recorded the operation's outcome as unknown again.
                    End::Unknown(_) => {
                        is_in_vain = true;
                        continue;
                    }
                }
            }
            self.ledger.lock().doubtful.push((number, since));
        }
    }

    async fn try_from(&self, first: u64, number: u64, part: Part) -> (End, u64) {
        let begun = Instant::now();
        let until = begun + PATIENCE;
        let mut pause = PAUSE;
        for attempt in first.. {
            let why = match self.attempt(number, attempt, part).await {
                AttemptOutcome::Done { bytes, receipt } => {
                    if matches!(part, Part::Only | Part::Second) {
                        self.ledger.lock().acknowledge(number, begun, receipt);
                    }
                    return (End::Acknowledged { bytes }, attempt);
                }
                AttemptOutcome::Refused(why) => return (End::Refused(why), attempt),
                AttemptOutcome::Again(why) => why,
            };
            if Instant::now() + pause >= until {
                self.ledger.lock().doubtful.push((number, Instant::now()));
                return (End::Unknown(why), attempt);
            }
            tokio::time::sleep(pause).await;
            // Try every node once before backing off further.
            if (attempt + 1) % self.target.entrances().len().max(1) as u64 == 0 {
                pause = (pause * 2).min(PAUSE_MAX);
            }
        }
        unreachable!("the loop returns when the deadline passes");
    }

    async fn attempt(&self, number: u64, attempt: u64, part: Part) -> AttemptOutcome {
        let gateway = self.target.gateway(self.load.through, number, attempt);
        match (self.load.kind, part) {
            (LoadKind::Upload, _) | (LoadKind::Rename | LoadKind::Delete, Part::First) => {
                self.upload(gateway, number, attempt).await
            }
            (LoadKind::Rename, _) => self.rename(gateway, number, attempt).await,
            (LoadKind::Delete, _) => self.delete(gateway, number, attempt).await,
            (LoadKind::Refusal, _) => self.upload_damaged(gateway, number).await,
            (LoadKind::Resumable, _) => self.begin_upload(gateway, number).await,
            (LoadKind::History, _) => unreachable!("a history runs once and is never retried"),
            (LoadKind::Download, _) => self.download(gateway, number).await,
            (LoadKind::Event, _) => self.publish(gateway, number).await,
            (LoadKind::Parameter, _) => self.set_parameter(number, attempt).await,
        }
    }

    fn time_for(&self, bytes: u64) -> Duration {
        SILENCE + Duration::from_secs(bytes / BYTES_PER_SECOND)
    }

    /// Uploads the files that a download load needs.
    pub(crate) async fn fill(&self, number: u64) -> Result<()> {
        for attempt in 0.. {
            match self.upload(self.target.gateway(self.load.through, number, attempt), number, attempt).await {
                AttemptOutcome::Done { .. } => return Ok(()),
                AttemptOutcome::Refused(why) => anyhow::bail!("{} was refused: {why}", self.file_url("", number)),
                AttemptOutcome::Again(why) => anyhow::ensure!(attempt < 100, "{}: {why}", self.file_url("", number)),
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }
}
