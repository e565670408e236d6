//! The export to PostgreSQL.

use flotilla_history::segment::Job;
use flotilla_model::{BlobId, Command, HistoryCommand, NodeId, ParameterChange, Sha256, Stream, TransferId};
use flotilla_tracking::{SCHEMA, Tracker};

use crate::feed::TestFeed;
use crate::{drain, tracker, wait_until};
use flotilla_test_servers::postgres::{PASSWORD, Postgres};

/// Position, events, processed transfers, activity, audit records, gaps, refused rows.
const COUNTS: &str = "select position, (select count(*) from flotilla_events),
    (select count(*) from flotilla_transfers where state = 'Processed'), (select count(*) from flotilla_activity),
    (select count(*) from flotilla_audit), (select count(*) from flotilla_gaps), (select count(*) from flotilla_refused)
    from flotilla_position";

fn exporter(server: &Postgres) -> Tracker {
    tracker(&[&server.url], PASSWORD, &server.authority_pem)
}

async fn expect(server: &Postgres, query: &str, rows: &str) {
    assert_eq!(server.sql(query).await.unwrap(), rows, "{query}");
}

#[tokio::test]
async fn the_state_is_used_to_back_fill_new_databases_and_gaps() {
    let server = Postgres::start().await.unwrap();
    let exporter = exporter(&server);
    let mut feed = TestFeed::with_files(600);
    exporter.test(&server.url).await.unwrap();
    expect(&server, "select to_regclass('flotilla_position')", "").await;
    feed.dropped = 1602;
    // The batch ends with a transfer in progress, which must not overwrite the back-fill.
    assert_eq!(exporter.advance(9999, &feed).await.unwrap(), 2102);
    expect(&server, COUNTS, "2102|500|600|600|1|1|0").await;
    drain(&exporter, 0, &feed).await;
    expect(&server, "select reason from flotilla_gaps", "expired").await;
    // The table of an earlier release.
    server.sql("alter table flotilla_gaps drop column reason").await.unwrap();
    let older = feed.clone();
    feed.add_files(10);
    feed.dropped = 2441;
    drain(&exporter, 0, &feed).await;
    assert_eq!(exporter.advance(0, &older).await.unwrap(), 2401);
    server.sql(SCHEMA).await.unwrap();
    expect(&server, COUNTS, "2441|799|610|610|1|2|0").await;
    expect(&server, "select first_position, last_position from flotilla_gaps order by 1", "1|1602\n2402|2441").await;
    expect(&server, "select detail, count(*) from flotilla_steps group by 1", "it's\u{fffd}\n😀|200").await;
    for (columns, view, rows) in [
        ("day, files, bytes", "daily_volume", "2027-01-15|610|6100"),
        ("*", "failed_transfers", ""),
        ("*", "open_transfers", ""),
        ("*", "undelivered_transfers", ""),
        ("change", "transfer_history where path = '600.csv' order by position", "received\nstep.ended\nprocessed"),
        ("count(fetched_at)", "deliveries", "610"),
        ("median", "processing_times", "00:00:00"),
        ("kind, runs, failed", "step_statistics", "scan|200|0"),
        ("account, login_at, upload_at = download_at", "last_seen", "acme||t"),
        ("*", "failed_logins", ""),
        ("administrator, subject", "changes", "admin|acme"),
    ] {
        expect(&server, &format!("select {columns} from flotilla_{view}"), rows).await;
    }
    feed.add_refusal(None, 1, Some("SHA256:a"));
    feed.add_refusal(None, 40, None);
    feed.add_refusal(Some("administrator acme"), 1, None);
    drain(&exporter, 0, &feed).await;
    let refusals = "select account, failure, failures, credentials from flotilla_failed_logins order by 1";
    expect(&server, refusals, "acme|wrong|41|SHA256:a\nadministrator acme|wrong|1|").await;
    expect(&server, "select subject from flotilla_events where data->>'attempts' = '40'", "acme").await;
}

