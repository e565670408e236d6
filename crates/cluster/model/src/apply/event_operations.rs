//! Operator actions on events and lanes, and resubmission of a file.

use std::sync::Arc;

use crate::command::{EventAction, ResolveAnswer};
use crate::event::{EventKind, EventRecord, EventState, FileSubject};
use crate::feed::TransferChange;
use crate::ids::{EventId, NodeId, TransferId};
use crate::journal::EventEnd;
use crate::lane::Lane;
use crate::names::LaneName;
use crate::outcome::{Outcome, Rejection};
use crate::route::{Route, Step};
use crate::selector::RouteInput;
use crate::state::State;
use crate::transfer::TransferState;

use super::transfer_notes::TransferNote;

/// The maximum number of events that one command changes.
pub(crate) const MAX_CHANGED: usize = 1024;

impl State {
    pub(super) fn change_events(
        &mut self,
        events: &[EventId],
        action: &EventAction,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        if events.len() > MAX_CHANGED {
            return Err(Rejection::TooManyEvents { limit: MAX_CHANGED as u64 });
        }
        if let EventAction::Retry { steps: Some(steps) } = action {
            self.check_steps(steps)?;
        }
        self.advance_clock(now_ms);
        // Build the route once, so that a thousand events can share it.
        let route = match action {
            EventAction::Retry { steps: Some(steps) } => Some(only_for_these(steps)),
            _ => None,
        };
        let (mut changed, mut refused) = (0, Vec::new());
        let mut ended_files = 0;
        for id in events {
            let files = self.run_files.get(id).map_or(0, Vec::len);
            let files = files.max(self.run_notes(*id).map_or(0, |notes| notes.transfers.len()));
            if files > 0 && ended_files >= self.limits.ended_run_files && self.has_limits() {
                refused.push((*id, Rejection::BacklogFull));
                continue;
            }
            match self.change_event(*id, action, route.as_ref()) {
                Ok(()) => {
                    changed += 1;
                    // With transfer notes, every change to a run also updates the transfers of its files.
                    ended_files += if self.run_files.contains(id) && !self.has_full_records() { 0 } else { files };
                }
                Err(rejection) => refused.push((*id, rejection)),
            }
        }
        Ok(Outcome::EventsChanged { changed, refused })
    }

    fn change_event(&mut self, id: EventId, action: &EventAction, route: Option<&Arc<Route>>) -> Result<(), Rejection> {
        use EventState as S;
        let event = self.events.get(&id).cloned().ok_or(Rejection::NoSuchEvent { event: id })?;
        // Only another attempt, or an operator who has been shown the unknown outcome, may end the event.
        let is_told = matches!(event.state, S::OutcomeUnknown { .. });
        if self.is_delivery_in_doubt(&event) && !is_told && *action != (EventAction::Retry { steps: None }) {
            return Err(Rejection::WrongEventState { event: id, state: "in the middle of a delivery".to_owned() });
        }
        match (action, &event.state) {
            (EventAction::Retry { .. }, S::Dead { .. } | S::Waiting { .. }) => {
                self.revive_event(&event, if route.is_some() { 0 } else { event.next_step }, route);
            }
            (EventAction::RetryWithCurrentRoute, S::Dead { .. } | S::Waiting { .. }) => {
                self.retry_with_current_route(&event)?;
            }
            (EventAction::Discard, S::Dead { reason, .. } | S::OutcomeUnknown { reason, .. }) => {
                self.finish_event(id, EventEnd::Discarded, Some(&format!("discarded: {reason}")));
            }
            (EventAction::Discard, S::Waiting { .. }) => {
                self.finish_event(id, EventEnd::Discarded, Some("discarded"));
            }
            (EventAction::Cancel, S::Ready { .. } | S::Waiting { .. } | S::Blocked { .. } | S::Dead { .. }) => {
                self.finish_event(id, EventEnd::Cancelled, Some("cancelled"));
            }
            // The worker is stopped and its report is rejected. Cancelling is not allowed during a step that may already have had an
            // effect.
            (EventAction::Cancel, S::Leased(_)) if event.doubtful_step().is_none() => {
                self.header.totals.leases_lost += 1;
                self.record_spare_reports(&event);
                self.finish_event(id, EventEnd::Cancelled, Some("cancelled"));
            }
            (EventAction::Resolve(answer), S::OutcomeUnknown { step, .. }) => {
                let next_step = self.resolve_deliveries(&event, *step, *answer == ResolveAnswer::Happened);
                self.revive_event(&event, next_step, None);
            }
            (_, state) => return Err(Rejection::WrongEventState { event: id, state: state.name().to_owned() }),
        }
        Ok(())
    }

