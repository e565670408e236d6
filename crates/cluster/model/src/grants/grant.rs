//! A grant, and the states that it passes through.

use serde::{Deserialize, Serialize};

use super::guests::{GuestSession, MailedCode};
use super::invitations::Invitation;
use super::purpose::GrantPurpose;
use crate::correction::Correction;
use crate::ids::GrantId;
use crate::named::is_default;
use crate::{AccountName, EventId, EventState, Sha256, State};

/// The permission that a mailed link gives to its recipient.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Grant {
    pub purpose: GrantPurpose,
    /// The grant is removed with this account.
    pub account: AccountName,
    /// The person or route that has asked for the grant, in words.
    pub maker: String,
    /// The only address that gets the link and the codes.
    pub recipient: String,
    /// The language of the mails; empty for the cluster's.
    #[serde(default, skip_serializing_if = "is_default")]
    pub language: String,
    pub created_ms: u64,
    pub expires_ms: u64,
    #[serde(default, skip_serializing_if = "is_default")]
    pub uses_max: Option<u32>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub uses: u32,
    /// Why and when the grant has ended. The guests of a used grant stay until then.
    #[serde(default, skip_serializing_if = "is_default")]
    pub end: Option<(GrantEnd, u64)>,
    /// The event that mails the link.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mail_event: Option<EventId>,
    /// When the mail server accepted the link.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mailed_ms: Option<u64>,
    /// One for each of the latest attempts to mail the link, because a failed attempt may have been delivered.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) secret_hashes: Vec<Sha256>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) code: Option<MailedCode>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) guests: Vec<GuestSession>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GrantEnd {
    Expired,
    /// A person has ended the grant.
    Revoked,
    /// The grant's login has changed, or the cluster was restored.
    Cancelled,
    /// A recovery has stopped the link of a `share` step. The link keeps its contents, and ends again for another reason.
    Suspended,
    /// This link has replaced a suspended one.
    Renewed(GrantId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrantStatus {
    Open,
    Used,
    Expired,
    Revoked,
    Cancelled,
    Suspended,
    Renewed,
}

impl GrantStatus {
    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Used => "used",
            Self::Expired => "expired",
            Self::Revoked => "revoked",
            Self::Cancelled => "cancelled",
            Self::Suspended => "suspended",
            Self::Renewed => "renewed",
        }
    }
}

impl Grant {
    /// A grant with any number of uses. `apply` dates it.
    pub fn new(
        purpose: GrantPurpose,
        account: AccountName,
        maker: String,
        recipient: String,
        language: String,
        expires_ms: u64,
    ) -> Self {
        Self {
            purpose,
            account,
            maker,
            recipient,
            language,
            created_ms: 0,
            expires_ms,
            uses_max: None,
            uses: 0,
            end: None,
            mail_event: None,
            mailed_ms: None,
            secret_hashes: Vec::new(),
            code: None,
            guests: Vec::new(),
        }
    }

    /// Whether the grant has yet to end for good.
    pub(super) fn can_end(&self) -> bool {
        self.end.is_none() || self.is_suspended()
    }

    /// The grant without its secrets and its guests.
    pub(super) fn ended(self, reason: GrantEnd, at_ms: u64) -> Self {
        Self { end: Some((reason, at_ms)), secret_hashes: Vec::new(), code: None, guests: Vec::new(), ..self }
    }

    pub fn status(&self, now_ms: u64) -> GrantStatus {
        match self.end {
            Some((GrantEnd::Suspended, _)) => GrantStatus::Suspended,
            Some((GrantEnd::Renewed(_), _)) => GrantStatus::Renewed,
            // The guest of a link may still have been inside. The credential of a used invitation stays.
            Some((GrantEnd::Revoked, _)) if self.is_used_by_entering() => GrantStatus::Revoked,
            _ if self.uses_left() == Some(0) => GrantStatus::Used,
            Some((GrantEnd::Revoked, _)) => GrantStatus::Revoked,
            Some((GrantEnd::Cancelled, _)) => GrantStatus::Cancelled,
            None if now_ms < self.expires_ms => GrantStatus::Open,
            Some((GrantEnd::Expired, _)) | None => GrantStatus::Expired,
        }
    }

    /// When the guest asked for the code that is valid now.
    pub fn code_asked_ms(&self, state: &State, now_ms: u64) -> Option<u64> {
        self.code.as_ref().filter(|code| code.is_valid(state, now_ms)).map(|code| code.asked_ms)
    }

    /// The event that has given up mailing the link. An operator may have discarded it since.
    pub fn failed_mail(&self, state: &State) -> Option<EventId> {
        let id = self.mail_event.filter(|_| self.mailed_ms.is_none() && self.uses == 0)?;
        let is_over = state.queue.events().get(&id).is_none_or(|event| matches!(event.state, EventState::Dead { .. }));
        is_over.then_some(id)
    }

    pub fn invitation(&self) -> Option<&Invitation> {
        if let GrantPurpose::Invitation(invitation) = &self.purpose { Some(invitation) } else { None }
    }

    pub(super) fn change_invitation(&mut self, change: impl FnOnce(&mut Invitation)) {
        if let GrantPurpose::Invitation(invitation) = &mut self.purpose {
            change(invitation);
        }
    }

    pub(super) fn redate(&mut self, by: Correction) {
        by.redate_access(&mut self.created_ms, Some(&mut self.expires_ms));
        self.end.iter_mut().map(|(_, at_ms)| at_ms).chain(&mut self.mailed_ms).for_each(|at_ms| by.redate(at_ms));
        self.code.iter_mut().for_each(|code| by.redate_by_clocks(&mut code.asked_ms));
        self.guests.iter_mut().for_each(|guest| by.redate_by_clocks(&mut guest.entered_ms));
        self.change_invitation(|row| row.test_file.iter_mut().for_each(|file| by.redate(&mut file.at_ms)));
    }
}
