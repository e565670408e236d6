//! `four-eyes` and `approvals`: the policy, and the changes that wait for a second administrator. The state machine enforces the rules.

use actix_web::web;
use flotilla_api::{
    ApprovalDetail, ApprovalRejection, ApprovalView, ApprovalsQuery, FourEyesChange, FourEyesView, Page, from_ms,
};
use flotilla_model::{
    AdministratorRole, ApprovalChange, ApprovalPolicy, ApprovalRefusal, ApprovalRequest, ChangeKind, Command,
    JoinToken, Origin, Rejection, Sha256, State, approvals, configuration, members, visible,
};

use super::held_changes::change_view;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Anybody, Body, Caller, Credential, Read};

const REASON_BYTES_MAX: usize = 200;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Administrators);
    routes.get("/four-eyes", policy).named("getFourEyes", "The kinds of change that wait for a second administrator");
    routes
        .put("/four-eyes", set_policy)
        .named("putFourEyes", "Switches four eyes on or off, or changes its settings")
        .explained("Switching it on ends all unused join tokens. Switching it off, removing a kind and extending the lifetime need an approval themselves.")
        .refuses(&[Code::WrongState]);
    routes
        .get("/approvals", list)
        .named("listApprovals", "The open requests, newest first")
        .explained("A delegate sees only their own.");
    routes
        .get("/approvals/{id}", show)
        .named("getApproval", "One request, with the old and new values")
        .refuses(&[Code::NotFound]);
    routes
        .post("/approvals/{id}/operations/approve", approve)
        .named("approveRequest", "Approves another administrator's request")
        .explained("The change is made immediately, unless `needs_repeat` is set or another approval is needed.")
        .refuses(&[Code::NotFound, Code::WrongState]);
    routes
        .post("/approvals/{id}/operations/reject", reject)
        .named("rejectRequest", "Rejects a request")
        .explained("Nobody can reject a request that takes their own access away.")
        .refuses(&[Code::NotFound, Code::WrongState]);
    routes
        .post("/approvals/{id}/operations/withdraw", withdraw)
        .named("withdrawRequest", "Withdraws the caller's own request")
        .refuses(&[Code::Forbidden, Code::NotFound, Code::WrongState]);
}

pub async fn policy(admin: web::Data<Admin>, _: Read) -> web::Json<FourEyesView> {
    web::Json(policy_view(&admin.latest_view().await.state))
}

fn policy_view(state: &State) -> FourEyesView {
    let policy = state.approvals.policy();
    let join_tokens = members::usable_join_tokens(state).map(|entry| {
        let (token, until) = (join_token_in_words(entry), from_ms(entry.1.expires_ms));
        format!("{token} is unused: until {until:.0}, a node can join with it and get the cluster secret")
    });
    FourEyesView {
        enabled: policy.is_some(),
        kinds: policy.map(ApprovalPolicy::held_kinds).unwrap_or_default(),
        lifetime_s: policy.map(|policy| policy.lifetime_s),
        approvers: approvals::approvers(state).map(|row| row.name.to_string()).collect(),
        waiting: state.approvals.waiting() as u64,
        emergencies: state.approvals.emergencies(),
        warnings: approvals::shared_credentials(state).into_iter().chain(join_tokens).collect(),
    }
}

fn join_token_in_words((hash, row): (&Sha256, &JoinToken)) -> String {
    format!("the join token {:.12} of {}", hash.to_string(), row.created_by)
}

pub async fn set_policy(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    Body(change): Body<FourEyesChange>,
) -> Result<web::Json<FourEyesView>, ApiError> {
    let range = ApprovalPolicy::LIFETIME_S;
    if change.lifetime_s.is_some_and(|lifetime_s| !range.contains(&lifetime_s)) {
        return Err(ApiError::invalid("lifetime_s", "the lifetime must be between a minute and 30 days"));
    }
    if !change.enabled && (change.kinds.is_some() || change.lifetime_s.is_some()) {
        return Err(ApiError::invalid("enabled", "kinds and a lifetime apply only while four eyes is on"));
    }
    let state = admin.fresh_view().await?.state;
    let old = state.approvals.policy();
    let kinds = change
        .kinds
        .or_else(|| old.map(ApprovalPolicy::held_kinds))
        .unwrap_or_else(|| ChangeKind::usual(state.formats()));
    let lifetime_s = change.lifetime_s.or(old.map(|old| old.lifetime_s)).unwrap_or(ApprovalPolicy::LIFETIME_S_DEFAULT);
    let new = change.enabled.then(|| ApprovalPolicy { kinds: kinds.into_iter().collect(), lifetime_s });
    if new.as_ref() != old {
        admin.change(&caller, Command::ChangeApprovals(ApprovalChange::SetPolicy(new))).await?;
    }
    let now = admin.latest_view().await.state;
    let mut view = policy_view(&now);
    let is_cancelled =
        |hash: &Sha256| now.members.join_tokens().get(hash).is_none_or(|row| row.expires_ms <= now.clock_ms());
    let cancelled = members::usable_join_tokens(&state).filter(|(hash, _)| is_cancelled(hash));
    view.warnings
        .extend(cancelled.map(|entry| format!("{} was unused, and is no longer valid", join_token_in_words(entry))));
    Ok(web::Json(view))
}

