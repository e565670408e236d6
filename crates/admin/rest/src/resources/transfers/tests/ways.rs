//! The table of the ways in. A new [`WayIn`] does not compile without its rows.

use flotilla_model::*;

use super::scene::{Scene, action, name, path, publish};

/// One way in which a file of `ann` comes in, and what must follow from it.
pub(super) struct Row {
    pub(super) title: &'static str,
    /// The steps of the route for `pay.csv`.
    pub(super) steps: Vec<Step>,
    /// Brings the file in, and returns its transfer. Events that are still ready afterwards succeed.
    pub(super) play: Box<dyn Fn(&mut Scene) -> TransferId>,
    /// The transfer's path.
    pub(super) path: &'static str,
    /// The bytes that the transfer has brought, of a file of 10.
    pub(super) bytes: u64,
    /// Why nothing delivers the file. If `None`, the route has run once.
    pub(super) undelivered: Option<UndeliveredKind>,
    /// Whether the file counts for the expectation of `ann`.
    pub(super) is_expected: bool,
    /// The path under which `bob` has received the file.
    pub(super) received_as: Option<&'static str>,
    /// The files and bytes that the report counts as received from `ann`, and the files that it counts as provided to `bob`.
    pub(super) report: (u64, u64, u64),
}

/// A file that takes its route, and stays with `ann`.
fn row(title: &'static str, play: impl Fn(&mut Scene) -> TransferId + 'static) -> Row {
    Row {
        title,
        steps: vec![Step::CHECKSUM],
        play: Box::new(play),
        path: "pay.csv",
        bytes: 10,
        undelivered: None,
        is_expected: true,
        received_as: None,
        report: (1, 10, 0),
    }
}

impl Row {
    fn at(self, path: &'static str) -> Self {
        Self { path, ..self }
    }

    fn received(self, path: &'static str) -> Self {
        Self { received_as: Some(path), ..self }
    }

    /// The report counts an earlier file too.
    fn second(self) -> Self {
        Self { report: (2, 20, 2 * self.report.2), ..self }
    }

    fn published(self, step: Step, path: &'static str) -> Self {
        Self { steps: vec![step], report: (self.report.0, self.report.1, 1), ..self.received(path) }
    }

    fn for_partner(self) -> Self {
        Self { is_expected: false, report: (0, 0, 0), ..self }
    }

    fn unrouted(self) -> Self {
        Self { undelivered: Some(UndeliveredKind::NoRoute), is_expected: false, ..self.at("pay.txt") }
    }
}

/// Uploads a file, and then does something with it.
fn after(first: &'static str, then: impl Fn(&mut Scene) + 'static) -> impl Fn(&mut Scene) -> TransferId {
    move |scene: &mut Scene| {
        let transfer = scene.upload(first);
        then(scene);
        transfer
    }
}

/// Brings in two files of the same name, and returns the second.
fn twice(bring: fn(&mut Scene, &str) -> TransferId) -> impl Fn(&mut Scene) -> TransferId {
    move |scene: &mut Scene| {
        bring(scene, "pay.csv");
        scene.settle();
        bring(scene, "pay.csv")
    }
}

