//! The files that answer a request. They come from somebody without a login, so only a route that asks for them takes them.

use std::net::IpAddr;

use super::access::{check_open, check_room};
use super::link::LinkSubject;
use super::refusal::LinkRefusal;
use crate::files::{self, WayIn};
use crate::grants::{Grant, GrantId};
use crate::outcome::{Outcome, Rejection};
use crate::routes::{self, Route, Step};
use crate::state::State;
use crate::transfers::{Protocol, Transfer};
use crate::{AccountName, FileStored, PutCondition, TransferId};

/// The number of an account's newest transfers among which [`rejected_files`] looks.
const TRANSFERS_READ_MAX: usize = 5000;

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
    check_room(state, &file.account, link.request().ok_or(LinkRefusal::Over)?, (&file.path, file.length))?;
    let path = files::free_name(state, &file.account, &file.path)?;
    let stored = FileStored { path, protocol: Protocol::Link, condition: PutCondition::MustNotExist, ..file.clone() };
    let target = files::check_file(state, &stored, (WayIn::Link, &file.path), 0, false)?;
    state.grants.update(id, |grant| {
        if let Some(LinkSubject::Request(request)) = grant.link_subject_mut() {
            (request.files, request.bytes) = (request.files + 1, request.bytes + file.length);
        }
    });
    Ok(files::record_file(state, &stored, target))
}

/// Whether the route begins with `when metadata=protocol=link`. A pattern such as `*` does not ask.
pub(crate) fn asks_for_requested_files(route: &Route) -> bool {
    let Some(Step::When { selector, .. }) = route.steps.first() else { return false };
    selector.metadata.iter().any(|(key, value)| key == "protocol" && value.eq_ignore_ascii_case(Protocol::Link.name()))
}

/// The number of a request's files that have not passed their scan.
pub fn rejected_files(state: &State, grant: &Grant) -> usize {
    let Some(request) = grant.link().and_then(|link| link.request()) else { return 0 };
    let is_quarantined = |row: &Transfer| row.notes.get().is_some_and(|notes| notes.quarantined > 0);
    let rows = state.transfers.of_account(&grant.account, TransferId(u64::MAX)).take(TRANSFERS_READ_MAX);
    rows.filter(|row| row.protocol == Protocol::Link && row.path.folders().last() == Some(request.folder.as_str()))
        .take(request.files as usize)
        .filter(|row| is_quarantined(row) || (row.state.is_failure() && !row.is_scanned()))
        .count()
}

/// Whether a route asks for the files of requests into `folder`.
pub fn is_routed(state: &State, account: &AccountName, folder: &str) -> bool {
    routes::file_routes(state, account).any(|(_, route)| {
        let Some(Step::When { selector, .. }) = route.steps.first() else { return false };
        let is_inside = format!("{folder}/").starts_with(&format!("{}/", selector.folder));
        asks_for_requested_files(route) && (selector.folder.is_empty() || is_inside)
    })
}

/// Whether this is a guest's file that no route asks for. No run delivers it, and it meets no deadline.
pub(crate) fn is_unasked(state: &State, row: &Transfer) -> bool {
    row.protocol == Protocol::Link && routes::matching_route(state, &row.account, &row.route_input()).is_none()
}
