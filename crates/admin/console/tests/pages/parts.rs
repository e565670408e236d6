//! An archive whose parts wait in other accounts, as its sender's operator and a receiver's delegate see it.

use flotilla_api::{AdministratorChange, DecideRequest, TransferQuery, from_ms};
use flotilla_model::*;
use flotilla_rest::resources::approval_mail;
use serde_json::json;

use crate::forms::Console;
use crate::harness::{Harness, NOW_MS, PASSWORD, SESSION, code};
use crate::queue::{account, add_account, claim, complete};
use crate::scenes::{stored, upgraded};

const FILE_PAGE: &str = "/console/files/1";
const NODE: NodeId = NodeId(2);
/// Each account with the site of its schedule. The delegate `dora` manages `bob`.
const RECEIVERS: [(&str, &str); 3] = [("ann", "erp"), ("bob", "bank"), ("cy", "bank")];

type RunLease = (EventId, u32);

fn step(kind: ActionKind, mut settings: serde_json::Value) -> Step {
    settings["type"] = kind.name().into();
    Step::Action { kind, settings: settings.to_string() }
}

fn path(text: &str) -> FilePath {
    FilePath::parse(text).unwrap()
}

fn schedule() -> KindPattern {
    KindPattern::parse("file.scheduled.out").unwrap()
}

fn change(harness: &Harness, lease: RunLease, step: u32, change: RunChange) {
    let (event, attempt) = lease;
    let run = ChangeRun { event, attempt, node: NODE, session: SESSION, step, change, now_ms: NOW_MS };
    harness.log.apply(Command::Runs(ChangeRun(run)));
}

async fn add_administrator(harness: &Harness, name: &str, mut change: serde_json::Value) {
    change["password"] = PASSWORD.into();
    let change: AdministratorChange = serde_json::from_value(change).unwrap();
    harness.local().put_administrator(name, &change).await.unwrap();
}

/// The account `acme` has unpacked an unguarded archive, and has given each receiver a part as `in/pay.xml`.
async fn distributed() -> Harness {
    distributed_as(&RECEIVERS.map(|(name, _)| (name, "in/pay.xml"))).await
}

/// Like [`distributed`], with the account and the path of each part. Further accounts have no schedule.
async fn distributed_as(parts: &[(&str, &str)]) -> Harness {
    let harness = upgraded().await;
    for (name, site) in RECEIVERS {
        add_account(&harness.log, name);
        let steps = vec![
            step(ActionKind::Schedule, json!({"every": "1d"})),
            step(ActionKind::Select, json!({"folder": "in"})),
            step(ActionKind::Send, json!({"site": site})),
        ];
        let account = account(name);
        let route =
            PutKindRoute { account, kind: schedule(), steps, lane: None, priority: None, expected_version: None };
        harness.log.apply(Command::Routes(route));
    }
    add_administrator(&harness, "dora", json!({"role": "delegate", "accounts": ["bob"]})).await;
    add_account(&harness.log, "acme");
    let steps = vec![step(ActionKind::Decompress, json!({})), step(ActionKind::Publish, json!({"account": "{stem}"}))];
    harness.log.apply(Command::put_file_route(account("acme"), steps));
    harness.log.apply(stored("acme", 1));

    let lease = claim(&harness.log, 1)[0];
    for (number, (name, _)) in (2_u128..).zip(parts) {
        if !harness.log.state().partners.accounts().contains(&account(name)) {
            add_account(&harness.log, name);
        }
        let path = path(&format!("part{number}"));
        let sha256 = Sha256([number as u8; 32]);
        let file = FileSubject { path, blob: BlobId(number), length: 5, sha256, transfer: TransferId(1) };
        let result = WorkFile { account: account("acme"), file };
        change(&harness, lease, 0, RunChange::HoldResult { result, holders: vec![NodeId(1), NODE] });
    }
    change(&harness, lease, 0, RunChange::ReleaseResults { inputs: Inputs::Removed });
    for (position, (name, target)) in (0..).zip(parts) {
        let account = account(name);
        let incarnation = harness.log.state().partners.accounts().get(&account).unwrap().incarnation();
        let file = PublishedFile { position, account, incarnation, path: path(target), replaces: false };
        change(&harness, lease, 1, RunChange::Publish { files: vec![file], starts_route: false });
    }
    complete(&harness.log, vec![lease], WorkEnd::Done);
    harness
}

