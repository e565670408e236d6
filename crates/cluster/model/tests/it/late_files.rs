//! The restore of an old site's changes at its promoted reserve.

use flotilla_model::DeliveryState::{Delivered, InDoubt};
use flotilla_model::LateDeliveryState::{Done, NotBegun, OutcomeUnknown};
use flotilla_model::*;
use flotilla_model::{recovery, runs};

use crate::automation::{action, apply, arrives, change, cluster, failed, fetched, hold, operate, refused, route};
use crate::backlog::run_of;
use crate::common::*;
use crate::limits::reloaded;
use crate::promoted::{RESERVE, site, with_reserve};

/// The two sites, which have parted at `base`.
struct Sites {
    base: State,
    old: State,
    new: State,
    promotion: Promotion,
    /// Whether the old log reaches back to `base`, and whether all logs were read.
    knows_base: bool,
    is_complete: bool,
    keeps_both: bool,
}

/// The items that a restore has left open, by path.
#[derive(Debug, Default, PartialEq)]
struct Report {
    omitted: Vec<String>,
    remarks: Vec<(String, LateRemark)>,
}

fn webhook(idempotent: bool) -> Step {
    Step::Webhook(Webhook { url: "http://erp/".to_owned(), timeout_ms: 1, idempotent, ..Webhook::default() })
}

fn payments() -> State {
    cluster(vec![action(ActionKind::Send), webhook(false)])
}

fn upload(state: &mut State, account: &str, file: &str, blob: u128, bytes: u128) {
    let Command::Files(StoreFile(StoreFile { file: like, .. })) = stored(account, file, bytes, 1) else {
        unreachable!()
    };
    let (holders, now_ms) = (state.servers().to_vec(), state.clock_ms());
    let node = holders[0];
    apply(state, [Command::from(FileStored { blob: BlobId(blob), holders, node, now_ms, ..like })]);
}

/// Renames a file or folder of `account`, and records that as the protocol servers do.
fn rename(state: &mut State, account: &str, from: &str, to: &str) {
    let (account, now_ms): (AccountName, _) = (name(account), state.clock_ms());
    let row = Activity {
        account: account.clone(),
        kind: ActivityKind::Rename,
        protocol: Protocol::Sftp,
        remote: String::new(),
        path: from.to_owned(),
        target: Some(to.to_owned()),
        bytes: 0,
        fetched: None,
        failure: None,
        at_ms: now_ms,
        login: Default::default(),
        client: Default::default(),
    };
    let moved = MoveEntry { account, from: path(from), to: path(to), replaces: Replaces::File, now_ms, expected: None };
    apply(state, [Command::Files(MoveEntry(moved)), Command::Tracking(RecordActivity { rows: vec![row], now_ms })]);
}

fn delete(state: &mut State, account: &str, file: &str) {
    apply(state, [Command::Files(RemoveFile { account: name(account), path: path(file), expected: None })]);
}

/// Lets the event's `send` step report its files.
fn sends(state: &mut State, event: EventId, files: &[(u32, DeliveryState)]) {
    let paths = files.iter().map(|(position, _)| path(&format!("sent{position}"))).collect();
    change(state, event, RunChange::NameAtSite { site: "bank".to_owned(), first: 0, paths });
    change(state, event, RunChange::Deliveries { files: files.to_vec() });
}

fn begins(state: &mut State, event: EventId, step: u32) {
    let EventState::Leased(Lease { node, session, attempt, .. }) = state.queue.events().get(&event).unwrap().state
    else {
        panic!("no lease")
    };
    apply(state, [Command::Queue(BeginStep { event, attempt, node, session, step, now_ms: CREATED_MS })]);
}

fn files(state: &State) -> Vec<String> {
    state.files.iter().map(|(account, path, file)| format!("{account}/{path}={}", file.blob.0)).collect()
}

fn restore_command(changes: Vec<LateChange>) -> Command {
    Command::Recovery(RestoreLateFiles { cluster: 7, node: RESERVE, changes: LateChanges(changes), now_ms: CREATED_MS })
}

fn stage_command((contents, length, sha256): (BlobId, u64, Sha256), holders: Vec<NodeId>) -> Command {
    Command::Recovery(RecoveryCommand::StageLateContents(StageLateContents {
        contents,
        length,
        sha256,
        encrypted: None,
        holders,
        now_ms: CREATED_MS,
    }))
}

impl Sites {
    fn parting_at(state: State, absent: &[u128]) -> Self {
        let mut base = with_reserve(state);
        passes(&mut base, 5000);
        let (mut old, mut new, mut site) = (base.clone(), base.clone(), site(&base, true, absent));
        site.notice.promotion.promoted_ms += 60_000;
        site.waivers.trusts_guards = true;
        new.promote(&site).unwrap();
        apply(&mut new, [started(4, 4)]);
        passes(&mut old, 2000);
        passes(&mut new, 2000);
        Self {
            base,
            old,
            new,
            promotion: site.notice.promotion,
            knows_base: true,
            is_complete: true,
            keeps_both: false,
        }
    }

    fn old_site(&self) -> OldSiteState {
        let base = self.knows_base.then(|| self.base.clone());
        OldSiteState::new(self.old.clone(), base, self.promotion.clone(), self.is_complete)
    }

    fn plan(&self) -> LatePlan {
        LatePlan::of(&self.old_site(), &reloaded(&self.new), self.keeps_both).unwrap()
    }

    fn pending(&self) -> Vec<LateChange> {
        let pending =
            |item: LateItem| if let LateVerdict::Pending(change) = item.verdict { Some(change) } else { None };
        self.plan().items.into_iter().filter_map(pending).collect()
    }