#[tokio::test]
async fn concurrent_killed_and_cancelled_exports_write_each_entry_once() {
    let mut server = Postgres::start().await.unwrap();
    let [first, second, third] = [(); 3].map(|()| exporter(&server));
    let mut feed = TestFeed::with_files(1);
    tokio::join!(drain(&first, 0, &feed), drain(&second, 0, &feed), drain(&third, 0, &feed));
    // The first trigger records insertions that the primary key would hide. The second stalls before the commit.
    let triggers = "create table seen (number serial, position bigint);
        create function see() returns trigger security definer language plpgsql as
            'begin insert into seen (position) values (new.position); return new; end';
        create trigger see before insert on flotilla_events for each row execute function see();
        create table stalled as select 1;
        create function stall() returns trigger security definer language plpgsql as
            'begin while exists (select from stalled) loop perform pg_sleep(0.05); end loop; return new; end';
        create trigger stall after update on flotilla_position for each row execute function stall()";
    server.sql(triggers).await.unwrap();
    feed.add_files(400);
    let when_stalled = async |action| {
        let query = format!("select {action} from pg_stat_activity where wait_event = 'PgSleep'");
        wait_until("the export stalls", async || server.sql(&query).await.unwrap() == "t").await;
    };
    tokio::join!(first.advance(0, &feed), when_stalled("pg_terminate_backend(pid)")).0.unwrap_err();
    tokio::select! {
        result = second.advance(0, &feed) => panic!("{result:?}"),
        () = when_stalled("true") => {}
    }
    server.sql("delete from stalled").await.unwrap();
    assert_eq!(second.advance(0, &feed).await.unwrap(), 505);
    server.stop();
    for exporter in [&first, &second, &third] {
        exporter.advance(0, &feed).await.unwrap_err();
    }
    server.restart().await.unwrap();
    tokio::join!(drain(&first, 0, &feed), drain(&second, 0, &feed), drain(&third, 0, &feed));
    expect(&server, COUNTS, "1605|1605|401|401|1|0|0").await;
    expect(
        &server,
        "select array_agg(position order by number) = array(select generate_series(6, 1605::bigint)) from seen",
        "t",
    )
    .await;
}

#[tokio::test]
async fn a_role_without_ddl_privileges_can_export_and_set_rejected_rows_aside() {
    let server = Postgres::start().await.unwrap();
    let fails = async |tracker: &Tracker, text| {
        let error = tracker.test(&server.url).await.unwrap_err().to_string();
        assert!(error.contains(text) && !error.contains("hunter2"), "{error}");
    };
    fails(&tracker(&[&server.url], "hunter2", &server.authority_pem), "password authentication failed").await;
    fails(&tracker(&[&server.url], PASSWORD, ""), "certificate").await;
    let exporter = exporter(&server);
    let feed = TestFeed::with_files(20);
    server.sql("alter database reports owner to postgres; revoke create on schema public from public").await.unwrap();
    fails(&exporter, "may not create").await;
    server.sql(SCHEMA).await.unwrap();
    fails(&exporter, "lacks rights").await;
    let grants: String = SCHEMA.lines().filter_map(|line| line.strip_prefix("--  ")).collect();
    server.sql(&grants.replace("ROLE", "flotilla")).await.unwrap();
    server.sql("alter table flotilla_transfers add constraint picky check (path <> '7.csv'), add extra int not null default 1").await.unwrap();
    drain(&exporter, 0, &feed).await;
    expect(&server, "select count(*) from flotilla_transfers", "19").await;
    expect(&server, "select distinct data::json->>'path', left(reason, 5) from flotilla_refused", "7.csv|23514").await;
    server.sql("drop view flotilla_undelivered_transfers").await.unwrap();
    let report = exporter.test(&server.url).await.unwrap();
    assert!(report.contains("has refused rows") && report.contains("from an earlier release"), "{report}");
    let repair = "alter table flotilla_transfers drop constraint picky; delete from flotilla_refused;
        update flotilla_position set filled_position = null";
    server.sql(repair).await.unwrap();
    drain(&tracker(&[&server.url, &format!("{}?sslmode=disable", server.url)], PASSWORD, ""), 0, &feed).await;
    expect(&server, COUNTS, "81|81|20|20|1|0|0").await;
}

#[tokio::test]
async fn a_back_fill_ends_a_transfer_that_only_the_history_has() {
    let server = Postgres::start().await.unwrap();
    let exporter = exporter(&server);
    let mut feed = TestFeed::with_files(0);
    let now_ms = feed.state.clock_ms();
    let limit = ParameterChange {
        name: "TransferLog.maxRecords".into(),
        node: None,
        value: Some("1".into()),
        expected_version: None,
    };
    feed.state.apply(&Command::History(HistoryCommand::BeginHistory { now_ms })).unwrap();
    feed.state.apply(&Command::set_parameter(limit, "test".into(), now_ms)).unwrap();
    feed.add_files(2);
    assert!(!feed.state.transfers.contains(&TransferId(1)));
    let draft = Job::Write(Stream::Transfers).build(&*feed.store, &feed.state).unwrap();
    feed.store.insert(BlobId(9), draft.bytes().to_vec());
    feed.state.apply(&draft.command(BlobId(9), Sha256([9; 32]), vec![NodeId(1)], now_ms)).unwrap();

    // The database gets the arrival of the first file, and the rest of the feed expires.
    let mut earlier = feed.clone();
    earlier.entries.truncate(2);
    drain(&exporter, 0, &earlier).await;
    expect(&server, "select path from flotilla_open_transfers", "1.csv").await;
    feed.dropped = feed.entries.len() as u64;
    drain(&exporter, 0, &feed).await;
    expect(&server, "select state, count(*) from flotilla_transfers group by 1", "Processed|2").await;
}
