//! A receipt states what the logs record, and names what they lack.

use flotilla_model::*;
use flotilla_receipts::Reader::Administrator;
use flotilla_receipts::{FileStatus, Listing, ListingQuery, Record, SentFile, as2_exchanges};
use serde_json::json;

use crate::scene::{DAY_MS, FIRST, NOW_MS, Scene, download, gaps, name, partner, records, report, upload};

const AT: &str = "2027-01-15T08:00:00Z";

fn succeeded() -> StepReport {
    report(StepResult::Succeeded { detail: "sent to bank".to_owned() })
}

#[test]
fn a_receipt_names_the_sender_the_file_each_step_and_each_recipient() {
    let mut scene = Scene::sending();
    scene.deliver();
    scene.end(vec![succeeded()], WorkEnd::Done);
    scene.record(download("bob"));
    let found = scene.read(FIRST, &Administrator);
    let bob = json!({"type": "client", "account": "bob", "protocol": "sftp", "address": "198.51.100.2"});
    let expected = json!({
        "format": "flotilla receipt 1", "cluster_name": "test", "cluster_id": format!("{:032x}", 7),
        "issued_at": AT, "issued_to": "administrator", "record": {"transfer": 1}, "kind": "upload", "outcome": "completed",
        "sender": {"type": "client", "account": "ann", "protocol": "https", "address": "192.0.2.1"},
        "file": {"account": "ann", "path": "in/order.csv", "size_bytes": 10, "sha256": "01".repeat(32)},
        "started_at": AT, "stored_at": AT, "ended_at": AT,
        "steps": [{"number": 1, "kind": "send", "attempt": 1, "started_at": AT, "duration_us": 7, "succeeded": true,
                   "detail": "sent to bank"}],
        "deliveries": [
            {"kind": "send", "outcome": "completed", "recipient": {"type": "site", "site": "bank"}, "path": "inbox/A1", "at": AT,
             "sent_bytes": 10, "sha256": "01".repeat(32)},
            {"kind": "download", "outcome": "completed", "recipient": bob, "path": "out/converted.txt", "at": AT,
             "sent_bytes": 5, "sha256": "09".repeat(32)}
        ],
        "gaps": [],
        "caveat": "A download is missing here if its node failed before it could record it, which usually takes a second. \
                   A placement is missing if the file was moved or copied in a folder of over 1,000 entries."
    });
    assert_eq!(found, expected);
}

#[test]
fn a_delivery_without_a_confirmation_is_never_called_completed() {
    let failed = |retryable| WorkEnd::Failed { reason: "refused".to_owned(), retryable };
    let cases = [
        (None, "unfinished", "unfinished"),
        (Some(failed(true)), "unfinished", "unfinished"),
        (Some(failed(false)), "failed", "unconfirmed"),
        (Some(WorkEnd::OutcomeUnknown { step: 0, reason: "no answer".to_owned() }), "in-doubt", "unconfirmed"),
    ];
    for (end, outcome, delivery) in cases {
        let mut scene = Scene::sending();
        if let Some(end) = end {
            scene.end(Vec::new(), end);
        }
        let found = scene.read(FIRST, &Administrator);
        assert_eq!((&found["outcome"], &found["deliveries"][0]["outcome"]), (&json!(outcome), &json!(delivery)));
        assert!(found["deliveries"][0]["at"].is_null() && gaps(&found).contains(&"delivery-unconfirmed"), "{found}");
        assert_eq!(found["ended_at"].is_null(), outcome != "failed", "{found}");
    }
}

#[test]
fn a_delivery_has_a_hash_only_if_no_step_can_have_changed_the_file() {
    let step = |kind: &str| StepReport { kind: kind.to_owned(), ..succeeded() };
    let cases = [
        (Some(vec![step("scan"), step("rename"), step("send")]), true),
        (Some(vec![step("convert"), step("send")]), false),
        (Some(vec![step("command"), step("send")]), false),
        (Some(vec![step("select"), step("send")]), false),
        // The reports are shortened, are lost, or have not arrived.
        (Some(vec![step("send"); Transfer::STEPS_MAX]), false),
        (Some(Vec::new()), false),
        (None, false),
    ];
    for (steps, has_hash) in cases {
        let mut scene = Scene::sending();
        scene.deliver();
        if let Some(steps) = steps {
            scene.end(steps, WorkEnd::Done);
        }
        let found = scene.read(FIRST, &partner("ann"));
        assert_eq!(found["deliveries"][0]["sha256"].is_string(), has_hash, "{found}");
        assert_eq!(gaps(&found).contains(&"sent-contents-unrecorded"), !has_hash, "{found}");
    }
}

