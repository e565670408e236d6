//! Passes over the blobs: the one way in which a background loop finds its work among millions of rows.
//!
//! A loop [resumes](Passes::resume) its [`BlobScan`], takes a bounded batch from it, works on many items at a time, records the results in
//! one log entry, and [publishes](Passes::publish) how far it has come. The cursors are saved in `passes.json`. They only say where to look
//! next, so a lost or outdated file costs time and never a copy.

mod scan;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_api::PassStatus;
use flotilla_clock::now_ms;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use self::scan::PassCursor;
pub(crate) use self::scan::{BatchLimit, BlobScan, DAY, PassKind, Pick, ids_after};
use crate::data_dir::DataDir;

const FORMAT_VERSION: u32 = 1;
/// A restart repeats about this much searching.
const SAVE_INTERVAL: Duration = Duration::from_secs(5);
/// A node that was down for days gets this long to finish its passes before they count as overdue.
const START_GRACE: Duration = Duration::from_secs(600);

/// Contents of `passes.json`.
#[derive(Clone, Default, Serialize, Deserialize)]
struct SavedPasses {
    passes: BTreeMap<String, SavedPass>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct SavedPass {
    cursor: PassCursor,
    /// Until the first pass has ended, the time at which it began.
    finished_ms: u64,
}

/// The last report of a running loop.
struct PublishedPass {
    kind: PassKind,
    backlog: u64,
    obstacle: Option<String>,
    finished_passes: u64,
    since: Instant,
}

#[derive(Default)]
struct PassBoard {
    saved: SavedPasses,
    published: BTreeMap<&'static str, PublishedPass>,
    is_unsaved: bool,
    is_saving: bool,
    has_failed: bool,
    saved_at: Option<Instant>,
}

/// The cursors and the status of this node's passes. Cheap to clone. The default value saves nothing.
#[derive(Clone, Default)]
pub(crate) struct Passes {
    board: Arc<Mutex<PassBoard>>,
    dir: Option<DataDir>,
}

impl Passes {
    pub(crate) fn open(dir: DataDir) -> Self {
        let saved: Option<SavedPasses> =
            dir.read_versioned(&dir.passes_file(), FORMAT_VERSION).unwrap_or_else(|error| {
                tracing::warn!(%error, "the background work on stored files begins again from the start");
                None
            });
        let board = PassBoard { saved: saved.unwrap_or_default(), ..PassBoard::default() };
        Self { board: Arc::new(Mutex::new(board)), dir: Some(dir) }
    }

    /// The scan of this kind, at the position that was last published.
    pub(crate) fn resume(&self, kind: PassKind) -> BlobScan {
        let saved = self.board.lock().saved.passes.get(kind.name).copied();
        let saved = saved.unwrap_or_else(|| SavedPass { cursor: PassCursor::default(), finished_ms: now_ms() });
        BlobScan::new(kind, saved.cursor, saved.finished_ms)
    }

    /// Publishes a scan whose last batch is done, and the number of items that still need work.
    pub(crate) fn publish(&self, scan: &BlobScan, backlog: u64) {
        let mut board = self.board.lock();
        let kind = scan.kind;
        let finished_passes = scan.finished_passes;
        // A pass that fails keeps ageing, so that it becomes overdue.
        let sound = board.saved.passes.get(kind.name).filter(|_| scan.obstacle.is_some());
        let saved =
            SavedPass { cursor: scan.cursor, finished_ms: sound.map_or(scan.finished_ms, |old| old.finished_ms) };
        let has_moved =
            board.saved.passes.insert(kind.name.to_owned(), saved).is_none_or(|old| old.cursor != scan.cursor);
        let earlier = board.published.get(kind.name).map(|pass| (pass.since, pass.finished_passes));
        let (since, earlier_passes) = earlier.unwrap_or_else(|| (Instant::now(), 0));
        let obstacle = scan.obstacle.clone();
        board.published.insert(kind.name, PublishedPass { kind, backlog, obstacle, finished_passes, since });
        // The time of an idle scan changes constantly, and is not worth a write.
        board.is_unsaved |= has_moved || earlier_passes != finished_passes;
        let is_due =
            board.is_unsaved && !board.is_saving && board.saved_at.is_none_or(|at| at.elapsed() >= SAVE_INTERVAL);
        if is_due && self.dir.is_some() {
            board.is_unsaved = false;
            board.is_saving = true;
            let passes = self.clone();
            tokio::task::spawn_blocking(move || passes.save());
        }
    }

