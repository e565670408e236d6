//! Selection, mostly in a state with the 0.8 formats, where a move can create paths of any length.

use flotilla_model::{
    AdmitMember, Authority, Command, CreateCluster, FileStored, KindPattern, MemberRole, MoveEntry, NodeId,
    ParameterChange, Password, Protocol, PutAccount, PutCondition, PutKindRoute, Release, Replaces, Sha256,
    parameter_names,
};
use serde_json::json;

use super::*;
use crate::afterwards::tests::steps;
use crate::{StepChange, settings_of_kind};

fn ann() -> AccountName {
    AccountName::parse("ann").unwrap()
}

/// The files arrive in the given order.
fn with_files(paths: impl IntoIterator<Item = String>) -> State {
    let mut state = State::default();
    let text = || "node".to_owned();
    let parameters = vec![(parameter_names::FORMATS.to_owned(), "0.8".to_owned())];
    state.apply(&Command::Members(CreateCluster { id: 7, name: text(), parameters, now_ms: 1 })).unwrap();
    let member = AdmitMember {
        token: None,
        name: text(),
        role: MemberRole::Full,
        mesh_address: text(),
        admin_url: text(),
        transfer_url: text(),
        authority: Authority { fingerprint: text(), certificate_pem: text(), node: None, added_ms: 1 },
        zone: None,
        now_ms: 1,
    };
    state.apply(&Command::Members(AdmitMember(member))).unwrap();
    let account = PutAccount { password: Some(Password::Hash(text())), ..PutAccount::new(ann(), 1) };
    state.apply(&Command::Partners(PutAccount(account))).unwrap();
    store(&mut state, paths);
    state
}

fn store(state: &mut State, paths: impl IntoIterator<Item = String>) {
    for (path, now_ms) in paths.into_iter().zip(1..) {
        let file = FileStored {
            account: ann(),
            path: FilePath::parse(&path).unwrap(),
            blob: BlobId(now_ms.into()),
            length: 1,
            sha256: Sha256([0; 32]),
            holders: vec![NodeId(1)],
            node: NodeId(1),
            protocol: Protocol::Https,
            remote: "client".to_owned(),
            condition: PutCondition::Any,
            started_ms: now_ms,
            now_ms,
        };
        state.apply(&Command::from(file)).unwrap();
    }
}

fn select_all(state: &State) -> Selection {
    let step = serde_json::from_value(json!({"recursive": true})).unwrap();
    selected(state, &ann(), &step, &[], &Placeholders::default(), u64::MAX).unwrap()
}

fn paths(selection: &Selection) -> Vec<&str> {
    selection.files.iter().map(|one| one.file.path.as_str()).collect()
}

#[test]
fn the_oldest_files_of_all_folders_are_selected() {
    let all: Vec<String> = (0..SELECTED_MAX + 50).rev().map(|number| format!("{}/in/{number}", number % 7)).collect();
    let selection = select_all(&with_files(all.clone()));
    assert_eq!(paths(&selection), all[..SELECTED_MAX]);
    assert_eq!(selection.left_out.as_deref(), Some("files that do not fit into this run: 50"));
}

#[test]
fn files_with_overlong_paths_are_skipped_and_reported() {
    let long = vec!["x".repeat(199); 20].join("/");
    let inner =
        [format!("b/{long}/one"), format!("b/{long}/two"), format!("b/{}", "y".repeat(200)), "b/near".to_owned()];
    let mut state = with_files(inner.into_iter().chain([format!("a/{long}/fits")]));
    let from = FilePath::parse("b").unwrap();
    let to = FilePath::parse(&format!("a/{long}/b")).unwrap();
    let moved = MoveEntry {
        account: ann(),
        from,
        to,
        replaces: Replaces::File,
        now_ms: 9,
        expected: None,
        source_sha256: None,
    };
    state.apply(&Command::Files(MoveEntry(moved))).unwrap();
    let selection = select_all(&state);
    assert_eq!(paths(&selection), [format!("a/{long}/b/near"), format!("a/{long}/fits")]);
    let remark = selection.left_out.unwrap();
    assert!(remark.contains("too long: 3, the first at a/xxx") && remark.len() < 400, "{remark}");

    let step = serde_json::from_value(json!({"folder": format!("a/{long}/b"), "names": ["y*"]})).unwrap();
    let found = awaited(&state, &ann(), &step, &Placeholders::default()).unwrap();
    assert!(found.files.is_empty() && found.missing == ["y*"] && found.left_out.is_some(), "{found:?}");
}