#[test]
fn a_recorded_checksum_proves_the_bytes_of_a_delivery_without_any_report() {
    let settings = r#"{"type":"send","site":"bank"}"#.to_owned();
    let mut scene = Scene::running(vec![Step::Action { kind: ActionKind::Send, settings }]);
    let paths = vec![FilePath::parse("inbox/A1").unwrap()];
    scene.change(RunChange::NameAtSite { site: "bank".to_owned(), first: 0, paths });
    scene.deliver();
    let found = scene.read(FIRST, &partner("ann"));
    assert_eq!(found["deliveries"][0]["sha256"], json!("01".repeat(32)), "{found}");
}

/// Release 0.8 recorded such steps without the names that they gave the file.
#[test]
fn a_step_that_passed_the_file_to_an_unrecorded_recipient_is_reported() {
    let cases = [
        ("send", NOW_MS, false, true),
        ("send", NOW_MS, true, false),
        ("send", NOW_MS - DAY_MS, true, true),
        ("publish", NOW_MS, true, true),
        ("checksum", NOW_MS, false, false),
    ];
    for (kind, started_ms, is_delivered, expected) in cases {
        let mut scene = Scene::sending();
        if is_delivered {
            scene.deliver();
        }
        scene.end(vec![StepReport { kind: kind.to_owned(), started_ms, ..succeeded() }], WorkEnd::Done);
        let found = scene.read(FIRST, &Administrator);
        assert_eq!(gaps(&found).contains(&"deliveries-unrecorded"), expected, "{found}");
    }
}

#[test]
fn a_file_with_a_temporary_name_is_unfinished() {
    let mut scene = Scene::new();
    scene.store(upload("order.csv.part", 1));
    scene.store(upload("order.csv", 2));
    let outcomes = [1, 2].map(|id| scene.read(Record::Transfer(id), &Administrator)["outcome"].clone());
    assert_eq!(outcomes, [json!("unfinished"), json!("completed")]);
}

#[test]
fn a_shortened_record_is_reported() {
    let is_reported = |scene: &Scene, code: &str| gaps(&scene.read(FIRST, &Administrator)).contains(&code);
    for (steps, expected) in [(Transfer::STEPS_MAX - 1, false), (Transfer::STEPS_MAX + 1, true)] {
        let mut scene = Scene::sending();
        scene.end(vec![succeeded(); steps], WorkEnd::Done);
        assert_eq!(is_reported(&scene, "steps-shortened"), expected, "{steps}");
    }
    let mut scene = Scene::new();
    scene.store(upload("order.csv", 1));
    for (days, expected) in [(89, false), (91, true)] {
        let mut later = Scene { state: scene.state.clone() };
        later.apply(Command::Tick { now_ms: NOW_MS + days * DAY_MS });
        assert_eq!(is_reported(&later, "downloads-shortened"), expected, "{days}");
    }
    scene.apply(Command::set_parameter(
        ParameterChange {
            name: "Activity.maxRecords".to_owned(),
            node: None,
            value: Some("100".to_owned()),
            expected_version: None,
        },
        "test".to_owned(),
        NOW_MS,
    ));
    assert!(!is_reported(&scene, "downloads-shortened"));
    scene.apply(Command::Tracking(RecordActivity { rows: vec![download("bob"); 101], now_ms: NOW_MS }));
    assert!(is_reported(&scene, "downloads-shortened"));
}

