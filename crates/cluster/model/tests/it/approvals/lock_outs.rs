//! The subject of a lock-out cannot obstruct it, and the approval keeps what the subject has changed.

use flotilla_model::{approvals, configuration};

use super::*;
use crate::common::stored;
use crate::ssh::{change, key, put_key};

fn put(change: impl FnOnce(&mut PutAccount)) -> Command {
    let mut put = PutAccount::new(name("c"), CREATED_MS);
    change(&mut put);
    Command::Partners(PutAccount(put))
}

fn remove_key(fingerprint: &str) -> Command {
    change("c", SshAccessChange::RemoveKey { fingerprint: fingerprint.to_owned() })
}

fn disable(who: &str) -> Command {
    Command::Administrators(SetAdministratorEnabled { name: name(who), is_enabled: false, now_ms: CREATED_MS })
}

/// The account c has the keys `one` and `two`.
fn with_partner() -> State {
    let mut state = guarded(&ChangeKind::ALL);
    for command in [account("c"), put_key("c", "one", "old"), put_key("c", "two", "old")] {
        state.apply(&command).unwrap();
    }
    state
}

fn held_batch(state: &mut State, commands: &[Command]) -> u64 {
    let (parts, commit) = configuration::batch_of(state, commands, 1, CREATED_MS).unwrap();
    parts.iter().for_each(|part| assert_eq!(state.apply(part), Ok(Outcome::Done)));
    held(state, "ada", &commit)
}

fn note(state: &State, request: u64) -> &str {
    state.approvals.requests().get(&request).unwrap().note().unwrap_or_default()
}

fn keys(state: &State) -> Vec<(String, String)> {
    state.partners.ssh_keys_of(&name("c")).map(|key| (key.fingerprint.clone(), key.label.clone())).collect()
}

#[test]
fn nothing_that_a_partner_can_do_prevents_the_partners_lock_out() {
    let own_password = Password::Hash("own".to_owned());
    let obstructions = [
        vec![put(|put| put.password = Some(own_password.clone()))],
        vec![put_key("c", "one", "renamed")],
        vec![remove_key("one")],
        vec![change("c", SshAccessChange::EnrolFactor { secret: Sealed(vec![1]) })],
        (0..98).map(|number| put_key("c", &format!("more{number}"), "")).collect(),
        vec![stored("c", "anchor", 9, 1)],
    ];
    type Check = fn(&State) -> bool;
    let is_shut: Check = |state| state.partners.accounts().get(&name("c")).is_none_or(|row| !row.enabled);
    let version = with_partner().partners.accounts().get(&name("c")).map(|row| row.version);
    let lock_outs: [(Command, Check); 4] = [
        (put(|put| (put.enabled, put.expected_version) = (Some(false), version)), is_shut),
        (Command::Partners(RemoveAccount { name: name("c") }), is_shut),
        (remove_key("one"), |state| keys(state).iter().all(|(fingerprint, _)| fingerprint != "one")),
        (put(|put| put.password = Some(Password::Hash("reset".to_owned()))), |state| {
            state.partners.accounts().get(&name("c")).unwrap().password.hash() == Some("reset")
        }),
    ];
    for (lock_out, holds) in &lock_outs {
        for (obstruction, is_in_batch) in obstructions.iter().flat_map(|one| [(one, false), (one, true)]) {
            let mut state = with_partner();
            let request = match is_in_batch {
                true => held_batch(&mut state, &[put_key("c", "three", "new"), lock_out.clone(), account("d")]),
                false => held(&mut state, "ada", lock_out),
            };
            obstruction.iter().for_each(|command| drop(state.apply(command).unwrap()));
            let mut state = restarted(&state);
            let case = format!("{lock_out:?} after {:?}, in a batch: {is_in_batch}", obstruction[0]);
            assert!(!holds(&state) || obstruction[0] == *lock_out, "{case}");
            assert!(approvals::difference_of(&state, request).is_ok(), "{case}");
            assert_eq!(approve(&mut state, "bob", request), Ok(Outcome::Done), "{case}");
            assert!(holds(&state), "{case}");
            let is_reduced = note(&state, request).contains("only the lock-outs");
            assert_eq!(is_reduced, is_in_batch && obstruction.len() > 1, "{case}");
            assert_eq!(state.partners.accounts().contains(&name("d")), is_in_batch && !is_reduced, "{case}");
        }
    }
}

