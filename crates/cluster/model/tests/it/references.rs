//! An item stays while something names it, and a later account of the same name inherits nothing.

use flotilla_model::*;
use flotilla_model::{configuration, runs};

use crate::automation::{action, apply, arrives, change, cluster, failed, operate, route, service};
use crate::common::*;

fn step(kind: ActionKind, settings: &str) -> Step {
    Step::Action { kind, settings: settings.to_owned() }
}

fn publish_to(account: &str) -> Step {
    Step::Publish { account: name(account), folder: String::new(), replaces: false }
}

fn remove_b() -> Command {
    RemoveAccount { name: name("b") }.into()
}

fn shared(steps: Vec<Step>) -> Command {
    let (kind, route) = (KindPattern::parse("file.received.all").unwrap(), Route { steps, ..Route::default() });
    let change =
        SharedRouteChange::Put { kind, route, groups: Vec::new(), accounts: vec![name("a")], expected_version: None };
    ChangeSharedRoutes { change, now_ms: CREATED_MS }.into()
}

fn integration(kind: &str, settings: &str) -> Command {
    let integration = Integration { kind: kind.to_owned(), settings: settings.to_owned(), ..Integration::default() };
    Command::Integrations(PutIntegration {
        name: name("other"),
        integration,
        expected_version: None,
        now_ms: CREATED_MS,
    })
}

