//! Advances the log's time and handles whatever becomes due.

use crate::limits::REST_MS;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::{administrators, approvals, as2, encryption, files, queue, tracking, uploads};

/// The number of activity rows removed per tick. At this rate, a day's worth of a million rows is removed within an hour.
const FORGOTTEN_MAX: usize = 300;
/// The number of archived files that one tick ends.
const EXPIRED_ARCHIVE_FILES_MAX: usize = 1000;

impl State {
    /// Advances the log's time to a command's timestamp. Only an administrator can set it back, and only a `Tick`, for which the nodes'
    /// clocks were compared, can move it far. Otherwise one wrong clock would freeze the log's time until the others caught up, and each
    /// command from that node would look like the end of an outage.
    pub(crate) fn advance_clock(&mut self, now_ms: u64) {
        if now_ms <= self.header.clock_ms.saturating_add(REST_MS) {
            self.pass_time(now_ms);
        }
    }

    fn pass_time(&mut self, now_ms: u64) {
        let passed_ms = now_ms.saturating_sub(self.header.clock_ms);
        if passed_ms > REST_MS {
            self.queue.prolong_leases(passed_ms);
            self.queue.prolong_keys(passed_ms, self.header.clock_ms);
        }
        self.header.clock_ms += passed_ms;
    }

    pub(super) fn tick(&mut self, now_ms: u64) -> Result<Outcome, Rejection> {
        if !self.predates_correction(now_ms) {
            self.pass_time(now_ms);
        }

        // The order is part of the log's meaning.
        let ends_work = !self.keeps_expired_data();
        let ends_periods = ends_work && !self.may_clock_be_ahead();
        if ends_periods {
            tracking::forget_activity(self, FORGOTTEN_MAX);
        }
        if ends_work {
            crate::runs::run_timers(self);
            queue::forget_keys(self);
        }
        self.members.forget_join_tokens(self.header.clock_ms);
        self.trust.forget_revocations(self.header.clock_ms);
        self.administrators.forget_api_tokens(self.header.clock_ms);
        administrators::forget_logins(self);
        self.partners.forget_sessions(self.header.clock_ms);
        if ends_periods {
            uploads::expire_old(self);
            crate::grants::expire(self);
        }
        files::forget_locks(self);
        crate::migration::record_abandoned_imports(self);
        crate::migration::forget_copies(self);
        self.administrators.forget_requests(self.header.clock_ms);
        approvals::expire_requests(self, self.header.clock_ms, None);
        self.backlog.forget_staged_parts(self.header.clock_ms);
        crate::configuration::forget_abandoned_draft(self);
        self.partners.forget_directory_refusals(self.header.clock_ms);
        encryption::settle_erasure(self);

        if ends_periods {
            files::expire_quarantine(self);
            let deletions = files::expire_files(self);
            if !deletions.is_empty() {
                super::activity::record_activity(self, &deletions, self.header.clock_ms)?;
            }
            crate::file_archive::expire(self, EXPIRED_ARCHIVE_FILES_MAX);
        }
        tracking::trim_feed(self);
        if !self.may_clock_be_ahead() {
            crate::history::expire(self);
        }
        if ends_periods {
            self.guards.expire(self.header.clock_ms, crate::guards::EXPIRED_PER_TICK);
        }
        crate::gate::continue_adoption(self);
        if ends_periods {
            crate::gate::expire(self, crate::gate::EXAMINED_PER_TICK);
            self.transfers.forget_uploads(self.header.clock_ms, FORGOTTEN_MAX);
            as2::trim_inbox(self, crate::as2::REMOVED_PER_TICK);
            as2::trim_outbox(self, crate::as2::REMOVED_PER_TICK);
        }
        self.transfers.drop_surplus_figures(crate::transfers::DROPPED_PER_TICK, &self.parameters);
        Ok(Outcome::Done)
    }

    /// The next time at which a `Tick` would change something.
    pub fn next_deadline_ms(&self) -> Option<u64> {
        let waiting = crate::queue::next_waking_ms(self);
        let expiry = self.queue.next_expiry_ms();
        let lease = (!self.queue.index().leased.is_empty()).then_some(self.queue.lease_check_ms());
        let upload = self.uploads.expiries().first().map(|(at, ..)| *at);
        let backlog = self.has_backlog().then_some(self.clock_ms());
        if self.keeps_expired_data() {
            return backlog;
        }
        let kept = self.files.expiries().first().map(|((at, ..), _)| *at);
        let [expiry, upload, kept] = [expiry, upload, kept].map(|at_ms| at_ms.filter(|_| !self.may_clock_be_ahead()));
        [waiting, expiry, lease, upload, kept, backlog].into_iter().flatten().min()
    }
}
