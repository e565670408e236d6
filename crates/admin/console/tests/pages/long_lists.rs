//! Lists of 10,000 rows: the cost of a page depends only on its 50 rows.

use std::time::Instant;

use flotilla_api::{AccountView, Page, RouteView};
use flotilla_model::{
    AccountName, BlobId, Claim, Command, Complete, FilePath, FileStored, NodeId, Protocol, PutCondition, Sha256, Step,
    WorkEnd, WorkResult, WorkerId,
};
use flotilla_replicated_log::MemoryLog;

use crate::harness::{Harness, NOW_MS, PASSWORD, SESSION};
use crate::queue::add_account;

const ROWS: u64 = 10_000;
const PAGE_ROWS: usize = 50;
/// A page of 50 rows is smaller than this for every list.
const PAGE_BYTES_MAX: usize = 128 * 1024;

fn name(number: u64) -> String {
    format!("partner-{number:06}")
}

/// Creates equal numbers of transfers and of accounts with routes, and half as many events. Every hundredth event is a dead letter.
fn fill(log: &MemoryLog) {
    for number in 0..ROWS {
        add_account(log, &name(number));
        let account = AccountName::parse(&name(number)).unwrap();
        log.apply(Command::put_file_route(account, vec![Step::CHECKSUM]));
    }
    for number in 0..ROWS {
        // Half of the files have a route; the others create only a transfer.
        let account = if number % 2 == 0 { name(0) } else { "plain".to_owned() };
        if number == 0 {
            add_account(log, "plain");
        }
        log.apply(Command::from(FileStored {
            account: AccountName::parse(&account).unwrap(),
            path: FilePath::parse(&format!("in/{number}.csv")).unwrap(),
            blob: BlobId(u128::from(number) + 1),
            length: 10,
            sha256: Sha256([3; 32]),
            holders: vec![NodeId(1), NodeId(2)],
            node: NodeId(2),
            protocol: Protocol::Https,
            remote: "10.0.0.9:5555".to_owned(),
            condition: PutCondition::Any,
            started_ms: NOW_MS,
            now_ms: NOW_MS,
        }));
        if number % 100 == 0 {
            bury_one(log);
        }
    }
}

fn bury_one(log: &MemoryLog) {
    let claim =
        Command::Queue(Claim { node: NodeId(2), session: SESSION, count: 1, steal_after_ms: 0, now_ms: NOW_MS });
    let flotilla_model::Outcome::Claimed { leases, .. } = log.apply(claim) else { panic!("not claimed") };
    let end = WorkEnd::Failed { reason: "answered 404".to_owned(), retryable: false };
    let result = |(event, attempt)| WorkResult { event, attempt, worker: WorkerId(1), steps: vec![], end: end.clone() };
    let results = leases.into_iter().map(result).collect();
    log.apply(Command::Queue(Complete { node: NodeId(2), session: SESSION, results, now_ms: NOW_MS }));
}

/// Run with `--no-capture` to see how long each page took.
#[actix_web::test]
async fn page_size_does_not_grow_with_the_list() {
    let harness = Harness::start().await;
    fill(&harness.log);
    let http = harness.raw();
    let ask = |path: String| http.get(format!("{}{path}", harness.url())).basic_auth("auditor", Some(PASSWORD)).send();
    for path in [
        "/console/files",
        "/console/files?page=90",
        "/console/files?state=Processed",
        "/console/queue/events",
        "/console/queue/events?state=dead",
        "/console/queue/events?account=plain",
        "/console/accounts",
        "/console/accounts?name=009999",
        "/console/accounts?page=90",
        "/console/routes",
        "/console/routes?page=100&sort=-account",
        "/console/files?contains=99&account=PLA&sort=-name",
        "/console/accounts/plain/files?page=90&sort=-size",
        "/console/attention",
        "/console/search?q=9",
        "/console/schedules",
        "/console/expected-files",
        "/console/expectations/new",
        "/console/expectations/new?text=9&page=10",
        "/console/expectations/edit?account=plain",
        "/console/routes/edit?account=partner-000000",
        "/console/queue",
        "/console/cluster",
        "/api/v2.0/logs/transfers",
        "/api/v2.0/events?state=dead",
    ] {
        let begun = Instant::now();
        let answer = ask(path.to_owned()).await.unwrap();
        assert_eq!(answer.status(), 200, "{path}");
        let body = answer.text().await.unwrap();
        println!("{path}: {} ms, {} bytes", begun.elapsed().as_millis(), body.len());
        assert!(body.len() < PAGE_BYTES_MAX, "{path} has {} bytes", body.len());
        for rows in body.split("<table").map(|table| table.matches("<tr>").count()) {
            assert!(rows <= PAGE_ROWS + 1, "{path} has a table of {rows} rows");
        }
    }
    let begun = Instant::now();
    let report = ask("/console/report?page=90&sort=-received".to_owned()).await.unwrap().text().await.unwrap();
    println!("/console/report: {} ms, {} bytes", begun.elapsed().as_millis(), report.len());
    // Two rows are headings, and one is the total.
    assert_eq!(report.matches("<tr>").count(), PAGE_ROWS + 3);
    let table = ask("/console/files?account=plain&sort=-name&as=csv".to_owned()).await.unwrap().text().await.unwrap();
    assert_eq!(table.lines().count() as u64, ROWS / 2 + 1);
    assert!(table.lines().nth(1).unwrap().contains(",in/9999.csv,"));
    let page = |path: &str| ask(format!("/api/v2.0/{path}"));
    let text = page("accounts?limit=2&after=partner-000008&contains=9").await.unwrap().text().await.unwrap();
    let found: Page<AccountView> = serde_json::from_str(&text).unwrap();
    assert_eq!(found.items.iter().map(|row| row.name.as_str()).collect::<Vec<_>>(), [name(9), name(19)]);
    let text = page("routes?limit=2&after=partner-000008").await.unwrap().text().await.unwrap();
    let found: Page<RouteView> = serde_json::from_str(&text).unwrap();
    assert_eq!(found.items.iter().map(|row| row.account.as_str()).collect::<Vec<_>>(), [name(9), name(10)]);
    harness.stop().await;
}
