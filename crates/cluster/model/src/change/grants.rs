//! Grants as the subjects of changes.

use super::partners::Owners;
use super::rows::Row;
use super::subjects::Subject;
use crate::{Grant, GrantCommand, State};

/// A grant that has ended has no fields, so that a revocation is described as a removal.
fn fields(grant: Option<&Grant>) -> Option<Row> {
    let grant = grant.filter(|grant| grant.end.is_none())?;
    let row = Row::default().with("to", &grant.recipient).with("language", &grant.language);
    Some(row.with("expires_ms", grant.expires_ms))
}

pub(super) fn subject(state: &State, command: &GrantCommand) -> Option<Subject> {
    match command {
        GrantCommand::Invite { account, login, .. } => {
            let grant = state.grants.invitation_of(account, login).map(|(_, grant)| grant);
            // The name has the address, so that an approver also sees it when an invitation is repeated.
            let address = state.login(login).and_then(|login| login.mail().map(|address| format!(" at {address}")));
            let name = format!("invitation of {login}{}", address.unwrap_or_default());
            Some(Subject::new(name, fields(grant)).drawing("expires_at").of(Owners::account(account)))
        }
        GrantCommand::RevokeGrant { id } => {
            let grant = state.grants.get(id);
            let name = format!("{} {id}", grant.map_or("grant", |grant| grant.purpose.name()));
            Some(Subject::new(name, fields(grant)).of(Owners::accounts(grant.map(|grant| grant.account.clone()))))
        }
        _ => None,
    }
}
