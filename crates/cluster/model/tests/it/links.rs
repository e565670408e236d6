//! Links and file requests. The numbers are those of the rules in `docs/design/grants.md`.

use flotilla_model::links::*;
use flotilla_model::*;

use crate::account_settings::with;
use crate::automation::{action, apply, arrives, change, change_of, hold, refused, route};
use crate::common::*;
use crate::grants::{CLOSED, act, hash, mailed, mails, switch_on};

const DAY_MS: u64 = 86_400_000;

fn switch(is_on: bool) -> Command {
    let name = parameter_names::LINKS_ENABLED.to_owned();
    let value = Some(is_on.to_string());
    Command::set_parameter(
        ParameterChange { name, node: None, value, expected_version: None },
        String::new(),
        CREATED_MS,
    )
}

fn allow(account: &str, policy: LinkPolicy) -> Command {
    with(account, vec![StoredSetting::Links(Some(policy))])
}

/// `a` has a route with these steps, and the mailbox `b` has the file `out/x` with the contents 1. Both may make links.
pub(crate) fn cluster(steps: Vec<Step>) -> State {
    let mut state = crate::automation::cluster(steps);
    switch_on(&mut state);
    let allowed = ["a", "b"].map(|account| allow(account, LinkPolicy::All));
    apply(&mut state, [switch(true), stored("b", "out/x", 1, 1)].into_iter().chain(allowed));
    state
}

pub(crate) fn terms() -> LinkTerms {
    LinkTerms { lifetime_ms: DAY_MS, uses_max: 1, language: String::new(), note: "Hello".to_owned() }
}

fn new_link(state: &State, account: &str, subject: NewLinkSubject) -> NewLink {
    let incarnation = state.partners.accounts().get(&name(account)).unwrap().incarnation();
    NewLink {
        account: name(account),
        incarnation,
        maker: LinkMaker::Login { name: name(account), incarnation },
        recipient: "ann@example.org".to_owned(),
        terms: terms(),
        subject,
        now_ms: CREATED_MS,
    }
}

pub(crate) fn link_to_file(state: &State) -> NewLink {
    let file = state.file(&name("b"), &path("out/x")).unwrap().subject(path("out/x"));
    new_link(state, "b", NewLinkSubject::Files(vec![file]))
}

fn request(state: &State, files_max: u32, bytes_max: u64) -> Command {
    add(new_link(state, "a", NewLinkSubject::Request { folder: String::new(), files_max, bytes_max }))
}

fn add(new: NewLink) -> Command {
    AddLink(Box::new(new)).into()
}

/// A state with links, and the command that makes one with a single use.
pub(crate) fn state_and_link() -> (State, Command) {
    let state = cluster(vec![Step::CHECKSUM]);
    let command = add(link_to_file(&state));
    (state, command)
}

pub(crate) fn samples() -> Vec<Command> {
    let reference = contents::ReferenceId { holder: contents::Holder::Link(GrantId(7)), blob: BlobId(2) };
    vec![state_and_link().1, renew(GrantId(7)), RemoveUnavailable { reference }.into()]
}

fn renew(id: GrantId) -> Command {
    RenewLinks { ids: vec![id], now_ms: CREATED_MS }.into()
}

fn link(state: &State, id: GrantId) -> &Link {
    state.grants.get(&id).unwrap().link().unwrap()
}

fn obstacle_of(state: &State, id: GrantId) -> Option<LinkRefusal> {
    obstacle(state, &state.grants.get(&id).unwrap().account, link(state, id), state.clock_ms())
}

/// A guest's upload of `10 + blob % 7` bytes.
fn upload(state: &State, id: GrantId, file: &str, blob: u128) -> Command {
    let folder = &link(state, id).request().unwrap().folder;
    let Command::Files(StoreFile(StoreFile { file, .. })) = stored("a", &format!("{folder}/{file}"), blob, 1) else {
        unreachable!()
    };
    FileStored { protocol: Protocol::Link, condition: PutCondition::Requested(id), ..file }.into()
}

fn when(metadata: &str) -> Step {
    let selector = Selector { metadata: vec![("protocol".to_owned(), metadata.to_owned())], ..Selector::default() };
    Step::When { selector: Box::new(selector), settings: "{}".to_owned() }
}

