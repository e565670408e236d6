//! The rows of an old site in a restore of late files. Each comes in the change of its transfer, so no run can end without it.

use super::watch::{OutcomeWatch, OwedAnswers};
use crate::ids::{EventId, NodeId};
use crate::names::AccountName;
use crate::state::State;

/// The findings of the comparison about one row of the old site.
pub(crate) struct LateWatchContext<'a> {
    pub(crate) new: &'a State,
    /// The time of the reserve's last entry.
    pub(crate) left_ms: u64,
    pub(crate) is_late_event: &'a dyn Fn(EventId) -> bool,
    pub(crate) is_late_file: bool,
    /// All logs of the old site were read.
    pub(crate) is_complete: bool,
    /// The event of the row's open answer is restored too.
    pub(crate) continues_answer: bool,
    /// The new site has received the file again, and answers that upload.
    pub(crate) is_sent_again: bool,
}

impl OwedAnswers {
    fn merge(&mut self, late: &Self) {
        if self.routes.is_empty() {
            return self.clone_from(late);
        }
        for (name, value) in &late.values {
            self.values.entry(name.clone()).or_insert_with(|| value.clone());
        }
        for (position, outcome) in (0_u32..).zip(&late.outcomes) {
            if position >= late.started {
                self.add(*outcome);
            } else if !self.outcomes.contains(outcome) {
                let ended = self.started.saturating_sub(u32::from(self.event.is_some()));
                self.outcomes.insert(ended as usize, *outcome);
                self.started += 1;
            }
        }
        self.event = self.event.or(late.event);
        self.is_closed |= late.is_closed;
        self.notices.merge(&late.notices);
        self.corrections.is_refused |= late.corrections.is_refused;
        self.corrections.told.extend(late.corrections.told.iter().cloned());
    }
}

impl OutcomeWatch {
    /// The account and the path.
    pub(crate) fn subject(&self) -> (&AccountName, &str) {
        (&self.account, self.file.path.as_str())
    }

    pub(crate) fn open_answer(&self) -> Option<EventId> {
        self.answers.event
    }

    /// The part of the old site's row that the new site needs. `None` if the row has no news.
    pub(crate) fn late_part(&self, context: &LateWatchContext<'_>) -> Option<Self> {
        let mut late = self.clone();
        late.since_ms = self.since_ms.max(context.new.partners.accounts().get(&self.account)?.created_ms);
        late.work.is_superseded |= context.is_sent_again;
        if !self.mail.is_some_and(context.is_late_event) {
            late.notified.clear();
        }
        late.answers.notices.keep_late(context.is_late_event);
        late.answers.is_inherited |= !(context.is_late_file && context.is_complete);
        late.answers.event = self.answers.event.filter(|event| (context.is_late_event)(*event));
        if !context.continues_answer && late.answers.event.take().is_some() {
            late.answers.started = late.answers.started.saturating_sub(1);
        }

        if let Some(own) = context.new.runs.watches.get(&self.key()) {
            late.work.runs.retain(|run, _| (context.is_late_event)(*run));
            return (own.merged_with(&late, context.new) != *own).then_some(late);
        }
        if !context.is_late_file && self.since_ms <= context.left_ms {
            // The new site has had this row, and has given its last answer.
            late.answers = OwedAnswers::default();
        }
        let is_needed = !late.answers.routes.is_empty()
            || !late.notified.is_empty()
            || !late.succession.senders.is_empty()
            || late.has_undelivered_handover();
        is_needed.then_some(late)
    }

    fn merged_with(&self, late: &Self, state: &State) -> Self {
        let mut row = self.clone();
        row.notified.extend(late.notified.iter().cloned());
        row.work.runs.extend(&late.work.runs);
        row.work.is_delivered |= late.work.is_delivered;
        row.work.may_have_left |= late.work.may_have_left;
        row.merge_succession(late);
        let awaited = late.work.places.iter().filter(|one| {
            !self.work.places.contains(one)
                && crate::routes::wait_for_run(state, &one.account, &one.file.path).is_some()
        });
        row.work.places.extend(awaited.cloned());
        if !late.answers.routes.is_empty() {
            row.answers.merge(&late.answers);
        }
        row
    }

    pub(crate) fn restore(mut self, state: &mut State, node: NodeId) {
        self.answers.started = self.answers.started.min(self.answers.outcomes.len() as u32);
        let mut row = match state.runs.watches.get(&self.key()) {
            Some(own) => own.merged_with(&self, state),
            None => self,
        };
        row.node = node;
        row.restored_ms = Some(state.clock_ms());
        row.due_ms = 0;
        state.runs.watches.insert(row.key(), row);
    }
}
