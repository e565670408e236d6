//! Sets the log's time back after it has followed a wrong clock.
//!
//! Rows from the time of the error are dated in the future. Left alone, they would keep schedules, retries and selections by age waiting
//! until that date, and would look newer than an account that is created afterwards. So their times move back too.
//!
//! Rows are compared with each other by their times, so all of them move in one command. That makes it the only command whose work grows
//! with the state. Times that somebody has chosen, such as the expiry of an account, and the signed audit log stay as they are.

use std::hash::Hash;
use std::sync::Arc;

use super::CLOCK_TOLERANCE_MS;
use super::clock::REST_MS;
use crate::event::{EventRecord, EventState};
use crate::file_names::NameScope;
use crate::folder::{Entry, Walk};
use crate::former_cluster::FormerCluster;
use crate::outcome::{Outcome, Rejection};
use crate::parameter::Parameter;
use crate::parameter_names;
use crate::report::{Month, MonthlyFigures, ReportRow};
use crate::state::State;
use crate::table::Table;
use crate::transfer::Transfer;

/// If the error has lasted longer than its size, the future dates are squeezed into this last span before the new time.
const SQUEEZED_INTO_MS: u64 = 60_000;

/// A change of the log's time. It keeps the order of all dates.
#[derive(Clone, Copy)]
struct Correction {
    from_ms: u64,
    to_ms: u64,
    /// Dates up to this one stay, and no later one moves before it.
    floor_ms: u64,
    /// Whether the later dates have room to move by the whole difference.
    has_room: bool,
}

impl Correction {
    /// `dates` are those that rows are compared by.
    fn new(from_ms: u64, to_ms: u64, dates: impl Iterator<Item = u64>) -> Self {
        let (mut last_past_ms, mut first_future_ms) = (0, from_ms);
        for at_ms in dates {
            if at_ms <= to_ms {
                last_past_ms = last_past_ms.max(at_ms);
            } else {
                first_future_ms = first_future_ms.min(at_ms);
            }
        }
        // The size of the error is only known to within the lag of the log's time.
        let has_room = first_future_ms.saturating_sub(from_ms - to_ms) + REST_MS >= last_past_ms;
        let floor_ms = if has_room { last_past_ms } else { to_ms.saturating_sub(SQUEEZED_INTO_MS) };
        Self { from_ms, to_ms, floor_ms, has_room }
    }

    /// Whether a timestamp is from the time of the error.
    fn covers(self, at_ms: u64) -> bool {
        let first_ms = if self.has_room { self.to_ms } else { self.floor_ms };
        at_ms > first_ms && at_ms <= self.from_ms.saturating_add(CLOCK_TOLERANCE_MS)
    }

    /// Moves a time that was computed from the wrong time, such as the end of a lease.
    fn shift(self, at_ms: &mut u64) {
        *at_ms = at_ms.saturating_sub(self.from_ms - self.to_ms);
    }

    /// Moves a timestamp, if it is from the time of the error.
    fn redate(self, at_ms: &mut u64) {
        if self.covers(*at_ms) && self.has_room {
            self.shift(at_ms);
            *at_ms = self.floor_ms.max(*at_ms);
        } else if self.covers(*at_ms) {
            let scaled = u128::from(*at_ms - self.floor_ms) * u128::from(self.to_ms - self.floor_ms);
            *at_ms = self.floor_ms + (scaled / u128::from(self.from_ms - self.floor_ms)) as u64;
        }
    }

    /// Moves a timestamp. The deadline that was set at that time stays as far away as it was.
    fn redate_with(self, at_ms: &mut u64, deadline_ms: Option<&mut u64>) {
        if self.covers(*at_ms) {
            deadline_ms.into_iter().for_each(|one| self.shift(one));
            self.redate(at_ms);
        }
    }

    fn redate_event(self, event: &mut EventRecord) {
        // Before the first attempt, only an application can make an event without a file wait, and it may have meant that very time.
        let is_own_delay = event.attempt > 0 || event.file().is_some();
        self.redate(&mut event.created_ms);
        for report in event.options.iter_mut().flat_map(|options| &mut options.steps) {
            self.redate(&mut report.started_ms);
        }
        match &mut event.state {
            EventState::Waiting { not_before_ms } if is_own_delay => self.shift(not_before_ms),
            EventState::Waiting { .. } => {}
            EventState::Leased(lease) => {
                self.redate(&mut lease.granted_ms);
                self.shift(&mut lease.expires_ms);
            }
            EventState::Blocked { since_ms, not_before_ms } => {
                self.redate_with(since_ms, is_own_delay.then_some(not_before_ms));
            }
            EventState::Ready { since_ms }
            | EventState::Dead { since_ms, .. }
            | EventState::OutcomeUnknown { since_ms, .. } => self.redate(since_ms),
        }
    }

