//! Partners and delegates get only their own receipts, without the names of others.

use flotilla_model::*;
use flotilla_receipts::{Listing, ListingQuery, Reader, Record};
use serde_json::json;

use crate::scene::{FIRST, NOW_MS, Scene, download, gaps, name, partner, report, upload};

fn delegate(account: &str) -> Reader {
    Reader::Delegate([name(account)].into())
}

fn listed(scene: &Scene, reader: &Reader) -> [usize; 2] {
    let query = ListingQuery::default();
    let lists = [
        Listing::of_transfers(crate::scene::records(&scene.state), reader, &query),
        Listing::of_activity(crate::scene::records(&scene.state), reader, &query),
    ];
    lists.map(|listing| listing.receipts.len())
}

#[test]
fn a_record_is_visible_only_to_its_account_and_to_those_who_manage_it() {
    let mut scene = Scene::new();
    scene.store(upload("order.csv", 1));
    let fetched = scene.record(download("bob"));
    let cases = [
        (Reader::Administrator, [1, 1]),
        (partner("ann"), [1, 0]),
        (delegate("ann"), [1, 0]),
        (partner("bob"), [0, 1]),
        (delegate("bob"), [0, 1]),
    ];
    for (reader, expected) in cases {
        let found = [FIRST, fetched].map(|record| usize::from(scene.statement(record, &reader).is_some()));
        assert_eq!((found, listed(&scene, &reader)), (expected, expected), "{reader:?}");
    }
}

#[test]
fn a_new_account_gets_nothing_of_an_earlier_one_with_its_name() {
    let mut scene = Scene::new();
    scene.store(upload("order.csv", 1));
    scene.record(download("ann"));
    assert_eq!(listed(&scene, &partner("ann")), [1, 1]);
    scene.apply(Command::Files(RemoveFile {
        account: name("ann"),
        path: FilePath::parse("order.csv").unwrap(),
        expected: None,
    }));
    scene.apply(Command::Partners(RemoveAccount { name: name("ann") }));
    scene.apply(Command::Tick { now_ms: NOW_MS + 1000 });
    scene.put_account("ann", Vec::new());
    assert_eq!(listed(&scene, &partner("ann")), [0, 0]);
    assert!(scene.statement(FIRST, &partner("ann")).is_none());
}

#[test]
fn a_partner_learns_no_other_names_and_no_errors() {
    let mut scene = Scene::sending();
    let message = "10.0.0.5 refused".to_owned();
    let failed = report(StepResult::Failed { message: message.clone() });
    scene.end(vec![failed], WorkEnd::Failed { reason: message, retryable: false });
    let fetched = scene.record(Activity { failure: Some("disk 10.0.0.5".to_owned()), ..download("bob") });
    let cases = [
        (FIRST, "ann", vec!["bob", "bank", "inbox", "10.0.0.5", "198.51.100.2", "converted", "0909"]),
        (fetched, "bob", vec!["\"ann\"", "192.0.2.1", "source_transfer", "10.0.0.5"]),
    ];
    for (record, account, secrets) in cases {
        let whole = scene.read(record, &Reader::Administrator);
        let own = scene.read(record, &partner(account));
        assert_eq!(own["outcome"], "failed");
        for secret in secrets {
            assert!(whole.to_string().contains(secret) && !own.to_string().contains(secret), "{secret}: {own}");
        }
    }
    for reader in [partner("ann"), delegate("ann")] {
        let other = &scene.read(FIRST, &reader)["deliveries"][1];
        assert!(other["recipient"] == json!({"type": "withheld"}) && other["at"].is_string(), "{other}");
    }
}

#[test]
fn a_receipt_does_not_reveal_contents_that_the_partner_may_not_list_or_read() {
    let mut scene = Scene::new();
    for (blob, protocol) in [(1, Protocol::Https), (2, Protocol::Sftp), (3, Protocol::Fetch)] {
        scene.store(FileStored { protocol, ..upload(&format!("{blob}.csv"), blob) });
    }
    let read = |scene: &Scene| [1, 2, 3].map(|id| scene.read(Record::Transfer(id), &partner("ann")));
    assert!(read(&scene).iter().all(|found| found["file"]["sha256"].is_string()));
    let only_write = FolderRights { folder: String::new(), rights: vec![Right::Write] };
    scene.put_account("ann", vec![StoredSetting::Rights(vec![only_write])]);
    let [whole, perhaps_appended, fetched] = read(&scene);
    assert!(whole["file"]["sha256"].is_string() && perhaps_appended["file"]["sha256"].is_null() && fetched.is_null());
    assert_eq!(gaps(&perhaps_appended), ["sha256-withheld"]);
}

