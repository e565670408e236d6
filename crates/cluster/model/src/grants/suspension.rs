//! Links that a recovery has stopped. The link of a `share` step may hold the only reference to its files, so the files stay until a person
//! renews or revokes the link.

use super::Grants;
use super::grant::{Grant, GrantEnd};
use super::lifecycle::{add, check_new, end};
use crate::ids::GrantId;
use crate::links::{self, Link, LinkMaker, LinkRefusal, LinkedFile};
use crate::transfers::{self, MarkChange, Undelivered};
use crate::{
    BlobId, FileSubject, GrantPurpose, NoSuchAccount, NoSuchGrant, Outcome, Rejection, State, TransferId, contents,
};

/// The most links that one command renews.
pub const RENEWED_MAX: usize = 200;

/// The effect of a recovery on the grants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Suspended {
    /// The links that wait for a person, including those of earlier recoveries.
    pub deliveries: usize,
    /// The other grants that have stopped working.
    pub others: usize,
}

impl Grant {
    pub fn is_suspended(&self) -> bool {
        matches!(self.end, Some((GrantEnd::Suspended, _)))
    }

    /// Whether the link is suspended, and has a file that is not known to be downloaded. Such a link never expires.
    pub fn awaits_renewal(&self) -> bool {
        self.is_suspended() && self.owed_files().next().is_some()
    }

    /// Whether a `share` step has made the link, and the link still holds its contents.
    pub fn keeps_contents(&self) -> bool {
        let is_delivery = self.link().is_some_and(|link| matches!(link.maker, LinkMaker::Run(_)));
        is_delivery && (self.end.is_none() || self.is_suspended())
    }

    pub(crate) fn kept_files(&self) -> impl Iterator<Item = &FileSubject> {
        let kept = if self.keeps_contents() { self.linked_files() } else { &[] };
        kept.iter().map(|one| &one.file)
    }

    fn linked_files(&self) -> &[LinkedFile] {
        self.link().map(Link::files).unwrap_or_default()
    }

    pub(super) fn owed_files(&self) -> impl Iterator<Item = &FileSubject> {
        self.linked_files().iter().filter(|one| one.downloads == 0).map(|one| &one.file)
    }
}

impl Grants {
    /// The links that [wait for a person](Grant::awaits_renewal), oldest first.
    pub fn suspended(&self) -> impl Iterator<Item = (GrantId, &Grant)> {
        let ids: std::collections::BTreeSet<GrantId> = self.owed.iter().map(|(_, id)| *id).collect();
        ids.into_iter().filter_map(move |id| Some((id, self.rows.get(&id)?)))
    }

    fn owing(&self, transfer: TransferId) -> impl Iterator<Item = GrantId> {
        self.owed.range((transfer, GrantId(0))..=(transfer, GrantId(u64::MAX))).map(|(_, id)| *id)
    }
}

/// Stops every grant, because the original cluster may have used or revoked it. Call this before a tick can let a link expire.
pub(crate) fn suspend_all(state: &mut State) -> Suspended {
    let mut others = 0;
    for id in state.grants.by_expiry.iter().map(|(_, id)| *id).collect::<Vec<_>>() {
        match state.grants.get(&id).filter(|grant| grant.keeps_contents()).cloned() {
            Some(grant) => suspend(state, id, grant),
            None => end(state, id, GrantEnd::Cancelled),
        }
        others += usize::from(!state.grants.get(&id).is_some_and(Grant::awaits_renewal));
    }
    Suspended { deliveries: state.grants.suspended().count(), others }
}

fn suspend(state: &mut State, id: GrantId, grant: Grant) {
    for file in grant.owed_files() {
        replace_mark(state, file, None, Some(Undelivered::LinkSuspended));
    }
    state.grants.put(id, grant.ended(GrantEnd::Suspended, state.header.clock_ms));
}

fn replace_mark(state: &mut State, file: &FileSubject, from: Option<Undelivered>, to: Option<Undelivered>) {
    transfers::change_mark(state, file.transfer, MarkChange::Replace { from, to });
}

/// Updates the transfers of a suspended link that has just ended.
pub(super) fn note_end(state: &mut State, grant: &Grant, reason: GrantEnd) {
    let is_renewed = matches!(reason, GrantEnd::Renewed(_));
    for file in grant.owed_files() {
        if !is_renewed || state.grants.owing(file.transfer).next().is_none() {
            let mark = (!is_renewed).then_some(Undelivered::LinkWithdrawn);
            replace_mark(state, file, Some(Undelivered::LinkSuspended), mark);
        }
    }
}

