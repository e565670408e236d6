//! No password, token or certificate lets one person both request and approve.

use flotilla_model::approvals;

use super::*;
use crate::people_of_accounts::add_certificate;

const CERTIFICATE: &str = "certificate 01010101010101010101010101010101";

fn token(number: u8, owner: &str, creator: &str) -> Command {
    let Command::Administrators(CreateApiToken(token)) = api_token(number, owner, Admin, None) else { unreachable!() };
    Command::Administrators(CreateApiToken(CreateApiToken { created_by: creator.to_owned(), ..token }))
}

fn certificate(owner: &str, creator: &str) -> Command {
    let Command::Administrators(AddAdministratorCertificate(add)) = add_certificate(1, owner) else { unreachable!() };
    Command::Administrators(AddAdministratorCertificate(AddAdministratorCertificate {
        created_by: creator.to_owned(),
        ..add
    }))
}

/// Makes these changes before four eyes is switched on.
fn guarded_after(earlier: &[((&str, &str), Command)]) -> State {
    let mut state = unguarded();
    for ((who, credential), command) in earlier {
        with(&mut state, who, credential, command).unwrap();
    }
    made(&mut state, "local", &policy(&ChangeKind::ALL, 3600));
    state
}

fn approve_with(state: &mut State, login: (&str, &str), request: u64) -> Result<Outcome, Rejection> {
    let (who, credential) = login;
    with(state, who, credential, &Command::ChangeApprovals(ApprovalChange::Approve { request }))
}

/// Whether `holder` alone gets a change through with the own password and this second login, in either order.
fn is_second_identity(state: &State, holder: &str, second: (&str, &str)) -> bool {
    [[(holder, "password"), second], [second, (holder, "password")]].into_iter().any(|[requester, approver]| {
        let mut state = state.clone();
        let request = held_with(&mut state, requester, &account("c"));
        for login in [approver, requester] {
            let _ = approve_with(&mut state, login, request);
        }
        state.partners.accounts().contains(&name("c"))
    })
}

#[test]
fn no_credential_that_one_administrator_has_seen_is_a_second_identity() {
    let ada = ("ada", "password");
    let host = ("local", LOCAL_CREDENTIAL);
    let bob = ("bob", "password");
    let by_token = ("bob", "token token1");
    let by_certificate = ("bob", CERTIFICATE);
    let given = password("bob", "given");
    let own = password("bob", "own");
    for (case, earlier, second) in [
        ("a token from a host", vec![(host, token(1, "bob", "local"))], by_token),
        ("a certificate from a host", vec![(host, certificate("bob", "local"))], by_certificate),
        ("a certificate from ada", vec![(ada, certificate("bob", "ada"))], by_certificate),
        ("a password from ada", vec![(ada, given.clone())], bob),
        ("a session with that password", vec![(ada, given.clone())], ("bob", "session 1")),
        (
            "a password from ada's token",
            vec![(ada, token(2, "ada", "ada")), (("ada", "token token2"), given.clone())],
            bob,
        ),
        (
            "a password from a token from a host",
            vec![(host, token(2, "cy", "local")), (("cy", "token token2"), given.clone())],
            bob,
        ),
        (
            "a password from a login with ada's password",
            vec![(ada, password("cy", "given")), (("cy", "password"), given.clone())],
            bob,
        ),
        (
            "a token that was made with ada's password",
            vec![(ada, given.clone()), (bob, token(1, "bob", "bob")), (bob, own.clone())],
            by_token,
        ),
        (
            "a certificate that was added with ada's password",
            vec![(ada, given.clone()), (bob, certificate("bob", "bob")), (bob, own.clone())],
            by_certificate,
        ),
    ] {
        let state = guarded_after(&earlier);
        assert!(!is_second_identity(&state, "ada", second), "{case}");
        assert!(approvals::shared_credentials(&state).iter().any(|sentence| sentence.contains("of bob")), "{case}");
    }
    let state = guarded_after(&[(ada, given), (bob, own), (bob, token(1, "bob", "bob"))]);
    assert!(is_second_identity(&state, "ada", bob) && is_second_identity(&state, "ada", by_token), "bob's own logins");
    assert_eq!(approvals::shared_credentials(&state), [""; 0]);
}

