//! A failed snapshot: the reason, and when the node will retry.
//!
//! The failure is recorded in a small file, so that both the alert and the retries survive a restart.

use std::io;
use std::time::Duration;

use crate::disk::{Disk, read_all};

const NAME: &str = "snapshot.failed";

/// The pause doubles with each failure, because every attempt writes and reads the whole state.
const FIRST_PAUSE: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_secs(600);
/// The pause after a failure caused by a full disk, where each attempt temporarily takes space away from the log.
const FULL_PAUSE: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    /// The log index of the state. Only a snapshot at this index or later clears the failure.
    pub(crate) index: u64,
    pub(crate) reason: String,
    /// The number of consecutive earlier failures since the process started.
    pub(crate) repeats: u32,
}

impl Failure {
    pub(crate) fn pause(&self, is_disk_full: bool) -> Duration {
        if is_disk_full { FULL_PAUSE } else { PAUSE_MAX.min(FIRST_PAUSE * (1 << self.repeats.min(16))) }
    }

    pub(super) fn record(&self, disk: &dyn Disk) -> io::Result<()> {
        let file = disk.create(NAME)?;
        disk.sync_directory()?;
        file.write_at(0, format!("{} {}", self.index, self.reason).as_bytes())?;
        file.sync()
    }

    /// Reads the recorded failure. On a full disk, the file may be empty.
    pub(super) fn recorded(disk: &dyn Disk) -> Option<Self> {
        let bytes = read_all(disk.open(NAME).ok()?.as_ref()).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let parsed = text.split_once(' ').and_then(|(index, reason)| Some((index.parse().ok()?, reason)));
        let (index, reason) = parsed.unwrap_or((0, "the last attempt before the restart failed"));
        Some(Self { index, reason: reason.to_owned(), repeats: 0 })
    }

    pub(super) fn forget(disk: &dyn Disk) {
        match disk.remove(NAME) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => tracing::warn!(%error, "cannot remove {NAME}"),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_doubles_up_to_ten_minutes() {
        for (repeats, is_disk_full, seconds) in
            [(0, false, 10), (1, false, 20), (5, false, 320), (6, false, 600), (u32::MAX, false, 600), (9, true, 60)]
        {
            let failure = Failure { index: 1, reason: String::new(), repeats };
            assert_eq!(failure.pause(is_disk_full).as_secs(), seconds, "{repeats} repeats");
        }
    }
}