    fn redate_transfer(self, row: &mut Transfer) {
        let steps = row.steps.iter_mut().map(|report| &mut report.started_ms);
        let times = [&mut row.started_ms, &mut row.stored_ms].into_iter().chain(&mut row.ended_ms).chain(steps);
        times.for_each(|at_ms| self.redate(at_ms));
        row.arrival.change(|notes| notes.receivers.iter_mut().for_each(|receiver| self.redate(&mut receiver.at_ms)));
        row.notes.change(|notes| {
            notes.runs.iter_mut().for_each(|run| self.redate(&mut run.since_ms));
            for name in &mut notes.names {
                if let NameScope::Site { sent_ms: Some(at_ms), .. } = &mut name.place {
                    self.redate(at_ms);
                }
            }
        });
    }
}

/// Applies `change` to every row. Rows that stay the same remain shared with earlier views.
fn change_rows<K: Ord + Clone + Hash, V: Clone + Hash + PartialEq>(table: &mut Table<K, V>, change: impl Fn(&mut V)) {
    for (key, row) in table.clone().iter() {
        let mut changed = row.clone();
        change(&mut changed);
        if changed != *row {
            table.insert(key.clone(), changed);
        }
    }
}

impl State {
    /// A number that changes whenever the log's time is set back. Plans that rely on time moving forward must then be made again.
    pub fn clock_corrections(&self) -> u64 {
        self.parameter(parameter_names::CLOCK_CORRECTION, None).map_or(0, |row| row.version)
    }

    /// Whether a command was dated just before the time was set back. Applying it would bring the error back.
    pub(super) fn predates_correction(&self, now_ms: u64) -> bool {
        let Some(row) = self.parameter(parameter_names::CLOCK_CORRECTION, None) else { return false };
        let was_wrong = |from_ms: u64| now_ms.abs_diff(from_ms) <= CLOCK_TOLERANCE_MS;
        self.header.clock_ms <= row.changed_ms.saturating_add(CLOCK_TOLERANCE_MS)
            && now_ms > self.header.clock_ms.saturating_add(REST_MS)
            && row.value.parse().is_ok_and(was_wrong)
    }

    pub(super) fn set_clock_back(&mut self, now_ms: u64, by_ms: u64) -> Result<Outcome, Rejection> {
        let from_ms = self.header.clock_ms;
        // A repetition finds the time more than the tolerance away from `now_ms`.
        if from_ms.abs_diff(now_ms) > CLOCK_TOLERANCE_MS / 2 || !(CLOCK_TOLERANCE_MS..from_ms).contains(&by_ms) {
            return Err(Rejection::ConditionFailed);
        }
        let correction = Correction::new(from_ms, from_ms - by_ms, self.compared_dates());
        self.header.clock_ms = correction.to_ms;
        self.redate_cluster(correction);
        self.redate_people(correction);
        self.redate_files(correction);
        self.redate_work(correction);
        self.redate_logs(correction);
        let (version, changed_by) = (self.next_version(), "cluster".to_owned());
        let row = Parameter { value: from_ms.to_string(), version, changed_by, changed_ms: correction.to_ms };
        self.parameters.insert((parameter_names::CLOCK_CORRECTION.to_owned(), None), row);
        Ok(Outcome::Done)
    }

    fn compared_dates(&self) -> impl Iterator<Item = u64> {
        let files = self.files.tops().flat_map(|(_, top)| Walk::of(top).filter_map(Entry::file));
        (self.accounts.values().map(|row| row.created_ms))
            .chain(self.events.values().map(|row| row.created_ms))
            .chain(self.transfers.values().map(|row| row.stored_ms))
            .chain(self.activity.values().map(|row| row.at_ms))
            .chain(self.uploads.values().map(|row| row.created_ms))
            .chain(self.quarantine.values().map(|row| row.since_ms))
            .chain(self.journal.iter().map(|row| row.published_ms))
            .chain(files.map(|file| file.arrived_ms))
    }