#[test]
fn rule_1_links_need_the_parameter_and_the_accounts_setting() {
    let (state, command) = state_and_link();
    let of_host = add(NewLink { maker: LinkMaker::Host, ..link_to_file(&state) });
    let not_allowed = Some(Rejection::Link(LinkRefusal::NotAllowed { account: name("b") }));
    for (change, expected) in [
        (switch(false), [Some(Rejection::Link(LinkRefusal::Off)), Some(Rejection::Link(LinkRefusal::Off))]),
        (with("b", vec![StoredSetting::Links(None)]), [not_allowed.clone(), not_allowed.clone()]),
        (allow("b", LinkPolicy::Staff), [not_allowed.clone(), None]),
    ] {
        let mut state = state.clone();
        apply(&mut state, [change]);
        assert_eq!([state.apply(&command).err(), state.apply(&of_host).err()], expected);
    }
    assert!(!is_enabled(&three_nodes()));
}

#[test]
fn the_terms_of_a_link_have_limits() {
    let (mut state, _) = state_and_link();
    let valid = link_to_file(&state);
    for terms in [
        LinkTerms { lifetime_ms: 0, ..terms() },
        LinkTerms { lifetime_ms: 31 * DAY_MS, ..terms() },
        LinkTerms { uses_max: 0, ..terms() },
        LinkTerms { uses_max: 101, ..terms() },
        LinkTerms { note: "\u{1b}[2J".to_owned(), ..terms() },
        LinkTerms { note: "x".repeat(1001), ..terms() },
    ] {
        let before = state.digest();
        assert!(matches!(state.apply(&add(NewLink { terms, ..valid.clone() })), Err(Rejection::Link(_))));
        assert_eq!(state.digest(), before);
    }
}

#[test]
fn rule_9_a_link_gives_one_version_and_only_while_its_maker_could_read_it() {
    let (mut state, command) = state_and_link();
    let id = mailed(&mut state, &command, 1);
    assert_eq!(obstacle_of(&state, id), None);
    let account = name::<AccountName>("b");
    let file = path("out/x");
    let rights = vec![FolderRights { folder: "out".to_owned(), rights: vec![Right::List] }];
    let disable = PutAccount { enabled: Some(false), ..PutAccount::new(account.clone(), CREATED_MS) };
    let remove = RemoveFile { account: account.clone(), path: file.clone(), expected: None };
    for (change, expected, closes_door) in [
        (stored("b", "out/x", 2, 1), LinkRefusal::FileGone { path: file.clone() }, false),
        (remove.into(), LinkRefusal::FileGone { path: file.clone() }, false),
        (with("b", vec![StoredSetting::Rights(rights)]), LinkRefusal::NoRight { path: file.clone() }, false),
        (with("b", vec![StoredSetting::LoginsOnly(true)]), LinkRefusal::MakerGone, true),
        (
            with("b", vec![StoredSetting::ExpiresMs(Some(1))]),
            LinkRefusal::AccountClosed { account: account.clone() },
            true,
        ),
        (Command::Partners(PutAccount(disable)), LinkRefusal::AccountClosed { account: account.clone() }, true),
        (allow("b", LinkPolicy::Staff), LinkRefusal::NotAllowed { account }, true),
        (switch(false), LinkRefusal::Off, true),
    ] {
        let mut state = state.clone();
        apply(&mut state, [change]);
        assert_eq!(obstacle_of(&state, id), Some(expected));
        assert_eq!(state.apply(&act(GuestAction::AskForCode { secret_hash: hash(1) })) == CLOSED, closes_door);
    }
}

