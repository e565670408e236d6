//! A batch makes all of its changes or none.

use flotilla_model::configuration;
use flotilla_model::*;

use crate::common::{CREATED_MS, account, attributed, kind_route, name, stored, three_nodes};

fn sample_items() -> Vec<FileItem> {
    use ConfigurationItem as Item;
    let items = [
        Item::Parameter("p".to_owned(), Some(NodeId(2))),
        Item::Integration(name("i")),
        Item::Group(name("g")),
        Item::Account(name("a")),
        Item::Route(None, KindPattern::parse("order.*").unwrap()),
        Item::Expectation(ExpectationKey { owner: ExpectationOwner::Group(name("g")), name: name("e") }),
        Item::Lane(LaneName::parse("l").unwrap()),
    ];
    let stated = Stated { secrets: true, ssh_keys: false };
    items
        .map(|item| FileItem { item, stated, seen: 3, overwrites: Some(vec![4]), undoes: Some("u".to_owned()) })
        .to_vec()
}

pub(crate) fn samples() -> Vec<Command> {
    let commands = vec![EncodedCommand::new(&RemoveAccount { name: name("a") }.into())];
    vec![
        Command::Configuration(StageBatch { batch: 7, part: 0, commands, now_ms: CREATED_MS }),
        Command::Configuration(CommitBatch { batch: 7, parts: 1, configuration: 9 }),
        Command::Configuration(SettleItems { items: sample_items() }),
        Command::Configuration(DraftBatch {
            batch: 7,
            parts: 1,
            origin: Origin { who: "a".to_owned(), remote: "r".to_owned() },
            credential: "c".to_owned(),
        }),
    ]
}

pub(crate) fn upgraded() -> State {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::newest(), "", CREATED_MS)).unwrap();
    state
}

fn partner(number: usize) -> Command {
    let settings = vec![StoredSetting::KeysOnly(true), StoredSetting::Notes("n".repeat(10_000))];
    Command::Partners(PutAccount(PutAccount { settings, ..PutAccount::new(name(&format!("p{number}")), CREATED_MS) }))
}

/// Stages the commands, and returns the final command as an administrator proposes it.
pub(crate) fn stage(state: &mut State, commands: &[Command], batch: u128) -> Command {
    let (parts, commit) = configuration::batch_of(state, commands, batch, CREATED_MS).unwrap();
    parts.iter().for_each(|part| assert_eq!(state.apply(part), Ok(Outcome::Done)));
    attributed("password", &commit)
}

#[test]
fn only_the_final_command_changes_the_configuration() {
    let mut state = upgraded();
    let commands: Vec<_> = (0..120).map(partner).chain([kind_route("p119", "order.*", None)]).collect();
    let (parts, commit) = configuration::batch_of(&state, &commands, 1, CREATED_MS).unwrap();
    let commit = attributed("password", &commit);
    assert!(parts.len() > 2 && parts.iter().all(|part| part.encoded_bytes() <= Command::BYTES_MAX));
    for part in &parts {
        assert_eq!(state.apply(&commit), Err(BatchIncomplete.into()));
        (0..2).for_each(|_| assert_eq!(state.apply(part), Ok(Outcome::Done)));
        assert_eq!((state.partners.accounts().len(), state.has_backlog()), (2, false));
    }
    // A node that restarts midway gets the parts from its snapshot.
    let mut snapshot = Vec::new();
    state.encode_snapshot(&mut snapshot).unwrap();
    let mut restarted = State::decode_snapshot(&mut snapshot.as_slice()).unwrap();
    for state in [&mut state, &mut restarted] {
        state.apply(&commit).unwrap();
        assert_eq!((state.partners.accounts().len(), state.routes.versions().len(), state.audit.len()), (122, 1, 122));
        assert_eq!(state.apply(&commit), Err(BatchIncomplete.into()), "the parts are gone");
        state.check_invariants().unwrap();
    }
    assert_eq!(state.digest(), restarted.digest());
}

