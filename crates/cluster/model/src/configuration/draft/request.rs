//! The old and new values for a request under four eyes, computed in steps from the two states of a draft.
//!
//! They give the request its audit rows, and reveal a repeated request. Its kind and its staleness are judged on the whole state.

use std::sync::Arc;

use super::waits::changes_suspended_schedule;
use super::{BatchDraft, DraftKey, STEP_LENGTH};
use crate::approvals::ComparedCommands;
use crate::author::{Author, EMERGENCY_CREDENTIAL, approvers_in};
use crate::{Command, CommitBatch, Invite, State};

impl BatchDraft {
    /// The commands for the next step of the comparison. `None` if it is complete, or if this draft has none.
    pub(super) fn uncompared(&self) -> Option<&[Command]> {
        let credential = &self.key.credential;
        let may_be_held = self.before.approvals.policy().is_some()
            && approvers_in(credential).is_none()
            && !credential.starts_with(EMERGENCY_CREDENTIAL);
        if !may_be_held || !self.has_ended {
            return None;
        }
        let (drafted, rest) = self.contents.commands.split_at(self.progress.commands);
        // Any other command could change the new values of the drafted ones.
        if !rest.iter().all(|command| matches!(command, Command::Grants(Invite { .. }))) {
            return None;
        }
        drafted.chunks(STEP_LENGTH).nth(self.compared.len())
    }

    /// Like [`Self::step`], but includes the comparison, which a commit without a request does not need.
    pub(super) fn step_with_comparison(&mut self, state: &State) {
        match self.uncompared().map(|commands| ComparedCommands::of(&self.before, &self.after, commands)) {
            Some(compared) => self.compared.push(Arc::new(compared)),
            None => self.step(state),
        }
    }
}

/// The comparison of a large batch's first commands, or nothing. Missing steps are computed, so every node has the same result.
pub(crate) fn drafted_comparison(state: &mut State, by: Author<'_>, commit: &Command) -> Vec<Arc<ComparedCommands>> {
    let Command::Configuration(CommitBatch { batch, parts, .. }) = commit else { return Vec::new() };
    let key = DraftKey::of(state, by, *batch, *parts);
    let Some(mut draft) = key.and_then(|key| BatchDraft::kept_or_new(state, key)) else { return Vec::new() };
    // A suspension is among a schedule's values, but not among the inputs.
    if draft.contents.commands.iter().any(|command| changes_suspended_schedule(state, command)) {
        return Vec::new();
    }
    while !draft.has_ended || draft.uncompared().is_some() {
        draft.step_with_comparison(state);
    }
    let compared = draft.compared.clone();
    state.configuration.draft = Some(Arc::new(draft));
    compared
}
