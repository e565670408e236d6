//! Answers about transfers that have left the log, and the reasons that they give for what they lack.

use flotilla_api::{RecordGapCause, RecordPage, TransferView};
use flotilla_history::Order;
use flotilla_history::segment::{MemoryStore, next_job};
use flotilla_model::*;
use serde_json::{Value, json};

use super::scene::{HOUR_MS, Scene, name, path};
use super::{TransferFilter, delegate, page, records};
use crate::problems::Code;
use crate::resources::record_erasure::check_erasure;
use crate::resources::transfers::story;
use crate::server::Scope;

/// Transfers 1 and 2 have left the log, and 3 is still in it. All files are deleted.
fn with_history() -> Scene {
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    scene.apply(Command::History(BeginHistory { now_ms: scene.now_ms() }));
    scene.limit_log(1);
    for file in ["a.txt", "b.txt", "c.txt"] {
        scene.pass(HOUR_MS);
        scene.upload(file);
        scene.apply(RemoveFile { account: name("ann"), path: path(file), expected: None }.into());
    }
    scene
}

fn found(scene: &Scene, scope: Scope, query: Value, limit: usize) -> (Vec<u64>, Vec<RecordGapCause>) {
    let filter = TransferFilter::new(serde_json::from_value(query).unwrap(), scope).unwrap();
    let RecordPage::<TransferView> { items, gaps, .. } =
        page(records(&scene.state), &filter, Order::NewestFirst, limit);
    (items.iter().map(|row| row.id.0).collect(), gaps.iter().map(|gap| gap.cause).collect())
}

#[test]
fn a_delegate_finds_old_transfers_but_not_those_of_a_predecessor() {
    let mut scene = with_history();
    assert_eq!(found(&scene, delegate("ann"), json!({}), 9), (vec![3, 2, 1], vec![]));
    assert_eq!(story(records(&scene.state), TransferId(1), &delegate("ann")).unwrap().path, "a.txt");
    assert_eq!(found(&scene, delegate("bob"), json!({}), 9), (vec![], vec![]));
    scene.apply(Command::Partners(RemoveAccount { name: name("ann") }));
    scene.pass(HOUR_MS);
    scene.set("ann", Vec::new());
    assert_eq!(found(&scene, delegate("ann"), json!({}), 9), (vec![], vec![]));
    assert_eq!(story(records(&scene.state), TransferId(1), &delegate("ann")).unwrap_err().code, Code::NotFound);
    assert_eq!(found(&scene, Scope::All, json!({"account": "ann"}), 9).0, [3, 2, 1]);
}

#[test]
fn expired_and_erased_records_are_named_where_the_answer_reaches_them() {
    let mut scene = with_history();
    let account = name("ann");
    let now_ms = scene.now_ms();
    scene.apply(Command::History(EraseRecords { account, before_ms: Some(now_ms - HOUR_MS), now_ms }));
    assert_eq!(found(&scene, Scope::All, json!({}), 9), (vec![3, 2], vec![RecordGapCause::Erased]));
    assert_eq!(found(&scene, Scope::All, json!({}), 1), (vec![3], vec![]));
    assert_eq!(found(&scene, Scope::All, json!({"account": "bob"}), 9), (vec![], vec![]));
    assert_eq!(found(&scene, delegate("bob"), json!({}), 9), (vec![], vec![]));

    let mut scene = with_history();
    scene.pass(401 * 24 * HOUR_MS);
    assert_eq!(found(&scene, Scope::All, json!({}), 9), (vec![], vec![RecordGapCause::Retention]));
    let detail = |id| story(records(&scene.state), TransferId(id), &Scope::All).unwrap_err().detail;
    assert!(detail(1).contains("the retention is 400 days"), "{}", detail(1));
    assert_eq!(detail(4), "there is no transfer 4");
}

#[test]
fn a_receiver_learns_that_the_transfers_of_an_erased_sender_are_missing() {
    let mut scene = with_history();
    let now_ms = scene.now_ms();
    let received = Activity {
        account: name("bob"),
        kind: ActivityKind::Receive,
        protocol: Protocol::Fetch,
        remote: String::new(),
        path: "c.txt".to_owned(),
        target: None,
        bytes: 1,
        fetched: None,
        failure: None,
        at_ms: now_ms,
        login: None,
        client: None,
        file: None,
    };
    scene.apply(RecordActivity { rows: vec![received], now_ms }.into());
    assert_eq!(found(&scene, delegate("bob"), json!({}), 9).1, []);
    scene.apply(Command::History(EraseRecords { account: name("ann"), before_ms: None, now_ms }));
    assert_eq!(found(&scene, delegate("bob"), json!({}), 9).1, [RecordGapCause::Erased]);
    assert_eq!(found(&scene, Scope::All, json!({"account": "bob"}), 9).1, [RecordGapCause::Erased]);
}

#[test]
fn a_delegate_finds_a_file_that_was_received_long_after_its_upload() {
    let mut scene = Scene::new(vec![super::scene::publish()]);
    let id = scene.upload("pay.csv");
    scene.pass(40 * 24 * HOUR_MS);
    let since = flotilla_api::from_ms(scene.now_ms() - HOUR_MS);
    scene.publish_next();
    assert_eq!(found(&scene, delegate("bob"), json!({"since": since}), 9).0, [id.0]);
    assert!(found(&scene, delegate("ann"), json!({"since": since}), 9).0.is_empty());
}

#[test]
fn a_transfer_in_a_segment_that_cannot_be_read_is_not_denied() {
    let mut scene = with_history();
    let draft = next_job(&scene.state, true).unwrap().build(&MemoryStore::default(), &scene.state).unwrap();
    // No store gets the segment's bytes.
    scene.apply(draft.command(BlobId(999), Sha256([9; 32]), vec![NodeId(1)], scene.now_ms()));
    assert_eq!(found(&scene, Scope::All, json!({}), 9), (vec![3], vec![RecordGapCause::Unreachable]));
    let error = story(records(&scene.state), TransferId(1), &Scope::All).unwrap_err();
    assert_eq!(error.code, Code::HistoryUnreadable);
    assert!(error.detail.contains(&format!("segment {}", BlobId(999))), "{}", error.detail);
}

#[test]
fn an_erasure_is_refused_if_it_would_miss_records_that_a_wrong_clock_has_dated() {
    let mut scene = with_history();
    let draft = next_job(&scene.state, true).unwrap().build(&MemoryStore::default(), &scene.state).unwrap();
    scene.apply(draft.command(BlobId(999), Sha256([9; 32]), vec![NodeId(1)], scene.now_ms()));
    let check = |scene: &Scene, until_ms| check_erasure(records(&scene.state), &name("ann"), until_ms);
    check(&scene, u64::MAX).unwrap();
    scene.apply(Command::SetClockBack { now_ms: scene.now_ms(), by_ms: 3 * HOUR_MS });
    assert_eq!(check(&scene, u64::MAX).unwrap_err().code, Code::WrongState);
    check(&scene, scene.state.clock_ms()).unwrap();
}