#[test]
fn only_a_change_of_its_own_items_since_the_plan_rejects_the_batch() {
    let mut state = upgraded();
    let commit = stage(&mut state, &[partner(1)], 1);
    let mut changed = state.clone();
    changed.apply(&account("p1")).unwrap();
    assert_eq!(changed.apply(&commit), Err(ConfigurationChanged.into()));
    for unrelated in [account("other"), stored("a", "file", 1, 1), commit] {
        state.apply(&unrelated).unwrap();
    }
}

#[test]
fn the_removal_of_a_site_that_the_batch_names_rejects_it() {
    let mut state = upgraded();
    let integration = Integration { kind: Integration::SITE.to_owned(), ..Integration::default() };
    let site = Command::Integrations(PutIntegration {
        name: name("bank"),
        integration,
        expected_version: None,
        now_ms: CREATED_MS,
    });
    state.apply(&site).unwrap();
    let send = Step::Action { kind: ActionKind::Send, settings: r#"{"type":"send","site":"bank"}"#.to_owned() };
    let account = name("b");
    let kind = KindPattern::parse("file.received").unwrap();
    let route = Command::Routes(PutKindRoute {
        account,
        kind,
        steps: vec![send],
        lane: None,
        priority: None,
        expected_version: None,
    });
    let commit = stage(&mut state, &[route], 1);
    state.apply(&RemoveIntegration { name: name("bank"), expected_version: None }.into()).unwrap();
    assert_eq!(state.apply(&commit), Err(ConfigurationChanged.into()));
}

#[test]
fn during_an_upgrade_any_change_of_the_configuration_rejects_the_batch() {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::parse("0.9").unwrap(), "", CREATED_MS)).unwrap();
    let commit = stage(&mut state, &[partner(1)], 1);
    state.apply(&account("other")).unwrap();
    assert_eq!(state.apply(&commit), Err(ConfigurationChanged.into()));
}

#[test]
fn one_rejected_command_leaves_the_state_unchanged() {
    let mut state = upgraded();
    let removal = stage(&mut state, &[partner(1), Command::Partners(RemoveAccount { name: name("a") })], 1);
    let similar = stage(&mut state, &[partner(1), account("P1")], 2);
    let foreign =
        stage(&mut state, &[partner(1), Command::Administrators(RemoveAdministrator { name: name("root") })], 3);
    state.apply(&stored("a", "file", 1, 1)).unwrap();
    let before = state.digest();
    for commit in [removal, similar] {
        assert!(matches!(state.apply(&commit), Err(Rejection::Configuration(BatchRefused { .. }))));
    }
    assert_eq!(state.apply(&foreign), Err(Rejection::NestedCommand));
    assert_eq!(state.digest(), before);
}

#[test]
fn abandoned_parts_are_bounded_and_expire() {
    let mut state = upgraded();
    let mut untouched = state.clone();
    let commit = stage(&mut state, &[account("c")], 1);
    let mut crowded = state.clone();
    for state in [&mut state, &mut untouched] {
        state.apply(&Command::Tick { now_ms: CREATED_MS + 600_000 }).unwrap();
    }
    assert_eq!(state.digest(), untouched.digest());
    let commits: Vec<_> = (2..200).map(|batch| stage(&mut crowded, &[account("c")], batch)).collect();
    assert_eq!(crowded.apply(&commit), Err(BatchIncomplete.into()));
    crowded.apply(commits.last().unwrap()).unwrap();
}

#[test]
fn a_batch_is_refused_if_it_is_too_large() {
    let removals = vec![Command::Partners(RemoveAccount { name: name("a") }); Command::BATCH_REMOVALS_MAX + 1];
    assert!(matches!(
        configuration::batch_of(&upgraded(), &removals, 1, CREATED_MS),
        Err(Rejection::Configuration(BatchTooLarge { .. }))
    ));
}