    fn redate_cluster(&mut self, by: Correction) {
        by.redate(&mut self.header.cluster.created_ms);
        change_rows(&mut self.members, |row| {
            by.redate(&mut row.joined_ms);
            by.redate(&mut row.changed_ms);
            row.filling_since_ms.iter_mut().for_each(|since_ms| by.redate(since_ms));
            if let Some(report) = &mut row.reserve_report {
                by.redate(&mut report.contact_ms);
                by.redate(&mut report.complete_ms);
            }
        });
        change_rows(&mut self.join_tokens, |row| by.redate_with(&mut row.created_ms, Some(&mut row.expires_ms)));
        change_rows(&mut self.acme_certificates, |row| {
            if let Some(failure) = &mut row.failure {
                by.redate_with(&mut failure.failed_ms, Some(&mut failure.next_ms));
            }
        });
        change_rows(&mut self.data_keys, |row| row.retirement.iter_mut().for_each(|one| by.redate(&mut one.since_ms)));
        change_rows(&mut self.erasure, |row| {
            let times = [&mut row.requested_ms, &mut row.finished_ms].into_iter();
            times.chain(&mut row.waiting_since_ms).chain(&mut row.deleted_ms).for_each(|at_ms| by.redate(at_ms));
        });
        change_rows(&mut self.parameters, |row| by.redate(&mut row.changed_ms));
        // Step reports are compared with these times.
        self.parameters.update(&(parameter_names::FORMER_CLUSTERS.to_owned(), None), |row| {
            let redated = row.value.split_whitespace().filter_map(|text| {
                let mut former: FormerCluster = text.parse().ok()?;
                by.redate(&mut former.left_ms);
                Some(former.to_string())
            });
            row.value = redated.collect::<Vec<_>>().join(" ");
        });
    }

    fn redate_people(&mut self, by: Correction) {
        for row in self.accounts.clone().values().filter(|row| by.covers(row.created_ms)) {
            let mut row = row.clone();
            row.first_created_ms.get_or_insert(row.created_ms);
            by.redate(&mut row.created_ms);
            self.accounts.insert(row);
        }
        change_rows(&mut self.api_tokens, |row| by.redate_with(&mut row.created_ms, row.expires_ms.as_mut()));
        change_rows(&mut self.login_sessions, |row| by.redate_with(&mut row.created_ms, Some(&mut row.expires_ms)));
        let mut sessions = Table::clone(&self.partner_sessions);
        change_rows(&mut sessions, |row| by.redate_with(&mut row.created_ms, Some(&mut row.expires_ms)));
        self.partner_sessions = sessions.into();
        change_rows(&mut self.login_failures, |row| by.redate_with(&mut row.first_ms, row.locked_until_ms.as_mut()));
        change_rows(&mut self.directory_refusals, |row| by.redate(&mut row.first_ms));
        change_rows(&mut self.approvals.requests, |row| {
            by.redate_with(&mut row.requested_ms, Some(&mut row.expires_ms))
        });
        change_rows(&mut self.requests, |row| by.redate(&mut row.at_ms));
    }

    fn redate_files(&mut self, by: Correction) {
        let is_affected = |entry: &Entry| match entry {
            Entry::File(file) => by.covers(file.arrived_ms) || file.fetched_ms.is_some_and(|at_ms| by.covers(at_ms)),
            Entry::Folder(folder) => by.covers(folder.record.modified_ms),
        };
        let redate = |entry: &mut Entry| match entry {
            Entry::File(file) => {
                let file = Arc::make_mut(file);
                [&mut file.arrived_ms].into_iter().chain(&mut file.fetched_ms).for_each(|at_ms| by.redate(at_ms));
            }
            Entry::Folder(folder) => by.redate(&mut Arc::make_mut(folder).record.modified_ms),
        };
        for (account, former) in self.files.clone().tops() {
            self.files.change(account, |top| {
                by.redate(&mut top.record.modified_ms);
                let mut walk = Walk::of(former);
                while walk.any(is_affected) {
                    top.change(walk.path(), redate);
                }
            });
        }
        // An expiry moves only as far as its file's date, so it is rather late than early.
        for (key, expiry) in self.file_expiries.clone().iter().filter(|(_, row)| by.covers(row.arrived_ms)) {
            self.file_expiries.remove(key);
            let (mut key, mut expiry) = (key.clone(), *expiry);
            let due_after_ms = key.0.saturating_sub(expiry.arrived_ms);
            by.redate(&mut expiry.arrived_ms);
            key.0 = expiry.arrived_ms + due_after_ms;
            self.file_expiries.insert(key, expiry);
        }
        for ((account, id), row) in self.uploads.clone().iter() {
            let mut row = row.clone();
            by.redate_with(&mut row.created_ms, Some(&mut row.expires_ms));
            self.put_upload(account, *id, row);
        }
        let mut locks = Table::clone(&self.locks);
        change_rows(&mut locks, |row| by.shift(&mut row.expires_ms));
        self.locks = locks.into();
        change_rows(&mut self.quarantine, |row| by.redate(&mut row.since_ms));
        change_rows(&mut self.fetched, |row| by.redate(&mut row.since_ms));
    }