#[test]
fn each_awaited_file_is_found_once_and_missing_names_keep_their_order() {
    let state = with_files(["in/A.ok", "in/b.idx", "in/c.ok", "in/sub/b.ok"].map(str::to_owned));
    let files = ["in/b.dat", "in/a.dat"].map(|path| crate::check::example(path).unwrap());
    let step = serde_json::from_value(json!({"names": ["{stem}.ok", "{stem}.idx", "*.idx"], "include": true})).unwrap();
    let found = awaited(&state, &ann(), &step, &Placeholders { files: &files, ..Placeholders::default() }).unwrap();
    assert_eq!(paths(&found), ["in/A.ok", "in/b.idx"]);
    assert_eq!(found.missing, ["b.ok", "a.idx"]);
}

fn deleted(state: &State, steps: &str) -> Option<String> {
    let step = |text: &str| {
        let words: Vec<_> = text.split(' ').map(str::to_owned).collect();
        let pairs = settings_of_kind(&words[0]).unwrap().pairs(&words[1..]).unwrap();
        crate::step_of(&StepChange::from_pairs(&words[0], &pairs).unwrap()).unwrap()
    };
    let steps: Vec<_> = steps.split("; ").map(step).collect();
    crate::deletions(state, &ann(), &steps, 86_400_000).map(|count| count.to_string())
}

#[test]
fn the_deletion_count_includes_only_existing_files() {
    let state = with_files(["a.csv", "a.done", "in/b.csv", "in/c.csv"].map(str::to_owned));
    for (steps, files) in [
        ("select recursive older_than=3m; delete", Some(4)),
        ("select recursive older_than=3mo; delete", Some(0)),
        ("select folder=in; move folder=old; send site=bank; delete", Some(2)),
        ("select folder=in; compress deletes_original; delete", Some(2)),
        ("select folder=in; sign key=ours detached; delete", Some(2)),
        ("select names=*.csv; wait-for names={stem}.done include; delete", Some(2)),
        ("select folder=in; delete; select recursive names=*.csv; delete", Some(3)),
        ("select folder=in; copy folder=old; select names=*.done; delete", Some(1)),
        ("select folder=in; compress; send site=bank; delete", None),
        ("select folder=in; move folder=old; on-failure; delete", None),
    ] {
        assert_eq!(
            deleted(&state, steps),
            files.map(|files| format!("This deletes {files} of 4 files now.")),
            "{steps}"
        );
    }
    let many = with_files((0..SELECTED_MAX + 50).map(|number| number.to_string()));
    let expected = "This deletes 2000 of 2050 files now, and 50 more in the following runs.";
    assert_eq!(deleted(&many, "select; delete").unwrap(), expected);
}

#[test]
fn only_a_scan_between_selection_and_delivery_clears_imported_files() {
    let step = |kind: &str| {
        let settings = match kind {
            "scan" => json!({"type": kind, "scanner": "clam"}),
            "send" => json!({"type": kind, "site": "host"}),
            _ => json!({"type": kind}),
        };
        crate::step_of(&serde_json::from_value::<StepChange>(settings).unwrap()).unwrap()
    };
    for (route, expected) in
        [("select send", true), ("select send scan", true), ("scan select send", true), ("select scan send", false)]
    {
        assert_eq!(passes_unscanned(&route.split(' ').map(step).collect::<Vec<_>>()), expected, "{route}");
    }
}

#[test]
fn a_retention_rule_leaves_the_files_that_await_another_schedule() {
    let mut state = with_files([]);
    let upgrade = state.use_formats(Release::newest(), "test", 1);
    let paying = PutKindRoute {
        account: ann(),
        kind: KindPattern::parse("file.scheduled.pay").unwrap(),
        steps: steps("schedule every=1h paused; select folder=in; send site=bank; delete"),
        lane: None,
        priority: None,
        expected_version: None,
    };
    state.apply(&upgrade).unwrap();
    state.apply(&Command::Routes(paying)).unwrap();
    store(&mut state, ["in/pay", "old/note"].map(str::to_owned));

    let rule = steps("schedule every=1h; select recursive older_than=3d; delete");
    let Some(StepChange::Select(step)) = StepChange::of(&rule[1]) else { panic!() };
    for (when_in_doubt, expected) in [("deliver", &["in/pay", "old/note"][..]), ("ask", &["old/note"])] {
        let name = parameter_names::WHEN_IN_DOUBT.to_owned();
        let change =
            ParameterChange { name, node: None, value: Some(when_in_doubt.to_owned()), expected_version: None };
        state.apply(&Command::set_parameter(change, String::new(), 1)).unwrap();
        let selection = selected(&state, &ann(), &step, &rule, &Placeholders::default(), 10 * 86_400_000).unwrap();
        assert_eq!(paths(&selection), expected);
        assert_eq!(selection.left_out.is_some(), when_in_doubt == "ask");
    }
}
