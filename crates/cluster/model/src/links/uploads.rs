//! The files that answer a request. They come from somebody without a login, so only a route that asks for them takes them.

use std::net::IpAddr;

use super::access::{check_open, check_room};
use super::link::LinkSubject;
use super::refusal::LinkRefusal;
use crate::files::{self, WayIn};
use crate::grants::Grant;
use crate::ids::GrantId;
use crate::outcome::{Outcome, Rejection};
use crate::protocol::Protocol;
use crate::routes::{self, Step};
use crate::state::State;
use crate::transfers::Transfer;
use crate::{AccountName, FileStored, PutCondition};

/// The client in the records of a guest.
pub fn guest_remote(recipient: &str, address: IpAddr) -> String {
    format!("{recipient} from {}", address.to_canonical())
}

/// The recipient and the address in a [`guest_remote`].
pub fn split_guest_remote(remote: &str) -> (&str, &str) {
    remote.rsplit_once(" from ").unwrap_or((remote, ""))
}

/// Stores a guest's file. A name that is taken gets a number, so a guest can neither overwrite a file nor find out that it exists.
pub(crate) fn store_requested(state: &mut State, id: GrantId, file: &FileStored) -> Result<Outcome, Rejection> {
    let now_ms = file.now_ms.max(state.header.clock_ms);
    let grant = state.grants.get(&id).filter(|grant| grant.account == file.account && grant.is_running(now_ms));
    let link = grant.and_then(|grant| grant.link()).ok_or(LinkRefusal::Over)?;
    check_open(state, &file.account, &link.maker, now_ms)?;
    check_room(state, &file.account, link.request().ok_or(LinkRefusal::Over)?, &file.path, file.length)?;
    let path = files::free_name(state, &file.account, &file.path)?;
    let stored = FileStored { path, protocol: Protocol::Link, condition: PutCondition::MustNotExist, ..file.clone() };
    let target = files::check_file(state, &stored, WayIn::Link, &file.path, 0, false)?;
    state.grants.update(id, |grant| {
        if let Some(LinkSubject::Request(request)) = grant.link_subject_mut() {
            (request.files, request.bytes) = (request.files + 1, request.bytes + file.length);
        }
    });
    Ok(files::record_file(state, &stored, target))
}

fn has_failed_scan(row: &Transfer) -> bool {
    row.notes.quarantined > 0 || (row.state.is_failure() && !row.is_scanned())
}

/// The number of a request's files that have not passed their scan.
pub fn rejected_files(state: &State, grant: &Grant) -> usize {
    let Some(request) = grant.link().and_then(|link| link.request()) else { return 0 };
    let rows = state.transfers.of_request(&grant.account, request.folder.as_str());
    let earlier = request.rejected.iter().filter(|id| !state.transfers.contains(id));
    (rows.filter(|row| has_failed_scan(row)).count() + earlier.count()).min(request.files as usize)
}

/// Records in its request whether a guest's file was rejected, because the file's row is not in the transfer log any more.
pub(crate) fn note_requested_file(state: &mut State, row: &Transfer) {
    if row.protocol != Protocol::Link {
        return;
    }
    let (folder, is_rejected) = (row.path.folders().last(), has_failed_scan(row));
    let is_outdated = |grant: &Grant| {
        let request = grant.link().and_then(|link| link.request()).filter(|one| Some(one.folder.as_str()) == folder);
        request.is_some_and(|request| request.rejected.contains(&row.id) != is_rejected)
    };
    let Some(id) = state.grants.of_account(&row.account).find(|(_, grant)| is_outdated(grant)).map(|(id, _)| id) else {
        return;
    };
    state.grants.update(id, |grant| {
        if let Some(LinkSubject::Request(request)) = grant.link_subject_mut() {
            request.rejected.retain(|other| *other != row.id);
            request.rejected.extend(is_rejected.then_some(row.id));
        }
    });
}

/// Whether a route asks for the files of requests into `folder`.
pub fn is_routed(state: &State, account: &AccountName, folder: &str) -> bool {
    routes::file_routes(state, account).any(|(_, route)| {
        let Some(Step::When { selector, .. }) = route.steps.first() else { return false };
        let is_inside = format!("{folder}/").starts_with(&format!("{}/", selector.folder));
        route.asks_for(Protocol::Link) && (selector.folder.is_empty() || is_inside)
    })
}

/// Whether this is a guest's file that no route asks for. No run delivers it, and it meets no deadline.
pub(crate) fn is_unrouted_guest_file(state: &State, row: &Transfer) -> bool {
    row.protocol == Protocol::Link && routes::matching_route(state, &row.account, &row.route_input()).is_none()
}
