//! Sets the log's time back after it has followed a wrong clock, or forward after it was in doubt.
//!
//! Rows from the time of the error have wrong dates. Future dates would keep schedules, retries and selections by age waiting, and would
//! look newer than an account that is created afterwards. Past dates would end retention periods early. So the dates move with the time.
//!
//! Rows are compared with each other by their times, so all of them move in one command. That makes it the only command whose work grows
//! with the state. Times that somebody has chosen, such as the expiry of an account, and the signed audit log stay as they are.

use super::CLOCK_TOLERANCE_MS;
use super::clock::REST_MS;
use super::clock_doubt::DoubtedPeriod;
use crate::files::{self, Entry, Walk};
use crate::formats::Feature;
use crate::outcome::{Outcome, Rejection};
use crate::queue::{EventRecord, EventState};
use crate::state::State;
use crate::transfers::{NameScope, Transfer};
use crate::{parameter_names, parameters};

/// If the error has lasted longer than its size, the future dates are squeezed into this last span before the new time.
const SQUEEZED_INTO_MS: u64 = 60_000;

/// A change of the log's time. It reverses no two dates, but close ones can become equal.
#[derive(Clone, Copy)]
pub(crate) struct Correction {
    from_ms: u64,
    pub(crate) to_ms: u64,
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

    pub(crate) fn is_forward(self) -> bool {
        self.to_ms > self.from_ms
    }

    /// Whether a timestamp is from the time of the error.
    pub(crate) fn covers(self, at_ms: u64) -> bool {
        if self.is_forward() {
            return at_ms > self.floor_ms && at_ms <= self.from_ms.saturating_add(REST_MS);
        }
        let first_ms = if self.has_room { self.to_ms } else { self.floor_ms };
        at_ms > first_ms && at_ms <= self.from_ms.saturating_add(CLOCK_TOLERANCE_MS)
    }

    /// The dates to which records from the time of the error can move.
    pub(crate) fn true_dates(self) -> std::ops::RangeInclusive<u64> {
        self.floor_ms..=self.to_ms
    }

    /// The dates that records from the time of the error can have. `None` if the time moves forward.
    pub(crate) fn dates_set_back(self) -> Option<std::ops::RangeInclusive<u64>> {
        let error_ms = self.from_ms.checked_sub(self.to_ms)?;
        let first_ms = if self.has_room {
            self.floor_ms.saturating_add(error_ms).saturating_sub(REST_MS).max(self.to_ms + 1)
        } else {
            self.floor_ms
        };
        Some(first_ms..=self.from_ms.saturating_add(CLOCK_TOLERANCE_MS))
    }

    /// Moves a time that was computed from the wrong time, such as the end of a lease.
    pub(crate) fn shift(self, at_ms: &mut u64) {
        if !self.is_forward() {
            *at_ms = at_ms.saturating_sub(self.from_ms - self.to_ms);
        }
        self.prolong(at_ms);
    }

    /// Moves the end of a period that may have begun during the error, but only forward.
    pub(crate) fn prolong(self, until_ms: &mut u64) {
        if self.is_forward() && *until_ms > self.floor_ms {
            *until_ms = until_ms.saturating_add(self.to_ms - self.from_ms);
        }
    }

    /// A cut-off is a time on the calendar, so it never moves forward. When the time is set back, a guard may have judged by the wrong
    /// day, so the cut-off counts as missed.
    pub(crate) fn end_cut_offs(self, cut_offs_ms: &mut [u64]) {
        if !self.is_forward() {
            cut_offs_ms.iter_mut().for_each(|at_ms| *at_ms = self.to_ms.min(*at_ms));
        }
    }

