//! The period in which the log's time may be wrong. The log records its beginning, so that it outlasts restarts, and so that the rows of
//! this period can move to the true time afterwards.

use serde::{Deserialize, Serialize};

use crate::correction::{ClockDoubt, EarlierLag};
use crate::ids::EventId;
use crate::limits::{CLOCK_TOLERANCE_MS, REST_MS};
use crate::named::is_default;
use crate::outcome::{Outcome, Rejection};
use crate::parameter_names::{CLOCK_CORRECTION, CLOCK_DOUBT};
use crate::parameters;
use crate::queue::EventRecord;
use crate::routes::{ActionKind, Step};
use crate::state::State;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DoubtedPeriod {
    doubt: ClockDoubt,
    /// The last time and the last event before the period.
    pub(super) after_ms: u64,
    pub(super) after_event: EventId,
    /// How far the nodes' clocks are ahead; 0 until the primary has recorded it.
    #[serde(default, skip_serializing_if = "is_default")]
    lag_ms: u64,
    /// Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) earlier_lags: Vec<EarlierLag>,
    /// Whether an expected file may have been forgotten or misdated.
    #[serde(default, skip_serializing_if = "is_default")]
    has_uncertain_counts: bool,
}

impl DoubtedPeriod {
    /// The last date that is certainly from before the period. A node whose clock jumps later than the others accepts files meanwhile.
    pub(super) fn certain_until_ms(&self) -> u64 {
        if self.doubt == ClockDoubt::Jumped { self.after_ms.saturating_sub(REST_MS) } else { self.after_ms }
    }

    /// Includes earlier rows, like those before a further outage: they keep their retention, and their access is not extended.
    fn extend_back_to(&mut self, floor_ms: u64) {
        if self.earlier_lags.len() == EarlierLag::COUNT_MAX {
            self.earlier_lags[0].lag_ms = 0;
        } else {
            self.earlier_lags.insert(0, EarlierLag { until_ms: self.after_ms, lag_ms: 0 });
        }
        self.after_ms = self.after_ms.min(floor_ms);
    }

    /// Keeps the present lag for the rows up to `until_ms`.
    fn note_outage(&mut self, until_ms: u64) {
        if self.lag_ms == 0 {
            return;
        }
        let lags = &mut self.earlier_lags;
        lags.push(EarlierLag { until_ms, lag_ms: self.lag_ms });
        let shortest = (1..lags.len()).min_by_key(|next| lags[*next].lag_ms.abs_diff(lags[next - 1].lag_ms));
        if let Some(next) = shortest.filter(|_| lags.len() > EarlierLag::COUNT_MAX) {
            let earlier = lags.remove(next - 1);
            let merged = &mut lags[next - 1];
            merged.lag_ms = merged.lag_ms.min(earlier.lag_ms);
        }
    }
}

/// Whether the step can take files or numbers that another cluster has too, even in the run of a new upload.
fn uses_earlier_state(step: &Step) -> bool {
    use ActionKind::{Fetch, Reconcile, Select, WaitFor};
    let Step::Action { kind, settings } = step else { return false };
    matches!(kind, Fetch | Reconcile | Select | WaitFor) || settings.contains("{counter")
}

impl State {
    /// Whether a step waits for the end of a doubt. A cluster that has lost track of the time may have been restored or promoted
    /// elsewhere meanwhile, and would repeat that cluster's deliveries. A node notices a doubt before the log has it.
    pub fn waits_after_outage(&self, event: &EventRecord, step: &Step, is_node_in_doubt: bool) -> bool {
        let exchanges_files = step.passes_file_on() || matches!(step, Step::Action { kind: ActionKind::Fetch, .. });
        if !exchanges_files || !self.parameters.asks_when_in_doubt() {
            return false;
        }
        let Some(period) = self.doubted_period() else { return is_node_in_doubt };
        let is_new_file = |id| self.transfer(id).is_some_and(|row| row.stored_ms > period.after_ms);
        let is_only_here = event.run_id() > period.after_event
            && event.file().is_none_or(|file| is_new_file(file.transfer))
            && !event.route.steps.iter().any(uses_earlier_state);
        !is_only_here || self.parameters.is_strict_when_in_doubt()
    }

