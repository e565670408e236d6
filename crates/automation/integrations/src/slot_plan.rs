//! Decides how many of its slots at a site a node keeps, and when it sends a request to the log. Pure.
//!
//! A slot changes its node only with a new login, so a node gives up a slot that it needs only if another node has at least two fewer,
//! or has had none for a whole turn.

use std::time::Duration;

use flotilla_model::SlotShare;

const WORKING_TIME: Duration = Duration::from_secs(3);
const LOGIN_TIME_MAX: Duration = Duration::from_secs(6);

/// How long a busy node keeps a slot while another node has none. A slow login must not use up the turn.
pub(crate) fn turn_time(login_time: Duration) -> Duration {
    WORKING_TIME + login_time.min(LOGIN_TIME_MAX)
}

/// One node's view of a site whose limit the nodes share.
pub(crate) struct SlotSituation<'a> {
    pub limit: u32,
    pub own: Option<&'a SlotShare>,
    pub others: Vec<&'a SlotShare>,
    /// The slots that steps have used or awaited a moment ago.
    pub needed: u32,
    /// The slots that have a connection, or that steps are likely to use again. Never less than `needed`.
    pub useful: u32,
}

impl SlotSituation<'_> {
    pub(crate) fn held(&self) -> u32 {
        self.own.map_or(0, |share| share.held)
    }

    fn waiting_others(&self) -> impl Iterator<Item = &SlotShare> {
        self.others.iter().copied().filter(|share| share.shortage() > 0)
    }

    pub(crate) fn is_contested(&self) -> bool {
        self.own.is_some_and(|share| share.shortage() > 0) || self.waiting_others().next().is_some()
    }

    /// Whether another node waits and has no slot at all.
    pub(crate) fn excludes_another_node(&self) -> bool {
        self.held() > 0 && self.waiting_others().any(|share| share.held == 0)
    }

    /// The number of slots that new steps may use.
    pub(crate) fn capacity(&self, is_turn_over: bool) -> u32 {
        let held = self.held();
        let within_limit = self.limit.saturating_sub(self.others.iter().map(|share| share.held).sum());
        let shortage = self.waiting_others().map(SlotShare::shortage).sum();
        let without_spare = self.needed.max(held.saturating_sub(shortage));
        let is_unfair = |other: &SlotShare| held >= other.held + 2 || (other.held == 0 && is_turn_over);
        let fair = held.saturating_sub(u32::from(self.waiting_others().any(is_unfair)));
        fair.min(within_limit).min(without_spare).min(self.useful)
    }

    pub(crate) fn wanted(&self) -> u32 {
        self.needed.min(self.limit)
    }

    /// Whether the log must learn that the node keeps `kept` slots. A demand that falls but is still not met is no news.
    pub(crate) fn needs_request(&self, kept: u32) -> bool {
        let (recorded, was_short) = self.own.map_or((0, false), |share| (share.wanted, share.shortage() > 0));
        kept < self.held() || self.wanted() > recorded || (was_short && self.wanted() <= kept)
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{NodeId, SessionId};

    use super::*;

    fn share(held: u32, wanted: u32) -> SlotShare {
        SlotShare { node: NodeId(1), session: SessionId(1), number: 1, held, wanted }
    }

    #[test]
    fn a_slow_login_lengthens_the_turn_up_to_a_limit() {
        assert_eq!([0, 3, 60].map(|seconds| turn_time(Duration::from_secs(seconds)).as_secs()), [3, 6, 9]);
    }

    #[test]
    fn a_node_gives_up_spare_slots_and_more_than_its_share() {
        // The limit; held and wanted slots of this node and of another; needed and useful slots; whether the turn is over.
        for (
            case,
            limit,
            (held, wanted),
            (other_held, other_wanted),
            (needed, useful),
            is_turn_over,
            capacity,
            needs_request,
        ) in [
            ("idle, and no node waits", 4, (2, 2), (2, 2), (0, 2), false, 2, false),
            ("unused for a long time", 4, (2, 2), (0, 0), (0, 0), false, 0, true),
            ("idle, and a node waits", 4, (3, 3), (1, 2), (0, 3), false, 2, true),
            ("busy, with two more", 4, (3, 4), (1, 4), (4, 4), false, 2, true),
            ("busy, with one more", 3, (2, 3), (1, 3), (4, 4), true, 2, false),
            ("the only slot, during the turn", 1, (1, 1), (0, 1), (4, 4), false, 1, false),
            ("the only slot, after the turn", 1, (1, 1), (0, 1), (4, 4), true, 0, true),
            ("the limit was lowered", 2, (2, 2), (1, 1), (2, 2), false, 1, true),
            ("the demand grows", 4, (1, 1), (0, 0), (2, 2), false, 1, true),
            ("the demand falls, but is not met", 4, (2, 4), (2, 2), (3, 4), false, 2, false),
            ("the node no longer waits", 1, (0, 1), (1, 1), (0, 1), false, 0, true),
        ] {
            let own = share(held, wanted);
            let other = share(other_held, other_wanted);
            let situation = SlotSituation { limit, own: Some(&own), others: vec![&other], needed, useful };
            let planned = situation.capacity(is_turn_over);
            assert_eq!((planned, situation.needs_request(planned)), (capacity, needs_request), "{case}");
        }
    }
}
