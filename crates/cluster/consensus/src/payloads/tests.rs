//! Evicted data is read from the log, and from a snapshot once there is one. Files are released when they have no readers left.

use std::sync::Arc;

use flotilla_model::{
    AccountName, ChangeEvents, Command, CreateCluster, EventAction, EventId, KindName, KindPattern, NewEvent, NodeId,
    Password, Payload, PublishEvents, PutAccount, PutKindRoute, State, Step,
};
use openraft::RaftLogReader;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};

use super::PayloadStore;
use crate::batch::{Commands, join};
use crate::disk::{DirectoryDisk, Disk};
use crate::log::{LogSettings, LogStore};
use crate::machine::Machine;
use crate::snapshot::SnapshotStore;
use crate::types::{Entry, EntryPayload, log_id};

const SETTINGS: LogSettings = LogSettings { segment_bytes: 16 << 10, cache_bytes: 1 << 10 };

fn data(number: u64) -> Vec<u8> {
    format!("{{\"order\":{number}}}").repeat(1 + number as usize % 7).into_bytes()
}

fn account() -> AccountName {
    AccountName::parse("alice").unwrap()
}

fn publish(numbers: std::ops::Range<u64>) -> Command {
    let event = |number| NewEvent::new(KindName::parse("order").unwrap(), Payload::new(&data(number)));
    Command::Queue(PublishEvents {
        account: account(),
        node: NodeId(1),
        events: numbers.map(event).collect(),
        now_ms: 5,
    })
}

/// A log and the state built from it.
struct Bench {
    folder: tempfile::TempDir,
    disk: Arc<dyn Disk>,
    log: LogStore,
    store: PayloadStore,
    machine: Machine,
    next: u64,
    published: u64,
}

impl Bench {
    /// Keeps no event data in memory.
    async fn new() -> Self {
        Self::with_memory(0).await
    }

    async fn with_memory(bytes: u64) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(DirectoryDisk::open(folder.path()).unwrap());
        let log = LogStore::open(Arc::clone(&disk), SETTINGS).unwrap().0;
        let store = PayloadStore::new(Arc::clone(&disk));
        let mut bench = Self { folder, disk, log, store, machine: Machine::default(), next: 0, published: 0 };
        let parameters = vec![("EventQueue.memoryBytes".to_owned(), bytes.to_string())];
        let route = Command::Routes(PutKindRoute {
            account: account(),
            kind: KindPattern::parse("order").unwrap(),
            steps: vec![Step::Log { message: "came in".to_owned() }],
            lane: None,
            priority: None,
            expected_version: None,
        });
        let account = Command::Partners(PutAccount(PutAccount {
            password: Some(Password::Hash("$argon2id$".to_owned())),
            ..PutAccount::new(account(), 1)
        }));
        let cluster = Command::Members(CreateCluster { id: 7, name: "test".to_owned(), parameters, now_ms: 1 });
        bench.apply(&[&[cluster, account, route]]).await;
        bench
    }

    /// Writes an entry with these groups of commands, and applies it.
    async fn apply(&mut self, groups: &[&[Command]]) {
        let groups: Vec<_> = groups.iter().map(|group| Commands::encode(group).unwrap()).collect();
        let entry = Entry { log_id: log_id(1, self.next), payload: EntryPayload::Normal(join(groups.iter())) };
        self.log.blocking_append([entry.clone()]).await.unwrap();
        let reply = self.machine.apply(&entry, &self.store, &self.log.reader()).unwrap();
        reply.results.into_iter().for_each(|result| drop(result.unwrap()));
        self.next += 1;
    }

    /// Adds `entries` entries of ten events each.
    async fn publish(&mut self, entries: u64) {
        for _ in 0..entries {
            let first = self.published;
            self.published += 10;
            let tick = Command::Tick { now_ms: 3 };
            self.apply(&[&[tick, publish(first..first + 5)], &[publish(first + 5..first + 10)]]).await;
        }
    }

    /// Restarts from the contents of the log.
    async fn restart(&mut self) {
        self.log.close().await.unwrap();
        self.log = LogStore::open(Arc::clone(&self.disk), SETTINGS).unwrap().0;
        self.machine = Machine::default();
        let mut reader = self.log.reader();
        for entry in reader.try_get_log_entries(..).await.unwrap() {
            self.machine.apply(&entry, &self.store, &reader).unwrap();
        }
    }

    fn payloads(&self) -> Vec<Payload> {
        self.machine.state().queue.events().values().map(|event| event.data().unwrap().clone()).collect()
    }

    async fn purge(&mut self) {
        self.log.purge(log_id(1, self.next - 1)).await.unwrap();
    }

    /// The number of files that are unlinked but still open.
    fn nameless(&self) -> usize {
        let links = std::fs::read_dir("/proc/self/fd").unwrap();
        let targets = links.filter_map(|link| link.unwrap().path().read_link().ok());
        let is_nameless = |target: &std::path::PathBuf| {
            target.starts_with(self.folder.path()) && target.to_string_lossy().contains("deleted")
        };
        targets.filter(is_nameless).count()
    }
}

fn check(payloads: &[Payload], first: u64) {
    for (number, payload) in (first..).zip(payloads) {
        assert!(!payload.is_in_memory());
        assert_eq!(*payload.read().unwrap(), *data(number), "event {number}");
    }
}

