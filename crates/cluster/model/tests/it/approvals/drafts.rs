//! The draft of a large request or approval changes neither its result nor its checks.

use flotilla_model::*;
use flotilla_model::{approvals, configuration};

use super::{approve, guarded, held, made, restarted};
use crate::batch_drafts::{large_batch, share_of_a};
use crate::common::{CREATED_MS, account, administrator, name, stored};

fn origin(who: &str) -> Origin {
    Origin { who: who.to_owned(), remote: String::new() }
}

fn stage(state: &mut State, commands: &[Command]) -> Command {
    let (parts, commit) = configuration::batch_of(state, commands, 1, CREATED_MS).expect("the batch fits");
    parts.iter().for_each(|part| assert_eq!(state.apply(part), Ok(Outcome::Done)));
    commit
}

fn request_large_batch(state: &mut State) -> u64 {
    let commit = stage(state, &large_batch());
    held(state, "ada", &commit)
}

fn prepare(state: &mut State, request: u64) {
    let draft = approvals::draft_of_approval(state, request, &origin("bob"), "password", CREATED_MS + 1000)
        .expect("bob may approve");
    draft.parts.iter().for_each(|part| assert_eq!(state.apply(part), Ok(Outcome::Done)));
    while let Some(step) = configuration::next_draft_step(state, &draft.commit, &draft.origin, &draft.credential) {
        assert_eq!(state.apply(&step), Ok(Outcome::Done));
    }
}

#[test]
fn a_drafted_request_records_what_the_approver_sees() {
    let mut state = guarded(&[ChangeKind::Accounts]);
    let commit = stage(&mut state, &large_batch());
    while let Some(step) = configuration::next_draft_step(&state, &commit, &origin("ada"), "password") {
        state.apply(&step).unwrap();
    }
    let mut without_cache = restarted(&state);
    let request = held(&mut state, "ada", &commit);
    held(&mut without_cache, "ada", &commit);
    assert_eq!(state.digest(), without_cache.digest());

    let rows = state.audit.values().filter(|row| row.operation == "approval.request");
    let shown = approvals::difference_of(&state, request).unwrap();
    assert!(rows.flat_map(|row| &row.changes).eq(shown.iter().map(|difference| &difference.change)));

    assert_eq!(request_large_batch(&mut state), request, "a repetition");
    let other = stage(&mut state, &large_batch()[..507]);
    assert_ne!(held(&mut state, "ada", &other), request);
}

#[test]
fn a_drafted_lock_out_outlasts_an_obstructed_batch() {
    let mut state = guarded(&[ChangeKind::Accounts]);
    let lock_out = PutAccount { enabled: Some(false), ..PutAccount::new(name("a"), CREATED_MS) };
    let mut commands = large_batch();
    commands.extend([share_of_a(), Command::Partners(PutAccount(lock_out))]);
    let commit = stage(&mut state, &commands);
    let request = held(&mut state, "ada", &commit);
    prepare(&mut state, request);
    let mut obstructed = state.clone();
    obstructed.apply(&stored("a", "prices", 1, 1)).unwrap();

    for (mut state, is_whole) in [(state, true), (obstructed, false)] {
        approve(&mut state, "bob", request).unwrap();
        assert!(!state.partners.accounts().get(&name("a")).unwrap().enabled);
        assert_eq!(state.partners.accounts().contains(&name("p1")), is_whole);
    }
}

#[test]
fn a_drafted_approval_equals_an_undrafted_one() {
    let mut state = guarded(&[ChangeKind::Accounts]);
    let request = request_large_batch(&mut state);
    assert!(approvals::draft_of_approval(&state, request, &origin("ada"), "password", CREATED_MS).is_none());
    // An approval in the millisecond of its request has no draft.
    let mut undrafted = state.clone();
    approve(&mut undrafted, "bob", request).unwrap();

    prepare(&mut state, request);
    assert!(!state.partners.accounts().contains(&name("p1")));
    state.apply(&Command::Tick { now_ms: CREATED_MS + 2000 }).unwrap();
    let mut without_cache = restarted(&state);
    approve(&mut state, "bob", request).unwrap();
    approve(&mut without_cache, "bob", request).unwrap();

    assert_eq!(state.digest(), without_cache.digest());
    assert_eq!(state.partners.accounts().get(&name("p169")).unwrap().created_ms, CREATED_MS + 1000);
    assert_eq!(state.audit.len(), undrafted.audit.len());
    for (row, other) in state.audit.values().zip(undrafted.audit.values()) {
        assert_eq!(
            (&row.operation, &row.credential, &row.changes),
            (&other.operation, &other.credential, &other.changes)
        );
    }
}

#[test]
fn drafted_rows_are_younger_than_every_request() {
    let mut state = guarded(&[ChangeKind::Accounts]);
    let request = request_large_batch(&mut state);
    prepare(&mut state, request);
    state.apply(&Command::Tick { now_ms: CREATED_MS + 2000 }).unwrap();
    held(&mut state, "cy", &account("other"));
    state.apply(&Command::Tick { now_ms: CREATED_MS + 3000 }).unwrap();
    approve(&mut state, "bob", request).unwrap();
    assert!(state.partners.accounts().get(&name("p1")).unwrap().created_ms > CREATED_MS + 2000);
}

#[test]
fn a_drafted_request_can_still_become_stale() {
    let mut state = guarded(&[ChangeKind::Accounts]);
    let request = request_large_batch(&mut state);
    prepare(&mut state, request);
    state.apply(&account("p1")).unwrap();
    assert_eq!(approve(&mut state, "bob", request), Err(ApprovalRefusal::Stale { request }.into()));
}

#[test]
fn an_approval_keeps_the_author_of_the_password_that_made_the_request() {
    let password_of_ada = |hash: &str| {
        let mut command = administrator("ada", AdministratorRole::Administrator);
        if let Command::Administrators(PutAdministrator { password, .. }) = &mut command {
            *password = Some(Password::Hash(hash.to_owned()));
        }
        command
    };
    for commands in [vec![account("p1")], large_batch()] {
        let mut state = super::unguarded();
        made(&mut state, "cy", &password_of_ada("given"));
        made(&mut state, "bob", &super::policy(&[ChangeKind::Accounts], 3600));
        let commit = stage(&mut state, &commands);
        let request = held(&mut state, "ada", &commit);
        state.apply(&password_of_ada("own")).unwrap();

        let mut state = restarted(&state);
        approve(&mut state, "bob", request).unwrap();
        state.apply(&Command::from(RemoveAdministrator { name: name("cy") })).unwrap();
        assert!(flotilla_model::grants::left_by(&state, "cy").iter().any(|left| left == "password of p1"));
    }
}
