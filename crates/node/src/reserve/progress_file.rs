//! `reserve.json`: how far the reserve had come at its last contact with a primary. A promotion reads it while the node is stopped.

use flotilla_model::ReserveReport;
use serde::{Deserialize, Serialize};

use crate::data_dir::{DataDir, DataDirError};

/// Contents of `reserve.json`. Times are on the reserve's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReserveProgress {
    /// The last moment at which a primary confirmed that the reserve's state was current.
    pub contact_ms: u64,
    /// The log index of that state, which is committed.
    pub applied_index: u64,
    /// The reserve has everything that was acknowledged before this moment, including the contents.
    pub complete_ms: u64,
    pub missing_files: u64,
    pub missing_bytes: u64,
    /// Why contents cannot be fetched, such as a full disk.
    pub obstacle: Option<String>,
    /// The number of the hand-over of which the reserve has everything.
    pub hand_over: Option<u64>,
}

impl ReserveProgress {
    /// `None` if the folder's node has never had contact with a primary as a reserve.
    pub fn read(dir: &DataDir) -> anyhow::Result<Option<Self>> {
        Ok(dir.read_json(&dir.reserve_progress())?)
    }

    pub(super) fn of(report: &ReserveReport, hand_over: Option<u64>) -> Self {
        let ReserveReport { contact_ms, applied_index, complete_ms, missing_files, missing_bytes, .. } = *report;
        let obstacle = report.obstacle.clone();
        Self { contact_ms, applied_index, complete_ms, missing_files, missing_bytes, obstacle, hand_over }
    }

    /// Returns when the file is synced.
    pub(super) fn write(&self, dir: &DataDir) -> Result<(), DataDirError> {
        dir.write_json(&dir.reserve_progress(), self)
    }
}

impl From<ReserveProgress> for ReserveReport {
    fn from(saved: ReserveProgress) -> Self {
        let ReserveProgress { contact_ms, applied_index, complete_ms, missing_files, missing_bytes, obstacle, .. } =
            saved;
        Self { contact_ms, applied_index, complete_ms, missing_files, missing_bytes, obstacle, ..Self::default() }
    }
}