#[test]
fn a_delegate_reads_no_text_that_names_another_unit() {
    for (message, is_shown) in [
        ("order.csv has the same contents as bid.xml of bob (transfer 7, passed 2027-01-01)", false),
        ("published as bid.xml of bob", false),
        ("order.csv is late; order.csv has the same contents as bid.xml o…", false),
        ("copied to bob/bid.xml of ann", true),
    ] {
        let mut scene = Scene::sending();
        let failed = report(StepResult::Failed { message: message.to_owned() });
        scene.end(vec![failed], WorkEnd::Failed { reason: message.to_owned(), retryable: false });
        let shows = |reader: &Reader| scene.read(FIRST, reader).to_string().contains("bid.xml");
        assert_eq!([shows(&Reader::Administrator), shows(&delegate("ann"))], [true, is_shown], "{message}");
    }
}

#[test]
fn the_run_of_another_unit_shows_no_site_path_or_reason() {
    let mut scene = Scene::sending();
    let message = "10.0.0.5 refused".to_owned();
    scene.end(
        vec![report(StepResult::Failed { message })],
        WorkEnd::Failed { reason: "no".to_owned(), retryable: false },
    );
    // The row of a file of bob, on which ann's event has worked.
    let row = Transfer { account: name("bob"), event: None, ..scene.state.transfer(TransferId(1)).unwrap().clone() };
    let own = [name("bob")].into();
    let shown = administrators::UnitView::of_unit(&scene.state, &own, None).transfer(&row);
    for secret in ["bank", "inbox", "10.0.0.5"] {
        assert!(format!("{row:?}").contains(secret) && !format!("{shown:?}").contains(secret), "{secret}");
    }
}

#[test]
fn a_narrow_login_learns_no_name_in_a_closed_folder() {
    let mut scene = Scene::new();
    let closed = FolderRights { folder: "out".to_owned(), rights: Vec::new() };
    scene.apply(Command::Partners(PutAccount(PutAccount {
        login: Some(LoginOf { account: name("ann"), kind: LoginKind::Program }),
        settings: vec![StoredSetting::Rights(vec![closed])],
        ..PutAccount::new(name("erp"), NOW_MS)
    })));
    scene.store(upload("order.csv", 1));
    scene.record(download("ann"));
    assert_eq!(scene.read(FIRST, &partner("ann"))["deliveries"][0]["path"], "out/converted.txt");
    let narrow = scene.read(FIRST, &partner("erp")).to_string();
    assert!(narrow.contains("order.csv") && !narrow.contains("converted"), "{narrow}");
}

#[test]
fn a_listing_is_searched_and_continued() {
    let mut scene = Scene::new();
    (1..=101).for_each(|blob| scene.store(upload(&format!("Order-{blob}.csv"), blob)));
    let list = |before: Option<u64>, contains: &str| {
        let query = ListingQuery { before, contains: contains.to_owned(), ..ListingQuery::default() };
        let listing = Listing::of_transfers(crate::scene::records(&scene.state), &partner("ann"), &query);
        (listing.receipts.len(), listing.receipts[0].id, listing.next)
    };
    assert_eq!(list(None, ""), (100, 101, Some(2)));
    assert_eq!(list(Some(2), ""), (1, 1, None));
    assert_eq!(list(None, "order-7."), (1, 7, None));
}

#[test]
fn a_path_in_another_unit_is_withheld_even_without_its_account() {
    let mut scene = Scene::sending();
    let paths = vec![FilePath::parse("bids/order.csv").unwrap()];
    scene.change(RunChange::Place { account: Some(name("bob")), paths, moves: true, replaces: false });
    let reason = "bids/order.csv cannot be sent";
    scene.end(Vec::new(), WorkEnd::Failed { reason: reason.to_owned(), retryable: false });
    let shows = |reader: &Reader| scene.read(FIRST, reader).to_string().contains(reason);
    assert_eq!([shows(&Reader::Administrator), shows(&delegate("ann"))], [true, false]);
}

#[test]
fn a_whole_value_finds_a_file_only_for_the_readers_of_its_account() {
    let mut scene = Scene::new();
    scene.apply(Command::Routes(PutKindRoute {
        account: name("ann"),
        kind: KindPattern::parse("file.received").unwrap(),
        steps: vec![Step::Action { kind: ActionKind::Read, settings: "{}".to_owned() }],
        lane: None,
        priority: None,
        expected_version: None,
    }));
    scene.store(upload("order.csv", 1));
    let claim = Claim { node: NodeId(1), session: SessionId(1), count: 1, steal_after_ms: 0, now_ms: NOW_MS };
    scene.apply(Command::Queue(claim));
    let values = NamedValues::from([("payer".to_owned(), "Meyer, Eva".to_owned())]);
    scene.change(RunChange::SetValues(RunValues::new(values, Vec::new())));

    for (reader, text, count) in [
        (partner("ann"), "meyer, eva", 1),
        (delegate("ann"), "meyer, eva", 1),
        (partner("ann"), "meyer", 0),
        (partner("bob"), "meyer, eva", 0),
        (delegate("bob"), "meyer, eva", 0),
    ] {
        let query = ListingQuery { contains: text.to_owned(), ..ListingQuery::default() };
        let listing = Listing::of_transfers(crate::scene::records(&scene.state), &reader, &query);
        assert_eq!(listing.receipts.len(), count, "{reader:?}: {text}");
    }
}
