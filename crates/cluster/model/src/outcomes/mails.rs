//! The mail that reports the end of a file to each person who was told of its hold or its failure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::answer_notices::{AnswerEnd, note_answer_mail};
use super::facts::has_fallback;
use super::watch::{FileOutcome, OutcomeKey, OutcomeWatch, watch_of_answer};
use crate::holds;
use crate::ids::{EventId, NodeId, TransferId};
use crate::names::AccountName;
use crate::queue::{self, EventRecord, EventState, FileSubject, MailKind};
use crate::routes::{ActionKind, Route, Step};
use crate::runs::WorkFile;
use crate::state::State;
use crate::step_report::StepResult;
use crate::text::shortened_to;

const MAIL: MailKind = MailKind { kind: "file.ended", lane: "held-files", is_alarm: false };
/// This many paths of this length fit into the data of one event.
const FILES_PER_MAIL: usize = 100;
const PATH_BYTES_MAX: usize = 255;

/// The recipient of a mail about a hold or a failure.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NotifiedPerson {
    pub server: String,
    pub address: String,
    pub is_partner: bool,
}

/// The data of the mail's event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClosingMail {
    pub to: NotifiedPerson,
    pub outcome: FileOutcome,
    /// Each file with the path under which it arrived.
    pub files: Vec<(TransferId, String)>,
    /// Set if the mail is about the answer that reports `outcome`, and not about the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer_end: Option<AnswerEnd>,
    /// The files have missed their schedule, but can still be delivered.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub are_stranded: bool,
}

impl ClosingMail {
    pub fn of(event: &EventRecord) -> Option<Self> {
        let data = event.data().filter(|_| is_closing_mail(event))?;
        serde_json::from_slice(&data.read().ok()?).ok()
    }
}

pub(crate) fn is_closing_mail(event: &EventRecord) -> bool {
    event.kind.name() == MAIL.kind
}

/// The received and imported files that a mail about this event concerns.
pub fn reported_transfers(state: &State, event: &EventRecord) -> Vec<TransferId> {
    let mut files = holds::transfers_held_by(state, event);
    files.retain(|file| {
        file.0 != 0 && *file != TransferId::IMPORTED && state.transfer(*file).is_none_or(|row| !row.is_run())
    });
    files
}

/// No row has followed the file so far, so earlier deliveries are assumed unless its transfer rules them out.
fn may_have_left_before(state: &State, run: &EventRecord, file: TransferId) -> bool {
    let Some(transfer) = state.transfer(file) else { return true };
    let notes = state.runs.run_notes(run.id);
    let has_report = transfer.steps.iter().any(|report| match report.kind.as_str() {
        "webhook" | "command" => true,
        "send" | "publish" | "share" => matches!(report.result, StepResult::Succeeded { .. }),
        _ => false,
    });
    has_report
        || run.file().is_none()
        || crate::transfers::has_reached_account(state, transfer)
        || run.route.steps.iter().take(state.runs.open_step(run) as usize + 1).any(Step::has_several_destinations)
        || notes.is_some_and(|notes| notes.repeats_processed)
        || (state.runs.run_failure(run.id).is_some() && has_fallback(run))
}

/// Records that the event `mail` is going to tell a person of the hold or the failure of the event `about`.
pub(crate) fn note_mail(state: &mut State, mail: &EventRecord, about: EventId, person: &NotifiedPerson) {
    let Some(event) = state.queue.events().get(&about) else { return };
    if let Some(key) = watch_of_answer(state, event.run_id()).map(OutcomeWatch::key) {
        return note_answer_mail(state, &key, mail.id, person);
    }
    let files = reported_transfers(state, event);
    let run = state.queue.events().get(&event.run_id()).unwrap_or(event).clone();
    let present: BTreeMap<_, _> = state.runs.work_files(&run).into_iter().map(|one| (one.file.transfer, one)).collect();

    for id in files {
        let new_watch = || {
            // A file from another account is known here only by its present name.
            let arrived = state.transfer(id).filter(|row| row.account == run.account).map(|row| FileSubject {
                path: row.path.clone(),
                blob: row.blob,
                length: row.length,
                sha256: row.sha256,
                transfer: id,
            });
            let is_of_receiver = arrived.is_none();
            let file = arrived.or_else(|| present.get(&id).map(|one| one.file.clone()))?;
            let mut row =
                OutcomeWatch::new(WorkFile { account: run.account.clone(), file }, run.created_ms, run.origin);
            row.is_of_receiver = is_of_receiver;
            row.work.places.extend(present.get(&id).cloned());
            row.work.may_have_left = may_have_left_before(state, &run, id);
            Some(row)
        };
        let key = (id, run.account.clone());
        let Some(mut row) = state.runs.watches.get(&key).cloned().or_else(new_watch) else { continue };
        row.work.runs.entry(run.id).or_insert(true);
        row.notified.insert(person.clone());
        row.mail = Some(mail.id);
        state.runs.watches.insert(key, row);
    }
}

fn route_to(person: &NotifiedPerson) -> Route {
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    let settings =
        format!(r#"{{"type":"notify","mail":{},"to":[{}]}}"#, quoted(&person.server), quoted(&person.address));
    Route { steps: vec![Step::Action { kind: ActionKind::Notify, settings }], ..Route::default() }
}

pub(super) fn line_of(row: &OutcomeWatch) -> (TransferId, String) {
    (row.file.transfer, shortened_to(row.file.path.to_string(), PATH_BYTES_MAX))
}

/// A closing mail must not overtake the mail about the hold.
pub(super) fn is_being_sent(state: &State, mail: EventId) -> bool {
    state.queue.events().get(&mail).is_some_and(|mail| matches!(mail.state, EventState::Leased(_)))
}

/// Returns whether the queue had room.
pub(super) fn queue_closing_mail(state: &mut State, account: &AccountName, mail: &ClosingMail, node: NodeId) -> bool {
    let Ok(data) = serde_json::to_string(mail) else { return false };
    let now_ms = state.clock_ms();
    queue::queue_mail(state, MAIL, account, now_ms, data, route_to(&mail.to), node).is_ok()
}

/// Files that end together share a mail. If the queue is full, their rows keep the recipient.
pub(super) fn queue_closing_mails(state: &mut State, ended: &[(OutcomeKey, FileOutcome)]) {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (key, outcome) in ended {
        let Some(row) = state.runs.watches.get(key) else { continue };
        for person in &row.notified {
            let news = (*outcome, !row.answers.is_closed);
            groups.entry((row.account.clone(), person.clone(), news, row.node)).or_default().push(line_of(row));
        }
    }

    for ((account, person, (outcome, are_stranded), node), all) in groups {
        for files in all.chunks(FILES_PER_MAIL) {
            let mail =
                ClosingMail { to: person.clone(), outcome, files: files.to_vec(), answer_end: None, are_stranded };
            if !queue_closing_mail(state, &account, &mail, node) {
                return;
            }
            for (file, _) in files {
                let key = (*file, account.clone());
                let is_unproven = outcome == FileOutcome::Accepted && super::corrections::awaits_receipt(state, *file);
                state.runs.watches.update(&key, |row| {
                    row.notified.remove(&person);
                    let may_change = !row.answers.is_closed || row.succession.unaccepted > 0;
                    if is_unproven || may_change || row.answers.corrections.is_refused {
                        row.answers.corrections.told.insert(person.clone());
                    }
                });
            }
        }
    }
}