fn select(harness: &Harness, name: &str) -> RunLease {
    let account = account(name);
    let state = harness.log.state();
    let stored = |path: FilePath| state.file(&account, &path).map(|row| (path.clone(), row.blob));
    let files = ["in/pay.xml", "in/fee.xml"].map(path).into_iter().filter_map(stored).collect();
    let firing = FireSchedule { account, kind: schedule(), firing: Firing::Now, node: NODE, now_ms: NOW_MS };
    harness.log.apply(Command::Routes(firing));
    let lease = claim(&harness.log, 1)[0];
    change(harness, lease, 1, RunChange::Select { files, adds: false });
    lease
}

fn begin_delivery(harness: &Harness, name: &str, site: &str) -> RunLease {
    let lease = select(harness, name);
    change(harness, lease, 2, RunChange::NameAtSite { site: site.to_owned(), first: 0, paths: vec![path(name)] });
    change(harness, lease, 2, RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] });
    lease
}

/// The part stays in its folder.
fn send(harness: &Harness, name: &str, site: &str) {
    let lease = begin_delivery(harness, name, site);
    change(harness, lease, 2, RunChange::Deliveries { files: vec![(0, DeliveryState::Delivered)] });
    complete(&harness.log, vec![lease], WorkEnd::Done);
}

fn hold(harness: &Harness, name: &str) -> u64 {
    let lease = select(harness, name);
    let request = HoldRequest { reason: "review".to_owned(), earlier: None, repeats_step: false };
    change(harness, lease, 2, RunChange::Hold(request));
    complete(&harness.log, vec![lease], WorkEnd::Returned);
    lease.0.0
}

fn for_all_parts() -> DecideRequest {
    DecideRequest { all_parts: true, ..DecideRequest::default() }
}

#[actix_web::test]
async fn an_archive_is_not_green_until_its_last_part_is_sent() {
    let harness = distributed().await;
    let root = Console::of(&harness, "root").await;
    for (name, site) in RECEIVERS {
        let page = root.read(FILE_PAGE).await;
        assert!(page.contains("pill busy\">Processed, parts waiting<"), "{name}: {page}");
        send(&harness, name, site);
    }
    assert!(root.read(FILE_PAGE).await.contains("pill ok\">Processed<"));
    harness.stop().await;
}

/// The page of an archive of `bob`, whose part `lost` is deleted. A second schedule is set up to send the folder `fees` to `erp`.
async fn page_after_loss_of(lost: &str) -> String {
    let harness = distributed_as(&[("ann", "in/old.xml")]).await;
    let steps = vec![
        step(ActionKind::Schedule, json!({"every": "1d"})),
        step(ActionKind::Select, json!({"folder": "fees"})),
        step(ActionKind::Send, json!({"site": "erp"})),
    ];
    let kind = KindPattern::parse("file.scheduled.fees").unwrap();
    let route =
        PutKindRoute { account: account("bob"), kind, steps, lane: None, priority: None, expected_version: None };
    harness.log.apply(Command::from(route));
    harness.log.apply(Command::put_file_route(account("bob"), vec![step(ActionKind::Decompress, json!({}))]));
    harness.log.apply(stored("bob", 7));
    let transfer = harness.log.state().last_transfer();
    let lease = claim(&harness.log, 1)[0];
    for (number, name) in [(8, "in/pay.xml"), (9, lost)] {
        let file = FileSubject { path: path(name), blob: BlobId(number), length: 5, sha256: Sha256([1; 32]), transfer };
        let result = WorkFile { account: account("bob"), file };
        change(&harness, lease, 0, RunChange::HoldResult { result, holders: vec![NodeId(1), NODE] });
    }
    change(&harness, lease, 0, RunChange::ReleaseResults { inputs: Inputs::Removed });
    complete(&harness.log, vec![lease], WorkEnd::Done);
    harness.log.apply(Command::from(RemoveFile { account: account("bob"), path: path(lost), expected: None }));
    send(&harness, "bob", "bank");

    let page = Console::of(&harness, "root").await.read(&format!("/console/files/{transfer}")).await;
    harness.stop().await;
    page
}

