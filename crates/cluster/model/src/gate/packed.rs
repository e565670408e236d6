//! Archives that a step has made of several guarded files. Such an archive carries the transfer of only one, but stands for all of them,
//! also in later runs.

use std::borrow::Cow;

use super::Gate;
use super::verdicts::mark_if_awaited;
use crate::files::FileRecord;
use crate::ids::{BlobId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::FileSubject;
use crate::runs::WorkFile;
use crate::state::State;
use crate::transfers::Undelivered;

impl Gate {
    /// The other files in these contents of `carrier`.
    pub(crate) fn packed_in(&self, carrier: TransferId, contents: BlobId) -> impl Iterator<Item = TransferId> {
        self.standings.get(&carrier).and_then(|row| row.packed.get(&contents)).into_iter().flatten().copied()
    }

    /// Whether the entry is a form of the file, or an archive with it.
    pub(crate) fn is_contained_in(&self, file: TransferId, entry: &FileRecord) -> bool {
        let packed = || self.standings.get(&entry.transfer)?.packed.get(&entry.blob);
        entry.transfer == file || packed().is_some_and(|others| others.contains(&file))
    }
}

/// The files, followed by each archive once more for each other file in it.
pub(crate) fn with_packed<'a>(state: &State, files: &'a [WorkFile]) -> Cow<'a, [WorkFile]> {
    let mut all = Cow::Borrowed(files);
    for WorkFile { account, file } in files {
        for transfer in state.gate.packed_in(file.transfer, file.blob) {
            all.to_mut().push(WorkFile { account: account.clone(), file: FileSubject { transfer, ..file.clone() } });
        }
    }
    all
}

/// The archive's entry once for each other file in it.
pub(crate) fn packed_records(state: &State, archive: &FileRecord) -> Vec<FileRecord> {
    let packed = state.gate.packed_in(archive.transfer, archive.blob);
    packed.map(|transfer| FileRecord { transfer, ..archive.clone() }).collect()
}

/// Marks the other files in an archive that loses this name.
pub(super) fn note_lost_archive(state: &mut State, account: &AccountName, path: &FilePath, archive: &FileRecord) {
    let records = packed_records(state, archive);
    let names: Vec<_> = records.iter().map(|record| (path.clone(), record)).collect();
    if !names.is_empty() {
        mark_if_awaited(state, account, &names, &Undelivered::Gone);
    }
}
