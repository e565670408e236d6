//! Measures the state machine's cost per event: published, claimed and completed in batches, as the log delivers them.
//!
//! `cargo run --release -p flotilla-model --example queue -- --backlog 1000000`
#![expect(clippy::print_stdout, clippy::unwrap_used, reason = "a measurement for a terminal")]

use std::time::{Duration, Instant};

// Use the same allocator as the server.
use flotilla_allocator as _;
use flotilla_model::*;

const BATCH: usize = 256;
const BATCHES: usize = 400;
const DATA_BYTES: usize = 1024;

fn main() {
    let backlog: usize =
        std::env::args().skip_while(|text| text != "--backlog").nth(1).map_or(0, |n| n.parse().unwrap());
    let mut state = cluster();
    let before_kib = resident_kib();
    let begun = Instant::now();
    for _ in 0..backlog / BATCH {
        apply(&mut state, &publish("later", DATA_BYTES / 4));
    }
    if backlog > 0 {
        let per_event = (resident_kib() - before_kib) * 1024 / state.queue.events().len();
        println!(
            "backlog of {} events: {per_event} bytes each, built in {:?}",
            state.queue.events().len(),
            begun.elapsed()
        );
    }
    for run in 1..=3 {
        let mut took = [Duration::ZERO; 5];
        for _ in 0..BATCHES {
            let encoded = publish("work", DATA_BYTES).encode(Vec::new()).unwrap();
            let begun = Instant::now();
            let (command, _) = Command::decode(&encoded).unwrap();
            took[0] += begun.elapsed();
            took[1] += apply(&mut state, &command);
            let begun = Instant::now();
            let claim = Command::Queue(Claim {
                node: NodeId(1),
                session: SessionId(1),
                count: BATCH as u32,
                steal_after_ms: 100,
                now_ms: 1,
            });
            let Ok(Outcome::Claimed { leases, .. }) = state.apply(&claim) else { panic!("no leases") };
            took[2] += begun.elapsed();
            let results = leases.into_iter().map(|(event, attempt)| done(event, attempt)).collect();
            let complete = Command::Queue(Complete { node: NodeId(1), session: SessionId(1), results, now_ms: 1 });
            let encoded = complete.encode(Vec::new()).unwrap();
            let begun = Instant::now();
            let (command, _) = Command::decode(&encoded).unwrap();
            took[3] += begun.elapsed();
            took[4] += apply(&mut state, &command);
        }
        let per_event = took.map(|took| took.as_nanos() as f64 / (BATCH * BATCHES) as f64 / 1000.0);
        let [decode, publish, claim, decode_results, complete] = per_event;
        println!(
            "run {run}: decode {decode:.2} + publish {publish:.2}, claim {claim:.2}, decode {decode_results:.2} + complete \
             {complete:.2} = {:.2} µs per event",
            per_event.iter().sum::<f64>()
        );
    }
}

fn cluster() -> State {
    let mut state = State::default();
    let steps = vec![Step::CHECKSUM];
    let account = AccountName::parse("bank").unwrap();
    let later = KindPattern::parse("later").unwrap();
    let kind = KindPattern::parse("work").unwrap();
    let route = |kind, lane| {
        Command::Routes(PutKindRoute {
            account: account.clone(),
            kind,
            steps: steps.clone(),
            lane,
            priority: None,
            expected_version: None,
        })
    };
    let commands = [
        Command::Members(CreateCluster {
            id: 7,
            name: "bench".to_owned(),
            parameters: vec![
                ("EventQueue.maxEvents".to_owned(), "10000000".to_owned()),
                ("EventQueue.maxBytes".to_owned(), "10000000000".to_owned()),
            ],
            now_ms: 1,
        }),
        Command::Members(AdmitMember(AdmitMember {
            token: None,
            name: "one".to_owned(),
            role: MemberRole::Full,
            mesh_address: "one:1".to_owned(),
            admin_url: "https://one".to_owned(),
            transfer_url: "https://one".to_owned(),
            authority: Authority {
                fingerprint: "ca".to_owned(),
                certificate_pem: String::new(),
                node: None,
                added_ms: 1,
            },
            zone: None,
            now_ms: 1,
        })),
        Command::Members(NodeStarted(NodeStarted {
            node: NodeId(1),
            session: SessionId(1),
            version: String::new(),
            mesh_address: String::new(),
            admin_url: String::new(),
            transfer_url: String::new(),
            now_ms: 1,
        })),
        Command::Partners(PutAccount(PutAccount {
            password: Some(Password::Hash(String::new())),
            ..PutAccount::new(account.clone(), 1)
        })),
        route(later, Some(LaneName::parse("later").unwrap())),
        route(kind, None),
        Command::Queue(SetLane {
            lane: LaneName::parse("later").unwrap(),
            weight: None,
            is_paused: Some(true),
            now_ms: 1,
        }),
    ];
    for command in &commands {
        state.apply(command).unwrap();
    }
    state
}

fn publish(kind: &str, bytes: usize) -> Command {
    let event = NewEvent::new(KindName::parse(kind).unwrap(), Payload::new(&vec![b'x'; bytes]));
    let account = AccountName::parse("bank").unwrap();
    // Each event gets its own bytes, like events decoded from the log.
    let events = (0..BATCH)
        .map(|_| NewEvent { data: Payload::new(&event.data.read().expect("in memory")), ..event.clone() })
        .collect();
    PublishEvents { account, node: NodeId(1), events, now_ms: 1 }.into()
}

fn done(event: EventId, attempt: u32) -> WorkResult {
    WorkResult { event, attempt, worker: WorkerId(3), steps: Vec::new(), end: WorkEnd::Done }
}

/// Times a command while a reader holds the previous view, as a node's readers do.
fn apply(state: &mut State, command: &Command) -> Duration {
    let view = state.clone();
    let begun = Instant::now();
    state.apply(command).unwrap();
    let took = begun.elapsed();
    drop(view);
    took
}

fn resident_kib() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse().unwrap()
}