#[test]
fn an_approval_keeps_the_partners_newer_password_files_and_removals() {
    let mut state = with_partner();
    let edits = [put(|put| put.enabled = Some(false)), put_key("c", "one", "new"), put_key("c", "two", "new")];
    let request = held_batch(&mut state, &edits);
    let narrower = SshKey { networks: vec!["10.0.0.7".to_owned()], ..key("two", "old") };
    let own = put(|put| put.password = Some(Password::Hash("own".to_owned())));
    for command in [own, remove_key("one"), change("c", SshAccessChange::PutKey(narrower))] {
        made(&mut state, "partner c", &command);
    }
    assert_eq!(approvals::remarks_on_request(&state, request), ["the key one of c has been removed, and stays so"]);
    approve(&mut state, "bob", request).unwrap();
    assert_eq!(keys(&state), [("two".to_owned(), "new".to_owned())]);
    assert_eq!(state.partners.ssh_keys_of(&name("c")).next().unwrap().networks, ["10.0.0.7"]);
    assert_eq!(state.partners.accounts().get(&name("c")).unwrap().password.hash(), Some("own"));

    state.apply(&put(|put| put.enabled = Some(true))).unwrap();
    let request = held(&mut state, "ada", &Command::Partners(RemoveAccount { name: name("c") }));
    state.apply(&stored("c", "late", 9, 1)).unwrap();
    approve(&mut state, "bob", request).unwrap();
    assert!(note(&state, request).contains("disabled instead of removed") && state.files.usage(&name("c")).files == 1);
}

#[test]
fn a_lock_out_is_stale_after_another_administrators_change_and_spares_a_later_account() {
    let again = [Command::Partners(RemoveAccount { name: name("c") }), account("c"), put_key("c", "one", "old")];
    let disabling = put(|put| put.enabled = Some(false));
    let quota = [put(|put| put.quota_files = Some(Some(7)))];
    for (command, meanwhile) in [(&disabling, &again[..]), (&remove_key("one"), &again[..]), (&disabling, &quota[..])] {
        let mut state = with_partner();
        let request = held(&mut state, "ada", command);
        meanwhile.iter().for_each(|command| drop(state.apply(command).unwrap()));
        assert_eq!(approve(&mut state, "bob", request), refused(ApprovalRefusal::Stale { request }));
    }
}

#[test]
fn an_older_request_does_not_undo_an_administrators_password_reset() {
    let reset = |hash: &str| put(|put| put.password = Some(Password::Hash(hash.to_owned())));
    let mut state = with_partner();
    let older = held(&mut state, "ada", &reset("leaked"));
    let newer = held(&mut state, "ada", &reset("new"));
    passes(&mut state, 1000);
    approve(&mut state, "bob", newer).unwrap();
    assert_eq!(approve(&mut state, "bob", older), refused(ApprovalRefusal::Stale { request: older }));
}

#[test]
fn a_partner_cannot_void_a_file_by_withdrawing_a_key_that_it_adds() {
    let mut state = with_partner();
    let mut commands = vec![remove_key("one"), put_key("c", "three", "new")];
    let mut after = state.clone();
    commands.iter().for_each(|command| drop(after.apply(command).unwrap()));
    let settlement = configuration::settlement(&state, &after, &commands, Default::default());
    commands.extend(settlement);
    let request = held_batch(&mut state, &commands);
    for command in [put_key("c", "three", "own"), remove_key("three")] {
        made(&mut state, "partner c", &command);
    }
    approve(&mut state, "bob", request).unwrap();
    assert_eq!(keys(&state), [("two".to_owned(), "old".to_owned())]);
    assert!(note(&state, request).contains("only the lock-outs"));
}