fn total(payloads: &[Payload]) -> u64 {
    payloads.iter().map(|payload| payload.len() as u64).sum()
}

#[tokio::test]
async fn data_is_read_from_the_log_even_after_its_entries_are_purged() {
    let mut bench = Bench::new().await;
    bench.publish(100).await;
    let mut payloads = bench.payloads();
    assert!(total(&payloads) > 3 * SETTINGS.segment_bytes, "several segments");
    check(&payloads, 0);
    assert_eq!(bench.store.bytes(), total(&payloads));

    bench.purge().await;
    // Any segment that had been released would be overwritten now.
    bench.publish(100).await;
    check(&payloads, 0);
    let before = bench.nameless();
    bench.machine = Machine::default();
    payloads.drain(..900);
    check(&payloads, 900);
    assert_eq!(bench.store.bytes(), total(&payloads));
    assert!(bench.nameless() < before / 2, "a segment goes with the last event whose data it holds");
}

#[tokio::test]
async fn a_segment_that_is_still_in_use_is_kept_after_a_restart() {
    let mut bench = Bench::new().await;
    bench.publish(5).await;
    bench.restart().await;
    let payloads = bench.payloads();
    let before = bench.machine.clone();
    bench.publish(60).await;
    // Drop all references to the data written to the segment since then.
    bench.machine = before;
    bench.purge().await;
    bench.publish(120).await;
    check(&payloads, 0);
}

#[tokio::test]
async fn data_can_be_read_in_any_order() {
    let mut bench = Bench::new().await;
    bench.publish(100).await;
    let payloads = bench.payloads();
    let count = payloads.len() as u64;
    // Sequentially, with gaps, backwards, and scattered.
    for step in [1, 3, count - 1, 719] {
        for turn in 0..count {
            let number = turn * step % count;
            assert_eq!(*payloads[number as usize].read().unwrap(), *data(number), "event {number}, step {step}");
        }
    }
}

#[tokio::test]
async fn event_data_moves_to_each_new_snapshot() {
    let mut bench = Bench::new().await;
    let (snapshots, _) = SnapshotStore::open(Arc::clone(&bench.disk), &bench.store).unwrap();
    for _ in 0..3 {
        bench.publish(50).await;
        // Only the journal still refers to the data of these events.
        let events = (1..=bench.published).filter(|id| id % 2 == 0).map(EventId).collect();
        bench.apply(&[&[Command::Queue(ChangeEvents { events, action: EventAction::Cancel, now_ms: 6 })]]).await;
        snapshots.build(&bench.machine.meta(), bench.machine.state()).unwrap();
        bench.purge().await;
        assert_eq!(bench.nameless(), 0, "nobody reads from what was dropped, be it of the log or the last snapshot");
        check_state(bench.machine.state(), bench.published);
    }
    let newest = SnapshotStore::open(Arc::clone(&bench.disk), &bench.store).unwrap().1.unwrap().1;
    check_state(&newest, bench.published);
    assert_eq!(newest.digest(), bench.machine.state().digest());
}

/// Checks a state in which every second event has finished.
fn check_state(state: &State, published: u64) {
    assert_eq!((state.queue.events().len() as u64, state.queue.journal().len() as u64), (published / 2, published));
    for event in state.queue.events().values() {
        assert_eq!(*event.data().unwrap().read().unwrap(), *data(event.id.0 - 1), "event {}", event.id);
    }
    for entry in state.queue.journal().iter() {
        assert_eq!(*entry.data.read().unwrap(), *data(entry.id.0 - 1), "entry {} of the journal", entry.id);
    }
}

#[tokio::test]
async fn receiving_a_state_from_another_node_leaves_no_files_behind() {
    let mut bench = Bench::new().await;
    bench.publish(100).await;
    let mut bytes = Vec::new();
    bench.machine.state().encode_snapshot(&mut bytes).unwrap();
    let read = bench.store.read_state(&mut bytes.as_slice()).unwrap();
    let payloads: Vec<_> = read.queue.events().values().map(|event| event.data().unwrap().clone()).collect();
    check(&payloads, 0);
    assert!(!bench.disk.list().unwrap().iter().any(|name| name.starts_with("payloads")));
}

#[tokio::test]
async fn the_most_recent_data_stays_in_memory() {
    const MEMORY_BYTES: u64 = 20 << 10;
    let mut bench = Bench::with_memory(MEMORY_BYTES).await;
    bench.publish(10).await;
    assert!(bench.payloads().iter().all(Payload::is_in_memory));

    // Only one event of the first entry remains: its payload would keep the whole entry in memory.
    let events = (2..=100).map(EventId).collect();
    bench.apply(&[&[Command::Queue(ChangeEvents { events, action: EventAction::Cancel, now_ms: 6 })]]).await;
    bench.publish(100).await;
    let payloads = bench.payloads();
    assert_eq!(payloads.len(), 1001);
    let first_in_memory = payloads.iter().position(Payload::is_in_memory).unwrap();
    let (older, newer) = payloads.split_at(first_in_memory);
    assert!(!older.is_empty() && newer.iter().all(Payload::is_in_memory));
    assert!((MEMORY_BYTES / 4..MEMORY_BYTES).contains(&total(newer)), "{} bytes", total(newer));
    assert_eq!(*payloads[0].read().unwrap(), *data(0));
}
