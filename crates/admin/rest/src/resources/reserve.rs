//! `cluster/reserve`: the possible loss of each reserve, and the hand-over of this cluster to one.

use actix_web::web;
use flotilla_api::{
    ReserveStatus, ReserveView, RunningEvent, SiteHandOver, SiteHandOverPhase, SiteHandOverRequest, from_ms,
};
use flotilla_model::{
    CLOCK_TOLERANCE_MS, ChangeReserve, Command, EventState, HandOver, HandOverPhase, Member, NodeId, ReserveChange,
    ReserveReport, State,
};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::metrics::{clamp, gauge};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Body, Read, now_ms};

const RUNNING_EVENTS_SHOWN: usize = 20;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Cluster);
    routes.get("/cluster/reserve", show).named("getReserve", "The possible loss of each reserve, and any hand-over");
    routes
        .post("/cluster/reserve/handover", hand_over)
        .named("handOverSite", "Closes this cluster, so that a reserve can take over without loss")
        .explained("Promote the reserve once the phase is `ready`.")
        .refuses(&[Code::NotFound, Code::WrongState]);
    routes
        .post("/cluster/reserve/handover/cancel", cancel)
        .named("cancelSiteHandOver", "Cancels the hand-over to a reserve")
        .explained("The cluster opens when the reserve has confirmed that it has not been promoted.")
        .refuses(&[Code::WrongState]);
}

async fn show(admin: web::Data<Admin>, _: Read) -> web::Json<ReserveStatus> {
    web::Json(status(&admin, &admin.view().state))
}

async fn hand_over(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(request): Body<SiteHandOverRequest>,
) -> Result<web::Json<ReserveStatus>, ApiError> {
    let view = admin.fresh_view().await?;
    super::transaction_manager::check_recovered(&view.state)?;
    if view.state.is_isolated() {
        let error = ApiError::new(Code::WrongState, "the reserve of an isolated copy cannot be promoted");
        return Err(error.remedy("practise with 'flotilla reserve rehearse'"));
    }
    let reserve = successor(&status(&admin, &view.state), request.to)?;
    let change = ReserveChange::BeginHandOver { reserve };
    admin.change(&caller, Command::Members(ChangeReserve { change, now_ms: now_ms() })).await?;
    Ok(web::Json(status(&admin, &admin.fresh_view().await?.state)))
}

async fn cancel(admin: web::Data<Admin>, Administer(caller): Administer) -> Result<web::Json<ReserveStatus>, ApiError> {
    admin
        .change(&caller, Command::Members(ChangeReserve { change: ReserveChange::CancelHandOver, now_ms: now_ms() }))
        .await?;
    Ok(web::Json(status(&admin, &admin.fresh_view().await?.state)))
}

/// Chooses the reserve. The site is not closed for a reserve that cannot catch up, and that could not confirm a cancellation either.
fn successor(status: &ReserveStatus, to: Option<NodeId>) -> Result<NodeId, ApiError> {
    let begun = status.hand_over.as_ref().filter(|row| row.phase != SiteHandOverPhase::Cancelling).map(|row| row.to);
    let reserve = match (to.or(begun), status.reserves.as_slice()) {
        (Some(to), all) => all.iter().find(|row| row.node == to).ok_or_else(|| {
            ApiError::not_found(format!("node {to} is not a reserve")).remedy("see 'flotilla reserve status'")
        })?,
        (None, [only]) => only,
        (None, []) => {
            let error = ApiError::new(Code::WrongState, "the cluster has no reserve");
            return Err(error.remedy("add one with 'flotilla join --reserve'"));
        }
        (None, _) => return Err(ApiError::invalid("to", "the cluster has several reserves: name one")),
    };
    let is_stuck = !reserve.is_in_contact || reserve.obstacle.is_some();
    match reserve.problem().filter(|_| is_stuck && begun != Some(reserve.node)) {
        None => Ok(reserve.node),
        Some(problem) => Err(ApiError::new(Code::WrongState, format!("the reserve, node {}, {problem}", reserve.node))
            .remedy("nothing was changed; fix this first, and check with 'flotilla reserve status'")),
    }
}

/// Needs no other node, so that either cluster can answer while the other is gone.
pub(crate) fn status(admin: &Admin, state: &State) -> ReserveStatus {
    if state.members.reserves().next().is_none() {
        return ReserveStatus::default();
    }
    let own = admin.parts().facts.own_reserve_report();
    let is_current = is_current(admin, state);
    let now_ms = now_ms();
    let describe = |member: &Member| match &own {
        Some((node, report)) if *node == member.id => view(member, report, None, now_ms),
        _ => of_last_report(member, state, is_current, now_ms),
    };
    let with_clock = |view: ReserveView| {
        let host_ms = admin.parts().facts.host_clock_ms(view.node);
        let wrong_ms = host_ms.filter(|host_ms| host_ms.abs_diff(now_ms) > CLOCK_TOLERANCE_MS);
        ReserveView { clock_ahead_ms: wrong_ms.map(|host_ms| host_ms as i64 - now_ms as i64), ..view }
    };
    ReserveStatus {
        reserves: state.members.reserves().map(describe).map(with_clock).collect(),
        hand_over: state.members.hand_over().map(|row| describe_hand_over(row, state)),
    }
}

