//! Turns the rules of expectations into instants, and finds the deadlines that the primary has to advance.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{
    Account, AccountName, AdvanceDeadlines, Command, DeadlinePlan, DeadlineRule, DeadlineTimes, DeadlineWatch,
    Expectation, ExpectationKey, ExpectationKind, ExpectationOwner, NodeId, State, Table, TransferId, WatchKey,
    expectations,
};
use flotilla_settings::SettingError;
use flotilla_timetable::{Holidays, Timetable, Zone};

use crate::changed_rows::follow;
use crate::schedule::zone;

/// How long files count as late for a deadline that has no successor.
const LATE_FOR_LAST_MS: u64 = 86_400_000;
/// The distance up to which the deadline before the first one is sought. It covers a quarterly rule.
const LOOK_BACK_MS: u64 = 100 * 86_400_000;
const WEEKDAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// Reads `mon-fri` or `sat,sun`, and lists each day. A range may wrap around, as `sun-thu` does.
pub fn listed_weekdays(text: &str) -> Option<String> {
    let number = |day: &str| WEEKDAYS.iter().position(|name| name.eq_ignore_ascii_case(day.trim()));
    let mut days = Vec::new();
    for part in text.split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let first = number(first)?;
        let last = number(last)?;
        days.extend((0..=(last + 7 - first) % 7).map(|step| WEEKDAYS[(first + step) % 7]));
    }
    Some(days.join(","))
}

fn clock_time(text: &str) -> Option<(u8, u8)> {
    let (hour, minute) = text.split_once(':').filter(|(_, minute)| minute.len() == 2)?;
    Some((hour.parse().ok()?, minute.parse().ok()?)).filter(|(hour, minute)| *hour < 24 && *minute < 60)
}

fn cron_line(rule: &DeadlineRule) -> Result<String, SettingError> {
    match (&rule.by, &rule.days, &rule.cron) {
        (Some(by), days, None) => {
            let invalid = || SettingError::new("by", format!("{by:?} is not a time from 00:00 to 23:59"));
            let (hour, minute) = clock_time(by).ok_or_else(invalid)?;
            let days = days.as_deref().map_or_else(|| Some("*".to_owned()), listed_weekdays);
            let days = days.ok_or_else(|| SettingError::new("days", "write weekdays such as mon-fri or mon,thu"))?;
            Ok(format!("{minute} {hour} * * {days}"))
        }
        (None, None, Some(line)) => Ok(line.clone()),
        (None, Some(_), Some(_)) => Err(SettingError::new("days", "a cron line has its own weekdays")),
        _ => Err(SettingError::new("by", "an expectation needs either a clock time or a cron line")),
    }
}

pub(crate) fn holidays(state: &State, rule: &DeadlineRule) -> Result<Holidays, SettingError> {
    let Some(name) = &rule.calendar else { return Ok(Holidays::default()) };
    crate::schedule::holidays(&state.integrations, name.as_str())
}

pub(crate) fn timetable(rule: &DeadlineRule, zone: Zone, holidays: Holidays) -> Result<Timetable, SettingError> {
    let field = if rule.cron.is_some() { "cron" } else { "by" };
    Timetable::cron(&cron_line(rule)?, zone, holidays).map_err(|error| SettingError::new(field, error))
}

/// Up to `count` deadlines after `now_ms`, in the rule's time zone.
pub fn next_deadlines(
    state: &State,
    rule: &DeadlineRule,
    now_ms: u64,
    count: usize,
) -> Result<Vec<jiff::ZonedDateTime>, SettingError> {
    let local = zone(rule.time_zone.as_deref())?;
    let time_zone = local.time_zone();
    let table = timetable(rule, local, holidays(state, rule)?)?;
    let times = std::iter::successors(table.next_after(now_ms), |due_ms| table.next_after(*due_ms));
    Ok(times.take(count).map(|due_ms| flotilla_clock::from_ms(due_ms).to_zoned_datetime(time_zone.clone())).collect())
}