#[test]
fn downloads_and_failed_uploads_have_receipts() {
    let mut scene = Scene::new();
    scene.store(upload("order.csv", 1));
    let whole = download("bob");
    let part = Activity { fetched: None, bytes: 2, ..whole.clone() };
    let broken = Activity { failure: Some("interrupted".to_owned()), ..part.clone() };
    let refused = Activity { kind: ActivityKind::Upload, file: None, ..broken.clone() };
    let old = Activity { file: None, ..whole.clone() };
    let cases = [
        (whole, "download completed", Some("ann"), vec![]),
        (part, "download partial", Some("ann"), vec![]),
        (broken, "download failed", Some("ann"), vec![]),
        (refused, "upload failed", Some("bob"), vec!["sha256-unrecorded"]),
        (old, "download completed", None, vec!["sha256-unrecorded", "sender-unrecorded"]),
    ];
    for (row, summary, sender, missing) in cases {
        let record = scene.record(row);
        let found = scene.read(record, &Administrator);
        assert_eq!(format!("{} {}", found["kind"].as_str().unwrap(), found["outcome"].as_str().unwrap()), summary);
        assert_eq!((found["sender"]["account"].as_str(), gaps(&found)), (sender, missing.clone()));
        assert_eq!(found["caveat"].is_string(), summary == "upload failed", "{found}");
        assert_eq!(found["file"]["sha256"] == "09".repeat(32), missing.is_empty(), "{found}");
    }
    let login = scene.record(Activity { kind: ActivityKind::Login, file: None, ..download("bob") });
    assert!(scene.statement(login, &Administrator).is_none());
}

#[test]
fn an_as2_receipt_is_offered_with_its_transfer() {
    let mut scene = Scene::new();
    let file = FileStored { protocol: Protocol::As2, ..upload("order.edi", 1) };
    let receipt = As2Receipt { mic: "AA==, sha-256".to_owned(), is_signed: true, document: "the receipt".to_owned() };
    let arrival = As2Arrival {
        partner: IntegrationName::parse("retailer").unwrap(),
        message_id: "1@retailer".to_owned(),
        protection: "signed".to_owned(),
        receipt: Some(receipt),
    };
    let file = StoreFile { account_created_ms: None, client_modified_ms: None, file, login: None };
    scene.apply(Command::As2(As2Command::StoreAs2Message(Box::new(StoreAs2Message {
        file,
        arrival,
        receipt_url: None,
    }))));
    let own = as2_exchanges(crate::scene::records(&scene.state), 1, &partner("ann")).0;
    assert_eq!((own[0].name.as_str(), own[0].receipt.as_deref()), ("in", Some(&b"the receipt"[..])));
    assert!(as2_exchanges(crate::scene::records(&scene.state), 1, &partner("bob")).0.is_empty());
    let found = scene.read(FIRST, &Administrator);
    assert_eq!((&found["as2"][0]["message_id"], gaps(&found).len()), (&json!("1@retailer"), 0));

    scene.store(FileStored { protocol: Protocol::As2, ..upload("older.edi", 2) });
    assert_eq!(gaps(&scene.read(Record::Transfer(2), &Administrator)), ["as2-removed"]);

    scene.apply(Command::History(BeginHistory { now_ms: NOW_MS }));
    let name = parameter_names::MAX_TRANSFERS.to_owned();
    let value = Some("1".to_owned());
    let change = ParameterChange { name, node: None, value, expected_version: None };
    scene.apply(Command::set_parameter(change, "test".to_owned(), NOW_MS));
    scene.store(upload("later.csv", 3));
    assert!(scene.state.transfer(TransferId(1)).is_none());
    let own = as2_exchanges(crate::scene::records(&scene.state), 1, &partner("ann")).0;
    assert_eq!(own[0].receipt.as_deref(), Some(&b"the receipt"[..]));
    assert_eq!(scene.read(FIRST, &Administrator)["as2"], found["as2"]);

    // No store gets the bytes of the message's segment.
    let segment = Segment {
        stream: Stream::As2,
        contents: BlobId(99),
        length: 90,
        first: 1,
        last: 1,
        records: 1,
        first_key: 1,
        last_key: 1,
        oldest_ms: NOW_MS,
        newest_ms: NOW_MS,
        first_touched_ms: NOW_MS,
        last_touched_ms: NOW_MS,
        erasure: 0,
        damage: None,
    };
    let new = Some(NewSegment { segment, sha256: Sha256([6; 32]), holders: vec![NodeId(1)] });
    let stream = Stream::As2;
    let replaced = Vec::new();
    let step = SegmentStep::Whole;
    let change = Box::new(SegmentChange { stream, first: 1, last: 1, replaced, new, expired_ms: 0, step });
    scene.apply(RecordSegment { change, now_ms: NOW_MS }.into());
    assert!(Listing::of_transfers(records(&scene.state), &partner("ann"), &ListingQuery::default()).is_incomplete);
    scene.apply(DiscardSegment { contents: BlobId(99) }.into());
    assert_eq!(gaps(&scene.read(FIRST, &Administrator)), ["records-lost", "as2-removed"]);
}

