//! Replays directories that the real log and snapshot stores have written.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::SystemTime;

use bytes::Bytes;
use flotilla_model::{CreateCluster, ParameterChange};
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use tempfile::TempDir;

use super::*;
use crate::batch::Commands;
use crate::disk::DirectoryDisk;
use crate::log::{LogSettings, LogStore};
use crate::snapshot::SnapshotStore;
use crate::types::{Entry, Payload, log_id};

const POISON: Command = Command::Tick { now_ms: 0xdead_dead_dead };
/// The number of entries in a test directory: enough to fill several segments.
const COUNT: u64 = 60;

/// No real command is known to panic, so this crate's tests define one that does.
pub(crate) fn panic_at_poison(commands: &[Command]) {
    assert!(!commands.contains(&POISON), "the poison was applied");
}

fn payload(command: Command) -> Payload {
    batch::join([Commands::encode(&[command]).unwrap()].iter())
}

fn marker(index: u64) -> String {
    format!("entry number {index:04}")
}

/// Entry 0 creates the cluster; each later one sets the parameter `last`.
fn command(index: u64) -> Command {
    if index == 0 {
        return Command::Members(CreateCluster { id: 1, name: "test".to_owned(), parameters: Vec::new(), now_ms: 1 });
    }
    let name = "last".to_owned();
    let value = Some(marker(index));
    let changed_by = "x".repeat(500);
    Command::set_parameter(ParameterChange { name, node: None, value, expected_version: None }, changed_by, 1)
}

#[derive(Default)]
struct History {
    snapshot: Option<u64>,
    purged: Option<u64>,
    committed: Option<u64>,
    /// An entry with a custom payload.
    odd: Option<(u64, Payload)>,
}

impl History {
    async fn write(self) -> TempDir {
        let folder = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(DirectoryDisk::open(folder.path()).unwrap());
        let payloads = PayloadStore::new(Arc::clone(&disk));
        let (snapshots, _) = SnapshotStore::open(Arc::clone(&disk), &payloads).unwrap();
        let (mut log, _) = LogStore::open(disk, LogSettings { segment_bytes: 8 << 10, cache_bytes: 0 }).unwrap();
        let mut machine = Machine::default();
        for index in 0..COUNT {
            let odd = self.odd.clone().filter(|(at, _)| *at == index);
            let payload = EntryPayload::Normal(odd.map_or_else(|| payload(command(index)), |(_, odd)| odd));
            let entry = Entry { log_id: log_id(1, index), payload };
            log.blocking_append([entry.clone()]).await.unwrap();
            if Some(index) <= self.snapshot {
                machine.apply(&entry, &payloads, &log.reader()).unwrap();
            }
        }
        if self.snapshot.is_some() {
            snapshots.build(&machine.meta(), machine.state()).unwrap();
        }
        if let Some(purged) = self.purged {
            log.purge(log_id(1, purged)).await.unwrap();
        }
        log.save_committed(self.committed.map(|index| log_id(1, index))).await.unwrap();
        log.close().await.unwrap();
        folder
    }
}

fn replayed(folder: &TempDir, stop_before: Option<u64>) -> Replayed {
    let replayed = replay(folder.path(), stop_before, &mut |_| {}).unwrap();
    assert_eq!(replayed.state.parameters.effective("last", None).unwrap().value, marker(replayed.index));
    replayed
}

fn refusal(folder: &TempDir, stop_before: Option<u64>) -> ReplayError {
    replay(folder.path(), stop_before, &mut |_| {}).err().unwrap()
}

fn files(folder: &TempDir) -> BTreeMap<PathBuf, (Vec<u8>, SystemTime)> {
    let paths = fs::read_dir(folder.path()).unwrap().map(|item| item.unwrap().path());
    paths.map(|path| (path.clone(), (fs::read(&path).unwrap(), path.metadata().unwrap().modified().unwrap()))).collect()
}

/// Modifies the file that contains an entry's marker and whose name begins with `prefix`. `change` receives the marker's offset.
fn change_at(folder: &TempDir, prefix: &str, index: u64, change: impl FnOnce(&mut [u8], usize)) {
    let needle = marker(index);
    let found = files(folder).into_iter().find_map(|(path, (bytes, _))| {
        let at = bytes.windows(needle.len()).position(|window| window == needle.as_bytes())?;
        path.file_name()?.to_str()?.starts_with(prefix).then_some((path, bytes, at))
    });
    let (path, mut bytes, at) = found.unwrap();
    change(&mut bytes, at);
    fs::write(path, bytes).unwrap();
}

fn damage(folder: &TempDir, prefix: &str, index: u64) {
    change_at(folder, prefix, index, |bytes, at| bytes[at] ^= 1);
}

