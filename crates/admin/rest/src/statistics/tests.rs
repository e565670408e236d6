use flotilla_model::{
    AdmitMember, Authority, BlobId, ChangeEvents, Command, CreateCluster, EventAction, FilePath, FileStored, KindName,
    KindPattern, MemberRole, NewEvent, NodeId, ParameterChange, Password, Payload, Protocol, PublishEvents, PutAccount,
    PutCondition, PutKindRoute, Sha256, Step,
};

use super::*;

const HOUR_MS: u64 = 3_600_000;
/// Midnight of 2026-11-28, UTC.
const DAY_MS: u64 = 1_795_824_000_000;

fn name(text: &str) -> AccountName {
    AccountName::parse(text).unwrap()
}

fn stored(account: &str, blob: u128, at_ms: u64) -> Command {
    Command::from(FileStored {
        account: name(account),
        path: FilePath::parse(&format!("{blob}.txt")).unwrap(),
        blob: BlobId(blob),
        length: 100,
        sha256: Sha256([0; 32]),
        holders: vec![NodeId(1)],
        node: NodeId(1),
        protocol: Protocol::Https,
        remote: String::new(),
        condition: PutCondition::Any,
        started_ms: at_ms,
        now_ms: at_ms,
    })
}

fn published(account: &str, count: usize, now_ms: u64) -> Command {
    let event = NewEvent::new(KindName::parse("order.created").unwrap(), Payload::new(b"{}"));
    Command::Queue(PublishEvents { account: name(account), node: NodeId(1), events: vec![event; count], now_ms })
}

/// Alice has a route, so that her files wait for a worker; Bob has none.
fn state() -> State {
    let mut state = State::default();
    let mut parameters = flotilla_config::parameters::defaults();
    parameters.retain(|(name, _)| name != "Files.replicas");
    let account = |text: &str| {
        Command::Partners(PutAccount(PutAccount {
            password: Some(Password::Hash(String::new())),
            ..PutAccount::new(name(text), DAY_MS)
        }))
    };
    for command in [
        Command::Members(CreateCluster { id: 1, name: "test".to_owned(), parameters, now_ms: DAY_MS }),
        Command::Members(AdmitMember(AdmitMember {
            token: None,
            name: "node-1".to_owned(),
            role: MemberRole::Full,
            mesh_address: "node-1:44431".to_owned(),
            admin_url: String::new(),
            transfer_url: String::new(),
            authority: Authority {
                fingerprint: "ca".to_owned(),
                certificate_pem: String::new(),
                node: None,
                added_ms: DAY_MS,
            },
            zone: None,
            now_ms: DAY_MS,
        })),
        account("alice"),
        account("bob"),
        Command::put_file_route(name("alice"), vec![Step::CHECKSUM]),
        Command::Routes(PutKindRoute {
            account: name("alice"),
            kind: KindPattern::parse("*").unwrap(),
            steps: vec![Step::Log { message: "x".to_owned() }],
            lane: None,
            priority: None,
            expected_version: None,
        }),
    ] {
        state.apply(&command).unwrap();
    }
    state
}

fn count_of(state: &State, wanted: &StatisticsSelection, only: Option<&AccountName>) -> Statistics {
    count(Records { state, history: &Default::default() }, wanted, CountedAccounts { scope: &Scope::All, only })
        .unwrap()
}

fn counted(state: &State, per: Per, since_ms: u64, until_ms: u64) -> Statistics {
    count_of(state, &StatisticsSelection { since_ms, until_ms, per, excess: ExcessRows::Refuse }, None)
}

fn rows(statistics: &Statistics) -> Vec<(u64, &str, u64, u64)> {
    let rows = statistics.items.iter().map(|row| {
        let hours = (flotilla_api::to_ms(row.begins_at) - DAY_MS) / HOUR_MS;
        (hours, row.account.as_str(), row.transfers.count, row.events.published)
    });
    rows.collect()
}

