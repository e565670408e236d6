//! Proposes a change that does not fit in one log entry: first its parts, and then the command that applies all of them or none.

use std::time::Duration;

use actix_web::web;
use flotilla_credentials::random_bytes;
use flotilla_model::{Command, EncodedCommand, Origin, Sealed, Sha256, approvals, configuration};
use flotilla_replicated_log::ProposalError;

use crate::Admin;
use crate::error::ApiError;
use crate::problems::Code;
use crate::server::{Caller, StaffAction, now_ms};

const STAGE_ATTEMPTS_MAX: usize = 3;
/// A busy node needs more than a minute for the largest draft. The commit must come before clients give up and staged parts expire.
const DRAFT_PATIENCE: Duration = Duration::from_secs(180);
/// Every node runs the wasted steps, and runs them again when it replays its log.
const DRAFT_RESTARTS_MAX: u32 = 10;
/// The pause grows by this with each restart, so that a burst of changes can end.
const DRAFT_PAUSE: Duration = Duration::from_millis(200);
const OUTCOME_PATIENCE: Duration = Duration::from_secs(120);
const OUTCOME_PAUSE: Duration = Duration::from_millis(500);

/// The final command of a change does not show the effects of its parts.
pub(super) async fn authorise(admin: &Admin, caller: &Caller, parts: &[Command]) -> Result<(), ApiError> {
    for part in parts {
        admin.authorise(caller, StaffAction::Change(part)).await?;
    }
    admin.check_directory_names(caller, parts).await
}

/// Stages the parts, and proposes the final command. `remedy` is for an outcome that stays unknown.
pub(super) async fn commit(
    admin: &Admin,
    caller: &Caller,
    parts: Vec<Command>,
    last: Command,
    remedy: &str,
) -> Result<(), ApiError> {
    authorise(admin, caller, &parts).await?;
    stage(admin, parts).await?;
    draft(admin, &last, &origin_of(caller), &caller.credential.to_string()).await?;
    // A large change takes longer to apply than a proposal waits. The key shows afterwards whether it was applied.
    let key = Sha256(random_bytes()?);
    let once = Command::Once { key, request: key, answer: Sealed(Vec::new()), command: EncodedCommand::new(&last) };
    let unknown = match admin.change(caller, once).await {
        Err(error) if error.code == Code::OutcomeUnknown => error,
        known => return known.map(drop),
    };
    let reading = async {
        loop {
            match admin.fresh_view().await {
                Ok(view) => return view.state.administrators.requests().contains(&key),
                Err(_) => tokio::time::sleep(OUTCOME_PAUSE).await,
            }
        }
    };
    match tokio::time::timeout(OUTCOME_PATIENCE, reading).await {
        Ok(true) => Ok(()),
        _ => Err(unknown.remedy(remedy)),
    }
}

/// Stages and drafts a large request that the caller is about to approve.
pub(super) async fn prepare_approval(admin: &Admin, caller: &Caller, request: u64) -> Result<(), ApiError> {
    let state = admin.latest_view().await.state;
    let approver = origin_of(caller);
    let credential = caller.credential.to_string();
    let planning = web::block(move || approvals::draft_of_approval(&state, request, &approver, &credential, now_ms()));
    if let Some(planned) = planning.await.map_err(|error| ApiError::internal(error.to_string()))? {
        stage(admin, planned.parts).await?;
        draft(admin, &planned.commit, &planned.origin, &planned.credential).await?;
    }
    Ok(())
}

fn origin_of(caller: &Caller) -> Origin {
    Origin { who: caller.name.clone(), remote: caller.remote.clone() }
}

/// Has all nodes do the work of a large batch in short entries, between those of the partners.
async fn draft(admin: &Admin, last: &Command, origin: &Origin, credential: &str) -> Result<(), ProposalError> {
    let start = tokio::time::Instant::now();
    let mut position = 0;
    let mut restarts = 0;
    while start.elapsed() < DRAFT_PATIENCE && restarts < DRAFT_RESTARTS_MAX {
        let Some(step) = configuration::next_draft_step(&admin.view().state, last, origin, credential) else { break };
        stage(admin, vec![step]).await?;
        let reached = configuration::draft_position(&admin.view().state);
        if reached <= position {
            tokio::time::sleep(DRAFT_PAUSE * restarts).await;
            restarts += 1;
        }
        position = reached;
    }
    Ok(())
}

/// Staging a part twice does no harm, and an incomplete change has no effect.
pub(super) async fn stage(admin: &Admin, parts: Vec<Command>) -> Result<(), ProposalError> {
    for part in parts {
        for attempt in 1..=STAGE_ATTEMPTS_MAX {
            match admin.parts().log.propose(part.clone()).await {
                Ok(_) => break,
                Err(error @ ProposalError::Rejected(_)) => return Err(error),
                Err(_) if attempt < STAGE_ATTEMPTS_MAX => {}
                Err(ProposalError::Unknown { reason }) => return Err(ProposalError::NotDone { reason }),
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}