#[test]
fn rule_9_a_link_gives_no_file_that_awaits_its_scan_or_was_rejected_later() {
    let mut state = cluster(vec![Step::Scan { scanner: name("scanner") }]);
    let event = arrives(&mut state, "x", 2);
    let of_file = |state: &State, text: &str| {
        let file = state.file(&name("a"), &path(text)).unwrap().subject(path(text));
        add(new_link(state, "a", NewLinkSubject::Files(vec![file])))
    };
    let command = of_file(&state, "x");
    let id = mailed(&mut state, &command, 1);
    change(&mut state, event, refused(2));
    assert_eq!(obstacle_of(&state, id), Some(LinkRefusal::FileWithheld { path: path("x") }));
    apply(&mut state, [hold("a"), stored("a", "y", 3, 1)]);
    let command = of_file(&state, "y");
    assert_eq!(state.apply(&command), Err(LinkRefusal::FileWithheld { path: path("y") }.into()));
}

#[test]
fn an_administrators_link_waits_for_approval_is_audited_and_ends_with_the_role() {
    let (mut state, _) = state_and_link();
    apply(&mut state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    let created_ms = state.administrators.get(&name("ada")).unwrap().created_ms;
    let command =
        add(NewLink { maker: LinkMaker::Administrator { name: name("ada"), created_ms }, ..link_to_file(&state) });
    for kind in [ChangeKind::Files, ChangeKind::Accounts] {
        assert!(approvals::kinds_of_change(&state, &command, Some("ada")).contains(&kind));
    }
    let id = mailed(&mut state, &attributed("password", &command), 1);
    let row = serde_json::to_string(state.audit.last().unwrap().1).unwrap();
    assert!(["link.add", "ann@example.org", "out/x", "Hello"].iter().all(|text| row.contains(text)), "{row}");
    assert_eq!(obstacle_of(&state, id), None);
    apply(&mut state, [administrator("ada", AdministratorRole::Operator)]);
    assert_eq!(obstacle_of(&state, id), Some(LinkRefusal::MakerGone));
}

#[test]
fn rule_11_uploads_get_a_new_folder_limits_and_a_scan_and_overwrite_nothing() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    let command = request(&state, 3, 25);
    assert_eq!(state.apply(&command), Err(LinkRefusal::NoScanner { account: name("a") }.into()));
    apply(&mut state, [hold("a")]);
    let id = mailed(&mut state, &command, 1);
    let folder = link(&state, id).request().unwrap().folder.clone();
    assert!(state.entry(&name("a"), folder.as_str()).is_none());
    let first = upload(&state, id, "x", 7);
    let second = upload(&state, id, "x", 14);
    apply(&mut state, [first.clone(), first, second]);
    let blob_at = |file: &str| state.file(&name("a"), &path(&format!("{folder}/{file}"))).unwrap().blob;
    assert_eq!([blob_at("x"), blob_at("x (2)")], [BlobId(7), BlobId(14)]);
    assert!(state.contents.is_held(BlobId(7)) && state.contents.is_held(BlobId(14)));
    let mut scanned = state.clone();
    assert_eq!(rejected_files(&scanned, scanned.grants.get(&id).unwrap()), 0);
    let events = claimed(&mut scanned, 1, 3);
    let of_file = |event: EventId| Some((event, scanned.queue.events().get(&event)?.file()?.blob));
    let (event, blob) = events.into_iter().find_map(of_file).unwrap();
    change(&mut scanned, event, refused(blob.0));
    assert_eq!(rejected_files(&scanned, scanned.grants.get(&id).unwrap()), 1);
    // The count outlives the file's row in the log.
    ended(&mut scanned, event, WorkEnd::Failed { reason: "a virus".to_owned(), retryable: false });
    apply(
        &mut scanned,
        [
            crate::history::begin(),
            set(parameter_names::MAX_TRANSFERS, 1),
            stored("b", "y", 70, 1),
            stored("b", "z", 77, 1),
        ],
    );
    assert!(scanned.transfers.values().all(|row| row.blob != blob));
    assert_eq!(rejected_files(&scanned, scanned.grants.get(&id).unwrap()), 1);
    for (file, expected) in [
        ("y", LinkRefusal::Full { files: 1, bytes: 5 }),
        ("deeper/y", LinkRefusal::Name),
        ("y.part", LinkRefusal::Name),
    ] {
        let command = upload(&state, id, file, 21);
        assert_eq!(state.apply(&command), Err(expected.into()));
    }
    let command = request(&state, 1, 100);
    let id = mailed(&mut state, &command, 2);
    let first = upload(&state, id, "x", 21);
    let second = upload(&state, id, "y", 28);
    apply(&mut state, [first]);
    assert_eq!(state.apply(&second), Err(LinkRefusal::Full { files: 0, bytes: 90 }.into()));
    apply(&mut state, [RevokeGrant { id }.into()]);
    assert_eq!(state.apply(&second), Err(LinkRefusal::Over.into()));
}