/// Whether this node learns of each change immediately. Otherwise the main cluster may have acknowledged changes that its state lacks.
fn is_current(admin: &Admin, state: &State) -> bool {
    let own = admin.parts().facts.status();
    let peers = admin.parts().facts.peers();
    let reaches =
        |node: NodeId| node == own.node || peers.iter().any(|peer| peer.node == node && peer.link.is_connected);
    !state.members.is_reserve(own.node)
        && !own.consensus.has_lost_quorum()
        && own.consensus.primary.is_some_and(reaches)
}

/// Only a `current` state can prove that nothing has changed since the report.
fn view(member: &Member, report: &ReserveReport, current: Option<&State>, now_ms: u64) -> ReserveView {
    let age_ms = now_ms.saturating_sub(report.complete_ms).max(1);
    ReserveView {
        node: member.id,
        name: member.name.clone(),
        is_in_contact: report.is_in_contact(now_ms),
        last_contact_at: (report.contact_ms > 0).then(|| from_ms(report.contact_ms)),
        complete_at: from_ms(report.complete_ms),
        possible_loss_ms: current.map_or(age_ms, |state| report.possible_loss_ms(state, now_ms)),
        missing_files: report.missing_files,
        missing_bytes: report.missing_bytes,
        obstacle: report.obstacle.clone(),
        clock_ahead_ms: None,
    }
}

fn of_last_report(member: &Member, state: &State, is_current: bool, now_ms: u64) -> ReserveView {
    let nothing = ReserveReport { complete_ms: state.cluster().created_ms, ..ReserveReport::default() };
    let report = state.members.reserve_report(member.id).unwrap_or(&nothing);
    let (missing_files, missing_bytes) = report.missing(state);
    // The log learns of a process that has ended long before the reports are overdue.
    let view = view(member, report, (is_current && member.is_up()).then_some(state), now_ms);
    ReserveView { is_in_contact: view.is_in_contact && member.is_up(), missing_files, missing_bytes, ..view }
}

fn describe_hand_over(row: &HandOver, state: &State) -> SiteHandOver {
    let running = |id| {
        let event = state.queue.events().get(&id)?;
        let EventState::Leased(lease) = &event.state else { return None };
        Some(RunningEvent { event: event.id.0, account: event.account.to_string(), node: lease.node })
    };
    SiteHandOver {
        to: row.reserve,
        started_at: from_ms(row.started_ms),
        phase: match row.phase {
            HandOverPhase::Draining => SiteHandOverPhase::Draining,
            HandOverPhase::Ready => SiteHandOverPhase::Ready,
            HandOverPhase::Cancelling => SiteHandOverPhase::Cancelling,
        },
        running_events: state.queue.leased_events().count() as u64,
        running: state.queue.leased_events().filter_map(running).take(RUNNING_EVENTS_SHOWN).collect(),
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ReserveLabels {
    node: u64,
}

pub(super) fn metrics(registry: &mut Registry, status: &ReserveStatus) {
    let help = "1 while this cluster is closed for a hand-over to a reserve";
    gauge(registry, "site_closed", help, u64::from(status.hand_over.is_some()));
    let mut register = |name: &str, help: &str, value: fn(&ReserveView) -> u64| {
        let family = Family::<ReserveLabels, Gauge>::default();
        for reserve in &status.reserves {
            family.get_or_create(&ReserveLabels { node: reserve.node.0 }).set(clamp(value(reserve)));
        }
        registry.register(name, help, family);
    };
    let help = "The period whose changes may be lost if the reserve takes over now";
    register("reserve_possible_loss_seconds", help, |reserve| reserve.possible_loss_ms.div_ceil(1000));
    register("reserve_missing_files", "Contents that the reserve lacks", |reserve| reserve.missing_files);
    register("reserve_missing_bytes", "Size of the contents that the reserve lacks", |reserve| reserve.missing_bytes);
    let help = "1 while the reserve has contact with a primary";
    register("reserve_in_contact", help, |reserve| u64::from(reserve.is_in_contact));
    let help = "1 while the reserve cannot fetch contents, such as with a full disk";
    register("reserve_blocked", help, |reserve| u64::from(reserve.obstacle.is_some()));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One letter for each reserve: `c` is in contact, `s` is silent, and `f` has a full disk.
    fn reserves(letters: &str) -> ReserveStatus {
        let reserve = |(letter, node): (char, u64)| ReserveView {
            node: NodeId(node),
            name: String::new(),
            is_in_contact: letter != 's',
            last_contact_at: Some(from_ms(1)),
            complete_at: from_ms(1),
            possible_loss_ms: 3_600_000,
            missing_files: 0,
            missing_bytes: 0,
            obstacle: (letter == 'f').then(|| "the disk is full".to_owned()),
            clock_ahead_ms: None,
        };
        ReserveStatus { reserves: letters.chars().zip(1..).map(reserve).collect(), hand_over: None }
    }

    #[test]
    fn a_site_closes_only_for_one_reserve_that_can_catch_up() {
        for (letters, to, expected) in [
            ("c", None, Ok(1)),
            ("sc", Some(2), Ok(2)),
            ("", None, Err("the cluster has no reserve")),
            ("cc", None, Err("the cluster has several reserves: name one")),
            ("c", Some(2), Err("node 2 is not a reserve")),
            ("s", None, Err("the reserve, node 1, has no contact with a primary")),
            ("f", None, Err("the reserve, node 1, is falling behind: the disk is full")),
        ] {
            let chosen = successor(&reserves(letters), to.map(NodeId));
            assert_eq!(chosen.as_ref().map(|node| node.0).map_err(|error| &*error.detail), expected, "{letters}");
        }
    }
}
