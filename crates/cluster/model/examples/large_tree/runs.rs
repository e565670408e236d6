//! Benchmarks steps on the maximum number of files per run.

use flotilla_model::{
    AccountName, ActionKind, BlobId, ChangeRun, Claim, Command, Complete, EventId, FileSubject, FireSchedule, Firing,
    Inputs, KindPattern, NodeId, Outcome, PutKindRoute, RUN_FILES_MAX, RunChange, SessionId, Sha256, Step, StepReport,
    StepResult, TransferId, WorkEnd, WorkFile, WorkResult, WorkerId,
};

use crate::cluster::{Cluster, Failure, HOLDERS, NOW_MS, path};

const NODE: NodeId = NodeId(1);
const SESSION: SessionId = SessionId(1);

pub(crate) fn measure(cluster: &mut Cluster, account: &AccountName) -> Result<(), Failure> {
    let kind = KindPattern::parse("file.scheduled.tidy")?;
    let steps = vec![
        Step::Action { kind: ActionKind::Schedule, settings: String::new() },
        Step::Scan { scanner: "av".parse()? },
    ];
    let account = account.clone();
    let lane = None;
    let priority = None;
    let route = Command::Routes(PutKindRoute {
        account: account.clone(),
        kind: kind.clone(),
        steps,
        lane,
        priority,
        expected_version: None,
    });
    cluster.apply(&route)?;
    let fire = Command::Routes(FireSchedule {
        account: account.clone(),
        kind,
        firing: Firing::Now,
        node: NODE,
        now_ms: NOW_MS,
    });
    for round in ["", " again"] {
        let files = (0..RUN_FILES_MAX).map(|number| cluster.store(&account, &format!("new/{number}/report.csv")));
        let files = files.collect::<Result<_, _>>()?;
        let event = begin(cluster, &fire)?;
        step(cluster, &format!("select 10,000 files{round}"), event, RunChange::Select { files, adds: false })?;
        let paths = vec![path("archive/report.csv")?; RUN_FILES_MAX];
        let place = RunChange::Place { account: None, paths, moves: true, replaces: false };
        step(cluster, &format!("move 10,000 files to one name{round}"), event, place)?;
        if !round.is_empty() {
            step(cluster, "delete 10,000 files", event, RunChange::Delete)?;
        }
        cluster.measure(&format!("end that run with 8 reports{round}"), &completion(event))?;
    }
    let event = begin(cluster, &fire)?;
    let mut refused = Vec::new();
    for number in 0..RUN_FILES_MAX {
        cluster.last_blob += 1;
        let path = path(&format!("unpacked/{}/{number}", number % 100))?;
        let blob = BlobId(cluster.last_blob);
        let file = FileSubject { path, blob, length: 1, sha256: Sha256([1; 32]), transfer: TransferId(1) };
        let hold =
            RunChange::HoldResult { result: WorkFile { account: account.clone(), file }, holders: HOLDERS.into() };
        cluster.apply(&change(cluster, event, hold))?;
        refused.push((blob, "infected".to_owned()));
    }
    step(cluster, "unpack 10,000 files", event, RunChange::ReleaseResults { inputs: Inputs::Left })?;
    step(cluster, "put 10,000 files into the quarantine", event, RunChange::Scanned { refused })
}

fn begin(cluster: &mut Cluster, fire: &Command) -> Result<EventId, Failure> {
    let Outcome::Resubmitted { event } = cluster.apply(fire)? else { return Err("no run has started".into()) };
    cluster.apply(&Command::Queue(Claim {
        node: NODE,
        session: SESSION,
        count: 1,
        steal_after_ms: 0,
        now_ms: NOW_MS,
    }))?;
    Ok(event)
}

fn change(cluster: &Cluster, event: EventId, change: RunChange) -> Command {
    let step = cluster.state.queue.events().get(&event).map_or(0, |event| event.next_step);
    Command::Runs(ChangeRun(ChangeRun {
        event,
        attempt: 1,
        node: NODE,
        session: SESSION,
        step,
        change,
        now_ms: NOW_MS,
    }))
}

fn step(cluster: &mut Cluster, operation: &str, event: EventId, one: RunChange) -> Result<(), Failure> {
    cluster.measure(operation, &change(cluster, event, one))
}

fn completion(event: EventId) -> Command {
    let worker = WorkerId(1);
    let report = |step| {
        let kind = "move".to_owned();
        let result = StepResult::Succeeded { detail: "10000 files".to_owned() };
        StepReport { step, kind, attempt: 1, node: NODE, worker, started_ms: NOW_MS, duration_us: 1, result }
    };
    let results =
        vec![WorkResult { event, attempt: 1, worker, steps: (0..8).map(report).collect(), end: WorkEnd::Done }];
    Complete { node: NODE, session: SESSION, results, now_ms: NOW_MS }.into()
}