#[test]
fn rule_11_an_upload_starts_only_a_route_that_asks_for_it() {
    let mut state = cluster(vec![action(ActionKind::Send)]);
    let refuse = with("a", vec![StoredSetting::UnroutedFiles(Some(UnroutedFiles::Refuse))]);
    apply(&mut state, [hold("a"), refuse, route("a", "file.received.any", vec![when("*"), action(ActionKind::Send)])]);
    let command = request(&state, 3, 100);
    let id = mailed(&mut state, &command, 1);
    let mut arrive = |blob: u128, asks: bool| {
        apply(&mut state, asks.then(|| route("a", "file.received.guests", vec![when("link"), Step::CHECKSUM])));
        let command = upload(&state, id, "x", blob);
        let Ok(Outcome::FileStored { transfer, event: Some(event), .. }) = state.apply(&command) else { panic!() };
        let kinds: Vec<_> = state.queue.events().get(&event).unwrap().route.steps.iter().map(Step::kind).collect();
        assert!(state.undelivered(state.transfer(transfer).unwrap()).is_none());
        (kinds, holds::is_withheld(&state, transfer, None))
    };
    assert_eq!(arrive(7, false), (vec!["scan"], true));
    assert_eq!(arrive(14, true), (vec!["scan", "when", "checksum"], false));
}

#[test]
fn a_resumed_download_counts_once_when_its_last_byte_is_sent() {
    let (mut state, command) = state_and_link();
    let id = mailed(&mut state, &command, 1);
    let file = link(&state, id).files()[0].file.clone();
    let mut send = |start: u64, bytes: u64| {
        let read = DownloadedFile { transfer: file.transfer, length: file.length, sha256: file.sha256 };
        let through = LinkDownload { grant: id, position: 0, is_made_by_staff: false };
        let row = Activity {
            account: name("b"),
            kind: ActivityKind::Download,
            protocol: Protocol::Link,
            remote: guest_remote("ann@example.org", [192, 0, 2, 7].into()),
            path: file.path.to_string(),
            target: None,
            bytes,
            fetched: None,
            failure: None,
            at_ms: CREATED_MS,
            login: None,
            client: None,
            file: Some(Box::new(ActivityFile { contents: read, start, link: Some(through) })),
        };
        apply(&mut state, [RecordActivity { rows: vec![row], now_ms: CREATED_MS }.into()]);
        let is_complete = state.tracking.activity().last().unwrap().1.fetched.is_some();
        (
            is_complete,
            link(&state, id).files()[0].downloads,
            state.file(&name("b"), &file.path).unwrap().fetched_ms.is_some(),
        )
    };
    assert_eq!(send(8, 3), (false, 0, false));
    assert_eq!(send(0, 4), (false, 0, false));
    assert_eq!(send(3, 5), (true, 1, true));
    assert_eq!(send(10, 1), (false, 1, true));
}

#[test]
fn a_repeated_share_step_mails_once_and_its_links_keep_the_contents_until_they_end() {
    let mut state = cluster(vec![action(ActionKind::Share), action(ActionKind::Delete)]);
    let event = arrives(&mut state, "x", 2);
    let share = |recipients: [&str; 2]| RunChange::Share {
        recipients: recipients.map(str::to_owned).into(),
        terms: Box::new(terms()),
    };
    let wrong = change_of(&state, event, share(["ann@example.org", "nobody"]));
    assert!(state.apply(&wrong).is_err() && state.grants.is_empty());
    change(&mut state, event, share(["ann@example.org", "bob@example.org"]));
    change(&mut state, event, RunChange::Delete);
    ended(&mut state, event, WorkEnd::Done);
    let ids: Vec<_> = state.grants.iter().map(|(id, _)| *id).collect();
    assert_eq!((ids.len(), mails(&state).len(), obstacle_of(&state, ids[0])), (2, 2, None));
    apply(&mut state, [RevokeGrant { id: ids[0] }.into()]);
    assert!(state.has_live_contents(BlobId(2)));
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    let mut state = State::decode_snapshot(&mut bytes.as_slice()).unwrap();
    passes(&mut state, DAY_MS);
    state.check_invariants().unwrap();
    assert!(!state.has_live_contents(BlobId(2)));
}

