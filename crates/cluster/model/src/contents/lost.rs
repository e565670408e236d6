//! Contents that cannot be read, and how each kind of holder gives them up.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::references::{Holder, Reference, find_reference};
use crate::{ArchiveSelection, file_archive, grants, history, queue, recovery, runs, uploads};
use crate::{
    As2DispatchId, BlobId, EventAction, EventEnd, EventId, EventState, FileCommand, GrantId, Member, NoSuchBlob,
    NoSuchEvent, Outcome, Rejection, State, UploadId, WorkFile, WrongEventState,
};

const FAILURE: &str = "cancelled, because the contents of a file were lost";

/// Identifies a reference outside the folders.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReferenceId {
    pub holder: Holder,
    pub blob: BlobId,
}

impl fmt::Display for ReferenceId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (word, number): (&str, u128) = match self.holder {
            Holder::Folder => ("folder", 0),
            Holder::Upload(id) => ("upload", id.0),
            Holder::Event(id) => ("event", id.0.into()),
            Holder::WorkArea(id) => ("run", id.0.into()),
            Holder::As2Message(id) => ("as2", id.0),
            Holder::Archive(number) => ("archive", number.into()),
            Holder::Quarantine => ("quarantine", 0),
            Holder::Link(id) => ("link", id.0.into()),
            Holder::History => ("history", 0),
            Holder::LateFile => ("late", 0),
        };
        write!(formatter, "{word}-{number}-{}", self.blob)
    }
}

impl ReferenceId {
    pub fn parse(text: &str) -> Option<Self> {
        let (word, rest) = text.split_once('-')?;
        let (number, blob) = rest.split_once('-')?;
        let holder = match word {
            "folder" => Holder::Folder,
            "upload" => Holder::Upload(UploadId(number.parse().ok()?)),
            "event" => Holder::Event(EventId(number.parse().ok()?)),
            "run" => Holder::WorkArea(EventId(number.parse().ok()?)),
            "as2" => Holder::As2Message(As2DispatchId(number.parse().ok()?)),
            "archive" => Holder::Archive(number.parse().ok()?),
            "quarantine" => Holder::Quarantine,
            "link" => Holder::Link(GrantId(number.parse().ok()?)),
            "history" => Holder::History,
            "late" => Holder::LateFile,
            _ => return None,
        };
        Some(Self { holder, blob: blob.parse().ok()? })
    }
}

impl Reference {
    pub fn id(&self) -> ReferenceId {
        ReferenceId { holder: self.holder, blob: self.blob }
    }
}

/// Whether a running node, the log or an object store has the contents, according to the state. Every list asks this function.
pub fn is_available(state: &State, contents: BlobId) -> bool {
    let blob = state.contents.blob_of(contents);
    state.contents.get(&blob).is_some_and(|row| {
        let is_sound = !state.contents.unreadable().contains(&blob);
        (is_sound && row.holders.iter().any(|node| state.members.get(node).is_some_and(Member::is_up)))
            || (state.contents.objects().contains(&blob) && !state.contents.lacks_object(blob))
            || state.contents.carried().contains(&blob)
    })
}

pub(super) fn remove_unavailable(state: &mut State, id: ReferenceId) -> Result<Outcome, Rejection> {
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
    queue::finish_event(state, id, EventEnd::Cancelled, Some(FAILURE));
    // The end of a run moves its unscanned files there.
    if state.files.quarantine().get(&lost).is_some_and(|row| row.event == id) {
        return delete_from_quarantine(state, lost);
    }
    Ok(Outcome::Done)
}
