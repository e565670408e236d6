//! The record of the last verified backup.

use flotilla_model::Release;
use flotilla_model::backups::{BackupRefusal, expected_since_ms, last_verified_ms, record, record_damage};

use crate::common::{attributed, three_nodes};
use crate::restored::home;

#[test]
fn the_newest_verified_backup_is_recorded_and_a_restored_cluster_has_none() {
    let mut state = three_nodes();
    let now_ms = state.clock_ms();
    let cluster = format!("{:032x}", state.cluster().id);
    state.apply(&state.use_formats(Release::PREVIOUS, "ada", now_ms)).unwrap();
    assert_eq!(record(&state, &cluster, now_ms), Err(BackupRefusal::UpgradeUnfinished));
    state.apply(&state.use_formats(Release::newest(), "ada", now_ms)).unwrap();
    assert_eq!(record(&state, &cluster, now_ms + 1), Err(BackupRefusal::FromTheFuture));
    for taken_ms in [now_ms - 5, now_ms - 9] {
        state.apply(&attributed("password", &record(&state, &cluster, taken_ms).unwrap())).unwrap();
        assert_eq!(last_verified_ms(&state), Some(now_ms - 5));
    }
    state.settle(&home(false)).unwrap();
    assert_eq!((last_verified_ms(&state), expected_since_ms(&state)), (None, Some(home(false).now_ms)));
    assert_eq!(record(&state, &cluster, now_ms), Err(BackupRefusal::OtherCluster));
}

#[test]
fn a_damaged_archive_ends_the_record_unless_it_is_an_older_one() {
    let mut state = three_nodes();
    let now_ms = state.clock_ms() + 3_600_000;
    state.apply(&flotilla_model::Command::Tick { now_ms }).unwrap();
    let cluster = format!("{:032x}", state.cluster().id);
    state.apply(&state.use_formats(Release::newest(), "ada", now_ms)).unwrap();
    state.apply(&attributed("password", &record(&state, &cluster, now_ms).unwrap())).unwrap();
    assert_eq!(record_damage(&state, None, now_ms - 3_600_000), None);
    assert_eq!(record_damage(&state, Some("other"), now_ms), None);
    state.apply(&attributed("password", &record_damage(&state, Some(&cluster), now_ms).unwrap())).unwrap();
    assert_eq!(last_verified_ms(&state), None);
}
