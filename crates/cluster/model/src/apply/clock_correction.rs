//! Sets the log's time back after it has followed a wrong clock, or forward after it was in doubt.
//!
//! Rows from the time of the error have wrong dates. Future dates would keep schedules, retries and selections by age waiting, and would
//! look newer than an account that is created afterwards. Past dates would end retention periods early. So the dates move with the time.
//!
//! Rows are compared with each other by their times, so all of them move in one command. That makes it the only command whose work grows
//! with the state. Times that somebody has chosen, such as the expiry of an account, and the signed audit log stay as they are.

use serde::{Deserialize, Serialize};

use super::clock_doubt::DoubtedPeriod;
use crate::correction::{Correction, EarlierLag};
use crate::files::{self, Entry, Walk};
use crate::formats::Feature;
use crate::limits::{CLOCK_TOLERANCE_MS, REST_MS};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::{Month, parameter_names, parameters};

/// Beyond this number, the two oldest periods become one.
const MISDATED_PERIODS_MAX: usize = 8;

/// A correction forward. It is kept for the dates in cookies, which cannot move with the rows.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ClockAdvance {
    after_ms: u64,
    from_ms: u64,
    to_ms: u64,
    earlier_lags: Vec<EarlierLag>,
}

impl ClockAdvance {
    fn correction(&self) -> Correction {
        Correction::after(self.from_ms, self.to_ms, self.after_ms).with_earlier_lags(&self.earlier_lags)
    }
}

/// A correction back. It is kept because it may have been a mistake, which the next correction undoes.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ClockSetback {
    /// Every row that the correction moved is dated after this time.
    floor_ms: u64,
    from_ms: u64,
    to_ms: u64,
}

impl State {
    fn clock_advance(&self) -> Option<ClockAdvance> {
        serde_json::from_str(&self.parameters.effective(parameter_names::CLOCK_ADVANCE, None)?.value).ok()
    }

    /// The date that a guard's entry had before the last correction, if that has moved it only as a precaution.
    pub(crate) fn date_without_margin_ms(&self, at_ms: u64) -> u64 {
        let former_ms = |advance: ClockAdvance| {
            let former_ms = at_ms.checked_sub(advance.to_ms - advance.from_ms)?;
            (former_ms <= advance.after_ms && at_ms > advance.after_ms).then_some(former_ms)
        };
        self.clock_advance().and_then(former_ms).unwrap_or(at_ms)
    }

    /// Whether a row was changed in the last moment before an outage whose correction has just happened. The primary may not have
    /// acted on it yet.
    pub fn was_changed_before_outage(&self, changed_ms: u64) -> bool {
        self.clock_advance().is_some_and(|advance| {
            advance.after_ms.checked_sub(changed_ms).is_some_and(|age_ms| age_ms <= REST_MS)
                && self.clock_ms() <= advance.to_ms.saturating_add(CLOCK_TOLERANCE_MS)
        })
    }

    /// The date after which a correction back has moved rows, if setting the time forward to `to_ms` may undo that correction. Those rows
    /// would otherwise age by the size of the error.
    pub(super) fn undone_setback_ms(&self, to_ms: u64) -> Option<u64> {
        let row = self.parameters.effective(parameter_names::CLOCK_SETBACK, None)?;
        let setback: ClockSetback = serde_json::from_str(&row.value).ok()?;
        let is_alike = to_ms.saturating_sub(self.clock_ms()) >= (setback.from_ms - setback.to_ms) / 2;
        (is_alike && self.clock_ms() < setback.from_ms).then_some(setback.floor_ms)
    }

    /// The time at which a session was last used, from the date `at_ms` in its cookie. `created_ms` is the date of the session's row.
    pub fn last_use_ms(&self, mut at_ms: u64, created_ms: u64) -> u64 {
        // A renewal writes nothing to the log, so the last one before an outage can be later than the log's last time.
        let before_outage = |at_ms: u64, after_ms: u64| {
            let is_before = created_ms <= after_ms && at_ms <= after_ms.saturating_add(REST_MS);
            if is_before { at_ms.min(after_ms) } else { at_ms }
        };
        if let Some(advance) = self.clock_advance() {
            at_ms = before_outage(at_ms, advance.after_ms);
            at_ms = advance.earlier_lags.iter().fold(at_ms, |at_ms, part| before_outage(at_ms, part.until_ms));
            advance.correction().redate_by_clocks(&mut at_ms);
        }
        self.doubted_period().map_or(at_ms, |period| before_outage(at_ms, period.after_ms))
    }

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

    /// Lets a person restore the time immediately after setting it back. Other commands with the former time count as outdated.
    pub(super) fn accept_former_time(&mut self, now_ms: u64) {
        if self.predates_correction(now_ms) {
            let clock_ms = self.header.clock_ms;
            parameters::set_without_history(
                self,
                parameter_names::CLOCK_CORRECTION,
                "0".to_owned(),
                "cluster",
                clock_ms,
            );
        }
    }

    /// The first and last month of each correction forward that has left the files of one month in the totals of another.
    pub fn misdated_months(&self) -> Vec<(Month, Month)> {
        let months = |(from_ms, to_ms)| (Month::containing(from_ms), Month::containing(to_ms));
        self.misdated_periods_ms().into_iter().map(months).collect()
    }

