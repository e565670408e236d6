//! The format, and the primary's jobs on a state that receives a bank's files.

use std::collections::BTreeMap;
use std::sync::Arc;

use flotilla_bank::{Bank, Simulation};
use flotilla_model::history::{self, can_advance_erasures};
use flotilla_model::*;

use super::*;

const END_MS: u64 = 1_800_000_000_000;
const DAY_S: u64 = 86_400;
/// Version 1 of the format. Each line has a segment in hexadecimal digits.
const GOLDEN: &str = include_str!("../../tests/golden/segments-v1.txt");

fn stored(store: &MemoryStore, records: &[Record]) -> (Segment, Vec<u8>) {
    let mut writer = SegmentWriter::new(records[0].stream());
    records.iter().for_each(|record| writer.push(record));
    let Written { bytes, segment } = writer.finish().unwrap();
    store.insert(segment.contents, bytes.clone());
    (segment, bytes)
}

fn records_of(store: &MemoryStore, segment: &Segment) -> Result<Vec<Record>, SegmentError> {
    let state = State::default();
    SegmentReader::open(store, &state, segment)?.into_records(store, &state).collect()
}

/// One record of each stream.
fn samples() -> [Record; 4] {
    let account = AccountName::parse("ann").unwrap();
    let at_ms = 1_000_000;
    let node = NodeId(2);
    let worker = WorkerId(3);
    let result = StepResult::Failed { message: "refused".to_owned() };
    let report = StepReport {
        step: 1,
        kind: "send".to_owned(),
        attempt: 2,
        node,
        worker,
        started_ms: at_ms,
        duration_us: 9,
        result,
    };
    let transfer = Arc::new(Transfer {
        id: TransferId(7),
        account: account.clone(),
        path: FilePath::parse("in/pay.xml").unwrap(),
        protocol: Protocol::Sftp,
        remote: "192.0.2.7".to_owned(),
        length: 12,
        sha256: Sha256([5; 32]),
        blob: BlobId(8),
        node,
        replicas: vec![NodeId(1), node],
        started_ms: at_ms - 1,
        stored_ms: at_ms,
        ended_ms: Some(at_ms + 1),
        state: TransferState::FailedSubtransmission,
        event: Some(EventId(4)),
        worker: Some((node, worker)),
        steps: vec![report],
        failure: Some("refused".to_owned()),
        notes: Sparse::default(),
        arrival: Sparse::default(),
        holds: Vec::new(),
    });
    let download = Activity {
        account: account.clone(),
        kind: ActivityKind::Download,
        protocol: Protocol::Https,
        remote: "192.0.2.8".to_owned(),
        path: "in/pay.xml".to_owned(),
        target: None,
        bytes: 12,
        fetched: Some(BlobId(8)),
        failure: None,
        at_ms,
        login: None,
        client: None,
        file: None,
    };
    let partner = IntegrationName::parse("acme").unwrap();
    let message_id = "1@acme".to_owned();
    let detail = As2Detail::Arrival(As2Arrival { partner, message_id, protection: "signed".to_owned(), receipt: None });
    let fact = FeedFact::Transfer { change: TransferChange::Failed, row: Arc::clone(&transfer) };
    [
        Record::Transfer(transfer),
        Record::Activity { number: 6, row: Arc::new(download) },
        Record::As2(Arc::new(As2Record { transfer: TransferId(7), account, at_ms, touched_ms: at_ms, detail })),
        Record::Feed { position: 3, entry: Arc::new(FeedEntry { at_ms, fact }) },
    ]
}

#[test]
fn version_1_stays_readable() {
    let store = MemoryStore::default();
    let mut lines = GOLDEN.lines();
    for record in samples() {
        let (segment, _) = stored(&store, std::slice::from_ref(&record));
        let line = lines.next().unwrap();
        let bytes: Vec<_> =
            (0..line.len()).step_by(2).map(|at| u8::from_str_radix(&line[at..at + 2], 16).unwrap()).collect();
        let segment = Segment { length: bytes.len() as u64, ..segment };
        store.insert(segment.contents, bytes);
        assert_eq!(records_of(&store, &segment).unwrap(), [record]);
    }
}

#[test]
fn every_changed_or_missing_byte_is_noticed() {
    let store = MemoryStore::default();
    let (segment, bytes) = stored(&store, &samples()[..1]);
    for at in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[at] ^= 0x10;
        store.insert(segment.contents, changed);
        assert!(
            matches!(records_of(&store, &segment), Err(SegmentError::Damaged(_) | SegmentError::Version(_))),
            "{at}"
        );
        store.insert(segment.contents, bytes[..at].to_vec());
        assert!(matches!(
            records_of(&store, &Segment { length: at as u64, ..segment.clone() }),
            Err(SegmentError::Damaged(_))
        ));
    }
}