    pub(super) fn revive_event(&mut self, event: &EventRecord, next_step: u32, route: Option<&Arc<Route>>) {
        self.set_file_fault(event.id, None);
        if let Some(route) = route {
            self.note_replaced_steps(event, &route.steps);
            if self.run_files.contains(&event.id) {
                self.quarantine_unscanned(event);
            }
            self.restart_run(event);
        }
        let since_ms = self.header.clock_ms;
        self.set_event_state(event.id, |row| {
            if let Some(route) = route {
                row.set_route(route);
            }
            row.next_step = next_step;
            row.failures = 0;
            row.lost_leases = 0;
            row.state = EventState::Ready { since_ms };
        });
        self.spread_state(event.id, (TransferState::InProgress, TransferChange::Resumed), None);
        let Some(file) = event.file() else { return };
        self.change_transfer(file.transfer, |row| {
            row.state = TransferState::InProgress;
            row.ended_ms = None;
            row.failure = None;
        });
        self.ended_transfers.remove(&file.transfer);
        self.track(file.transfer, TransferChange::Resumed);
    }
}

fn only_for_these(steps: &[Step]) -> Arc<Route> {
    Arc::new(Route { steps: steps.to_vec(), ..Route::default() })
}

impl State {
    pub(super) fn set_lane(
        &mut self,
        name: &LaneName,
        weight: Option<u32>,
        is_paused: Option<bool>,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        if weight.is_some_and(|weight| !(1..=Lane::MAX_WEIGHT).contains(&weight)) {
            return Err(Rejection::LaneWeight { limit: u64::from(Lane::MAX_WEIGHT) });
        }
        self.check_lane(name)?;
        self.advance_clock(now_ms);
        let id = self.lane_or_new(name);
        let queue = &mut self.queue;
        self.lanes.update(&id, |lane| {
            lane.weight = weight.unwrap_or(lane.weight);
            lane.is_paused = is_paused.unwrap_or(lane.is_paused);
            queue.set_lane(id, lane);
        });
        Ok(Outcome::Done)
    }
}

impl State {
    /// Creates a new event if the contents still exist, so that webhook receivers do not mistake it for a retry of the old one. An existing
    /// dead letter is discarded.
    pub(super) fn resubmit_transfer(
        &mut self,
        id: TransferId,
        node: NodeId,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let row = self.transfer(id).cloned().ok_or(Rejection::NoSuchTransfer { transfer: id })?;
        self.check_same_account(&row.account, row.stored_ms)?;
        let properties = self.file(&row.account, &row.path).map_or(&None, |file| &file.properties);
        let arrival = RouteInput { properties, ..row.route_input() };
        let no_route = || match self.why_unrouted(&row.account, &arrival).filter(|_| self.has_arrivals()) {
            Some(reason) => Rejection::NotRouted { path: row.path.clone(), reason },
            None => Rejection::NoRoute { account: row.account.clone() },
        };
        let route = self.route_for(&row.account, &arrival, self.blobs.held.get(&row.blob)).ok_or_else(no_route)?;
        let former = row.event.and_then(|event| self.events.get(&event));
        let former = match former.map(|event| (event.id, &event.state)) {
            None => None,
            Some((event, EventState::Dead { .. })) => Some(event),
            Some((event, state)) => {
                return Err(Rejection::WrongEventState { event, state: state.name().to_owned() });
            }
        };
        if !self.blobs.has_contents(row.blob) {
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
        self.return_to_log(id);
        if self.has_arrivals() {
            let owed = former.and_then(|former| self.events.get(&former)).map(|former| self.owed_steps(former));
            self.note_new_steps(id, owed.unwrap_or_default(), &route.steps);
        }
        let file = FileSubject { path: row.path, blob: row.blob, length: row.length, sha256: row.sha256, transfer: id };
        let event = self.announce_file(&row.account, file, (node, None), route, &lane);
        self.change_transfer(id, |row| {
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
        // The new event also replaces a discarded run that was started by another file of the same set.
        let route = (row.account, EventKind::FILE_RECEIVED.to_owned());
        self.take_note(id, &TransferNote::Completed { event, route });
        self.quarantine.update(&row.blob, |held| held.event = event);
        self.track(id, TransferChange::Resumed);
        Ok(Outcome::Resubmitted { event })
    }
}
