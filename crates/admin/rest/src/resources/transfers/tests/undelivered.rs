//! Files that nothing delivers: which files are among them, what an account can do with them, and how they stop waiting.

use flotilla_model::*;
use flotilla_model::{routes, transfers};
use flotilla_receipts::{Reader, Record};
use serde_json::json;

use super::scene::{Scene, action, name, path, publish};
use super::{feed, receipt, search};
use crate::server::Scope;

const REASON: &str = "the route takes only pay.csv";

fn why(scene: &Scene, id: TransferId) -> Option<UndeliveredKind> {
    scene.state.undelivered(scene.state.transfer(id).unwrap()).map(|why| why.kind)
}

fn with_fate(fate: UnroutedFiles) -> Scene {
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    scene.set("ann", vec![StoredSetting::UnroutedFiles(Some(fate))]);
    scene
}

fn select(scene: &mut Scene, event: EventId, step: u32, text: &str) {
    let blob = scene.state.file(&name("ann"), &path(text)).unwrap().blob;
    scene.change(event, step, RunChange::Select { files: vec![(path(text), blob)], adds: false });
}

#[test]
fn the_partner_is_not_blamed_for_a_declared_folder_without_a_route() {
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    let folder = |text| DeclaredFolder {
        path: path(text),
        direction: FolderDirection::Send,
        title: String::new(),
        names: Vec::new(),
    };
    scene.set("ann", vec![StoredSetting::Folders(vec![folder("in"), folder("drop")])]);
    let selector =
        Box::new(Selector { folder: "in".to_owned(), names: vec!["*.pgp".to_owned()], ..Selector::default() });
    scene.put_route("file.received", vec![Step::When { selector, settings: "{}".to_owned() }, Step::CHECKSUM]);
    for (text, is_refused) in [("drop/a.csv", false), ("in/a.csv", true), ("other/a.csv", true)] {
        let id = scene.upload(text);
        let status = flotilla_receipts::SentFile::of(&scene.state, &name("ann"), id).unwrap().status;
        assert_eq!((why(&scene, id), status.is_refusal()), (Some(UndeliveredKind::NoRoute), is_refused), "{text}");
    }
}