#[test]
fn files_and_events_are_counted_by_hour_and_account() {
    let mut state = state();
    for command in [
        stored("alice", 1, DAY_MS + HOUR_MS),
        stored("alice", 2, DAY_MS + HOUR_MS + 5),
        stored("bob", 3, DAY_MS + HOUR_MS + 7),
        // Events are stamped with the log's time, and only a tick from the primary can advance it this far.
        Command::Tick { now_ms: DAY_MS + 2 * HOUR_MS - 1 },
        published("alice", 3, DAY_MS + 2 * HOUR_MS - 1),
        stored("alice", 4, DAY_MS + 2 * HOUR_MS),
        stored("alice", 5, DAY_MS + 24 * HOUR_MS),
    ] {
        state.apply(&command).unwrap();
    }
    let by_hour = counted(&state, Per::Hour, DAY_MS, DAY_MS + 24 * HOUR_MS);
    assert_eq!(rows(&by_hour), [(1, "alice", 2, 3), (1, "bob", 1, 0), (2, "alice", 1, 0)]);
    assert_eq!((by_hour.transfers.count, by_hour.transfers.bytes, by_hour.events.open), (4, 400, 3));
    // A file without a route needs no work, so it counts as processed.
    assert_eq!((by_hour.items[1].transfers.processed, by_hour.items[0].transfers.open), (1, 2));
    assert_eq!((by_hour.transfers_complete_since, by_hour.events_complete_since), (None, None));
    let by_day = counted(&state, Per::Day, DAY_MS, DAY_MS + 48 * HOUR_MS);
    assert_eq!(rows(&by_day), [(0, "alice", 3, 3), (0, "bob", 1, 0), (24, "alice", 1, 0)]);
    let of_bob = StatisticsSelection {
        since_ms: DAY_MS + 5,
        until_ms: DAY_MS + 48 * HOUR_MS,
        per: Per::Period,
        excess: ExcessRows::Refuse,
    };
    let of_bob = count_of(&state, &of_bob, Some(&name("bob")));
    assert_eq!((of_bob.items.len(), of_bob.transfers.count), (1, 1));
}

#[test]
fn event_outcomes_are_counted() {
    let mut state = state();
    state.apply(&published("alice", 3, DAY_MS)).unwrap();
    let ids: Vec<_> = state.queue.events().values().map(|event| event.id).collect();
    let cancel = Command::Queue(ChangeEvents { events: vec![ids[0]], action: EventAction::Cancel, now_ms: DAY_MS });
    state.apply(&cancel).unwrap();
    let events = counted(&state, Per::Day, DAY_MS, DAY_MS + HOUR_MS).events;
    assert_eq!((events.published, events.cancelled, events.open), (3, 1, 2));
}

#[test]
fn dropped_log_entries_are_reported_as_missing() {
    let mut state = state();
    let limit = Command::set_parameter(
        ParameterChange {
            name: "TransferLog.maxRecords".to_owned(),
            node: None,
            value: Some("2".to_owned()),
            expected_version: None,
        },
        String::new(),
        DAY_MS,
    );
    state.apply(&limit).unwrap();
    for number in 1..=5 {
        state.apply(&stored("bob", number, DAY_MS + number as u64 * HOUR_MS)).unwrap();
    }
    let found = counted(&state, Per::Day, DAY_MS, DAY_MS + 24 * HOUR_MS);
    assert_eq!(found.transfers.count, 2);
    assert_eq!(found.transfers_complete_since, Some(from_ms(DAY_MS + 4 * HOUR_MS)));
}

#[test]
fn a_chart_that_counts_only_the_newest_files_says_so() {
    let mut state = state();
    for number in 1..=3 {
        state.apply(&stored("bob", number, DAY_MS + number as u64 * HOUR_MS)).unwrap();
    }
    let records = Records { state: &state, history: &Default::default() };
    let chart = |most| arrivals(records, DAY_MS, HOUR_MS, most, CountedAccounts { scope: &Scope::All, only: None });
    assert_eq!((chart(3).0.len(), chart(3).1), (3, Vec::new()));
    let (steps, gaps) = chart(2);
    assert_eq!(
        (steps.len(), gaps[0].cause, gaps[0].until),
        (2, RecordGapCause::Stopped, Some(from_ms(DAY_MS + HOUR_MS + 1)))
    );
}

#[test]
fn too_many_rows_are_refused_or_merged_without_a_loss() {
    let wanted = StatisticsSelection { since_ms: 0, until_ms: DAY_MS, per: Per::Hour, excess: ExcessRows::Refuse };
    let mut counted = CountsByInterval { wanted, rows: BTreeMap::new() };
    for number in 0..=ROWS_MAX {
        for at_ms in [0, HOUR_MS] {
            counted.row(at_ms, name(&format!("p{number}"))).0.count += 1;
        }
    }
    assert_eq!(counted.keep_limit(), Err(TooManyRows { limit: ROWS_MAX }));
    counted.wanted.excess = ExcessRows::Merge;
    counted.keep_limit().unwrap();
    let found = statistics_of(&state(), counted, Vec::new());
    assert_eq!(found.per, "period");
    assert_eq!(found.items.len(), ROWS_MAX + 1);
    assert!(found.items.iter().all(|row| row.transfers.count == 2));
}