/// This state's row for a link of an old site, in whatever status.
pub fn adopted_link(state: &State, old: &Grant) -> Option<GrantId> {
    let is_old = |one: &LinkedFile| old.linked_files().iter().any(|other| other.file.blob == one.file.blob);
    let is_same = |own: &Grant| {
        own.created_ms == old.created_ms && own.recipient == old.recipient && own.linked_files().iter().any(is_old)
    };
    state.grants.of_account(&old.account).find(|(_, own)| is_same(own)).map(|(id, _)| id)
}

/// Stores a link of an old site as a suspended one, unless that was done before. The contents must exist.
pub(crate) fn adopt_suspended(state: &mut State, old: &Grant) -> Result<GrantId, Rejection> {
    if let Some(id) = adopted_link(state, old) {
        return Ok(id);
    }
    if !state.partners.accounts().contains(&old.account) {
        return Err(NoSuchAccount { name: old.account.clone() }.into());
    }
    crate::partners::check_same_account(state, &old.account, old.created_ms)?;
    if !old.keeps_contents() {
        return Err(LinkRefusal::Over.into());
    }
    if let Some(file) = old.kept_files().find(|file| !state.contents.has_contents(file.blob)) {
        return Err(LinkRefusal::FileGone { path: file.path.clone() }.into());
    }
    old.kept_files().for_each(|file| state.contents.refer_to(file.blob));
    let id = GrantId(state.next_version());
    suspend(state, id, Grant { mail_event: None, ..old.clone() });
    Ok(id)
}

/// Renews all of these links, or none.
pub(super) fn renew_links(state: &mut State, ids: &[GrantId], now_ms: u64) -> Result<Outcome, Rejection> {
    if ids.len() > RENEWED_MAX {
        return Err(Rejection::Unreadable);
    }
    let mut next = state.clone();
    next.advance_clock(now_ms);
    ids.iter().try_for_each(|id| renew(&mut next, *id))?;
    *state = next;
    Ok(Outcome::Done)
}

fn renew(state: &mut State, id: GrantId) -> Result<(), Rejection> {
    let old = state.grants.get(&id).cloned().ok_or(NoSuchGrant { id })?;
    let link = old.link().filter(|_| old.is_suspended()).ok_or(LinkRefusal::NotSuspended)?;
    let now_ms = state.header.clock_ms;
    // The link of a step has no login, so this check reads no folder rights.
    if let Some(refusal) = links::obstacle(state, &old.account, link, now_ms) {
        return Err(refusal.into());
    }
    let lifetime_ms = old.expires_ms.saturating_sub(old.created_ms).min(links::lifetime_max_ms(state));
    let mut new = Grant::new(
        GrantPurpose::Link(link.renewed()),
        old.account.clone(),
        old.maker.clone(),
        old.recipient.clone(),
        old.language.clone(),
        now_ms.saturating_add(lifetime_ms),
    );
    new.uses_max = old.uses_max;
    check_new(state, &new)?;
    new.kept_files().for_each(|file| state.contents.refer_to(file.blob));
    let successor = add(state, new);
    end(state, id, GrantEnd::Renewed(successor));
    Ok(())
}

/// Ends the suspended links whose files a repeated `share` step has just offered to the same recipient.
pub(crate) fn supersede_suspended(state: &mut State, successor: GrantId) {
    let Some(new) = state.grants.get(&successor) else { return };
    let is_offered =
        |file: &FileSubject| new.kept_files().any(|own| own.transfer == file.transfer && own.sha256 == file.sha256);
    let is_superseded = |old: &Grant| old.recipient == new.recipient && old.owed_files().all(is_offered);
    let related = new.kept_files().flat_map(|file| state.grants.owing(file.transfer));
    let superseded: Vec<_> = related.filter(|id| state.grants.get(id).is_some_and(is_superseded)).collect();
    superseded.into_iter().for_each(|id| end(state, id, GrantEnd::Renewed(successor)));
}

/// Takes lost contents out of a link. The link is cancelled if it has no other file.
pub(crate) fn drop_lost_file(state: &mut State, id: GrantId, lost: BlobId) {
    let Some(grant) = state.grants.get(&id).cloned() else { return };
    for file in grant.owed_files().filter(|file| file.blob == lost) {
        transfers::change_mark(state, file.transfer, MarkChange::Set(Undelivered::LinkedFileLost));
    }
    if grant.kept_files().all(|file| file.blob == lost) {
        return end(state, id, GrantEnd::Cancelled);
    }
    state.grants.update(id, |grant| grant.forget_linked_file(lost));
    grant.kept_files().filter(|file| file.blob == lost).for_each(|_| contents::release_content(state, lost));
}
