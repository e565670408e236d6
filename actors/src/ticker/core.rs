//! Decides when to tick. Pure.
//!
//! A tick is a log entry, so an idle cluster should tick rarely, but retries and lease expiries should not be noticeably delayed. The state
//! provides its next deadline, so the ticker can meet it exactly without writing anything earlier.

use flotilla_model::{CLOCK_TOLERANCE_MS, ClockDoubt, Command, Feature, State};

use super::status::TickerStatus;
use super::time::{ClusterTime, clock_error_ms, jump_max_ms, time_for_log, time_of_majority};
use crate::failover::Heartbeats;
use crate::ports::{Now, ProposalError, RaftStatus};

/// The interval between checks. It bounds how late a deadline is met, and batches everything that is due into one tick.
pub(crate) const LOOK_EVERY_MS: u64 = 250;
/// The log's time advances even without deadlines, because displayed ages are based on it.
const IDLE_EVERY_MS: u64 = 10_000;
/// Other commands also advance the log's time, but only a tick removes expired sessions, tokens and remembered requests.
const SWEEP_EVERY_MS: u64 = 60_000;
/// The pause after a tick that was not recorded. It doubles up to a maximum.
const FIRST_PAUSE_MS: u64 = 500;
const LONGEST_PAUSE_MS: u64 = 5_000;

/// The inputs to the ticker's decision.
#[derive(Debug, Clone, Default)]
pub struct Observed {
    /// This node is the primary.
    pub is_primary: bool,
    /// `State::next_deadline_ms`.
    pub next_deadline_ms: Option<u64>,
    /// `State::clock_ms`.
    pub log_clock_ms: u64,
    /// Clocks of the other nodes.
    pub others_ms: Vec<u64>,
    /// How many nodes vote.
    pub voters: usize,
    /// `Cluster.maxClockJump`.
    pub jump_max_ms: u64,
    /// `State::clock_doubt`.
    pub recorded_doubt: Option<ClockDoubt>,
    /// `State::clock_lag_ms`.
    pub recorded_lag_ms: Option<u64>,
    /// The cluster's formats can record a doubt.
    pub records_doubts: bool,
}

impl Observed {
    pub fn of(state: &State, raft: &RaftStatus, beats: &Heartbeats) -> Self {
        Self {
            is_primary: raft.is_primary,
            next_deadline_ms: state.next_deadline_ms(),
            log_clock_ms: state.clock_ms(),
            others_ms: beats.clocks_ms(),
            voters: raft.voters.len(),
            jump_max_ms: jump_max_ms(state),
            recorded_doubt: state.clock_doubt(),
            recorded_lag_ms: state.clock_lag_ms(),
            records_doubts: state.formats().has(Feature::SafeRecovery),
        }
    }
}

/// If a wrong clock has set the log's time hours ahead, it advances at half speed until the clocks catch up. Deadlines are then met late, but
/// they are still met. `since_last_ms` is long or unknown if another primary wrote the last ticks.
fn slowed(log_clock_ms: u64, since_last_ms: u64) -> u64 {
    log_clock_ms + if since_last_ms <= 2 * IDLE_EVERY_MS { since_last_ms / 2 } else { 0 }
}

#[derive(Debug, Default)]
pub struct TickerCore {
    is_proposing: bool,
    /// Pauses are measured with the monotonic clock.
    last_monotonic_ms: Option<u64>,
    /// When this node last swept, or became primary.
    swept_monotonic_ms: Option<u64>,
    paused_until_ms: u64,
    pause_ms: u64,
    time: ClusterTime,
    doubt: Option<ClockDoubt>,
    /// The log has yet to record that the doubt has begun or ended.
    has_doubt_changed: bool,
    /// The lag behind the clocks that the log has yet to record.
    new_lag_ms: Option<u64>,
    /// The last recorded lag that this node has measured itself, and the one before it.
    measured_lag_ms: Option<u64>,
    former_lag_ms: Option<u64>,
    /// How far this machine's clock is ahead, and how far it was when this node last saw the log without the present doubt.
    own_lag_ms: u64,
    first_own_lag_ms: Option<u64>,
    status: TickerStatus,
}