#[test]
fn a_removal_is_refused_and_names_the_user() {
    let site = || Command::Integrations(RemoveIntegration { name: name("site"), expected_version: None });
    let variable = crate::account_settings::with("a", vec![StoredSetting::Variables(vec!["hub=site".to_owned()])]);
    let to_b = || step(ActionKind::Move, r#"{"account":"b"}"#);
    for (users, removal, named) in [
        (vec![route("a", "file.received", vec![publish_to("b")])], remove_b(), "the route of a puts"),
        (vec![route("a", "file.received.pay", vec![to_b()])], remove_b(), "the route pay of a"),
        (
            vec![route("a", "file.scheduled.s", vec![action(ActionKind::Schedule), to_b()])],
            remove_b(),
            "the schedule s of a",
        ),
        (vec![shared(vec![to_b()])], remove_b(), "the shared route all"),
        (vec![integration("as2-partner", r#"{"as2-partner":{"account":"b"}}"#)], remove_b(), "AS2 partner other"),
        (vec![shared(vec![step(ActionKind::Send, r#"{"site":"site"}"#)])], site(), "the shared route all"),
        (
            vec![variable, shared(vec![step(ActionKind::Send, r#"{"site":"{partner.hub}"}"#)])],
            site(),
            "variable of the account a",
        ),
        (vec![integration("store", r#"{"store":{"site":"site"}}"#)], site(), "the store other"),
        (
            vec![
                crate::account_settings::group("g", vec![]),
                integration("directory", r#"{"partners":[{"group":"g"}]}"#),
            ],
            Command::Partners(RemovePartnerGroup { name: name("g"), expected_version: None }),
            "the integration other",
        ),
    ] {
        let mut state = cluster(vec![Step::CHECKSUM]);
        apply(&mut state, users);
        let refusal = state.apply(&removal).unwrap_err().to_string();
        assert!(refusal.contains(named), "{named}: {refusal}");
    }
}

#[test]
fn own_routes_and_similar_names_do_not_keep_an_account() {
    let mut state = cluster(vec![step(ActionKind::Move, r#"{"account":"bb","folder":"b"}"#)]);
    apply(&mut state, [route("b", "file.received", vec![publish_to("b")]), remove_b()]);
}

#[test]
fn a_reference_that_an_earlier_release_left_is_found() {
    let mut state = three_nodes();
    apply(&mut state, [remove_b()]);
    assert_eq!(
        configuration::missing_accounts(&state)[&name::<AccountName>("b")].to_string(),
        "the route of a puts files into it"
    );
    let upgrade = state.use_formats(Release::newest(), "test", CREATED_MS);
    apply(&mut state, [upgrade]);
    let password =
        Some(Password::Directory(DirectoryPerson { directory: name("corp"), id: "1".to_owned(), is_gone: false }));
    let first_login = Command::Partners(PutAccount(PutAccount { password, ..PutAccount::new(name("b"), CREATED_MS) }));
    assert!(matches!(state.apply(&first_login), Err(Rejection::Partners(AccountNamed { .. }))));
}

#[test]
fn a_failed_event_and_an_old_version_do_not_mean_a_later_account() {
    let mut state = cluster(Vec::new());
    let save = |steps| attributed("password", &route("a", "file.received", steps));
    apply(&mut state, [save(vec![publish_to("b")])]);
    let event = arrives(&mut state, "x", 1);
    ended(&mut state, event, failed());
    let (owner, old) = (name("a"), state.queue.events().get(&event).unwrap().clone());
    let is_later = |state: &State, route: &Route| {
        configuration::is_later_account(state, &name("b"), Some(&owner), route, old.created_ms)
    };
    apply(&mut state, [save(vec![Step::CHECKSUM]), account("b")]);
    assert!(!is_later(&state, &old.route), "a change does not make it another account");
    assert_eq!(
        configuration::pending_users(&state, "b", true).to_string(),
        format!("event {event} of a (dead) still needs it")
    );
    apply(&mut state, [remove_b(), account("b")]);
    assert!(is_later(&state, &old.route));
    apply(&mut state, [save(vec![publish_to("b")]), account("b")]);
    assert!(
        !is_later(&state, state.routes.file_routes().get(&owner).unwrap()),
        "the route was saved for the new account"
    );
}

#[test]
fn a_waiting_request_is_stale_once_its_receiver_is_another_account() {
    let mut state = cluster(vec![Step::CHECKSUM]);
    let by = |who: &str, command: &Command| Command::Attributed {
        origin: Origin { who: who.to_owned(), remote: String::new() },
        credential: "password".to_owned(),
        command: EncodedCommand::new(command),
        now_ms: CREATED_MS,
    };
    let policy = ApprovalPolicy { kinds: ChangeKind::ALL.into_iter().collect(), lifetime_s: 3600 };
    apply(&mut state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    apply(&mut state, [by("ada", &Command::ChangeApprovals(ApprovalChange::SetPolicy(Some(policy))))]);
    let held = state.apply(&by("ada", &route("a", "file.received", vec![publish_to("b")])));
    let Ok(Outcome::AwaitsApproval { request, .. }) = held else { panic!("{held:?}") };
    assert!(configuration::pending_users(&state, "b", true).to_string().starts_with(&format!("request {request}")));
    let approval = by("bob", &Command::ChangeApprovals(ApprovalChange::Approve { request }));
    assert!(state.clone().apply(&approval).is_ok());
    apply(&mut state, [remove_b(), account("b")]);
    assert_eq!(state.apply(&approval), Err(Rejection::Approval(ApprovalRefusal::Stale { request })));
}

#[test]
fn the_fault_of_a_file_lasts_until_the_next_attempt() {
    let mut state = cluster(vec![action(ActionKind::Decrypt), Step::OnFailure, action(ActionKind::Notify)]);
    apply(&mut state, [service("mail")]);
    let event = arrives(&mut state, "x", 1);
    let told = |state: &State| runs::file_fault(state, event).map_or(FileFault::OURS, FileFault::sentence);
    change(&mut state, event, RunChange::NoteFault { fault: FileFault::NotEncrypted });
    assert_eq!(runs::file_fault(&state, event), None, "the run has not failed yet");
    ended(&mut state, event, failed());
    assert_eq!(runs::file_fault(&state, event), Some(FileFault::NotEncrypted));
    claimed(&mut state, 1, 1);
    ended(&mut state, event, WorkEnd::Done);
    assert_eq!((state_name(&state, event), told(&state)), ("dead", FileFault::NotEncrypted.sentence()));
    apply(&mut state, [operate(event, EventAction::Retry { steps: None })]);
    claimed(&mut state, 1, 1);
    ended(&mut state, event, failed());
    assert_eq!(told(&state), FileFault::OURS);
}

#[test]
fn only_a_step_behind_a_send_fails_after_a_delivery() {
    let send = action(ActionKind::Send);
    let mut state = cluster(vec![Step::CHECKSUM, send, Step::CHECKSUM]);
    let event = arrives(&mut state, "pay", 1);
    let run = state.queue.events().get(&event).unwrap();
    assert_eq!([0, 1, 2].map(|index| runs::fails_after_delivery(&state, run, index)), [false, false, true]);
}

#[test]
fn a_webhook_whose_condition_was_met_counts_as_a_delivery() {
    let when = Step::When { selector: Box::default(), settings: "{}".to_owned() };
    let webhook = Step::Webhook(Webhook { url: "http://erp/".to_owned(), ..Webhook::default() });
    let mut state = cluster(vec![action(ActionKind::Read), when, webhook, Step::CHECKSUM]);
    let event = arrives(&mut state, "pay", 1);
    assert!(runs::fails_after_delivery(&state, state.queue.events().get(&event).unwrap(), 3));
}
