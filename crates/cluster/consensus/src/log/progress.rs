//! The progress mark: a file whose name says how many frames of the log are durable.
//!
//! A tool that copies older files over the directory replaces contents, but cannot undo a rename: it creates the older name as a new file.
//! `restored::origin` writes and judges the mark. A rename follows the log's sync and is not synced itself, so a crash can only leave a
//! name that understates the log.

use std::io;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::disk::Disk;

/// The name does not begin with `log-`, so that the mark outlives the deletion of those files.
const PREFIX: &str = "progress-v1-";
/// A busy log syncs thousands of times a second. With this pause, only a copy from within the log's last 10 ms has the current name.
const RENAME_PAUSE: Duration = Duration::from_millis(10);

#[derive(Default)]
pub(crate) struct ProgressMark(Mutex<MarkState>);

#[derive(Default)]
struct MarkState {
    /// `None` while the directory counts as a copy.
    name: Option<String>,
    /// The frames as of this process's last sync. Frames that were only read at startup may still be in the page cache.
    synced_frames: u64,
    renamed_at: Option<Instant>,
    is_failing: bool,
}

fn name_of(frames: u64) -> String {
    format!("{PREFIX}{frames:016x}")
}

impl ProgressMark {
    /// The number of frames in a file's name, if the file is a mark.
    pub(crate) fn frames_in(name: &str) -> Option<u64> {
        u64::from_str_radix(name.strip_prefix(PREFIX)?, 16).ok()
    }

    /// Continues with the mark of an earlier process.
    pub(crate) fn adopt(&self, name: String) {
        self.0.lock().name = Some(name);
    }

    /// Makes the file `source` the only mark. The caller syncs the directory.
    pub(crate) fn replace(&self, disk: &dyn Disk, source: &str) -> io::Result<()> {
        let mut state = self.0.lock();
        state.name = None;
        for name in disk.list()?.iter().filter(|name| Self::frames_in(name).is_some()) {
            disk.remove(name)?;
        }
        let name = name_of(state.synced_frames);
        disk.rename(source, &name)?;
        state.name = Some(name);
        Ok(())
    }

    /// Records that `frames` frames are durable. A failure does not stop the log, because the mark then merely understates it.
    pub(super) fn advance(&self, disk: &dyn Disk, frames: u64) {
        let mut state = self.0.lock();
        state.synced_frames = frames;
        if state.renamed_at.is_some_and(|at| at.elapsed() < RENAME_PAUSE) {
            return;
        }
        let Some(former) = &state.name else { return };
        let name = name_of(frames);
        let renamed = disk.rename(former, &name);
        match &renamed {
            Ok(()) => state.name = Some(name),
            Err(_) if state.is_failing => {}
            Err(error) => tracing::warn!(%error, "cannot mark the log's progress: an older copy may go unnoticed"),
        }
        state.is_failing = renamed.is_err();
        state.renamed_at = Some(Instant::now());
    }
}
