//! Unavailable contents outside the folders: in the archive, links, runs and every other holder.

use std::collections::BTreeMap;

use actix_web::web;
use flotilla_api::{Done, FileHolderView, FileList, FileQuery, FileView, from_ms};
use flotilla_model::contents::{self, Holder, Reference, ReferenceId};
use flotilla_model::{AccountName, Command, RemoveUnavailable, State};

use super::done;
use crate::Admin;
use crate::error::ApiError;
use crate::problems::Code;
use crate::server::Administer;

/// Fills a page up to `limit` rows, with the references that follow `after`.
pub(super) fn fill(
    page: &mut FileList,
    state: &State,
    query: &FileQuery,
    account: Option<&AccountName>,
    after: Option<ReferenceId>,
    limit: usize,
) {
    let is_wanted = |one: &Reference| match &one.name {
        Some((owner, path)) => {
            account.is_none_or(|account| account == owner)
                && query.contains.as_deref().is_none_or(|part| path.as_str().contains(part))
        }
        None => account.is_none() && query.contains.is_none(),
    };
    // A staged copy is no loss, and matters only while it prevents the removal of a node.
    let is_harmless = |one: &Reference| one.is_staged(state) && state.contents.lacks_contents(one.blob);
    let room = limit.saturating_sub(page.items.len());
    let mut first = BTreeMap::new();
    let mut has_more = false;
    for one in contents::references_outside_folders(state) {
        if Some(one.id()) > after && !contents::is_available(state, one.blob) && is_wanted(&one) && !is_harmless(&one) {
            first.insert(one.id(), one);
            if first.len() > room {
                first.pop_last();
                has_more = true;
            }
        }
    }
    let start = ReferenceId { holder: Holder::Folder, blob: flotilla_model::BlobId(0) };
    page.next_cursor = has_more.then(|| first.keys().next_back().unwrap_or(&start).to_string());
    page.items.extend(first.values().map(|one| describe(state, one)));
}

fn describe(state: &State, one: &Reference) -> FileView {
    let (account, path) = match &one.name {
        Some((account, path)) => (account.to_string(), path.to_string()),
        None => (String::new(), one.blob.to_string()),
    };
    let holder = FileHolderView {
        id: one.id().to_string(),
        kind: one.holder.kind().to_owned(),
        description: one.holder.to_string(),
    };
    FileView {
        account,
        path,
        size_bytes: one.length,
        // With a checksum, an older client would delete an intact file of the same name in a folder.
        sha256: String::new(),
        modified_at: from_ms(one.transfer.and_then(|id| state.transfer(id)).map_or(0, |row| row.stored_ms)),
        nodes: state.contents.row_of(one.blob).map_or_else(Vec::new, |row| row.holders.to_vec()),
        is_available: false,
        is_imported: false,
        transfer: one.transfer.map(|id| id.recorded().0).filter(|id| *id > 0),
        holder: Some(holder),
    }
}

pub(super) async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    id: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let found = ReferenceId::parse(&id).and_then(|id| contents::find_reference(&state, id));
    let found = found.ok_or_else(|| ApiError::not_found("no unavailable file has this id".to_owned()))?;
    if contents::is_available(&state, found.blob) {
        return Err(ApiError::new(Code::WrongState, format!("{found} is available, so it was not deleted")));
    }
    if state.history.segment(found.blob).is_some() && state.members.values().any(|member| member.is_reserve()) {
        let remedy = format!("export its period there, then run 'flotilla record discard {} --force'", found.blob);
        return Err(ApiError::new(Code::WrongState, format!("a reserve may have a copy of {found}")).remedy(remedy));
    }
    Ok(done(&admin.change(&caller, Command::Contents(RemoveUnavailable { reference: found.id() })).await?))
}
