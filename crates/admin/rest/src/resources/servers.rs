//! `servers`: the members in order of promotion, as JSON or in the format of the `servers` file. Changes take effect without a restart.

use std::time::{Duration, Instant};

use actix_web::http::StatusCode;
use actix_web::http::header::ACCEPT;
use actix_web::{HttpRequest, HttpResponse, web};
use flotilla_api::{
    Done, LeavingView, Page, ServerChanged, ServerInvitation, ServerInvited, ServerMove, ServerRemoval, ServerView,
    ServersImport, ServersPlan, from_ms,
};
use flotilla_config::check_host;
use flotilla_config::servers::{Server, parse, render};
use flotilla_model::{
    Command, CreateJoinToken, Member, MoveMember, NodeId, OnlyHolder, Rejection, RemoveMember, SecretRotation,
    SetMemberLeaving, State, VersionedRow, contents,
};
use flotilla_replicated_log::Committed;

use super::join_tokens::expiry_ms;
use super::member_zone::rules_switched_off;
use super::{done, if_version};
use crate::Admin;
use crate::certificates::check_departure;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Body, Caller, IfMatch, Read, now_ms, tag};
use flotilla_api::nodes::NodeRequest;

/// One day is enough to set up a host.
const LIFETIME_S_DEFAULT: u64 = 86_400;
const LIFETIME_S: std::ops::RangeInclusive<u64> = 60..=604_800;

/// Changing the voters takes two log entries.
const VOTE_PATIENCE: Duration = Duration::from_secs(10);
const VOTE_LOOK_EVERY: Duration = Duration::from_millis(50);

const SERVERS_FILE: &str = "text/plain; charset=utf-8";

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Servers);
    routes
        .get("/servers", list)
        .named("listServers", "The nodes in promotion order, with the data that remains on leaving nodes")
        .answers_json::<Page<ServerView>>(StatusCode::OK, "The nodes in promotion order")
        .answers_as(StatusCode::OK, SERVERS_FILE, "The nodes in promotion order")
        .answers_header(StatusCode::OK, "ETag", "The version of the order, for `If-Match`");
    routes
        .post("/servers", invite)
        .named("inviteServer", "Lets a host join manually, using the cluster secret")
        .refuses(&[Code::NameTaken]);
    routes.put("/servers", import).named("importServers", "Reorders the nodes to match a `servers` file").refuses(&[
        Code::NotFound,
        Code::CertificateInUse,
        Code::LastOfItsKind,
        Code::OnlyHolder,
        Code::QuorumAtStake,
        Code::WrongState,
    ]);
    routes.patch("/servers/{node}", move_to).named("moveServer", "Moves a node in the promotion order");
    routes.delete("/servers/{node}", remove).named("removeServer", "Removes a node permanently").refuses(&[
        Code::CertificateInUse,
        Code::LastOfItsKind,
        Code::OnlyHolder,
        Code::QuorumAtStake,
        Code::WrongState,
    ]);
    routes
        .post("/servers/{node}/operations/leave", leave)
        .named("letServerLeave", "Starts moving a node's data and work to other nodes")
        .explained("Remove the node once `leaving` shows no contents and no events.")
        .refuses(&[Code::CertificateInUse, Code::LastOfItsKind, Code::QuorumAtStake, Code::WrongState]);
    routes
        .post("/servers/{node}/operations/stay", stay)
        .named("letServerStay", "Cancels a node's departure")
        .refuses(&[Code::WrongState]);
}

fn members(state: &State) -> impl Iterator<Item = &Member> {
    state.servers().iter().filter_map(|id| state.members.get(id))
}

fn leaving(state: &State, node: NodeId) -> Option<LeavingView> {
    let row = state.members.get(&node)?.leaving?;
    let contents = state.contents_in_need_of(node);
    let events = state.queue.leased_to(node).count() as u64;
    Some(LeavingView { since: from_ms(row.since_ms), contents, events })
}

