//! A file that no route takes, wherever an operator looks.

use flotilla_api::{StatisticsQuery, from_ms};
use flotilla_model::{Command, KindPattern, PutKindRoute, Release, Selector, Step};

use crate::forms::Console;
use crate::harness::NOW_MS;
use crate::queue::account;
use crate::scenes::{scene, stored};

const REASON: &str = "the route takes only *.pgp";

fn query_of_bob() -> StatisticsQuery {
    let until = Some(from_ms(NOW_MS + 60_000));
    StatisticsQuery { account: Some("bob".to_owned()), until, ..StatisticsQuery::default() }
}

#[actix_web::test]
async fn a_file_without_a_route_is_shown_with_its_reason() {
    let (harness, _) = scene().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    let selector = Box::new(Selector { names: vec!["*.pgp".to_owned()], ..Selector::default() });
    let steps = vec![Step::When { selector, settings: r#"{"names":["*.pgp"]}"#.to_owned() }, Step::CHECKSUM];
    let account = account("bob");
    let kind = KindPattern::parse("file.received").unwrap();
    harness.log.apply(Command::Routes(PutKindRoute {
        account,
        kind,
        steps,
        lane: None,
        priority: None,
        expected_version: None,
    }));
    harness.log.apply(stored("bob", 3));

    let root = Console::of(&harness, "root").await;
    for page in ["files", "files?state=no-route", "files/3", "attention", "accounts/bob/activity"] {
        let text = root.read(&format!("/console/{page}")).await;
        assert!(text.contains("No route") && text.contains(REASON), "{page}: {text}");
    }
    assert!(!root.read("/console/files/3").await.contains("Processed"));
    assert!(!root.read("/console/files?state=Processed").await.contains(REASON));
    assert!(!Console::of(&harness, "dora").await.read("/console/attention").await.contains(REASON));
    assert!(harness.local().metrics().await.unwrap().contains("flotilla_files_without_route 1\n"));
    let counted = harness.local().statistics(&query_of_bob()).await.unwrap().transfers;
    assert_eq!(counted.undelivered, 1);
    assert_eq!(counted.count, counted.processed + counted.failed + counted.open + counted.held + 1);
    assert!(root.read("/console/statistics?as=csv").await.contains("events_failed,runs,runs_failed,continued"));
    assert_eq!(counted.done_files() + counted.open_files(), counted.files() - 1);
    let findings = harness.local().examine(None).await.unwrap().items;
    let finding = findings.iter().find(|one| one.check == "undelivered").unwrap();
    assert!(finding.detail.contains("/a.txt of bob") && finding.detail.contains(REASON), "{finding:?}");
    harness.stop().await;
}