    /// Moves a timestamp, if it is from the time of the error.
    pub(crate) fn redate(self, at_ms: &mut u64) {
        if self.covers(*at_ms) && self.has_room {
            self.shift(at_ms);
            *at_ms = self.floor_ms.max(*at_ms);
        } else if self.covers(*at_ms) {
            let scaled = u128::from(*at_ms - self.floor_ms) * u128::from(self.to_ms - self.floor_ms);
            *at_ms = self.floor_ms + (scaled / u128::from(self.from_ms - self.floor_ms)) as u64;
        }
    }

    /// Moves a timestamp, and keeps it after all that were earlier.
    pub(crate) fn redate_after_earlier(self, at_ms: &mut u64) {
        let mut earlier_ms = at_ms.saturating_sub(1);
        self.redate(&mut earlier_ms);
        self.redate(at_ms);
        *at_ms += u64::from(*at_ms == earlier_ms);
    }

    /// Moves a timestamp. The deadline that was set at that time stays as far away as it was.
    pub(crate) fn redate_with(self, at_ms: &mut u64, deadline_ms: Option<&mut u64>) {
        if self.covers(*at_ms) {
            deadline_ms.into_iter().for_each(|one| self.shift(one));
            self.redate(at_ms);
        }
    }

    pub(crate) fn redate_event(self, event: &mut EventRecord) {
        // Before the first attempt, only an application can make an event without a file wait, and it may have meant that very time.
        let mut is_own_delay = event.attempt > 0 || event.file().is_some();
        if self.is_forward() {
            // A step that waits without a failure checks again, by the true time.
            is_own_delay &= self.covers(event.created_ms) && (event.attempt == 0 || event.failures > 0);
        }
        self.redate(&mut event.created_ms);
        if event.site_wait().is_some() {
            event.change_site_wait(|wait| wait.iter_mut().for_each(|wait| self.redate(&mut wait.since_ms)));
        }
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
            | EventState::Held { since_ms }
            | EventState::Dead { since_ms, .. }
            | EventState::OutcomeUnknown { since_ms, .. } => self.redate(since_ms),
        }
    }

    pub(crate) fn redate_transfer(self, row: &mut Transfer) {
        let steps = row.steps.iter_mut().map(|report| &mut report.started_ms);
        let times = [&mut row.started_ms, &mut row.stored_ms].into_iter().chain(&mut row.ended_ms).chain(steps);
        times.for_each(|at_ms| self.redate(at_ms));
        row.arrival.change(|notes| notes.receivers.iter_mut().for_each(|receiver| self.redate(&mut receiver.at_ms)));
        row.holds.iter_mut().for_each(|hold| hold.redate(self));
        row.notes.change(|notes| {
            notes.runs.iter_mut().for_each(|run| self.redate(&mut run.since_ms));
            notes.facts.iter_mut().for_each(|fact| fact.redate(self));
            for name in &mut notes.names {
                if let NameScope::Site { sent_ms: Some(at_ms), .. } = &mut name.place {
                    self.redate(at_ms);
                }
            }
        });
    }
}

impl State {
    /// A number that changes whenever rows get new dates. Plans that rely on those dates must then be made again.
    pub fn clock_corrections(&self) -> u64 {
        self.parameters.effective(parameter_names::CLOCK_CORRECTION, None).map_or(0, |row| row.version)
    }

    /// Whether a command was dated just before the time was set back. Applying it would bring the error back.
    pub(crate) fn predates_correction(&self, now_ms: u64) -> bool {
        let Some(row) = self.parameters.effective(parameter_names::CLOCK_CORRECTION, None) else { return false };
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
        self.parameters.unset_without_history(parameter_names::CLOCK_DOUBT);
        self.correct_clock(correction);
        crate::guards::note_early_expiry(self, from_ms);
        Ok(Outcome::Done)
    }

    pub(super) fn set_clock_forward(&mut self, period: DoubtedPeriod, to_ms: u64) {
        let from_ms = self.header.clock_ms;
        let correction = Correction { from_ms, to_ms, floor_ms: period.after_ms, has_room: true };
        self.queue.prolong_keys(to_ms - from_ms, period.after_ms);
        files::prolong_expiries(self, correction, period.after_event);
        self.correct_clock(correction);
    }

