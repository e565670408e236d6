//! Chooses and starts the route of an arriving file, or records why it has none.

use std::sync::Arc;

use super::handing_in::{check_not_stranded, is_handed_in};
use super::{Arrival, FileRecord, WayIn};
use crate::ids::{EventId, TransferId};
use crate::names::{AccountName, FilePath, IntegrationName, LaneName};
use crate::outcome::Rejection;
use crate::parameters::TemporaryNames;
use crate::partners::UnroutedFiles;
use crate::queue::{EventEnd, EventState};
use crate::routes::{Route, RouteInput, is_routed_by_time, matching_route, wait_for_run, why_unrouted};
use crate::state::State;
use crate::tracking::TransferChange;
use crate::transfers::{MarkChange, NameBound, Transfer, TransferState, Undelivered, UndeliveredKind};
use crate::{FileHeld, NotRouted, RouteAwaitsClock, legacy, queue, tracking, transfers};

/// The route that a file takes. A file without one can still have an event, which only scans it.
pub(crate) struct RoutePlan {
    route: Option<(Arc<Route>, LaneName)>,
    undelivered: Option<Undelivered>,
}

/// The effect of an arrival on the transfer log and the queue.
pub(crate) enum Routing {
    /// A new transfer begins. Its event waits until `not_before_ms`.
    NewTransfer { row: Box<Transfer>, plan: RoutePlan, not_before_ms: Option<u64> },
    /// The file's transfer has waited for this name.
    FinalName { from: FilePath, plan: RoutePlan },
    /// No route starts: only uploads and fetched files start one, and each does so once.
    None,
}

impl RoutePlan {
    pub(crate) fn route(&self) -> Option<&Route> {
        self.route.as_ref().map(|(route, _)| &**route)
    }
}

impl Routing {
    /// The routing of a file whose folder has been moved or copied. The folder was admitted as a whole, so the queue is not checked
    /// again. Before release 0.11, a file that met a full queue kept waiting.
    pub(crate) fn in_moved_folder(
        state: &State,
        way: WayIn,
        account: &AccountName,
        from: &FilePath,
        to: &FilePath,
        file: &FileRecord,
    ) -> Self {
        let plan = if legacy::has_gate(state) { routing_of_new_name } else { plan_new_name };
        plan(state, way, account, from, to, file, state.header.clock_ms).unwrap_or(Self::None)
    }

    pub(crate) fn route(&self) -> Option<&Route> {
        let (Self::NewTransfer { plan, .. } | Self::FinalName { plan, .. }) = self else { return None };
        plan.route()
    }
}

/// Chooses the route of a file that has its final name. If `can_refuse`, the sender is there to get a refusal.
pub(crate) fn plan_route(
    state: &State,
    account: &AccountName,
    file: &RouteInput<'_>,
    scanner: Option<&IntegrationName>,
    can_refuse: bool,
) -> Result<RoutePlan, Rejection> {
    if state.clock_doubt().is_some() && is_routed_by_time(state, account, file) {
        return Err(RouteAwaitsClock { path: file.path.clone() }.into());
    }
    let route = state.route_for(account, file, scanner);
    let is_taken = route.is_some() && (scanner.is_none() || matching_route(state, account, file).is_some());
    // A visitor's file is meant for the partner, so it needs no route.
    let is_judged = !is_taken && legacy::has_arrivals(state) && !file.protocol.is_of_visitor();
    let undelivered = match is_judged.then(|| why_unrouted(state, account, file)).flatten() {
        None => is_judged.then(|| wait_for_run(state, account, file.path)).flatten(),
        Some(reason) => match state.settings_of(account).unrouted_files().unwrap_or(UnroutedFiles::Keep) {
            UnroutedFiles::Refuse if can_refuse => {
                return Err(NotRouted { path: file.path.clone(), reason }.into());
            }
            wanted => Some(Undelivered::NoRoute { reason, fails: wanted != UnroutedFiles::Keep }),
        },
    };
    let with_lane = |route: Arc<Route>| {
        let lane = route.lane.clone().unwrap_or_else(|| LaneName::of(account));
        (route, lane)
    };
    Ok(RoutePlan { route: route.map(with_lane), undelivered })
}