#[test]
fn nothing_that_an_administrator_can_do_prevents_their_lock_out() {
    type Check = fn(Option<&Administrator>) -> bool;
    let lock_outs: [(Command, Check); 4] = [
        (disable("cy"), |row| !row.unwrap().enabled),
        (Command::Administrators(RemoveAdministrator { name: name("cy") }), |row| row.is_none()),
        (role("cy", Operator), |row| row.is_some_and(|row| row.role == Operator && row.must_change_password)),
        (password("cy", "reset"), |row| row.unwrap().password.hash() == Some("reset")),
    ];
    for (lock_out, holds) in lock_outs {
        let mut state = guarded(&[ChangeKind::Accounts]);
        // cy has set up a token for ada on a host.
        let Command::Administrators(CreateApiToken(token)) = api_token(1, "ada", Admin, None) else { unreachable!() };
        state
            .apply(&Command::Administrators(CreateApiToken(CreateApiToken { created_by: "local".to_owned(), ..token })))
            .unwrap();
        let planted = ("ada", "token token1");
        made(&mut state, "cy", &policy(&[ChangeKind::Accounts], 60));
        let request = held(&mut state, "ada", &lock_out);

        let rejection = Command::ChangeApprovals(ApprovalChange::Reject { request, reason: String::new() });
        let withdrawal = Command::ChangeApprovals(ApprovalChange::Withdraw { request });
        for ((who, credential), command) in
            [(("cy", "password"), &rejection), (planted, &rejection), (planted, &withdrawal)]
        {
            let refusal = ApprovalRefusal::OwnLockOut { request, subject: name("cy") };
            assert_eq!(with(&mut state, who, credential, command), refused(refusal), "{lock_out:?}");
        }
        for (who, command) in [("bob", &rejection), ("ada", &withdrawal)] {
            made(&mut state.clone(), who, command);
        }
        let temporary = Command::Administrators(PutAdministrator {
            handles_files: None,
            name: name("cy"),
            password: Some(Password::Hash("own".to_owned())),
            role: None,
            accounts: None,
            groups: Vec::new(),
            must_change_password: true,
            now_ms: CREATED_MS,
        });
        for command in [temporary, enrol("cy"), api_token(2, "cy", Admin, None)] {
            made(&mut state, "cy", &command);
        }
        let fingerprint = "new".to_owned();
        let previous = "old".to_owned();
        state
            .apply(&Command::Trust(RotateSecret { fingerprint, previous, sealed: Sealed(vec![1]), now_ms: CREATED_MS }))
            .unwrap();
        passes(&mut state, 30 * 60_000);
        approve(&mut state, "bob", request).unwrap();
        assert!(holds(state.administrators.get(&name("cy"))), "{lock_out:?}");
    }
}

#[test]
fn a_password_reset_ends_the_credentials_that_are_newer_than_its_request_and_names_the_others() {
    let mut state = guarded(&[]);
    made(&mut state, "cy", &api_token(1, "cy", Admin, None));
    passes(&mut state, 1000);
    let request = held(&mut state, "ada", &password("cy", "reset"));
    let Command::Administrators(CreateApiToken(token)) = api_token(2, "cy", Admin, None) else { unreachable!() };
    made(
        &mut state,
        "cy",
        &Command::Administrators(CreateApiToken(CreateApiToken { now_ms: CREATED_MS + 2000, ..token })),
    );
    assert_eq!(
        approvals::remarks_on_request(&state, request)[1],
        "of the credentials of cy, these stay valid: token token1"
    );
    approve(&mut state, "bob", request).unwrap();
    assert_eq!(
        state.administrators.api_tokens().values().map(|token| token.name.as_str()).collect::<Vec<_>>(),
        ["token1"]
    );
}