#[test]
fn a_transfer_with_one_step_takes_less_than_150_bytes() {
    let bank = Bank::of_files(Bank::FILES, END_MS);
    let store = MemoryStore::default();
    let records: Vec<_> = (0..1024).map(|number| Record::Transfer(Arc::new(bank.file(number).transfer()))).collect();
    let (segment, _) = stored(&store, &records);
    println!("{} bytes for each transfer", segment.length / segment.records);
    assert!(segment.length < 150 * segment.records, "{segment:?}");
    assert_eq!(records_of(&store, &segment).unwrap(), records);
}

/// A cluster whose tables keep 20 rows, and what its primary does.
struct Scene {
    bank: Bank,
    cluster: Simulation,
    store: MemoryStore,
    blobs: u128,
}

impl Scene {
    /// The first files arrive before the history begins, as on a cluster that is upgraded.
    fn new() -> Self {
        let bank = Bank::of_files(320, END_MS);
        let cluster = Simulation::new(&bank, "$argon2id$", None).unwrap();
        let mut scene = Self { bank, cluster, store: MemoryStore::default(), blobs: 0 };
        scene.receive(0);
        scene.apply(BeginHistory { now_ms: scene.state().clock_ms() }.into());
        for name in [parameter_names::MAX_TRANSFERS, parameter_names::MAX_ACTIVITY, parameter_names::FEED_MAX] {
            scene.set(name, 20);
        }
        for burst in 1..scene.bank.files / Bank::BURST {
            scene.receive(burst);
            scene.work();
        }
        scene
    }

    fn state(&self) -> &State {
        &self.cluster.state
    }

    fn apply(&mut self, command: Command) {
        self.cluster.state.apply(&command).unwrap();
    }

    fn set(&mut self, name: &str, value: u64) {
        let change = ParameterChange {
            name: name.to_owned(),
            node: None,
            value: Some(value.to_string()),
            expected_version: None,
        };
        self.apply(Command::set_parameter(change, String::new(), self.state().clock_ms()));
    }

    fn receive(&mut self, burst: u64) {
        let files: Vec<_> = (0..Bank::BURST).map(|at| (self.bank.file(burst * Bank::BURST + at), None)).collect();
        self.cluster.receive(&files).unwrap();
    }

    fn command_for(&mut self, job: &Job) -> Command {
        let draft = job.build(&self.store, self.state()).unwrap();
        self.blobs += 1;
        self.store.insert(BlobId(self.blobs), draft.bytes().to_vec());
        draft.command(BlobId(self.blobs), Sha256([0; 32]), vec![NodeId(1), NodeId(2)], self.state().clock_ms())
    }

    /// Each job is also done by a second primary, and each command is repeated.
    fn work(&mut self) {
        loop {
            if let Some(job) = next_job(self.state(), true) {
                let first = self.command_for(&job);
                let rival = self.command_for(&job);
                self.apply(first.clone());
                let digest = self.state().digest();
                for command in [first, rival] {
                    let _ = self.cluster.state.apply(&command);
                    assert_eq!(self.state().digest(), digest, "{command:?}");
                }
            } else if let Some(command) = amendment_command(&self.store, self.state(), &mut TransferId(0)) {
                self.apply(command);
            } else if can_advance_erasures(self.state()) {
                self.apply(AdvanceErasures { now_ms: self.state().clock_ms() }.into());
            } else {
                return self.state().check_invariants().unwrap();
            }
        }
    }

    fn in_segments(&self, stream: Stream) -> Vec<Record> {
        self.state().history.segments(stream).flat_map(|segment| records_of(&self.store, segment).unwrap()).collect()
    }

    fn erase(&mut self, account: &AccountName) {
        let now_ms = self.state().clock_ms();
        let command = EncodedCommand::new(&EraseRecords { account: account.clone(), before_ms: None, now_ms }.into());
        let origin = Origin { who: "ada".to_owned(), remote: String::new() };
        self.apply(Command::Attributed { origin, credential: "password".to_owned(), command, now_ms });
    }
}

#[test]
fn every_record_is_kept_once_in_few_segments() {
    let scene = Scene::new();
    let state = scene.state();
    let mut ids: Vec<_> = scene.in_segments(Stream::Transfers).iter().map(Record::key).collect();
    ids.extend(state.transfers.values().map(|row| row.id.0));
    assert_eq!(ids, Vec::from_iter(1..=scene.bank.files));
    let activity = scene.in_segments(Stream::Activity).len() + state.tracking.activity().len();
    assert_eq!(activity as u64, 2 * scene.bank.files);
    assert!(state.transfers.len() <= 21 && state.history.totals(Stream::Transfers).segments < 8);
    assert_eq!([Stream::Transfers, Stream::Activity].map(|stream| history::coverage_start(state, stream)), [None; 2]);
    let mut snapshot = Vec::new();
    state.encode_snapshot(&mut snapshot).unwrap();
    let read = State::decode_snapshot(&mut snapshot.as_slice()).unwrap();
    assert_eq!(
        (read.digest(), read.history.totals(Stream::Activity)),
        (state.digest(), state.history.totals(Stream::Activity))
    );
}