#[test]
fn two_passwords_from_one_administrator_are_one_person_also_after_an_approval() {
    let mut state = guarded(&ChangeKind::ALL);
    for command in [password("bob", "given"), administrator("eve", Admin)] {
        let request = held(&mut state, "ada", &command);
        approve(&mut state, "cy", request).unwrap();
    }
    let mut state = restarted(&state);
    let request = held(&mut state, "bob", &account("c"));
    let common = ApprovalRefusal::CommonKeyholder { request, holder: "ada".to_owned() };
    assert_eq!(approve(&mut state, "eve", request), refused(common.clone()));
    // The new password does not change who may have made the request.
    made(&mut state, "bob", &password("bob", "own"));
    assert_eq!(approve(&mut state, "ada", request), refused(common));
    made(&mut state, "eve", &password("eve", "own"));
    approve(&mut state, "eve", request).unwrap();
}

#[test]
fn a_token_from_a_host_needs_two_approvers_and_uses_no_grant_of_its_owner() {
    let mut state = guarded_after(&[(("local", LOCAL_CREDENTIAL), token(1, "bob", "local"))]);
    let planted = ("bob", "token token1");
    let export = operation("secret.export", "");
    let granted = held(&mut state, "bob", &export);
    approve(&mut state, "cy", granted).unwrap();
    assert_ne!(held_with(&mut state, planted, &export), granted);

    let request = held_with(&mut state, planted, &account("c"));
    // Revoking needs no approval, and must not erase the trace.
    made(&mut state, "ada", &Command::Administrators(RevokeApiToken { name: name("token1") }));
    state.apply(&token(1, "bob", "bob")).unwrap();
    approve(&mut state, "ada", request).unwrap();
    assert_eq!(status(&state, request), ApprovalStatus::Waiting);
    approve(&mut state, "bob", request).unwrap();
    assert_eq!(status(&state, request), ApprovalStatus::Applied);
}

#[test]
fn a_new_name_does_not_make_a_new_person() {
    let renamed = |state: &mut State, new: &str| {
        state.apply(&Command::Administrators(RemoveAdministrator { name: name("ada") })).unwrap();
        let password = Some(Password::Hash("own".to_owned()));
        let now_ms = CREATED_MS + 5;
        for who in [new, "ada"] {
            let name = name(who);
            let password = password.clone();
            let role = Some(Admin);
            state
                .apply(&Command::Administrators(PutAdministrator {
                    handles_files: None,
                    name,
                    password,
                    role,
                    accounts: None,
                    groups: Vec::new(),
                    must_change_password: false,
                    now_ms,
                }))
                .unwrap();
        }
    };
    let mut state = guarded_after(&[(("ada", "password"), certificate("bob", "ada"))]);
    let earlier = held_with(&mut state, ("bob", CERTIFICATE), &account("d"));
    let of_host = held(&mut state, "local", &account("e"));
    approve(&mut state, "ada", of_host).unwrap();
    renamed(&mut state, "adele");
    assert!(!is_second_identity(&state, "adele", ("bob", CERTIFICATE)));
    for request in [earlier, of_host] {
        approve(&mut state, "adele", request).unwrap();
        assert_eq!(status(&state, request), ApprovalStatus::Waiting);
    }
}

#[test]
fn switching_on_ends_the_unused_join_tokens() {
    let secret_hash = Sha256([9; 32]);
    let expires_ms = CREATED_MS + 60_000;
    let created_by = "ada".to_owned();
    let token =
        Command::Members(CreateJoinToken { secret_hash, expires_ms, created_by, now_ms: CREATED_MS, host: None });
    let mut state = guarded_after(&[(("ada", "password"), token)]);
    assert_eq!(state.apply(&crate::common::admit(4, Some(secret_hash))), Err(Rejection::Members(TokenExpired)));
}