    /// Returns the rejection, if any.
    fn make(&mut self, change: &LateChange) -> Option<Rejection> {
        let node = self.new.servers()[0];
        apply(&mut self.new, change.contents().into_iter().map(|contents| stage_command(contents, vec![node])));
        let cluster = recovery::lineage(&self.old);
        let restore =
            RestoreLateFiles { cluster, node, changes: LateChanges(vec![change.clone()]), now_ms: CREATED_MS };
        let outcome = self.new.apply(&attributed("password", &Command::Recovery(restore))).unwrap();
        self.new.check_invariants().unwrap();
        let Outcome::LateFilesRestored { mut refused } = outcome else { panic!("{outcome:?}") };
        refused.pop().map(|(_, rejection)| rejection)
    }

    /// Makes one change of each plan, as if the restore were interrupted after every change.
    fn restore(&mut self) -> Report {
        while let Some(change) = self.pending().first() {
            assert_eq!(self.make(change), None, "{change:?}");
        }
        let mut report = Report::default();
        for item in self.plan().items {
            match item.verdict {
                LateVerdict::Done(record) => {
                    report.remarks.extend(record.remarks.iter().map(|one| (item.path.clone(), *one)))
                }
                _ => report.omitted.push(item.path),
            }
        }
        report
    }

    /// The event's state, its next step, and the later steps that will wait for an operator.
    fn run(&self, id: EventId) -> (&'static str, u32, Vec<u32>) {
        let Some(event) = self.new.queue.events().get(&id) else { return ("ended", 0, Vec::new()) };
        let held = (event.next_step..event.route.steps.len() as u32)
            .filter(|step| recovery::waits_after_restore(&self.new, event, *step));
        (event.state.name(), event.next_step, held.collect())
    }

    fn deliveries(&self, transfer: u64) -> Vec<LateDeliveryState> {
        self.old_site().deliveries_of(TransferId(transfer)).iter().map(|one| one.state).collect()
    }
}

/// Late changes of most kinds.
fn busy_sites() -> Sites {
    let mut state = payments();
    let finished = arrives(&mut state, "finished", 1);
    upload(&mut state, "b", "in/renamed", 2, 2);
    let mut sites = Sites::parting_at(state, &[]);
    ended(&mut sites.old, finished, WorkEnd::Done);
    rename(&mut sites.old, "b", "in", "out");
    let in_doubt = arrives(&mut sites.old, "in-doubt", 3);
    sends(&mut sites.old, in_doubt, &[(0, InDoubt)]);
    change(&mut sites.old, in_doubt, fetched(1, 4));
    apply(&mut sites.old, [crate::as2_inbox::samples()[0].clone()]);
    sites
}

pub(crate) fn samples() -> [Command; 2] {
    [stage_command((BlobId(1), 2, Sha256([3; 32])), vec![RESERVE]), restore_command(busy_sites().pending())]
}

#[test]
fn the_rows_of_a_restore_stay_readable() {
    let file = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/snapshot-v25-restored.bin");
    if std::env::var_os("UPDATE_GOLDEN").is_some() && !file.exists() {
        let mut sites = busy_sites();
        sites.restore();
        apply(&mut sites.new, [stage_command((BlobId(99), 2, Sha256([3; 32])), vec![RESERVE])]);
        std::fs::write(&file, crate::snapshots::encoded(&sites.new)).unwrap();
    }
    let new = State::decode_snapshot(&mut std::fs::read(file).unwrap().as_slice()).unwrap();
    new.check_invariants().unwrap();
    let sites = Sites { new, ..busy_sites() };
    assert!(sites.pending().is_empty() && sites.new.contents.has_contents(BlobId(99)));
    assert_eq!(sites.run(EventId(2)), ("outcome-unknown", 0, vec![]));
}

#[test]
fn names_follow_the_old_site_unless_the_new_site_has_changed_them() {
    for knows_base in [true, false] {
        let mut state = payments();
        let inherited = [
            "renamed",
            "dir/one",
            "dir/sub/two",
            "replaced",
            "deleted",
            "moved-here",
            "gone-here",
            "mine/x",
            "rotated",
        ];
        (1..).zip(inherited).for_each(|(blob, file)| upload(&mut state, "b", file, blob, blob));
        let mut sites = Sites { knows_base, ..Sites::parting_at(state, &[]) };
        for (from, to) in [("renamed", "new-name"), ("dir", "folder"), ("rotated", "rotated.1")] {
            rename(&mut sites.old, "b", from, to);
        }
        for (file, blob) in [("replaced", 20), ("late", 21), ("rotated", 22)] {
            upload(&mut sites.old, "b", file, blob, blob);
        }
        delete(&mut sites.old, "b", "deleted");
        let now_ms = sites.old.clock_ms();
        apply(&mut sites.old, [Command::Files(MakeFolder { account: name("b"), path: path("empty"), now_ms })]);
        rename(&mut sites.new, "b", "moved-here", "there");
        rename(&mut sites.new, "b", "mine", "ours");
        delete(&mut sites.new, "b", "gone-here");
        assert_eq!(sites.restore(), Report::default());
        let expected = [
            "folder/one=2",
            "folder/sub/two=3",
            "late=21",
            "new-name=1",
            "ours/x=8",
            "replaced=20",
            "rotated=22",
            "rotated.1=9",
            "there=6",
        ];
        assert_eq!(files(&sites.new), expected.map(|file| format!("b/{file}")), "{knows_base}");
        assert_eq!(["dir", "empty"].map(|folder| sites.new.folder_exists(&name("b"), folder)), [false, true]);

        delete(&mut sites.new, "b", "late");
        apply(&mut sites.new, [set(parameter_names::MAX_TRANSFERS, 1)]);
        (30..50).for_each(|blob| upload(&mut sites.new, "b", "filler", blob, blob));
        assert!(sites.pending().is_empty(), "a collected file must not return after its transfer has left the log");
    }
}

