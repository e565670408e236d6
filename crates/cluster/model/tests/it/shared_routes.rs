//! Routes and schedules for many accounts, and the versions of routes.

use flotilla_model::*;

use crate::account_settings::{group, with};
use crate::automation::{action, apply, route};
use crate::common::*;

const FILES: &str = "file.received.all";
const NIGHTLY: &str = "file.scheduled.nightly";

fn log(message: &str) -> Step {
    Step::Log { message: message.to_owned() }
}

fn kind(text: &str) -> KindPattern {
    KindPattern::parse(text).unwrap()
}

fn changing(change: SharedRouteChange) -> Command {
    ChangeSharedRoutes { change, now_ms: CREATED_MS }.into()
}

fn share(of: &str, groups: &[&str], accounts: &[&str], steps: Vec<Step>) -> Command {
    changing(SharedRouteChange::Put {
        kind: kind(of),
        route: Route { steps, ..Route::default() },
        groups: groups.iter().map(|text| name(text)).collect(),
        accounts: accounts.iter().map(|text| name(text)).collect(),
        expected_version: None,
    })
}

fn remove(of: &str) -> Command {
    attributed("password", &changing(SharedRouteChange::Remove { kind: kind(of), expected_version: None }))
}

fn joins(account: &str, groups: &[&str]) -> Command {
    with(account, vec![StoredSetting::Groups(groups.iter().map(|text| name(text)).collect())])
}

/// `a` has a route of its own. `a` and `b` are in the group `banks`, and `c` is not.
fn partners() -> State {
    let mut state = three_nodes();
    let upgrade = state.use_formats(Release::newest(), "test", CREATED_MS);
    apply(&mut state, [upgrade, group("banks", vec![]), joins("a", &["banks"]), joins("b", &["banks"]), account("c")]);
    state
}

pub(crate) fn samples() -> [Command; 1] {
    [share(FILES, &["banks"], &["a"], vec![log("x")])]
}

/// Adds a row to each table of shared routes.
pub(crate) fn fill(state: &mut State) {
    apply(state, [attributed("password", &share(FILES, &["banks"], &["a"], vec![log("x")]))]);
}

/// The last step of the route that an upload starts.
fn last_step(state: &mut State, account: &str, file: &str, blob: u128) -> Option<Step> {
    apply(state, [stored(account, file, blob, 1)]);
    let event = state.transfers.last()?.1.event?;
    state.queue.events().get(&event)?.route.steps.last().cloned()
}

#[test]
fn own_routes_come_first_and_shared_routes_follow_in_name_order() {
    let mut state = partners();
    let selector = Box::new(Selector { names: vec!["*.csv".to_owned()], ..Selector::default() });
    let tables = vec![Step::When { selector, settings: "{}".to_owned() }, log("tables")];
    let routes = [share(FILES, &["banks"], &[], vec![log("all")]), share("file.received.1", &[], &["a", "b"], tables)];
    apply(&mut state, routes);
    assert_eq!(last_step(&mut state, "a", "x.csv", 1).unwrap().kind(), "webhook");
    assert_eq!(last_step(&mut state, "b", "x.csv", 2), Some(log("tables")));
    assert_eq!(last_step(&mut state, "b", "x.txt", 3), Some(log("all")));
    assert_eq!(last_step(&mut state, "c", "x.txt", 4), None);
    apply(&mut state, [joins("c", &["banks"]), joins("b", &[])]);
    assert_eq!(last_step(&mut state, "c", "y.txt", 5), Some(log("all")));
    assert_eq!(last_step(&mut state, "b", "y.txt", 6), None);
}

#[test]
fn a_used_group_stays_and_a_new_account_inherits_nothing_from_its_name() {
    let mut state = partners();
    apply(&mut state, [group("empty", vec![]), share(FILES, &["empty"], &["c"], vec![log("x")])]);
    let refused = state.apply(&RemovePartnerGroup { name: name("empty"), expected_version: None }.into());
    assert!(matches!(refused, Err(Rejection::Partners(GroupHasRoute { .. }))), "{refused:?}");
    apply(&mut state, [attributed("password", &route("c", "file.received", vec![log("own")]))]);
    apply(&mut state, [Command::Partners(RemoveAccount { name: name("c") }), account("c")]);
    assert_eq!(last_step(&mut state, "c", "x", 1), None);
    assert!(state.routes.versions().is_empty());
}

#[test]
fn a_batch_takes_accounts_off_shared_routes_like_its_single_commands() {
    let mut state = partners();
    let files = share(FILES, &[], &["c", "d", "e", "f"], vec![log("x")]);
    let nightly = share(NIGHTLY, &[], &["d", "e"], vec![action(ActionKind::Schedule)]);
    apply(&mut state, [account("d"), account("e"), account("f"), files, nightly]);
    let removal = |of: &str| Command::Partners(RemoveAccount { name: name(of) });
    let again = share(NIGHTLY, &[], &["d", "e"], vec![action(ActionKind::Schedule)]);
    let commands = [removal("c"), removal("d"), account("d"), again, removal("e")];
    let commit = crate::batches::stage(&mut state, &commands, 1);
    let mut single = state.clone();
    apply(&mut single, commands.iter().map(|command| attributed("password", command)));
    apply(&mut state, [commit]);

    let listed = |state: &State, of: &str| -> Vec<AccountName> {
        state.routes.shared_routes().get(&kind(of)).unwrap().accounts.keys().cloned().collect()
    };
    assert_eq!(listed(&state, FILES), [name::<AccountName>("f")]);
    assert_eq!(listed(&state, NIGHTLY), [name::<AccountName>("d")]);
    assert_eq!(state.routes.shared_routes().digest(), single.routes.shared_routes().digest());
    assert!(state.audit.values().take(single.audit.len()).eq(single.audit.values()));

    apply(&mut state, [removal("f")]);
    assert!(listed(&state, FILES).is_empty(), "a removal after the batch updates the route itself");
}