impl TickerCore {
    /// Returns the time for [`Self::command`], if a proposal is needed. `now` comes from this machine's clock.
    pub fn on_look(&mut self, observed: &Observed, now: Now) -> Option<u64> {
        let heard_ms = time_for_log(now.unix_ms, &observed.others_ms, observed.voters, observed.log_clock_ms);
        let trusted_ms = self.time.look(heard_ms, observed, now.monotonic_ms);
        self.status.is_ignoring_clocks = self.time.is_ignoring_clocks();
        self.status.clocks_ahead_ms = time_of_majority(now.unix_ms, &observed.others_ms, observed.voters)
            .map(|clocks_ms| clocks_ms as i64 - self.time.unix_ms() as i64)
            .map(|ahead_ms| if ahead_ms.unsigned_abs() > CLOCK_TOLERANCE_MS { ahead_ms } else { 0 });
        self.status.clock_error_ms = clock_error_ms(now.unix_ms, &observed.others_ms);
        self.doubt = self.doubt_at(heard_ms);
        self.has_doubt_changed = observed.records_doubts && self.doubt != observed.recorded_doubt;
        self.own_lag_ms = now.unix_ms.saturating_sub(self.time.unix_ms());
        self.compare_lag(heard_ms, observed.recorded_lag_ms);
        self.status.is_ticking = observed.is_primary;
        self.status.next_deadline_ms = observed.next_deadline_ms;
        if !observed.is_primary {
            // Reset the back-off: any failures belong to an earlier term.
            self.paused_until_ms = 0;
            self.pause_ms = 0;
            self.swept_monotonic_ms = None;
            return None;
        }
        let swept_ms = *self.swept_monotonic_ms.get_or_insert(now.monotonic_ms);
        if self.is_proposing || now.monotonic_ms < self.paused_until_ms {
            return None;
        }
        let since_last_ms = self.last_monotonic_ms.map_or(u64::MAX, |last_ms| now.monotonic_ms.saturating_sub(last_ms));
        if self.has_doubt_changed || self.new_lag_ms.is_some() {
            // No tick may overtake the end of a doubt, because it would expire the rows before they have moved.
            if since_last_ms < LOOK_EVERY_MS {
                return None;
            }
            self.is_proposing = true;
            self.last_monotonic_ms = Some(now.monotonic_ms);
            return Some(self.time.unix_ms());
        }
        let clock_ms = trusted_ms?;
        let is_ahead = observed.log_clock_ms >= clock_ms.saturating_add(IDLE_EVERY_MS);
        let clock_ms = if is_ahead { slowed(observed.log_clock_ms, since_last_ms) } else { clock_ms };
        // An earlier primary's clock may have been ahead, so deadlines are also checked against the log's time.
        let time_ms = clock_ms.max(observed.log_clock_ms);
        let is_due = observed.next_deadline_ms.is_some_and(|deadline_ms| deadline_ms <= time_ms);
        let is_old = is_ahead || clock_ms.saturating_sub(observed.log_clock_ms) >= IDLE_EVERY_MS;
        let is_unswept = now.monotonic_ms.saturating_sub(swept_ms) >= SWEEP_EVERY_MS;
        // After a cluster shutdown or a suspension of its machines, all nodes are waiting for the log to reach the current time.
        let is_far = clock_ms > observed.log_clock_ms.saturating_add(CLOCK_TOLERANCE_MS);
        self.is_proposing = ((is_due || is_far) && since_last_ms >= LOOK_EVERY_MS)
            || (is_old && since_last_ms >= IDLE_EVERY_MS)
            || (is_unswept && since_last_ms >= IDLE_EVERY_MS);
        if self.is_proposing {
            self.last_monotonic_ms = Some(now.monotonic_ms);
            self.swept_monotonic_ms = Some(now.monotonic_ms);
        }
        self.is_proposing.then_some(clock_ms)
    }

