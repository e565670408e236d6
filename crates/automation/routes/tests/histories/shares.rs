//! The account that collects payments from the senders' shared folders. A download passes no gate, so the reader checks the folders
//! after each action and each move of a worker. The reader leaves the files in place, and remembers their names.

use std::collections::BTreeSet;

use flotilla_model::*;

use crate::action::FileNumber;
use crate::flows::{Flow, Receiver, Sender};
use crate::rules::{Cause, Rule};
use crate::worker::Worker;
use crate::world::World;

/// A file under one of its names, as the reader sees it.
pub(crate) type SharedName = (FilePath, FileNumber);

fn reader() -> AccountName {
    Receiver::Reader.name().parse().unwrap()
}

fn group() -> GroupName {
    "readers".parse().unwrap()
}

impl World {
    pub(crate) fn add_reader(&mut self) {
        if self.setup.flow.shared_folder().is_some() {
            self.share_folders_of(&Sender::ALL);
            self.add_account(reader(), StoredSetting::Groups(vec![group()]));
        }
    }

    /// Ends all other shares. The reader sees each folder under the name of its owner.
    pub(crate) fn share_folders_of(&mut self, senders: &[Sender]) {
        let Some(folder) = self.setup.flow.shared_folder() else { return };
        let shares = senders.iter().map(|sender| SharedFolder {
            name: FilePath::parse(sender.account().as_str()).unwrap(),
            owner: sender.account(),
            folder: FilePath::parse(folder).unwrap(),
            rights: vec![Right::List, Right::Read],
        });
        let change = PutPartnerGroup {
            name: group(),
            settings: vec![StoredSetting::SharedFolders(shares.collect())],
            quota_bytes: None,
            quota_files: None,
            expected_version: None,
            now_ms: self.now_ms,
        };
        self.propose(PartnerCommand::PutPartnerGroup(change)).unwrap();
    }

    /// Includes the files that are withheld.
    fn shared_names(&self) -> BTreeSet<SharedName> {
        let mut names = BTreeSet::new();
        let Some(folder) = self.setup.flow.shared_folder() else { return names };
        for owner in Sender::ALL.map(Sender::account) {
            for (path, file) in self.listing(&owner) {
                if let Some(rest) = path.as_str().strip_prefix(folder) {
                    names.insert((FilePath::parse(&format!("{owner}{rest}")).unwrap(), file));
                }
            }
        }
        names
    }

    /// Pays each readable file whose name is new to the reader.
    pub(crate) fn collect_from_shares(&mut self) {
        let present = self.shared_names();
        for name in present.iter().cloned() {
            let (path, file) = &name;
            if self.collected.contains(&name) || self.state.withheld_in_share(&reader(), path.as_str()).is_some() {
                continue;
            }
            // A rename is no delivery. The cluster refuses it once a download is on record.
            let is_former_name = |other: &SharedName| other.1 == *file && !present.contains(other);
            if self.ledger.file(*file).causes.contains(&Cause::Move) && self.collected.iter().any(is_former_name) {
                self.collected.insert(name);
                continue;
            }
            let mut bars = self.ledger.bars(*file, self.now_ms);
            // The folder of a disabled sender is closed. Its files count now, because they are readable as soon as it reopens.
            if self.setup.flow == Flow::SharedUploads && !self.state.allows(&reader(), Right::Read, path.as_str()) {
                bars.retain(|rule| *rule != Rule::NoFileOfStoppedSender);
            }
            self.ledger.note_arrival(*file, Receiver::Reader, path, &bars);
            self.ledger.file_mut(*file).confirmed_by.insert(Receiver::Reader);
            self.collected.insert(name);
        }
    }

    /// The reader has collected an imported file from the former server.
    pub(crate) fn note_imported_name(&mut self, file: FileNumber) {
        self.collected.extend(self.shared_names().into_iter().filter(|(_, other)| *other == file));
    }

    /// A name that the step adds is a new payment, even if a lost period had the same name.
    pub(crate) fn copy_to_share(&mut self, worker: &Worker, change: RunChange) -> Result<(), WorkEnd> {
        let before = self.shared_names();
        self.change(worker, change)?;
        let after = self.shared_names();
        for name in after.difference(&before) {
            self.collected.remove(name);
        }
        if after == before {
            self.note_renewal(worker, &worker.event.account);
        }
        Ok(())
    }
}