    /// `None` while the log's time agrees with the nodes' clocks.
    pub fn clock_doubt(&self) -> Option<ClockDoubt> {
        self.doubted_period().map(|period| period.doubt)
    }

    /// The first date that may be wrong, while the log's time is in doubt.
    pub(crate) fn clock_doubted_since_ms(&self) -> Option<u64> {
        self.doubted_period().map(|period| period.after_ms.saturating_add(1))
    }

    /// How far the log knows the nodes' clocks to be ahead. `None` unless its time is in doubt.
    pub fn clock_lag_ms(&self) -> Option<u64> {
        self.doubted_period().map(|period| period.lag_ms)
    }

    /// Marks the deadlines of the current doubt as uncertain, if there is a doubt.
    pub(crate) fn note_uncertain_counts(&mut self) {
        if let Some(period) = self.doubted_period().filter(|period| !period.has_uncertain_counts) {
            self.store_doubted_period(&DoubtedPeriod { has_uncertain_counts: true, ..period });
        }
    }

    /// The time by which a period of access ends, such as that of a token or a session. `later_ms` is the host's time while the cluster's
    /// lags. A period that began during the doubt has lagging dates itself, so only the outages since then are added to `now_ms`.
    pub fn period_time_ms(&self, began_ms: u64, now_ms: u64, later_ms: Option<u64>) -> u64 {
        let Some(later_ms) = later_ms else { return now_ms };
        let Some(period) = self.doubted_period() else { return now_ms };
        if began_ms <= period.after_ms {
            return later_ms;
        }
        let own_lag_ms = EarlierLag::at(&period.earlier_lags, began_ms);
        own_lag_ms.map_or(now_ms, |lag_ms| later_ms.saturating_sub(lag_ms).max(now_ms))
    }

    /// [`Self::period_time_ms`] for commands, which cannot read a host's clock.
    pub(crate) fn logged_period_time_ms(&self, began_ms: u64, now_ms: u64) -> u64 {
        self.period_time_ms(began_ms, now_ms, self.clock_lag_ms().map(|lag_ms| now_ms.saturating_add(lag_ms)))
    }

    /// Whether retention periods may seem to be over before they are.
    pub(crate) fn may_clock_be_ahead(&self) -> bool {
        self.clock_doubt() == Some(ClockDoubt::Ahead)
    }

    /// The time that has certainly been reached, by which duplicates are forgotten and events expire. 0 while the log's time may be ahead.
    pub(crate) fn certain_clock_ms(&self) -> u64 {
        if self.may_clock_be_ahead() { 0 } else { self.clock_ms() }
    }

    pub(super) fn doubted_period(&self) -> Option<DoubtedPeriod> {
        serde_json::from_str(&self.parameters.effective(CLOCK_DOUBT, None)?.value).ok()
    }

    pub(super) fn set_clock_doubt(&mut self, doubt: Option<ClockDoubt>, now_ms: u64) -> Result<Outcome, Rejection> {
        match doubt {
            Some(doubt) => self.begin_clock_doubt(doubt),
            None => self.end_clock_doubt(now_ms),
        }
        // A worker could otherwise claim an expired event before the next tick.
        if !self.keeps_expired_data() {
            crate::runs::expire_events(self);
        }
        Ok(Outcome::Done)
    }

    fn begin_clock_doubt(&mut self, doubt: ClockDoubt) {
        let period = match self.doubted_period() {
            Some(period) => DoubtedPeriod { doubt, ..period },
            None => DoubtedPeriod {
                doubt,
                after_ms: self.clock_ms(),
                after_event: EventId(self.header.last_event),
                lag_ms: 0,
                earlier_lags: Vec::new(),
                has_uncertain_counts: false,
            },
        };
        self.advance_clock(period.after_ms.saturating_add(1));
        self.store_doubted_period(&period);
    }

