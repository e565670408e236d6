//! Ends the grants of administrators and delegates who could no longer make them.

use super::{Grant, GrantEnd, GrantPurpose, end};
use crate::administrators::administrator_named;
use crate::author::LOCAL_CREATOR;
use crate::ids::GrantId;
use crate::links::{LinkMaker, LinkRefusal};
use crate::{AccountName, Administrator, AdministratorRole, Feature, State};

/// Whether this administrator or delegate may set the credentials of the account, or with `None` those of everybody.
pub fn administers(state: &State, name: &str, account: Option<&AccountName>) -> bool {
    administrator_named(state, name)
        .is_some_and(|row| row.enabled && !row.password.is_gone() && role_covers(state, row, account))
}

pub(super) fn role_covers(state: &State, row: &Administrator, account: Option<&AccountName>) -> bool {
    let groups = state.administrators.delegated_groups(&row.name);
    let is_in_unit =
        account.is_some_and(|account| state.settings_of(account).groups().iter().any(|group| groups.contains(group)));
    row.role == AdministratorRole::Administrator || is_in_unit
}

fn may_still_invite(state: &State, grant: &Grant) -> bool {
    let has_right = grant.maker == LOCAL_CREATOR || administers(state, &grant.maker, Some(&grant.account));
    has_right && !may_be_from_leaver(state, grant)
}

/// Whether a leaver has set the invited address, or the credential with which it was set.
fn may_be_from_leaver(state: &State, grant: &Grant) -> bool {
    let row = grant.invitation().and_then(|invitation| state.partners.login_row(&invitation.login));
    let maker = row.and_then(|row| row.contact_maker.as_ref());
    maker.is_some_and(|maker| maker.people().any(|person| person.has_left(state, Some(&grant.account))))
}

fn orphans_among<'a>(state: &State, grants: impl Iterator<Item = (GrantId, &'a Grant)>) -> Vec<GrantId> {
    if !state.formats().has(Feature::StaffPermits) {
        return Vec::new();
    }
    let invitations = grants.filter(|(_, grant)| grant.invitation().is_some_and(|one| !one.is_orphaned));
    invitations.filter(|(_, grant)| !may_still_invite(state, grant)).map(|(id, _)| id).collect()
}

fn cancel_orphans(state: &mut State, ids: Vec<GrantId>) {
    for id in ids {
        end(state, id, GrantEnd::Cancelled);
        state.grants.update(id, |grant| grant.change_invitation(|invitation| invitation.is_orphaned = true));
    }
}

/// Call this after a change of an administrator. `None` checks the invitations of all makers.
pub(crate) fn review_invitations_by(state: &mut State, maker: Option<&AccountName>) {
    let made = state
        .grants
        .orphanable()
        .filter(|(_, grant)| maker.is_none_or(|name| grant.maker == name.as_str()) || may_be_from_leaver(state, grant));
    let orphans = orphans_among(state, made);
    cancel_orphans(state, orphans);
    let resets = orphaned_resets(state, state.grants.orphanable());
    resets.into_iter().for_each(|id| end(state, id, GrantEnd::Cancelled));
}

/// Call this after a change of a login's address, for which its author now answers.
pub(crate) fn forget_orphaned_invitation(state: &mut State, login: &AccountName) {
    let latest = state.grants.invitation_of(state.partners.account_of(login), login);
    let orphaned = latest.filter(|(_, grant)| grant.uses == 0 && grant.invitation().is_some_and(|one| one.is_orphaned));
    if let Some(id) = orphaned.map(|(id, _)| id) {
        super::lifecycle::forget(state, id);
    }
}

/// Call this after a change of an account, which may have left a delegate's groups.
pub(super) fn review_delegates_of(state: &mut State, account: &AccountName) {
    let is_delegate =
        |name: &str| administrator_named(state, name).is_some_and(|row| row.role == AdministratorRole::Delegate);
    let of_logins = state.grants.starting_at(account, Some(AccountName::lowest()));
    let affected = of_logins.filter(|(_, grant)| is_delegate(&grant.maker) || may_be_from_leaver(state, grant));
    let orphans = orphans_among(state, affected);
    cancel_orphans(state, orphans);
    let resets = orphaned_resets(state, state.grants.starting_at(account, Some(AccountName::lowest())));
    resets.into_iter().for_each(|id| end(state, id, GrantEnd::Cancelled));
}