    fn misdated_periods_ms(&self) -> Vec<(u64, u64)> {
        let row = self.parameters.effective(parameter_names::MISDATED_PERIODS, None);
        row.and_then(|row| serde_json::from_str(&row.value).ok()).unwrap_or_default()
    }

    /// Call this before the rows from after `after_ms` move forward. Monthly totals cannot move with them.
    fn note_misdated_period(&mut self, after_ms: u64, to_ms: u64) {
        let from_ms = self.header.clock_ms;
        let has_files = self.transfers.values().rev().any(|row| row.touched_ms() > after_ms);
        if Month::containing(from_ms) == Month::containing(to_ms) || !has_files {
            return;
        }
        let mut periods = self.misdated_periods_ms();
        periods.push((from_ms, to_ms));
        if periods.len() > MISDATED_PERIODS_MAX {
            let oldest = periods.remove(0);
            periods[0] = (oldest.0.min(periods[0].0), oldest.1.max(periods[0].1));
        }
        // Encoding cannot fail: the row has only numbers.
        let value = serde_json::to_string(&periods).unwrap_or_default();
        parameters::set_without_history(self, parameter_names::MISDATED_PERIODS, value, "cluster", from_ms);
    }

    pub(super) fn set_clock_back(&mut self, now_ms: u64, by_ms: u64) -> Result<Outcome, Rejection> {
        let from_ms = self.header.clock_ms;
        // A repetition finds the time more than the tolerance away from `now_ms`.
        if from_ms.abs_diff(now_ms) > CLOCK_TOLERANCE_MS / 2 || !(CLOCK_TOLERANCE_MS..from_ms).contains(&by_ms) {
            return Err(Rejection::ConditionFailed);
        }
        let correction = Correction::new(from_ms, from_ms - by_ms, self.compared_dates());
        self.parameters.unset_without_history(parameter_names::CLOCK_DOUBT);
        self.parameters.unset_without_history(parameter_names::CLOCK_ADVANCE);
        self.parameters.unset_without_history(parameter_names::UNCERTAIN_DEADLINES);
        self.correct_clock(correction, correction);
        crate::guards::note_early_expiry(self, from_ms);
        if self.formats().has(Feature::SafeRecovery) {
            let to_ms = correction.to_ms;
            let floor_ms = (*correction.true_dates().start()).max(to_ms.saturating_sub(by_ms)).saturating_sub(1);
            // Encoding cannot fail: the row has only numbers.
            let value = serde_json::to_string(&ClockSetback { floor_ms, from_ms, to_ms }).unwrap_or_default();
            parameters::set_without_history(self, parameter_names::CLOCK_SETBACK, value, "cluster", to_ms);
        }
        Ok(Outcome::Done)
    }

    pub(super) fn set_clock_forward(&mut self, period: &DoubtedPeriod, to_ms: u64) {
        let from_ms = self.header.clock_ms;
        let advance =
            ClockAdvance { after_ms: period.after_ms, from_ms, to_ms, earlier_lags: period.earlier_lags.clone() };
        let correction = advance.correction();
        let with_margin = Correction::after(from_ms, to_ms, period.certain_until_ms());
        let for_guards = Correction::after(from_ms, to_ms, self.guards_floor_ms(period));
        self.note_misdated_period(period.after_ms, to_ms);
        if let Some(floor_ms) = self.undone_setback_ms(to_ms) {
            crate::recovery::undo_gap_correction(self, floor_ms, to_ms - from_ms);
        }
        self.parameters.unset_without_history(parameter_names::CLOCK_SETBACK);
        self.queue.prolong_keys(to_ms - from_ms, period.after_ms);
        files::prolong_expiries(self, correction, with_margin, period.after_event);
        self.correct_clock(correction, for_guards);

        // Encoding cannot fail: the row has only numbers.
        let value = serde_json::to_string(&advance).unwrap_or_default();
        parameters::set_without_history(self, parameter_names::CLOCK_ADVANCE, value, "cluster", to_ms);
    }

    /// The last date that stays in the guards' memory. A name must not move past the erasure or the successor that withholds it.
    fn guards_floor_ms(&self, period: &DoubtedPeriod) -> u64 {
        let created = self.partners.accounts().values().map(|row| row.created_ms);
        let erased = self.history.erasures().values().map(|row| row.until_ms);
        let stays = |at_ms: &u64| *at_ms <= period.after_ms;
        let withheld = created.filter(stays).map(|at_ms| at_ms.saturating_sub(1)).chain(erased.filter(stays));
        withheld.fold(period.certain_until_ms(), u64::max)
    }

    /// `for_guards` may cover earlier dates too. Files and archived files cannot use it: their dates are compared with those of
    /// transfers, accounts and recoveries.
    fn correct_clock(&mut self, by: Correction, for_guards: Correction) {
        self.header.clock_ms = by.to_ms;
        if self.formats().has(Feature::SafeRecovery) {
            self.routes.suspend_early_schedules(by);
            self.routes.redate_members_of_shared_routes(by);
        }
        self.redate_rows(by, for_guards);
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
    fn redate_rows(&mut self, by: Correction, for_guards: Correction) {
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
            bypasses_gate: _,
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
                guards.redate(for_guards);
            }
            history.note_misdated(by);
            as2.redate_inbox(by);
            gate.end_cut_offs(by);
            runs.end_cut_offs(by);
            crate::recovery::redate_guards_doubt(self, by);
            crate::recovery::measure_lost_period(self, by);
        }
    }
}
