//! A large batch is drafted in steps, and its result does not depend on them.

use flotilla_model::configuration;
use flotilla_model::parameter_names::{AUDIT_RETENTION, AUDIT_WHEN_FULL, MAX_AUDIT_RECORDS};
use flotilla_model::*;

use crate::account_settings::{group, with};
use crate::audit::reloaded;
use crate::automation::{action, route, service};
use crate::batches::{stage, upgraded};
use crate::common::{CREATED_MS, account, attributed, kind_route, name, stored};
use crate::ssh::{login_with_key, put_key};

pub(crate) fn large_batch() -> Vec<Command> {
    let names = (0..170).map(|number| format!("p{number}"));
    names.flat_map(|one| [account(&one), put_key(&one, "key", "label"), kind_route(&one, "order.*", None)]).collect()
}

fn next_step(state: &State, commit: &Command) -> Option<Command> {
    let Command::Attributed { origin, credential, command, .. } = commit else { return None };
    configuration::next_draft_step(state, &command.decode()?, origin, credential)
}

fn draft(state: &mut State, commit: &Command) {
    let digest = state.digest();
    assert!(next_step(state, commit).is_some());
    while let Some(step) = next_step(state, commit) {
        assert_eq!(state.apply(&step), Ok(Outcome::Done));
    }
    assert_eq!(state.digest(), digest, "a draft changes nothing");
}

fn number(of: &str, entry: &str) -> Command {
    let settings = vec![StoredSetting::Variables(vec![entry.to_owned()])];
    Command::Partners(PutAccount(PutAccount { settings, ..PutAccount::new(name(of), CREATED_MS) }))
}

#[test]
fn the_position_of_a_draft_grows_until_a_change_restarts_it() {
    let mut state = upgraded();
    let commit = stage(&mut state, &large_batch(), 1);
    let mut positions = Vec::new();
    while let Some(step) = next_step(&state, &commit) {
        state.apply(&step).unwrap();
        positions.push(configuration::draft_position(&state));
    }
    assert!(positions.is_sorted_by(|earlier, later| earlier < later), "{positions:?}");

    state.apply(&account("other")).unwrap();
    let step = next_step(&state, &commit).unwrap();
    state.apply(&step).unwrap();
    assert_eq!(configuration::draft_position(&state), positions[0]);
}

#[test]
fn a_node_that_has_lost_its_draft_reaches_the_same_state() {
    let mut drafted = upgraded();
    drafted.apply(&put_key("a", "one", "label")).unwrap();
    let commit = stage(&mut drafted, &large_batch(), 1);
    draft(&mut drafted, &commit);
    let row = RecordOperation { operation: "route.test".to_owned(), subject: String::new(), before: None, after: None };
    for (meanwhile, keeps_draft) in [
        (stored("a", "file", 1, 1), true),
        (login_with_key(), true),
        (Command::Tick { now_ms: CREATED_MS + 1000 }, true),
        (attributed("password", &Command::Audit(row)), false),
        (put_key("a", "one", "other label"), false),
        (account("other"), false),
    ] {
        let mut state = drafted.clone();
        state.apply(&meanwhile).unwrap();
        assert_eq!(next_step(&state, &commit).is_none(), keeps_draft, "{meanwhile:?}");
        let mut snapshot = Vec::new();
        state.encode_snapshot(&mut snapshot).unwrap();
        let mut restarted = State::decode_snapshot(&mut snapshot.as_slice()).unwrap();
        state.apply(&commit).unwrap();
        restarted.apply(&commit).unwrap();
        assert_eq!(state.digest(), restarted.digest(), "{meanwhile:?}");
        state.check_invariants().unwrap();
    }
}