#[test]
fn an_upload_that_got_its_name_late_runs_its_route_once() {
    for knows_base in [true, false] {
        let mut state = payments();
        upload(&mut state, "a", "pay.part", 1, 1);
        let mut sites = Sites { knows_base, ..Sites::parting_at(state, &[]) };
        rename(&mut sites.old, "a", "pay.part", "pay");
        let file = sites.old.file(&name("a"), &path("pay")).unwrap();
        assert!(sites.old_site().has_late_name(&name("a"), &path("pay"), file));
        assert_eq!(sites.restore(), Report::default());
        assert_eq!((files(&sites.new), sites.run(EventId(1))), (vec!["a/pay=1".to_owned()], ("ready", 0, vec![])));
        assert_eq!(
            recovery::former_cluster_of(&sites.new, EventId(1)).map(|former| former.id),
            Some(7),
            "receivers know the old key"
        );
        assert_eq!(claimed(&mut sites.new, 4, 9), [EventId(1)]);
        ended(&mut sites.new, EventId(1), WorkEnd::Done);
        let row = sites.new.transfers.get(&TransferId(1)).unwrap();
        assert_eq!((row.path.as_str(), row.state), ("pay", TransferState::Processed));
        assert!(sites.pending().is_empty());
    }
}

#[test]
fn a_run_continues_after_its_last_certain_delivery() {
    type Progress = fn(&mut State, EventId);
    let cases: [(Progress, _, _); 6] = [
        (|_, _| (), ("ready", 0, vec![]), vec![NotBegun; 3]),
        (
            |old, event| sends(old, event, &[(0, InDoubt)]),
            ("outcome-unknown", 0, vec![]),
            vec![OutcomeUnknown, NotBegun, NotBegun],
        ),
        // The next step writes nothing to the log, so it may have followed.
        (
            |old, event| sends(old, event, &[(0, Delivered)]),
            ("ready", 0, vec![1]),
            vec![Done, OutcomeUnknown, NotBegun],
        ),
        (|old, event| begins(old, event, 2), ("outcome-unknown", 2, vec![]), vec![Done, Done, OutcomeUnknown]),
        (|old, event| ended(old, event, failed()), ("dead", 0, vec![]), vec![NotBegun; 3]),
        (|old, event| ended(old, event, WorkEnd::Done), ("ended", 0, vec![]), vec![]),
    ];
    for (progress, expected, deliveries) in cases {
        for is_inherited in [false, true] {
            let mut state = cluster(vec![action(ActionKind::Send), webhook(true), webhook(false)]);
            apply(&mut state, is_inherited.then(|| stored("a", "pay", 1, 1)));
            let mut sites = Sites::parting_at(state, &[]);
            let event = arrives(&mut sites.old, "pay", 1);
            progress(&mut sites.old, event);
            assert_eq!(sites.restore(), Report::default());
            assert_eq!(
                (sites.run(event), sites.deliveries(1)),
                (expected.clone(), deliveries.clone()),
                "{is_inherited}"
            );
            assert_eq!(
                sites.new.runs.deliveries(event, 0).delivered().count(),
                sites.old.runs.deliveries(event, 0).delivered().count()
            );
        }
    }
}

#[test]
fn a_log_that_may_end_early_leaves_every_open_delivery_to_an_operator() {
    let mut sites = Sites { is_complete: false, ..Sites::parting_at(payments(), &[]) };
    upload(&mut sites.old, "a", "pay", 1, 1);
    assert_eq!(sites.restore().remarks, [("pay".to_owned(), LateRemark::MayHaveBeenSelected)]);
    assert_eq!(sites.run(EventId(1)), ("outcome-unknown", 0, vec![1]));
    apply(&mut sites.new, [operate(EventId(1), EventAction::Resolve(ResolveAnswer::DoItAgain))]);
    assert_eq!(sites.run(EventId(1)), ("ready", 0, vec![1]));
}

#[test]
fn a_log_that_ends_before_the_reserves_changes_nothing_but_supplies_contents() {
    let mut state = payments();
    upload(&mut state, "b", "first", 1, 1);
    let earlier = state.clone();
    upload(&mut state, "b", "second", 2, 2);
    let sites = Sites { old: earlier, ..Sites::parting_at(state, &[1]) };
    let (plan, mut new) = (sites.plan(), sites.new.clone());
    assert_eq!((plan.items.len(), plan.unavailable), (0, vec![BlobId(1)]));
    let wrong = stage_command((BlobId(1), 11, Sha256([9; 32])), vec![RESERVE]);
    assert_eq!(new.apply(&wrong), Err(BlobTaken { blob: BlobId(1) }.into()));
    apply(&mut new, [stage_command((BlobId(1), 11, Sha256([1; 32])), vec![RESERVE])]);
    assert!(!new.contents.lacks_contents(BlobId(1)));
}

#[test]
fn a_file_that_was_sent_again_is_not_doubled_and_its_new_run_waits_if_the_old_site_delivered_it() {
    let mut sites = Sites::parting_at(payments(), &[]);
    let delivered = arrives(&mut sites.old, "delivered", 1);
    sends(&mut sites.old, delivered, &[(0, Delivered)]);
    upload(&mut sites.old, "a", "waiting", 2, 2);
    upload(&mut sites.new, "a", "delivered", 11, 1);
    upload(&mut sites.new, "a", "waiting", 12, 2);
    let twins: Vec<_> =
        sites.new.queue.events().values().map(|event| (event.id, event.file().unwrap().transfer)).collect();
    let again = |file: &str, at: usize| (file.to_owned(), LateRemark::SentAgain(twins[at].1));
    assert_eq!(sites.restore().remarks, [again("delivered", 0), again("waiting", 1)]);
    assert_eq!(
        (files(&sites.new), sites.new.queue.events().len()),
        (vec!["a/delivered=11".to_owned(), "a/waiting=12".to_owned()], 2)
    );
    assert_eq!([0, 1].map(|at| sites.run(twins[at].0).2), [vec![0, 1], vec![]]);
}

