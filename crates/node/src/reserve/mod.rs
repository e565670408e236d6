//! The work of a reserve: it keeps all contents that the state lists, and reports how much would be lost if it had to take over now.
//!
//! The log arrives as on any learner. The loops of `replication` scrub, sweep and erase the reserve's store like any other.
//!
//! | file | subject |
//! |---|---|
//! | `fetching` | copies contents from the main site |
//! | `fetch_queue` | which contents are fetched next, and how many at a time |
//! | `reporting` | confirms the state with the primary, and reports to the main site |
//! | `inventory` | compares the store with a state |
//! | `verifying` | reads all contents before the answer to a hand-over |
//! | `progress_file` | the last report, on the reserve's own disk |

mod fetch_queue;
mod fetching;
mod inventory;
mod progress_file;
mod reporting;
mod verifying;

use std::sync::Arc;
use std::time::Duration;

use flotilla_consensus::Consensus;
use flotilla_files::Files;
use flotilla_model::{BlobId, NodeId, ReserveReport};
use flotilla_supervised_tasks::Loops;
use parking_lot::Mutex;
use tokio::task::JoinHandle;

use self::fetch_queue::FetchQueue;
use self::fetching::FetchFailure;
pub(crate) use self::fetching::{RunningFetches, STALL_TIMEOUT};
use self::inventory::Inventory;
pub(crate) use self::inventory::RANDOM_BITS;
pub use self::progress_file::ReserveProgress;
use self::verifying::Verification;
use crate::data_dir::DataDir;
use crate::passes::Passes;

/// A node that has just joined learns its role from the log.
const ROLE_INTERVAL: Duration = Duration::from_millis(500);
/// A search of the state is followed by a pause of this many times its duration, so that it uses little of a processor.
const PAUSE_FACTOR: u32 = 10;

/// The reserve's part of a node. On other nodes, its loops only wait.
pub(crate) struct Reserve {
    node: NodeId,
    consensus: Consensus,
    files: Files,
    dir: DataDir,
    running: RunningFetches,
    passes: Passes,
    queue: Mutex<FetchQueue>,
    inventory: Mutex<Inventory>,
    failure: Mutex<Option<FetchFailure>>,
    report: Mutex<Option<ReserveReport>>,
    verification: Mutex<Verification>,
}

impl Reserve {
    pub(crate) fn new(
        node: NodeId,
        consensus: Consensus,
        files: Files,
        dir: DataDir,
        running: RunningFetches,
        passes: Passes,
    ) -> Self {
        let saved = ReserveProgress::read(&dir).unwrap_or_else(|error| {
            tracing::warn!(%error, "the reserve's progress is unknown until a primary answers");
            None
        });
        let report = Mutex::new(saved.map(ReserveReport::from));
        let (queue, failure, verification) = Default::default();
        let inventory = Mutex::new(Inventory::new(&passes));
        Self { node, consensus, files, dir, running, passes, queue, inventory, failure, report, verification }
    }

    /// The loops run until the node aborts them.
    pub(crate) fn start(self: &Arc<Self>, loops: &Loops) -> [JoinHandle<()>; 2] {
        let fetching = Arc::clone(self);
        let reporting = Arc::clone(self);
        [
            tokio::spawn(loops.keep("reserve-contents", move || Arc::clone(&fetching).keep_fetching())),
            tokio::spawn(loops.keep("reserve-progress", move || Arc::clone(&reporting).keep_reporting())),
        ]
    }

    /// The latest report, which may be newer than the one in the state. `None` if this node has never reported as a reserve.
    pub(crate) fn report(&self) -> Option<ReserveReport> {
        self.report.lock().clone()
    }

    async fn until_reserve(&self) {
        while !self.consensus.view().state.members.is_reserve(self.node) {
            tokio::time::sleep(ROLE_INTERVAL).await;
        }
    }

    fn lacks(&self, blob: BlobId) -> bool {
        let store = self.files.store();
        !store.contains(blob) || store.is_damaged(blob)
    }
}