#[test]
fn a_draft_has_the_effects_of_its_single_commands() {
    let mut state = upgraded();
    let session = OpenPartnerSession {
        id: LoginSessionId(1),
        account: name("a"),
        account_version: state.partners.accounts().get(&name("a")).unwrap().version,
        expires_ms: CREATED_MS + 60_000,
        remote: String::new(),
        user_agent: String::new(),
        now_ms: CREATED_MS,
    };
    let lock_out = PutAccount { enabled: Some(false), ..PutAccount::new(name("a"), CREATED_MS) };
    let mut commands = large_batch();
    commands.push(Command::Partners(PutAccount(lock_out)));
    let mut single = state.clone();
    for command in &commands {
        single.apply(&attributed("password", command)).unwrap();
    }
    let commit = stage(&mut state, &commands, 1);
    draft(&mut state, &commit);
    state.apply(&Command::Partners(OpenPartnerSession(session))).unwrap();
    // A command that the draft had left to the commit would get this time.
    state.apply(&Command::Tick { now_ms: CREATED_MS + 1000 }).unwrap();
    state.apply(&commit).unwrap();

    assert!(state.partners.sessions().is_empty());
    assert!(state.partners.accounts().iter().eq(single.partners.accounts().iter()));
    assert!(state.partners.ssh_keys().iter().eq(single.partners.ssh_keys().iter()));
    assert!(state.routes.versions().iter().eq(single.routes.versions().iter()));
    assert!(state.audit.values().take(single.audit.len()).eq(single.audit.values()));
}

#[test]
fn a_rejection_after_the_draft_changes_nothing() {
    let mut state = upgraded();
    let mut commands = large_batch();
    commands.push(RemoveAccount { name: name("a") }.into());
    let commit = stage(&mut state, &commands, 1);
    draft(&mut state, &commit);
    state.apply(&stored("a", "file", 1, 1)).unwrap();
    let digest = state.digest();
    assert!(matches!(state.apply(&commit), Err(Rejection::Configuration(BatchRefused { .. }))));
    assert_eq!(state.digest(), digest);
}

#[test]
fn a_pruning_file_is_settled_in_steps_and_notices_a_change_by_hand() {
    let mut state = upgraded();
    let mut commands = large_batch();
    commands.push(RemoveAccount { name: name("a") }.into());
    let mut after = state.clone();
    for command in &commands {
        after.apply(command).unwrap();
    }
    let settlement = configuration::settlement(&state, &after, &commands, Default::default());
    commands.extend(settlement);

    let mut changed = state.clone();
    changed.apply(&attributed("password", &put_key("a", "one", "label"))).unwrap();
    let commit = stage(&mut changed, &commands, 1);
    draft(&mut changed, &commit);
    assert!(matches!(changed.apply(&commit), Err(Rejection::Configuration(BatchRefused { .. }))));

    let commit = stage(&mut state, &commands, 1);
    draft(&mut state, &commit);
    assert!(configuration::draft_position(&state) > 510 + 340 + 510, "the commands, the items and the audit rows");
    let mut restarted = reloaded(&state);
    state.apply(&commit).unwrap();
    restarted.apply(&commit).unwrap();
    assert_eq!(state.digest(), restarted.digest());
}

#[test]
fn a_file_that_arrives_during_the_draft_does_not_reach_the_successor() {
    let mut state = upgraded();
    state.apply(&number("a", "number=1")).unwrap();
    let mut commands = large_batch();
    commands.extend([number("a", "number=2"), number("p1", "number=1")]);
    let commit = stage(&mut state, &commands, 1);
    draft(&mut state, &commit);
    state.apply(&Command::Tick { now_ms: CREATED_MS + 1000 }).unwrap();
    state.apply(&commit).unwrap();
    let key = ReceiverKey::Variable("number=1".to_owned());
    let receiver = |since_ms| state.partners.find_receiver(None, &key, since_ms);
    assert!(matches!(receiver(CREATED_MS + 500), Err(ReceiverError::TakenOver { .. })));
    assert!(receiver(CREATED_MS + 1001).is_ok());
}

pub(crate) fn share_of_a() -> Command {
    group("dealers", vec![StoredSetting::SharedFolders(vec![crate::shared_folders::shared("box", "a", "prices")])])
}

