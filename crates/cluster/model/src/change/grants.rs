//! Grants as the subjects of changes.

use super::partners::Owners;
use super::rows::Row;
use super::subjects::Subject;
use crate::links::{NewLink, NewLinkSubject};
use crate::{Grant, GrantCommand, State};

/// A grant that has ended has no fields, so that a revocation is described as a removal.
fn fields(grant: Option<&Grant>) -> Option<Row> {
    let grant = grant.filter(|grant| grant.end.is_none() || grant.is_suspended())?;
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
        GrantCommand::AddLink(new) => {
            let kind = if matches!(new.subject, NewLinkSubject::Files(_)) { "link" } else { "file request" };
            let name = format!("{kind} of {} for {}", new.account, new.recipient);
            Some(Subject::new(name, None).of(Owners::account(&new.account)))
        }
        GrantCommand::RevokeGrant { id } => {
            let grant = state.grants.get(id);
            let name = format!("{} {id}", grant.map_or("grant", |grant| grant.purpose.name()));
            Some(Subject::new(name, fields(grant)).of(Owners::accounts(grant.map(|grant| grant.account.clone()))))
        }
        GrantCommand::RenewLinks { ids, .. } => {
            let known = || ids.iter().filter_map(|id| Some((id, state.grants.get(id)?)));
            let row = known().fold(Row::default(), |row, (id, grant)| {
                let status = if grant.is_suspended() { "suspended" } else { "mailed again" };
                row.with(&format!("link {id} of {} for {}", grant.account, grant.recipient), status)
            });
            let owners = Owners::accounts(known().map(|(_, grant)| grant.account.clone()));
            Some(Subject::new("suspended links", Some(row)).of(owners))
        }
        _ => None,
    }
}

/// Everything that a new link gives or accepts, for its approver and for the audit log.
pub(super) fn link_details(new: &NewLink) -> Row {
    let row = Row::default().with("to", &new.recipient).with("lifetime_s", new.terms.lifetime_ms / 1000);
    let row = row.with("uses", new.terms.uses_max).with("language", &new.terms.language).with("note", &new.terms.note);
    match &new.subject {
        NewLinkSubject::Files(files) => {
            let words =
                files.iter().map(|file| format!("/{}, {} bytes, SHA-256 {}", file.path, file.length, file.sha256));
            row.with("files", words.collect::<Vec<_>>().join("; "))
        }
        NewLinkSubject::Request { folder, files_max, bytes_max } => {
            let row = row.with("into a new subfolder of", format!("/{folder}"));
            row.with("maximum number of files", files_max).with("maximum_bytes", bytes_max)
        }
    }
}
