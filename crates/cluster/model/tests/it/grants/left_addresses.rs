//! The invitations and mail addresses that former staff have entered.

use super::leavers::{removal, team};
use super::*;

#[test]
fn an_invitation_ends_with_its_makers_right_to_invite() {
    let delegate = |groups: Vec<GroupName>| {
        let mut command = administrator("ada", AdministratorRole::Delegate);
        if let Command::Administrators(PutAdministrator { accounts, groups: own, .. }) = &mut command {
            *accounts = Some(Vec::new());
            *own = groups;
        }
        command
    };
    for loss in [
        RemoveAdministrator { name: name("ada") }.into(),
        SetAdministratorEnabled { name: name("ada"), is_enabled: false, now_ms: CREATED_MS }.into(),
        administrator("ada", AdministratorRole::Operator),
        delegate(Vec::new()),
        with("a", StoredSetting::Groups(Vec::new())),
    ] {
        let mut state = cluster();
        let unit = [with("a", StoredSetting::Groups(vec![name("retail")])), delegate(vec![name("retail")])];
        apply(&mut state, [crate::account_settings::group("retail", Vec::new())]);
        apply(&mut state, unit.clone());
        let id = entered(&mut state, &invite("a"), 1);
        apply(&mut state, unit.clone());
        assert_eq!(status(&state, id), GrantStatus::Open);
        apply(&mut state, [loss]);
        apply(&mut state, unit);
        assert_eq!(status(&state, id), GrantStatus::Cancelled);
        assert_eq!(state.apply(&give(id, 1, password("new"))), CLOSED);
        assert_eq!(state.apply(&reset("a")), CLOSED, "the address may be the maker's");
        assert_eq!(
            grants::left_by(&state, "ada"),
            ["contact address ann@example.org (gets no password reset or link) of a"]
        );
        apply(&mut state, [contact("a", "bob@example.org"), reset("a")]);
    }
}

#[test]
fn a_leavers_address_gets_no_reset_until_somebody_invites_it() {
    let mut state = cluster();
    apply(&mut state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    apply(&mut state, [attributed("password", &contact("a", "own@example.org"))]);
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    assert!(String::from_utf8_lossy(&bytes).contains(r#""contact_maker":{"name":"ada","known_ms":"#));
    let id = entered(&mut state, &reset("a"), 1);
    apply(&mut state, [RemoveAdministrator { name: name("ada") }.into()]);
    assert_eq!(state.apply(&give(id, 1, password("new"))), CLOSED);
    assert_eq!(state.apply(&reset("a")), CLOSED);
    assert_eq!(
        grants::left_by(&state, "ada"),
        ["contact address own@example.org (gets no password reset or link) of a"]
    );
    let mut again = invite("a");
    if let Command::Grants(Invite { by, .. }) = &mut again {
        "bob".clone_into(by);
    }
    apply(&mut state, [again]);
    assert!(grants::may_reset(&state, &name("a")));
}

#[test]
fn a_leavers_address_gets_no_link_until_somebody_confirms_it() {
    let (mut state, mut link) = crate::links::state_and_link();
    if let Command::Grants(AddLink(new)) = &mut link {
        new.maker = links::LinkMaker::Host;
    }
    apply(&mut state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    apply(&mut state, [attributed("password", &contact("b", "Ann@example.org"))]);
    let id = mailed(&mut state, &link, 1);
    let works = |state: &State| state.grants.get(&id).unwrap().is_enabled(state);
    apply(&mut state, [RemoveAdministrator { name: name("ada") }.into()]);
    assert!(!works(&state));
    assert_eq!(state.apply(&link), Err(links::LinkRefusal::AddressOfLeaver { login: name("b") }.into()));

    let mut confirmation = invite("b");
    if let Command::Grants(Invite { by, .. }) = &mut confirmation {
        "bob".clone_into(by);
    }
    apply(&mut state, [confirmation, link]);
    assert!(works(&state));
}

#[test]
fn a_removal_names_the_leavers_mail_entry_and_the_recipients_of_links() {
    let mut state = team(false);
    let settings = r#"{"to":["own@example.org","{partner.contact}"]}"#.to_owned();
    let steps = vec![Step::Action { kind: ActionKind::Share, settings }];
    apply(&mut state, [crate::automation::route("a", "statement", steps)]);
    apply(&mut state, [set_text("Access.administratorMail", "ada=ada@example.org"), removal("ada")]);
    assert!(grants::remedies_after(&state, "ada").concat().contains("remove ada=ada@example.org"));
    let left = grants::left_by(&state, "ada").concat();
    assert!(left.contains("recipient own@example.org") && !left.contains("{partner"), "{left}");
}

#[test]
fn a_colleagues_invitation_ends_with_the_maker_of_its_address() {
    let mut state = cluster();
    apply(&mut state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    apply(&mut state, [attributed("password", &contact("a", "own@example.org"))]);
    let mut invitation = invite("a");
    if let Command::Grants(Invite { by, .. }) = &mut invitation {
        "bob".clone_into(by);
    }
    let id = entered(&mut state, &invitation, 1);

    apply(&mut state, [removal("ada")]);
    assert_eq!(status(&state, id), GrantStatus::Cancelled);
    assert_eq!(grants::address_from_leaver(&state, &name("a")).as_deref(), Some("own@example.org"));
}

#[test]
fn an_ended_invitation_still_closes_the_address_when_its_maker_leaves() {
    let mut state = cluster();
    apply(&mut state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    let id = mailed(&mut state, &invite("a"), 1);
    apply(&mut state, [RevokeGrant { id }.into()]);

    for mut state in [crate::limits::reloaded(&state), state] {
        assert_eq!(grants::address_from_leaver(&state, &name("a")), None);
        apply(&mut state, [removal("ada")]);
        assert_eq!(status(&state, id), GrantStatus::Revoked);
        assert_eq!(grants::address_from_leaver(&state, &name("a")).as_deref(), Some("ann@example.org"));
    }
}

#[test]
fn an_open_reset_ends_with_the_maker_of_its_address_also_after_a_snapshot() {
    let mut state = cluster();
    apply(&mut state, ["ada", "bob"].map(|who| administrator(who, AdministratorRole::Administrator)));
    apply(&mut state, [attributed("password", &contact("a", "own@example.org"))]);
    let id = mailed(&mut state, &reset("a"), 1);

    for mut state in [crate::limits::reloaded(&state), state] {
        apply(&mut state, [removal("ada")]);
        assert_eq!(status(&state, id), GrantStatus::Cancelled);
    }
}