#[test]
fn a_taken_name_is_never_overwritten() {
    let mut sites = Sites::parting_at(payments(), &[]);
    upload(&mut sites.old, "a", "pay", 1, 1);
    let planned = sites.pending();
    upload(&mut sites.new, "a", "pay", 2, 2);
    assert_eq!(sites.make(&planned[0]), Some(Rejection::Files(NameTaken { path: path("pay") })));
    assert!(!sites.new.contents.has_contents(BlobId(1)) && !sites.new.transfers.contains(&TransferId(1)));
    assert_eq!(sites.restore().omitted, ["pay"]);
    sites.keeps_both = true;
    assert_eq!(sites.restore().remarks, [("pay".to_owned(), LateRemark::Numbered)]);
    assert_eq!(files(&sites.new), ["a/pay=2", "a/pay (2)=1"]);
    assert_eq!(sites.new.queue.events().get(&EventId(1)).unwrap().file().unwrap().path, path("pay (2)"));
}

#[test]
fn a_message_id_and_a_fetched_version_bring_their_file_once() {
    let mut sites = busy_sites();
    sites.restore();
    let Command::As2(As2Command::StoreAs2Message(mut message)) = crate::as2_inbox::samples()[0].clone() else {
        unreachable!()
    };
    (message.file.file.blob, message.file.file.holders) = (BlobId(71), vec![RESERVE]);
    let repeated = Command::As2(As2Command::StoreAs2Message(message));
    assert_eq!(sites.new.apply(&repeated), Err(Rejection::ConditionFailed));
    assert_eq!(sites.new.runs.fetched_from(Sha256([1; 32])).map(|(_, row)| row.blob).collect::<Vec<_>>(), [BlobId(4)]);
    assert_eq!(
        sites.new.queue.events().values().filter(|event| event.route.steps[0].kind() == "as2-receipt").count(),
        1
    );

    // The partner repeats the message before the restore.
    let mut sites = busy_sites();
    apply(&mut sites.new, [repeated]);
    assert!(matches!(sites.restore().remarks[..], [(_, LateRemark::SentAgain(_))]));
    assert_eq!(files(&sites.new).iter().filter(|file| file.contains("order")).collect::<Vec<_>>(), ["b/order.edi=71"]);
}

#[test]
fn a_scheduled_run_reserves_its_files_before_they_appear_and_keeps_each_files_state() {
    let mut state = cluster(Vec::new());
    let steps = [ActionKind::Select, ActionKind::Send, ActionKind::Delete].map(action).to_vec();
    apply(&mut state, [route("a", "file.scheduled.s", steps)]);
    let mut sites = Sites::parting_at(state, &[]);
    let run = run_of(&mut sites.old, 1..4);
    sends(&mut sites.old, run, &[(0, Delivered), (1, InDoubt)]);
    assert_eq!([1, 2, 3].map(|transfer| sites.deliveries(transfer)), [[Done], [OutcomeUnknown], [NotBegun]]);
    let mut planned = sites.pending();
    planned.retain(|change| !matches!(change.key, LateKey::Standing(_)));
    assert_eq!(sites.make(&planned[1]), Some(Rejection::Recovery(LateRunMissing { event: run })));
    assert_eq!(sites.make(&planned[0]), None);
    assert_eq!((sites.run(run).0, runs::reserved_files(&sites.new, &name("a")).len()), ("waiting", 3));
    assert_eq!(sites.restore(), Report::default());
    assert_eq!(sites.run(run), ("outcome-unknown", 1, vec![]));
    apply(&mut sites.new, [operate(run, EventAction::Resolve(ResolveAnswer::Happened))]);
    assert_eq!(sites.new.runs.deliveries(run, 1).delivered().collect::<Vec<_>>(), [0, 1]);
}

#[test]
fn a_published_file_appears_once_even_if_both_sites_published_it() {
    for (is_collected_there, is_collected_here) in [(false, false), (false, true), (true, false)] {
        let mut state = cluster(vec![Step::Publish { account: name("b"), folder: "in".to_owned(), replaces: false }]);
        upload(&mut state, "a", "pay", 1, 1);
        let mut sites = Sites::parting_at(state, &[]);
        for (state, node, is_collected) in
            [(&mut sites.old, 1, is_collected_there), (&mut sites.new, 4, is_collected_here)]
        {
            let event = claimed(state, node, 1)[0];
            let (attempt, now_ms) = (state.queue.events().get(&event).unwrap().attempt, state.clock_ms());
            let (node, session, target_account, target_path) =
                (NodeId(node), SessionId(node), name("b"), path("in/pay"));
            let publish = PublishFile { event, attempt, node, session, target_account, target_path, now_ms };
            apply(state, [Command::Runs(PublishFile(publish))]);
            ended(state, event, WorkEnd::Done);
            if is_collected {
                delete(state, "b", "in/pay");
            }
        }
        delete(&mut sites.old, "a", "pay");
        assert_eq!(sites.restore(), Report::default());
        assert_eq!(sites.new.files.len(), usize::from(!is_collected_there && !is_collected_here));
    }
}