/// The members in order of promotion.
pub fn views(admin: &Admin, _: &Read) -> Vec<ServerView> {
    let state = admin.view().state;
    members(&state)
        .zip(0..)
        .map(|(member, position)| ServerView {
            position,
            node: member.id,
            host: member.name.clone(),
            admin_url: member.admin_url.clone(),
            zone: state.members.zone_of(member.id).map(ToString::to_string),
            leaving: leaving(&state, member.id),
        })
        .collect()
}

async fn list(admin: web::Data<Admin>, read: Read, request: HttpRequest) -> HttpResponse {
    let items = views(&admin, &read);
    let order = tag(admin.view().state.servers_version());
    let accept = request.headers().get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    if accept.starts_with("text/plain") {
        let lines = items.into_iter().map(|server| Server { host: server.host, admin_url: server.admin_url });
        return HttpResponse::Ok()
            .insert_header(order)
            .content_type(SERVERS_FILE)
            .body(render(&lines.collect::<Vec<_>>()));
    }
    HttpResponse::Ok().insert_header(order).json(Page { items, next_cursor: None })
}

/// Invites a host that already has the cluster secret and the CAs. Its join permission is derived from the secret and its name.
pub async fn invite(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(request): Body<ServerInvitation>,
) -> Result<web::Json<ServerInvited>, ApiError> {
    check_host(&request.host).map_err(|error| ApiError::invalid("host", error.message).remedy(error.remedy))?;
    let lifetime_s = request.lifetime_s.unwrap_or(LIFETIME_S_DEFAULT);
    if !LIFETIME_S.contains(&lifetime_s) {
        let detail = format!(
            "the lifetime of an invitation must be between {} and {} seconds",
            LIFETIME_S.start(),
            LIFETIME_S.end()
        );
        return Err(ApiError::invalid("lifetime_s", detail));
    }
    let now_ms = now_ms();
    let state = admin.fresh_view().await?.state;
    let expires_ms = expiry_ms(&state, now_ms, lifetime_s);
    let secrets = admin.parts().secrets.current();
    let is_former = |row: &SecretRotation| row.finished_ms.is_none() && row.fingerprint != secrets.fingerprint();
    if state.trust.secret_rotations().values().any(is_former) {
        // A permission derived from the previous secret must not be valid for the new one.
        let detail = "the cluster secret is being changed, and this node does not have the new one yet";
        return Err(ApiError::new(Code::Unavailable, detail).remedy("try again in a moment"));
    }
    let secret = secrets.token_of_host(&request.host);
    let used = state.members.join_tokens().get(&secret.hash()).and_then(|row| row.used_by);
    // A host that was removed may join again.
    if let Some(node) = used.filter(|node| state.members.contains(node)) {
        let detail = format!("{} has joined by hand as node {node}", request.host);
        return Err(ApiError::new(Code::NameTaken, detail)
            .at("host")
            .remedy("use 'flotilla join-token add' to add another node on that host"));
    }
    let command = Command::Members(CreateJoinToken {
        secret_hash: secret.hash(),
        expires_ms,
        created_by: caller.name.clone(),
        now_ms,
        host: state.formats().has(flotilla_model::Feature::StaffPermits).then(|| request.host.clone()),
    });
    admin.change(&caller, command).await?;
    let url = admin.parts().admin_url.clone();
    Ok(web::Json(ServerInvited { host: request.host, expires_at: from_ms(expires_ms), url }))
}

pub async fn move_to(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    node: web::Path<u64>,
    IfMatch(expected_version): IfMatch,
    Body(request): Body<ServerMove>,
) -> Result<web::Json<Done>, ApiError> {
    let command = Command::Members(MoveMember { node: NodeId(*node), position: request.position });
    let command = if_version(VersionedRow::Servers, expected_version, command);
    Ok(done(&admin.change(&caller, command).await?))
}

pub async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    node: web::Path<u64>,
    removal: web::Query<ServerRemoval>,
) -> Result<web::Json<ServerChanged>, ApiError> {
    remove_one(&admin, &caller, NodeId(*node), *removal).await
}