/// The first deadline after `after_ms`.
fn times_after(timetable: &Timetable, rule: &DeadlineRule, after_ms: u64) -> Option<DeadlineTimes> {
    let due_ms = timetable.next_after(after_ms)?;
    let gap_ms = timetable.next_after(due_ms).map(|next_ms| next_ms - due_ms);
    let late_for_ms = rule.late_for_ms.unwrap_or(gap_ms.map_or(LATE_FOR_LAST_MS, |gap_ms| gap_ms / 2));
    // Once the next deadline's window has opened, a file belongs to that deadline.
    let room_ms = gap_ms.map_or(u64::MAX, |gap_ms| gap_ms.saturating_sub(rule.opens_before_ms.unwrap_or(0)));
    Some(DeadlineTimes {
        opens_ms: rule.opens_before_ms.map_or(0, |before_ms| due_ms.saturating_sub(before_ms)),
        at_risk_ms: rule.warn_before_ms.map(|before_ms| due_ms.saturating_sub(before_ms)),
        due_ms,
        closes_ms: due_ms.saturating_add(late_for_ms.min(room_ms)),
    })
}

/// The time until which files would have counted for the deadline before `due_ms`.
fn previous_close_ms(timetable: &Timetable, rule: &DeadlineRule, due_ms: u64) -> Option<u64> {
    previous_times(timetable, rule, due_ms).map(|times| times.closes_ms)
}

/// The deadline before `due_ms`. A timetable only looks ahead, hence the bisection.
fn previous_times(timetable: &Timetable, rule: &DeadlineRule, due_ms: u64) -> Option<DeadlineTimes> {
    let mut before_ms = due_ms.saturating_sub(LOOK_BACK_MS);
    let mut after_ms = due_ms;
    while after_ms - before_ms > 1 {
        let middle_ms = before_ms.midpoint(after_ms);
        if timetable.next_after(middle_ms).is_some_and(|next_ms| next_ms < due_ms) {
            before_ms = middle_ms;
        } else {
            after_ms = middle_ms;
        }
    }
    times_after(timetable, rule, before_ms).filter(|times| times.due_ms < due_ms)
}

/// Plans deadlines. An account is read only when one of its deadlines is due, or after a change that concerns it. Thousands of expectations
/// usually share a few rules, so parsed zones and timetables are cached.
#[derive(Default)]
pub struct DeadlinePlanner {
    zones: BTreeMap<Option<String>, Option<Zone>>,
    /// By cron line, time zone and version of the calendar.
    timetables: BTreeMap<(String, Option<String>, u64), Option<Timetable>>,
    /// The rows from which the fields below were built. Of the integrations, only the calendars matter.
    calendar_versions: Vec<u64>,
    accounts: Table<AccountName, Account>,
    expectations: Table<ExpectationKey, Expectation>,
    watches: Table<WatchKey, DeadlineWatch>,
    /// The keys of `watches`, by account.
    watched: BTreeMap<AccountName, BTreeSet<ExpectationKey>>,
    /// When each account has to be read next, and the accounts in that order.
    next_ms: BTreeMap<AccountName, u64>,
    upcoming: BTreeSet<(u64, AccountName)>,
    /// How often an account was read. Tests count it.
    reads_total: u64,
}

/// The first time after `now_ms` at which the clock alone can change a deadline.
fn next_change_ms(watch: &DeadlineWatch, now_ms: u64) -> u64 {
    let Some(next) = &watch.next else { return u64::MAX };
    next.times.at_risk_ms.filter(|at_ms| *at_ms > now_ms).unwrap_or(next.times.due_ms.saturating_add(1))
}

