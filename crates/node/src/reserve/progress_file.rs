//! `reserve.json`: how far the reserve had come at its last contact with a primary. A promotion reads it while the node is stopped.

use flotilla_model::ReserveReport;
use serde::{Deserialize, Serialize};

use crate::data_dir::{DataDir, DataDirError};

/// Contents of `reserve.json`. Times are the cluster's, as the reserve knew it, except for `host_ms`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReserveProgress {
    /// The last moment at which a primary confirmed that the reserve's state was current.
    pub contact_ms: u64,
    /// The machine's own clock at that contact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_ms: Option<u64>,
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
    const FORMAT_VERSION: u32 = 1;

    /// `None` if the folder's node has never had contact with a primary as a reserve.
    pub fn read(dir: &DataDir) -> anyhow::Result<Option<Self>> {
        Ok(dir.read_versioned(&dir.reserve_progress(), Self::FORMAT_VERSION)?)
    }

    pub(super) fn of(report: &ReserveReport, hand_over: Option<u64>) -> Self {
        let ReserveReport { contact_ms, applied_index, complete_ms, missing_files, missing_bytes, .. } = *report;
        let obstacle = report.obstacle.clone();
        let host_ms = Some(flotilla_clock::machine_ms());
        Self { contact_ms, host_ms, applied_index, complete_ms, missing_files, missing_bytes, obstacle, hand_over }
    }

    /// Returns when the file is synced.
    pub(super) fn write(&self, dir: &DataDir) -> Result<(), DataDirError> {
        dir.write_versioned(&dir.reserve_progress(), Self::FORMAT_VERSION, self)
    }
}

impl From<ReserveProgress> for ReserveReport {
    fn from(saved: ReserveProgress) -> Self {
        let ReserveProgress { contact_ms, applied_index, complete_ms, missing_files, missing_bytes, obstacle, .. } =
            saved;
        Self { contact_ms, applied_index, complete_ms, missing_files, missing_bytes, obstacle, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn the_first_format_version_can_be_read_and_a_later_one_is_refused() {
        let mut sample = json!({
            "format_version": 1, "contact_ms": 9, "applied_index": 8, "complete_ms": 7, "missing_files": 1, "missing_bytes": 5,
            "obstacle": "the disk is full", "hand_over": 3,
        });
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::new(folder.path());
        dir.write_json(&dir.reserve_progress(), &sample).unwrap();
        ReserveProgress::read(&dir).unwrap().unwrap().write(&dir).unwrap();
        assert_eq!(dir.read_json::<Value>(&dir.reserve_progress()).unwrap().as_ref(), Some(&sample));
        sample["format_version"] = 2.into();
        dir.write_json(&dir.reserve_progress(), &sample).unwrap();
        assert!(ReserveProgress::read(&dir).is_err());
    }

    #[test]
    fn the_file_keeps_the_time_of_the_host() {
        let sample = json!({
            "format_version": 1, "contact_ms": 9, "host_ms": 10, "applied_index": 8, "complete_ms": 7, "missing_files": 0,
            "missing_bytes": 0, "obstacle": null, "hand_over": null,
        });
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::new(folder.path());
        dir.write_json(&dir.reserve_progress(), &sample).unwrap();
        ReserveProgress::read(&dir).unwrap().unwrap().write(&dir).unwrap();
        assert_eq!(dir.read_json::<Value>(&dir.reserve_progress()).unwrap(), Some(sample));
    }
}