    /// Publishes the backlog before a batch, which may take long. The cursor is saved only once the batch is done.
    pub(crate) fn publish_backlog(&self, scan: &BlobScan, backlog: u64) {
        let mut board = self.board.lock();
        let kind = scan.kind;
        let first = || PublishedPass { kind, backlog, obstacle: None, finished_passes: 0, since: Instant::now() };
        board.published.entry(kind.name).or_insert_with(first).backlog = backlog;
    }

    fn save(&self) {
        let Some(dir) = &self.dir else { return };
        let saved = self.board.lock().saved.clone();
        let failure = dir.write_versioned(&dir.passes_file(), FORMAT_VERSION, &saved).err();
        let mut board = self.board.lock();
        if let Some(error) = failure.as_ref().filter(|_| !board.has_failed) {
            tracing::warn!(%error, "the position of the background work cannot be saved; a restart would repeat some of it");
        }
        (board.is_saving, board.has_failed, board.saved_at) = (false, failure.is_some(), Some(Instant::now()));
        board.is_unsaved |= failure.is_some();
    }

    pub(crate) fn statuses(&self) -> Vec<PassStatus> {
        self.statuses_at(now_ms(), Instant::now())
    }

    fn statuses_at(&self, now_ms: u64, now: Instant) -> Vec<PassStatus> {
        let board = self.board.lock();
        let status = |pass: &PublishedPass| {
            let finished_ms = board.saved.passes.get(pass.kind.name).map_or(now_ms, |saved| saved.finished_ms);
            let age = Duration::from_millis(now_ms.saturating_sub(finished_ms));
            PassStatus {
                name: pass.kind.name.to_owned(),
                backlog: pass.backlog,
                age_s: age.as_secs(),
                is_overdue: age > pass.kind.overdue_after && now >= pass.since + START_GRACE,
                obstacle: pass.obstacle.clone(),
            }
        };
        board.published.values().map(status).collect()
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::BlobId;

    use super::*;
    use crate::testing::wait_until;

    const KIND: PassKind = PassKind { name: "test", ..PassKind::ON_DEMAND };

    fn next_blob(scan: &mut BlobScan) -> u128 {
        let ids = [7, u128::MAX - 1, u128::MAX].map(BlobId);
        let rows = |after: Option<BlobId>| ids.into_iter().filter(move |id| Some(*id) > after).map(|id| (id, ()));
        scan.search(0, BatchLimit { blobs: 1, bytes: 1 }, rows, |_, ()| Pick::Take { bytes: 0 }).unwrap()[0].0
    }

    #[tokio::test]
    async fn a_pass_continues_after_a_restart_and_begins_again_if_its_file_is_damaged() {
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::new(folder.path());
        let passes = Passes::open(dir.clone());
        let mut scan = passes.resume(KIND);
        assert_eq!([next_blob(&mut scan), next_blob(&mut scan)], [7, u128::MAX - 1]);
        passes.publish(&scan, 1);
        wait_until("the cursor is saved", || dir.passes_file().exists()).await;
        let mut resumed = Passes::open(dir.clone()).resume(KIND);
        assert_eq!((next_blob(&mut resumed), resumed.finished_ms), (u128::MAX, scan.finished_ms));
        std::fs::write(dir.passes_file(), "{").unwrap();
        assert_eq!(next_blob(&mut Passes::open(dir).resume(KIND)), 7);
    }

    #[test]
    fn a_failing_pass_keeps_ageing_and_a_running_batch_shows_its_backlog() {
        let passes = Passes::default();
        let mut scan = passes.resume(KIND);
        let shown =
            || Vec::from_iter(passes.statuses_at(9000, Instant::now()).iter().map(|one| (one.backlog, one.age_s)));
        passes.publish_backlog(&scan, 5);
        assert_eq!(shown(), [(5, 0)]);
        for (finished_ms, obstacle, age_s) in [(1000, None, 8), (4000, Some("refused"), 8), (7000, None, 2)] {
            scan.idle(finished_ms);
            scan.note(false, obstacle.map(str::to_owned));
            passes.publish(&scan, 3);
            assert_eq!(shown(), [(3, age_s)]);
        }
    }

    #[test]
    fn a_pass_is_overdue_only_once_the_node_has_had_time_for_it() {
        let passes = Passes::default();
        let mut scan = passes.resume(KIND);
        scan.idle(0);
        passes.publish(&scan, 3);
        for (age_s, uptime, is_overdue) in
            [(86_400, START_GRACE, false), (86_401, Duration::ZERO, false), (86_401, START_GRACE, true)]
        {
            let expected = PassStatus { name: "test".to_owned(), backlog: 3, age_s, is_overdue, obstacle: None };
            assert_eq!(passes.statuses_at(age_s * 1000, Instant::now() + uptime), [expected]);
        }
    }
}