impl DeadlinePlanner {
    /// Up to `most` commands that bring the deadlines up to date. The `nodes` take turns sending mail.
    pub fn commands(&mut self, state: &State, nodes: &[NodeId], now_ms: u64, most: usize) -> Vec<Command> {
        // Files are still counted, and their deadlines are judged once the time is certain.
        if state.clock_doubt().is_some() {
            return Vec::new();
        }
        self.follow_changes(state);
        let mut plans = Vec::new();
        let mut unsettled = Vec::new();
        while plans.len() < most
            && self.upcoming.first().is_some_and(|(next_ms, _)| *next_ms <= now_ms)
            && let Some((next_ms, account)) = self.upcoming.pop_first()
        {
            let due = self.due_plans(state, &account, now_ms);
            if due.is_empty() {
                let keys = self.watched.get(&account).into_iter().flatten();
                let watches = keys.filter_map(|key| self.watches.get(&(account.clone(), key.clone())));
                let next_ms = watches.map(|watch| next_change_ms(watch, now_ms)).min();
                self.place(account, next_ms.map(|next_ms| next_ms.max(now_ms + 1)));
            } else {
                plans.extend(due.into_iter().map(|(key, plan)| (account.clone(), key, plan)));
                // The account keeps its position until the state shows the change, because a command may be rejected or lost.
                unsettled.push((next_ms, account));
            }
        }
        self.upcoming.extend(unsettled);
        let plans = plans.into_iter().zip(nodes.iter().copied().cycle()).take(most);
        plans
            .map(|((account, key, plan), node)| {
                Command::Expectations(AdvanceDeadlines { account, key, plan, node, now_ms })
            })
            .collect()
    }

    /// Makes the accounts due that a change of the state may concern.
    fn follow_changes(&mut self, state: &State) {
        let mut changed = follow(&mut self.accounts, state.partners.accounts());
        for watch in follow(&mut self.watches, state.expectations.watches()) {
            let exists = self.watches.contains(&watch);
            let (account, key) = watch;
            let keys = self.watched.entry(account.clone()).or_default();
            if exists {
                keys.insert(key);
            } else if keys.remove(&key) && keys.is_empty() {
                self.watched.remove(&account);
            }
            changed.push(account);
        }
        let calendars = state.integrations.of_kind(flotilla_model::Integration::CALENDAR);
        let versions: Vec<u64> = calendars.map(|(_, row)| row.version).collect();
        let mut concerns_all = self.calendar_versions != versions;
        self.calendar_versions = versions;
        let expectations = follow(&mut self.expectations, &state.expectations);
        if concerns_all || !expectations.is_empty() {
            self.timetables.clear();
        }
        for key in expectations {
            match key.owner {
                ExpectationOwner::Account(account) => changed.push(account),
                ExpectationOwner::Group(_) => concerns_all = true,
            }
        }
        if concerns_all {
            changed.extend(self.accounts.iter().map(|(account, _)| account.clone()));
        }
        changed.into_iter().for_each(|account| self.place(account, Some(0)));
    }

    fn place(&mut self, account: AccountName, next_ms: Option<u64>) {
        if let Some(former_ms) = self.next_ms.remove(&account) {
            self.upcoming.remove(&(former_ms, account.clone()));
        }
        if let Some(next_ms) = next_ms {
            self.next_ms.insert(account.clone(), next_ms);
            self.upcoming.insert((next_ms, account));
        }
    }

    /// The account's deadlines that need a command, including those that no longer apply.
    fn due_plans(
        &mut self,
        state: &State,
        account: &AccountName,
        now_ms: u64,
    ) -> Vec<(ExpectationKey, Option<DeadlinePlan>)> {
        self.reads_total += 1;
        let mut due = Vec::new();
        let exists = self.accounts.contains(account);
        for (key, row) in expectations::expectations_for(state, account).filter(|(_, row)| exists && !row.is_paused) {
            let watch = state.expectations.deadline_watch(&(account.clone(), key.clone()), row);
            let mut plan = self.plan(state, row, watch, now_ms);
            if let Some(first) = plan.as_mut().filter(|_| watch.is_none_or(|watch| watch.versions == (0, 0))) {
                let dropped_until_ms = watch.and_then(|watch| watch.dropped_until_ms(row));
                self.open_first_deadline(state, account, row, dropped_until_ms, first);
            }
            if plan.is_some() || watch.is_some_and(|watch| watch.needs_judging(now_ms)) {
                due.push((key.clone(), plan));
            }
        }
        let is_void = |key: &&ExpectationKey| {
            expectations::watched_expectation(state, &(account.clone(), (*key).clone())).is_none()
        };
        due.extend(self.watched.get(account).into_iter().flatten().filter(is_void).map(|key| (key.clone(), None)));
        due
    }

