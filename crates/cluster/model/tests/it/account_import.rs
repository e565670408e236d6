//! An import creates all of its accounts or none.

use flotilla_model::*;

use crate::common::{CREATED_MS, account, name, three_nodes};

fn partner(number: usize) -> NewAccount {
    let key = SshKey {
        fingerprint: format!("SHA256:{number}"),
        public: "k".repeat(if number == 0 { 3 } else { 700 }),
        label: String::new(),
        expires_ms: None,
        networks: Vec::new(),
        added_by: "root".to_owned(),
        added_ms: CREATED_MS,
        used_ms: None,
    };
    NewAccount {
        name: name(&format!("p{number}")),
        password_hash: None,
        enabled: true,
        quota_bytes: None,
        quota_files: Some(5),
        settings: vec![StoredSetting::KeysOnly(true)],
        keys: vec![key],
    }
}

pub(crate) fn samples() -> Vec<Command> {
    let (mut commands, finish) = NewAccount::commands(&[partner(0)], 7, CREATED_MS).unwrap();
    commands.push(finish);
    commands
}

/// The staging commands, and the final command as an administrator proposes it.
fn import(count: usize, id: u128) -> (Vec<Command>, Command) {
    let (parts, finish) = NewAccount::commands(&(0..count).map(partner).collect::<Vec<_>>(), id, CREATED_MS).unwrap();
    let origin = Origin { who: "root".to_owned(), remote: String::new() };
    let command = EncodedCommand::new(&finish);
    (parts, Command::Attributed { origin, credential: "password".to_owned(), command, now_ms: CREATED_MS })
}

fn upgraded() -> State {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::newest(), "", CREATED_MS)).unwrap();
    state
}

fn stage(state: &mut State, parts: &[Command]) {
    parts.iter().for_each(|part| assert_eq!(state.apply(part), Ok(Outcome::Done)));
}

#[test]
fn accounts_are_only_created_by_the_final_command() {
    let mut state = upgraded();
    let (parts, finish) = import(2000, 1);
    assert!(parts.len() > 2 && parts.iter().all(|part| part.encoded_bytes() <= Command::BYTES_MAX));
    for part in &parts {
        assert_eq!(state.apply(&finish), Err(ImportIncomplete.into()));
        stage(&mut state, &[part.clone(), part.clone()]);
        assert_eq!((state.partners.accounts().len(), state.has_backlog()), (2, false));
    }
    // A node that restarts midway gets the parts from its snapshot.
    let mut snapshot = Vec::new();
    state.encode_snapshot(&mut snapshot).unwrap();
    let mut restarted = State::decode_snapshot(&mut snapshot.as_slice()).unwrap();
    for state in [&mut state, &mut restarted] {
        state.apply(&finish).unwrap();
        assert_eq!(
            (state.partners.accounts().len(), state.partners.ssh_keys().len(), state.audit.len()),
            (2002, 2000, 4000)
        );
        assert_eq!(state.apply(&finish), Err(ImportIncomplete.into()), "the parts are gone");
        state.check_invariants().unwrap();
    }
    assert_eq!(state.digest(), restarted.digest());
    assert!(state.settings_of(&name("p1999")).is_keys_only());
}

#[test]
fn one_rejected_account_leaves_the_state_unchanged() {
    let mut state = upgraded();
    let (parts, finish) = import(1000, 1);
    stage(&mut state, &parts);
    state.apply(&account("P999")).unwrap();
    let before = state.digest();
    let refused = state.apply(&finish).unwrap_err();
    assert!(
        matches!(&refused, Rejection::Partners(ImportRefused { name, .. }) if name.as_str() == "p999"),
        "{refused}"
    );
    assert_eq!(state.digest(), before);
}

#[test]
fn abandoned_import_parts_are_bounded_and_expire() {
    let mut state = upgraded();
    let (parts, finish) = import(1, 1);
    let mut untouched = state.clone();
    let mut crowded = state.clone();
    stage(&mut state, &parts);
    for state in [&mut state, &mut untouched] {
        state.apply(&Command::Tick { now_ms: CREATED_MS + 600_000 }).unwrap();
    }
    assert_eq!(state.digest(), untouched.digest());
    (1..200).for_each(|id| stage(&mut crowded, &import(1, id).0));
    assert_eq!(crowded.apply(&finish), Err(ImportIncomplete.into()));
    crowded.apply(&import(1, 199).1).unwrap();
}

#[test]
fn an_import_is_refused_if_it_is_too_large() {
    let many: Vec<_> = (0..10_001).map(partner).collect();
    assert!(matches!(NewAccount::commands(&many, 1, CREATED_MS), Err(Rejection::Partners(ImportTooLarge { .. }))));
}