#[test]
fn a_route_for_guests_leaves_the_other_files_of_a_mailbox_alone() {
    let (mut state, _) = state_and_link();
    apply(&mut state, [route("b", "file.received.guests", vec![when("link"), Step::CHECKSUM]), stored("b", "y", 2, 1)]);
    assert!(state.undelivered(state.transfer(state.last_transfer()).unwrap()).is_none());
}

/// A state in which only a link has the contents 2.
fn shared_and_deleted() -> (State, GrantId, TransferId) {
    let mut state = cluster(vec![action(ActionKind::Share), action(ActionKind::Delete)]);
    let event = arrives(&mut state, "x", 2);
    let recipients = vec!["ann@example.org".to_owned()];
    change(&mut state, event, RunChange::Share { recipients, terms: Box::new(terms()) });
    change(&mut state, event, RunChange::Delete);
    ended(&mut state, event, WorkEnd::Done);
    let id = *state.grants.last().unwrap().0;
    let transfer = state.last_transfer();
    (state, id, transfer)
}

#[test]
fn the_operators_learn_of_a_shared_file_that_nobody_has_downloaded() {
    for is_revoked in [false, true] {
        let (mut state, id, transfer) = shared_and_deleted();
        apply(&mut state, [crate::grants::set_text(parameter_names::MAIL_OPERATORS, "ops@example.org")]);
        apply(&mut state, is_revoked.then(|| RevokeGrant { id }.into()));
        passes(&mut state, DAY_MS);
        let sent: Vec<_> = mails(&state).into_iter().filter(|mail| mail.to == "ops@example.org").collect();
        let expected = format!("x, number {transfer}, which may no longer be stored");
        assert_eq!(format!("{sent:?}").contains(&expected), !is_revoked, "{sent:?}");
        let listed = crate::gate::reconciliation::so_far(&state).exceptions;
        assert!(listed.iter().any(|one| one.kind.name() == "not-downloaded"), "{listed:?}");
    }
}

#[test]
fn a_file_is_answered_as_failed_once_all_its_links_have_ended_unused() {
    use flotilla_model::outcomes::FileOutcome::{Accepted, Failed};
    let outcomes = |state: &State| Vec::from_iter(crate::outcomes::open_answers(state).iter().map(|one| one.outcome));
    let mut state = cluster(vec![action(ActionKind::Share)]);
    apply(&mut state, [crate::outcomes::answer_route("a")]);
    let event = arrives(&mut state, "x", 2);
    let recipients = ["ann@example.org", "bob@example.org"].map(str::to_owned).into();
    change(&mut state, event, RunChange::Share { recipients, terms: Box::new(terms()) });
    ended(&mut state, event, WorkEnd::Done);
    assert_eq!(outcomes(&state), [Accepted]);
    for event in claimed(&mut state, 1, 8) {
        ended(&mut state, event, WorkEnd::Done);
    }

    let second = *state.grants.last().unwrap().0;
    apply(&mut state, [RevokeGrant { id: GrantId(second.0 - 1) }.into()]);
    assert_eq!(outcomes(&state), []);

    let mut used = state.clone();
    let file = &link(&state, second).files()[0].file;
    let contents = DownloadedFile { transfer: file.transfer, length: file.length, sha256: file.sha256 };
    let through = LinkDownload { grant: second, position: 0, is_made_by_staff: true };
    let download = Activity {
        protocol: Protocol::Link,
        bytes: file.length,
        file: Some(Box::new(ActivityFile { contents, start: 0, link: Some(through) })),
        ..crate::activity::downloaded("a", "x", 2, CREATED_MS)
    };
    let download: Command = RecordActivity { rows: vec![download], now_ms: CREATED_MS }.into();
    apply(&mut used, [download.clone()]);

    for (delay_ms, expected) in [(2_000, None), (60_000, Some(Accepted))] {
        let mut late = state.clone();
        apply(&mut late, [RevokeGrant { id: second }.into()]);
        passes(&mut late, delay_ms);
        apply(&mut late, [download.clone()]);
        for event in claimed(&mut late, 1, 8) {
            ended(&mut late, event, WorkEnd::Done);
        }
        assert_eq!(outcomes(&late), Vec::from_iter(expected));
        let sample = crate::snapshots::golden_state("snapshot-v43-used-link.bin", &late);
        for state in [late, sample] {
            assert_eq!(
                crate::gate::reconciliation::so_far(&state).exceptions.len(),
                1,
                "only the first link is unused"
            );
        }
    }

    let sample = crate::snapshots::golden_state("snapshot-v43-running-link.bin", &state);
    for (mut state, expected) in [(state, Some(Failed)), (sample, Some(Failed)), (used, None)] {
        passes(&mut state, DAY_MS);
        passes(&mut state, 10_000);
        assert_eq!(outcomes(&state), Vec::from_iter(expected));
    }
}