    fn plan(
        &mut self,
        state: &State,
        expectation: &Expectation,
        watch: Option<&DeadlineWatch>,
        now_ms: u64,
    ) -> Option<DeadlinePlan> {
        let rule = &expectation.rule;
        let calendar = rule.calendar.as_ref().and_then(|name| state.integrations.get(name));
        let versions = (expectation.version, calendar.map_or(0, |row| row.version));
        let unchanged = watch.filter(|watch| watch.versions == versions);
        if unchanged.is_some_and(|watch| watch.next.as_ref().is_some_and(|next| next.times.due_ms >= now_ms)) {
            return None;
        }
        let after_ms = watch.map_or(0, |watch| watch.passed_ms(now_ms));
        // An unchanged rule continues without a gap, even after an outage. A new one makes no demands on the past.
        let is_overlooked = unchanged.is_none() && state.was_changed_before_outage(expectation.changed_ms);
        let new_ms = if is_overlooked { expectation.changed_ms } else { now_ms };
        let from_ms = if unchanged.is_some() && after_ms > 0 { after_ms } else { after_ms.max(new_ms) };
        let times = self.timetable(state, rule, versions.1).and_then(|table| times_after(table, rule, from_ms));
        (unchanged.is_none() || times.is_some()).then_some(DeadlinePlan { versions, after_ms, times })
    }

    /// Lets uploads from before the expectation count, except those that may have been meant for an earlier deadline.
    fn open_first_deadline(
        &mut self,
        state: &State,
        account: &AccountName,
        row: &Expectation,
        dropped_until_ms: Option<u64>,
        plan: &mut DeadlinePlan,
    ) {
        let Some(times) = &mut plan.times else { return };
        // After a recovery, the expectation may be older than the deadline before this one, which has had the files up to its time.
        if let Some(table) = self.timetable(state, &row.rule, plan.versions.1)
            && table.next_after(row.changed_ms).is_some_and(|due_ms| due_ms < times.due_ms)
        {
            // Nothing shows whether a deadline after the dropped one was met, so the files that may be late for it do not count.
            let end_ms = |previous: DeadlineTimes| {
                let is_unknown = dropped_until_ms.is_some_and(|until_ms| previous.due_ms > until_ms);
                if is_unknown { previous.closes_ms } else { previous.due_ms }
            };
            times.opens_ms =
                times.opens_ms.max(previous_times(table, &row.rule, times.due_ms).map_or(row.changed_ms, end_ms));
            return;
        }
        let has_uploads = state.transfers.of_account(account, TransferId(u64::MAX)).next().is_some();
        let has_actions = state.tracking.actions_of(account, u64::MAX).next().is_some();
        let looks_back = (has_uploads || has_actions) && row.files.kind == ExpectationKind::Arrive;
        let table = self.timetable(state, &row.rule, plan.versions.1).filter(|_| looks_back);
        let closed_ms = table.and_then(|table| previous_close_ms(table, &row.rule, times.due_ms));
        times.opens_ms = times.opens_ms.max(closed_ms.unwrap_or(u64::MAX).min(row.changed_ms));
    }

    fn timetable(&mut self, state: &State, rule: &DeadlineRule, calendar_version: u64) -> Option<&Timetable> {
        let Self { zones, timetables, .. } = self;
        let key = (cron_line(rule).ok()?, rule.time_zone.clone(), calendar_version);
        let parse = || {
            let known = zones.entry(rule.time_zone.clone()).or_insert_with(|| zone(rule.time_zone.as_deref()).ok());
            // Without its calendar, the rule also applies on holidays: a false alarm is better than none.
            timetable(rule, known.clone()?, holidays(state, rule).unwrap_or_default()).ok()
        };
        timetables.entry(key).or_insert_with(parse).as_ref()
    }
}