#[test]
fn a_shared_schedule_fires_once_for_each_account_from_the_time_it_applies() {
    let mut state = partners();
    let nightly = |accounts: &[&str]| share(NIGHTLY, &["banks"], accounts, vec![action(ActionKind::Schedule)]);
    let settled = |state: &State, of: &str| state.schedule(&(name(of), kind(NIGHTLY))).map(|(row, _)| row.settled_ms);
    let fire = |of: &str, after_ms| {
        Command::Routes(FireSchedule {
            account: name(of),
            kind: kind(NIGHTLY),
            firing: Firing::Due { after_ms, due_ms: after_ms + 5 },
            node: NodeId(1),
            now_ms: CREATED_MS,
        })
    };
    apply(&mut state, [account("d"), nightly(&[])]);
    let start_ms = state.clock_ms();
    assert!(state.routes.schedules().is_empty(), "saving does no work for each account");
    assert_eq!(state.schedule_keys().count(), 2);
    apply(&mut state, [fire("a", start_ms), fire("b", start_ms)]);
    assert_eq!(state.apply(&fire("a", start_ms)), Err(Rejection::ConditionFailed));
    assert!(matches!(state.apply(&fire("c", start_ms)), Err(Rejection::Routes(NoRoute { .. }))));

    // Neither a new member, a newly listed account nor a returning member has missed the earlier firings.
    let later_ms = start_ms + 1000;
    apply(&mut state, [joins("b", &[]), Command::Tick { now_ms: later_ms }]);
    assert_eq!(settled(&state, "b"), None);
    apply(&mut state, [joins("b", &["banks"]), joins("c", &["banks"]), nightly(&["d"])]);
    assert_eq!(
        ["a", "b", "c", "d"].map(|of| settled(&state, of).unwrap()),
        [start_ms + 5, later_ms, later_ms, later_ms]
    );

    // An account's own schedule hides the shared one, which takes over when the own one is removed.
    apply(&mut state, [route("a", NIGHTLY, vec![action(ActionKind::Schedule), log("own")])]);
    assert_eq!(state.schedule_keys().count(), 4);
    assert_eq!(state.schedule(&(name("a"), kind(NIGHTLY))).unwrap().1.steps.len(), 2);
    apply(&mut state, [route("a", NIGHTLY, vec![])]);
    assert_eq!(settled(&state, "a"), Some(later_ms));

    let forget = changing(SharedRouteChange::Forget { account: name("b"), kind: kind(NIGHTLY) });
    assert_eq!(state.apply(&forget), Err(Rejection::ConditionFailed));
    apply(&mut state, [remove(NIGHTLY), forget]);
    assert!(!state.routes.schedules().contains(&(name("b"), kind(NIGHTLY))));
}

#[test]
fn versions_are_bounded_and_outlive_a_removal() {
    let mut state = partners();
    let save =
        |of: &str, number: usize| attributed("password", &share(of, &["banks"], &[], vec![log(&number.to_string())]));
    apply(&mut state, (0..=ROUTE_VERSIONS_MAX).map(|number| save(FILES, number)).chain([remove(FILES)]));
    let versions = state.routes.versions_of(None, &kind(FILES));
    assert_eq!((versions.len(), &versions[0].route.steps[0]), (ROUTE_VERSIONS_MAX, &log("1")));
    assert_eq!(versions[0].saved_by.as_deref(), Some("ada"));
    for number in 0..REMOVED_ROUTES_MAX {
        let of = format!("file.received.{number}");
        apply(&mut state, [save(&of, 0), remove(&of)]);
    }
    assert!(state.routes.versions_of(None, &kind(FILES)).is_empty());
    assert_eq!(state.routes.versions().len(), REMOVED_ROUTES_MAX);

    // A route from before the upgrade becomes the first version.
    apply(&mut state, [attributed("password", &route("a", "file.received", vec![log("new")]))]);
    let versions = state.routes.versions_of(Some(&name("a")), &kind("file.received"));
    let shown: Vec<_> = versions.iter().map(|row| (row.route.steps.len(), row.saved_by.is_some())).collect();
    assert_eq!(shown, [(3, false), (1, true)]);
}

#[test]
fn a_key_is_sealed_again_in_the_route_and_its_versions_and_survives_a_snapshot() {
    let mut state = partners();
    let signed = |key: u8| vec![Step::Webhook(Webhook { key: Some(Sealed(vec![key])), ..Webhook::default() })];
    let save = |key| attributed("password", &share(FILES, &["banks"], &["c"], signed(key)));
    let seal =
        SharedRouteChange::Seal { account: None, kind: kind(FILES), former: Sealed(vec![1]), secret: Sealed(vec![9]) };
    apply(&mut state, [save(1), save(2), save(1), changing(seal)]);
    let state = State::decode_snapshot(&mut crate::snapshots::encoded(&state).as_slice()).unwrap();
    let steps: Vec<_> = state.routes.versions().values().map(|row| row.route.steps.clone()).collect();
    assert_eq!(steps, [signed(9), signed(2), signed(9)]);
    assert_eq!(state.routes.shared_routes().get(&kind(FILES)).unwrap().route.steps, signed(9));
}