#[test]
fn a_rename_gives_an_old_transfer_a_new_version() {
    let mut scene = Scene::new();
    let file = scene.bank.file(3);
    let to = FilePath::parse("renamed.xml").unwrap();
    let account = file.account.clone();
    let from = file.path.clone();
    let now_ms = scene.state().clock_ms();
    scene.apply(Command::Files(MoveEntry(MoveEntry {
        account,
        from,
        to: to.clone(),
        replaces: Replaces::Nothing,
        now_ms,
        expected: None,
        source_sha256: None,
    })));
    scene.work();
    let found = find(&scene.store, scene.state(), Stream::Transfers, file.transfer_id().0).unwrap();
    let [Record::Transfer(row)] = found.as_slice() else { panic!("{found:?}") };
    assert_eq!((&row.path, &row.names()[0].path, row.steps.len()), (&file.path, &to, 1));

    let all = Job::Rewrite(scene.state().history.segments(Stream::Transfers).cloned().collect());
    let merge = scene.command_for(&all);
    scene.apply(merge);
    let versions: Vec<_> =
        scene.in_segments(Stream::Transfers).into_iter().filter(|one| one.key() == row.id.0).collect();
    assert_eq!(versions, found);
}

#[test]
fn a_lowered_retention_deletes_old_records_for_good() {
    let mut scene = Scene::new();
    scene.set(parameter_names::HISTORY_RETENTION, 100 * DAY_S);
    scene.apply(Command::Tick { now_ms: scene.state().clock_ms() + 1 });
    scene.work();
    let horizon_ms = scene.state().clock_ms() - 100 * DAY_S * 1000;
    let young = (0..scene.bank.files).filter(|number| scene.bank.arrival_ms(*number) >= horizon_ms).count();
    let kept = scene.in_segments(Stream::Transfers);
    assert_eq!(kept.len() + scene.state().transfers.len(), young);
    scene.set(parameter_names::HISTORY_RETENTION, 400 * DAY_S);
    let start = history::coverage_start(scene.state(), Stream::Transfers).unwrap();
    let last_gone_ms = scene.bank.arrival_ms(scene.bank.files - young as u64 - 1);
    assert!(
        start.cause == StartCause::Retention && (last_gone_ms..=kept[0].at_ms()).contains(&start.since_ms),
        "{start:?}"
    );
}

#[test]
fn an_erasure_reaches_every_place_and_waits_for_a_damaged_segment() {
    let mut scene = Scene::new();
    let account = scene.bank.account(1);
    let counts = |scene: &Scene| {
        let state = scene.state();
        let transfers = state.transfers.values().map(|row| Record::Transfer(Arc::new(row.clone())));
        let activity = state
            .tracking
            .activity()
            .iter()
            .map(|(number, row)| Record::Activity { number: *number, row: Arc::new(row.clone()) });
        let feed = state
            .tracking
            .feed()
            .iter()
            .map(|(at, entry)| Record::Feed { position: *at, entry: Arc::new(entry.clone()) });
        let written = Stream::ALL.into_iter().flat_map(|stream| scene.in_segments(stream));
        let mut counts: BTreeMap<(bool, Stream), usize> = BTreeMap::new();
        for record in written.chain(transfers).chain(activity).chain(feed) {
            let is_own = record.owner().is_some_and(|(owner, _)| *owner == account);
            *counts.entry((is_own, record.stream())).or_default() += 1;
        }
        counts
    };
    let before = counts(&scene);
    assert_eq!(before.keys().filter(|(is_own, _)| *is_own).count(), 3);
    let damaged = scene.state().history.segments(Stream::Activity).next().unwrap().contents;
    let bytes = scene.store.remove(damaged).unwrap();
    scene.store.insert(damaged, vec![0; bytes.len()]);
    scene.erase(&account);
    scene.work();
    let stage = |scene: &Scene| scene.state().history.erasures().get(&account).unwrap().stage;
    assert_eq!((stage(&scene), scene.state().history.totals(Stream::Activity).damaged), (ErasureStage::Segments, 1));

    scene.store.insert(damaged, bytes);
    let recheck = Job::rewrite(scene.state().history.segment(damaged).unwrap());
    let command = scene.command_for(&recheck);
    scene.apply(command);
    scene.work();
    assert_eq!(stage(&scene), ErasureStage::Disks(scene.state().encryption.erasure().number));
    let after = counts(&scene);
    assert!(after.keys().all(|(is_own, _)| !is_own), "{after:?}");
    assert!([Stream::Transfers, Stream::Activity].iter().all(|one| after[&(false, *one)] == before[&(false, *one)]));
}
