//! Expected files: their settings, their paged states, and who may see them.

use flotilla_api::{DeadlinesQuery, ExpectationOwnerQuery, ExpectationSettings, ExpectationsQuery, MonthlyReportQuery};
use flotilla_model::{ClockDoubt, Command, NodeId, Release};
use flotilla_routes::DeadlinePlanner;

use crate::harness::{Harness, NOW_MS, code};
use crate::scenes::scene;

const DAY_MS: u64 = 86_400_000;

fn of(account: &str) -> ExpectationOwnerQuery {
    ExpectationOwnerQuery { account: Some(account.to_owned()), group: None }
}

/// Does the primary's work at the given time, one command at a time. Returns the number of commands.
fn judge(harness: &Harness, now_ms: u64) -> usize {
    harness.log.apply(Command::Tick { now_ms });
    let mut planner = DeadlinePlanner::default();
    let commands = std::iter::from_fn(|| planner.commands(&harness.log.state(), &[NodeId(2)], now_ms, 1).pop());
    let outcomes: Vec<_> = commands.take(100).map(|command| harness.log.apply(command)).collect();
    outcomes.len()
}

#[actix_web::test]
async fn expectations_are_set_judged_paged_and_removed() {
    let (harness, dora) = scene().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    let client = harness.local();
    let settings = ExpectationSettings { by: Some("06:00".to_owned()), ..ExpectationSettings::default() };
    for account in ["ann", "bob"] {
        client.put_expectation(&of(account), "daily", &settings, Some(0)).await.unwrap();
    }
    let listed = ExpectationSettings { names: vec!["*.csv; *.xml".to_owned()], ..settings.clone() };
    assert_eq!(code(client.put_expectation(&of("ann"), "daily", &listed, None).await), "invalid-value");
    assert_eq!(code(client.put_expectation(&of("eve"), "daily", &settings, None).await), "not-found");
    assert_eq!(code(client.expectation(&ExpectationOwnerQuery::default(), "daily").await), "invalid-value");
    assert_eq!(client.expectation(&of("ann"), "daily").await.unwrap().settings, settings);
    let page = client.expectations(&ExpectationsQuery { limit: Some(1), ..Default::default() }).await.unwrap();
    assert_eq!((page.items.len(), page.next_cursor), (1, Some(1)));

    let start_ms = harness.log.state().clock_ms().next_multiple_of(DAY_MS);
    assert_eq!([judge(&harness, start_ms), judge(&harness, start_ms + 2 * DAY_MS)], [2, 4]);
    let page = client.deadlines(&DeadlinesQuery { cursor: Some(1), ..Default::default() }).await.unwrap();
    let rows: Vec<_> = page.items.iter().map(|row| (&*row.account, &*row.state, row.results.len())).collect();
    assert_eq!((rows, page.next_cursor), (vec![("bob", "missing", 2)], None));
    assert!(client.metrics().await.unwrap().contains("flotilla_deadlines{state=\"missing\"} 2"));
    let own = dora.deadlines(&DeadlinesQuery::default()).await.unwrap().items;
    assert_eq!(own.iter().map(|row| &*row.account).collect::<Vec<_>>(), ["ann"]);
    let findings = async || {
        let all = client.examine(None).await.unwrap().items.into_iter();
        all.filter(|one| one.check == "deadlines" && one.remedy.is_some()).map(|one| one.detail).collect::<Vec<_>>()
    };
    assert_eq!(findings().await, ["expected files are missing: daily of ann, daily of bob"]);

    client.put_expectation(&of("ann"), "daily", &ExpectationSettings { paused: true, ..settings }, None).await.unwrap();
    client.delete_expectation(&of("bob"), "daily").await.unwrap();
    assert_eq!(findings().await, [""; 0]);
    assert_eq!((judge(&harness, start_ms + 3 * DAY_MS), harness.log.state().expectations.watches().len()), (2, 0));
    assert_eq!(client.deadlines(&DeadlinesQuery::default()).await.unwrap().items[0].state, "paused");
    harness.stop().await;
}

#[actix_web::test]
async fn a_jump_of_the_clocks_marks_results_in_the_metrics_and_the_monthly_report() {
    let (harness, _) = scene().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    let client = harness.local();
    let names = vec!["absent.csv".to_owned()];
    let settings = ExpectationSettings { by: Some("06:00".to_owned()), names, ..ExpectationSettings::default() };
    client.put_expectation(&of("ann"), "daily", &settings, Some(0)).await.unwrap();
    let marks = async || {
        let query = MonthlyReportQuery { account: None, group: None, month: Some("2023-11".to_owned()) };
        let notes = client.monthly_report(&query).await.unwrap().notes;
        let is_counted = client.metrics().await.unwrap().contains("flotilla_uncertain_deadlines 1");
        [is_counted, notes.iter().any(|note| note.code == "deadlines-uncertain")]
    };
    let start_ms = harness.log.state().clock_ms().next_multiple_of(DAY_MS);
    judge(&harness, start_ms);
    assert_eq!(marks().await, [false, false]);

    let later_ms = start_ms + DAY_MS / 2;
    harness.log.apply(Command::SetClockDoubt { doubt: Some(ClockDoubt::Jumped), now_ms: start_ms });
    harness.log.apply(Command::SetClockDoubt { doubt: None, now_ms: later_ms });
    judge(&harness, later_ms);
    assert_eq!(marks().await, [true, true]);

    // A watch that catches up is without a next deadline between the commands.
    let now_ms = later_ms + 3 * DAY_MS;
    harness.log.apply(Command::Tick { now_ms });
    let mut planner = DeadlinePlanner::default();
    while let Some(command) = planner.commands(&harness.log.state(), &[NodeId(2)], now_ms, 1).pop() {
        let row = client.deadlines(&DeadlinesQuery::default()).await.unwrap().items.remove(0);
        assert!(!row.problem.unwrap_or_default().contains("no further deadline"));
        harness.log.apply(command);
    }
    harness.stop().await;
}

#[actix_web::test]
async fn lists_refuse_unknown_accounts_and_groups() {
    let (harness, dora) = scene().await;
    let client = harness.local();
    let nobody = || Some("nobody".to_owned());
    for (account, group) in [(nobody(), None), (None, nobody())] {
        let query = DeadlinesQuery { account: account.clone(), group: group.clone(), ..Default::default() };
        assert_eq!(code(client.deadlines(&query).await), "not-found");
        assert_eq!(code(dora.deadlines(&query).await), "forbidden", "a delegate does not learn which names exist");
        let query = ExpectationsQuery { account, group, ..Default::default() };
        assert_eq!(code(client.expectations(&query).await), "not-found");
    }
    let known = DeadlinesQuery { account: Some("ann".to_owned()), ..Default::default() };
    assert!(dora.deadlines(&known).await.unwrap().items.is_empty());
    harness.stop().await;
}