#[test]
fn a_receiver_gets_one_run_whichever_site_has_started_it() {
    for (is_late, is_published_here) in [(true, false), (false, false), (false, true)] {
        let mut state = cluster(vec![action(ActionKind::Publish)]);
        apply(&mut state, [route("b", "file.received", vec![action(ActionKind::Send)])]);
        if !is_late {
            upload(&mut state, "a", "pay", 1, 1);
        }
        let mut sites = Sites::parting_at(state, &[]);
        if is_late {
            upload(&mut sites.old, "a", "pay", 1, 1);
        }
        for (state, node) in
            [(&mut sites.old, 1), (&mut sites.new, 4)].into_iter().take(1 + usize::from(is_published_here))
        {
            let event = claimed(state, node, 1)[0];
            let incarnation = state.partners.accounts().get(&name("b")).unwrap().incarnation();
            let file =
                PublishedFile { position: 0, account: name("b"), incarnation, path: path("pay"), replaces: false };
            change(state, event, RunChange::Publish { files: vec![file], starts_route: true });
            ended(state, event, WorkEnd::Done);
        }
        assert_eq!(sites.restore().omitted, Vec::<String>::new());
        let owners: Vec<_> = sites.new.queue.events().values().map(|event| event.account.as_str()).collect();
        assert_eq!(owners, ["b"], "late: {is_late}, published here: {is_published_here}");
        assert_eq!(files(&sites.new), ["a/pay=1", "b/pay=1"]);
    }
}

#[test]
fn a_step_that_both_sites_ran_leaves_one_result_or_is_named() {
    let moves = |state: &mut State, node: u64, to: &str| {
        let event = claimed(state, node, 1)[0];
        change(state, event, RunChange::Place { account: None, paths: vec![path(to)], moves: true, replaces: false });
        ended(state, event, WorkEnd::Done);
    };
    type Progress = fn(&mut State);
    let cases: [(Progress, &str, &[&str], Option<LateRemark>); 4] = [
        (|_| (), "out/1", &["a/out/1=1"], None),
        (|old| delete(old, "a", "out/1"), "out/1", &[], None),
        (|old| rename(old, "a", "out/1", "sent"), "out/1", &["a/sent=1"], None),
        (|_| (), "out/2", &["a/out/1=1", "a/out/2=1"], Some(LateRemark::ProcessedAtBothSites)),
    ];
    for (progress, name_here, expected, remark) in cases {
        for knows_base in [true, false] {
            let mut state = cluster(vec![action(ActionKind::Move)]);
            upload(&mut state, "a", "pay", 1, 1);
            let mut sites = Sites { knows_base, ..Sites::parting_at(state, &[]) };
            moves(&mut sites.old, 1, "out/1");
            progress(&mut sites.old);
            moves(&mut sites.new, 4, name_here);
            assert_eq!(sites.restore().remarks, Vec::from_iter(remark.map(|remark| ("out/1".to_owned(), remark))));
            assert_eq!(files(&sites.new), expected, "{knows_base}");
        }
    }
}

#[test]
fn a_delivery_that_neither_site_made_is_named() {
    let mut state = payments();
    upload(&mut state, "a", "pay", 1, 1);
    let mut sites = Sites::parting_at(state, &[]);
    apply(&mut sites.new, [operate(EventId(1), EventAction::Resolve(ResolveAnswer::Happened))]);
    assert_eq!(sites.restore().remarks, [("pay".to_owned(), LateRemark::DeliverySkipped)]);
}

#[test]
fn the_same_bytes_under_another_name_hold_the_late_file() {
    for other in ["pay.part", "pay-2"] {
        let mut sites = Sites::parting_at(payments(), &[]);
        upload(&mut sites.old, "a", "pay", 1, 1);
        upload(&mut sites.new, "a", other, 2, 1);
        assert_eq!(sites.restore().remarks, [("pay".to_owned(), LateRemark::SameBytes)]);
        assert_eq!(sites.run(EventId(1)).0, "outcome-unknown");
    }
}

#[test]
fn a_delivered_file_leaves_its_old_name_even_if_its_new_one_is_taken() {
    let mut state = payments();
    let event = arrives(&mut state, "pay", 1);
    let mut sites = Sites::parting_at(state, &[]);
    sends(&mut sites.old, event, &[(0, Delivered)]);
    ended(&mut sites.old, event, WorkEnd::Done);
    rename(&mut sites.old, "a", "pay", "sent");
    upload(&mut sites.new, "a", "sent", 2, 2);
    assert_eq!(sites.restore().remarks, [("sent".to_owned(), LateRemark::Numbered)]);
    assert_eq!(files(&sites.new), ["a/sent=2", "a/sent (2)=1"]);
}

#[test]
fn a_late_release_from_the_quarantine_is_named_until_it_is_repeated() {
    let mut state = payments();
    apply(&mut state, [hold("a")]);
    let event = arrives(&mut state, "pay", 1);
    change(&mut state, event, refused(1));
    ended(&mut state, event, failed());
    let (mut sites, release) =
        (Sites::parting_at(state, &[]), Command::Files(EndQuarantine { blob: BlobId(1), releases: true }));
    apply(&mut sites.old, [release.clone()]);
    assert_eq!(sites.restore().omitted, ["pay"]);
    apply(&mut sites.new, [release]);
    assert_eq!((sites.restore(), files(&sites.new)), (Report::default(), vec!["a/pay=1".to_owned()]));
}

#[test]
fn unscanned_files_stay_hidden_and_quarantined_ones_stay_in_the_quarantine() {
    let mut state = payments();
    apply(&mut state, [hold("a")]);
    let mut sites = Sites::parting_at(state, &[]);
    let infected = arrives(&mut sites.old, "infected", 1);
    change(&mut sites.old, infected, refused(1));
    ended(&mut sites.old, infected, failed());
    let clean = arrives(&mut sites.old, "clean", 2);
    change(&mut sites.old, clean, RunChange::Scanned { refused: Vec::new() });
    ended(&mut sites.old, clean, WorkEnd::Done);
    upload(&mut sites.old, "a", "unscanned", 3, 3);
    assert_eq!(sites.restore(), Report::default());
    assert_eq!([1, 2, 3].map(|blob| sites.new.contents.is_held(BlobId(blob))), [true, false, true]);
    assert_eq!(files(&sites.new), ["a/clean=2", "a/unscanned=3"]);
    apply(&mut sites.new, [Command::Files(EndQuarantine { blob: BlobId(1), releases: true })]);
    assert_eq!((sites.run(infected), sites.run(EventId(3))), (("ready", 1, vec![]), ("ready", 0, vec![])));
}

