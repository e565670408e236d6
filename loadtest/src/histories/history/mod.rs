//! Runs one history: performs its steps in order and checks each response against the reference.

mod reads;
mod uploads;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};

use super::clients::{AccessPath, ClientResult, Failure, Protocol};
use super::generator::{self, Choice, Step};
use super::partner::{Connection, FilePartner};
use super::reference::{Change, Name, Reference, Source, TransferId};
use super::tally::{Tally, TallyKind};
pub(crate) use reads::Verdict;
use uploads::Upload;

/// The file names shown in reports. The real names have a prefix.
const NAMES: [&str; 2] = ["x", "y"];
/// Longer than one second, after which the server treats an open upload differently.
const PAUSE: Duration = Duration::from_millis(1200);
/// Client timeouts during a fault. The short one abandons requests in frozen nodes; the long one waits for their delayed responses.
const PATIENCES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(6)];
/// An account change reaches all nodes within this time.
const ACCOUNT_DELAY: Duration = Duration::from_secs(2);
const QUOTA_SPARE_BYTES: u64 = 2000;
/// Each unknown outcome multiplies the number of states in the reference, so a history ends after this many.
const UNKNOWN_OUTCOMES_MAX: u64 = 4;

pub(crate) struct History {
    partner: Arc<FilePartner>,
    number: u64,
    patience: Duration,
    reference: Reference,
    uploads: BTreeMap<TransferId, Upload>,
    sources: Vec<Source>,
    /// For each name, the bytes of the latest put that the server responded to.
    latest_puts: [Option<Source>; 2],
    /// Advances with each check, so that every protocol is tried on every node.
    rotation: usize,
    begun: Instant,
    story: Vec<String>,
    pub(crate) tally: Tally,
}

impl History {
    pub(crate) fn new(partner: Arc<FilePartner>, number: u64) -> Self {
        Self {
            partner,
            number,
            patience: PATIENCES[number as usize % PATIENCES.len()],
            reference: Reference::default(),
            uploads: BTreeMap::new(),
            sources: Vec::new(),
            latest_puts: [None; 2],
            rotation: number as usize,
            begun: Instant::now(),
            story: Vec::new(),
            tally: Tally::default(),
        }
    }

    /// Performs the generated steps until a response violates a guarantee. A history may change the quota only if it has the account to
    /// itself.
    pub(crate) async fn play(&mut self, seed: u64, has_quota: bool) -> Result<()> {
        self.tally.count(TallyKind::Histories);
        let mut played = Ok(());
        for step in generator::steps(seed, self.number, has_quota) {
            if played.is_ok() && self.tally.of(TallyKind::UnknownOutcomes) < UNKNOWN_OUTCOMES_MAX {
                played = self.perform(step).await;
            }
        }
        for id in std::mem::take(&mut self.uploads).into_keys() {
            self.reference.abandon(id);
        }
        if self.partner.tight_quota.touches(Instant::now()) {
            self.partner.lift_quota().await?;
        }
        played
    }

    async fn perform(&mut self, step: Step) -> Result<()> {
        match step {
            Step::Prepare(id, plan) => self.prepare(id, plan).await?,
            Step::Open(id) => self.open(id).await?,
            Step::Send { id, percent } => self.send(id, percent).await?,
            Step::Finish(id) => self.finish(id).await?,
            Step::Break(id) => {
                if let Some(name) = self.break_off(id) {
                    self.check(name).await?;
                }
            }
            Step::Pause => {
                tokio::time::sleep(PAUSE).await;
                self.note(format!("paused for {PAUSE:?}"));
            }
            Step::Rename(name, choice) => self.remove(name, choice, true).await?,
            Step::Delete(name, choice) => self.remove(name, choice, false).await?,
            Step::LimitQuota => {
                let quota = self.partner.limit_quota(QUOTA_SPARE_BYTES).await?;
                self.note(format!("quota set to {quota} bytes, {QUOTA_SPARE_BYTES} above the usage"));
            }
            Step::LiftQuota => {
                self.partner.lift_quota().await?;
                self.note("quota lifted".to_owned());
            }
        }
        Ok(())
    }