#[test]
fn the_approval_of_a_join_by_hand_is_bound_to_its_host() {
    let join = |host: Option<&str>| {
        let created_by = "ada".to_owned();
        let host = host.map(str::to_owned);
        let expires_ms = CREATED_MS + 60_000;
        Command::Members(CreateJoinToken {
            secret_hash: Sha256([9; 32]),
            expires_ms,
            created_by,
            now_ms: CREATED_MS,
            host,
        })
    };
    let command = join(Some("two.example"));
    let bytes = command.encode(Vec::new()).unwrap();
    assert!(String::from_utf8_lossy(&bytes).contains(r#""host":"two.example""#));
    assert_eq!(Command::decode(&bytes).unwrap().0, command);

    let mut state = guarded_after(&[]);
    let request = held(&mut state, "ada", &command);
    approve(&mut state, "bob", request).unwrap();
    for other in [Some("three.example"), None] {
        assert_ne!(held(&mut state, "ada", &join(other)), request);
    }
    made(&mut state, "ada", &command);
}

#[test]
fn keyholders_are_compared_once_the_formats_are_raised_without_an_approval() {
    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::parse("0.9").unwrap(), "", CREATED_MS)).unwrap();
    for command in [administrator("ada", Admin), administrator("bob", Admin), token(1, "bob", "local")] {
        state.apply(&command).unwrap();
    }
    made(&mut state, "ada", &password("bob", "given"));
    made(&mut state, "ada", &policy(&ChangeKind::ALL, 3600));
    let request = held_with(&mut state, ("bob", "token token1"), &account("c"));
    assert_eq!(state.administrators.get(&name("bob")).unwrap().given_password(), None);

    let export = operation("secret.export", "");
    let granted = held(&mut state, "bob", &export);
    approve(&mut state, "ada", granted).unwrap();

    let mut finished = state.clone();
    approve(&mut state, "ada", request).unwrap();
    assert_eq!(status(&state, request), ApprovalStatus::Applied, "release 0.9 applies this entry so");
    for command in finished.raising_commands(CREATED_MS) {
        finished.apply(&command).unwrap();
    }
    assert!(!finished.is_outdated() && finished.has_raised_formats());
    approve(&mut finished, "ada", request).unwrap();
    assert_eq!(status(&finished, request), ApprovalStatus::Waiting);
    approve(&mut finished, "bob", request).unwrap();
    assert!(finished.partners.accounts().contains(&name("c")));
    assert_ne!(held_with(&mut finished, ("bob", "token token1"), &export), granted);
    made(&mut finished, "bob", &export);
}

#[test]
fn keyholders_keep_their_encoding() {
    let ada = ("ada", "password");
    let mut state = guarded_after(&[(ada, password("bob", "given")), (("bob", "password"), token(1, "bob", "bob"))]);
    assert_eq!(
        serde_json::to_value(state.administrators.get(&name("bob"))).unwrap()["sharing"],
        serde_json::json!({
            "password": {"password": {"hash": "given"}, "by": {"names": ["ada"], "has_unknown": false}, "set_ms": CREATED_MS},
            "credentials": {"token token1": {"names": ["ada", "bob"], "has_unknown": false}}
        })
    );
    let request = held(&mut state, "cy", &role("olga", AdministratorRole::Auditor));
    let bytes = postcard::to_vec(state.approvals.requests().get(&request).unwrap()).unwrap();
    // No note; the keyholder cy; no approvers; a lock-out; one untouched flag. Two hashes follow.
    assert!(bytes[..bytes.len() - 64].ends_with(b"\x02\x00\x01\x01\x02cy\x00\x00\x01\x01\x00\x01"), "{bytes:?}");
}

