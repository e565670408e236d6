//! What people may do with events that wait for them.

use std::sync::Arc;

use crate::command::{EventAction, ResolveAnswer};
use crate::event::{EventRecord, EventState};
use crate::feed::TransferChange;
use crate::ids::EventId;
use crate::journal::EventEnd;
use crate::outcome::{Outcome, Rejection};
use crate::party::{Route, Step};
use crate::route_run::StepProgress;
use crate::state::State;
use crate::transfer::TransferState;

/// Most events that one command changes.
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
        // One route for all of them, so that a thousand events share it.
        let route = match action {
            EventAction::Retry { steps: Some(steps) } => Some(only_for_these(steps)),
            _ => None,
        };
        let (mut changed, mut refused) = (0, Vec::new());
        for id in events {
            match self.change_event(*id, action, route.as_ref()) {
                Ok(()) => changed += 1,
                Err(rejection) => refused.push((*id, rejection)),
            }
        }
        Ok(Outcome::EventsChanged { changed, refused })
    }

    fn change_event(&mut self, id: EventId, action: &EventAction, route: Option<&Arc<Route>>) -> Result<(), Rejection> {
        use EventState as S;
        let event = self.events.get(&id).cloned().ok_or(Rejection::NoSuchEvent { event: id })?;
        // Only a further attempt, or a person who was told of the doubt, may end it.
        let is_told = matches!(event.state, S::OutcomeUnknown { .. });
        if self.is_delivery_in_doubt(&event) && !is_told && *action != (EventAction::Retry { steps: None }) {
            return Err(Rejection::WrongEventState { event: id, state: "in the middle of a delivery".to_owned() });
        }
        match (action, &event.state) {
            (EventAction::Retry { .. }, S::Dead { .. } | S::Waiting { .. }) => {
                self.revive_event(&event, if route.is_some() { 0 } else { event.next_step }, route);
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
            // Its worker is stopped, what it reports is refused; not in a step that may have had an effect.
            (EventAction::Cancel, S::Leased(_)) if event.doubtful_step().is_none() => {
                self.header.totals.leases_lost += 1;
                self.finish_event(id, EventEnd::Cancelled, Some("cancelled"));
            }
            (EventAction::Resolve(answer), S::OutcomeUnknown { step, .. }) => {
                let (happened, progress) =
                    (u32::from(*answer == ResolveAnswer::Happened), self.step_progress(id, *step));
                // The answer is about the one file in doubt: the step continues with its other files.
                if progress.is_in_doubt {
                    self.set_progress(
                        id,
                        StepProgress { done: progress.done + happened, is_in_doubt: false, ..progress },
                    );
                }
                self.revive_event(&event, if progress.is_in_doubt { *step } else { step + happened }, None);
            }
            (_, state) => return Err(Rejection::WrongEventState { event: id, state: state.name().to_owned() }),
        }
        Ok(())
    }

    pub(super) fn revive_event(&mut self, event: &EventRecord, next_step: u32, route: Option<&Arc<Route>>) {
        if route.is_some() {
            if self.run_files.contains(&event.id) {
                self.quarantine_unscanned(event);
            }
            self.forget_run(event.id);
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
        let Some(file) = event.file() else { return };
        self.transfers.update(&file.transfer, |row| {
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
