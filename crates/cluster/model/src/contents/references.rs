//! The one list of everything that holds contents. Backups, recoveries, the doctor and the list of lost files read it.
//!
//! The invariants compare the list with the reference counts, so every test that uses a new holder fails until the holder is listed here.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::lost::ReferenceId;
use crate::{
    AccountName, ArchivedFile, As2DispatchId, BlobId, EventId, EventRecord, FilePath, FileRecord, FileSubject, GrantId,
    State, TransferId, UploadId,
};

/// The row that holds a reference to contents. Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Holder {
    /// A name in an account's folders.
    Folder,
    /// An unfinished upload, with one reference for each part.
    Upload(UploadId),
    /// The event that a file has started.
    Event(EventId),
    /// The files that a run works on, and the results of its current step.
    WorkArea(EventId),
    /// A sealed message that waits to be sent, or for its receipt.
    As2Message(As2DispatchId),
    Archive(u64),
    Quarantine,
    /// A link that a `share` step has made.
    Link(GrantId),
    /// A segment of the history, or a blob that is about to become one.
    History,
    /// Contents that were copied from an old site, and that no restored file names yet.
    LateFile,
}

impl Holder {
    /// The name of the kind in reports and in the REST API.
    pub fn kind(self) -> &'static str {
        match self {
            Self::Folder => "file",
            Self::Upload(_) => "unfinished-upload",
            Self::Event(_) | Self::WorkArea(_) => "event",
            Self::As2Message(_) => "as2-message",
            Self::Archive(_) => "archive",
            Self::Quarantine => "quarantine",
            Self::Link(_) => "link",
            Self::History => "history",
            Self::LateFile => "late-file",
        }
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder => formatter.write_str("in a folder"),
            Self::Upload(_) => formatter.write_str("part of an upload"),
            Self::Event(event) => write!(formatter, "event {event}"),
            Self::WorkArea(event) => write!(formatter, "run of event {event}"),
            Self::As2Message(id) => write!(formatter, "AS2 message {}", id.local_part()),
            Self::Archive(number) => write!(formatter, "archived file {number}"),
            Self::Quarantine => formatter.write_str("in quarantine"),
            Self::Link(id) => write!(formatter, "link {id}"),
            Self::History => formatter.write_str("segment of the history"),
            Self::LateFile => formatter.write_str("late file that is being restored"),
        }
    }
}

/// One counted reference to contents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference {
    /// The contents as the holder names them. [`Contents::blob_of`](super::Contents::blob_of) gives the stored blob.
    pub blob: BlobId,
    pub holder: Holder,
    /// The account and the path. Segments and staged late files have none.
    pub name: Option<(AccountName, FilePath)>,
    /// The length in clear.
    pub length: u64,
    /// The transfer that brought the file, or the one from which a step made it.
    pub transfer: Option<TransferId>,
}

impl Reference {
    fn in_folder((account, path, file): (&AccountName, FilePath, &FileRecord)) -> Self {
        let name = Some((account.clone(), path));
        Self { blob: file.blob, holder: Holder::Folder, name, length: file.length, transfer: Some(file.transfer) }
    }

    fn to_file(holder: Holder, account: &AccountName, file: &FileSubject) -> Self {
        let name = Some((account.clone(), file.path.clone()));
        Self { blob: file.blob, holder, name, length: file.length, transfer: Some(file.transfer) }
    }

    fn of_event(row: &EventRecord) -> Option<Self> {
        Some(Self::to_file(Holder::Event(row.id), &row.account, row.file()?))
    }

    fn archived(number: u64, row: &ArchivedFile) -> Self {
        let name = Some((row.account.clone(), row.path.clone()));
        Self { blob: row.blob, holder: Holder::Archive(number), name, length: row.length, transfer: Some(row.transfer) }
    }

    /// Whether the contents are a copy that is not in use yet. Their loss costs no data.
    pub fn is_staged(&self, state: &State) -> bool {
        self.holder == Holder::LateFile
            || (self.holder == Holder::History && state.history.segment(self.blob).is_none())
    }

    fn nameless(state: &State, holder: Holder, blob: BlobId) -> Self {
        let length = state.contents.clear_digest(blob).map_or(0, |(length, _)| length);
        Self { blob, holder, name: None, length, transfer: None }
    }
}