#[test]
fn a_lock_out_from_before_the_end_of_an_upgrade_survives_a_new_password() {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::parse("0.9").unwrap(), "", CREATED_MS)).unwrap();
    for command in [administrator("ada", Admin), administrator("bob", Admin), administrator("cy", Admin), account("c")]
    {
        state.apply(&command).unwrap();
    }
    made(&mut state, "ada", &policy(&ChangeKind::ALL, 3600));
    let with_quota = put(|put| (put.enabled, put.quota_files) = (Some(false), Some(Some(7))));
    let [mixed, of_partner, of_cy] =
        [with_quota, put(|put| put.enabled = Some(false)), disable("cy")].map(|one| held(&mut state, "ada", &one));
    state.apply(&state.use_formats(Release::newest(), "", CREATED_MS)).unwrap();
    made(&mut state, "partner c", &put(|put| put.password = Some(Password::Hash("own".to_owned()))));
    made(&mut state, "cy", &password("cy", "own"));
    assert_eq!(approve(&mut state, "bob", mixed), refused(ApprovalRefusal::Stale { request: mixed }));
    for request in [of_partner, of_cy] {
        approve(&mut state, "bob", request).unwrap();
    }
    assert!(!state.partners.accounts().get(&name("c")).unwrap().enabled && approvals::approvers(&state).count() == 2);
}

#[test]
fn a_full_list_of_requests_leaves_room_for_lock_outs() {
    let mut state = with_partner();
    for who in ["ada", "bob", "cy", "local"] {
        for number in 0..ApprovalRequest::OPEN_OF_REQUESTER_MAX {
            held(&mut state, who, &account(&format!("p{number}")));
        }
    }
    let is_full = |result: Result<Outcome, Rejection>| {
        matches!(result, Err(Rejection::Approval(ApprovalRefusal::TooManyRequests { .. })))
    };
    assert!(is_full(by(&mut state, "olga", &account("more"))));
    held(&mut state, "ada", &disable("cy"));
    held_batch(&mut state, &[remove_key("one"), account("d")]);
    let reset = |number: usize| password("cy", &number.to_string());
    for number in 2..ApprovalRequest::OPEN_OF_REQUESTER_MAX {
        held(&mut state, "ada", &reset(number));
    }
    assert!(is_full(by(&mut state, "ada", &reset(0))), "lock-outs have a bound too");
}

#[test]
fn a_login_cannot_prevent_its_lock_out_and_the_approval_reaches_no_successor() {
    let of_erp = || crate::partner_logins::put("c", "erp@c");
    let removal = Command::from(RemoveLogin { account: name("c"), name: name("erp@c") });
    let disabling = Command::from(PutAccount(PutAccount { enabled: Some(false), ..of_erp() }));
    for lock_out in [disabling, removal.clone()] {
        let mut state = with_partner();
        state.apply(&PutAccount(of_erp()).into()).unwrap();
        let request = held(&mut state, "ada", &lock_out);

        let mut replaced = state.clone();
        crate::automation::apply(&mut replaced, [removal.clone(), PutAccount(of_erp()).into()]);
        assert!(approve(&mut replaced, "bob", request).is_err());

        let own_password = PutAccount { password: Some(Password::Hash("own".to_owned())), ..of_erp() };
        crate::automation::apply(&mut state, [PutAccount(own_password).into(), put_key("erp@c", "new", "")]);
        approve(&mut state, "bob", request).unwrap();
        let enabled: Vec<_> = state.logins_of(&name("c")).filter(|login| login.is_enabled()).map(Login::name).collect();
        assert_eq!(enabled, [&name::<AccountName>("c")]);
    }
}

#[test]
fn a_partner_cannot_obstruct_a_setting_that_withdraws_access() {
    let mut state = with_partner();
    let narrow = StoredSetting::Networks(vec!["192.0.2.1".to_owned()]);
    let settings = vec![narrow.clone(), StoredSetting::Aliases(vec!["other".to_owned()])];
    let request = held_batch(&mut state, &[put_key("c", "three", "new"), put(|put| put.settings = settings)]);
    for number in 0..98 {
        state.apply(&put_key("c", &format!("more{number}"), "")).unwrap();
    }
    approve(&mut state, "bob", request).unwrap();
    assert_eq!(state.partners.accounts().get(&name("c")).unwrap().settings, [narrow]);
}
