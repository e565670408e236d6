//! The record that each `{counter}` keeps for recoveries: its daily use, and the numbers that rest on an estimate.

use serde::{Deserialize, Serialize};

use super::lost_period::lost_period;
use super::notes::read_note;
use super::numbers::start_of_new_counter;
use crate::formats::Feature;
use crate::parameter_names::COUNTER_GAP;
use crate::{AccountName, EventId, EventRecord, EventState, NoSuchAccount, NumberUsed, Outcome, Rejection, State};

const DAY_MS: u64 = 86_400_000;
/// This many days of use include the end of a month.
const DAYS_MAX: usize = 31;
/// Each recovery adds one range of estimated numbers. Beyond this limit, the oldest ranges are joined.
const RANGES_MAX: usize = 16;
/// A step that waits for a counter checks it again within this time.
const RECHECK_MS_MAX: u64 = 60_000;
/// The waiting events that one correction examines. The others wake by their timers.
const EXAMINED_MAX: usize = 10_000;

type CounterKey = (AccountName, String);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CounterUse {
    /// The latest days of use, each with the count of its numbers. Rows leave by position, so a wrong clock expires none.
    days: Vec<(u64, u64)>,
    /// The last number that a file has got. Skipped numbers do not count.
    last_used: u64,
    /// A recovery has chosen the next number, and no operator has set it since.
    is_estimated: bool,
    /// The first and last numbers of the ranges that were used in that condition.
    estimated: Vec<(u64, u64)>,
}

impl CounterUse {
    /// A counter of an earlier release has no record, and starts with its average since the cluster was created.
    fn of(state: &State, key: &CounterKey) -> Self {
        if let Some(row) = state.recovery.counters.get(key) {
            return row.clone();
        }
        let Some(&last_used) = state.runs.counters().get(key) else {
            return Self { is_estimated: start_of_new_counter(state, &key.1) > 0, ..Self::default() };
        };

        let age_days = state.clock_ms().saturating_sub(state.cluster().created_ms) / DAY_MS;
        let yesterday = (state.clock_ms() / DAY_MS).saturating_sub(1);
        let days = vec![(yesterday, last_used.div_ceil(age_days.max(1)))];
        Self { days, last_used, is_estimated: lost_period(state).is_some(), estimated: Vec::new() }
    }

    fn add(&mut self, today: u64, first: u64, count: u64) {
        match self.days.last_mut() {
            Some((day, used)) if *day == today => *used = used.saturating_add(count),
            _ => self.days.push((today, count)),
        }
        if self.days.len() > DAYS_MAX {
            self.days.remove(0);
        }

        self.last_used = first.saturating_add(count - 1);
        if !self.is_estimated {
            return;
        }
        match self.estimated.last_mut() {
            Some((_, last)) if last.saturating_add(1) == first => *last = self.last_used,
            _ => self.estimated.push((first, self.last_used)),
        }
        if self.estimated.len() > RANGES_MAX {
            let (oldest, _) = self.estimated.remove(0);
            self.estimated[0].0 = oldest;
        }
    }

    pub(super) fn has_estimated_numbers(&self) -> bool {
        !self.estimated.is_empty()
    }

    pub(super) fn was_estimated(&self, number: u64) -> bool {
        self.estimated.iter().any(|(first, last)| (*first..=*last).contains(&number))
    }
}

/// Reserves values of a counter, and returns the first.
pub(crate) fn take_numbers(state: &mut State, account: &AccountName, pattern: &str, count: u32) -> u64 {
    let key = (account.clone(), pattern.to_owned());
    let last = state.runs.counters().get(&key).copied().unwrap_or_else(|| start_of_new_counter(state, pattern));
    if count > 0 && state.formats().has(Feature::SafeRecovery) {
        let mut row = CounterUse::of(state, &key);
        row.add(state.clock_ms() / DAY_MS, last + 1, u64::from(count));
        state.recovery.counters.insert(key, row);
    }
    state.runs.continue_counter(account, pattern, last + u64::from(count));
    last + 1
}

