//! Certificates from ACME CAs.

use flotilla_model::*;

use crate::common::*;

pub(crate) fn settings(is_bound: bool) -> AcmeSettings {
    let external = AcmeExternalAccount { key_id: "7".to_owned(), key: Sealed(vec![1]) };
    AcmeSettings {
        directory_url: "https://ca/dir".to_owned(),
        contacts: vec!["ops@example.org".to_owned()],
        names: vec!["files.example.org".to_owned()],
        challenge: AcmeChallenge::Http01,
        external_account: is_bound.then_some(external),
    }
}

pub(crate) fn answer() -> AcmeAnswer {
    let [name, token, key_authorization] = ["files.example.org", "t", "t.k"].map(str::to_owned);
    AcmeAnswer { name, token, key_authorization }
}

pub(crate) fn issue() -> AcmeIssue {
    AcmeIssue {
        directory_url: "https://ca/dir".to_owned(),
        names: vec!["files.example.org".to_owned()],
        chain_pem: "PEM".to_owned(),
        key: Sealed(vec![4]),
        fingerprint: "f1".to_owned(),
        not_before_ms: CREATED_MS,
        not_after_ms: CREATED_MS + 9,
    }
}

fn change(state: &mut State, change: AcmeChange) -> Result<Outcome, Rejection> {
    let answer = state.apply(&ChangeAcmeCertificate { alias: "site".to_owned(), change, now_ms: CREATED_MS }.into());
    state.check_invariants().unwrap();
    answer
}

fn row(state: &State) -> AcmeCertificate {
    state.trust.acme_certificates().get(&"site".to_owned()).unwrap().clone()
}

#[test]
fn an_order_progresses_from_request_to_certificate() {
    let mut state = three_nodes();
    let before = state.digest();
    assert!(matches!(change(&mut state, AcmeChange::Renew), Err(Rejection::Trust(NoSuchAcmeCertificate { .. }))));
    let Ok(Outcome::Version(version)) = change(&mut state, AcmeChange::Configure(settings(true))) else { panic!() };
    assert_ne!(state.digest(), before);
    change(&mut state, AcmeChange::Account { version, account: Sealed(vec![2]) }).unwrap();
    for count in 1..3 {
        change(&mut state, AcmeChange::Answers { version, answers: vec![answer()] }).unwrap();
        assert_eq!(row(&state).answers.len(), 1);
        change(&mut state, AcmeChange::Failed { version, reason: "no".to_owned(), next_ms: 7 }).unwrap();
        let failure = row(&state).failure.unwrap();
        assert_eq!((failure.count, failure.next_ms, row(&state).answers), (count, 7, Vec::new()));
    }
    change(&mut state, AcmeChange::Renew).unwrap();
    assert!(row(&state).is_renewal_asked && row(&state).failure.is_none(), "it is tried at once");
    change(&mut state, AcmeChange::Issued { version, issue: Box::new(issue()) }).unwrap();
    assert_eq!((row(&state).issue, row(&state).is_renewal_asked), (Some(issue()), false));
    change(&mut state, AcmeChange::Forget).unwrap();
    assert!(state.trust.acme_certificates().is_empty());
}

#[test]
fn results_of_an_outdated_order_are_rejected() {
    let mut state = three_nodes();
    let Ok(Outcome::Version(old)) = change(&mut state, AcmeChange::Configure(settings(false))) else { panic!() };
    change(&mut state, AcmeChange::Account { version: old, account: Sealed(vec![2]) }).unwrap();
    change(&mut state, AcmeChange::Configure(settings(false))).unwrap();
    assert_eq!(row(&state).account, Some(Sealed(vec![2])), "the same CA knows it");
    for late in [
        AcmeChange::Account { version: old, account: Sealed(vec![3]) },
        AcmeChange::Answers { version: old, answers: Vec::new() },
        AcmeChange::Issued { version: old, issue: Box::new(issue()) },
        AcmeChange::Failed { version: old, reason: String::new(), next_ms: 0 },
    ] {
        assert!(matches!(change(&mut state, late), Err(Rejection::VersionConflict { .. })));
    }
    change(&mut state, AcmeChange::Configure(settings(true))).unwrap();
    assert_eq!(row(&state).account, None, "it was bound to nobody");
}

#[test]
fn keys_are_resealed_unless_they_have_changed() {
    let mut state = three_nodes();
    change(&mut state, AcmeChange::Configure(settings(true))).unwrap();
    let seal = |former, secret| AcmeChange::Seal { former: Sealed(vec![former]), secret: Sealed(vec![secret]) };
    change(&mut state, seal(1, 9)).unwrap();
    assert_eq!(row(&state).sealed().collect::<Vec<_>>(), [&Sealed(vec![9])]);
    assert!(change(&mut state, seal(1, 8)).is_err());
}

#[test]
fn row_count_and_text_size_are_limited() {
    let mut state = three_nodes();
    let put = |state: &mut State, alias: String, settings| {
        state.apply(&Command::Trust(ChangeAcmeCertificate {
            alias,
            change: AcmeChange::Configure(settings),
            now_ms: 1,
        }))
    };
    let long = AcmeSettings { names: vec!["x".repeat(70_000)], ..settings(false) };
    assert!(matches!(put(&mut state, "x".to_owned(), long), Err(Rejection::Trust(AcmeTextTooLong { .. }))));
    for number in 0..32 {
        put(&mut state, number.to_string(), settings(false)).unwrap();
    }
    let refused = put(&mut state, "one more".to_owned(), settings(false));
    assert!(matches!(refused, Err(Rejection::Trust(TooManyAcmeCertificates { limit: 32 }))));
    put(&mut state, "7".to_owned(), settings(true)).unwrap();
}

/// The variant numbers are stored in logs and snapshots.
#[test]
fn change_variants_keep_their_numbers() {
    let changes = [
        AcmeChange::Configure(settings(false)),
        AcmeChange::Renew,
        AcmeChange::Forget,
        AcmeChange::Account { version: 1, account: Sealed(Vec::new()) },
        AcmeChange::Answers { version: 1, answers: Vec::new() },
        AcmeChange::Issued { version: 1, issue: Box::new(issue()) },
        AcmeChange::Failed { version: 1, reason: String::new(), next_ms: 0 },
        AcmeChange::Seal { former: Sealed(Vec::new()), secret: Sealed(Vec::new()) },
    ];
    for (place, change) in changes.iter().enumerate() {
        assert_eq!(usize::from(postcard::to_vec(change).unwrap()[0]), place, "{change:?}");
    }
}