/// Starts moving the member's data and duties to other nodes; the member is removed when that is done.
pub async fn leave(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    node: web::Path<u64>,
) -> Result<web::Json<ServerChanged>, ApiError> {
    let before = admin.fresh_view().await?.state;
    check_departure(&before, NodeId(*node))?;
    let applied = set_leaving(&admin, &caller, NodeId(*node), true).await?;
    // A client that reads the list next, to check progress, must see the member as leaving.
    let after = admin.fresh_view().await?.state;
    Ok(changed(&applied, &before, &after))
}

/// Cancels a member's departure.
pub async fn stay(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    node: web::Path<u64>,
) -> Result<web::Json<ServerChanged>, ApiError> {
    let before = admin.fresh_view().await?.state;
    let applied = set_leaving(&admin, &caller, NodeId(*node), false).await?;
    let after = admin.fresh_view().await?.state;
    Ok(changed(&applied, &before, &after))
}

fn changed(applied: &Committed, before: &State, after: &State) -> web::Json<ServerChanged> {
    web::Json(ServerChanged { done: done(applied).into_inner(), warning: rules_switched_off(before, after) })
}

async fn set_leaving(admin: &Admin, caller: &Caller, node: NodeId, is_leaving: bool) -> Result<Committed, ApiError> {
    admin.change(caller, Command::Members(SetMemberLeaving { node, is_leaving, now_ms: now_ms() })).await
}

/// Demotes a voter before it is removed. If one of two voters were already gone, the other could not change the membership alone. Returns
/// whether this call started the member's departure.
async fn give_up_vote(admin: &Admin, caller: &Caller, state: &State, node: NodeId) -> Result<bool, ApiError> {
    let votes = || admin.parts().facts.status().consensus.voters.contains(&node);
    if !votes() || !state.members.get(&node).is_some_and(Member::is_up) {
        return Ok(false);
    }
    let has_begun = !state.members.is_leaving(node);
    if has_begun {
        set_leaving(admin, caller, node, true).await?;
    }
    let until = Instant::now() + VOTE_PATIENCE;
    while votes() {
        if Instant::now() >= until {
            if has_begun {
                set_leaving(admin, caller, node, false).await?;
            }
            let detail = format!("node {node} is still a voter after {VOTE_PATIENCE:?}");
            return Err(ApiError::new(Code::Unavailable, detail)
                .remedy("see 'flotilla status': a majority of the voters must be up and following; then try again"));
        }
        tokio::time::sleep(VOTE_LOOK_EVERY).await;
    }
    Ok(has_begun)
}

/// Refuses a removal that would fail later, before the member gives up the primary role and its vote. In addition to the log's own checks,
/// a live member must stay while it holds contents whose other copies are unreachable. A dead member is exempt, because it cannot hand
/// anything over.
fn check_removal(state: &State, node: NodeId) -> Result<(), ApiError> {
    // Try the command on a cheap copy of the state.
    State::clone(state).apply(&Command::Members(SetMemberLeaving { node, is_leaving: true, now_ms: now_ms() }))?;
    check_departure(state, node)?;
    contents::check_zones_without(state, node)?;
    let is_up = state.members.get(&node).is_some_and(Member::is_up);
    match state.contents_only_on(node) {
        contents if is_up && contents > 0 => Err(Rejection::Members(OnlyHolder { node, contents }).into()),
        _ => Ok(()),
    }
}

/// Checks all removals before the first one is applied. Each is checked against the state that results from the previous ones. Returns
/// the state after the last one.
fn check_removals(state: &State, removed: &[NodeId]) -> Result<State, ApiError> {
    let mut state = State::clone(state);
    for node in removed {
        check_removal(&state, *node)?;
        state.apply(&Command::Members(RemoveMember { node: *node, now_ms: now_ms() }))?;
    }
    Ok(state)
}