#[test]
fn schedules_shares_and_removals_are_drafted_and_start_with_the_commit() {
    let mut state = upgraded();
    for command in [service("site"), group("former", Vec::new())] {
        state.apply(&command).unwrap();
    }
    let kind = KindPattern::parse("file.scheduled.s").unwrap();
    let steps = vec![action(ActionKind::Schedule)];
    let change = SharedRouteChange::Put {
        kind: kind.clone(),
        route: Route { steps: steps.clone(), ..Route::default() },
        groups: vec![name("dealers")],
        accounts: vec![name("p1")],
        expected_version: None,
    };
    let mut commands = large_batch();
    commands.extend([
        share_of_a(),
        Command::Routes(ChangeSharedRoutes { change, now_ms: CREATED_MS }),
        with("p2", vec![StoredSetting::Groups(vec![name("dealers")])]),
        route("p3", kind.as_str(), steps),
        Command::Partners(RemovePartnerGroup { name: name("former"), expected_version: None }),
        Command::Integrations(RemoveIntegration { name: name("site"), expected_version: None }),
        account("last"),
    ]);
    let commit = stage(&mut state, &commands, 1);
    draft(&mut state, &commit);
    state.apply(&Command::Tick { now_ms: CREATED_MS + 1000 }).unwrap();
    let mut restarted = reloaded(&state);
    state.apply(&commit).unwrap();
    restarted.apply(&commit).unwrap();

    assert_eq!(state.digest(), restarted.digest());
    state.check_invariants().unwrap();
    assert!(state.partners.accounts().get(&name("last")).unwrap().created_ms < state.clock_ms(), "it was drafted");
    for owner in ["p1", "p2", "p3"] {
        assert_eq!(state.schedule(&(name(owner), kind.clone())).unwrap().0.settled_ms, state.clock_ms(), "{owner}");
    }
    assert!(state.list_folder(&name("a"), "", None).any(|(entry, _)| entry == "prices"));
    assert!(!state.integrations.contains(&name("site")));
}

#[test]
fn a_file_that_takes_the_place_of_a_drafted_share_refuses_the_batch() {
    let mut state = upgraded();
    let mut commands = large_batch();
    commands.push(share_of_a());
    let commit = stage(&mut state, &commands, 1);
    draft(&mut state, &commit);
    state.apply(&stored("a", "prices", 1, 1)).unwrap();
    let digest = state.digest();
    assert!(matches!(state.apply(&commit), Err(Rejection::Configuration(BatchRefused { .. }))));
    assert_eq!(state.digest(), digest);
}

fn stage_import(state: &mut State, numbers: std::ops::Range<u32>) -> Command {
    let new = |number| NewAccount {
        name: name(&format!("p{number}")),
        password_hash: Some("$argon2id$".to_owned()),
        enabled: true,
        quota_bytes: None,
        quota_files: None,
        settings: Vec::new(),
        keys: Vec::new(),
    };
    let accounts: Vec<NewAccount> = numbers.map(new).collect();
    let (parts, commit) = NewAccount::commands(&accounts, 1, CREATED_MS).expect("the import fits");
    parts.iter().for_each(|part| assert_eq!(state.apply(part), Ok(Outcome::Done)));
    attributed("password", &commit)
}

#[test]
fn a_drafted_import_equals_small_imports() {
    let mut state = upgraded();
    let mut undrafted = state.clone();
    for numbers in [0..255, 255..510] {
        let commit = stage_import(&mut undrafted, numbers);
        undrafted.apply(&commit).unwrap();
    }
    let commit = stage_import(&mut state, 0..510);
    draft(&mut state, &commit);
    state.apply(&Command::Tick { now_ms: CREATED_MS + 1000 }).unwrap();

    let mut taken = state.clone();
    taken.apply(&account("P300")).unwrap();
    let digest = taken.digest();
    assert!(matches!(taken.apply(&commit), Err(Rejection::Partners(ImportRefused { .. }))));
    assert_eq!(taken.digest(), digest);

    let mut restarted = reloaded(&state);
    state.apply(&commit).unwrap();
    restarted.apply(&commit).unwrap();
    assert_eq!(state.digest(), restarted.digest());
    state.check_invariants().unwrap();
    assert!(state.partners.accounts().iter().eq(undrafted.partners.accounts().iter()));
    assert!(state.audit.values().eq(undrafted.audit.values()));
}

#[test]
fn the_plan_names_the_changes_for_which_uploads_wait() {
    let state = upgraded();
    let mut commands = large_batch();
    assert!(configuration::upload_waits(&state, &commands).is_empty());
    commands.extend([RemoveAccount { name: name("a") }.into(), account("last")]);
    assert!(configuration::upload_waits(&state, &commands).concat().contains("(2 of 512)"));
    assert!(configuration::upload_waits(&state, &commands[500..]).is_empty());
}