    /// Removes a file, either by renaming it to the other name or by deleting it.
    async fn remove(&mut self, name: Name, choice: Choice, is_rename: bool) -> Result<()> {
        let way = self.partner.way(choice);
        let Some(mut connection) = self.connect(way, None).await? else { return Ok(()) };
        let path = self.path(name);
        let other = self.path(1 - name);
        let sees_parts = way.protocol != Protocol::Https;
        let partner = &self.partner;
        let since = connection.since;
        let client = &mut connection.client;
        let (change, counted, text, answer) = if is_rename {
            let answer = partner.ask(way, self.patience, client.rename(&path, &other)).await;
            let text = format!("rename {} to {}", NAMES[name], NAMES[1 - name]);
            (Change::Rename { from: name, sees_parts }, TallyKind::Renames, text, answer)
        } else {
            let answer = partner.ask(way, self.patience, client.delete(&path)).await;
            (Change::Delete { name, sees_parts }, TallyKind::Deletions, format!("delete {}", NAMES[name]), answer)
        };
        self.partner.release(connection, &answer);
        self.note_answer(way, &text, &answer);
        match answer {
            Ok(()) => {
                ensure!(self.reference.acknowledged(change), "an operation should have been refused, but succeeded");
                self.tally.count(counted);
            }
            Err(Failure::Missing(_)) => {
                ensure!(self.reference.saw_no_file(name), "an acknowledged file is reported as missing")
            }
            Err(failure) if self.is_unknown(&failure, since) => self.unknown(change),
            Err(failure) => self.justify(&failure, since, self.reference.may_refuse(change))?,
        }
        self.check(name).await?;
        if is_rename { self.check(1 - name).await } else { Ok(()) }
    }

    /// Returns `None` if a fault prevented the login.
    async fn connect(&mut self, way: AccessPath, unasked: Option<&str>) -> Result<Option<Connection>> {
        let since = Instant::now();
        match self.partner.connect(way, unasked, self.patience).await {
            Ok(connection) => Ok(Some(connection)),
            Err(failure) => {
                self.note(format!("{way}: log in: {failure}"));
                self.justify(&failure, since, false).map(|()| None)
            }
        }
    }

    /// Whether a change that failed in this way may still have taken effect.
    fn is_unknown(&self, failure: &Failure, since: Instant) -> bool {
        matches!(failure, Failure::TryAgain(_) | Failure::NoAnswer(_)) && self.partner.faults.touches(since)
    }

    fn unknown(&mut self, change: Change) {
        self.reference.unknown(change);
        self.tally.count(TallyKind::UnknownOutcomes);
    }

    fn is_quota_tight(&self, since: Instant) -> bool {
        self.partner.tight_quota.touches(since.checked_sub(ACCOUNT_DELAY).unwrap_or(since))
    }

    /// Checks that a failure has a valid cause: the quota, a conflict with another writer, or a fault.
    fn justify(&mut self, failure: &Failure, since: Instant, has_conflict: bool) -> Result<()> {
        match failure {
            Failure::Quota(_) if self.is_quota_tight(since) => self.tally.count(TallyKind::QuotaRefusals),
            _ if has_conflict => self.tally.count(TallyKind::Conflicts),
            _ if self.partner.faults.touches(since) => {}
            _ => bail!("an operation failed without a fault or a conflict"),
        }
        Ok(())
    }

    fn path(&self, name: Name) -> String {
        format!("{}-{}.dat", self.number, NAMES[name])
    }

    fn note(&mut self, text: String) {
        let fault = if self.partner.faults.touches(Instant::now()) { '*' } else { ' ' };
        self.story.push(format!("{:>7.3} s {fault} {text}", self.begun.elapsed().as_secs_f64()));
    }

    fn note_answer(&mut self, way: AccessPath, request: &str, answer: &ClientResult<()>) {
        let answer = answer.as_ref().map_or_else(Failure::to_string, |()| "ok".to_owned());
        self.note(format!("{way}: {request}: {answer}"));
    }

    /// Describes the violated guarantee, all steps leading up to it, and what the reference expects.
    pub(crate) fn report(&self, breach: &anyhow::Error) -> String {
        let expected = |name: Name| format!("expected under {}: {}", NAMES[name], self.reference.expectation(name));
        let number = self.number;
        let story = self.story.join("\n");
        format!("history {number}: {breach:#}\n{story}\n{}\n{}\n", expected(0), expected(1))
    }
}