    fn redate_work(&mut self, by: Correction) {
        for event in self.events.clone().values() {
            let mut changed = event.clone();
            by.redate_event(&mut changed);
            if changed != *event {
                self.set_event_state(event.id, |event| *event = changed);
            }
        }
        self.lease_check_ms = 0;
        // The firings between the two times are still to come, although runs were started for some of them.
        change_rows(&mut self.schedules, |row| row.settled_ms = row.settled_ms.min(by.to_ms));
        change_rows(&mut self.shared_routes, |row| row.times_set_ms = row.times_set_ms.min(by.to_ms));
        change_rows(&mut self.route_versions, |row| row.saved_ms.iter_mut().for_each(|at_ms| by.redate(at_ms)));
        change_rows(&mut self.manual_changes, |row| row.times_mut().for_each(|at_ms| by.redate(at_ms)));
        change_rows(&mut self.expectations, |row| by.redate(&mut row.changed_ms));
        self.deadline_watches = Table::default();
        change_rows(&mut self.site_states, |row| {
            by.shift(&mut row.turn_until_ms);
            let failed = row.failure.as_mut().map(|failure| &mut failure.at_ms);
            [&mut row.answered_ms, &mut row.rejected_ms].into_iter().chain(failed).for_each(|at_ms| by.redate(at_ms));
        });
        change_rows(&mut self.as2_outbox.messages, |row| {
            row.wait.iter_mut().for_each(|wait| by.shift(&mut wait.until_ms))
        });
        change_rows(&mut self.idempotency_keys, |row| by.redate(&mut row.at_ms));
    }

    fn redate_logs(&mut self, by: Correction) {
        change_rows(&mut self.transfers, |row| by.redate_transfer(row));
        let mut waiting = self.waiting_transfers().clone();
        change_rows(&mut waiting, |row| by.redate_transfer(row));
        self.blobs.waiting = waiting.into();
        change_rows(&mut self.activity, |row| by.redate(&mut row.at_ms));
        self.journal.change_times(|at_ms| by.redate(at_ms));
        // These deadlines are judged again when their day comes.
        for (key, _) in self.deadline_results.counts.clone().iter().filter(|(key, _)| key.2 > by.to_ms) {
            self.deadline_results.counts.remove(key);
        }
        change_rows(&mut self.report_start, |row| by.redate(&mut row.since_ms));
        let month = Month::containing(by.to_ms);
        for (key, row) in self.report_rows.clone().iter().filter(|(key, _)| key.0 > month) {
            self.report_rows.remove(key);
            let key = (month, key.1.clone());
            let sum = self.report_rows.get(&key).map_or(*row, |other| merged(row, other));
            self.report_rows.insert(key, sum);
        }
    }
}

fn merged(one: &ReportRow, other: &ReportRow) -> ReportRow {
    let figures = MonthlyFigures {
        received: one.figures.received.plus(other.figures.received),
        delivered: one.figures.delivered.plus(other.figures.delivered),
        provided: one.figures.provided.plus(other.figures.provided),
        failed: one.figures.failed.plus(other.figures.failed),
        undelivered: one.figures.undelivered.plus(other.figures.undelivered),
        unnamed: one.figures.unnamed.plus(other.figures.unnamed),
    };
    ReportRow { first_transfer: one.first_transfer.min(other.first_transfer), figures }
}