fn why_undelivered(state: &State, transfer: TransferId) -> String {
    state.transfer(transfer).unwrap().undelivered().map(|why| why.reason).unwrap_or_default()
}

#[test]
fn the_fact_of_an_unused_link_keeps_its_encoding() {
    let (mut state, _, transfer) = shared_and_deleted();
    passes(&mut state, DAY_MS);
    let sample = crate::snapshots::golden_state("snapshot-v42-unused-link.bin", &state);
    let row = format!("{:?}", sample.transfer(transfer).unwrap());
    assert!(row.contains("kind: LinkUnused"), "{row}");
}

#[test]
fn a_shared_file_outlasts_two_restores_until_its_link_is_renewed_or_revoked() {
    let (mut state, id, transfer) = shared_and_deleted();
    apply(&mut state, [NoteGrantMail { id, note: GrantMailNote::Secret(hash(1)), now_ms: CREATED_MS }.into()]);
    assert_eq!(state.apply(&renew(id)), Err(Rejection::Link(LinkRefusal::NotSuspended)));
    for days in [2, 4] {
        state.settle(&NewHome { now_ms: CREATED_MS + days * DAY_MS, ..crate::restored::home(false) }).unwrap();
        state.check_invariants().unwrap();
        assert_eq!(state.grants.get(&id).unwrap().status(state.clock_ms()), GrantStatus::Suspended);
    }
    assert_eq!(state.grants.id_of_secret(&hash(1)), None);
    assert!(why_undelivered(&state, transfer).contains("suspended"));

    let mut revoked = state.clone();
    apply(&mut revoked, [RevokeGrant { id }.into()]);
    assert!(!revoked.contents.has_contents(BlobId(2)) && why_undelivered(&revoked, transfer).contains("cancelled"));

    let node = state.servers()[0];
    apply(&mut state, [started(node.0, 99), renew(id)]);
    let new = state.grants.last().unwrap().1;
    assert_eq!((new.status(state.clock_ms()), new.expires_ms - new.created_ms), (GrantStatus::Open, DAY_MS));
    assert!(new.mail_event.is_some() && state.contents.has_contents(BlobId(2)));
    assert_eq!(why_undelivered(&state, transfer), "");
    assert!(state.apply(&renew(id)).is_err());
}

