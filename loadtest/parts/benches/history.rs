//! Measures the history: the bytes of a record, the rate of indexing, and the time of searches and of a rehearsal.
//! `HISTORY_RECORDS` sets its size.
//!
//! The segments are plain files here. A node also decrypts them, and reads some from its peers.

#![allow(clippy::print_stdout, reason = "the figures are the benchmark's output")]

use std::fs::{self, File};
use std::ops::{ControlFlow, Range};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use std::{io, thread};

use flotilla_bank::{Bank, BankFile, Simulation};
use flotilla_history::segment::{SegmentStore, SegmentWriter};
use flotilla_history::{Hint, History, Order, Query};
use flotilla_model::{
    BlobId, ChangeSshHostKeys, Command, HistoryCommand, LoginClient, NewSegment, NodeId, ParameterChange, Record,
    Sealed, Segment, SegmentChange, SegmentStep, Sha256, SshAlgorithm, SshHostKey, SshHostKeyChange, State, Stream,
    Transfer, parameter_names,
};
use flotilla_pki::{ClusterSecret, SecretHandle, SecretSet};

const RECORDS_VARIABLE: &str = "HISTORY_RECORDS";
/// Enough to show that the benchmark works, and too few for a figure.
const RECORDS_MIN: u64 = 1500;
const SEGMENT_RECORDS: u64 = 262_144;
const END_MS: u64 = 1_800_000_000_000;
const PAGE_ROWS: usize = 100;
const THREADS: usize = 2;

struct Folder(PathBuf);

impl SegmentStore for Folder {
    fn read(&self, _: &State, contents: BlobId, range: Range<u64>) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; (range.end - range.start) as usize];
        File::open(self.0.join(contents.to_string()))?.read_exact_at(&mut bytes, range.start)?;
        Ok(bytes)
    }
}

/// Returns whether this process is meant for this benchmark alone.
pub(crate) fn measure_alone() -> bool {
    let size = std::env::var(RECORDS_VARIABLE).ok().map(|text| text.parse().expect("HISTORY_RECORDS must be a number"));
    size.map(measure).is_some()
}

pub(crate) fn measure(records: u64) {
    let bank = Bank::of_files(records.max(RECORDS_MIN) / Bank::RECORDS_PER_FILE, END_MS);
    let folder = tempfile::tempdir().unwrap();
    let records = bank.records();
    let store = Arc::new(Folder(folder.path().to_owned()));
    let segments = write_segments(&bank, &store);
    let count = segments.len();
    let bytes = segments.iter().map(|segment| segment.length).sum::<u64>();
    println!("history: {records} records in {count} segments, {} bytes for each record", bytes / records);

    let state = state_with(&bank, segments);
    let secrets = SecretHandle::new(SecretSet::new(ClusterSecret::generate().unwrap()));
    let history = History::new(store, folder.path().join("index"), secrets).unwrap();
    let started = Instant::now();
    on_threads(&|| while history.update_index(&state, u64::MAX) {});
    let status = history.status(&state);
    let rate = records as f64 / started.elapsed().as_secs_f64();
    assert_eq!((status.waiting_records, &status.failure), (0, &None));
    println!("history: index of {} bytes for each record", status.bytes / records);
    println!("history: {rate:.0} records indexed a second, on {THREADS} threads");
    search(&bank, &state, &history);
    rehearse(&bank, &state, &history);
}

/// Retires a cipher, so that the records of all accounts are judged.
fn rehearse(bank: &Bank, state: &State, history: &History) {
    let name = "Sftp.disabledAlgorithms".to_owned();
    let value = Some("aes128-ctr".to_owned());
    let change = ParameterChange { name, node: None, value, expected_version: None };
    let mut after = state.clone();
    after.apply(&Command::set_parameter(change, "parts".to_owned(), state.clock_ms())).unwrap();
    let records = flotilla_receipts::Records { state, history };
    let started = Instant::now();
    let report = flotilla_rest::rehearsal::rehearse(records, &after, 0, Duration::from_secs(86_400));
    assert!(report.transfers >= bank.files && report.logins >= bank.files, "{report:?}");
    let logins = report.logins;
    let transfers = report.transfers;
    let actions = report.actions;
    let seconds = started.elapsed().as_secs_f64();
    println!("history: rehearsal of {transfers} transfers, {logins} logins and {actions} downloads in {seconds:.1} s");
}

fn on_threads(work: &(dyn Fn() + Sync)) {
    thread::scope(|scope| (0..THREADS).for_each(|_| drop(scope.spawn(work))));
}

/// A client that has every algorithm.
fn client_of(file: &BankFile) -> LoginClient {
    let algorithms = "curve25519-sha256 ssh-ed25519 aes128-gcm@openssh.com".to_owned();
    let mut client = LoginClient {
        software: format!("SSH-2.0-OpenSSH_9.{}", file.number % 10),
        algorithms,
        ..LoginClient::default()
    };
    SshAlgorithm::ALL.iter().for_each(|one| client.note_offer(one.name));
    client
}

fn records_of(file: &BankFile, stream: Stream) -> Vec<Record> {
    if stream == Stream::Transfers {
        return vec![Record::Transfer(Arc::new(file.transfer()))];
    }
    let [login, download] = file.activity();
    let rows = [login.with_client(client_of(file)), download].into_iter().zip(file.at_ms * 1000..);
    rows.map(|(row, number)| Record::Activity { number, row: Arc::new(row) }).collect()
}

