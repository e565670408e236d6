//! During an upgrade, nothing is written that the previous release cannot read.

use crate::common::*;
use flotilla_model::*;

/// Three members with these versions. An empty version means that the member has never run.
fn cluster(versions: [&str; 3]) -> State {
    let mut state = three_nodes();
    for (node, version) in (1..).zip(versions) {
        let mut command = started(node, 10 + node);
        if let Command::NodeStarted(NodeStarted { version: own, .. }) = &mut command {
            *own = version.to_owned();
        }
        state.apply(&command).unwrap();
    }
    state
}

fn with_parameter(mut state: State, name: &str, value: &str) -> State {
    let mut command = set(name, 0);
    if let Command::SetParameters { changes: ParameterChanges::One(ParameterChange { value: own, .. }), .. } =
        &mut command
    {
        *own = Some(value.to_owned());
    }
    state.apply(&command).unwrap();
    state
}

fn order() -> Command {
    let change = AcmeChange::Configure(crate::acme::settings(true));
    Command::ChangeAcmeCertificate { alias: "site".to_owned(), change, now_ms: CREATED_MS }
}

fn webhook() -> Step {
    let authorities_pem = Some("PEM".to_owned());
    Step::Webhook(Webhook { url: "https://x/".to_owned(), key: None, timeout_ms: 9, idempotent: true, authorities_pem })
}

fn snapshot_version(state: &State) -> u8 {
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    assert_eq!(State::decode_snapshot(&mut bytes.as_slice()).unwrap().digest(), state.digest());
    bytes[8]
}

#[test]
fn new_features_require_a_finished_upgrade() {
    let retry = |steps| Command::ChangeEvents {
        events: vec![EventId(1)],
        action: EventAction::Retry { steps: Some(steps) },
        now_ms: CREATED_MS,
    };
    let result = WorkResult {
        event: EventId(1),
        attempt: 1,
        worker: WorkerId(1),
        steps: Vec::new(),
        end: WorkEnd::Postponed { reason: "later".to_owned(), delay_ms: 1 },
    };
    let complete =
        Command::Complete { node: NodeId(1), session: SessionId(1), results: vec![result], now_ms: CREATED_MS };
    let route = |steps| Command::put_file_route(name("a"), steps);
    let new =
        [order(), route(vec![webhook()]), retry(vec![webhook()]), complete, set(parameter_names::QUOTED_KEYS_FROM, 1)];
    let old = [route(vec![Step::CHECKSUM]), retry(vec![Step::CHECKSUM]), set("Files.replicas", 2), account("c")];
    let during = cluster(["0.1.0", "0.2.0", "0.2.0"]);
    let after = with_parameter(cluster(["0.2.0"; 3]), parameter_names::FORMATS, "0.2");
    for command in &new {
        for command in [command, &attributed("password", command)] {
            assert!(matches!(during.check_formats(command), Err(Rejection::FeatureNotActive { .. })), "{command:?}");
            assert_eq!(after.check_formats(command), Ok(()));
        }
    }
    for command in &old {
        assert_eq!(during.check_formats(&attributed("password", command)), Ok(()), "{command:?}");
    }
}

#[test]
fn a_rejection_names_the_nodes_to_upgrade_or_the_command_to_run() {
    let refusal = |versions| cluster(versions).check_formats(&order()).unwrap_err().to_string();
    let mixed = refusal(["0.2.0", "0.1.0", ""]);
    assert!(mixed.contains("node2 runs 0.1.0, node3 has not started yet; upgrade"), "{mixed}");
    let upgraded = refusal(["0.2.0", "0.2.1", "1.0.0"]);
    assert!(upgraded.contains("all nodes are upgraded, so finish it with 'flotilla upgrade finish'"), "{upgraded}");
}

#[test]
fn snapshots_use_the_format_that_all_nodes_can_read() {
    let state = cluster(["0.1.0", "0.2.0", "0.2.0"]);
    assert_eq!(snapshot_version(&state), 9);
    assert_eq!(snapshot_version(&with_parameter(state.clone(), parameter_names::FORMATS, "0.2")), 10);
    // The first 0.2 release switched to its formats without that parameter.
    assert_eq!(snapshot_version(&with_parameter(state.clone(), parameter_names::QUOTED_KEYS_FROM, "0")), 10);
    let mut with_rows = state;
    with_rows.apply(&order()).unwrap();
    assert_eq!(snapshot_version(&with_rows), 10, "nothing is left out");
}

#[test]
fn releases_are_compared_numerically() {
    let release = |text| Release::parse(text).unwrap();
    assert!(release("0.10.0") > release("0.9.7") && release("1.0.0") > release("0.10"));
    assert_eq!(release("0.2.1").to_string(), "0.2");
    assert_eq!([Release::parse(""), Release::parse("1"), Release::parse("next.1")], [None; 3]);
    assert_eq!(release(&Release::newest().to_string()), Release::newest());
    assert_eq!(Release::newest().missing_features().count(), 0);
    assert!(Release::OLDEST.missing_features().count() > 3);
}

#[test]
fn a_route_that_converts_text_waits_for_the_upgrade() {
    let steps = vec![Step::Action { kind: flotilla_model::ActionKind::Convert, settings: "{}".to_owned() }];
    let command = Command::put_file_route(name("a"), steps);
    assert_eq!(command.feature(), Some(Feature::TextSteps));
    assert!(!Release::parse("0.8").unwrap().has(Feature::TextSteps));
}

#[test]
fn a_route_needs_the_latest_feature_of_any_of_its_steps() {
    let publish = Step::Publish { account: name("b"), folder: String::new(), replaces: true };
    let mut steps = vec![publish, Step::Checksum { reads_file: true }, Step::CHECKSUM];
    for _ in 0..steps.len() {
        steps.rotate_left(1);
        let command = Command::put_file_route(name("a"), steps.clone());
        assert_eq!(command.feature(), Some(Feature::ChecksumOfFile), "{steps:?}");
    }
}
