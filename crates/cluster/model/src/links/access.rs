//! The checks of each use of a link. A link stores no permission: it is judged by the present settings of its account and its maker.
//!
//! `apply` never reads folder rights, so it calls only the functions that leave them out. The gateway checks the rights at each request.

use super::link::{FileRequest, Link, LinkMaker};
use super::refusal::LinkRefusal;
use crate::administrators::AdministratorRole;
use crate::names::{AccountName, FilePath, LoginName};
use crate::parameter_names;
use crate::partners::{self, LinkPolicy, Right};
use crate::queue::FileSubject;
use crate::reviews::needs_sign_on;
use crate::state::State;

/// Whether the cluster has links. They also need the mail server and the public address of all grants.
pub fn is_enabled(state: &State) -> bool {
    state.parameters.effective(parameter_names::LINKS_ENABLED, None).is_some_and(|row| row.value == "true")
}

/// Whether the logins of this account may make links now.
pub fn may_make(state: &State, account: &AccountName) -> bool {
    is_enabled(state)
        && state.settings_of(account).links() == Some(LinkPolicy::All)
        && crate::grants::check_available(state).is_ok()
}

/// Checks that the maker could still make a link for this account.
pub fn check_open(state: &State, account: &AccountName, maker: &LinkMaker, now_ms: u64) -> Result<(), LinkRefusal> {
    if !is_enabled(state) {
        return Err(LinkRefusal::Off);
    }
    let row = state.partners.accounts().get(account);
    let settings = state.settings_of(account);
    let is_ahead = |end_ms: Option<u64>| end_ms.is_none_or(|end_ms| now_ms < end_ms);
    if !row.is_some_and(|row| row.enabled && !row.password.is_gone()) || !is_ahead(settings.expires_ms()) {
        return Err(LinkRefusal::AccountClosed { account: account.clone() });
    }
    if !is_allowed_by(state, account, maker) {
        return Err(LinkRefusal::NotAllowed { account: account.clone() });
    }
    let is_active = match maker {
        LinkMaker::Login { name, incarnation } => state.login(name).is_some_and(|login| {
            let is_same = login.account.name == *account && login.row.incarnation() == *incarnation;
            let is_open = login.is_enabled() && !login.is_closed_after_leaver();
            is_same && is_open && is_ahead(login.expires_ms()) && !login.needs_sign_on(now_ms)
        }),
        LinkMaker::Administrator { name, created_ms } => state.administrators.get(name).is_some_and(|row| {
            let is_vouched_for = !needs_sign_on(state, &LoginName::Administrator(name.clone()), now_ms);
            let is_active = row.enabled && !row.password.is_gone() && is_vouched_for;
            is_active && row.created_ms == *created_ms && row.role == AdministratorRole::Administrator
        }),
        LinkMaker::Host | LinkMaker::Run(_) => true,
    };
    if is_active { Ok(()) } else { Err(LinkRefusal::MakerGone) }
}

fn is_allowed_by(state: &State, account: &AccountName, maker: &LinkMaker) -> bool {
    match state.settings_of(account).links().unwrap_or(LinkPolicy::Off) {
        LinkPolicy::Off => false,
        LinkPolicy::Staff => !matches!(maker, LinkMaker::Login { .. }),
        LinkPolicy::All => true,
    }
}

/// In a shared folder, the owner's setting applies too.
pub(super) fn check_owner(
    state: &State,
    account: &AccountName,
    maker: &LinkMaker,
    path: &FilePath,
) -> Result<(), LinkRefusal> {
    let owner = state.owner_of(account, path.as_str());
    if owner == *account || !state.formats().has(crate::Feature::StaffPermits) {
        return Ok(());
    }
    let is_allowed = is_allowed_by(state, &owner, maker) && !state.is_share_suspended(account, path.as_str());
    if is_allowed { Ok(()) } else { Err(LinkRefusal::NotAllowedByOwner { path: path.clone() }) }
}

/// Folder rights limit only a partner's login.
fn check_right(state: &State, maker: &LinkMaker, right: Right, path: &FilePath) -> Result<(), LinkRefusal> {
    let LinkMaker::Login { name, .. } = maker else { return Ok(()) };
    let is_allowed = state.login(name).is_some_and(|login| login.allows(right, path.as_str()));
    if is_allowed { Ok(()) } else { Err(LinkRefusal::NoRight { path: path.clone() }) }
}