#[test]
fn lost_contents_outside_the_folders_are_listed_and_removed_with_a_trace() {
    let (mut state, id, shared) = shared_and_deleted();
    apply(&mut state, [with("a", vec![StoredSetting::ArchiveDays(Some(30))]), stored("a", "y", 3, 1)]);
    let waiting = state.last_transfer();
    apply(&mut state, [open_upload("b", 1, "large", 100), append("b", 1, 0, 4, 10, 1)]);
    let held: Vec<_> = contents::references_outside_folders(&state).map(|one| one.id()).collect();
    let kinds: Vec<_> = held.iter().map(|one| one.holder.kind()).collect();
    assert_eq!(kinds, ["unfinished-upload", "link", "event", "archive"]);
    for reference in held.iter().copied() {
        assert_eq!(contents::ReferenceId::parse(&reference.to_string()), Some(reference));
        assert_eq!(state.apply(&RemoveUnavailable { reference }.into()), Err(Rejection::ConditionFailed));
    }
    state.give_up_contents(&[2, 3, 4].map(BlobId).into());
    assert_eq!(obstacle_of(&state, id), Some(LinkRefusal::FileUnavailable { path: path("x") }));
    apply(&mut state, held.into_iter().map(|reference| Command::Contents(RemoveUnavailable { reference })));
    assert_eq!(contents::references_outside_folders(&state).count(), 0);
    assert!(why_undelivered(&state, shared).contains("lost"));
    assert!(state.transfer(waiting).unwrap().standing().failure.unwrap().contains("lost"));
}

#[test]
fn the_owner_of_a_shared_folder_decides_about_links_and_suspends_the_share_while_it_is_closed() {
    let (mut state, _) = state_and_link();
    let folders = StoredSetting::SharedFolders(vec![crate::shared_folders::shared("prices", "b", "out")]);
    let joins = with("a", vec![StoredSetting::Groups(vec![name("dealers")])]);
    apply(&mut state, [crate::account_settings::group("dealers", vec![folders]), joins, hold("a")]);
    let file = state.file(&name("a"), &path("prices/x")).unwrap().subject(path("prices/x"));
    let asking = NewLinkSubject::Request { folder: "prices".to_owned(), files_max: 1, bytes_max: 1 };
    let disable =
        Command::Partners(PutAccount(PutAccount { enabled: Some(false), ..PutAccount::new(name("b"), CREATED_MS) }));
    for subject in [NewLinkSubject::Files(vec![file]), asking] {
        let command = add(new_link(&state, "a", subject));
        apply(&mut state, [command.clone()]);
        let id = *state.grants.last().unwrap().0;
        assert_eq!(obstacle_of(&state, id), None);
        for (change, may_read) in
            [(allow("b", LinkPolicy::Off), true), (allow("b", LinkPolicy::Staff), true), (disable.clone(), false)]
        {
            let mut state = state.clone();
            apply(&mut state, [change]);
            assert!(obstacle_of(&state, id).is_some());
            assert!(matches!(state.apply(&command), Err(Rejection::Link(LinkRefusal::NotAllowedByOwner { .. }))));
            assert_eq!(state.allows(&name("a"), Right::Read, "prices/x"), may_read);
            assert_eq!(state.closed_owners_of_shares().is_empty(), may_read);
        }
    }
}

#[test]
fn the_link_of_a_share_step_works_only_after_the_later_checks() {
    let mut state = cluster(vec![action(ActionKind::Share), action(ActionKind::Hold), Step::CHECKSUM]);
    let event = arrives(&mut state, "x", 2);
    let recipients = vec!["ann@example.org".to_owned()];
    change(&mut state, event, RunChange::Share { recipients, terms: Box::new(terms()) });
    let id = *state.grants.last().unwrap().0;
    let mut discarded = state.clone();
    ended(&mut discarded, event, crate::automation::failed());
    crate::holds::holds(&mut state, event, "too large");
    for waiting in [&state, &discarded] {
        assert_eq!(obstacle_of(waiting, id), Some(LinkRefusal::AwaitsCheck));
    }
    let attempt = state.runs.hold(event).unwrap().attempt;
    let mut restarted = discarded.clone();
    apply(
        &mut restarted,
        [crate::automation::operate(event, EventAction::Retry { steps: Some(vec![Step::CHECKSUM]) })],
    );
    let mut rejected = state.clone();
    apply(&mut rejected, [crate::holds::reject(event, attempt)]);
    apply(&mut discarded, [crate::automation::operate(event, EventAction::Discard)]);
    apply(&mut state, [crate::holds::release(event, attempt)]);
    let is_running = |state: &State| state.grants.get(&id).unwrap().is_running(state.clock_ms());
    assert_eq!([&state, &rejected, &discarded, &restarted].map(is_running), [true, false, false, false]);
    assert_eq!(obstacle_of(&state, id), None);
}