#[test]
fn a_missing_account_and_a_full_quota_keep_their_files_out_until_they_are_fixed() {
    let mut sites = Sites::parting_at(payments(), &[]);
    let created = |state: &State| {
        let Command::Partners(PutAccount(put)) = account("c") else { unreachable!() };
        Command::Partners(PutAccount(PutAccount { now_ms: state.clock_ms(), ..put }))
    };
    let at_old = created(&sites.old);
    apply(&mut sites.old, [at_old]);
    upload(&mut sites.old, "c", "new", 1, 1);
    assert_eq!(sites.restore().omitted, ["new"]);
    let Command::Partners(PutAccount(put)) = created(&sites.new) else { unreachable!() };
    let quota = |bytes| Command::Partners(PutAccount(PutAccount { quota_bytes: Some(Some(bytes)), ..put.clone() }));
    apply(&mut sites.new, [quota(5)]);
    assert_eq!(sites.make(&sites.pending()[0]), Some(Rejection::Files(QuotaBytes { limit: 5 })));
    apply(&mut sites.new, [quota(50)]);
    assert_eq!((sites.restore(), files(&sites.new)), (Report::default(), vec!["c/new=1".to_owned()]));
}

#[test]
fn only_a_former_cluster_is_restored_and_unused_contents_expire() {
    let mut sites = Sites::parting_at(payments(), &[]);
    assert_eq!(sites.old.apply(&restore_command(Vec::new())), Err(NotTheOldSite.into()));
    apply(&mut sites.new, [stage_command((BlobId(1), 2, Sha256([3; 32])), vec![RESERVE])]);
    for (after_ms, is_kept) in [(86_000_000, true), (400_000, false)] {
        passes(&mut sites.new, after_ms);
        assert_eq!(sites.new.contents.has_contents(BlobId(1)), is_kept);
    }
}

#[test]
fn the_memory_of_guards_comes_back_and_names_a_payment_that_passed_at_both_sites() {
    use crate::guards::{guarded, judged, numbered, with_id};
    let mut sites = Sites::parting_at(guarded(), &[]);
    for (file, check) in [("one", with_id("M1")), ("two", with_id("M2")), ("three", numbered(7))] {
        assert_eq!(judged(&mut sites.old, ("a", file, 10), check), "");
    }
    assert_eq!(judged(&mut sites.new, ("a", "other", 11), with_id("M2")), "");
    assert_eq!(recovery::lost_periods(&sites.new).len(), 1);
    let remarks = vec![("two".to_owned(), LateRemark::JudgedAtBothSites)];
    assert_eq!(sites.restore(), Report { omitted: Vec::new(), remarks });
    assert!(judged(&mut sites.new, ("a", "again", 12), with_id("M1")).contains("as one (transfer 1, passed"));
    assert!(judged(&mut sites.new, ("a", "seven", 13), numbered(7)).contains("repeats the number 7 of three"));
}

#[test]
fn each_destination_continues_where_the_old_site_had_left_it() {
    use crate::destinations::{deliver, send_to_two, start};
    // The reserve knows nothing of the file, knows only its run, or knows the deliveries too.
    for known in 0..3 {
        let (mut state, run, open, done) = (cluster(vec![send_to_two()]), EventId(1), EventId(2), EventId(3));
        let advance = |state: &mut State, stages: std::ops::Range<u8>| {
            if stages.contains(&0) {
                arrives(state, "x", 1);
            }
            if stages.contains(&1) {
                assert_eq!(start(state, run), [open, done]);
            }
        };
        advance(&mut state, 0..known);
        let mut sites = Sites::parting_at(state, &[]);
        advance(&mut sites.old, known..2);
        deliver(&mut sites.old, done);
        sends(&mut sites.old, open, &[(0, InDoubt)]);
        assert_eq!(sites.restore(), Report::default(), "{known}");
        assert_eq!([open, done].map(|id| sites.run(id).0), ["outcome-unknown", "ended"], "{known}");
        assert_eq!((sites.run(run).2, sites.new.runs.branch_progress(run, 0)), (vec![], BranchProgress::Waiting));
        let all = deliveries_of(&sites.new, sites.new.transfers.get(&TransferId(1)).unwrap());
        let statuses: Vec<_> = all.iter().map(|one| one.status).collect();
        assert_eq!(statuses, [DeliveryStatus::OutcomeUnknown, DeliveryStatus::Delivered], "{known}");
    }
}

#[test]
fn a_hold_of_either_site_stays_until_its_decision() {
    use crate::holds::{holds, payment_steps, release};
    let mut state = cluster(payment_steps());
    let [inherited, released] = [("inherited", 1), ("released", 2)].map(|(file, blob)| {
        let event = arrives(&mut state, file, blob);
        holds(&mut state, event, "before");
        event
    });
    let passed = arrives(&mut state, "passed", 3);
    let mut sites = Sites::parting_at(state, &[]);
    let late = arrives(&mut sites.old, "late", 4);
    holds(&mut sites.old, late, "at the old site");
    apply(&mut sites.old, [release(released, 1)]);
    change(&mut sites.old, passed, RunChange::Select { files: vec![(path("passed"), BlobId(3))], adds: false });
    passes(&mut sites.new, 60_000);
    assert_eq!(claimed(&mut sites.new, 4, 1), [passed]);
    holds(&mut sites.new, passed, "at the new site");
    sites.restore();
    assert_eq!([inherited, released, passed, late].map(|event| sites.run(event).0), ["held", "ready", "held", "held"]);
    let shown: Vec<_> =
        sites.new.transfers.values().map(|row| row.open_hold().map(|hold| hold.reason.as_str())).collect();
    assert_eq!(shown, [Some("before"), None, Some("at the new site"), Some("at the old site")]);
}