fn orphaned_resets<'a>(state: &State, grants: impl Iterator<Item = (GrantId, &'a Grant)>) -> Vec<GrantId> {
    let is_orphaned = |grant: &Grant| match &grant.purpose {
        GrantPurpose::Reset { login } => leaver_behind_address(state, login).is_some(),
        _ => false,
    };
    grants.filter(|(_, grant)| is_orphaned(grant)).map(|(id, _)| id).collect()
}

/// The leaver who has set the login's address, or has sent an unused invitation to it. The address may be the leaver's own.
pub(super) fn leaver_behind_address(state: &State, name: &AccountName) -> Option<String> {
    let login = state.login(name)?;
    let address = login.mail()?;
    if let Some(maker) = &login.row.contact_maker
        && let Some(leaver) = maker.leavers(state, Some(&login.account.name)).into_iter().next()
    {
        return Some(leaver.name.clone());
    }
    let (_, grant) = state.grants.invitation_of(&login.account.name, name)?;
    let is_orphaned = grant.uses == 0 && grant.invitation().is_some_and(|invitation| invitation.is_orphaned);
    (is_orphaned && address.eq_ignore_ascii_case(&grant.recipient)).then(|| grant.maker.clone())
}

/// The login's address, if it may be a leaver's own.
pub fn address_from_leaver(state: &State, name: &AccountName) -> Option<String> {
    leaver_behind_address(state, name)?;
    state.login(name)?.mail().map(str::to_owned)
}

impl Grant {
    /// Whether [`review_invitations_by`] may change the grant. An invitation counts even after its end, because its mark closes the address.
    pub(super) fn may_be_orphaned(&self) -> bool {
        match &self.purpose {
            GrantPurpose::Invitation(invitation) => !invitation.is_orphaned,
            GrantPurpose::Reset { .. } => self.can_end(),
            GrantPurpose::Link(_) => false,
        }
    }

    /// The administrator who has made this link, unless the link has ended for good.
    pub(super) fn ends_with_administrator(&self) -> Option<&AccountName> {
        let LinkMaker::Administrator { name, .. } = &self.link()?.maker else { return None };
        self.can_end().then_some(name)
    }

    /// The advice for revoking an invitation or a reset that a guest has already used.
    pub fn remedy_after_use(&self) -> Option<String> {
        let login = self.purpose.login().filter(|_| self.uses > 0)?;
        Some(format!(
            "the guest has already set a password or a key, which still works: if that was the wrong person, \
             run 'flotilla account login disable {} {login}'",
            self.account
        ))
    }

    /// Fails for a link to a contact address that may be a leaver's own. A partner answers for the recipients of its own links.
    pub fn check_recipient(&self, state: &State) -> Result<(), LinkRefusal> {
        let is_made_by_staff = self.link().is_some_and(|link| !matches!(link.maker, LinkMaker::Login { .. }));
        if !is_made_by_staff || !state.formats().has(Feature::StaffPermits) {
            return Ok(());
        }
        let unconfirmed = state.logins_of(&self.account).find(|login| {
            login.mail().is_some_and(|address| address.eq_ignore_ascii_case(&self.recipient))
                && leaver_behind_address(state, login.name()).is_some()
        });
        unconfirmed.map_or(Ok(()), |login| Err(LinkRefusal::AddressOfLeaver { login: login.name().clone() }))
    }
}

/// Cancels the links and file requests of an administrator.
pub(crate) fn cancel_links_by(state: &mut State, maker: &AccountName) {
    let ids: Vec<_> = state.grants.of_administrator(maker).map(|(id, _)| id).collect();
    ids.into_iter().for_each(|id| end(state, id, GrantEnd::Cancelled));
}
