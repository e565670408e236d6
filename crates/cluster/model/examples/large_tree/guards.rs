//! Measures the memory of guarded files, including their standings and deliveries, and the decisions of a full guard.

use std::time::Instant;

use flotilla_model::{
    AccountName, ActionKind, ChangeRun, Claim, Command, Complete, DeliveryState, EventId, GuardCheck, GuardedFile,
    Integration, NodeId, Outcome, PutIntegration, RunChange, SessionId, State, Step, WorkEnd, WorkResult, WorkerId,
};

use crate::cluster::{Cluster, Failure, NOW_MS};
use crate::resident_mb;

const NODE: NodeId = NodeId(1);
const SESSION: SessionId = SessionId(1);
const HOUR_MS: u64 = 3_600_000;
const PERIOD_MS: u64 = 30 * 24 * HOUR_MS;
const DECISIONS: usize = 10_000;
const ACCOUNTS: usize = 20;

/// Uploads a file, and leases its event.
fn begin(cluster: &mut Cluster, account: &AccountName) -> Result<EventId, Failure> {
    cluster.store(account, "in/PAIN001_20270105_00001.xml")?;
    let claim = Command::Queue(Claim { node: NODE, session: SESSION, count: 1, steal_after_ms: 0, now_ms: NOW_MS });
    let Outcome::Claimed { leases, .. } = cluster.state.apply(&claim)? else { return Err("no answer".into()) };
    Ok(leases.first().ok_or("no event")?.0)
}

fn change(event: EventId, step: usize, change: RunChange) -> Command {
    let step = step as u32;
    let now_ms = NOW_MS;
    Command::Runs(ChangeRun(ChangeRun { event, attempt: 1, node: NODE, session: SESSION, step, change, now_ms }))
}

fn guard(number: usize, compares_contents: bool) -> RunChange {
    let files = vec![GuardedFile { id: Some(format!("MSG-{number}")), ..GuardedFile::default() }];
    RunChange::Guard(Box::new(GuardCheck { period_ms: PERIOD_MS, compares_contents, files, ..GuardCheck::default() }))
}

fn finish(state: &mut State, event: EventId) -> Result<(), Failure> {
    let results = vec![WorkResult { event, attempt: 1, worker: WorkerId(1), steps: Vec::new(), end: WorkEnd::Done }];
    state.apply(&Command::Queue(Complete { node: NODE, session: SESSION, results, now_ms: NOW_MS }))?;
    Ok(())
}

/// Lets each account guard and send its share of the files, each of which replaces the one before. Returns the last account.
fn fill(cluster: &mut Cluster, files: usize) -> Result<AccountName, Failure> {
    let integration = Integration { kind: Integration::SITE.to_owned(), ..Integration::default() };
    cluster
        .apply(&PutIntegration { name: "host".parse()?, integration, expected_version: None, now_ms: NOW_MS }.into())?;
    let steps = [(ActionKind::Guard, "{}"), (ActionKind::Send, r#"{"site":"host"}"#)];
    let steps = steps.map(|(kind, settings)| Step::Action { kind, settings: settings.to_owned() });
    let mut last = None;
    for number in 1..=ACCOUNTS {
        let account = cluster.add_account(&format!("payer{number:03}"))?;
        cluster.apply(&Command::put_file_route(account.clone(), steps.to_vec()))?;
        // A millisecond has a million slots, and the search for a free one beyond them is slow.
        cluster.apply(&Command::Tick { now_ms: NOW_MS + number as u64 * HOUR_MS })?;
        for file in 0..files / ACCOUNTS {
            let event = begin(cluster, &account)?;
            cluster.state.apply(&change(event, 0, guard(file, false)))?;
            for stage in [DeliveryState::InDoubt, DeliveryState::Delivered] {
                cluster.state.apply(&change(event, 1, RunChange::Deliveries { files: vec![(0, stage)] }))?;
            }
            finish(&mut cluster.state, event)?;
        }
        last = Some(account);
    }
    Ok(last.ok_or("no account")?)
}

pub(crate) fn measure(files: usize) -> Result<(), Failure> {
    let mut cluster = Cluster::new("1000".to_owned())?;
    let empty_mb = resident_mb()?;
    // The measured decisions need room too.
    let account = fill(&mut cluster, files.saturating_sub(DECISIONS))?;
    let remembered = cluster.state.guards.usage().files;
    let used_mb = resident_mb()? - empty_mb;
    println!("{remembered} remembered files: {used_mb} MB, {} bytes for each", used_mb * 1_000_000 / remembered.max(1));
    let mut times = Vec::new();
    for number in files..files + DECISIONS {
        let event = begin(&mut cluster, &account)?;
        let command = change(event, 0, guard(number, true));
        let started = Instant::now();
        cluster.apply(&command)?;
        times.push(started.elapsed());
        finish(&mut cluster.state, event)?;
    }
    times.sort_unstable();
    let median = times[DECISIONS / 2];
    let high = times[DECISIONS * 99 / 100];
    println!("a decision on contents and id: {median:.0?} in the median, {high:.0?} in the 99th percentile");
    let started = Instant::now();
    let mut snapshot = Vec::new();
    cluster.state.encode_snapshot(&mut snapshot)?;
    println!("write a snapshot of {} MB: {:.1?}", snapshot.len() / 1_000_000, started.elapsed());
    let started = Instant::now();
    let before = cluster.state.guards.usage().files;
    cluster.apply(&Command::Tick { now_ms: NOW_MS + HOUR_MS + PERIOD_MS })?;
    println!("a tick that expires {} files: {:.1?}", before - cluster.state.guards.usage().files, started.elapsed());
    drop(cluster);
    let started = Instant::now();
    let state = State::decode_snapshot(&mut snapshot.as_slice())?;
    println!("read the snapshot, and index {} files: {:.1?}", state.guards.usage().files, started.elapsed());
    Ok(())
}