/// Formats as `alice/in/a` or `alice/in/a (archived file 7)`.
impl fmt::Display for Reference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.name, self.holder) {
            (Some((account, path)), Holder::Folder) => write!(formatter, "{account}/{path}"),
            (Some((account, path)), holder) => write!(formatter, "{account}/{path} ({holder})"),
            (None, Holder::History) => write!(formatter, "segment {} of the history", self.blob),
            (None, holder) => write!(formatter, "{} ({holder})", self.blob),
        }
    }
}

/// Every reference to contents, those of folders first. The walk takes seconds for millions of files.
pub fn references(state: &State) -> impl Iterator<Item = Reference> {
    state.files.iter().map(Reference::in_folder).chain(references_outside_folders(state))
}

/// The rest of [`references`], for callers that page through the folders or know their totals.
pub fn references_outside_folders(state: &State) -> impl Iterator<Item = Reference> {
    let events = state.queue.events().values().filter_map(Reference::of_event);
    let archived = state.archive.iter().map(|(number, row)| Reference::archived(*number, row));
    let segments = state.history.contents().map(move |blob| Reference::nameless(state, Holder::History, blob));
    passing_references(state).chain(events).chain(archived).chain(segments)
}

/// Looks up a reference outside the folders, without a walk over the large tables.
pub fn find_reference(state: &State, id: ReferenceId) -> Option<Reference> {
    let found = match id.holder {
        Holder::Event(event) => Reference::of_event(state.queue.events().get(&event)?),
        Holder::Archive(number) => Some(Reference::archived(number, state.archive.get(&number)?)),
        Holder::History => state.history.holds(id.blob).then(|| Reference::nameless(state, id.holder, id.blob)),
        _ => passing_references(state).find(|one| one.id() == id),
    };
    found.filter(|one| one.id() == id)
}

/// The references of all holders but the large ones: folders, events, the archive and the history.
pub(super) fn passing_references(state: &State) -> impl Iterator<Item = Reference> {
    // The pattern names every subject, so that a new one does not compile until it is decided here.
    #[rustfmt::skip]
    let State {
        files, uploads, queue, runs, as2, grants, recovery, archive: _, history: _,
        header: _, members: _, trust: _, parameters: _, partners: _, administrators: _, approvals: _, configuration: _,
        contents: _, encryption: _, routes: _, integrations: _, transfers: _, tracking: _, audit: _, expectations: _,
        guards: _, gate: _, reviews: _, migration: _, backlog: _, limits: _, is_repaired: _,
    } = state;
    let parts = uploads.iter().flat_map(|((account, id), upload)| {
        upload.parts.iter().map(move |part| Reference {
            blob: part.blob,
            holder: Holder::Upload(*id),
            name: Some((account.clone(), upload.path.clone())),
            length: part.length,
            transfer: None,
        })
    });
    let work_areas = (runs.files().iter().flat_map(|(event, files)| files.iter().map(move |one| (*event, one))))
        .chain(runs.results().iter().map(|((event, _), one)| (*event, one)))
        .map(|(event, one)| Reference::to_file(Holder::WorkArea(event), &one.account, &one.file));
    let messages = as2.outbox().messages.iter().filter_map(move |(id, row)| {
        let envelope = row.envelope.as_ref()?;
        let event = queue.events().get(&row.delivery.event());
        let name = event.map(|event| (event.account.clone(), row.sealed.name.clone()));
        let transfer = row.transfers.first().copied();
        Some(Reference {
            blob: envelope.blob,
            holder: Holder::As2Message(*id),
            name,
            length: envelope.length,
            transfer,
        })
    });
    let quarantined = files.quarantine().values().map(|row| &row.original);
    let quarantined = quarantined.map(|one| Reference::to_file(Holder::Quarantine, &one.account, &one.file));
    let linked = grants.iter().flat_map(|(id, grant)| {
        grant.kept_files().map(move |file| Reference::to_file(Holder::Link(*id), &grant.account, file))
    });
    let late = recovery.late().staged.iter().map(move |(blob, _)| Reference::nameless(state, Holder::LateFile, *blob));
    parts.chain(work_areas).chain(messages).chain(quarantined).chain(linked).chain(late)
}
