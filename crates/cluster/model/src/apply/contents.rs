//! The commands for contents: those that carry another command, and how each holder gives up lost contents.

use crate::as2::As2Change;
use crate::command::{Command, EncodedCommand};
use crate::contents::{
    ContentCommand, Holder, ReferenceId, change_object, contents_written, drop_replica, is_available, replica_added,
    replica_lost,
};
use crate::encryption::Ciphertext;
use crate::ids::BlobId;
use crate::inventory::{Reference, find_reference};
use crate::payload::Payload;
use crate::runs::RunChange;
use crate::{
    ArchiveSelection, ChangeRun, EventAction, EventEnd, EventId, EventState, FileCommand, NoSuchBlob, NoSuchEvent,
    NoSuchIntegration, ObjectChange, Outcome, Rejection, State, WorkFile, WrongEventState, encryption, file_archive,
    grants, history, recovery, runs, uploads,
};

impl ContentCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::RemoveUnavailable { reference } => remove_unavailable(state, *reference),
            Self::ReplicaAdded { blob, node } => replica_added(state, *blob, *node),
            Self::ReplicaLost { blob, node } => replica_lost(state, *blob, *node),
            Self::DropReplica { blob, node, verified } => drop_replica(state, *blob, *node, verified),
            Self::ContentsWritten { node, contents } => contents_written(state, *node, contents),
            Self::ChangeObject { change: ObjectChange::Copied { site } | ObjectChange::Begun { site }, .. }
                if !state.integrations.contains(site) =>
            {
                Err(NoSuchIntegration { name: site.clone() }.into())
            }
            Self::ChangeObject { blob, change, now_ms } => change_object(state, *blob, change, *now_ms),
        }
    }
}

/// The id of the contents that a command introduces, if they may be encrypted.
fn encrypted_contents(command: &Command) -> Option<BlobId> {
    match command {
        Command::Runs(ChangeRun(ChangeRun { change: RunChange::HoldResult { result, .. }, .. })) => {
            Some(result.file.blob)
        }
        Command::Runs(ChangeRun(ChangeRun { change: RunChange::As2 { change, .. }, .. })) => match &**change {
            As2Change::Sealed { envelope, .. } => Some(envelope.blob),
            _ => None,
        },
        _ => Some(command.named_contents()?.0),
    }
}

pub(crate) fn with_contents(
    state: &mut State,
    ciphertext: Option<Ciphertext>,
    carried: Option<&Payload>,
    command: &EncodedCommand,
) -> Result<Outcome, Rejection> {
    let command = command.decode().ok_or(Rejection::NestedCommand)?;
    let stored = match ciphertext {
        Some(ciphertext) => encrypted_contents(&command).map(|blob| (blob, ciphertext.length)),
        None => command.named_contents(),
    };
    let (blob, length) = stored.ok_or(Rejection::NestedCommand)?;
    if carried.is_some_and(|bytes| bytes.len() as u64 != length) {
        return Err(Rejection::NestedCommand);
    }
    if state.contents.has_contents(blob) {
        return state.dispatch(&command);
    }
    // A repeated command gets its first answer, even if the file and its key are gone by now.
    if let Some(ciphertext) = ciphertext.filter(|_| !encryption::was_committed(state, blob)) {
        state.encryption.data_key(ciphertext.key)?;
    }
    let outcome = state.dispatch(&command)?;
    if let Some(ciphertext) = ciphertext {
        state.contents.note_encrypted(blob, ciphertext);
    }
    if let Some(bytes) = carried {
        state.contents.carry(blob, bytes.clone());
    }
    Ok(outcome)
}

const FAILURE: &str = "cancelled, because the contents of a file were lost";

pub(crate) fn remove_unavailable(state: &mut State, id: ReferenceId) -> Result<Outcome, Rejection> {
    let Reference { blob, holder, name, .. } = find_reference(state, id).ok_or(NoSuchBlob)?;
    if is_available(state, blob) {
        return Err(Rejection::ConditionFailed);
    }
    match holder {
        // `RemoveFile` does this.
        Holder::Folder => Err(NoSuchBlob.into()),
        Holder::Upload(upload) => uploads::cancel_for_administrator(state, &name.ok_or(NoSuchBlob)?.0, upload),
        Holder::Event(event) | Holder::WorkArea(event) => cancel_run(state, event, blob),
        Holder::As2Message(message) => {
            let event = state.as2.outbox().messages.get(&message).ok_or(NoSuchBlob)?.delivery.event();
            cancel_run(state, event, blob)
        }
        Holder::Archive(number) => file_archive::remove_selected(state, &ArchiveSelection::One(number)),
        Holder::Quarantine => delete_from_quarantine(state, blob),
        Holder::Link(link) => {
            grants::drop_lost_file(state, link, blob);
            Ok(Outcome::Done)
        }
        Holder::History => history::give_up_segment(state, blob),
        Holder::LateFile => {
            recovery::unstage(state, blob);
            Ok(Outcome::Done)
        }
    }
}

fn delete_from_quarantine(state: &mut State, blob: BlobId) -> Result<Outcome, Rejection> {
    FileCommand::EndQuarantine { blob, releases: false }.apply(state)
}

/// Ends a run, unless that would pass over a person's decision or drop an intact file.
fn cancel_run(state: &mut State, id: EventId, lost: BlobId) -> Result<Outcome, Rejection> {
    let event = state.queue.events().get(&id).cloned().ok_or(NoSuchEvent { event: id })?;
    let refuse = |words: &str| Err(Rejection::from(WrongEventState { event: id, state: words.to_owned() }));
    if state.runs.hold(id).is_some() || matches!(event.state, EventState::Held { .. }) {
        return refuse("held: decide about it first");
    }
    let is_unknown = matches!(event.state, EventState::OutcomeUnknown { .. });
    if is_unknown || event.doubtful_step().is_some() || state.runs.is_delivery_in_doubt(&event) {
        return refuse("in a step that may have had an effect: resolve or discard it first");
    }
    let would_be_dropped = |one: &WorkFile| {
        is_available(state, one.file.blob) && !runs::is_in_folder(state, &one.account, &one.file.path, one.file.blob)
    };
    let own = event.file().map(|file| WorkFile { account: event.account.clone(), file: file.clone() });
    if state.runs.work_files(&event).iter().chain(&own).any(would_be_dropped) {
        return refuse("working on intact files that lie in no folder: resubmit its transfer, or cancel it");
    }
    runs::act_on_deliveries(state, &event, &EventAction::Cancel)?;
    if matches!(event.state, EventState::Leased(_)) {
        state.header.totals.leases_lost += 1;
        runs::record_spare_reports(state, &event);
    }
    runs::finish_event(state, id, EventEnd::Cancelled, Some(FAILURE));
    // The end of a run moves its unscanned files there.
    if state.files.quarantine().get(&lost).is_some_and(|row| row.event == id) {
        return delete_from_quarantine(state, lost);
    }
    Ok(Outcome::Done)
}
