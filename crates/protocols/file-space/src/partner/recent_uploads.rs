//! Remembers recently stored files. After an upload, clients check the file, set its time, and resend it if it is gone. A route may already
//! have moved the file, so those requests are served from this cache.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use flotilla_model::{AccountName, FilePath, State, TransferId};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{Attributes, Partner};

/// Long enough for a few requests over a slow link. A client that asks later wants to know whether the file is still there.
const LASTS: Duration = Duration::from_secs(10);
/// Beyond this many files, the oldest are evicted early.
const FILES_MAX: usize = 20_000;

type Key = (AccountName, String);

#[derive(Default)]
pub(crate) struct RecentUploads(Mutex<UploadIndex>);

#[derive(Default)]
struct UploadIndex {
    by_name: BTreeMap<Key, RecentUpload>,
    by_age: VecDeque<(Instant, Key)>,
}

struct RecentUpload {
    at: Instant,
    transfer: TransferId,
    attributes: Attributes,
    /// Clients such as rclone may use any connection in their pool. A connection opened later belongs to a different run of the client.
    address: IpAddr,
    last_connection: u64,
}

impl UploadIndex {
    fn add(&mut self, key: Key, file: RecentUpload) {
        while let Some((at, old)) = self.by_age.front()
            && (at.elapsed() >= LASTS || self.by_age.len() >= FILES_MAX)
        {
            if self.by_name.get(old).is_some_and(|file| file.at == *at) {
                self.by_name.remove(old);
            }
            self.by_age.pop_front();
        }
        self.by_age.push_back((file.at, key.clone()));
        self.by_name.insert(key, file);
    }
}

impl Partner {
    /// Records that an upload on this connection was stored, or renamed to its final name.
    pub(super) fn stored(&self, path: &FilePath, transfer: TransferId, attributes: Attributes) {
        let mut memory = self.memory.lock();
        memory.take_reported(path.as_str());
        memory.last_stored = Some(path.clone());
        drop(memory);
        if self.partners.state().transfers.get(&transfer).is_none_or(|row| row.event.is_none()) {
            return self.forget_stored(path.as_str());
        }
        let address = self.client.address;
        let last_connection = self.partners.active_uploads.last_connection();
        let file = RecentUpload { at: Instant::now(), transfer, attributes, address, last_connection };
        self.partners.recent_uploads.0.lock().add((self.account.clone(), path.to_string()), file);
    }

    /// Forgets a file that the client itself removed or renamed.
    pub(super) fn forget_stored(&self, path: &str) {
        self.partners.recent_uploads.0.lock().by_name.remove(&(self.account.clone(), path.to_owned()));
    }

    /// The attributes of a file that a route has moved from this path, with its new time if the client sets one.
    pub(super) fn taken(&self, state: &State, path: &str, modified_ms: Option<u64>) -> Option<Attributes> {
        let mut files = self.partners.recent_uploads.0.lock();
        let file = files.by_name.get_mut(&(self.account.clone(), path.to_owned()))?;
        if !self.may_see(state, file) {
            return None;
        }
        file.attributes.modified_ms = modified_ms.unwrap_or(file.attributes.modified_ms);
        Some(file.attributes)
    }

    /// The files that a route has moved out of a folder, by name. Over FTP, rclone verifies an upload with a listing.
    pub(super) fn taken_from(&self, state: &State, folder: &str) -> Vec<(String, Attributes)> {
        let prefix = if folder.is_empty() { String::new() } else { format!("{folder}/") };
        let files = self.partners.recent_uploads.0.lock();
        let own = files.by_name.range((self.account.clone(), prefix.clone())..);
        let own = own.take_while(|((account, path), _)| *account == self.account && path.starts_with(&prefix));
        let taken = own.filter(|((_, path), file)| {
            !path[prefix.len()..].contains('/')
                && self.may_see(state, file)
                && state.entry(&self.account, path).is_none()
        });
        taken.map(|((_, path), file)| (path[prefix.len()..].to_owned(), file.attributes)).collect()
    }

    fn may_see(&self, state: &State, file: &RecentUpload) -> bool {
        let is_own = file.address == self.client.address && self.connection <= file.last_connection;
        // A refused file must not look stored.
        let is_refused =
            || state.transfers.get(&file.transfer).is_none_or(|row| state.files.quarantine().contains(&row.blob));
        is_own && file.at.elapsed() < LASTS && !is_refused()
    }
}
