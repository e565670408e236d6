//! During an upgrade, nothing is written that the previous release cannot read.

use crate::common::*;
use flotilla_model::*;

/// Three members with these versions. An empty version means that the member has never run.
fn cluster(versions: [&str; 3]) -> State {
    let mut state = three_nodes();
    for (node, version) in (1..).zip(versions) {
        let mut command = started(node, 10 + node);
        if let Command::Members(NodeStarted(NodeStarted { version: own, .. })) = &mut command {
            *own = version.to_owned();
        }
        state.apply(&command).unwrap();
    }
    state
}

fn with_parameter(mut state: State, name: &str, value: &str) -> State {
    let mut command = set(name, 0);
    if let Command::Parameters(SetParameters {
        changes: ParameterChanges::One(ParameterChange { value: own, .. }),
        ..
    }) = &mut command
    {
        *own = Some(value.to_owned());
    }
    state.apply(&command).unwrap();
    state
}

fn with_formats(versions: [&str; 3], release: &str) -> State {
    with_parameter(cluster(versions), parameter_names::FORMATS, release)
}

const SET_BACK: Command = Command::SetClockBack { now_ms: CREATED_MS, by_ms: 1 };

fn snapshot_head(state: &State) -> SnapshotHead {
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    assert_eq!(State::decode_snapshot(&mut bytes.as_slice()).unwrap().digest(), state.digest());
    *bytes.first_chunk().unwrap()
}

#[test]
fn the_formats_follow_their_parameter_and_survive_a_snapshot() {
    let mut state = cluster(["0.11.0"; 3]);
    for release in [Release::PREVIOUS, Release::newest()] {
        state = with_parameter(state, parameter_names::FORMATS, &release.to_string());
        let read = State::decode_snapshot(&mut crate::snapshots::encoded(&state).as_slice()).unwrap();
        assert_eq!([state.formats(), read.formats()], [release; 2]);
    }
}

#[test]
fn commands_of_the_previous_release_do_not_wait_for_the_end_of_an_upgrade() {
    let with_setting = |setting| {
        Command::Partners(PutAccount(PutAccount { settings: vec![setting], ..PutAccount::new(name("a"), CREATED_MS) }))
    };
    let old = [
        SET_BACK,
        with_setting(StoredSetting::UnroutedFiles(None)),
        set(parameter_names::STORE_FAULT, 1),
        account("c"),
    ];
    let during = with_formats(["0.10.0", "0.11.0", "0.11.0"], "0.10");
    for command in &old {
        assert_eq!(during.check_formats(&attributed("password", command)), Ok(()), "{command:?}");
    }
}

#[test]
fn a_rejection_names_the_nodes_to_upgrade_or_the_command_to_run() {
    let refusal = |older: &[&str]| {
        let older = older.iter().map(ToString::to_string).collect();
        Rejection::FeatureNotActive { feature: "links".to_owned(), release: "0.10".to_owned(), older }.to_string()
    };
    let mixed = refusal(&["node2 runs 0.9.0", "node3 has not started yet"]);
    assert!(mixed.contains("node2 runs 0.9.0, node3 has not started yet; upgrade"), "{mixed}");
    let upgraded = refusal(&[]);
    assert!(upgraded.contains("all nodes are upgraded, so finish it with 'flotilla upgrade finish'"), "{upgraded}");
}

#[test]
fn a_member_is_older_until_it_has_started_with_the_release() {
    let older = |versions| cluster(versions).members_before(Release::parse("0.10").unwrap()).count();
    assert_eq!(older(["0.10.0", "0.9.0", ""]), 2);
    assert_eq!(older(["0.10.0", "0.10.1", "1.0.0"]), 0);
}

#[test]
fn snapshots_use_the_format_that_all_nodes_can_read() {
    let heads =
        ["0.2", "0.8", "0.9", "0.10", "0.11"].map(|release| snapshot_head(&with_formats(["0.11.0"; 3], release)));
    assert_eq!(heads.map(|head| head[8]), [24, 24, 24, 32, 43]);
    assert_eq!(heads.map(State::is_outdated_snapshot), [true, true, true, false, false]);
    assert!(State::is_outdated_snapshot(*include_bytes!("../golden/snapshot-v16.bin").first_chunk().unwrap()));
}

#[test]
fn releases_are_compared_numerically() {
    let release = |text: &str| Release::parse(text).unwrap();
    assert!(release("0.10.0") > release("0.9.7") && release("1.0.0") > release("0.10"));
    assert_eq!(release("0.2.1").to_string(), "0.2");
    assert_eq!([Release::parse(""), Release::parse("1"), Release::parse("next.1")], [None; 3]);
    assert_eq!(release(&Release::newest().to_string()), Release::newest());
    assert_eq!(Release::newest().missing_features().count(), 0);
    assert_eq!(release(env!("CARGO_PKG_VERSION")), Release::newest());
    assert!(Release::PREVIOUS < Release::newest());
}

#[test]
fn outdated_formats_are_raised_to_those_of_the_previous_release() {
    assert!(!State::default().is_outdated() && State::default().raising_commands(1).is_empty());
    let mut first = three_nodes();
    first.apply(&stored("a", "in/x", 1, 1)).unwrap();
    let after_events = (first.queue.events().last().unwrap().id.0 + 1).to_string();
    let marked = with_parameter(first.clone(), parameter_names::QUOTED_KEYS_FROM, "0");
    let eighth = with_parameter(marked.clone(), parameter_names::FORMATS, "0.8");
    let ninth = with_parameter(marked.clone(), parameter_names::FORMATS, "0.9");
    for (mut state, formats, quoted_from) in
        [(first, "0.1", &*after_events), (marked, "0.2", "0"), (eighth, "0.8", "0"), (ninth, "0.9", "0")]
    {
        assert_eq!((state.is_outdated(), state.formats().to_string().as_str()), (true, formats));
        let commands = state.raising_commands(CREATED_MS + 1);
        for command in &commands {
            assert_eq!(state.check_formats(command), Ok(()));
            state.apply(command).unwrap();
        }
        assert_eq!((state.is_outdated(), state.formats()), (false, Release::PREVIOUS));
        assert_eq!(state.parameters.effective(parameter_names::QUOTED_KEYS_FROM, None).unwrap().value, quoted_from);
        assert!(state.raising_commands(CREATED_MS + 2).is_empty() && state.folder_exists(&name("a"), "in"));
        assert!(state.has_raised_formats());
        assert_eq!(state.audit.rows().last().unwrap().1.origin.who, "first start");
        state.check_invariants().unwrap();
        // A second primary may propose the same commands after the upgrade is finished.
        state.apply(&state.use_formats(Release::newest(), "ada", CREATED_MS + 2)).unwrap();
        assert!(commands.iter().all(|command| state.apply(command).is_err()));
        assert_eq!((state.formats(), state.has_raised_formats()), (Release::newest(), false));
    }
}
