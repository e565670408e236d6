//! The record of the last verified backup.
//!
//! The record is a parameter outside the catalogue. Its time is that of the backup, so a correction of the clock reaches it. Its value is
//! the cluster's id, so a restored or promoted cluster does not inherit it.

use crate::{Command, Feature, RecordOperation, State, parameter_names, parameters};

/// The operations in the audit log.
const VERIFIED: &str = "cluster.backup-verified";
const DAMAGED: &str = "cluster.backup-damaged";
/// An archive is written just after the time of its state, by another clock.
const CLOCK_DIFFERENCE_MS: u64 = 60_000;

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

/// The command that ends the record, unless the damaged archive was written before the recorded backup. The caller wraps it in `Attributed`.
pub fn record_damage(state: &State, cluster: Option<&str>, written_ms: u64) -> Option<Command> {
    if cluster.is_some_and(|id| id != cluster_id(state)) {
        return None;
    }
    let taken_ms = last_verified_ms(state).filter(|at_ms| *at_ms <= written_ms.saturating_add(CLOCK_DIFFERENCE_MS))?;
    Some(Command::Audit(RecordOperation {
        operation: DAMAGED.to_owned(),
        subject: format!("cluster {}", cluster_id(state)),
        before: None,
        after: Some(taken_ms.to_string()),
    }))
}

pub(crate) fn is_record(state: &State, operation: &str) -> bool {
    [VERIFIED, DAMAGED].contains(&operation) && state.formats().has(Feature::SafeRecovery)
}

/// Applies the command of [`record`] or [`record_damage`]. The verdict on an older archive leaves the record as it is.
pub(crate) fn note_verdict(state: &mut State, by: &str, operation: &str, taken: Option<&str>) {
    let Some(taken_ms) = taken.and_then(|text| text.parse::<u64>().ok()) else { return };
    let recorded_ms = last_verified_ms(state);
    if operation == DAMAGED && recorded_ms == Some(taken_ms) {
        state.parameters.unset_without_history(parameter_names::VERIFIED_BACKUP);
    } else if operation == VERIFIED && recorded_ms < Some(taken_ms) {
        let cluster = cluster_id(state);
        parameters::set_without_history(state, parameter_names::VERIFIED_BACKUP, cluster, by, taken_ms);
    }
}
