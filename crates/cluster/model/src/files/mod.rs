//! The namespace: each account's files and folders. The bytes that they name are in `contents`.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `file`, `folder`, `tree`, `shared_folder` | files, folders and their trees |
//! | `implied_folders` | folders that the settings name, and the names that they accept |
//! | `storing`, `entries` | storing, renaming, copying and removing |
//! | `moved_folders` | folders that are moved or copied to a place which a route serves |
//! | `moved_transfers` | the paths of transfers after a large folder has moved |
//! | `arrival`, `arrivals` | the one way in for files, and its record |
//! | `numbering`, `unicode_names` | names during an upload; unused names; equivalent names |
//! | `budget` | limits on an account's share of the state |
//! | `lock` | WebDAV locks |
//! | `expiries` | files that are kept for a limited time |
//! | `quarantine` | files that await a scan, and rejected files |
//! | `leftovers` | earlier files that would block the name of an upload |
//! | `routing` | the route of an arriving file |
//! | `handing_in` | files that are moved to a place which another route serves |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod arrival;
mod arrivals;
mod budget;
mod command;
mod entries;
mod expiries;
mod file;
mod folder;
mod handing_in;
mod implied_folders;
mod leftovers;
mod lock;
mod moved_folders;
mod moved_transfers;
mod numbering;
mod quarantine;
mod rejection;
mod routing;
mod shared_folder;
pub(crate) mod snapshot;
mod storing;
mod tree;
mod unicode_names;

use std::ops::Deref;
use std::sync::Arc;

use crate::correction::Correction;
use crate::ids::BlobId;
use crate::indexed_table::IndexedTable;
use crate::table::Table;

pub use crate::parameters::{TemporaryNames, temporary_names};
pub use crate::properties::Properties;
pub use arrival::{ArrivalNotes, Receiver, WayIn, name_before_numbering};
pub(crate) use arrival::{Provenance, path_before_numbering};
pub(crate) use arrivals::{Arrival, arrive};
pub(crate) use budget::{check_growth, check_time};
pub use command::{
    ChangeProperties, CopyEntry, FileCommand, FileStored, MoveEntry, PutCondition, RenameBasis, Replaces, StoreFile,
};
pub use entries::plain_rename;
pub(crate) use entries::route_renamed;
pub(crate) use entries::{
    add_folder, check_new_folder, check_room_of, date_folder, forget_download, keeping, make_folder, note_download,
    remove_folder, replace,
};
pub(crate) use expiries::{
    ExpiryKey, FileExpiry, count_expired_files, expire_after, expire_files, prolong_expiries, restore_expiry,
};
pub use file::{FileRecord, TIME_MAX_MS, Usage};
pub use folder::{Entry, Folder, FolderRecord};
pub(crate) use folder::{Extent, FolderMode, OwnedBlobWalk, Walk};
pub use implied_folders::check_name;
pub(crate) use implied_folders::{name_limits, occupant};
pub(crate) use lock::forget_locks;
pub use lock::{Lock, LockToken, Locks};
pub(crate) use moved_transfers::{MovedFolder, follow_folder};
pub use numbering::free_name;
pub(crate) use numbering::{NUMBERED_MAX, Numbering, free_number, unused_name};
pub use quarantine::QuarantinedFile;
pub(crate) use quarantine::{expire_quarantine, may_have_names, quarantine_late_file, quarantine_unscanned, scanned};
pub use rejection::FileRejection;
pub(crate) use routing::{Routing, check_plan, plan_route};
pub(crate) use shared_folder::{OwnedPath, check_unshared, shares_folder};
pub use shared_folder::{SharedFolder, place_of};
pub use storing::check_room_for_file;
pub(crate) use storing::{
    EMPTY_FILE_DELAY_MS, add_contents, check_file, check_target_besides, drop_file, drop_file_at, record_file,
    store_file,
};
pub use tree::FileTree;
pub(crate) use tree::FlatRecord;
pub use unicode_names::spelled;

/// The accounts' files, readable as a tree, with their locks and expiries, and the quarantine.
#[derive(Clone, Default)]
pub struct Files {
    tree: FileTree,
    locks: Locks,
    /// Files that are kept for a limited time, the earliest first. A row may outlive its file.
    expiries: Table<ExpiryKey, FileExpiry>,
    /// Where the search for expiries without a file continues. At most one row.
    expiry_sweep: Table<(), ExpiryKey>,
    quarantine: IndexedTable<BlobId, QuarantinedFile>,
}

impl Files {
    pub fn locks(&self) -> &Locks {
        &self.locks
    }

    pub(crate) fn expiries(&self) -> &Table<ExpiryKey, FileExpiry> {
        &self.expiries
    }

    pub fn quarantine(&self) -> &Table<BlobId, QuarantinedFile> {
        &self.quarantine
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        let is_affected = |entry: &Entry| match entry {
            Entry::File(file) => by.covers(file.arrived_ms) || file.fetched_ms.is_some_and(|at_ms| by.covers(at_ms)),
            Entry::Folder(folder) => by.covers(folder.record.modified_ms),
        };
        let redate = |entry: &mut Entry| match entry {
            Entry::File(file) => {
                [&mut file.arrived_ms].into_iter().chain(&mut file.fetched_ms).for_each(|at_ms| by.redate(at_ms));
            }
            Entry::Folder(folder) => by.redate(&mut Arc::make_mut(folder).record.modified_ms),
        };
        for (account, former) in self.tree.clone().tops() {
            self.tree.change(account, |top| {
                by.redate(&mut top.record.modified_ms);
                let mut walk = Walk::of(former);
                while walk.any(is_affected) {
                    top.change(walk.path(), redate);
                }
            });
        }
        // An expiry moves only as far as its file's date, so it is rather late than early.
        for (key, expiry) in self.expiries.clone().iter().filter(|(_, row)| by.covers(row.arrived_ms)) {
            self.expiries.remove(key);
            let mut key = key.clone();
            let mut expiry = *expiry;
            let due_after_ms = key.0.saturating_sub(expiry.arrived_ms);
            by.redate(&mut expiry.arrived_ms);
            key.0 = expiry.arrived_ms + due_after_ms;
            self.expiries.insert(key, expiry);
        }
        let mut locks = Table::clone(&self.locks);
        locks.change_all(|row| by.shift(&mut row.expires_ms));
        self.locks = locks.into();
        self.quarantine.change_all(|row| by.redate(&mut row.since_ms));
    }
}

impl Deref for Files {
    type Target = FileTree;

    fn deref(&self) -> &Self::Target {
        &self.tree
    }
}