pub(super) async fn remove_one(
    admin: &Admin,
    caller: &Caller,
    node: NodeId,
    removal: ServerRemoval,
) -> Result<web::Json<ServerChanged>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let after = check_removals(&state, &[node])?;
    if state.members.hand_over().is_some_and(|row| row.reserve == node) && !removal.never_promoted {
        let detail = format!(
            "removing node {node} opens this cluster, so both would deliver the same files if that reserve has been promoted"
        );
        let remedy = format!(
            "make sure that it has never worked as a promoted node, then run 'flotilla node remove {node} --never-promoted'"
        );
        return Err(ApiError::new(Code::WrongState, detail).remedy(remedy));
    }
    admin.require_approval(caller, &state, Command::Members(RemoveMember { node, now_ms: now_ms() })).await?;
    if admin.parts().facts.status().consensus.primary == Some(node)
        && let Err(error) = admin.ask(node, NodeRequest::HandOver { to: None }).await
    {
        // The other nodes elect a new primary when this one exits. A handover would merely have been less disruptive.
        tracing::info!(%node, detail = %error.detail, "the primary role could not be handed over before the removal");
    }
    let has_begun = give_up_vote(admin, caller, &state, node).await?;
    // A node that expects its removal shuts itself down. An unreachable node cannot be notified, and does not need to be.
    let told = admin.ask(node, NodeRequest::ExpectRemoval { is_expected: true }).await.is_ok();
    match admin.change(caller, Command::Members(RemoveMember { node, now_ms: now_ms() })).await {
        Ok(applied) => Ok(changed(&applied, &state, &after)),
        Err(error) => {
            if told {
                // If this message is lost, the node eventually stops expecting the removal anyway.
                let _ = admin.ask(node, NodeRequest::ExpectRemoval { is_expected: false }).await;
            }
            if has_begun {
                set_leaving(admin, caller, node, false).await?;
            }
            Err(error)
        }
    }
}

async fn import(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(request): Body<ServersImport>,
) -> Result<web::Json<ServersPlan>, ApiError> {
    let servers = parse(&request.text).map_err(|error| ApiError::invalid("text", error.to_string()))?;
    let state = admin.fresh_view().await?.state;
    let mut plan = plan(&servers, &state, request.remove_missing)?;
    plan.warning = rules_switched_off(&state, &check_removals(&state, &plan.removed)?);
    if !request.dry_run {
        for node in &plan.removed {
            remove_one(&admin, &caller, *node, ServerRemoval::default()).await?;
        }
        for (node, position) in plan.order.iter().zip(0..) {
            let current = admin.view().state.servers().to_vec();
            if current.get(position as usize) != Some(node) {
                admin.change(&caller, Command::Members(MoveMember { node: *node, position })).await?;
            }
        }
    }
    Ok(web::Json(plan))
}

fn plan(servers: &[Server], state: &State, remove_missing: bool) -> Result<ServersPlan, ApiError> {
    let mut order = Vec::new();
    let mut strangers = Vec::new();
    for server in servers {
        // The URL distinguishes nodes on the same host.
        match members(state).find(|member| member.admin_url.eq_ignore_ascii_case(&server.admin_url)) {
            Some(member) => order.push(member.id),
            None => strangers.push(server.host.as_str()),
        }
    }
    if !strangers.is_empty() {
        return Err(ApiError::invalid("text", format!("unknown nodes: {}", strangers.join(", ")))
            .remedy("add nodes with 'flotilla node add' and 'flotilla join'; check their admin URLs"));
    }
    let missing: Vec<&Member> = members(state).filter(|member| !order.contains(&member.id)).collect();
    if !missing.is_empty() && !remove_missing {
        let names: Vec<_> = missing.iter().map(|member| format!("{} (node {})", member.name, member.id)).collect();
        return Err(ApiError::invalid("text", format!("nodes are left out: {}", names.join(", ")))
            .remedy("add their lines, or import with --remove-missing to remove them from the cluster"));
    }
    let removed: Vec<NodeId> = missing.iter().map(|member| member.id).collect();
    let before: Vec<NodeId> = state.servers().iter().copied().filter(|node| !removed.contains(node)).collect();
    let is_moved = |(place, node): &(usize, &NodeId)| before.get(*place) != Some(*node);
    let moved = order.iter().enumerate().filter(is_moved).map(|(_, node)| *node).collect();
    Ok(ServersPlan { order, moved, removed, warning: None })
}
