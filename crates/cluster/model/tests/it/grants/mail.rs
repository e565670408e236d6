//! The cluster's own mail and its limits.

use super::*;

#[test]
fn rule_1_nothing_is_granted_until_mail_and_the_public_address_are_set() {
    let mut state = upgraded();
    for (missing, remedy) in [
        ("Mail.server", set_text("Mail.server", "own-relay")),
        ("mail integration", relay()),
        ("Gateway.publicUrl", set_text("Gateway.publicUrl", "https://files.example")),
    ] {
        assert!(state.apply(&invite("a")).unwrap_err().to_string().contains(missing), "{missing}");
        assert_eq!(state.apply(&reset("a")), CLOSED);
        apply(&mut state, [remedy]);
    }
    let id = entered(&mut state, &invite("a"), 1);
    assert!(state.apply(&RemoveIntegration { name: name("own-relay"), expected_version: None }.into()).is_err());
    apply(&mut state, [set_text("Gateway.publicUrl", "")]);
    assert_eq!([state.apply(&enter(1, 2)), state.apply(&give(id, 1, password("new")))], [CLOSED; 2]);
}

#[test]
fn rule_6_mails_are_limited_by_recipient_and_by_sender() {
    let mut state = cluster();
    apply(&mut state, [set("Mail.maxPerRecipient", 2), set("Mail.maxPerSender", 3), contact("b", "ANN@example.org")]);
    let is_limited =
        |state: &mut State, login: &str, by: &str| state.apply(&invite(login)).unwrap_err().to_string().contains(by);
    apply(&mut state, [invite("a"), invite("b")]);
    assert!(is_limited(&mut state, "a", "Mail.maxPerRecipient"));
    apply(
        &mut state,
        [reset("a"), contact("a", "al@example.org"), invite("a"), invite("a"), contact("a", "x@example.org")],
    );
    assert!(is_limited(&mut state, "a", "Mail.maxPerSender"));
    passes(&mut state, 3_600_000);
    apply(&mut state, [invite("a"), invite("b")]);
}

#[test]
fn a_mail_with_a_key_is_sent_once_and_no_account_can_read_it() {
    let mut state = cluster();
    let mail = samples().remove(0);
    apply(&mut state, [mail.clone(), mail.clone()]);
    assert!(mails(&state).len() == 1 && state.grants.has_mailed("k"));
    let sender = state.queue.events().values().last().unwrap().account.to_string();
    assert!(state.apply(&account(&sender)).is_err());
    passes(&mut state, 8 * DAY_MS);
    apply(&mut state, [mail]);
    assert_eq!(mails(&state).len(), 2);
}