#[test]
fn invitations_move_behind_the_drafted_commands() {
    let invitation = Command::Grants(Invite {
        account: name("p0"),
        login: name("p0"),
        language: String::new(),
        lifetime_ms: 1000,
        by: "ada".to_owned(),
        now_ms: CREATED_MS,
    });
    let mut commands = large_batch();
    commands.insert(1, invitation.clone());
    configuration::order_for_draft(&upgraded(), &mut commands);
    assert_eq!(commands.pop(), Some(invitation));
    assert_eq!(commands, large_batch());
}

#[test]
fn a_new_address_of_a_site_leaves_the_other_changes_to_the_draft() {
    let mut state = upgraded();
    state.apply(&service("site")).unwrap();
    let urls = vec!["sftp://new.example".to_owned()];
    let integration = Integration { kind: "site".to_owned(), urls: urls.clone(), ..Integration::default() };
    let moved = Command::Integrations(PutIntegration {
        name: name("site"),
        integration,
        expected_version: None,
        now_ms: CREATED_MS,
    });
    let mut commands = large_batch();
    commands.insert(0, moved.clone());
    commands.push(RemoveAccount { name: name("a") }.into());
    configuration::order_for_draft(&state, &mut commands);
    assert_eq!(commands[510], moved, "the last command before the removal");

    commit_with_drafted_items(&mut state, commands);
    assert_eq!(state.integrations.get(&name("site")).unwrap().urls, urls);
}

fn parameter(name: &str, value: &str) -> Command {
    let value = Some(value.to_owned());
    let change = ParameterChange { name: name.to_owned(), node: None, value, expected_version: None };
    Command::set_parameter(change, "ada".to_owned(), CREATED_MS)
}

/// Applies the commands of a file, and checks that its items are drafted and that a restarted node reaches the same state.
fn commit_with_drafted_items(state: &mut State, mut commands: Vec<Command>) {
    let mut after = state.clone();
    for command in &commands {
        after.apply(command).unwrap();
    }
    let settlement = configuration::settlement(state, &after, &commands, Default::default());
    commands.extend(settlement);
    let commit = stage(state, &commands, 1);
    draft(state, &commit);
    assert!(configuration::draft_position(state) > 510 + 340 + 510, "the commands, the items and the audit rows");

    let mut restarted = reloaded(state);
    state.apply(&commit).unwrap();
    restarted.apply(&commit).unwrap();
    assert_eq!(state.digest(), restarted.digest());
    state.check_invariants().unwrap();
}

#[test]
fn a_changed_feed_reader_and_a_shorter_retention_leave_the_other_changes_to_the_draft() {
    let mut state = upgraded();
    state.apply(&service("tracking")).unwrap();
    let position = state.tracking.feed_readers().get(&name("tracking")).copied();
    let urls = vec!["https://new.example".to_owned()];
    let integration = Integration { kind: "tracking".to_owned(), urls: urls.clone(), ..Integration::default() };
    let reader = PutIntegration { name: name("tracking"), integration, expected_version: None, now_ms: CREATED_MS };
    let early = vec![parameter(AUDIT_RETENTION, "8640000"), Command::Integrations(reader)];
    let mut commands = [early.clone(), large_batch()].concat();
    configuration::order_for_draft(&state, &mut commands);
    assert_eq!(commands, [large_batch(), early].concat());

    commit_with_drafted_items(&mut state, commands);
    assert_eq!(state.integrations.get(&name("tracking")).unwrap().urls, urls);
    assert_eq!(state.tracking.feed_readers().get(&name("tracking")).copied(), position);
    assert_eq!(state.parameters.audit_retention_s(), 8_640_000);
}

#[test]
fn changes_that_affect_the_audit_rows_of_their_batch_stay_first() {
    let state = upgraded();
    for first in [
        service("tracking"),
        parameter(AUDIT_RETENTION, "86400000"),
        parameter(AUDIT_WHEN_FULL, "refuse"),
        parameter(MAX_AUDIT_RECORDS, "500000"),
    ] {
        let mut commands = large_batch();
        commands.insert(0, first.clone());
        configuration::order_for_draft(&state, &mut commands);
        assert_eq!(commands[0], first);
    }
}

#[test]
fn a_final_limit_of_the_audit_log_leaves_the_other_items_to_the_draft() {
    let mut state = upgraded();
    let mut commands = large_batch();
    commands.push(parameter(MAX_AUDIT_RECORDS, "500000"));
    commit_with_drafted_items(&mut state, commands);
    assert_eq!(state.parameters.audit_rows_max(), 500_000);
}