/// The numbers that a counter has used on its busiest recent day.
pub fn daily_counter_use(state: &State, account: &AccountName, pattern: &str) -> u64 {
    let row = CounterUse::of(state, &(account.clone(), pattern.to_owned()));
    row.days.iter().map(|(_, used)| *used).max().unwrap_or(0)
}

/// Skips the numbers up to `last`. Call this only as part of a recovery, which drops the record if the formats cannot store it.
pub fn skip_counter(state: &mut State, account: &AccountName, pattern: &str, last: u64) {
    let key = (account.clone(), pattern.to_owned());
    let row = CounterUse { is_estimated: true, ..CounterUse::of(state, &key) };
    state.recovery.counters.insert(key, row);
    state.runs.continue_counter(account, pattern, last);
}

/// The account, the pattern and the next number of each counter that continues from an estimate.
pub fn estimated_counters(state: &State) -> Vec<(&AccountName, &str, u64)> {
    let estimated = state.runs.counters().iter().filter(|(key, _)| CounterUse::of(state, key).is_estimated);
    estimated.map(|((account, pattern), last)| (account, pattern.as_str(), last.saturating_add(1))).collect()
}

/// Whether steps must wait until an operator has set the counter. A gap that the operator has chosen needs no confirmation.
pub fn is_counter_held(state: &State, account: &AccountName, pattern: &str) -> bool {
    state.parameters.asks_when_in_doubt()
        && state.formats().has(Feature::SafeRecovery)
        && lost_period(state).is_some()
        && read_note::<u64>(state, COUNTER_GAP).is_none()
        && CounterUse::of(state, &(account.clone(), pattern.to_owned())).is_estimated
}

/// An operator's correction of a counter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CounterCorrection {
    pub account: AccountName,
    pub pattern: String,
    pub next: u64,
    /// The estimated numbers that files have already got repeat none of a lost period.
    pub allows_replacing: bool,
}

pub(super) fn set_counter(state: &mut State, correction: &CounterCorrection) -> Result<Outcome, Rejection> {
    let CounterCorrection { account, pattern, next, allows_replacing } = correction;
    if state.partners.accounts().get(account).is_none() {
        return Err(NoSuchAccount { name: account.clone() }.into());
    }
    let key = (account.clone(), pattern.clone());
    let mut row = CounterUse::of(state, &key);
    if *next <= row.last_used {
        return Err(NumberUsed { last: row.last_used }.into());
    }

    if is_counter_held(state, account, pattern) {
        wake_waiting_steps(state, account);
    }
    row.is_estimated = false;
    if *allows_replacing {
        row.estimated.clear();
    }
    state.recovery.counters.insert(key, row);
    state.runs.continue_counter(account, pattern, next - 1);
    Ok(Outcome::Done)
}

/// A step that waits for something else only checks it early. Retries and delayed events keep their times.
fn wake_waiting_steps(state: &mut State, account: &AccountName) {
    let since_ms = state.clock_ms();
    let may_wait = |event: &EventRecord| event.account == *account && event.attempt > 0 && event.failures == 0;
    let soon =
        state.queue.index().waiting.iter().take_while(|(at_ms, _)| *at_ms <= since_ms.saturating_add(RECHECK_MS_MAX));
    let ids = soon.take(EXAMINED_MAX).map(|(_, id)| *id);
    let woken: Vec<EventId> = ids.filter(|id| state.queue.events().get(id).is_some_and(may_wait)).collect();
    for id in woken {
        state.queue.set_event_state(id, |event| event.state = EventState::Ready { since_ms });
    }
}

impl super::Recovery {
    pub(super) fn counters_of(&self, account: &AccountName) -> Vec<(&CounterKey, &CounterUse)> {
        let rows = self.counters.range((account.clone(), String::new())..);
        rows.take_while(|((owner, _), _)| owner == account).collect()
    }

    pub(crate) fn forget_counters_of(&mut self, account: &AccountName) {
        let keys: Vec<_> = self.counters_of(account).into_iter().map(|(key, _)| key.clone()).collect();
        for key in keys {
            self.counters.remove(&key);
        }
    }
}