/// Each segment stands for one sequence number.
fn write_segments(bank: &Bank, folder: &Folder) -> Vec<Segment> {
    let mut jobs = Vec::new();
    for (stream, files) in [(Stream::Transfers, SEGMENT_RECORDS), (Stream::Activity, SEGMENT_RECORDS / 2)] {
        let firsts = (0..bank.files).step_by(files as usize).zip(1_u64..);
        jobs.extend(firsts.map(|(first, sequence)| (stream, sequence, first..bank.files.min(first + files))));
    }
    let next = AtomicUsize::new(0);
    let (done, segments) = std::sync::mpsc::channel();
    on_threads(&|| {
        while let Some((stream, sequence, files)) = jobs.get(next.fetch_add(1, Ordering::Relaxed)).cloned() {
            let mut writer = SegmentWriter::new(stream);
            for record in files.flat_map(|number| records_of(&bank.file(number), stream)) {
                writer.push(&record);
            }
            let written = writer.finish().unwrap();
            let contents = BlobId(u128::from(sequence) * 10 + stream as u128);
            fs::write(folder.0.join(contents.to_string()), &written.bytes).unwrap();
            done.send(Segment { contents, first: sequence, last: sequence, ..written.segment }).unwrap();
        }
    });
    let mut segments: Vec<_> = segments.try_iter().collect();
    segments.sort_by_key(|segment| segment.first);
    segments
}

/// A few files pass through the state, which assigns the segments' sequence numbers.
fn state_with(bank: &Bank, segments: Vec<Segment>) -> State {
    let mut simulation = Simulation::new(bank, "$argon2id$", None).unwrap();
    let now_ms = simulation.state.clock_ms();
    let text = || "ssh-ed25519".to_owned();
    let key = SshHostKey {
        algorithm: text(),
        fingerprint: text(),
        public: text(),
        private: Sealed(vec![1]),
        added_by: text(),
        added_ms: now_ms,
    };
    simulation.state.apply(&Command::Trust(ChangeSshHostKeys { change: SshHostKeyChange::Put(key), now_ms })).unwrap();
    simulation.state.apply(&Command::History(HistoryCommand::BeginHistory { now_ms })).unwrap();
    for name in [parameter_names::MAX_TRANSFERS, parameter_names::MAX_ACTIVITY] {
        let name = name.to_owned();
        let value = Some("1".to_owned());
        let change = ParameterChange { name, node: None, value, expected_version: None };
        simulation.state.apply(&Command::set_parameter(change, "parts".to_owned(), now_ms)).unwrap();
    }
    for number in 0..segments.len() as u64 + 2 {
        simulation.receive(&[(bank.file(number), None)]).unwrap();
    }
    let mut state = simulation.state;
    let step = SegmentStep::Whole;
    for segment in segments {
        let Segment { stream, first, last, .. } = segment.clone();
        let now_ms = state.clock_ms();
        let new = Some(NewSegment { segment, sha256: Sha256([0; 32]), holders: vec![NodeId(1), NodeId(2)] });
        let change = Box::new(SegmentChange { stream, first, last, replaced: Vec::new(), new, expired_ms: 0, step });
        state.apply(&Command::History(HistoryCommand::RecordSegment { change, now_ms })).unwrap();
    }
    state
}

fn print(what: &str, rows: usize, took: Duration) {
    println!("history: {what:<44} {rows:>4} rows in {:>7.1} ms", took.as_secs_f64() * 1000.0);
}

/// Searches for one of the oldest files, so that every segment has to be asked.
fn search(bank: &Bank, state: &State, history: &History) {
    let page = |what: &str, mut query: Query, fits: &dyn Fn(&Transfer) -> bool| {
        let started = Instant::now();
        let mut rows = 0;
        loop {
            let coverage = history.transfers(state, &query, |row| {
                rows += usize::from(fits(row));
                if rows > PAGE_ROWS { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            });
            assert_eq!(coverage.gaps, []);
            let Some(after) = coverage.resume_after else { break };
            query.after = Some(after);
        }
        print(what, rows.min(PAGE_ROWS), started.elapsed());
        rows
    };
    let with = |hint| Query { hint, ..Query::default() };
    let file = bank.file(bank.files / 100);
    let reference = file.reference().to_lowercase();
    let quiet = bank.account(bank.accounts - 1);
    for part in [&reference, &reference[3..9], &file.path.file_name().to_lowercase(), "payroll", "x", "q", "zq", "ü"] {
        let fits = |row: &Transfer| row.path.as_str().to_lowercase().contains(part);
        assert!(page(&format!("name {part}"), with(Hint::Name(part.to_owned())), &fits) > 0 || part.len() <= 2);
    }
    page("a quiet account", with(Hint::Account(quiet.to_string())), &|row| row.account == quiet);
    let both = Hint::All(vec![Hint::Account(quiet.to_string()), Hint::Name("07_".to_owned())]);
    page("that account, and name 07_", with(both), &|row| row.account == quiet && row.path.as_str().contains("07_"));
    assert_eq!(page("checksum", with(Hint::Sha256(file.sha256.to_string())), &|row| row.sha256 == file.sha256), 1);
    page("failed", with(Hint::Failed), &|row| row.state.is_failure());
    let export = Query { order: Order::OldestFirst, since_ms: Some(file.at_ms), ..Query::default() };
    page("a period, oldest first", export, &|_| true);

    let started = Instant::now();
    let mut rows = 0;
    assert_eq!(history.transfer(state, file.transfer_id()).0.map(|row| row.sha256), Some(file.sha256));
    print("a transfer by its id", 1, started.elapsed());
    let query = with(Hint::OneOf(vec![Hint::Blob(file.blob), Hint::Source(file.transfer_id())]));
    history.activity(state, &query, |_, row| {
        rows += usize::from(row.fetched == Some(file.blob));
        ControlFlow::Continue(())
    });
    print("that transfer and its downloads (a receipt)", rows, started.elapsed());
}
