//! The outline of a request, for lists and mails: the requester's reason, and a title that outlasts the held commands.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::gate::audit_request;
use super::{ApprovalRefusal, ApprovalRequest, ApprovalStatus};
use crate::author::Author;
use crate::change::{ChangeDescription, ChangeEffect};
use crate::named::is_default;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::text::shortened;

/// Empty in a request that was made before release 0.10.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RequestOutline {
    #[serde(skip_serializing_if = "is_default")]
    pub reason: String,
    /// The change that gives the request its title: that of an account, or else the first one.
    #[serde(skip_serializing_if = "is_default")]
    pub main_change: Option<(ChangeEffect, String)>,
    /// The number of subjects that change.
    #[serde(skip_serializing_if = "is_default")]
    pub changes: u64,
    /// When the request was last approved, rejected or ended. Using a permission removes the time.
    #[serde(skip_serializing_if = "is_default")]
    pub decided_ms: Option<u64>,
    /// The title of a decision about files.
    #[serde(skip_serializing_if = "is_default")]
    pub title: String,
    /// The file of such a decision, if there is only one.
    #[serde(skip_serializing_if = "is_default")]
    pub transfer: Option<u64>,
    /// The people who had set the requester's credential, which may be replaced before the approval.
    #[serde(skip_serializing_if = "is_default")]
    pub co_makers: Vec<crate::grants::CredentialMaker>,
}

/// An empty outline adds nothing, so that earlier requests keep their digests.
impl Hash for RequestOutline {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        if !is_default(self) {
            (&self.reason, &self.main_change, self.changes, self.decided_ms).hash(hasher);
        }
        if !self.title.is_empty() || self.transfer.is_some() {
            (&self.title, self.transfer).hash(hasher);
        }
        if !self.co_makers.is_empty() {
            self.co_makers.hash(hasher);
        }
    }
}

impl RequestOutline {
    pub(super) fn of(changes: &[&ChangeDescription]) -> Self {
        let main = changes.iter().find(|change| change.subject.starts_with("account ")).or(changes.first());
        let main_change = main.map(|change| (change.effect, shortened(change.subject.clone())));
        Self { main_change, changes: changes.len() as u64, ..Self::default() }
    }
}

impl ApprovalRequest {
    /// A request without an outline is never announced, so it needs no time either.
    pub(super) fn note_decision(&mut self, now_ms: u64) {
        if !is_default(&self.outline) {
            self.outline.decided_ms = Some(now_ms);
        }
    }
}

/// Sets the reason of a request. The caller has checked that the request is open and the author's own.
pub(super) fn explain(
    state: &mut State,
    by: Author<'_>,
    request: u64,
    reason: &str,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let row = state.approvals.requests.get(&request).ok_or(ApprovalRefusal::NoSuchRequest { request })?;
    if row.status != ApprovalStatus::Waiting {
        return Err(ApprovalRefusal::NotWaiting { request, status: row.status }.into());
    }
    let former = row.outline.reason.clone();
    let reason = shortened(reason.to_owned());
    if former != reason {
        state.advance_clock(now_ms);
        let values = [former, reason.clone()].map(|text| Some(text).filter(|text| !text.is_empty()));
        audit_request(state, by, "approval.explain", request, values);
        state.approvals.requests.update(&request, |row| row.outline.reason = reason);
    }
    Ok(Outcome::Done)
}