/// The plan for an upload whose route starts only once the file has its final name. Nobody waits for a helper file.
pub(crate) fn plan_to_wait(state: &State, path: &FilePath) -> RoutePlan {
    let is_awaited = legacy::has_arrivals(state) && !TemporaryNames::HELPERS.contain(path.file_name());
    RoutePlan { route: None, undelivered: is_awaited.then_some(Undelivered::TemporaryName) }
}

/// Checks that the queue has room for the plan's event.
pub(crate) fn check_plan(state: &State, plan: &RoutePlan) -> Result<(), Rejection> {
    let Some((_, lane)) = &plan.route else { return Ok(()) };
    state.queue.check_room(state.parameters.queue_bounds(), 0, 0)?;
    state.queue.check_lane(lane)
}

/// Decides whether a partner's rename or copy gives a waiting upload its final name.
pub(crate) fn plan_new_name(
    state: &State,
    way: WayIn,
    account: &AccountName,
    from: &FilePath,
    to: &FilePath,
    file: &FileRecord,
    now_ms: u64,
) -> Result<Routing, Rejection> {
    let routing = routing_of_new_name(state, way, account, from, to, file, now_ms)?;
    match &routing {
        Routing::None => check_not_stranded(state, way, account, from, to, file)?,
        Routing::FinalName { plan, .. } if state.contents.has_contents(file.blob) => check_plan(state, plan)?,
        _ => {}
    }
    Ok(routing)
}

fn routing_of_new_name(
    state: &State,
    way: WayIn,
    account: &AccountName,
    from: &FilePath,
    to: &FilePath,
    file: &FileRecord,
    now_ms: u64,
) -> Result<Routing, Rejection> {
    let Some(row) = state.transfer(file.transfer) else {
        // No scan can start without the file's transfer, so the file would stay hidden forever under its new name.
        let is_held = state.contents.is_held(file.blob);
        return if is_held { Err(FileHeld { path: from.clone() }.into()) } else { Ok(Routing::None) };
    };
    // A new name must not start a route that would deliver the file without a release.
    if row.is_held() || row.is_rejected() {
        return Ok(Routing::None);
    }
    let names = crate::parameters::temporary_names(state);
    // A file that a step has made or handed over has the same transfer, but is not the upload.
    let is_upload = row.blob == file.blob && (row.account == *account || names.contain(row.path.file_name()));
    let is_named = names.contain(from.file_name()) && row.event.is_none();
    let is_named = is_named || row.marked_as() == Some(UndeliveredKind::TemporaryName);
    let awaits_run = matches!(row.mark(), Some(Undelivered::AwaitsRun { .. })) && way == WayIn::Rename;
    let is_unrouted =
        legacy::has_arrivals(state) && transfers::undelivered_kinds(state)(row) == Some(UndeliveredKind::NoRoute);
    if !legacy::has_folders(state)
        || names.contain(to.file_name())
        || !(is_named || is_unrouted || awaits_run || is_handed_in(state, account, row, from, to, file))
        || (!is_upload && legacy::has_arrivals(state))
    {
        return Ok(Routing::None);
    }
    let input = RouteInput { path: to, properties: &file.properties, at_ms: now_ms, ..row.route_input() };
    let plan = plan_route(state, account, &input, state.contents.held().get(&file.blob), !is_unrouted && !awaits_run)?;
    let changes_nothing = match plan.undelivered {
        // After a rename, the transfer has to follow the file, so that an operator can find and resubmit it.
        Some(Undelivered::NoRoute { .. }) => is_unrouted && way == WayIn::Copy,
        Some(Undelivered::AwaitsRun { .. }) => awaits_run,
        _ => false,
    };
    if changes_nothing || (awaits_run && plan.route.is_none() && waits_under_other_name(state, row, from)) {
        return Ok(Routing::None);
    }
    Ok(Routing::FinalName { from: from.clone(), plan })
}

/// Whether a run is still going to find the upload, because only a copy of it is renamed.
fn waits_under_other_name(state: &State, row: &Transfer, renamed: &FilePath) -> bool {
    let mut names = row.names().iter().map(|name| &name.path).chain([&row.path]).filter(|path| *path != renamed);
    state.formats().has(crate::Feature::BalancedDays)
        && names.any(|path| {
            state.file(&row.account, path).is_some_and(|file| file.blob == row.blob)
                && wait_for_run(state, &row.account, path).is_some()
        })
}