/// Uploads a payment with the same id as all others, and runs its guard.
fn guarded_payment(state: &mut State, blob: u128) -> EventId {
    upload(state, "a", &format!("pay{blob}"), blob, blob);
    let node = state.servers()[0].0;
    let event = claimed(state, node, 1)[0];
    change(state, event, RunChange::Guard(Box::new(crate::guards::with_id("M1"))));
    event
}

#[test]
fn a_late_delivery_counts_against_earlier_and_later_twins() {
    for is_finished in [true, false] {
        let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bank"}"#.to_owned() };
        let mut sites = Sites::parting_at(cluster(vec![action(ActionKind::Guard), send]), &[]);
        let late = guarded_payment(&mut sites.old, 1);
        sends(&mut sites.old, late, &[(0, InDoubt)]);
        if is_finished {
            sends(&mut sites.old, late, &[(0, Delivered)]);
            ended(&mut sites.old, late, WorkEnd::Done);
        }
        let earlier = guarded_payment(&mut sites.new, 2);
        let is_stopped = |state: &State| gate::is_closed(state, state.queue.events().get(&earlier).unwrap(), 1, 0);
        assert!(!is_stopped(&sites.new) && !sites.plan().has_whole_memory);
        sites.restore();
        assert!(is_stopped(&sites.new) && sites.plan().has_whole_memory);

        let later = guarded_payment(&mut sites.new, 3);
        let copies = gate::earlier_copies(&sites.new, sites.new.queue.events().get(&later).unwrap());
        let fate = if is_finished { "transfer 1 was delivered" } else { "transfer 1 is on its way" };
        assert!(copies.lines.iter().any(|line| line.starts_with(fate)), "{copies:?}");
        assert_eq!(copies.count, u32::from(is_finished));
    }
}

#[test]
fn the_archive_gets_each_late_upload_once() {
    for knows_base in [true, false] {
        let mut state = with_archive(payments());
        upload(&mut state, "b", "inherited", 1, 1);
        let mut sites = Sites { knows_base, ..Sites::parting_at(state, &[]) };
        upload(&mut sites.old, "b", "present", 2, 2);
        upload(&mut sites.old, "b", "collected", 3, 3);
        delete(&mut sites.old, "b", "collected");
        assert_eq!(sites.restore(), Report::default());
        assert_eq!(sites.new.archive.values().map(|row| row.blob.0).collect::<Vec<_>>(), [1, 2, 3]);
    }
}

fn with_archive(mut state: State) -> State {
    apply(&mut state, [crate::account_settings::with("b", vec![StoredSetting::ArchiveDays(Some(30))])]);
    state
}

#[test]
fn a_file_that_the_old_site_did_not_scan_is_scanned_or_named() {
    let mut sites = Sites::parting_at(payments(), &[]);
    let finished = arrives(&mut sites.old, "finished", 1);
    ended(&mut sites.old, finished, WorkEnd::Done);
    upload(&mut sites.old, "a", "waiting", 2, 2);
    apply(&mut sites.new, [hold("a")]);
    assert_eq!(sites.restore().omitted, ["finished"]);
    assert!(sites.new.contents.is_held(BlobId(2)));
    assert_eq!(sites.new.queue.events().get(&EventId(2)).unwrap().route.steps[0].kind(), "scan");
}

/// Restores the state from a backup, a minute later.
fn restore_backup(state: &mut State) {
    let home = NewHome {
        cluster_id: state.cluster().id + 100,
        now_ms: state.clock_ms() + 60_000,
        ..crate::restored::home(false)
    };
    let node = state.settle(&home).unwrap().0;
    apply(state, [started(node, node)]);
}

#[test]
fn a_further_recovery_repeats_no_restore_and_doubts_the_rest() {
    for is_in_backup in [true, false] {
        let mut sites = Sites::parting_at(payments(), &[]);
        upload(&mut sites.old, "a", "pay", 1, 1);
        if is_in_backup {
            sites.restore();
        }
        restore_backup(&mut sites.new);
        assert_eq!(sites.pending().is_empty(), is_in_backup);
        sites.restore();
        assert_eq!(sites.run(EventId(1)).0, "outcome-unknown");
    }
}

#[test]
fn the_files_of_a_restored_cluster_come_back_unless_their_numbers_were_reused() {
    for is_reused in [false, true] {
        let mut sites = Sites { knows_base: false, ..Sites::parting_at(payments(), &[]) };
        upload(&mut sites.old, "b", "late", 1, 1);
        sites.new = sites.base.clone();
        if is_reused {
            upload(&mut sites.new, "b", "other", 2, 2);
        }
        restore_backup(&mut sites.new);
        sites.promotion = recovery::Parting::of(&sites.new, 7).unwrap().promotion;
        assert_eq!(recovery::last_skipped_transfer(&sites.new), sites.new.last_transfer().0);
        let point = recovery::restore_points(&sites.new)[0];
        assert!(point.has_assigned(TransferId(1)) && !point.has_assigned(TransferId(sites.new.last_transfer().0 + 1)));
        assert_eq!(sites.restore().omitted, Vec::from_iter(is_reused.then_some("late")));
        assert_eq!(files(&sites.new), [if is_reused { "b/other=2" } else { "b/late=1" }]);
    }
}

#[test]
fn a_file_that_only_a_late_link_holds_comes_back_with_a_suspended_link() {
    let state = crate::links::cluster(vec![action(ActionKind::Share), action(ActionKind::Delete)]);
    let mut sites = Sites::parting_at(state, &[]);
    let event = arrives(&mut sites.old, "statement", 2);
    let recipients = vec!["ann@example.org".to_owned()];
    change(&mut sites.old, event, RunChange::Share { recipients, terms: Box::new(crate::links::terms()) });
    change(&mut sites.old, event, RunChange::Delete);
    ended(&mut sites.old, event, WorkEnd::Done);
    assert_eq!(sites.restore(), Report::default());
    assert!(sites.new.grants.suspended().count() == 1 && sites.new.has_live_contents(BlobId(2)));
}