#[test]
fn a_file_needs_no_route_in_a_mailbox_or_where_another_run_collects_it() {
    let send = || action(ActionKind::Send, "{}");
    let cases = [
        (vec![action(ActionKind::Select, r#"{"folder":"out"}"#), send()], "out/a.txt", false),
        (vec![action(ActionKind::Select, r#"{"folder":"out"}"#), send()], "out/deep/a.txt", true),
        (vec![action(ActionKind::Select, r#"{"folder":"/out/","recursive":true}"#), send()], "out/deep/a.txt", false),
        (vec![action(ActionKind::Select, r#"{"names":["{date}.txt"]}"#), send()], "2027.txt", false),
        (vec![action(ActionKind::Select, r#"{"names":["*.xml"]}"#), send()], "a.txt", true),
        (vec![action(ActionKind::Select, r#"{"recursive":true}"#), action(ActionKind::Delete, "{}")], "a.txt", true),
        (vec![action(ActionKind::WaitFor, r#"{"names":["{stem}.done"]}"#)], "in/pay.done", false),
        (vec![Step::CHECKSUM], "shared/a.txt", false),
    ];
    for (steps, text, is_unrouted) in cases {
        let mut scene = Scene::new(vec![Step::CHECKSUM]);
        scene.put_route("file.scheduled.s", [vec![action(ActionKind::Schedule, "{}")], steps].concat());
        let id = scene.upload(text);
        assert_eq!(why(&scene, id).is_some(), is_unrouted, "{text}");
    }
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    scene.set("bob", vec![StoredSetting::UnroutedFiles(Some(UnroutedFiles::Refuse))]);
    let file = FileStored { account: name("bob"), ..scene.file("a.txt") };
    let id = scene.store(file);
    assert_eq!(why(&scene, id), None);
}

#[test]
fn an_account_can_refuse_a_file_at_its_start_at_its_end_and_at_its_rename() {
    let mut scene = with_fate(UnroutedFiles::Refuse);
    let refusal = Rejection::Routes(NotRouted { path: path("a.txt"), reason: REASON.to_owned() });
    let early = |text: &str| routes::check_routable(&scene.state, &name("ann"), &path(text), 0);
    assert_eq!(["a.txt", "a.tmp", "pay.csv"].map(early), [Err(refusal.clone()), Ok(()), Ok(())]);
    scene.upload("a.tmp");
    let whole = scene.file("a.txt");
    let empty = FileStored { length: 0, ..scene.file("a.txt") };
    for command in [Command::from(whole), Command::from(empty), scene.renaming("a.tmp", "a.txt")] {
        let before = scene.state.digest();
        assert_eq!((scene.state.apply(&command), scene.state.digest()), (Err(refusal.clone()), before));
    }
    // No sender could be told of a fetched file's refusal.
    let id = scene.fetch("a.txt");
    assert_eq!(scene.state.transfer(id).unwrap().standing().failure, Some(REASON));
}

#[test]
fn a_failed_file_without_a_route_recovers_when_it_is_resubmitted() {
    let mut scene = with_fate(UnroutedFiles::Fail);
    let id = scene.upload("a.txt");
    let counts = |scene: &Scene| {
        let figures = scene.state.transfers.monthly_figures(&name("ann"), Month::containing(scene.now_ms()));
        let listed = |state: &str| search(&scene.state, Scope::All, json!({"state": state})).len() as u64;
        [figures.failed.files, figures.undelivered.files, listed("failed"), listed("no-route")]
    };
    assert_eq!((counts(&scene), feed(&scene.state, id).0), ([1; 4], vec!["received", "undelivered", "failed"]));
    let found = receipt(&scene.state, Record::Transfer(id.0), &Reader::Partner(name("ann")));
    assert_eq!((&found["outcome"], &found["reason"]), (&json!("failed"), &json!(REASON)));
    scene.put_route("file.received", vec![Step::CHECKSUM]);
    scene.apply(Command::Queue(ResubmitTransfer {
        transfer: id,
        archived: Vec::new(),
        recorded: None,
        node: NodeId(1),
        now_ms: scene.now_ms(),
    }));
    scene.settle();
    assert_eq!(counts(&scene), [0; 4]);
}

#[test]
fn a_waiting_file_is_listed_after_its_row_has_left_the_log_until_it_is_deleted() {
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    scene.limit_log(1);
    scene.upload("._a.txt");
    let ids = ["a.txt", "b.tmp", "c.txt"].map(|text| scene.upload(text));
    let listed = |scene: &Scene| search(&scene.state, Scope::All, json!({"state": "undelivered"}));
    assert_eq!(listed(&scene).iter().rev().map(|view| view.id).collect::<Vec<_>>(), ids);
    scene.apply(Command::Files(RemoveFile { account: name("ann"), path: path("a.txt"), expected: None }));
    assert_eq!((listed(&scene).len(), transfers::waiting_files(&scene.state).count()), (2, 2));
}

#[test]
fn only_a_run_that_delivers_ends_the_wait_of_a_file() {
    for (step, expected) in
        [(action(ActionKind::Delete, "{}"), Some(UndeliveredKind::NoRoute)), (action(ActionKind::Send, "{}"), None)]
    {
        let mut scene = Scene::new(vec![Step::CHECKSUM]);
        let id = scene.upload("a.txt");
        let event = scene.fire(vec![action(ActionKind::Select, "{}"), step]);
        select(&mut scene, event, 1, "a.txt");
        assert_eq!(why(&scene, id), expected);
    }
}

#[test]
fn a_file_that_is_renamed_during_its_scan_takes_its_route_once() {
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    scene.hold_for_scanner();
    let id = scene.upload("a.txt");
    scene.claim().unwrap();
    scene.rename("a.txt", "pay.csv");
    let kinds = |event: &EventRecord| event.route.steps.iter().map(Step::kind).collect::<Vec<_>>();
    assert_eq!(scene.state.queue.events().values().map(kinds).collect::<Vec<_>>(), [["scan", "when", "checksum"]]);
    assert_eq!((why(&scene, id), scene.state.files.quarantine().len()), (None, 0));
}

#[test]
fn a_retry_that_leaves_out_the_delivery_is_not_completed() {
    let log = || Step::Log { message: "given up".to_owned() };
    let cases = [
        (vec![vec![log()]], "undelivered"),
        (vec![vec![action(ActionKind::Send, "{}")]], "completed"),
        (vec![vec![publish()]], "completed"),
        (vec![vec![log()], vec![log()]], "undelivered"),
        (vec![vec![log()], vec![publish()]], "completed"),
    ];
    for (retries, outcome) in cases {
        let mut scene = Scene::new(vec![action(ActionKind::Send, "{}")]);
        let id = scene.upload("pay.csv");
        for steps in retries.clone() {
            let event = scene.claim().unwrap();
            scene.end(event, WorkEnd::Failed { reason: "down".to_owned(), retryable: false });
            let action = EventAction::Retry { steps: Some(steps) };
            let now_ms = scene.now_ms();
            scene.apply(Command::Queue(ChangeEvents { events: vec![event], action, now_ms }));
        }
        scene.settle();
        assert_eq!(
            receipt(&scene.state, Record::Transfer(id.0), &Reader::Administrator)["outcome"],
            outcome,
            "{retries:?}"
        );
    }
}

#[test]
fn a_receipt_has_no_steps_that_a_run_has_done_with_other_files() {
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    let ids = ["sent", "purged"].map(|text| scene.upload(text));
    let event = scene.fire(vec![
        action(ActionKind::Select, "{}"),
        action(ActionKind::Send, "{}"),
        action(ActionKind::Select, "{}"),
        action(ActionKind::Delete, "{}"),
    ]);
    select(&mut scene, event, 1, "sent");
    select(&mut scene, event, 3, "purged");
    scene.end(event, WorkEnd::Done);
    let kinds = |id: TransferId| {
        let found = receipt(&scene.state, Record::Transfer(id.0), &Reader::Administrator);
        found["steps"].as_array().unwrap().iter().map(|step| step["kind"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(json!(ids.map(kinds)), json!([["schedule", "select", "send"], ["schedule", "select", "delete"]]));
}

#[test]
fn a_published_file_counts_as_delivered_unless_the_account_also_sends() {
    for sends in [false, true] {
        let mut scene =
            Scene::new([publish()].into_iter().chain(sends.then(|| action(ActionKind::Send, "{}"))).collect());
        let files = ExpectedFiles { kind: ExpectationKind::Deliver, count: 1, ..ExpectedFiles::default() };
        let key = ExpectationKey { owner: ExpectationOwner::Account(name("ann")), name: name("outgoing") };
        let expectation = Box::new(Expectation { files, ..Expectation::default() });
        let now_ms = scene.now_ms();
        scene.apply(Command::Expectations(PutExpectation {
            key: key.clone(),
            expectation,
            expected_version: None,
            now_ms,
        }));
        scene.upload("pay.csv");
        scene.publish_next();
        assert_eq!(scene.state.expectations.watches().contains(&(name("ann"), key)), !sends);
    }
}

fn outcome(scene: &Scene, id: TransferId) -> serde_json::Value {
    receipt(&scene.state, Record::Transfer(id.0), &Reader::Partner(name("ann")))["outcome"].take()
}

#[test]
fn a_file_is_unfinished_until_the_route_of_its_trigger_takes_it() {
    let mut scene = Scene::new(Vec::new());
    let selector = Selector { folder: "in".to_owned(), names: vec!["*.ok".to_owned()], ..Selector::default() };
    let when = Step::When { selector: Box::new(selector), settings: "{}".to_owned() };
    scene.put_route("file.received", vec![when, action(ActionKind::WaitFor, r#"{"names":["{stem}"],"include":true}"#)]);
    let ids = ["in/a", "in/b", "elsewhere/a"].map(|text| scene.upload(text));
    assert_eq!(ids.map(|id| outcome(&scene, id)), ["unfinished", "unfinished", "undelivered"]);
    assert_eq!(search(&scene.state, Scope::All, json!({"state": "awaits-run"})).len(), 2);
    scene.rename("in/b", "b");
    scene.upload("in/a.ok");
    let event = scene.claim().unwrap();
    let blob = scene.state.transfer(ids[0]).unwrap().blob;
    scene.change(event, 1, RunChange::Select { files: vec![(path("in/a"), blob)], adds: true });
    scene.end(event, WorkEnd::Done);
    assert_eq!(ids.map(|id| outcome(&scene, id)), ["completed", "undelivered", "undelivered"]);
    scene.upload("in/c");
    scene.apply(Command::Files(RemoveFile { account: name("ann"), path: path("in/c"), expected: None }));
    let gone = search(&scene.state, Scope::All, json!({"state": "awaits-run"}));
    assert_eq!(gone[0].awaits_run.as_deref(), Some("the file was replaced or deleted before a run took it"));
}

#[test]
fn the_first_part_of_a_waiting_file_shares_the_fate_of_the_whole() {
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    let first = FileStored { length: 4, ..scene.file("a.part") };
    let whole = FileStored { condition: PutCondition::Extends(Some(first.sha256)), ..scene.file("a.part") };
    let ids = [first, whole].map(|file| scene.store(file));
    let listed = |scene: &Scene| search(&scene.state, Scope::All, json!({"state": "undelivered"})).len();
    assert_eq!((json!(ids.map(|id| outcome(&scene, id))), listed(&scene)), (json!(["unfinished", "unfinished"]), 1));
    scene.rename("a.part", "pay.csv");
    scene.settle();
    assert_eq!((json!(ids.map(|id| outcome(&scene, id))), listed(&scene)), (json!(["completed", "completed"]), 0));
}

#[test]
fn an_empty_archive_is_not_delivered() {
    let mut scene = Scene::new(vec![action(ActionKind::Decompress, "{}"), publish()]);
    let id = scene.upload("pay.csv");
    let event = scene.claim().unwrap();
    scene.change(event, 1, RunChange::ReleaseResults { inputs: Inputs::Removed });
    scene.end(event, WorkEnd::Done);
    assert_eq!((why(&scene, id), outcome(&scene, id)), (Some(UndeliveredKind::DeliverySkipped), json!("undelivered")));
}

#[test]
fn a_partner_is_still_told_the_fault_of_its_file_after_a_discard() {
    let mut scene = Scene::new(vec![action(ActionKind::Decrypt, "{}")]);
    let id = scene.upload("pay.csv");
    let event = scene.claim().unwrap();
    scene.change(event, 0, RunChange::NoteFault { fault: FileFault::NotEncrypted });
    scene.end(event, WorkEnd::Failed { reason: "no message".to_owned(), retryable: false });
    scene.apply(Command::Queue(ChangeEvents {
        events: vec![event],
        action: EventAction::Discard,
        now_ms: scene.now_ms(),
    }));
    let found = receipt(&scene.state, Record::Transfer(id.0), &Reader::Partner(name("ann")));
    assert_eq!(found["reason"], FileFault::NotEncrypted.sentence());
}

#[test]
fn a_withdrawn_beginning_is_not_completed_before_the_whole_file() {
    let mut scene = Scene::new(vec![Step::CHECKSUM]);
    let empty = FileStored { length: 0, ..scene.file("pay.csv") };
    let ids = [scene.store(empty), scene.upload("pay.csv")];
    assert_eq!(ids.map(|id| outcome(&scene, id)), ["unfinished"; 2]);
    scene.settle();
    assert_eq!(ids.map(|id| outcome(&scene, id)), ["completed"; 2]);
}
