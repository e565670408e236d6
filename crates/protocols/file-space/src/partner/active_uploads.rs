//! Tracks the uploads that this node is receiving. Clients inspect a file while writing it, and reconnect before the node notices that
//! their old connection is dead.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use flotilla_model::AccountName;
use parking_lot::Mutex;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::attempt::UploadAttempt;
use super::{Attributes, VisibleEntry};
use crate::authority::Permit;

/// How long a reconnected client waits for the bytes of its old connection to be stored.
const STORING_TIMEOUT: Duration = Duration::from_secs(10);

type Key = (AccountName, String);

#[derive(Clone, Default)]
pub(crate) struct ActiveUploads(Arc<Mutex<UploadTable>>);

#[derive(Default)]
struct UploadTable {
    uploads: HashMap<Key, Vec<Receiving>>,
    last: u64,
    last_connection: u64,
}

#[derive(Clone)]
struct Receiving {
    id: u64,
    connection: u64,
    attempt: Option<Arc<UploadAttempt>>,
    live_attributes: Arc<LiveAttributes>,
    stop: CancellationToken,
    ended: CancellationToken,
}

/// A file that is being written, as its own account sees it.
#[derive(Default)]
pub struct LiveAttributes {
    pub length: AtomicU64,
    pub modified_ms: AtomicU64,
    /// Whether the client has asked its handle for the size before its first write.
    pub was_asked: AtomicBool,
}

impl LiveAttributes {
    pub fn attributes(&self) -> Attributes {
        Attributes::file(self.length.load(Ordering::Relaxed), self.modified_ms.load(Ordering::Relaxed))
    }

    pub(super) fn set(&self, attributes: Attributes) {
        self.length.store(attributes.length, Ordering::Relaxed);
        self.modified_ms.store(attributes.modified_ms, Ordering::Relaxed);
    }
}

/// Represents an upload from its start until its bytes are stored.
pub(super) struct UploadRegistration {
    active_uploads: ActiveUploads,
    key: Key,
    receiving: Receiving,
}

fn key(permit: &Permit) -> Key {
    (permit.account().clone(), permit.path().to_owned())
}

impl ActiveUploads {
    /// Returns a number higher than that of any earlier connection on this node.
    pub(super) fn next_connection(&self) -> u64 {
        let mut known = self.0.lock();
        known.last_connection += 1;
        known.last_connection
    }

    pub(super) fn last_connection(&self) -> u64 {
        self.0.lock().last_connection
    }

    pub(super) fn begin(&self, permit: &Permit, connection: u64) -> UploadRegistration {
        let key = key(permit);
        let mut known = self.0.lock();
        known.last += 1;
        let id = known.last;
        let live_attributes = Arc::default();
        let stop = CancellationToken::new();
        let ended = CancellationToken::new();
        let receiving = Receiving { id, connection, attempt: None, live_attributes, stop, ended };
        known.uploads.entry(key.clone()).or_default().push(receiving.clone());
        UploadRegistration { active_uploads: self.clone(), key, receiving }
    }

    /// The uploads in progress under a name. Each includes its attempt, if that attempt is the current one.
    fn at(&self, permit: &Permit) -> Vec<Receiving> {
        let mut uploads = self.0.lock().uploads.get(&key(permit)).cloned().unwrap_or_default();
        for upload in &mut uploads {
            upload.attempt.take_if(|attempt| !attempt.is_current(permit.state(), permit.account(), permit.path()));
        }
        uploads
    }

    /// A connection sees its own upload or, if it has none, the current attempt of another connection.
    pub(super) fn visible_to(&self, permit: &Permit, connection: u64) -> Option<VisibleEntry> {
        let uploads = self.at(permit);
        let own = uploads.iter().rfind(|upload| upload.connection == connection);
        let upload = own.or_else(|| uploads.iter().rfind(|upload| upload.attempt.is_some()))?;
        let mut attributes = upload.live_attributes.attributes();
        // The last byte of an interrupted upload is not kept, because OpenSSH resumes only if the remote file is shorter than the local
        // one.
        attributes.length = attributes.length.saturating_sub(u64::from(own.is_none()));
        Some(VisibleEntry::Receiving { attributes, began_ms: upload.attempt.as_ref().map(|attempt| attempt.began_ms) })
    }

    pub(super) fn is_written_by(&self, permit: &Permit, connection: u64) -> bool {
        self.at(permit).iter().any(|upload| upload.connection == connection)
    }

    pub(super) fn is_attempted(&self, permit: &Permit) -> bool {
        self.at(permit).iter().any(|upload| upload.attempt.is_some())
    }

    /// Ends the current attempt on other connections, and waits until its bytes are stored. Returns whether there was one.
    pub(super) async fn end_others(&self, permit: &Permit, connection: u64) -> bool {
        let mut others = self.at(permit);
        others.retain(|upload| upload.connection != connection && upload.attempt.is_some());
        for other in &others {
            other.stop.cancel();
            let _ = timeout(STORING_TIMEOUT, other.ended.cancelled()).await;
        }
        !others.is_empty()
    }

    /// Marks the name as deleted, so that running uploads leave no partial file under it.
    pub(super) fn overtake(&self, permit: &Permit) {
        for attempt in self.at(permit).into_iter().filter_map(|upload| upload.attempt) {
            attempt.is_overtaken.store(true, Ordering::Relaxed);
        }
    }
}

impl UploadRegistration {
    pub(super) fn live_attributes(&self) -> Arc<LiveAttributes> {
        Arc::clone(&self.receiving.live_attributes)
    }

    pub(super) fn stop(&self) -> CancellationToken {
        self.receiving.stop.clone()
    }

    /// Makes the upload visible to other connections, replacing earlier attempts.
    pub(super) fn claim(&self, attempt: &Arc<UploadAttempt>) {
        for upload in self.active_uploads.0.lock().uploads.get_mut(&self.key).into_iter().flatten() {
            match &upload.attempt {
                _ if upload.id == self.receiving.id => upload.attempt = Some(Arc::clone(attempt)),
                Some(other) if other.began_ms <= attempt.began_ms => other.is_overtaken.store(true, Ordering::Relaxed),
                _ => {}
            }
        }
    }

    /// From now on, clients see the state recorded in the log.
    pub(super) fn end(&self) {
        let mut known = self.active_uploads.0.lock();
        if let Some(uploads) = known.uploads.get_mut(&self.key) {
            uploads.retain(|upload| upload.id != self.receiving.id);
            if uploads.is_empty() {
                known.uploads.remove(&self.key);
            }
        }
    }
}

impl Drop for UploadRegistration {
    fn drop(&mut self) {
        self.end();
        self.receiving.ended.cancel();
    }
}