#[test]
fn a_file_that_both_sites_may_have_sent_is_named_after_its_row_has_left_the_log() {
    let mut state = payments();
    let event = arrives(&mut state, "pay", 1);
    let mut sites = Sites::parting_at(state, &[]);
    sends(&mut sites.old, event, &[(0, Delivered)]);
    ended(&mut sites.old, event, WorkEnd::Done);
    apply(&mut sites.new, [operate(event, EventAction::Resolve(ResolveAnswer::DoItAgain))]);
    assert_eq!(claimed(&mut sites.new, 4, 1), [event]);
    ended(&mut sites.new, event, WorkEnd::Done);
    delete(&mut sites.new, "a", "pay");
    apply(&mut sites.new, [set(parameter_names::MAX_TRANSFERS, 1)]);
    (30..50).for_each(|blob| upload(&mut sites.new, "b", "filler", blob, blob));
    assert_eq!(sites.restore().remarks, [("pay".to_owned(), LateRemark::DeliveryUnlogged)]);
}

#[test]
fn an_open_doubt_of_the_old_site_itself_stays() {
    let mut state = payments();
    upload(&mut state, "a", "pay", 1, 1);
    let promotion = Sites::parting_at(state.clone(), &[]).promotion;
    restore_backup(&mut state);
    let deliveries = OldSiteState::new(state, None, promotion, true).deliveries_of(TransferId(1));
    assert_eq!(deliveries.iter().map(|one| one.state).collect::<Vec<_>>(), [OutcomeUnknown; 2]);
}

#[test]
fn a_further_recovery_keeps_the_doubt_about_an_idempotent_step() {
    let state = cluster(vec![action(ActionKind::Send), webhook(true)]);
    let mut sites = Sites { is_complete: false, ..Sites::parting_at(state, &[]) };
    upload(&mut sites.old, "a", "pay", 1, 1);
    sites.restore();
    restore_backup(&mut sites.new);
    assert!(sites.run(EventId(1)).2.contains(&1));
}

#[test]
fn only_a_complete_restore_lets_an_untouched_file_pass_the_gate() {
    for is_complete in [true, false] {
        let mut state = cluster(vec![Step::Publish { account: name("b"), folder: "in".to_owned(), replaces: false }]);
        apply(&mut state, [route("b", "file.received", vec![action(ActionKind::Send)])]);
        upload(&mut state, "a", "pay", 1, 1);
        let mut sites = Sites { is_complete, ..Sites::parting_at(state, &[]) };
        let is_stopped = |state: &State| gate::is_closed(state, state.queue.events().get(&EventId(1)).unwrap(), 0, 0);
        assert!(is_stopped(&sites.new));
        sites.restore();
        assert_eq!(is_stopped(&sites.new), !is_complete);
    }
}

#[test]
fn a_resumed_schedule_is_named_if_the_old_log_lacks_a_waiting_file() {
    let mut state = cluster(Vec::new());
    let steps = [ActionKind::Schedule, ActionKind::Select, ActionKind::Send].map(action).to_vec();
    apply(&mut state, [route("a", "file.scheduled.s", steps), set(parameter_names::MAX_TRANSFERS, 1)]);
    (1..20).for_each(|blob| upload(&mut state, "a", &format!("pay{blob}"), blob, blob));
    (30..50).for_each(|blob| upload(&mut state, "b", &format!("other{blob}"), blob, blob));
    let sites = Sites::parting_at(state, &[]);
    // The schedule still runs in the base, and is suspended at the new site.
    assert_eq!([&sites.base, &sites.new].map(|new| sites.old_site().unverified_schedules(new)), [1, 0]);
}

/// A late file that has passed a guard and has a link, and another one in the archive.
fn sites_with_guard_link_and_archive() -> Sites {
    let state = crate::links::cluster(vec![action(ActionKind::Guard), action(ActionKind::Share)]);
    let mut sites = Sites::parting_at(with_archive(state), &[]);
    let event = arrives(&mut sites.old, "statement", 2);
    change(&mut sites.old, event, RunChange::Guard(Box::new(crate::guards::by_contents())));
    let recipients = vec!["ann@example.org".to_owned()];
    change(&mut sites.old, event, RunChange::Share { recipients, terms: Box::new(crate::links::terms()) });
    ended(&mut sites.old, event, WorkEnd::Done);
    upload(&mut sites.old, "b", "archived", 3, 3);
    delete(&mut sites.old, "b", "archived");
    sites
}

#[test]
fn the_changes_for_the_gate_links_and_the_archive_stay_readable() {
    let file = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/late-changes-v1.bin");
    if std::env::var_os("UPDATE_GOLDEN").is_some() && !file.exists() {
        let mut sites = sites_with_guard_link_and_archive();
        let mut made = Vec::new();
        while let Some(change) = sites.pending().into_iter().next() {
            assert_eq!(sites.make(&change), None);
            made.push(change);
        }
        std::fs::write(&file, LateChanges(made).to_bytes()).unwrap();
    }

    let bytes = std::fs::read(file).unwrap();
    let changes = LateChanges::from_bytes(&bytes).unwrap();
    assert_eq!(changes.to_bytes(), bytes);
    for effect in ["RememberTraces(", "Gate(", "Archive(", "Link {", "AccountForLostPeriod"] {
        assert!(format!("{changes:?}").contains(effect), "{effect}");
    }

    let mut sites = sites_with_guard_link_and_archive();
    changes.0.iter().for_each(|change| assert_eq!(sites.make(change), None));
    assert_eq!(sites.new.grants.suspended().count(), 1);
}
