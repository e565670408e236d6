//! The event queue and the transfer log.

use flotilla_api::{ActivityQuery, EventQuery, Resolution, ResolveRequest, TransferQuery};
use flotilla_model::{
    AccountName, Activity, ActivityKind, BlobId, Claim, Command, Complete, EventId, FilePath, FileStored, NodeId,
    Outcome, Password, Protocol, PutAccount, PutCondition, RecordActivity, Release, Sha256, Step, Webhook, WorkEnd,
    WorkResult, WorkerId,
};
use flotilla_replicated_log::{MemoryLog, ReplicatedLog};

use crate::harness::{Harness, NOW_MS, SESSION, code};

fn account(name: &str) -> AccountName {
    AccountName::parse(name).unwrap()
}

fn add_account(log: &MemoryLog, name: &str, steps: Vec<Step>) {
    log.apply(Command::Partners(PutAccount(PutAccount {
        password: Some(Password::Hash("$argon2id$".to_owned())),
        ..PutAccount::new(account(name), NOW_MS)
    })));
    log.apply(Command::put_file_route(account(name), steps));
}

fn store(log: &MemoryLog, name: &str, number: u64) {
    log.apply(Command::from(FileStored {
        account: account(name),
        path: FilePath::parse(&format!("in/{number}.csv")).unwrap(),
        blob: BlobId(u128::from(number) + 1),
        // The event of an empty upload would wait for its contents.
        length: 10 * number.max(1),
        sha256: Sha256([3; 32]),
        holders: vec![NodeId(1), NodeId(2)],
        node: NodeId(2),
        protocol: Protocol::Https,
        remote: "10.0.0.9:5555".to_owned(),
        condition: PutCondition::Any,
        started_ms: NOW_MS + number,
        now_ms: NOW_MS + number,
    }));
}

/// Leases all ready events to node 2 and ends them all with the same result.
fn work(log: &MemoryLog, end: WorkEnd) {
    let claim =
        Command::Queue(Claim { node: NodeId(2), session: SESSION, count: 100, steal_after_ms: 0, now_ms: NOW_MS });
    let Outcome::Claimed { leases, .. } = log.apply(claim) else { panic!("not claimed") };
    let result = |(event, attempt)| WorkResult { event, attempt, worker: WorkerId(1), steps: vec![], end: end.clone() };
    let results = leases.into_iter().map(result).collect();
    log.apply(Command::Queue(Complete { node: NodeId(2), session: SESSION, results, now_ms: NOW_MS }));
}

#[actix_web::test]
async fn transfers_are_listed_newest_first_in_pages() {
    let harness = Harness::start().await;
    add_account(&harness.log, "ann", vec![Step::CHECKSUM]);
    add_account(&harness.log, "bob", vec![]);
    for number in 0..7 {
        store(&harness.log, if number % 2 == 0 { "ann" } else { "bob" }, number);
    }
    let client = harness.local();
    let mut query = TransferQuery { limit: Some(3), ..TransferQuery::default() };
    let mut ids = Vec::new();
    loop {
        let page = client.transfers(&query).await.unwrap();
        ids.push(page.items.iter().map(|row| row.id.0).collect::<Vec<_>>());
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            break;
        }
    }
    assert_eq!(ids, [vec![7, 6, 5], vec![4, 3, 2], vec![1]]);

    let query =
        TransferQuery { account: Some("ann".to_owned()), state: Some("in-progress".to_owned()), ..Default::default() };
    let page = client.transfers(&query).await.unwrap();
    assert_eq!(
        page.items.iter().map(|row| row.path.as_str()).collect::<Vec<_>>(),
        ["in/6.csv", "in/4.csv", "in/2.csv", "in/0.csv"]
    );
    let row = client.transfer(7).await.unwrap();
    assert_eq!(row.trace, format!("{:032x}", 7));
    assert_eq!((row.size_bytes, row.node, row.replicas.len(), row.state.as_str()), (60, NodeId(2), 2, "In progress"));
    assert_eq!(row.sha256, "03".repeat(32));
    harness.stop().await;
}

#[actix_web::test]
async fn a_transfer_is_found_by_any_of_its_attributes() {
    let harness = Harness::start().await;
    add_account(&harness.log, "ann", vec![Step::CHECKSUM]);
    for number in 0..5 {
        store(&harness.log, "ann", number);
    }
    work(&harness.log, WorkEnd::Failed { reason: "checksum differs".to_owned(), retryable: false });
    let client = harness.local();
    let found = async |query: TransferQuery| {
        let page = client.transfers(&query).await.unwrap();
        page.items.into_iter().map(|row| row.path).collect::<Vec<_>>()
    };
    let text = |text: &str| Some(text.to_owned());
    assert_eq!(found(TransferQuery { contains: text("IN/3"), ..Default::default() }).await, ["in/3.csv"]);
    assert_eq!(
        found(TransferQuery { sha256: text("0303"), remote: text("0.9:"), ..Default::default() }).await.len(),
        5
    );
    assert_eq!(found(TransferQuery { sha256: text("04"), ..Default::default() }).await, [""; 0]);
    assert_eq!(found(TransferQuery { remote: text("10.0.0.8"), ..Default::default() }).await, [""; 0]);
    assert_eq!(
        found(TransferQuery { state: text("failed"), ..Default::default() }).await.len(),
        5,
        "also what follows an upload"
    );
    let stored = client.transfer(3).await.unwrap().stored_at;
    assert_eq!(found(TransferQuery { since: Some(stored), ..Default::default() }).await.len(), 3);
    assert_eq!(found(TransferQuery { until: Some(stored), ..Default::default() }).await, ["in/1.csv", "in/0.csv"]);
    harness.stop().await;
}

