//! The closing mail about a held or failed answer. An answer ends independently of the file that it is about.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::answers::route_for;
use super::mails::{ClosingMail, NotifiedPerson, is_being_sent, line_of, queue_closing_mail};
use super::watch::{FileOutcome, OutcomeKey, OutcomeWatch};
use crate::grants;
use crate::ids::EventId;
use crate::queue::EventEnd;
use crate::state::State;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AnswerEnd {
    Completed,
    GivenUp,
    /// A late receipt has disproved the answer, and no route corrects it.
    Disproved,
    /// A late receipt has disproved the answer, and a route corrects it.
    Corrected,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct AnswerNotice {
    to: NotifiedPerson,
    /// The outcome that the answer reports.
    outcome: FileOutcome,
    /// The last event that has told the person.
    mail: EventId,
    end: Option<AnswerEnd>,
}

/// At most one notice for each person and answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct AnswerNotices(Vec<AnswerNotice>);

/// A row without notices keeps its digest from snapshots of version 39.
impl Hash for AnswerNotices {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        for notice in &self.0 {
            notice.hash(hasher);
        }
    }
}

impl AnswerNotices {
    fn add(&mut self, notice: AnswerNotice) {
        match self.0.iter_mut().find(|known| known.to == notice.to && known.outcome == notice.outcome) {
            Some(known) => {
                known.mail = notice.mail;
                known.end = known.end.or(notice.end);
            }
            None => self.0.push(notice),
        }
    }

    pub(super) fn merge(&mut self, late: &Self) {
        for notice in &late.0 {
            self.add(notice.clone());
        }
    }

    pub(super) fn keep_late(&mut self, is_late_event: &dyn Fn(EventId) -> bool) {
        self.0.retain(|notice| is_late_event(notice.mail));
    }

    pub(super) fn owes_mail(&self) -> bool {
        self.0.iter().any(|notice| notice.end.is_some())
    }
}

/// Records that the event `mail` is going to tell a person of trouble with the row's open answer.
pub(super) fn note_answer_mail(state: &mut State, key: &OutcomeKey, mail: EventId, person: &NotifiedPerson) {
    state.runs.watches.update(key, |row| {
        if let Some(outcome) = row.answers.last_started() {
            row.answers.notices.add(AnswerNotice { to: person.clone(), outcome, mail, end: None });
        }
    });
}

pub(super) fn note_answer_end(state: &mut State, key: &OutcomeKey, end: EventEnd) {
    let end = if end == EventEnd::Completed { AnswerEnd::Completed } else { AnswerEnd::GivenUp };
    state.runs.watches.update(key, |row| {
        let outcome = row.answers.last_started();
        for notice in row.answers.notices.0.iter_mut().filter(|notice| Some(notice.outcome) == outcome) {
            notice.end = notice.end.filter(|known| *known == AnswerEnd::Corrected).or(Some(end));
        }
    });
}

/// Tells the operators if the sender was answered `accepted`, and whether a route answers the `correction`.
pub(super) fn note_disproved_answer(state: &State, row: &mut OutcomeWatch, correction: FileOutcome) {
    let is_answered = |outcome| route_for(state, &row.account, &row.answers.routes, outcome).is_some();
    if !is_answered(FileOutcome::Accepted) {
        return;
    }
    let end = Some(if is_answered(correction) { AnswerEnd::Corrected } else { AnswerEnd::Disproved });
    let Some(server) = grants::mail_server(state) else { return };
    for address in grants::operator_addresses(state) {
        let to = NotifiedPerson { server: server.to_owned(), address: address.to_owned(), is_partner: false };
        // This mail replaces the closing one.
        if row.notified.remove(&to) {
            row.answers.corrections.told.insert(to.clone());
        }
        row.answers.notices.add(AnswerNotice { to, outcome: correction, mail: EventId(0), end });
    }
}

/// If the queue is full, the row keeps the notice.
pub(super) fn queue_answer_mails(state: &mut State, row: &mut OutcomeWatch) {
    for notice in std::mem::take(&mut row.answers.notices.0) {
        let is_due = notice.end.is_some() && !is_being_sent(state, notice.mail);
        let files = vec![line_of(row)];
        let mail = ClosingMail {
            to: notice.to.clone(),
            outcome: notice.outcome,
            files,
            answer_end: notice.end,
            are_stranded: false,
        };
        if !(is_due && queue_closing_mail(state, &row.account, &mail, row.node)) {
            row.answers.notices.0.push(notice);
        }
    }
}
