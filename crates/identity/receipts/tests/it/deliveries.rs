//! Flotilla's side of a comparison with a receiver's list.

use flotilla_model::*;
use flotilla_receipts::{Reader, ReconcileError};
use flotilla_reports::{DeliveredFiles, ReconciliationQuery, UnknownArrival};

use crate::scene::{DAY_MS, NOW_MS, Scene, name, partner, records, upload};

fn with_site(settings: &str) -> Scene {
    let mut scene = Scene::new();
    let integration = Integration { kind: "site".to_owned(), settings: settings.to_owned(), ..Integration::default() };
    scene.apply(
        PutIntegration {
            name: IntegrationName::parse("bank").unwrap(),
            integration,
            expected_version: None,
            now_ms: NOW_MS,
        }
        .into(),
    );
    scene.apply(Command::Routes(PutKindRoute {
        account: name("ann"),
        kind: KindPattern::parse("file.received").unwrap(),
        steps: vec![Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bank"}"#.to_owned() }],
        lane: None,
        priority: None,
        expected_version: None,
    }));
    scene
}

/// Sends one file a day, always under the same name.
fn send(scene: &mut Scene, day: u8, outcome: DeliveryState) {
    let now_ms = NOW_MS + u64::from(day) * DAY_MS;
    let event = EventId(u64::from(day) + 1);
    let node = NodeId(1);
    let session = SessionId(1);
    scene.apply(Command::Tick { now_ms });
    scene.store(FileStored { now_ms, ..upload(&format!("order{day}"), day + 1) });
    scene.apply(Command::Queue(Claim { node, session, count: 1, steal_after_ms: 0, now_ms }));
    let trigger =
        reconciliation::SideFile { position: 0, path: FilePath::parse("in/OK").unwrap(), sha256: Sha256([99; 32]) };
    let triggers = if outcome == DeliveryState::Delivered { vec![trigger; 2] } else { Vec::new() };
    for change in [
        RunChange::NameAtSite { site: "bank".to_owned(), first: 0, paths: vec![FilePath::parse("in/PAY").unwrap()] },
        RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] },
        RunChange::Deliveries { files: vec![(0, outcome)] },
        RunChange::NoteSideFiles { site: "bank".to_owned(), files: triggers },
    ] {
        scene.apply(Command::Runs(ChangeRun(ChangeRun { event, attempt: 1, node, session, step: 0, change, now_ms })));
    }
    let end = match outcome {
        DeliveryState::Delivered => WorkEnd::Done,
        _ => WorkEnd::OutcomeUnknown { step: 0, reason: "silence".to_owned() },
    };
    let results = vec![WorkResult { event, attempt: 1, worker: WorkerId(1), steps: Vec::new(), end }];
    scene.apply(Command::Queue(Complete { node, session, results, now_ms }));
}

fn second_day(scene: &Scene, reader: &Reader) -> Result<DeliveredFiles, ReconcileError> {
    let query = ReconciliationQuery { destination: Some("bank".to_owned()), ..ReconciliationQuery::default() };
    records(&scene.state).delivered_files(&query, reader, NOW_MS + DAY_MS + 1000)
}

fn only_unknown(scene: &Scene) -> UnknownArrival {
    let mut files = second_day(scene, &Reader::Administrator).unwrap().files;
    assert_eq!(files.len(), 1, "{files:?}");
    files.remove(0).unknown.unwrap()
}

#[test]
fn a_name_of_the_day_before_is_ambiguous_but_the_checksum_is_not() {
    let mut scene = with_site("{}");
    send(&mut scene, 0, DeliveryState::Delivered);
    send(&mut scene, 1, DeliveryState::InDoubt);
    let ambiguous_keys = ["name".to_owned()].into();
    assert_eq!(
        only_unknown(&scene),
        UnknownArrival { answer_covers: 1, attempt: 1, may_be_partial: false, ambiguous_keys }
    );
}

#[test]
fn an_unanswered_file_stays_listed_and_may_be_partial_if_the_site_has_seen_its_upload() {
    for (settings, outcome, may_be_partial) in [
        ("{}", DeliveryState::InDoubt, false),
        ("{}", DeliveryState::AwaitsOperator, true),
        (r#"{"site":{"skip_temporary_name":true}}"#, DeliveryState::InDoubt, true),
        (r#"{"site":{"data_sets":true}}"#, DeliveryState::InDoubt, true),
    ] {
        let mut scene = with_site(settings);
        send(&mut scene, 0, outcome);
        assert_eq!(
            only_unknown(&scene),
            UnknownArrival { answer_covers: 1, attempt: 1, may_be_partial, ..Default::default() }
        );
    }
}

#[test]
fn deliveries_are_listed_only_for_the_staff_of_their_unit() {
    let mut scene = with_site("{}");
    send(&mut scene, 0, DeliveryState::InDoubt);
    assert_eq!(second_day(&scene, &Reader::Delegate([name("ann")].into())).unwrap().files.len(), 1);
    assert_eq!(second_day(&scene, &Reader::Delegate([name("bob")].into())).unwrap_err().field(), "destination");
    assert_eq!(second_day(&scene, &partner("ann")), Err(ReconcileError::NotForPartners));
}

#[test]
fn a_trigger_that_is_reported_twice_is_listed_once_on_its_day() {
    let mut scene = with_site("{}");
    send(&mut scene, 0, DeliveryState::Delivered);
    send(&mut scene, 1, DeliveryState::Delivered);
    let sent = second_day(&scene, &Reader::Administrator).unwrap();
    assert_eq!([sent.files.len(), sent.side_files.len()], [1, 1]);
    assert_eq!(sent.side_files[0].path, "in/OK");
}

#[test]
fn an_answer_about_another_attempt_settles_nothing() {
    let mut scene = with_site("{}");
    send(&mut scene, 0, DeliveryState::InDoubt);
    let action = EventAction::ResolveAttempts { answer: ResolveAnswer::Happened, attempts: vec![2] };
    scene.apply(Command::Queue(ChangeEvents { events: vec![EventId(1)], action, now_ms: NOW_MS }));
    assert_eq!(only_unknown(&scene).answer_covers, 1);
}