    fn compare_lag(&mut self, heard_ms: Option<u64>, recorded_ms: Option<u64>) {
        self.new_lag_ms = None;
        if recorded_ms.is_none() {
            self.measured_lag_ms = None;
            self.former_lag_ms = None;
            self.first_own_lag_ms = Some(self.own_lag_ms);
        }
        let Some((heard_ms, recorded_ms)) = heard_ms.zip(recorded_ms) else { return };
        let lag_ms = heard_ms.saturating_sub(self.time.unix_ms());
        if lag_ms.abs_diff(recorded_ms) > CLOCK_TOLERANCE_MS {
            self.new_lag_ms = Some(lag_ms);
        } else if self.measured_lag_ms != Some(recorded_ms) {
            self.former_lag_ms = self.measured_lag_ms.replace(recorded_ms);
        }
    }

    /// Whether an outage explains a new lag. A suspension looks like a step forward of the clocks, so every such step counts as one,
    /// unless it undoes a step back.
    fn is_after_outage(&self, lag_ms: u64) -> bool {
        let is_undone = self.former_lag_ms.is_some_and(|former_ms| former_ms.abs_diff(lag_ms) <= CLOCK_TOLERANCE_MS);
        let is_first_lag = |first_ms: u64| first_ms.abs_diff(self.own_lag_ms) <= CLOCK_TOLERANCE_MS;
        match self.measured_lag_ms {
            Some(measured_ms) => lag_ms > measured_ms && !is_undone,
            None => !self.first_own_lag_ms.is_some_and(is_first_lag),
        }
    }

    fn doubt_at(&self, heard_ms: Option<u64>) -> Option<ClockDoubt> {
        let is_ignoring = self.time.is_ignoring_clocks();
        match heard_ms {
            _ if self.time.has_jumped() => Some(ClockDoubt::Jumped),
            None => Some(ClockDoubt::Behind),
            Some(heard_ms) if is_ignoring && heard_ms > self.time.unix_ms() => Some(ClockDoubt::Behind),
            Some(_) => {
                let are_clocks_behind = self.status.clocks_ahead_ms.is_some_and(i64::is_negative);
                (is_ignoring || are_clocks_behind).then_some(ClockDoubt::Ahead)
            }
        }
    }

    /// The proposal for the time that the last check has returned.
    pub fn command(&self, now_ms: u64) -> Command {
        if self.has_doubt_changed {
            Command::SetClockDoubt { doubt: self.doubt, now_ms }
        } else if let Some(lag_ms) = self.new_lag_ms {
            Command::RecordClockLag { lag_ms, is_after_outage: self.is_after_outage(lag_ms) }
        } else {
            Command::Tick { now_ms }
        }
    }

    pub(super) fn is_in_doubt(&self) -> bool {
        self.doubt.is_some()
    }

    /// Handles the result of the proposal. An unknown outcome counts as a failure, since an extra tick is harmless.
    pub fn on_answer(&mut self, answer: Result<(), ProposalError>, now: Now) {
        self.is_proposing = false;
        match answer {
            Ok(()) => {
                self.pause_ms = 0;
                self.status.ticks += 1;
                self.status.last_tick_ms = Some(now.unix_ms);
                self.status.last_failure = None;
            }
            Err(error) => {
                self.pause_ms = (self.pause_ms * 2).clamp(FIRST_PAUSE_MS, LONGEST_PAUSE_MS);
                self.paused_until_ms = now.monotonic_ms + self.pause_ms;
                // The retry of an overdue tick must not wait for another idle period.
                self.last_monotonic_ms = None;
                self.status.failures += 1;
                self.status.last_failure = Some(error.to_string());
            }
        }
    }

    /// The cluster time at the last check.
    pub fn cluster_ms(&self) -> u64 {
        self.time.unix_ms()
    }

    /// The current status, which the actor publishes.
    pub fn status(&self) -> &TickerStatus {
        &self.status
    }
}
