//! Requests that outlive their moment: a decision that awaits its approval, and a request that a client repeats.
//! All other commands of operators stand for requests that are approved immediately.

use std::collections::VecDeque;

use flotilla_model::*;

use crate::action::{Target, Verb};
use crate::operators::Question;
use crate::rules::Cause;
use crate::world::World;

pub(crate) const REQUESTER: &str = "ada";
const APPROVER: &str = "bob";
const PASSWORD: &str = "password";
const LIFETIME_S: u64 = 3 * 86_400;

#[derive(Default)]
pub(crate) struct Requests {
    pub(crate) waiting: VecDeque<WaitingDecision>,
    /// The last request with an idempotency key that has succeeded.
    pub(crate) repeatable: Option<Command>,
    last_key: u8,
}

pub(crate) struct WaitingDecision {
    request: u64,
    event: EventId,
    verb: Verb,
    question: Question,
}

impl World {
    pub(crate) fn request_decision(&mut self, verb: Verb, target: Target) {
        let Some(event) = self.event_of(target).cloned() else { return };
        self.require_four_eyes();
        let question = self.question_of(verb, &event);
        let action = self.action_of(verb, std::slice::from_ref(&event), Cause::One(verb));
        match self.propose_as(REQUESTER, &ChangeEvents { events: vec![event.id], action, now_ms: self.now_ms }.into()) {
            Ok(Outcome::AwaitsApproval { request, .. }) => {
                // An equal request gets the number of the one that is waiting.
                self.requests.waiting.retain(|other| other.request != request);
                self.requests.waiting.push_back(WaitingDecision { request, event: event.id, verb, question });
            }
            Ok(Outcome::EventsChanged { changed: 1.., .. }) => {
                self.note_answer(event.id, verb, Cause::One(verb), &question)
            }
            _ => {}
        }
    }

    pub(crate) fn approve_oldest(&mut self) {
        let Some(WaitingDecision { request, event, verb, mut question }) = self.requests.waiting.pop_front() else {
            return;
        };
        let before = self.state.queue.events().get(&event).cloned();
        // The approver's page shows the copies of this moment.
        question.withdrawable.extend(before.iter().flat_map(|event| self.question_of(verb, event).withdrawable));
        let outcome = self.propose_as(APPROVER, &Command::ChangeApprovals(ApprovalChange::Approve { request }));
        if outcome.is_ok() && self.state.queue.events().get(&event) != before.as_ref() {
            self.note_answer(event, verb, Cause::One(verb), &question);
        }
    }

    pub(crate) fn propose_with_key(&mut self, command: &Command) -> Result<Outcome, Rejection> {
        self.requests.last_key += 1;
        let key = Sha256([self.requests.last_key; 32]);
        let once = Command::Once { key, request: key, answer: Sealed(vec![0]), command: EncodedCommand::new(command) };
        let outcome = self.propose_as(REQUESTER, &once)?;
        self.note_use(command);
        self.requests.repeatable = Some(once);
        Ok(outcome)
    }

    /// The ledger does not learn of the repetition, so any further arrival breaks a rule.
    pub(crate) fn repeat_request(&mut self) {
        if let Some(once) = self.requests.repeatable.take() {
            drop(self.propose_as(REQUESTER, &once));
        }
    }

    pub(crate) fn propose_as(&mut self, who: &str, command: &Command) -> Result<Outcome, Rejection> {
        self.propose_with_credential(who, PASSWORD, command)
    }

    fn propose_with_credential(
        &mut self,
        who: &str,
        credential: &str,
        command: &Command,
    ) -> Result<Outcome, Rejection> {
        let outcome = self.propose(attributed(who, credential, command, self.now_ms))?;
        if !matches!(outcome, Outcome::AwaitsApproval { .. } | Outcome::EventsChanged { changed: 0, .. }) {
            self.note_use(command);
        }
        Ok(outcome)
    }

    /// Under four eyes, the command is an emergency change, which leaves the waiting requests alone.
    pub(crate) fn propose_without_approval(&mut self, command: impl Into<Command>) -> Result<Outcome, Rejection> {
        let credential = if self.state.approvals.policy().is_some() { EMERGENCY_CREDENTIAL } else { PASSWORD };
        self.propose_with_credential(REQUESTER, credential, &command.into())
    }

    fn require_four_eyes(&mut self) {
        if self.state.approvals.policy().is_some() {
            return;
        }
        for name in [REQUESTER, APPROVER] {
            let administrator = PutAdministrator {
                name: name.parse().unwrap(),
                password: Some(Password::Hash("$argon2id$".to_owned())),
                role: Some(AdministratorRole::Administrator),
                handles_files: None,
                accounts: None,
                groups: Vec::new(),
                must_change_password: false,
                now_ms: self.now_ms,
            };
            self.state.apply(&administrator.into()).unwrap();
        }
        let policy = ApprovalPolicy { kinds: [ChangeKind::HeldFiles].into(), lifetime_s: LIFETIME_S };
        let command = Command::ChangeApprovals(ApprovalChange::SetPolicy(Some(policy)));
        self.state.apply(&attributed(REQUESTER, PASSWORD, &command, self.now_ms)).unwrap();
    }
}

fn attributed(who: &str, credential: &str, command: &Command, now_ms: u64) -> Command {
    let origin = Origin { who: who.to_owned(), remote: String::new() };
    Command::Attributed { origin, credential: credential.to_owned(), command: EncodedCommand::new(command), now_ms }
}