#[tokio::test]
async fn entries_past_the_known_commit_are_applied_and_reported() {
    let folder = History { snapshot: Some(20), purged: Some(15), committed: Some(56), odd: None }.write().await;
    let all = replayed(&folder, None);
    assert_eq!((all.index, all.unconfirmed.clone()), (COUNT - 1, 57..COUNT));
    assert!(all.left_out.is_empty() && all.damage.is_empty());
    assert_eq!(all.commands(58), Some(vec![command(58)]));
}

#[tokio::test]
async fn replay_does_not_remove_a_torn_tail_or_leftover_files() {
    let folder = History::default().write().await;
    fs::remove_file(folder.path().join("log-end")).unwrap();
    fs::remove_file(folder.path().join("in-use.lock")).unwrap();
    change_at(&folder, "log-0", COUNT - 1, |bytes, at| bytes[at - at % 512 + 512..].fill(0));
    for name in ["log-spare", "snapshot.building", "snapshot.incoming"] {
        fs::write(folder.path().join(name), b"half").unwrap();
    }
    let before = files(&folder);
    assert_eq!(replayed(&folder, None).index, COUNT - 2);
    assert!(files(&folder) == before);
}

#[tokio::test]
async fn the_stop_index_must_be_between_the_snapshot_and_the_end_of_the_log() {
    let folder = History { snapshot: Some(20), committed: Some(50), ..History::default() }.write().await;
    for stop in [21, 40, COUNT] {
        let stopped = replayed(&folder, Some(stop));
        assert_eq!((stopped.index, stopped.left_out), (stop - 1, stop..COUNT));
        assert_eq!(stopped.unconfirmed.is_empty(), stop <= 51);
    }
    assert!(matches!(refusal(&folder, Some(20)), ReplayError::SnapshotIsPast { stop: 20, snapshot: 20 }));
    assert!(matches!(refusal(&folder, Some(COUNT + 1)), ReplayError::NoSuchEntry { end: COUNT, .. }));
}

#[tokio::test]
async fn a_panicking_or_malformed_entry_is_reported_and_can_be_left_out() {
    let malformed = Payload(Bytes::from_static(&[1, 1, 0xff, 0xff]).into());
    for (odd, said, commands) in [(payload(POISON), "poison", Some(vec![POISON])), (malformed, "malformed", None)] {
        let folder = History { odd: Some((30, odd)), ..History::default() }.write().await;
        let mut begun = 0;
        let error = replay(folder.path(), None, &mut |index| begun = index).err().unwrap();
        assert!(matches!(&error, ReplayError::Entry { index: 30, reason } if reason.contains(said)), "{error}");
        assert_eq!(begun, 30);
        assert_eq!(replayed(&folder, Some(30)).commands(30), commands);
    }
}

#[tokio::test]
async fn the_error_names_the_panicking_entry_and_the_runbook() {
    let history = History { odd: Some((30, payload(POISON))), committed: Some(40), ..History::default() };
    let folder = history.write().await;
    let copy = tempfile::tempdir().unwrap();
    for (path, (bytes, _)) in files(&folder) {
        fs::write(copy.path().join(path.file_name().unwrap()), bytes).unwrap();
    }
    let node = flotilla_model::NodeId(1);
    let transport = Arc::new(crate::sim::SimNetwork::new().transport(node));
    let disk = Arc::new(DirectoryDisk::open(copy.path()).unwrap());
    let error = crate::Consensus::start(crate::Config::new(node), disk, transport).await.err().unwrap();
    let said = error.to_string();
    assert!(said.contains("log entry 30 cannot be applied") && said.contains("manual runbooks/recover"), "{said}");
}

#[tokio::test]
async fn a_damaged_log_is_partially_replayed_only_on_request() {
    let folder = History { snapshot: Some(30), ..History::default() }.write().await;
    // The snapshot covers the first damaged entry.
    damage(&folder, "log-0", 3);
    damage(&folder, "log-0", 50);
    for stop in [None, Some(51)] {
        let error = refusal(&folder, stop);
        assert!(matches!(error, ReplayError::Damaged { index: 50, .. }), "{error}");
        assert!(!error.to_string().contains("remove"), "{error}");
    }
    let salvaged = replayed(&folder, Some(50));
    assert_eq!((salvaged.index, salvaged.damage.len()), (49, 1));
}

#[tokio::test]
async fn a_damaged_snapshot_is_skipped_only_if_the_log_is_complete() {
    let complete = History { snapshot: Some(30), ..History::default() }.write().await;
    damage(&complete, SNAPSHOT_PREFIX, 30);
    let all = replayed(&complete, None);
    assert_eq!((all.index, all.damage.len()), (COUNT - 1, 1));

    let purged = History { snapshot: Some(30), purged: Some(25), ..History::default() }.write().await;
    damage(&purged, SNAPSHOT_PREFIX, 30);
    let error = refusal(&purged, None);
    assert!(matches!(&error, ReplayError::NoSnapshot { first: 26, damage } if damage.len() == 1), "{error}");
}