/// Checks that this version of a file may be given out now. Call [`check_open`] too.
pub fn check_download(
    state: &State,
    account: &AccountName,
    maker: &LinkMaker,
    file: &FileSubject,
) -> Result<(), LinkRefusal> {
    check_right(state, maker, Right::Read, &file.path)?;
    if let LinkMaker::Run(id) = maker
        && state.queue.events().get(id).is_some_and(|run| super::withdrawal::awaits_check(state, run))
    {
        return Err(LinkRefusal::AwaitsCheck);
    }
    check_version(state, account, maker, file)
}

pub(super) fn check_version(
    state: &State,
    account: &AccountName,
    maker: &LinkMaker,
    file: &FileSubject,
) -> Result<(), LinkRefusal> {
    check_owner(state, account, maker, &file.path)?;
    let (exists, awaits_decision) = match maker {
        LinkMaker::Run(_) => (state.contents.has_contents(file.blob), false),
        // The account can read a held file, but an administrator must not pass it on without a release.
        _ => (
            state.file(account, &file.path).is_some_and(|there| there.blob == file.blob),
            !matches!(maker, LinkMaker::Login { .. })
                && state.transfer(file.transfer).is_some_and(|row| row.is_held() || row.is_rejected()),
        ),
    };
    let is_of_another_sender =
        exists && !matches!(maker, LinkMaker::Run(_)) && state.withheld_in_share(account, file.path.as_str()).is_some();
    if state.contents.is_held(file.blob) || awaits_decision || is_of_another_sender {
        Err(LinkRefusal::FileWithheld { path: file.path.clone() })
    } else if exists {
        Ok(())
    } else {
        Err(LinkRefusal::FileGone { path: file.path.clone() })
    }
}

/// Checks that a request may accept a file of at least `length` bytes now. Call [`check_open`] too.
pub fn check_upload(
    state: &State,
    account: &AccountName,
    maker: &LinkMaker,
    request: &FileRequest,
    path: &FilePath,
    length: u64,
) -> Result<(), LinkRefusal> {
    check_right(state, maker, Right::Write, path)?;
    check_owner(state, account, maker, path)?;
    check_room(state, account, request, path, length)
}

pub(super) fn check_room(
    state: &State,
    account: &AccountName,
    request: &FileRequest,
    path: &FilePath,
    length: u64,
) -> Result<(), LinkRefusal> {
    check_scanner(state, account)?;
    // A guest cannot rename, so a file with a temporary name would never be scanned.
    if path.folders().last() != Some(request.folder.as_str())
        || crate::parameters::temporary_names(state).contain(path.file_name())
    {
        return Err(LinkRefusal::Name);
    }
    if request.files_left() == 0 || length > request.bytes_left() {
        return Err(LinkRefusal::Full { files: request.files_left(), bytes: request.bytes_left() });
    }
    Ok(())
}

pub(super) fn check_scanner(state: &State, account: &AccountName) -> Result<(), LinkRefusal> {
    partners::scanner_of(state, account).map(drop).ok_or_else(|| LinkRefusal::NoScanner { account: account.clone() })
}

/// The first reason why an open link, or one of its files, does not work now.
pub fn obstacle(state: &State, account: &AccountName, link: &Link, now_ms: u64) -> Option<LinkRefusal> {
    let of_request = |request: &FileRequest| {
        check_owner(state, account, &link.maker, &request.folder)?;
        check_right(state, &link.maker, Right::Write, &request.folder).and_then(|()| check_scanner(state, account))
    };
    check_open(state, account, &link.maker, now_ms)
        .and_then(|()| link.files().iter().try_for_each(|one| check_download(state, account, &link.maker, &one.file)))
        .and_then(|()| link.request().map_or(Ok(()), of_request))
        .err()
        .or_else(|| {
            let lost = link.files().iter().find(|one| !crate::contents::is_available(state, one.file.blob))?;
            Some(LinkRefusal::FileUnavailable { path: lost.file.path.clone() })
        })
}
