//! Making, ending and forgetting grants.

use super::grant::{Grant, GrantEnd};
use super::mail::{MailTopic, check_mail, mail_server, public_url, queue_mail};
use super::mail_limits::MailLimit;
use super::purpose::release_holdings;
use crate::ids::GrantId;
use crate::{
    AccountName, GrantsUnavailable, NoSuchAccount, NoSuchGrant, Outcome, Rejection, State, TooManyGrants,
    parameter_names,
};

/// The grants of one account that have not ended.
const UNENDED_MAX: u64 = 5000;
/// Lists show an ended grant for this long, unless there are more than [`ENDED_MAX`].
const KEPT_MS: u64 = 30 * 86_400_000;
const ENDED_MAX: usize = 100_000;
const REMOVED_PER_TICK: usize = 300;
const MAKER_BYTES_MAX: usize = 256;
const LANGUAGE_BYTES_MAX: usize = 16;

/// Fails unless links can be mailed. The guests' door exists only then.
pub fn check_available(state: &State) -> Result<(), Rejection> {
    let reason = if mail_server(state).is_none() {
        format!("set the parameter {} to the name of a mail integration", parameter_names::MAIL_SERVER)
    } else if public_url(state).is_none() {
        format!("set the parameter {} to the address that partners open", parameter_names::PUBLIC_URL)
    } else {
        return Ok(());
    };
    Err(GrantsUnavailable { reason }.into())
}

fn limits_of(state: &State, grant: &Grant) -> [MailLimit; 2] {
    let class = grant.purpose.name();
    [MailLimit::of_recipient(state, class, &grant.recipient), MailLimit::of_sender(state, class, &grant.account)]
}

/// Checks everything that [`add`] needs.
pub(crate) fn check_new(state: &State, grant: &Grant) -> Result<(), Rejection> {
    check_available(state)?;
    if !state.partners.accounts().contains(&grant.account) {
        return Err(NoSuchAccount { name: grant.account.clone() }.into());
    }
    if grant.maker.len() > MAKER_BYTES_MAX || grant.language.len() > LANGUAGE_BYTES_MAX {
        return Err(Rejection::Unreadable);
    }
    if state.grants.unended_of(&grant.account) >= UNENDED_MAX {
        return Err(TooManyGrants { limit: UNENDED_MAX }.into());
    }
    grant.check_recipient(state)?;
    check_mail(state, &grant.recipient, 1)?;
    limits_of(state, grant).iter().try_for_each(|limit| limit.check(state))
}

/// Stores a grant and queues its mail. Call [`check_new`] first.
pub(crate) fn add(state: &mut State, grant: Grant) -> GrantId {
    limits_of(state, &grant).iter().for_each(|limit| limit.count(state));
    let id = GrantId(state.next_version());
    let mail_event = queue_mail(state, &grant.recipient, MailTopic::Link(id));
    state.grants.put(id, Grant { created_ms: state.header.clock_ms, mail_event, ..grant });
    id
}

/// The one place where a grant ends for good. Does nothing if the grant has already done so.
pub(crate) fn end(state: &mut State, id: GrantId, reason: GrantEnd) {
    let grant = state.grants.get(&id).filter(|grant| grant.can_end());
    let Some(grant) = grant.cloned() else { return };
    state.grants.put(id, grant.clone().ended(reason, state.header.clock_ms));
    if grant.is_suspended() {
        super::suspension::note_end(state, &grant, reason);
    }
    release_holdings(state, id, &grant, reason);
}

/// Ends a grant, and removes its row.
pub(super) fn forget(state: &mut State, id: GrantId) {
    end(state, id, GrantEnd::Cancelled);
    state.grants.remove(id);
}

pub(super) fn revoke(state: &mut State, id: GrantId) -> Result<Outcome, Rejection> {
    state.grants.get(&id).ok_or(NoSuchGrant { id })?;
    end(state, id, GrantEnd::Revoked);
    Ok(Outcome::Done)
}

pub(crate) fn forget_account(state: &mut State, account: &AccountName) {
    for id in state.grants.of_account(account).map(|(id, _)| id).collect::<Vec<_>>() {
        forget(state, id);
    }
}

/// The work of one tick. An expired grant is refused even before this reaches it.
pub(crate) fn expire(state: &mut State) {
    let now_ms = state.header.clock_ms;
    for _ in 0..REMOVED_PER_TICK {
        let Some((_, id)) = state.grants.by_expiry.first().filter(|(at_ms, _)| *at_ms <= now_ms).copied() else {
            break;
        };
        end(state, id, GrantEnd::Expired);
    }
    for _ in 0..REMOVED_PER_TICK {
        let ended = &state.grants.by_end;
        let is_due = |(at_ms, _): &(u64, GrantId)| at_ms.saturating_add(KEPT_MS) <= now_ms || ended.len() > ENDED_MAX;
        let Some((_, id)) = ended.first().copied().filter(is_due) else { break };
        forget(state, id);
    }
    state.grants.mail_counts.expire(now_ms, REMOVED_PER_TICK);
}