#[test]
fn a_restore_is_reported_for_earlier_transfers() {
    let mut scene = Scene::new();
    scene.store(upload("order.csv", 1));
    let now_ms = NOW_MS + DAY_MS;
    let home = NewHome {
        cluster_id: 8,
        name: "new".to_owned(),
        mesh_address: "new:1".to_owned(),
        admin_url: String::new(),
        transfer_url: String::new(),
        authority: Authority {
            fingerprint: "new".to_owned(),
            certificate_pem: "PEM".to_owned(),
            node: None,
            added_ms: now_ms,
        },
        way: flotilla_model::recovery::Way::Restore,
        waivers: Default::default(),
        is_stopped: false,
        now_ms,
    };
    let reported = |scene: &Scene| {
        let listing = Listing::of_transfers(records(&scene.state), &partner("ann"), &ListingQuery::default());
        let has_gap = gaps(&scene.read(FIRST, &Administrator)).contains(&"records-interrupted");
        (has_gap, listing.complete_since.map(|at| at.as_millisecond().unsigned_abs()))
    };
    assert_eq!(reported(&scene), (false, None));
    scene.state.settle(&home).unwrap();
    assert_eq!(reported(&scene), (true, Some(now_ms)));
}

#[test]
fn a_rejected_file_reads_as_refused_unless_it_has_arrived_somewhere() {
    for (has_arrived, status, words) in [
        (false, FileStatus::Faulty(FileFault::Refused), "has not passed our checks"),
        (true, FileStatus::PartlyDelivered { is_open: false }, "has been delivered. Please do not send it again"),
    ] {
        let mut scene = Scene::sending();
        if has_arrived {
            scene.deliver();
        }
        scene.change(RunChange::Hold(HoldRequest { reason: "why".to_owned(), earlier: None, repeats_step: true }));
        scene.end(Vec::new(), WorkEnd::Returned);
        let action = EventAction::Reject(DecisionRequest { attempts: vec![1], ..DecisionRequest::default() });
        scene.apply(ChangeEvents { events: vec![EventId(1)], action, now_ms: NOW_MS }.into());
        assert_eq!(SentFile::of(&scene.state, &name("ann"), TransferId(1)).unwrap().status, status);
        let receipt = scene.read(FIRST, &partner("ann")).to_string();
        assert!(receipt.contains(words) && !receipt.contains("bank"), "{receipt}");
    }
}

#[test]
fn the_download_of_an_archive_is_listed_for_each_file_that_was_packed_into_it() {
    let mut scene = Scene::running(vec![Step::CHECKSUM]);
    scene.end(vec![StepReport { kind: "compress".to_owned(), ..succeeded() }], WorkEnd::Done);
    let [from, to] = ["in/order.csv", "in/all.zip"].map(|path| FilePath::parse(path).unwrap());
    scene.apply(Command::Files(MoveFile { account: name("ann"), from, to, overwrite: false, now_ms: NOW_MS }));
    scene.record(Activity { path: "in/all.zip".to_owned(), ..download("ann") });
    scene.record(download("ann"));
    let mut second = scene.state.transfer(TransferId(1)).unwrap().clone();
    second.id = TransferId(2);
    assert_eq!(records(&scene.state).downloads_of(&second, 10).0.len(), 1);
    // Another run has made an archive of the same name.
    second.steps = second.steps.iter().map(|step| StepReport { started_ms: NOW_MS + 1, ..step.clone() }).collect();
    assert!(records(&scene.state).downloads_of(&second, 10).0.is_empty());
}
