//! A file that came in is worked on again, as its account's route says now.

use crate::event::{EventState, FileSubject};
use crate::feed::TransferChange;
use crate::ids::{NodeId, TransferId};
use crate::journal::EventEnd;
use crate::names::LaneName;
use crate::outcome::{Outcome, Rejection};
use crate::selector::Arrival;
use crate::state::State;
use crate::transfer::TransferState;

impl State {
    /// There is a new event, if the contents are still there: receivers of webhooks must not take it for a further try of the former one. A dead
    /// letter is discarded for it.
    pub(super) fn resubmit_transfer(
        &mut self,
        id: TransferId,
        node: NodeId,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let row = self.transfers.get(&id).cloned().ok_or(Rejection::NoSuchTransfer { transfer: id })?;
        let no_route = || Rejection::NoRoute { account: row.account.clone() };
        let properties = self.file(&row.account, &row.path).map_or(&None, |file| &file.properties);
        let arrival = Arrival { properties, ..row.arrival() };
        let route = self.route_for(&row.account, &arrival, self.blobs.held.get(&row.blob)).ok_or_else(no_route)?;
        let former = row.event.and_then(|event| self.events.get(&event));
        let former = match former.map(|event| (event.id, &event.state)) {
            None => None,
            Some((event, EventState::Dead { .. })) => Some(event),
            Some((event, state)) => {
                return Err(Rejection::WrongEventState { event, state: state.name().to_owned() });
            }
        };
        if !self.blobs.contains(&row.blob) {
            return Err(Rejection::ContentsGone { transfer: id });
        }
        if !self.members.contains(&node) {
            return Err(Rejection::NoSuchMember { node });
        }
        let lane = route.lane.clone().unwrap_or_else(|| LaneName::of(&row.account));
        if former.is_none() {
            self.check_room(self.queue_bounds(), 0, 0)?;
        }
        self.check_lane(&lane)?;

        self.advance_clock(now_ms);
        let file = FileSubject { path: row.path, blob: row.blob, length: row.length, sha256: row.sha256, transfer: id };
        let event = self.announce_file(&row.account, file, (node, None), route, &lane);
        self.transfers.update(&id, |row| {
            row.state = TransferState::InProgress;
            row.event = Some(event);
            row.ended_ms = None;
            row.worker = None;
            row.failure = None;
        });
        if let Some(former) = former {
            self.finish_event(former, EventEnd::Discarded, None);
        }
        self.ended_transfers.remove(&id);
        self.quarantine.update(&row.blob, |held| held.event = event);
        self.track(id, TransferChange::Resumed);
        Ok(Outcome::Resubmitted { event })
    }
}
