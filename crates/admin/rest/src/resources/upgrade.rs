//! `cluster/upgrade`: the progress of an upgrade, and the operation that finishes it.

use actix_web::web;
use flotilla_api::{OlderNode, UpgradeView, from_ms, to_ms};
use flotilla_clock::now_ms;
use flotilla_config::parameters::Parameters;
use flotilla_model::{Member, Release, State, approvals};

use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Read};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Cluster);
    routes.get("/cluster/upgrade", show).named("getUpgrade", "The progress of a cluster upgrade");
    routes
        .post("/cluster/upgrade/finish", finish)
        .named("finishUpgrade", "Enables the features of the new release; a downgrade is no longer possible afterwards")
        .refuses(&[Code::WrongState]);
}

async fn show(admin: web::Data<Admin>, _: Read) -> web::Json<UpgradeView> {
    web::Json(view(&admin, &admin.view().state))
}

fn view(admin: &Admin, state: &State) -> UpgradeView {
    let formats = state.formats();
    let newest = Release::newest();
    let is_finished = formats >= newest;
    let parameters = Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()));
    let delay = parameters.upgrade_finish_delay().filter(|_| !is_finished);
    // The log's time lags after a period in which no node was running.
    let started_ms = to_ms(admin.parts().facts.status().started_at);
    let since_ms = state.runs_since_ms(newest).map(|since_ms| since_ms.max(started_ms));
    let older =
        |member: &Member| OlderNode { node: member.id, name: member.name.clone(), version: member.version.clone() };
    UpgradeView {
        formats: formats.to_string(),
        newest_formats: newest.to_string(),
        is_finished,
        waiting_features: formats.missing_features().map(|feature| feature.to_string()).collect(),
        older_nodes: state.members_before(newest).map(older).collect(),
        finishes_at: delay.zip(since_ms).map(|(delay, since_ms)| from_ms(since_ms + delay.as_millis() as u64)),
    }
}

async fn finish(admin: web::Data<Admin>, Administer(caller): Administer) -> Result<web::Json<UpgradeView>, ApiError> {
    // Use a fresh view, so that a node that has just started with the previous release is noticed.
    let state = admin.fresh_view().await?.state;
    let newest = Release::newest();
    check_members(&state, newest)?;
    if state.formats() < newest {
        admin.change(&caller, state.use_formats(newest, &caller.name, now_ms())).await?;
    }
    Ok(web::Json(view(&admin, &admin.view().state)))
}

/// A node may have gone back to the previous release, or joined with it, while the request to finish the upgrade was waiting.
pub(super) async fn check_approval(admin: &Admin, request: u64) -> Result<(), ApiError> {
    if admin.view().state.formats() >= Release::newest() {
        return Ok(());
    }
    let state = admin.fresh_view().await?.state;
    let before = state.clone();
    let after = web::block(move || approvals::state_after_request(&before, request)).await;
    match after.map_err(|error| ApiError::internal(error.to_string()))? {
        Ok(after) if after.formats() > state.formats() => check_members(&state, after.formats()),
        // The state machine explains why a request cannot be applied.
        _ => Ok(()),
    }
}

fn check_members(state: &State, formats: Release) -> Result<(), ApiError> {
    let older: Vec<String> =
        state.members_before(formats).map(|member| format!("{} ({})", member.name, member.version)).collect();
    if older.is_empty() {
        return Ok(());
    }
    let detail = format!("some nodes run an earlier release: {}", older.join(", "));
    Err(ApiError::new(Code::WrongState, detail).remedy("upgrade or remove them first"))
}