/// Delegates see only their own requests, because the others concern other accounts.
fn may_see(caller: &Caller, row: &ApprovalRequest) -> bool {
    caller.role != AdministratorRole::Delegate || (!row.is_local() && row.origin.who == caller.name)
}

fn find<'a>(state: &'a State, caller: &Caller, request: u64) -> Result<&'a ApprovalRequest, ApiError> {
    let row = state.approvals.requests().get(&request).filter(|row| may_see(caller, row));
    row.ok_or_else(|| Rejection::from(ApprovalRefusal::NoSuchRequest { request }).into())
}

pub async fn list(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    query: web::Query<ApprovalsQuery>,
) -> web::Json<Page<ApprovalView>> {
    let state = admin.latest_view().await.state;
    let rows = state.approvals.requests().iter().rev();
    let rows = rows.filter(|(_, row)| may_see(&caller, row) && (query.all || row.status.is_open()));
    web::Json(Page { items: rows.map(|(id, row)| describe(&state, *id, row)).collect(), next_cursor: None })
}

pub async fn show(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    id: web::Path<u64>,
) -> Result<web::Json<ApprovalDetail>, ApiError> {
    let (id, state) = (*id, admin.latest_view().await.state);
    let request = describe(&state, id, find(&state, &caller, id)?);
    let is_open = request.status.is_open();
    let comparing = web::block(move || {
        let differences = if is_open { approvals::difference_of(&state, id) } else { Ok(Vec::new()) };
        let changes = differences.map(|differences| differences.into_iter().map(change_view).collect::<Vec<_>>());
        changes.map(|changes| {
            (
                changes,
                [approvals::remarks_on_request(&state, id), configuration::undone_by_request(&state, id)].concat(),
            )
        })
    });
    let ((changes, remarks), obstacle) = match comparing.await.map_err(|error| ApiError::internal(error.to_string()))? {
        Ok(found) => (found, None),
        Err(rejection) => (Default::default(), Some(rejection.to_string())),
    };
    Ok(web::Json(ApprovalDetail { request, changes, obstacle, remarks }))
}

pub async fn approve(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    id: web::Path<u64>,
) -> Result<web::Json<ApprovalView>, ApiError> {
    decide(&admin, &caller, *id, ApprovalChange::Approve { request: *id }).await
}

pub async fn reject(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    id: web::Path<u64>,
    Body(ApprovalRejection { reason }): Body<ApprovalRejection>,
) -> Result<web::Json<ApprovalView>, ApiError> {
    if reason.len() > REASON_BYTES_MAX || reason.chars().any(char::is_control) {
        let detail = format!("the reason must be a single line of at most {REASON_BYTES_MAX} bytes");
        return Err(ApiError::invalid("reason", detail));
    }
    decide(&admin, &caller, *id, ApprovalChange::Reject { request: *id, reason }).await
}

pub async fn withdraw(
    admin: web::Data<Admin>,
    Anybody(caller): Anybody,
    id: web::Path<u64>,
) -> Result<web::Json<ApprovalView>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let row = find(&state, &caller, *id)?;
    // A token with a lower role than its owner must not undo the owner's work.
    if matches!(caller.credential, Credential::ApiToken(_)) && row.credential != caller.credential.to_string() {
        caller.require_administrator()?;
    }
    decide(&admin, &caller, *id, ApprovalChange::Withdraw { request: *id }).await
}

async fn decide(
    admin: &Admin,
    caller: &Caller,
    id: u64,
    change: ApprovalChange,
) -> Result<web::Json<ApprovalView>, ApiError> {
    let origin = Origin { who: caller.name.clone(), remote: caller.remote.clone() };
    approvals::check_decision(&admin.fresh_view().await?.state, &origin, &caller.credential.to_string(), &change)?;
    admin.change(caller, Command::ChangeApprovals(change)).await?;
    let state = admin.latest_view().await.state;
    let view = describe(&state, id, find(&state, caller, id)?);
    tracing::info!(request = id, by = %caller.name, status = view.status.name(), "a request for approval was decided");
    Ok(web::Json(view))
}

fn describe(state: &State, id: u64, row: &ApprovalRequest) -> ApprovalView {
    ApprovalView {
        id,
        status: row.status,
        kind: row.kind,
        operation: row.operation.clone(),
        subject: visible(&row.subject),
        requested_by: row.origin.who.clone(),
        credential: row.credential.clone(),
        remote: row.origin.remote.clone(),
        requested_at: from_ms(row.requested_ms),
        expires_at: from_ms(row.expires_ms),
        needs_repeat: row.needs_repeat,
        approvals_needed: approvals::approvals_needed(state, row) as u64,
        approved_by: row.approved_by.clone(),
        note: row.note().map(str::to_owned),
    }
}