/// One match, so that each way has rows.
pub(super) fn rows(way: WayIn) -> Vec<Row> {
    match way {
        WayIn::Upload => uploads(),
        WayIn::Resumable => vec![
            row("tus", |scene| in_parts(scene, "pay.csv")),
            row("tus without a route", |scene| in_parts(scene, "pay.txt")).unrouted(),
        ],
        WayIn::Append => vec![Row { bytes: 6, ..row("append", append) }],
        WayIn::Resume => vec![row("resume", resume)],
        WayIn::As2 => vec![
            row("AS2", |scene| scene.receive_as2("pay.csv")),
            row("second AS2 file", twice(Scene::receive_as2)).at("pay (2).csv").second(),
            row("AS2 without a route", |scene| scene.receive_as2("pay.txt")).unrouted(),
        ],
        WayIn::Fetch => vec![
            row("fetch", |scene| scene.fetch("pay.csv")),
            row("second fetched file", twice(Scene::fetch)).at("pay (2).csv").second(),
            row("fetch without a route", |scene| scene.fetch("pay.txt")).unrouted(),
        ],
        WayIn::Link => vec![row("file request", requested).at("request-100/pay.csv")],
        WayIn::Put => vec![row("put by an administrator", put).for_partner()],
        WayIn::PassOn => vec![row("fetched from the old server", passed_on).for_partner()],
        WayIn::Import => vec![row("upload over an imported file", over_imported)],
        WayIn::FinalName => final_names(),
        WayIn::Rename => vec![
            row("folder moved to a share", after("day/pay.csv", |scene| scene.rename("day", "shared/day")))
                .at("day/pay.csv")
                .received("out/day/pay.csv"),
            row("rename", after("pay.csv", |scene| scene.rename("pay.csv", "old/pay.csv"))),
            row("move to a share", after("pay.csv", |scene| scene.rename("pay.csv", "shared/pay.csv")))
                .received("out/pay.csv"),
        ],
        WayIn::Copy => vec![
            row("folder copied to a share", after("day/pay.csv", |scene| scene.copy("day", "shared/day")))
                .at("day/pay.csv")
                .received("out/day/pay.csv"),
            row("copy without a route", after("pay.txt", |scene| scene.copy("pay.txt", "pay.doc"))).unrouted(),
            row("copy", after("pay.csv", |scene| scene.copy("pay.csv", "old/pay.csv"))),
            row("copy to a share", after("pay.csv", |scene| scene.copy("pay.csv", "shared/pay.csv")))
                .received("out/pay.csv"),
        ],
        WayIn::Publish => vec![
            row("second AS2 file, moved to an account", |scene| {
                scene.receive_as2("pay.csv");
                scene.settle();
                let transfer = scene.receive_as2("pay.csv");
                moved(scene, Some("bob"), "out/pay (2).csv");
                transfer
            })
            .at("pay (2).csv")
            .second()
            .published(action(ActionKind::Move, r#"{"account":"bob"}"#), "out/pay (2).csv"),
            row("publish", |scene| published(scene, "pay.csv")).published(publish(), "out/pay.csv"),
            row("second published file", twice(published)).published(publish(), "out/pay (2).csv").second(),
            row("move to an account", after("pay.csv", |scene| moved(scene, Some("bob"), "out/pay.csv")))
                .published(action(ActionKind::Move, r#"{"account":"bob"}"#), "out/pay.csv"),
        ],
        WayIn::Step => vec![
            row("move by a step", after("pay.csv", |scene| moved(scene, None, "done/pay.csv"))),
            row("move to a share by a step", after("pay.csv", |scene| moved(scene, None, "shared/pay.csv")))
                .received("out/pay.csv"),
        ],
        WayIn::Release => releases(),
        WayIn::Restore => vec![
            row("restore before the route", |scene| scene.restore_after(|old| old.upload("pay.csv"))),
            row("restore without a route", |scene| scene.restore_after(|old| old.upload("pay.txt"))).unrouted(),
            // The report counts no deliveries of the old site.
            Row {
                steps: vec![publish()],
                ..row("restore of a published file", |scene| scene.restore_after(|old| published(old, "pay.csv")))
            }
            .received("out/pay.csv"),
        ],
        WayIn::Sample => vec![row("sample of a route's test", sample)],
    }
}

fn uploads() -> Vec<Row> {
    let over = |protocol: Protocol| {
        row(protocol.name(), move |scene| {
            let file = FileStored { protocol, ..scene.file("pay.csv") };
            scene.store(file)
        })
    };
    let unnamed = row("temporary name", |scene| scene.upload("pay.csv.part")).at("pay.csv.part");
    let others = [
        row("upload to a share", |scene| scene.upload("shared/pay.csv")).at("shared/pay.csv").received("out/pay.csv"),
        row("upload without a route", |scene| scene.upload("pay.txt")).unrouted(),
        Row { undelivered: Some(UndeliveredKind::TemporaryName), is_expected: false, report: (0, 0, 0), ..unnamed },
    ];
    let protocols = [Protocol::Https, Protocol::Webdav, Protocol::Sftp, Protocol::Ftps, Protocol::Ftp];
    protocols.into_iter().map(over).chain(others).collect()
}

fn final_names() -> Vec<Row> {
    let after_eviction = |from: &'static str| {
        after(from, move |scene| {
            scene.limit_log(1);
            let other = FileStored { account: name("bob"), ..scene.file("other") };
            scene.store(other);
            assert_eq!(scene.state.transfers.len(), 1);
            scene.rename(from, "pay.csv");
        })
    };
    let by_old_command = |scene: &mut Scene| {
        let (from, to, now_ms) = (path("a.tmp"), path("pay.csv"), scene.now_ms());
        scene.apply(Command::Files(MoveFile { account: name("ann"), from, to, overwrite: true, now_ms }));
    };
    vec![
        row("final name", after("a.tmp", |scene| scene.rename("a.tmp", "pay.csv"))),
        row("final name by MoveFile", after("a.tmp", by_old_command)),
        row("final name by a copy", after("a.tmp", |scene| scene.copy("a.tmp", "pay.csv"))),
        row("final name after the row has left the log", after_eviction("a.tmp")),
        row("final name in a share", after("shared/a.tmp", |scene| scene.rename("shared/a.tmp", "shared/pay.csv")))
            .at("shared/pay.csv")
            .received("out/pay.csv"),
        row("final name without a route", after("a.tmp", |scene| scene.rename("a.tmp", "pay.txt"))).unrouted(),
        row("other name without a route", after("pay.doc", |scene| scene.rename("pay.doc", "pay.txt"))).unrouted(),
        row("folder moved to the route", folder_moved_to_the_route).at("in/pay.csv"),
        row("corrected name", after("pay.txt", |scene| scene.rename("pay.txt", "pay.csv"))),
        row("corrected name after the row has left the log", after_eviction("pay.txt")),
    ]
}

fn releases() -> Vec<Row> {
    let scanned = |text: &'static str, is_infected: bool| {
        move |scene: &mut Scene| {
            scene.hold_for_scanner();
            let file = scene.file(text);
            let (blob, transfer, event) = (file.blob, scene.store(file), scene.claim().unwrap());
            assert!(scene.expected("ann").is_empty() && scene.expected("bob").is_empty(), "a held file is counted");
            let refused = is_infected.then(|| (blob, "infected".to_owned())).into_iter().collect();
            scene.change(event, 0, RunChange::Scanned { refused });
            if is_infected {
                scene.end(event, WorkEnd::Failed { reason: "infected".to_owned(), retryable: false });
                scene.apply(Command::Files(EndQuarantine { blob, releases: true }));
            } else {
                scene.end(event, WorkEnd::Done);
            }
            transfer
        }
    };
    vec![
        row("scan", scanned("pay.csv", false)),
        row("scan in a share", scanned("shared/pay.csv", false)).at("shared/pay.csv").received("out/pay.csv"),
        row("scan without a route", scanned("pay.txt", false)).unrouted(),
        row("release", scanned("pay.csv", true)),
        row("release in a share", scanned("shared/pay.csv", true)).at("shared/pay.csv").received("out/pay.csv"),
        row("release without a route", scanned("pay.txt", true)).unrouted(),
    ]
}

fn ask_for(scene: &mut Scene, protocol: Protocol) {
    let selector =
        Selector { metadata: vec![("protocol".to_owned(), protocol.name().to_owned())], ..Selector::default() };
    scene.put_route("file.received", vec![Step::When { selector: Box::new(selector), settings: "{}".to_owned() }]);
}

fn put(scene: &mut Scene) -> TransferId {
    ask_for(scene, Protocol::Admin);
    let file = FileStored { protocol: Protocol::Admin, ..scene.file("pay.csv") };
    scene.store(file)
}

fn passed_on(scene: &mut Scene) -> TransferId {
    ask_for(scene, Protocol::PassOn);
    scene.fetch_by("pay.csv", r#"{"passes_on":true}"#)
}

/// Nothing may react to an import, so the row's checks must find only the upload.
fn over_imported(scene: &mut Scene) -> TransferId {
    let (sources, now_ms) = (vec![(name("ann"), "old".to_owned())], scene.now_ms());
    scene.apply(BeginImport { sources, lists: Default::default(), site: None, by: "test".to_owned(), now_ms }.into());
    let file = FileStored { protocol: Protocol::Admin, condition: PutCondition::Imported, ..scene.file("pay.csv") };
    scene.store(file);
    scene.upload("pay.csv")
}

/// A guest answers a request of `ann`, who has a route for such files.
fn requested(scene: &mut Scene) -> TransferId {
    use flotilla_model::links::*;
    scene.hold_for_scanner();
    scene.set("ann", vec![StoredSetting::Links(Some(LinkPolicy::Staff))]);
    ask_for(scene, Protocol::Link);
    let (now_ms, integration) =
        (scene.now_ms(), Integration { kind: Integration::MAIL.to_owned(), ..Integration::default() });
    scene.apply(PutIntegration { name: name("relay"), integration, expected_version: None, now_ms }.into());
    let parameters = [("Mail.server", "relay"), ("Gateway.publicUrl", "https://x"), ("Links.enabled", "true")];
    // The subfolder is named after the next version.
    for (parameter, value) in parameters.into_iter().cycle() {
        let (name, value) = (parameter.to_owned(), Some(value.to_owned()));
        let change = ParameterChange { name, node: None, value, expected_version: None };
        if scene.apply(Command::set_parameter(change, String::new(), now_ms)) == Outcome::Version(99) {
            break;
        }
    }
    scene.apply(Command::Grants(AddLink(Box::new(NewLink {
        account: name("ann"),
        incarnation: scene.state.partners.accounts().get(&name("ann")).unwrap().incarnation(),
        maker: LinkMaker::Host,
        recipient: "guest@example.org".to_owned(),
        terms: LinkTerms { lifetime_ms: 60_000, uses_max: 1, language: String::new(), note: String::new() },
        subject: NewLinkSubject::Request { folder: String::new(), files_max: 1, bytes_max: 10 },
        now_ms,
    }))));
    scene.settle();
    let file = scene.file("request-100/pay.csv");
    let transfer =
        scene.store(FileStored { protocol: Protocol::Link, condition: PutCondition::Requested(GrantId(100)), ..file });
    let event = scene.claim().unwrap();
    scene.change(event, 0, RunChange::Scanned { refused: Vec::new() });
    scene.end(event, WorkEnd::Done);
    transfer
}

fn folder_moved_to_the_route(scene: &mut Scene) -> TransferId {
    let selector = Box::new(Selector { folder: "in".to_owned(), ..Selector::default() });
    scene.put_route("file.received", vec![Step::When { selector, settings: "{}".to_owned() }, Step::CHECKSUM]);
    let transfer = scene.upload("stage/pay.csv");
    scene.rename("stage", "in");
    transfer
}

fn in_parts(scene: &mut Scene, text: &str) -> TransferId {
    let file = scene.file(text);
    let id = scene.send_part(&file, file.length, PutCondition::Any);
    scene.apply(Command::Uploads(FinishUpload {
        account: name("ann"),
        id,
        file: EncodedCommand::new(&Command::from(file)),
    }));
    scene.state.last_transfer()
}

fn append(scene: &mut Scene) -> TransferId {
    let first = FileStored { length: 4, ..scene.file("pay.csv") };
    let whole = FileStored { condition: PutCondition::Extends(Some(first.sha256)), ..scene.file("pay.csv") };
    scene.store(first);
    scene.store(whole)
}

fn resume(scene: &mut Scene) -> TransferId {
    let part = FileStored { length: 4, ..scene.file("pay.csv") };
    scene.send_part(&part, LENGTH_UNKNOWN, PutCondition::Attempt(None));
    let whole = FileStored { condition: PutCondition::Continues(scene.now_ms()), ..scene.file("pay.csv") };
    scene.store(whole)
}

fn published(scene: &mut Scene, text: &str) -> TransferId {
    let transfer = scene.upload(text);
    scene.publish_next();
    transfer
}

fn moved(scene: &mut Scene, account: Option<&str>, to: &str) {
    let event = scene.claim().unwrap();
    scene.change(
        event,
        1,
        RunChange::Place { account: account.map(name), paths: vec![path(to)], moves: true, replaces: false },
    );
    scene.end(event, WorkEnd::Done);
}

/// Nothing may react to a sample, so the row's checks must find only the real upload.
fn sample(scene: &mut Scene) -> TransferId {
    let transfer = scene.upload("pay.csv");
    let FileStored { path, blob, length, sha256, node, now_ms, .. } = scene.file("test/pay.csv");
    let (mut copy, file) = (scene.state.clone(), FileSubject { path, blob, length, sha256, transfer });
    copy.begin_test_run(&name("ann"), TestSubject::Sample(file), Default::default(), node, now_ms).unwrap();
    let logs = |state: &State| {
        [state.transfers.digest(), state.tracking.feed().digest(), state.expectations.watches().digest()]
    };
    assert_eq!(logs(&copy), logs(&scene.state));
    transfer
}
