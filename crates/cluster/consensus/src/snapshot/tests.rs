//! Snapshots round-trip, and damaged ones are rejected.

use std::sync::Arc;

use bytes::Bytes;
use flotilla_model::{Command, CreateCluster, State};

use super::{Incoming, Received, SnapshotError, SnapshotStore};
use crate::disk::{Disk, read_all};
use crate::payloads::PayloadStore;
use crate::sim::{DiskFaults, SimDisk};
use crate::types::{SnapshotMeta, StoredMembership, log_id};

fn state(ticks: u64) -> State {
    let mut state = State::default();
    let parameters = vec![("EventQueue.maxRetryCount".to_owned(), "5".to_owned())];
    state.apply(&Command::Members(CreateCluster { id: 7, name: "test".to_owned(), parameters, now_ms: 1 })).unwrap();
    (2..ticks).for_each(|now_ms| drop(state.apply(&Command::Tick { now_ms })));
    state
}

fn meta(index: u64) -> SnapshotMeta {
    SnapshotMeta { last_log_id: Some(log_id(2, index)), last_membership: StoredMembership::default() }
}

fn open(disk: &Arc<SimDisk>) -> Result<(SnapshotStore, Option<(SnapshotMeta, State)>), SnapshotError> {
    SnapshotStore::open(Arc::clone(disk) as Arc<dyn Disk>, &payloads(disk))
}

fn payloads(disk: &Arc<SimDisk>) -> PayloadStore {
    PayloadStore::new(Arc::clone(disk) as Arc<dyn Disk>)
}

#[test]
fn the_newest_snapshot_is_found_after_a_crash() {
    let disk = Arc::new(SimDisk::new());
    let (store, nothing) = open(&disk).unwrap();
    assert!(nothing.is_none());
    for index in [5, 9] {
        store.build(&meta(index), &state(index)).unwrap();
    }
    disk.create("snapshot.building").unwrap().write_at(0, b"half a snapshot").unwrap();
    disk.crash();
    let (_, found) = open(&disk).unwrap();
    let (found_meta, found_state) = found.unwrap();
    assert_eq!((found_meta, found_state.digest()), (meta(9), state(9).digest()));
    assert!(!disk.list().unwrap().contains(&"snapshot.building".to_owned()));
}

#[test]
fn an_older_snapshot_that_reappears_after_a_crash_is_removed() {
    let disk = Arc::new(SimDisk::new());
    let (store, _) = open(&disk).unwrap();
    let older = store.build(&meta(5), &state(5)).unwrap();
    let newer = store.build(&meta(9), &state(9)).unwrap();
    disk.create(&older.name).unwrap();
    assert_eq!(open(&disk).unwrap().1.unwrap().0, meta(9));
    assert_eq!(disk.list().unwrap(), [newer.name]);
}

#[test]
fn a_damaged_snapshot_is_rejected_and_the_error_names_the_file_and_a_remedy() {
    let disk = Arc::new(SimDisk::new());
    let file = open(&disk).unwrap().0.build(&meta(5), &state(5)).unwrap();
    let length = file.file.length().unwrap() as usize;
    for position in 0..length {
        disk.damage(&file.name, |bytes| bytes[position] ^= 1).unwrap();
        match open(&disk).map(|_| ()) {
            Err(error) => {
                let is_in_version = (8..10).contains(&position);
                let remedy = if is_in_version { "start the version that wrote it" } else { "restore the data folder" };
                let text = error.to_string();
                assert!(text.contains(&file.name) && text.contains(remedy), "{position}: {text}");
            }
            Ok(()) => panic!("damage at {position} of {length} was not noticed"),
        }
        disk.damage(&file.name, |bytes| bytes[position] ^= 1).unwrap();
    }
    open(&disk).unwrap();
}

#[test]
fn a_snapshot_is_assembled_even_if_some_pieces_arrive_twice() {
    let source = Arc::new(SimDisk::new());
    let original = open(&source).unwrap().0.build(&meta(5), &state(50)).unwrap();
    let bytes = Bytes::from(read_all(original.file.as_ref()).unwrap());
    let length = bytes.len() as u64;

    let target = Arc::new(SimDisk::new());
    let (store, _) = open(&target).unwrap();
    let mut incoming = Incoming::default();
    let mut take = |id, offset: usize, end: usize| {
        let piece = bytes.slice(offset..end.min(bytes.len()));
        incoming.take(target.as_ref(), id, length, offset as u64, &piece).unwrap()
    };
    assert!(matches!(take(1, 0, 30), Received::Wanted(30)));
    assert!(matches!(take(2, 30, 60), Received::Wanted(0)), "another snapshot begins anew");
    assert!(matches!(take(2, 0, 40), Received::Wanted(40)));
    assert!(matches!(take(2, 0, 40), Received::Wanted(40)), "a piece that comes twice counts once");
    let Received::Complete(file) = take(2, 40, usize::MAX) else { panic!("not complete") };
    let installed = store.install(&meta(5), file, &State::default()).unwrap();
    assert_eq!(installed.digest(), state(50).digest());
    assert_eq!(open(&target).unwrap().1.unwrap().1.digest(), state(50).digest());
}

#[test]
fn impossible_snapshot_lengths_are_rejected() {
    let disk = SimDisk::new();
    let mut incoming = Incoming::default();
    assert!(incoming.take(&disk, 1, u64::MAX, 0, &Bytes::new()).is_err());
    assert!(matches!(incoming.take(&disk, 1, 5, 0, &Bytes::from_static(b"longer than five")), Ok(Received::Wanted(0))));
}

#[test]
fn read_back_detects_damage_and_state_mismatches() {
    let disk = Arc::new(SimDisk::new());
    let file = open(&disk).unwrap().0.build(&meta(5), &state(5)).unwrap();
    let digest = state(5).digest();
    file.read_back(&meta(5), digest).unwrap();
    assert!(file.read_back(&meta(5), state(6).digest()).unwrap_err().to_string().contains("digest"));
    assert!(file.read_back(&meta(6), digest).unwrap_err().to_string().contains("log position"));
    for position in 0..file.file.length().unwrap() as usize {
        disk.damage(&file.name, |bytes| bytes[position] ^= 1).unwrap();
        let error = file.read_back(&meta(5), digest).unwrap_err();
        assert!(matches!(error, SnapshotError::NotReadBack { .. }), "{position}: {error}");
        disk.damage(&file.name, |bytes| bytes[position] ^= 1).unwrap();
    }
}

#[test]
fn a_bad_snapshot_does_not_replace_a_good_one_with_the_same_name() {
    let disk = Arc::new(SimDisk::new());
    let (store, _) = open(&disk).unwrap();
    store.build(&meta(5), &state(5)).unwrap();
    disk.set_faults(DiskFaults { garbled_file: Some("snapshot.building"), ..DiskFaults::default() });
    store.build(&meta(5), &state(9)).unwrap_err();
    assert_eq!(open(&disk).unwrap().1.unwrap().1.digest(), state(5).digest());
}

#[test]
fn a_recorded_failure_survives_a_crash_and_is_not_cleared_by_older_snapshots() {
    let disk = Arc::new(SimDisk::new());
    let failure = open(&disk).unwrap().0.give_up(9, "no luck".to_owned());
    disk.crash();
    let (store, _) = open(&disk).unwrap();
    store.build(&meta(8), &state(8)).unwrap();
    assert_eq!(store.failure(), Some(failure));
    store.build(&meta(9), &state(9)).unwrap();
    assert_eq!((store.failure(), open(&disk).unwrap().0.failure()), (None, None));
}