#[actix_web::test]
async fn partner_activity_is_listed_and_exported() {
    let harness = Harness::start().await;
    add_account(&harness.log, "ann", vec![]);
    add_account(&harness.log, "bob", vec![]);
    store(&harness.log, "ann", 1);
    let row = |name: &str, kind, path: &str, fetched, failure: Option<&str>| Activity {
        account: account(name),
        kind,
        protocol: Protocol::Https,
        remote: "192.0.2.7".to_owned(),
        path: path.to_owned(),
        target: None,
        bytes: 10,
        fetched,
        failure: failure.map(str::to_owned),
        at_ms: NOW_MS,
        login: None,
        client: None,
        file: None,
    };
    let rows = vec![
        row("ann", ActivityKind::Login, "", None, Some("wrong password")),
        row("bob", ActivityKind::Download, "in/1.csv", Some(BlobId(2)), None),
        row("ann", ActivityKind::Delete, "=1+1", None, None),
    ];
    let begin = harness.log.view().state.use_formats(Release::newest(), "test", NOW_MS);
    harness.log.apply(begin);
    harness.log.apply(Command::Tracking(RecordActivity { rows, now_ms: NOW_MS }));
    let client = harness.local();
    let all = client.activity(&ActivityQuery { limit: Some(2), ..Default::default() }).await.unwrap();
    assert_eq!(all.items.iter().map(|row| row.kind.as_str()).collect::<Vec<_>>(), ["delete", "download"]);
    let rest = client.activity(&ActivityQuery { cursor: all.next_cursor, ..Default::default() }).await.unwrap();
    assert_eq!((rest.items.len(), rest.items[0].succeeded, rest.next_cursor), (1, false, None));
    let query =
        ActivityQuery { kind: Some("download".to_owned()), contains: Some("1.CSV".to_owned()), ..Default::default() };
    assert_eq!(client.activity(&query).await.unwrap().items[0].account, "bob");
    let table = String::from_utf8(client.export_activity(&ActivityQuery::default()).await.unwrap().0).unwrap();
    assert_eq!(table.lines().count(), 4);
    assert!(table.lines().last().unwrap().contains(",'=1+1,"), "{table}");
    let fetched = client.transfer(1).await.unwrap().deliveries;
    assert_eq!((fetched.len(), fetched[0].account.as_str()), (1, "bob"));
    harness.stop().await;
}

#[actix_web::test]
async fn dead_letters_can_be_listed_retried_and_discarded() {
    let harness = Harness::start().await;
    add_account(&harness.log, "ann", vec![Step::CHECKSUM]);
    for number in 0..3 {
        store(&harness.log, "ann", number);
    }
    let client = harness.local();
    assert_eq!(client.event_statistics().await.unwrap().queue.ready, 3);
    assert_eq!(code(client.retry_event(1).await), "wrong-state");
    work(&harness.log, WorkEnd::Failed { reason: "checksum differs".to_owned(), retryable: false });

    let dead = EventQuery { state: Some("dead".to_owned()), limit: Some(2), ..EventQuery::default() };
    let page = client.events(&dead).await.unwrap();
    assert_eq!(page.items.iter().map(|row| row.id).collect::<Vec<_>>(), [EventId(1), EventId(2)]);
    assert_eq!(page.items[0].reason.as_deref(), Some("checksum differs"));
    let rest = client.events(&EventQuery { cursor: page.next_cursor, ..dead.clone() }).await.unwrap();
    assert_eq!((rest.items.len(), rest.next_cursor), (1, None));

    client.retry_event(1).await.unwrap();
    client.discard_event(2).await.unwrap();
    assert_eq!(client.event(1).await.unwrap().state, "ready");
    assert_eq!(code(client.event(2).await), "not-found");
    let statistics = client.event_statistics().await.unwrap();
    assert_eq!((statistics.queue.ready, statistics.queue.dead, statistics.discarded_total), (1, 1, 1));
    assert_eq!(code(client.discard_event(99).await), "not-found");
    harness.stop().await;
}

#[actix_web::test]
async fn an_operator_resolves_a_step_with_an_unknown_outcome() {
    let harness = Harness::start().await;
    let webhook = Step::Webhook(Webhook {
        url: "https://example.org".to_owned(),
        key: None,
        timeout_ms: 5,
        idempotent: false,
        authorities_pem: None,
    });
    add_account(&harness.log, "ann", vec![webhook]);
    store(&harness.log, "ann", 0);
    let client = harness.local();
    work(&harness.log, WorkEnd::OutcomeUnknown { step: 0, reason: "no answer".to_owned() });
    assert_eq!(client.event(1).await.unwrap().state, "outcome-unknown");
    client.resolve_event(1, &ResolveRequest { answer: Resolution::Happened, attempt: None }).await.unwrap();
    assert_ne!(client.transfer(1).await.unwrap().state, "Failed");
    assert_eq!(client.event_statistics().await.unwrap().queue.outcome_unknown, 0);
    harness.stop().await;
}
