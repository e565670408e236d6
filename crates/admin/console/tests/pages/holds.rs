//! A held file, wherever an operator looks, and the decision about it.

use flotilla_api::{DecideRequest, MonthlyReportQuery};
use flotilla_client::Client;
use flotilla_model::{
    ActionKind, ChangeRun, Command, HoldRequest, Month, NodeId, Release, RunChange, Step, TransferId, WorkEnd,
};

use crate::forms::Console;
use crate::harness::{Harness, NOW_MS, SESSION};
use crate::queue::{account, claim, complete};
use crate::scenes::{scene, stored};

const REASON: &str = "the payer has sent it before";

/// Transfer 3 of ann and transfer 4 of bob are held, as events 3 and 4. The earlier file of both is ann's transfer 1.
async fn held_scene() -> (Harness, Client) {
    let (harness, dora) = scene().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    let hold = Step::Action { kind: ActionKind::Hold, settings: r#"{"type":"hold","reason":"why"}"#.to_owned() };
    for (name, blob) in [("ann", 3), ("bob", 4)] {
        harness.log.apply(Command::put_file_route(account(name), vec![hold.clone(), Step::CHECKSUM]));
        harness.log.apply(stored(name, blob));
    }
    let leases = claim(&harness.log, 2);
    for (event, attempt) in leases.iter().copied() {
        let request = HoldRequest { reason: REASON.to_owned(), earlier: Some(TransferId(1)), repeats_step: false };
        let (node, session, change) = (NodeId(2), SESSION, RunChange::Hold(request));
        harness.log.apply(Command::Runs(ChangeRun(ChangeRun {
            event,
            attempt,
            node,
            session,
            step: 0,
            change,
            now_ms: NOW_MS,
        })));
    }
    complete(&harness.log, leases, WorkEnd::Returned);
    (harness, dora)
}

#[actix_web::test]
async fn a_held_file_is_shown_with_its_reason_and_its_earlier_file() {
    let (harness, _) = held_scene().await;
    let (root, client) = (Console::of(&harness, "root").await, harness.local());
    for page in
        ["overview", "attention", "accounts/ann/activity", "files/3", "queue/events/3", "queue/events?state=held"]
    {
        let text = root.read(&format!("/console/{page}")).await;
        assert!(text.contains(REASON) && text.contains("href=\"/console/files/1\">transfer 1"), "{page}: {text}");
    }
    assert!(root.read("/console/files?state=Held").await.contains("/console/files/4"));
    assert!(!root.read("/console/files?state=Failed").await.contains("/console/files/4"));
    assert!(client.metrics().await.unwrap().contains("flotilla_queue_held 2\n"));
    assert!(client.examine(None).await.unwrap().items.iter().any(|one| one.detail == "held events: 2"));
    let query = MonthlyReportQuery { month: Some(Month::containing(NOW_MS).to_string()), ..Default::default() };
    let total = client.monthly_report(&query).await.unwrap().total;
    assert_eq!((total.held_files, total.held_bytes, total.failed_files), (2, 20, 0));
    let of_other_account = client.transfer(4).await.unwrap().open_hold().unwrap().earlier.clone().unwrap();
    assert_eq!(of_other_account.in_words(), "transfer 1 (of another account)");
    harness.stop().await;
}

#[actix_web::test]
async fn a_delegate_decides_about_the_files_of_their_own_accounts_only() {
    let (harness, dora) = held_scene().await;
    let two_lines = DecideRequest { comment: "one\ntwo".to_owned(), ..DecideRequest::default() };
    assert_eq!(dora.decide_event(3, true, &two_lines).await.unwrap_err().problem().unwrap().code, "invalid-value");
    let mut outcome = dora.decide_events(&[4], true, "").await.unwrap();
    assert_eq!((outcome.changed, outcome.refused.remove(0).code.as_str()), (0, "not-found"));

    let console = Console::of(&harness, "dora").await;
    let form = |attempt| [("deed", "reject"), ("attempt", attempt), ("comment", "sent by mistake")];
    let stale = console.send("/console/queue/events/3", &form("7")).await.text().await.unwrap();
    assert!(stale.contains("held again"), "{stale}");
    let page = console.send("/console/queue/events/3", &form("1")).await.text().await.unwrap();
    assert!(page.contains("was rejected</strong> by dora: sent by mistake"), "{page}");
    assert!(page.contains("</span> Rejected ·"), "{page}");
    let rejected = dora.transfer(3).await.unwrap();
    assert!(rejected.is_rejected && rejected.state.starts_with("Failed"), "{rejected:?}");
    assert_eq!(rejected.holds[0].copies, None);
    assert_eq!(harness.local().decide_events(&[3, 4], true, "").await.unwrap().changed, 1);
    harness.stop().await;
}

#[actix_web::test]
async fn a_release_carries_the_count_and_cannot_withdraw_a_file_of_another_account() {
    let (harness, _) = held_scene().await;
    let client = harness.local();
    let root = Console::of(&harness, "root").await;
    let page = root.read("/console/queue/events/4").await;
    assert!(page.contains("name=\"copies\" value=\"0\"") && !page.contains("withdraw_earlier"), "{page}");

    let withdrawal = DecideRequest { withdraw_earlier: true, ..DecideRequest::default() };
    for (is_release, code) in [(true, "wrong-state"), (false, "invalid-value")] {
        assert_eq!(client.decide_event(4, is_release, &withdrawal).await.unwrap_err().problem().unwrap().code, code);
    }
    root.send("/console/queue/events/4", &[("deed", "release"), ("attempt", "1"), ("copies", "0")]).await;
    assert_eq!(client.event(4).await.unwrap().hold, None);
    harness.stop().await;
}
