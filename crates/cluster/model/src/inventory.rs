//! The one list of everything that holds contents. Backups, recoveries, the doctor and the list of lost files read it.
//!
//! The invariants compare the list with the reference counts, so every test that uses a new holder fails until the holder is listed here.

use std::collections::BTreeMap;
use std::fmt;

use crate::contents::{Holder, ReferenceId};
use crate::{AccountName, ArchivedFile, BlobId, EventRecord, FilePath, FileRecord, FileSubject, State, TransferId};

/// One counted reference to contents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference {
    /// The contents as the holder names them. [`Contents::blob_of`](Contents::blob_of) gives the stored blob.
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
    pub fn id(&self) -> ReferenceId {
        ReferenceId { holder: self.holder, blob: self.blob }
    }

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
fn passing_references(state: &State) -> impl Iterator<Item = Reference> {
    // The pattern names every subject, so that a new one does not compile until it is decided here.
    #[rustfmt::skip]
    let State {
        files, uploads, queue, runs, as2, grants, recovery, archive: _, history: _,
        header: _, members: _, trust: _, parameters: _, partners: _, administrators: _, approvals: _, configuration: _,
        contents: _, encryption: _, routes: _, integrations: _, transfers: _, tracking: _, audit: _, expectations: _,
        guards: _, gate: _, reviews: _, migration: _, backlog: _, limits: _, is_repaired: _,
        bypasses_gate: _,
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

/// The references of work in progress, by contents. An object store takes only contents that have a further reference: that of a file, the
/// archive or the history.
pub struct PassingReferences(BTreeMap<BlobId, usize>);

impl PassingReferences {
    /// Reads the unfinished uploads, runs, AS2 messages and links, and the quarantine.
    pub fn of(state: &State) -> Self {
        let mut counts = BTreeMap::new();
        passing_references(state).for_each(|one| *counts.entry(one.blob).or_default() += 1);
        Self(counts)
    }

    /// Whether the blobs' rows count exactly the references that exist. If so, no file names contents that lack a row, and nobody has to
    /// look at each file. Reads all blobs and events. False while references wait to be counted.
    pub fn add_up(&self, state: &State) -> bool {
        let of_events = state.queue.events().values().filter(|event| event.file().is_some()).count();
        let lasting = state.files.len() + state.archive.len() + state.history.contents().count();
        let counted: usize = state.contents.values().map(|row| row.references as usize).sum();
        state.contents.recounts().is_empty() && counted == self.0.values().sum::<usize>() + of_events + lasting
    }

    /// Whether the blob has no other references.
    pub fn are_all_of(&self, state: &State, blob: BlobId) -> bool {
        let contents = state.contents.contents_of(blob);
        let passing = self.0.get(&contents).copied().unwrap_or(0) + state.queue.events_of_contents(contents).count();
        state.contents.get(&blob).is_none_or(|row| row.references as usize <= passing)
    }
}
