//! Events that deliver files to one destination: for a step with several destinations, or as a resend.

use std::sync::Arc;

use super::run::WorkFile;
use super::work_files::{check_run_files, set_work_files};
use crate::WrongEventState;
use crate::ids::{EventId, NodeId};
use crate::interned::Shared;
use crate::names::{AccountName, LaneName};
use crate::outcome::Rejection;
use crate::queue::{self, DeliveryOrigin, EventHeader, EventKind, EventRecord, EventState, Subject};
use crate::routes::{Destination, Route, Step};
use crate::state::State;
use crate::transfers::{self, TransferState};

impl EventRecord {
    /// Set if the event delivers files to one destination.
    pub fn delivery(&self) -> Option<&DeliveryOrigin> {
        if let EventKind::Delivery(origin) = &self.kind { Some(origin) } else { None }
    }

    /// The index of a delivery's own step. Only the mails of a delivery that was restored without its run follow it.
    pub(crate) fn delivery_step(&self) -> u32 {
        let steps = &self.route.steps;
        let marker = self.delivery().and_then(|_| steps.iter().position(|step| *step == Step::OnFailure));
        marker.unwrap_or(steps.len()).saturating_sub(1) as u32
    }

    pub(crate) fn is_resend(&self) -> bool {
        self.delivery().is_some_and(|origin| origin.run.is_none())
    }

    /// The event whose route does the work: for a delivery, the run that has started it.
    pub fn run_id(&self) -> EventId {
        self.delivery().and_then(|origin| origin.run).unwrap_or(self.id)
    }

    /// When the file arrived, or when the run was scheduled.
    pub fn occurred_ms(&self) -> u64 {
        match &self.kind {
            EventKind::Scheduled { due_ms, .. } => *due_ms,
            EventKind::Delivery(origin) => origin.occurred_ms,
            EventKind::FileReceived | EventKind::Own(_) => self.created_ms,
        }
    }
}

/// The run's route up to the step, which delivers to one destination only. Reports therefore carry the number that the step has in the route.
pub(super) fn route_of_delivery(route: &Route, index: u32, step: Step) -> Arc<Route> {
    let steps = route.steps.iter().take(index as usize).cloned().chain([step]).collect();
    Arc::new(Route { steps, version: route.version, lane: route.lane.clone(), priority: route.priority })
}

pub(super) fn add_delivery(
    state: &mut State,
    header: EventHeader,
    created_ms: u64,
    files: Vec<WorkFile>,
) -> Result<EventRecord, Rejection> {
    state.header.last_event += 1;
    let id = EventId(state.header.last_event);
    let ready = EventState::Ready { since_ms: state.header.clock_ms };
    let next_step = header.route.steps.len().saturating_sub(1) as u32;
    let subject = Subject::Data(bytes::Bytes::from_static(b"{}").into());
    let event = EventRecord { next_step, ..EventRecord::new(id, Shared::new(header), subject, ready, created_ms) };
    queue::add_event(state, event.clone());
    set_work_files(state, id, files)?;
    Ok(event)
}

/// Starts a delivery that no run waits for. A rejection changes nothing.
pub(crate) fn start_resend(
    state: &mut State,
    account: &AccountName,
    destination: Destination,
    step: Step,
    files: Vec<WorkFile>,
    node: NodeId,
) -> Result<EventId, Rejection> {
    let lane = LaneName::of(account);
    check_run_files(state, files.len())?;
    state.queue.check_room(state.parameters.queue_bounds(), 0, 0)?;
    state.queue.check_lane(&lane)?;
    let rows = files.iter().filter_map(|one| state.transfers.get(&one.file.transfer));
    let open = rows.flat_map(|row| row.open_runs()).filter_map(|id| state.queue.events().get(&id));
    let is_owed = |event: &&EventRecord| {
        !event.is_resend() && event.delivery().is_some_and(|origin| origin.destination == destination)
    };
    if let Some(event) = open.filter(is_owed).min_by_key(|event| event.id) {
        let name = format!("{}, and still has to deliver the file to {destination}", event.state.name());
        return Err(WrongEventState { event: event.id, state: name }.into());
    }
    let now_ms = state.header.clock_ms;
    let origin =
        DeliveryOrigin { destination, run: None, run_kind: EventKind::DELIVERY.to_owned(), occurred_ms: now_ms };
    let header = EventHeader {
        kind: EventKind::Delivery(Box::new(origin)),
        account: account.clone(),
        lane: queue::lane_or_new(state, &lane),
        priority: queue::Priority::default(),
        origin: node,
        route: route_of_delivery(&Route::default(), 0, step),
    };
    let event = add_delivery(state, header, now_ms, files)?;
    transfers::note_delivery(state, &event, TransferState::InProgress);
    crate::reconciliation::note_plan(state, event.id, 0, crate::reconciliation::Occasion::Resend);
    crate::outcomes::hold_after_rejection(state, event.id);
    Ok(event.id)
}