#[test]
fn the_authors_of_passwords_are_named_where_four_eyes_cannot_know() {
    use flotilla_model::reviews::LoginName;
    let mut state = unguarded();
    made(&mut state, "ada", &password("bob", "given"));
    made(&mut state, "bob", &password("bob", "own"));
    made(&mut state, "ada", &policy(&[ChangeKind::Files], 3600));
    let request = held(&mut state, "ada", &account("c"));
    approve(&mut state, "bob", request).unwrap();

    let row = format!("{:?}", state.audit.rows().values().find(|row| row.operation == "approval.approve"));
    assert!(row.contains("ada may hold the partner"), "{row}");
    let review = |login: LoginName| approvals::doubts_about_login(&state, &login, str::to_owned).concat();
    for text in [row, approvals::doubts_about_policy(&state).concat(), review(LoginName::Administrator(name("bob")))] {
        assert!(text.contains("password replaced one from ada"), "{text}");
    }
    assert_eq!(review(LoginName::Partner(name("c"))), "password is from ada");
}

#[test]
fn the_author_of_a_password_stays_its_holder_if_the_cluster_keeps_authors() {
    for keeps in [false, true] {
        let mut state = guarded(&ChangeKind::ALL);
        let change = ParameterChange {
            name: parameter_names::KEEP_PASSWORD_AUTHORS.to_owned(),
            node: None,
            value: Some(keeps.to_string()),
            expected_version: None,
        };
        state.apply(&Command::set_parameter(change, String::new(), CREATED_MS)).unwrap();
        let request = held(&mut state, "ada", &password("bob", "given"));
        approve(&mut state, "cy", request).unwrap();
        made(&mut state, "bob", &password("bob", "own"));
        let state = restarted(&state);
        assert_eq!(is_second_identity(&state, "ada", ("bob", "password")), !keeps);
        assert!(is_second_identity(&state, "cy", ("bob", "password")));

        let mut pair = state.clone();
        for other in approvals::approvers(&state).filter(|row| !["ada", "bob"].contains(&row.name.as_str())) {
            pair.apply(&RemoveAdministrator { name: other.name.clone() }.into()).unwrap();
        }
        assert_eq!(approvals::has_two_people(&pair), !keeps);
        with(&mut pair, "local", EMERGENCY_CREDENTIAL, &password("bob", "from a host")).unwrap();
        assert!(approvals::has_two_people(&pair));

        let mut returned = state;
        returned.apply(&RemoveAdministrator { name: name("ada") }.into()).unwrap();
        returned.apply(&Command::Tick { now_ms: returned.clock_ms() + 5 }).unwrap();
        let adele = PutAdministrator {
            handles_files: None,
            name: name("adele"),
            password: Some(Password::Hash("$argon2id$".to_owned())),
            role: Some(Admin),
            accounts: None,
            groups: Vec::new(),
            must_change_password: false,
            now_ms: returned.clock_ms(),
        };
        returned.apply(&Command::Administrators(adele)).unwrap();
        assert_eq!(is_second_identity(&returned, "adele", ("bob", "password")), !keeps);
        assert!(is_second_identity(&returned, "cy", ("bob", "password")));
    }
}

#[test]
fn the_author_of_a_password_from_before_the_policy_is_no_second_person() {
    let bob = ("bob", "password");
    let cy = ("cy", "password");
    let mut state = guarded_after(&[
        (("ada", "password"), password("bob", "given")),
        (bob, password("bob", "own")),
        (bob, token(1, "bob", "bob")),
        (bob, password("cy", "given")),
        (cy, password("cy", "own")),
    ]);
    assert!(approvals::depends_on_replaced_passwords(&state) && !approvals::are_approvers_one_person(&state));
    let change = ParameterChange {
        name: parameter_names::KEEP_PASSWORD_AUTHORS.to_owned(),
        node: None,
        value: Some("true".to_owned()),
        expected_version: None,
    };
    state.apply(&Command::set_parameter(change, String::new(), CREATED_MS)).unwrap();
    for second in [bob, ("bob", "token token1"), cy] {
        assert!(!is_second_identity(&state, "ada", second), "{second:?}");
    }
    assert!(approvals::are_approvers_one_person(&state));
    with(&mut state, "local", EMERGENCY_CREDENTIAL, &password("cy", "from a host")).unwrap();
    assert!(is_second_identity(&state, "ada", cy) && !approvals::are_approvers_one_person(&state));
}