#[actix_web::test]
async fn a_site_is_not_green_while_one_of_its_parts_waits() {
    let harness = distributed().await;
    send(&harness, "ann", "erp");
    send(&harness, "bob", "bank");
    let root = Console::of(&harness, "root").await;
    let page = root.read(FILE_PAGE).await;
    assert_eq!(page.matches("pill busy\">delivered, parts waiting<").count(), 1, "{page}");

    send(&harness, "cy", "bank");
    assert!(!root.read(FILE_PAGE).await.contains("parts waiting"));
    harness.stop().await;
}

#[actix_web::test]
async fn a_site_is_not_green_if_a_part_has_missed_its_schedule() {
    let page = page_after_loss_of("in/fee.xml").await;
    assert!(page.contains("pill warn\">partly delivered<") && !page.contains("pill ok\">delivered"), "{page}");
}

#[actix_web::test]
async fn a_site_is_green_if_the_lost_part_was_meant_for_another() {
    let page = page_after_loss_of("fees/fee.xml").await;
    assert!(page.contains("pill ok\">delivered<") && !page.contains("partly delivered"), "{page}");
    assert!(page.contains("Delivery skipped"), "{page}");
}

#[actix_web::test]
async fn an_archive_with_more_parts_than_its_record_names_is_not_green() {
    let paths: Vec<_> = (0..200).map(|number| format!("in/{}{number}.xml", "long/".repeat(100))).collect();
    let harness = distributed_as(&paths.iter().map(|path| ("bob", path.as_str())).collect::<Vec<_>>()).await;
    let row = harness.log.state().transfer(TransferId(1)).unwrap().clone();
    let named: Vec<_> = row.names().iter().filter(|name| name.path.as_str().starts_with("in/")).collect();
    assert!(named.len() < paths.len());
    for name in named {
        let removal = RemoveFile { account: account("bob"), path: name.path.clone(), expected: None };
        harness.log.apply(Command::from(removal));
    }
    let root = Console::of(&harness, "root").await;
    let page = root.read(FILE_PAGE).await;
    assert!(page.contains("pill \">Processed, parts not tracked<"), "{page}");

    let period = json!({"since": from_ms(NOW_MS - 1000), "until": from_ms(NOW_MS + 1000)});
    let counts = harness.local().statistics(&serde_json::from_value(period).unwrap()).await.unwrap().transfers;
    assert_eq!([counts.untracked_parts, counts.done_files(), counts.open_files()], [1, 0, 0]);
    assert!(!root.read("/console/files?state=processed").await.contains(FILE_PAGE));
    harness.stop().await;
}

#[actix_web::test]
async fn statistics_and_filters_treat_waiting_parts_like_a_file_that_awaits_a_run() {
    let harness = distributed().await;
    let root = Console::of(&harness, "root").await;
    let observe = async || {
        let period = json!({"since": from_ms(NOW_MS - 1000), "until": from_ms(NOW_MS + 1000)});
        let counts = harness.local().statistics(&serde_json::from_value(period).unwrap()).await.unwrap().transfers;
        let is_listed = async |state| root.read(&format!("/console/files?state={state}")).await.contains(FILE_PAGE);
        (counts.waiting_parts, counts.done_files(), is_listed("awaits-run").await, is_listed("processed").await)
    };
    for (name, site) in RECEIVERS {
        assert_eq!(observe().await, (1, 0, true, false), "{name}");
        let of_script = TransferQuery { state: Some("awaits-run".to_owned()), ..TransferQuery::default() };
        assert!(harness.local().transfers(&of_script).await.unwrap().items.is_empty());
        send(&harness, name, site);
    }
    assert_eq!(observe().await, (0, 1, false, true));
    harness.stop().await;
}