/// Lets the transfer `next` take over the wait of the upload that it continues.
pub(crate) fn hand_over_mark(state: &mut State, former: &FileRecord, next: TransferId) {
    transfers::change_mark(state, former.transfer, MarkChange::Continued { contents: former.blob, next });
}

pub(crate) fn start_route(state: &mut State, arrival: &Arrival<'_>, routing: Routing) -> Option<EventId> {
    match routing {
        Routing::NewTransfer { row, plan, not_before_ms } => begin_transfer(state, arrival, *row, plan, not_before_ms),
        Routing::FinalName { from, plan } => name_finally(state, arrival, &from, plan),
        Routing::None => None,
    }
}

fn announce_arrival(
    state: &mut State,
    arrival: &Arrival<'_>,
    route: Arc<Route>,
    lane: &LaneName,
    start: queue::EventStart,
) -> EventId {
    queue::announce_file(state, arrival.account, arrival.file.subject(arrival.path.clone()), start, route, lane)
}

fn begin_transfer(
    state: &mut State,
    arrival: &Arrival<'_>,
    mut row: Transfer,
    plan: RoutePlan,
    not_before_ms: Option<u64>,
) -> Option<EventId> {
    let id = row.id;
    let start = queue::EventStart { origin: row.node, not_before_ms };
    let event = plan.route.map(|(route, lane)| announce_arrival(state, arrival, route, &lane, start));
    if event.is_some() {
        row.event = event;
        row.state = TransferState::InProgress;
        row.ended_ms = None;
    }
    crate::reconciliation::note_new_row(state, &mut row, plan.undelivered.as_ref());
    state.transfers.add(row);
    state.transfers.mark_transfer(id, plan.undelivered);
    tracking::track(state, id, TransferChange::Received);
    // Two accounts could otherwise answer each other for ever.
    if arrival.run.is_none_or(|run| !run.is_answer()) {
        crate::outcomes::watch_arrival(state, id, event);
    }
    if event.is_none() {
        state.transfers.allow_eviction(id);
        if !crate::parameters::temporary_names(state).contain(arrival.path.file_name()) {
            track_end_without_route(state, id);
        }
    }
    event
}

/// Starts the processing of an upload under its final name.
fn name_finally(state: &mut State, arrival: &Arrival<'_>, from: &FilePath, plan: RoutePlan) -> Option<EventId> {
    let id = arrival.file.transfer;
    let (origin, scan) = state.transfers.get(&id).map(|row| (row.node, row.event))?;
    let was_awaited = state.transfers.get(&id).is_some_and(|row| row.awaited_run().is_some());
    let start = queue::EventStart::immediate(origin);
    let event = plan.route.map(|(route, lane)| announce_arrival(state, arrival, route, &lane, start));
    state.transfers.change(id, |row| {
        row.path = arrival.path.clone();
        row.arrival.change(|notes| (notes.sent_as, notes.undelivered) = (None, plan.undelivered));
        if event.is_some() {
            row.event = event;
            row.state = TransferState::InProgress;
            row.ended_ms = None;
        }
    });
    crate::reconciliation::note_final_name(state, id, event, was_awaited);
    // A file without a route may have an event that only scans it. The new event begins with the same scan.
    if let Some(scan) = scan.and_then(|scan| state.queue.events().get(&scan)).filter(|_| event.is_some()) {
        let is_leased = matches!(scan.state, EventState::Leased(_));
        let scan = scan.id;
        state.header.totals.leases_lost += u64::from(is_leased);
        crate::runs::finish_event(state, scan, EventEnd::Cancelled, None);
    }
    transfers::note_name(state, id, arrival.account, from, NameBound::OF_PARTNERS);
    tracking::track(state, id, TransferChange::Renamed);
    crate::outcomes::watch_arrival(state, id, event);
    state.transfers.index_transfer(id);
    if event.is_none() {
        track_end_without_route(state, id);
    }
    event
}

fn track_end_without_route(state: &mut State, id: TransferId) {
    let mark = state.transfers.get(&id).and_then(Transfer::mark);
    let fails = matches!(mark, Some(Undelivered::NoRoute { fails: true, .. }));
    if fails {
        tracking::track(state, id, TransferChange::Undelivered);
    }
    tracking::track(state, id, if fails { TransferChange::Failed } else { TransferChange::Processed });
}
