//! Checks the answers that senders get. A stand-in hands each one over in a single move.

use std::collections::BTreeSet;

use flotilla_model::outcomes::{AnswerFacts, FileOutcome};
use flotilla_model::{EventId, EventRecord, WorkEnd};

use crate::action::FileNumber;
use crate::rules::Rule;
use crate::world::{World, number_of};

/// Senders keep their answers through a recovery.
#[derive(Default)]
pub(crate) struct Answers {
    pub(crate) received: BTreeSet<(FileNumber, FileOutcome)>,
    /// The events that a person has released after reading why they were held.
    pub(crate) released: BTreeSet<EventId>,
}

impl World {
    pub(crate) fn hand_answer_over(&mut self, event: &EventRecord, facts: &AnswerFacts) -> WorkEnd {
        // The state refuses the file of a real answer if its account is gone, or is now another partner's.
        if !self.state.partners.accounts().get(&event.account).is_some_and(|row| row.has_published(event.created_ms)) {
            return WorkEnd::Failed { reason: "the sender was removed".to_owned(), retryable: false };
        }
        // The end of a run can both make a file readable and start its answer.
        self.collect_from_shares();
        let file = number_of(facts.file.blob);
        let is_released = self.answers.released.remove(&event.id);
        if !self.answers.received.insert((file, facts.outcome)) && !is_released {
            self.ledger.violate(Rule::NoSecondAnswer, file);
        }

        let mut receivers = self.setup.flow.receivers().iter();
        match facts.outcome {
            FileOutcome::Accepted if !receivers.all(|to| self.ledger.counts_as_arrived(file, *to)) => {
                self.ledger.violate(Rule::AcceptedHasArrived, file);
            }
            FileOutcome::Rejected if self.ledger.has_undenied_arrival(file) => {
                self.ledger.violate(Rule::RejectedHasNotArrived, file);
            }
            _ => {}
        }
        WorkEnd::Done
    }
}
