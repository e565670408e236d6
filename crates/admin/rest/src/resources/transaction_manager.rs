//! `transactionManager`: starts and stops event processing on each node. A node whose Transaction Manager is stopped still votes, stores
//! files, and serves partners and administrators.

use actix_web::web;
use flotilla_api::{Done, ManagerOperation, ManagerState, ManagerView, Page, from_ms};
use flotilla_config::parameters::Parameters;
use flotilla_model::{Command, Member, SetTransactionManager, State, recovery};
use futures::future::join_all;

use super::done;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Body, Caller, Operate, Read, now_ms};
use flotilla_api::nodes::{NodeAnswer, NodeRequest};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Work);
    routes.get("/transactionManager", list).named("listTransactionManagers", "The state of processing on each node");
    routes
        .post("/transactionManager/operations/start", start)
        .named("startTransactionManager", "Starts event processing on one node or all nodes")
        .explained("This also ends the isolation of a copy that was restored with `--stopped`, and is refused while its original works.")
        .refuses(&[Code::NotFound, Code::WrongState]);
    routes
        .post("/transactionManager/operations/stop", stop)
        .named("stopTransactionManager", "Stops event processing on one node or all nodes")
        .refuses(&[Code::NotFound, Code::WrongState]);
}

/// Queries all nodes directly and concurrently.
pub async fn list(admin: web::Data<Admin>, _: Read) -> web::Json<Page<ManagerView>> {
    let state = admin.view().state;
    let members = state.servers().iter().filter_map(|node| state.members.get(node));
    let items = join_all(members.map(|member| describe(&admin, &state, member))).await;
    web::Json(Page { items, next_cursor: None })
}

async fn describe(admin: &Admin, state: &State, member: &Member) -> ManagerView {
    let stopped = member.stopped_tm;
    let mut view = ManagerView {
        node: member.id,
        name: member.name.clone(),
        state: ManagerState::Unknown,
        busy: None,
        workers: None,
        stopped_at: stopped.map(|row| from_ms(row.since_ms)),
        drains_until: None,
        failure: None,
    };
    if !member.is_full() {
        view.state = ManagerState::None;
        return view;
    }
    match admin.ask(member.id, NodeRequest::Workers).await {
        Ok(NodeAnswer::Workers { workers, busy, is_claiming, is_drained }) => {
            view.workers = Some(workers);
            view.busy = Some(busy);
            view.state = state_of(stopped.is_some() || state.is_isolated(), is_claiming, is_drained);
            let draining = stopped.filter(|_| view.state == ManagerState::Draining);
            view.drains_until = draining.map(|row| from_ms(row.since_ms + patience_ms(state, member)));
        }
        Ok(_) => view.failure = Some("unexpected response from the node".to_owned()),
        Err(error) => view.failure = Some(error.detail),
    }
    view
}

/// A pool that is still claiming has not seen the stop yet, so its report may omit its most recent work.
fn state_of(is_stopped: bool, is_claiming: bool, is_drained: bool) -> ManagerState {
    match (is_stopped, is_claiming, is_drained) {
        (true, false, true) => ManagerState::Stopped,
        (true, ..) => ManagerState::Draining,
        (false, true, _) => ManagerState::Running,
        (false, false, _) => ManagerState::Standby,
    }
}

/// The time that events in progress have to finish after a stop.
fn patience_ms(state: &State, member: &Member) -> u64 {
    let value = |name: &str| state.parameters.effective(name, Some(member.id)).map(|row| row.value.clone());
    u64::try_from(Parameters(value).transaction_manager_shutdown_timeout().as_millis()).unwrap_or(u64::MAX)
}

/// Refuses an operation that would deliver files from older data.
pub(super) fn check_recovered(state: &State) -> Result<(), ApiError> {
    if recovery::is_postponed(state) {
        let detail = "the cluster continues from older data, and its recovery has not run yet".to_owned();
        return Err(ApiError::new(Code::WrongState, detail).remedy("upgrade or stop the nodes of earlier releases"));
    }
    Ok(())
}

/// The restored node has the lowest id, and remembers earlier answers. Returns a warning if the original cannot be asked.
async fn check_original_stopped(admin: &Admin) -> Result<Option<String>, ApiError> {
    let first = admin.view().state.members.values().filter(|member| member.is_full()).map(|member| member.id).min();
    let Some(first) = first.filter(|_| recovery::knows_original(&admin.view().state)) else {
        let warning = "the original cluster was not asked, because this copy has no record of its nodes: if it still works, stop it now";
        return Ok(Some(warning.to_owned()));
    };
    admin.ask(first, NodeRequest::CheckOriginal).await.map(|_| None)
}

pub async fn start(
    admin: web::Data<Admin>,
    Operate(caller): Operate,
    Body(operation): Body<ManagerOperation>,
) -> Result<web::Json<Done>, ApiError> {
    // The lost period ends at the cluster's time, so a wrong time would cut it short.
    let is_isolated = admin.fresh_view().await?.state.is_isolated();
    if is_isolated && let Some(problem) = admin.parts().facts.status().clock.and_then(|clock| clock.problem()) {
        return Err(ApiError::new(Code::WrongState, format!("the isolation cannot end while {problem}"))
            .remedy("correct the clocks, or run 'flotilla clock confirm' if they are right"));
    }

    check_recovered(&admin.fresh_view().await?.state)?;
    let warning = if is_isolated { check_original_stopped(&admin).await? } else { None };
    let started = set(&admin, &caller, operation, false).await?;
    match recovery::end_of_isolation(&admin.fresh_view().await?.state, &caller.name, now_ms()) {
        Some(command) => {
            let mut ended = done(&admin.change(&caller, command).await?);
            ended.remedies.extend(warning);
            Ok(ended)
        }
        None => Ok(started),
    }
}

pub async fn stop(
    admin: web::Data<Admin>,
    Operate(caller): Operate,
    Body(operation): Body<ManagerOperation>,
) -> Result<web::Json<Done>, ApiError> {
    set(&admin, &caller, operation, true).await
}

async fn set(
    admin: &Admin,
    caller: &Caller,
    operation: ManagerOperation,
    is_stopped: bool,
) -> Result<web::Json<Done>, ApiError> {
    let command = Command::Members(SetTransactionManager { node: operation.node, is_stopped, now_ms: now_ms() });
    Ok(done(&admin.change(caller, command).await?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stopped_manager_drains_until_its_pool_is_empty_and_not_claiming() {
        for (is_claiming, is_drained, expected) in [
            (true, true, ManagerState::Draining),
            (true, false, ManagerState::Draining),
            (false, false, ManagerState::Draining),
            (false, true, ManagerState::Stopped),
        ] {
            assert_eq!(state_of(true, is_claiming, is_drained), expected, "{is_claiming} {is_drained}");
        }
        assert_eq!(state_of(false, true, false), ManagerState::Running);
        assert_eq!(state_of(false, false, true), ManagerState::Standby);
    }
}
