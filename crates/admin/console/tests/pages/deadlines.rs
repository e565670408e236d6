//! Deadlines that have passed: the health field, the overview and the list.

use flotilla_api::{ExpectationOwnerQuery, ExpectationSettings, to_ms};
use flotilla_model::{
    AccountName, AdvanceDeadlines, Command, DeadlinePlan, DeadlineTimes, FileStored, NodeId, StoreFile, expectations,
};

use crate::forms::Console;
use crate::harness::Harness;
use crate::queue::add_account;
use crate::scenes::{stored, upgraded};

const HOUR_MS: u64 = 3_600_000;

/// Does the primary's work: judges the deadline `after_ms`, and plans the next one for an hour from now.
fn advance(harness: &Harness, after_ms: u64, now_ms: u64) {
    harness.log.apply(Command::Tick { now_ms });
    let state = harness.log.state();
    let due_ms = now_ms + HOUR_MS;
    let times = Some(DeadlineTimes { opens_ms: 0, at_risk_ms: None, due_ms, closes_ms: due_ms });
    for account in ["ann", "bob"].map(|name| AccountName::parse(name).unwrap()) {
        let (key, row) = expectations::expectations_for(&state, &account).next().unwrap();
        for plan in [None, Some(DeadlinePlan { versions: (row.version, 0), after_ms, times })] {
            let account = account.clone();
            let key = key.clone();
            harness.log.apply(Command::Expectations(AdvanceDeadlines { account, key, plan, node: NodeId(2), now_ms }));
        }
    }
}

#[actix_web::test]
async fn missing_files_raise_an_alert_and_met_deadlines_stay_visible() {
    let harness = upgraded().await;
    let settings = ExpectationSettings { by: Some("06:00".to_owned()), ..ExpectationSettings::default() };
    for account in ["ann", "bob"] {
        add_account(&harness.log, account);
        let owner = ExpectationOwnerQuery { account: Some(account.to_owned()), group: None };
        harness.local().put_expectation(&owner, "daily", &settings, None).await.unwrap();
    }
    let now_ms = harness.log.state().clock_ms().max(to_ms(jiff::Timestamp::now()));
    advance(&harness, 0, now_ms);
    let Command::Files(StoreFile(StoreFile { file, .. })) = stored("ann", 1) else { unreachable!() };
    harness.log.apply(Command::from(FileStored { started_ms: now_ms, now_ms, ..file }));
    let root = Console::of(&harness, "root").await;
    assert!(!root.read("/console/health").await.contains("Expected files"));

    advance(&harness, now_ms + HOUR_MS, now_ms + HOUR_MS + 1);
    let root = Console::of(&harness, "root").await;
    for (path, wanted) in [
        ("health", "Expected files are missing: daily of bob."),
        ("overview/expected", "Last results: 1 met, 1 missing."),
        ("expected-files?state=waiting", "last: met"),
    ] {
        let page = root.read(&format!("/console/{path}")).await;
        assert!(page.contains(wanted), "{path}: {page}");
    }
    harness.stop().await;
}
