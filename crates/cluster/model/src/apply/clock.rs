//! Advances the log's time and handles whatever becomes due.

use crate::event::EventState;
use crate::ids::EventId;
use crate::journal::EventEnd;
use crate::member::JoinToken;
use crate::ordered_map::OrderedSet;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;

/// The maximum number of events of one kind that a command wakes or ends. A long queue is processed over several ticks.
const DUE_MAX: usize = 4096;

/// The furthest that a command other than `Tick` can advance the log's time. Ticks arrive at least every ten seconds, so a longer gap only
/// occurs while no command can be applied.
pub const REST_MS: u64 = 15_000;

/// The number of activity rows removed per tick. At this rate, a day's worth of a million rows is removed within an hour.
const FORGOTTEN_MAX: usize = 300;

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
            self.prolong_leases(passed_ms);
            self.prolong_keys(passed_ms);
        }
        self.header.clock_ms += passed_ms;
    }

    pub(super) fn tick(&mut self, now_ms: u64) -> Result<Outcome, Rejection> {
        if !self.predates_correction(now_ms) {
            self.pass_time(now_ms);
        }
        self.forget_activity(FORGOTTEN_MAX);
        let clock_ms = self.header.clock_ms;
        let due = |index: &OrderedSet<(u64, EventId)>| -> Vec<EventId> {
            index.iter().take_while(|(at, _)| *at <= clock_ms).take(DUE_MAX).map(|(_, id)| *id).collect()
        };
        for id in due(&self.queue.expiries) {
            self.finish_event(id, EventEnd::Expired, Some("expired before a worker took it"));
        }
        for id in due(&self.queue.waiting) {
            self.set_event_state(id, |event| event.state = EventState::Ready { since_ms: clock_ms });
        }
        self.end_old_leases();
        self.forget_keys();
        // Keep an expired token for a day, which is long enough for a repeated join.
        let old = |token: &JoinToken| token.expires_ms.saturating_add(86_400_000) <= clock_ms;
        let gone: Vec<_> = self.join_tokens.iter().filter(|(_, token)| old(token)).map(|(hash, _)| *hash).collect();
        for hash in gone {
            self.join_tokens.remove(&hash);
        }
        self.forget_revocations();
        self.forget_api_tokens();
        self.forget_logins();
        self.forget_partner_sessions();
        self.expire_uploads();
        self.forget_locks();
        self.forget_requests();
        self.expire_requests(clock_ms, None);
        self.forget_staged_parts();
        self.forget_directory_refusals();
        self.settle_erasure();
        self.expire_quarantine();
        self.expire_files()?;
        self.trim_feed();
        self.trim_as2_inbox(super::as2_inbox::REMOVED_PER_TICK);
        self.trim_as2_outbox(super::as2_inbox::REMOVED_PER_TICK);
        self.drop_surplus_figures(super::reports::DROPPED_PER_TICK);
        Ok(Outcome::Done)
    }

    /// Extends leases after the log's time has stalled or followed a slow clock, because workers had no way to tell that their leases were
    /// expiring.
    fn prolong_leases(&mut self, by_ms: u64) {
        let leased: Vec<EventId> = self.queue.leased.ids().collect();
        for id in leased {
            self.events.update(&id, |event| {
                if let EventState::Leased(lease) = &mut event.state {
                    lease.expires_ms = lease.expires_ms.saturating_add(by_ms);
                }
            });
        }
        self.lease_check_ms = self.lease_check_ms.saturating_add(by_ms);
    }

    /// Ends the leases that were not renewed. The scan only runs when a lease may have expired, which is far less often than leases change.
    fn end_old_leases(&mut self) {
        if self.queue.leased.is_empty() || self.lease_check_ms > self.header.clock_ms {
            return;
        }
        let clock_ms = self.header.clock_ms;
        let (mut ended, mut next_check_ms) = (Vec::new(), u64::MAX);
        for id in self.queue.leased.ids() {
            let Some(EventState::Leased(lease)) = self.events.get(&id).map(|event| &event.state) else { continue };
            if lease.expires_ms <= clock_ms && ended.len() < DUE_MAX {
                ended.push(id);
            } else {
                next_check_ms = next_check_ms.min(lease.expires_ms);
            }
        }
        self.lease_check_ms = next_check_ms;
        for id in ended {
            self.lose_lease(id, super::event_ends::LeaseLoss::NotRenewed);
        }
    }
}