#[actix_web::test]
async fn a_receiver_beyond_the_recorded_ones_finds_its_file() {
    let others: Vec<_> = (0..256).map(|number| format!("other{number}")).collect();
    let names = others.iter().map(String::as_str).chain(["bob"]);
    let harness = distributed_as(&names.map(|name| (name, "in/pay.xml")).collect::<Vec<_>>()).await;
    assert!(harness.log.state().transfer(TransferId(1)).unwrap().may_lack_receivers());

    let dora = harness.with_password("dora", PASSWORD);
    let view = dora.transfer(1).await.unwrap();
    assert_eq!((view.account.as_str(), view.path.as_str(), view.size_bytes), ("bob", "in/pay.xml", 5));
    assert_eq!(dora.transfers(&TransferQuery::default()).await.unwrap().items.len(), 1);
    let page = Console::of(&harness, "dora").await.read(FILE_PAGE).await;
    assert!(!page.contains("acme") && !page.contains("other0"), "{page}");

    add_administrator(&harness, "dan", json!({"role": "delegate", "accounts": ["cy"]})).await;
    assert_eq!(code(harness.with_password("dan", PASSWORD).transfer(1).await), "not-found");
    harness.stop().await;
}

#[actix_web::test]
async fn two_parts_in_one_held_run_are_two_covered_files() {
    let harness = distributed_as(&[("bob", "in/pay.xml"), ("bob", "in/fee.xml")]).await;
    let held = hold(&harness, "bob");
    let files = harness.local().event(held).await.unwrap().held_files.unwrap();
    assert_eq!((files.count, files.file_count()), (1, 2));
    let page = Console::of(&harness, "dora").await.read(FILE_PAGE).await;
    for text in ["Several files are held", "decision covers (2)", ">in/pay.xml</a>, ", ">in/fee.xml</a>"] {
        assert!(page.contains(text), "{text}: {page}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_delegate_is_offered_a_rejection_only_if_it_stops_no_other_unit() {
    let harness = distributed().await;
    let held = hold(&harness, "bob");
    let dora = Console::of(&harness, "dora").await;
    let button = "value=\"reject\"";
    for address in [FILE_PAGE.to_owned(), format!("/console/queue/events/{held}")] {
        let page = dora.read(&address).await;
        assert!(!page.contains(button) && page.contains("Only an operator of the whole cluster"), "{page}");
    }
    assert!(Console::of(&harness, "root").await.read(FILE_PAGE).await.contains(button));
    harness.stop().await;

    let harness = distributed_as(&[("bob", "in/pay.xml"), ("bob", "in/fee.xml")]).await;
    hold(&harness, "bob");
    assert!(Console::of(&harness, "dora").await.read(FILE_PAGE).await.contains(button));
    harness.stop().await;
}

#[actix_web::test]
async fn a_delegate_does_not_see_the_hold_of_another_unit() {
    let harness = distributed().await;
    hold(&harness, "cy");
    let view = harness.with_password("dora", PASSWORD).transfer(1).await.unwrap();
    assert_eq!((view.shown_state(), view.holds.len()), ("Processed, parts waiting", 0));
    harness.stop().await;
}

#[actix_web::test]
async fn a_delegate_sees_the_hold_of_a_received_part_and_not_its_sender() {
    let harness = distributed().await;
    let dora = harness.with_password("dora", PASSWORD);
    let own = hold(&harness, "bob");
    let view = dora.transfer(1).await.unwrap();
    assert_eq!((view.open_hold().map(|hold| hold.event), view.holds.len()), (Some(own), 1));
    let query = TransferQuery { state: Some("held".to_owned()), ..TransferQuery::default() };
    assert_eq!(dora.transfers(&query).await.unwrap().items.len(), 1);
    let page = Console::of(&harness, "dora").await.read(FILE_PAGE).await;
    assert!(page.contains("value=\"release\"") && !page.contains("acme") && !page.contains("at cy"), "{page}");
    harness.stop().await;
}

#[actix_web::test]
async fn a_rejection_marks_only_the_sites_and_parts_that_it_has_stopped() {
    let harness = distributed().await;
    send(&harness, "ann", "erp");
    harness.local().decide_event(hold(&harness, "cy"), false, &for_all_parts()).await.unwrap();

    let page = Console::of(&harness, "root").await.read(FILE_PAGE).await;
    assert!(
        page.contains("</strong> in/pay.xml of bob, in/pay.xml of cy.") && !page.contains("parts stopped"),
        "{page}"
    );
    assert!(page.contains("data-destination=\"account ann\""), "{page}");
    let of_delegate = harness.with_password("dora", PASSWORD).transfer(1).await.unwrap();
    assert_eq!(of_delegate.shown_state(), "Processed, parts stopped");
    harness.stop().await;
}

#[actix_web::test]
async fn a_part_with_an_unknown_outcome_is_not_promised_to_stop_and_its_answer_leads_to_the_file() {
    let harness = distributed().await;
    let lease = begin_delivery(&harness, "bob", "bank");
    complete(&harness.log, vec![lease], WorkEnd::OutcomeUnknown { step: 2, reason: "no answer".to_owned() });
    hold(&harness, "cy");

    let root = Console::of(&harness, "root").await;
    let page = root.read(FILE_PAGE).await;
    assert!(page.contains("including in/pay.xml at ann, but cannot recall in/pay.xml at bob"), "{page}");
    let answer = root.send(&format!("/console/queue/events/{}", lease.0), &[("deed", "happened")]).await;
    assert_eq!(answer.url().path(), FILE_PAGE);
    harness.stop().await;
}

#[actix_web::test]
async fn a_request_names_the_sender_except_to_a_receivers_delegate() {
    let harness = distributed().await;
    let local = harness.local();
    add_administrator(&harness, "second", json!({"role": "administrator"})).await;
    let relay = json!({"urls": ["smtp://127.0.0.1:2525"], "service": {"mail": {"from": "files@bank.example"}}});
    local.put_integration("relay", &serde_json::from_value(relay).unwrap()).await.unwrap();
    let addresses = "dora=dora@bank.example, second=second@bank.example";
    for (name, value) in [("Mail.server", "relay"), ("Access.administratorMail", addresses)] {
        local.set_parameter(name, Some(value), None).await.unwrap();
    }
    local.put_four_eyes(&serde_json::from_value(json!({"enabled": true})).unwrap()).await.unwrap();
    let mails = || {
        let state = harness.log.state();
        format!("{:?}", approval_mail::due(&state, "", state.clock_ms()))
    };

    let held = hold(&harness, "bob");
    // A request must be younger than its requester's login.
    let created_ms = harness.log.state().administrators.get(&account("dora")).unwrap().created_ms;
    harness.log.apply(Command::Tick { now_ms: created_ms });

    let dora = Console::of(&harness, "dora").await;
    let form = [("deed", "release"), ("attempt", "1"), ("comment", "checked")];
    dora.send(&format!("/console/queue/events/{held}"), &form).await;
    let to_approver = mails();
    for part in ["Release file 1 of acme", "the schedule “out” of bob is held", "Answer this request"] {
        assert!(to_approver.contains(part), "{part}: {to_approver}");
    }

    Console::of(&harness, "second").await.send("/console/approvals/1", &[("verdict", "approve")]).await;
    for text in [mails(), dora.read("/console/approvals/1").await] {
        assert!(text.contains("Release file 1 of another unit") && !text.contains("acme"), "{text}");
    }
    harness.stop().await;
}
