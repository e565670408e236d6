//! Compares the folders before and after a test. The work grows with the accounts' files, so call it on a blocking thread.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use flotilla_model::{AccountName, BlobId, EventRecord, FilePath, State, runs};
use flotilla_routes::TestedFiles;

use super::shown;

pub(super) struct Remains {
    pub(super) before: Arc<State>,
    pub(super) after: Arc<State>,
    pub(super) event: Arc<EventRecord>,
    /// The other accounts that steps have put files into.
    pub(super) targets: BTreeSet<AccountName>,
    /// All contents that the run has worked on.
    pub(super) blobs: BTreeSet<BlobId>,
}

impl Remains {
    /// Returns the files that stay, and those that are removed or replaced.
    pub(super) fn compare(&self) -> (TestedFiles, TestedFiles) {
        let Self { before, after, event, blobs, .. } = self;
        let account = &event.account;
        let owners = self.owners();
        let mut originals = BTreeMap::<BlobId, Vec<FilePath>>::new();
        for one in after.runs.originals(event) {
            originals.entry(one.blob).or_default().push(one.path);
        }
        let is_original = |owner: &AccountName, path: &FilePath, blob: BlobId| {
            originals
                .get(&blob)
                .into_iter()
                .flatten()
                .any(|own| runs::is_same_place(after, (account, own), (owner, path)))
        };
        let stays =
            owners.iter().flat_map(|owner| after.files.files_after(Some(owner), None)).filter(|(owner, path, row)| {
                // An earlier run may have given the same contents other names.
                blobs.contains(&row.blob)
                    && (!runs::is_in_folder(before, owner, path, row.blob) || is_original(owner, path, row.blob))
            });
        let former = owners.iter().flat_map(|owner| before.files.files_after(Some(owner), None));
        let removed = former.filter(|(owner, path, row)| match after.file(owner, path) {
            Some(now) => now.blob != row.blob && blobs.contains(&now.blob),
            None => blobs.contains(&row.blob),
        });
        (
            stays.map(|(owner, path, row)| shown(account, owner, &path, row.length)).collect(),
            removed.map(|(owner, path, row)| shown(account, owner, &path, row.length)).collect(),
        )
    }

    /// A file in a shared folder belongs to the folder's owner.
    fn owners(&self) -> BTreeSet<AccountName> {
        let mut owners = BTreeSet::new();
        for account in self.targets.iter().chain([&self.event.account]) {
            owners.insert(account.clone());
            owners.extend(self.after.settings_of(account).shared_folders().map(|folder| folder.owner.clone()));
        }
        owners
    }
}