#[cfg(test)]
mod planner_tests;

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600_000;

    fn at(text: &str) -> u64 {
        text.parse::<jiff::Timestamp>().unwrap().as_millisecond() as u64
    }

    fn rule(by: &str, days: &str) -> DeadlineRule {
        DeadlineRule { by: Some(by.to_owned()), days: Some(days.to_owned()), ..DeadlineRule::default() }
    }

    fn times(rule: &DeadlineRule, after: &str) -> DeadlineTimes {
        let holidays = Holidays::parse(&["2027-01-18".to_owned()]).unwrap();
        let table = timetable(rule, Zone::parse("Europe/Berlin").unwrap(), holidays).unwrap();
        times_after(&table, rule, at(after)).unwrap()
    }

    #[test]
    fn deadlines_follow_weekdays_holidays_and_daylight_saving_time() {
        for (by, days, after, due) in [
            ("06:00", "mon-fri", "2027-01-08T05:00:00Z", "2027-01-11T05:00:00Z"),
            ("6:00", "Mon-Fri", "2027-01-15T05:00:00Z", "2027-01-19T05:00:00Z"),
            ("06:00", "sun-thu", "2027-01-07T05:00:00Z", "2027-01-10T05:00:00Z"),
            // The clock skips 02:30 in March, and shows it twice in October.
            ("02:30", "sun", "2027-03-27T00:00:00Z", "2027-03-28T01:00:00Z"),
            ("02:30", "sun", "2027-10-30T00:00:00Z", "2027-10-31T00:30:00Z"),
            ("02:30", "sun", "2027-10-31T00:30:00Z", "2027-11-07T01:30:00Z"),
        ] {
            assert_eq!(times(&rule(by, days), after).due_ms, at(due), "{by} {days} after {after}");
        }
        for (by, days) in [("24:00", "mon"), ("6", "mon"), ("06:0", "mon"), ("06:00", "1-5"), ("06:00", "mon,")] {
            assert!(cron_line(&rule(by, days)).is_err(), "{by} {days}");
        }
    }

    #[test]
    fn the_first_deadline_opens_when_the_one_before_it_would_have_closed() {
        let rule = rule("06:00", "mon-fri");
        let table = timetable(&rule, Zone::parse("Europe/Berlin").unwrap(), Holidays::default()).unwrap();
        for (due, opens) in
            [("2027-01-08T05:00:00Z", "2027-01-07T17:00:00Z"), ("2027-01-11T05:00:00Z", "2027-01-09T17:00:00Z")]
        {
            assert_eq!(previous_close_ms(&table, &rule, at(due)), Some(at(opens)));
        }
    }

    #[test]
    fn the_next_deadlines_are_in_the_zone_of_the_rule() {
        let rule = DeadlineRule { time_zone: Some("Europe/Berlin".to_owned()), ..rule("06:00", "mon-fri") };
        let next = next_deadlines(&State::default(), &rule, at("2027-03-25T12:00:00Z"), 3).unwrap();
        let shown: Vec<_> = next.iter().map(|due| due.strftime("%a %d %H:%M %Z").to_string()).collect();
        assert_eq!(shown, ["Fri 26 06:00 CET", "Mon 29 06:00 CEST", "Tue 30 06:00 CEST"]);
    }

    #[test]
    fn files_count_as_late_only_until_the_next_window_opens() {
        for (opens_before, late_for, hours) in [(None, None, 12), (None, Some(2), 2), (Some(20), Some(9), 4)] {
            let ms = |hours: Option<u64>| hours.map(|hours| hours * HOUR);
            let rule = DeadlineRule {
                opens_before_ms: ms(opens_before),
                late_for_ms: ms(late_for),
                ..rule("06:00", "mon-sun")
            };
            let times = times(&rule, "2027-01-05T00:00:00Z");
            assert_eq!(times.closes_ms - times.due_ms, hours * HOUR);
        }
    }
}