    pub(super) fn record_clock_lag(&mut self, lag_ms: u64, is_after_outage: bool) -> Result<Outcome, Rejection> {
        let Some(mut period) = self.doubted_period().filter(|period| period.lag_ms != lag_ms) else {
            return Ok(Outcome::Done);
        };
        if is_after_outage {
            period.has_uncertain_counts |= period.lag_ms == 0 && self.expectations.has_file_after(period.after_ms);
            period.note_outage(self.clock_ms());
            self.advance_clock(self.clock_ms().saturating_add(1));
        }
        period.lag_ms = lag_ms;
        self.store_doubted_period(&period);
        crate::approvals::expire_requests(self, self.clock_ms(), None);
        Ok(Outcome::Done)
    }

    fn store_doubted_period(&mut self, period: &DoubtedPeriod) {
        let changed_ms = self.clock_ms();
        // Encoding cannot fail: the row has only numbers and a name.
        let value = serde_json::to_string(period).unwrap_or_default();
        parameters::set_without_history(self, CLOCK_DOUBT, value, "cluster", changed_ms);
    }

    /// If the true time `now_ms` is later than the log's, the rows of the period move forward.
    pub(super) fn end_clock_doubt(&mut self, now_ms: u64) {
        let Some(mut period) = self.doubted_period() else { return };
        if self.predates_correction(now_ms) {
            return;
        }
        self.parameters.unset_without_history(CLOCK_DOUBT);
        let is_behind = now_ms > self.clock_ms().saturating_add(CLOCK_TOLERANCE_MS);
        if is_behind {
            // A further outage may have ended too recently for its record.
            let is_lag_unknown = now_ms - self.clock_ms() > period.lag_ms.saturating_add(CLOCK_TOLERANCE_MS);
            period.has_uncertain_counts |= is_lag_unknown && self.expectations.has_file_after(period.after_ms);
            if let Some(floor_ms) = self.undone_setback_ms(now_ms) {
                period.extend_back_to(floor_ms);
            }
            self.set_clock_forward(&period, now_ms);
        } else {
            self.expectations.count_kept_files();
        }
        // The earlier lags come from unconfirmed clocks, and a file from the moment of a jump may belong to either side of it.
        let has_uncertain_dates = !period.earlier_lags.is_empty() || period.doubt == ClockDoubt::Jumped;
        if period.has_uncertain_counts || (is_behind && has_uncertain_dates) {
            crate::expectations::note_uncertain_deadlines(self, period.certain_until_ms());
        }
    }

    /// Ends a doubt by the clock of a host that recovers this state, unless that clock is behind. The moved rows stay before `now_ms`,
    /// because later dates belong to the new cluster.
    pub(crate) fn trust_host_clock(&mut self, now_ms: u64) {
        let Some(mut period) = self.doubted_period().filter(|_| now_ms >= self.clock_ms()) else { return };
        // The time until the recovery is a further outage.
        if now_ms - self.clock_ms() > period.lag_ms.saturating_add(CLOCK_TOLERANCE_MS) && period.lag_ms > 0 {
            period.note_outage(self.clock_ms());
            self.store_doubted_period(&period);
        }
        self.end_clock_doubt(now_ms.saturating_sub(REST_MS + 1));
    }

    /// Whether a command was dated just before a doubt began, or just before the time was set forward. A row with that date would
    /// miss the correction, and expire early.
    pub(crate) fn misses_correction(&self, now_ms: u64) -> bool {
        if now_ms >= self.clock_ms() {
            return false;
        }
        let was_set_forward = self.parameters.effective(CLOCK_CORRECTION, None).is_some_and(|row| {
            let is_former = |from_ms: u64| from_ms < row.changed_ms && now_ms <= from_ms.saturating_add(REST_MS);
            row.value.parse().is_ok_and(is_former)
        });
        was_set_forward || self.doubted_period().is_some_and(|period| now_ms <= period.after_ms)
    }
}
