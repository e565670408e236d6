//! The commands that concern grants and the cluster's own mail, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::{GrantMailNote, GuestAction, guests, invitations, lifecycle, mail};
use crate::ids::GrantId;
use crate::{AccountName, Outcome, Rejection, State};

/// A command that concerns grants or the cluster's own mail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum GrantCommand {
    /// Mails a text, unless a mail with the same key was sent within the last eight days.
    SendMail {
        key: String,
        to: String,
        subject: String,
        body: String,
        now_ms: u64,
    },
    /// Invites a login at its stored address, in place of its earlier invitation. An empty language is the cluster's.
    Invite {
        account: AccountName,
        login: AccountName,
        language: String,
        lifetime_ms: u64,
        by: String,
        now_ms: u64,
    },
    RevokeGrant {
        id: GrantId,
    },
    /// Mails a password reset to the stored address of a login. Anybody can ask for this, so the result must not be shown.
    RequestReset {
        login: AccountName,
        language: String,
        remote: String,
        now_ms: u64,
    },
    NoteGrantMail {
        id: GrantId,
        note: GrantMailNote,
        now_ms: u64,
    },
    ActAsGuest {
        action: GuestAction,
        now_ms: u64,
    },
    /// Mails a link to files, or a file request.
    AddLink(Box<crate::links::NewLink>),
    /// Mails a new link in place of each of these suspended ones.
    RenewLinks {
        ids: Vec<GrantId>,
        now_ms: u64,
    },
}

impl GrantCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::SendMail { key, to, subject, body, now_ms } => {
                mail::send_once(state, key, to.as_str(), subject.as_str(), body.as_str(), *now_ms)
            }
            Self::Invite { account, login, language, lifetime_ms, by, now_ms } => {
                invitations::invite(state, account, login, language.as_str(), by.as_str(), *lifetime_ms, *now_ms)
            }
            Self::RevokeGrant { id } => lifecycle::revoke(state, *id),
            Self::RequestReset { login, language, remote, now_ms } => {
                invitations::request_reset(state, login, language.as_str(), remote.as_str(), *now_ms)
            }
            Self::NoteGrantMail { id, note, now_ms } => mail::note_mail(state, *id, note, *now_ms),
            Self::AddLink(new) => crate::links::add_link(state, new),
            Self::RenewLinks { ids, now_ms } => super::suspension::renew_links(state, ids, *now_ms),
            Self::ActAsGuest { action, now_ms } => guests::act(state, action, *now_ms),
        }
    }
}
