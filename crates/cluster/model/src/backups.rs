//! The record of the last verified backup.
//!
//! The record is a parameter outside the catalogue. Its time is that of the backup, so a correction of the clock reaches it. Its value is
//! the cluster's id, so a restored or promoted cluster does not inherit it.

use crate::{Command, Feature, RecordOperation, State, parameter_names, parameters};

/// The operation in the audit log.
const VERIFIED: &str = "cluster.backup-verified";

/// Why a backup cannot be recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BackupRefusal {
    #[error("backups are recorded once the upgrade is finished")]
    UpgradeUnfinished,
    #[error("the archive is a backup of another cluster: make a backup of this one")]
    OtherCluster,
    #[error("the archive is dated after the cluster's time: make a new backup")]
    FromTheFuture,
}

fn cluster_id(state: &State) -> String {
    format!("{:032x}", state.cluster().id)
}

/// When the newest verified backup of this cluster was taken.
pub fn last_verified_ms(state: &State) -> Option<u64> {
    let row = state.parameters.effective(parameter_names::VERIFIED_BACKUP, None)?;
    (row.value == cluster_id(state)).then_some(row.changed_ms)
}

/// Since when the cluster could have recorded a backup. `None` in an isolated copy, and while the formats have no such record.
pub fn expected_since_ms(state: &State) -> Option<u64> {
    if !state.formats().has(Feature::SafeRecovery) || state.is_isolated() {
        return None;
    }
    let upgraded_ms = state.parameters.effective(parameter_names::FORMATS, None).map_or(0, |row| row.changed_ms);
    let restored_ms = parameters::restore_points(state).last().map(|point| point.restored_ms);
    // A correction of the clock may have left a restore point in the future.
    let restored_ms = restored_ms.filter(|at_ms| *at_ms <= state.clock_ms()).unwrap_or(0);
    Some(state.cluster().created_ms.max(upgraded_ms).max(restored_ms))
}

/// The command that records a verified backup of `cluster`. The caller wraps it in `Attributed`.
pub fn record(state: &State, cluster: &str, taken_ms: u64) -> Result<Command, BackupRefusal> {
    if !state.formats().has(Feature::SafeRecovery) {
        return Err(BackupRefusal::UpgradeUnfinished);
    }
    if cluster != cluster_id(state) {
        return Err(BackupRefusal::OtherCluster);
    }
    if taken_ms > state.clock_ms() {
        return Err(BackupRefusal::FromTheFuture);
    }
    let subject = format!("cluster {cluster}");
    Ok(Command::Audit(RecordOperation {
        operation: VERIFIED.to_owned(),
        subject,
        before: None,
        after: Some(taken_ms.to_string()),
    }))
}

pub(crate) fn is_record(state: &State, operation: &str) -> bool {
    operation == VERIFIED && state.formats().has(Feature::SafeRecovery)
}

/// Applies the command of [`record`]. The verification of an older archive leaves the record as it is.
pub(crate) fn note_verified(state: &mut State, by: &str, taken: Option<&str>) {
    let taken_ms = taken.and_then(|text| text.parse::<u64>().ok());
    if let Some(taken_ms) = taken_ms.filter(|at_ms| Some(*at_ms) > last_verified_ms(state)) {
        let cluster = cluster_id(state);
        parameters::set_without_history(state, parameter_names::VERIFIED_BACKUP, cluster, by, taken_ms);
    }
}
