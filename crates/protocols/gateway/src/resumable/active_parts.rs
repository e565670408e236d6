//! Tracks the parts that this node is receiving. A new request for an upload ends that upload's previous part.
//!
//! A client whose connection broke reconnects long before the old connection times out. If the old part's bytes were stored only at that
//! timeout, the client would send them again in a new part, which would be refused once it was complete.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{AccountName, UploadId};
use parking_lot::Mutex;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use flotilla_file_space::Problem;
use flotilla_file_space::codes;

/// How long a request waits for the previous part to be stored.
const STORING_TIMEOUT: Duration = Duration::from_secs(10);

type Key = (AccountName, UploadId);

/// The parts in progress, at most one per upload.
#[derive(Clone, Default)]
pub(crate) struct PartsUnderWay(Arc<Mutex<HashMap<Key, Signals>>>);

#[derive(Clone, Default)]
struct Signals {
    /// Cancelled to stop reading the part.
    stop: CancellationToken,
    /// Cancelled when the received bytes are stored, or will never be.
    ended: CancellationToken,
}

/// Represents a part from the arrival of its headers until its bytes are stored.
pub(crate) struct ActivePart {
    parts: PartsUnderWay,
    key: Key,
    signals: Signals,
}

impl PartsUnderWay {
    /// Ends the part in progress, if any, and waits until its bytes are stored.
    pub(super) async fn end(&self, account: &AccountName, id: UploadId) -> Result<(), Problem> {
        let Some(part) = self.0.lock().get(&(account.clone(), id)).cloned() else { return Ok(()) };
        part.stop.cancel();
        let ended = timeout(STORING_TIMEOUT, part.ended.cancelled()).await;
        ended.map_err(|_| Problem::new(&codes::UPLOAD_BUSY, "the previous part is still being stored").retry_after_s(1))
    }

    /// Ends the part in progress and registers the next one.
    pub(super) async fn begin(&self, account: &AccountName, id: UploadId) -> Result<ActivePart, Problem> {
        let key = (account.clone(), id);
        loop {
            self.end(account, id).await?;
            if let Entry::Vacant(place) = self.0.lock().entry(key.clone()) {
                let signals = place.insert(Signals::default()).clone();
                return Ok(ActivePart { parts: self.clone(), key, signals });
            }
        }
    }
}

impl ActivePart {
    /// Completes when the client has reconnected.
    pub(super) async fn stopped(&self) {
        self.signals.stop.cancelled().await;
    }
}

impl Drop for ActivePart {
    fn drop(&mut self) {
        self.parts.0.lock().remove(&self.key);
        self.signals.ended.cancel();
    }
}