    fn correct_clock(&mut self, by: Correction) {
        self.header.clock_ms = by.to_ms;
        if self.formats().has(Feature::SafeRecovery) {
            self.routes.suspend_early_schedules(by);
            self.routes.redate_members_of_shared_routes(by);
        }
        self.redate_rows(by);
        crate::history::note_corrected_clock(self, by);
        parameters::set_without_history(
            self,
            parameter_names::CLOCK_CORRECTION,
            by.from_ms.to_string(),
            "cluster",
            by.to_ms,
        );
    }

    fn compared_dates(&self) -> impl Iterator<Item = u64> {
        let files = self.files.tops().flat_map(|(_, top)| Walk::of(top).filter_map(Entry::file));
        (self.partners.accounts().values().map(|row| row.created_ms))
            .chain(self.queue.events().values().map(|row| row.created_ms))
            .chain(self.transfers.values().map(|row| row.stored_ms))
            .chain(self.tracking.activity().values().map(|row| row.at_ms))
            .chain(self.uploads.values().map(|row| row.created_ms))
            .chain(self.archive.values().map(|row| row.at_ms))
            .chain(self.files.quarantine().values().map(|row| row.since_ms))
            .chain(self.queue.journal().iter().map(|row| row.published_ms))
            .chain(files.map(|file| file.arrived_ms))
    }

    /// One match of the whole state, so that a new subject does not compile without an answer.
    fn redate_rows(&mut self, by: Correction) {
        let moves_all = self.formats().has(Feature::SafeRecovery);
        let Self {
            header,
            members,
            trust,
            parameters,
            partners,
            administrators,
            approvals,
            configuration,
            files,
            uploads,
            archive,
            contents,
            encryption,
            queue,
            routes,
            runs,
            gate,
            integrations,
            transfers,
            tracking,
            history,
            expectations,
            as2,
            reviews,
            migration,
            grants,
            guards,
            // The rows are signed.
            audit: _,
            // Staged contents and parts may expire early. The command that needs them is then refused.
            recovery: _,
            backlog: _,
            limits: _,
            is_repaired: _,
        } = self;
        by.redate(&mut header.cluster.created_ms);
        members.redate(by);
        trust.redate(by);
        parameters.redate(by);
        partners.redate(by, moves_all);
        administrators.redate(by);
        approvals.redate(by);
        configuration.redate(by);
        files.redate(by);
        uploads.redate(by);
        archive.redate(by);
        contents.redate(by);
        encryption.redate(by);
        queue.redate(by);
        routes.redate(by);
        runs.redate(by);
        gate.redate(by);
        integrations.redate(by);
        transfers.redate(by);
        tracking.redate(by);
        history.redate(by);
        expectations.redate(by);
        as2.redate(by);
        reviews.redate(by);
        migration.redate(by);
        grants.redate(by);
        if moves_all {
            // The adoption reads the memory in the order of expiry, and would miss rows that move back.
            if by.is_forward() || !gate.is_adopting() {
                guards.redate(by);
            }
            history.note_misdated(by);
            as2.redate_inbox(by);
            gate.end_cut_offs(by);
            runs.end_cut_offs(by);
            crate::recovery::redate_guards_doubt(self, by);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_successor_stays_younger_than_a_record_whose_date_merges_with_its_own() {
        let by = Correction { from_ms: 900_000_000, to_ms: 100_000, floor_ms: 40_000, has_room: false };
        let mut dates_ms = [500_000, 500_100];
        dates_ms.iter_mut().for_each(|at_ms| by.redate(at_ms));
        assert_eq!(dates_ms[0], dates_ms[1]);

        let mut created_ms = 500_100;
        by.redate_after_earlier(&mut created_ms);
        assert_eq!(created_ms, dates_ms[0] + 1);
    }
}
