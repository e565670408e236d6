//! Leavers who return, and newcomers with their names.

use super::*;

#[tokio::test]
async fn a_namesake_gets_neither_the_leavers_login_nor_its_groups() {
    let profile = json!({"userName": "ann", "externalId": "newcomer", "active": true});
    let replacing = |value: &Value| json!({"Operations": [{"op": "replace", "value": value}]});
    let remove_leaver = Command::from(RemoveAdministrator { name: "ann".parse().unwrap() });
    for (method, body, is_activated_first) in
        [("PUT", profile.clone(), false), ("PUT", profile.clone(), true), ("PATCH", replacing(&profile), false)]
    {
        let company = Company::new();
        let (ann, group) = operator_who_has_left(&company).await;
        company.patch(&ann, json!([{"op": "replace", "path": "active", "value": is_activated_first}])).await;
        assert_eq!(company.call(method, &ann, body).await.0, 409);
        assert_eq!(company.call("PATCH", &ann, replacing(&json!({"active": true}))).await.0, 404);
        assert_eq!(company.call("POST", "Users", profile.clone()).await.0, 409);
        assert!(company.log.state().administrators.values().all(|row| row.password.is_gone()));
        company.log.apply(remove_leaver.clone());
        company.create("Users", profile.clone()).await;
        assert_eq!(company.call("GET", &group, Value::Null).await.1["members"], json!([]));
    }

    let company = Company::new();
    let ann = company.create("Users", json!({"userName": "ann"})).await;
    company.create("Groups", json!({"displayName": "Partners", "members": [member(&ann)]})).await;
    company.patch(&ann, json!([{"op": "replace", "path": "active", "value": false}])).await;
    assert_eq!(company.call("PUT", &ann, profile.clone()).await.0, 409, "the leaver had no id");

    let company = Company::new();
    let (ann, group) = operator_who_has_left(&company).await;
    company.log.apply(remove_leaver);
    assert_eq!(company.call("PUT", &ann, profile).await.0, 200);
    assert_eq!(company.call("GET", &group, Value::Null).await.1["members"], json!([]));
    assert_eq!(company.log.state().administrators.values().count(), 0);
}

#[tokio::test]
async fn an_activated_leaver_gets_another_id_only_after_a_login() {
    let profile = json!({"userName": "amy", "externalId": "newcomer"});
    let patch = json!({"Operations": [{"op": "replace", "value": profile}]});
    for (method, body, logs_in) in [("PUT", &profile, false), ("PATCH", &patch, false), ("PATCH", &patch, true)] {
        let company = Company::new();
        let (ann, _) = operator_who_has_left(&company).await;
        company.patch(&ann, json!([{"op": "replace", "path": "active", "value": true}])).await;
        assert!(company.log_in("s-amy", "ann", true).await.contains("may have been another person"));
        if logs_in {
            company.log_in("x-ann", "ann", true).await;
        }
        company.patch(&ann, json!([{"op": "replace", "path": "userName", "value": "a.lee"}])).await;
        assert_eq!(company.call(method, &ann, body.clone()).await.0, if logs_in { 200 } else { 409 });
        assert_eq!(company.log.state().administrators.values().any(|row| row.enabled), logs_in);
    }
}

#[tokio::test]
async fn a_reused_name_opens_a_leavers_account_only_after_an_administrator_has_enabled_it() {
    const ANN: &str = "ann@example.org";
    for (is_deleted, next_subject) in [(false, ANN), (true, ANN), (true, "s-newcomer")] {
        let company = Company::new();
        let profile = json!({"userName": ANN, "externalId": "ann", "active": true});
        let ann = company.create("Users", profile.clone()).await;
        company
            .create("Groups", json!({"displayName": "Partners", "externalId": "7f-ops", "members": [member(&ann)]}))
            .await;
        assert_eq!(company.log_in(ANN, ANN, true).await, ANN);
        if is_deleted {
            company.call("DELETE", &ann, Value::Null).await;
            company.create("Users", profile).await;
        } else {
            company.patch(&ann, json!([{"op": "replace", "path": "active", "value": false}])).await;
            company.call("PUT", &ann, profile).await;
        }
        assert_eq!(company.provider().unconfirmed_returns(&company.log.state()), [ANN]);
        assert!(company.log_in(next_subject, ANN, true).await.contains("an administrator must check"));
        let (_, groups) = company.call("GET", "Groups", Value::Null).await;
        let group = groups["Resources"][0]["meta"]["location"].as_str().unwrap();
        company.patch(group, json!([{"op": "add", "path": "members", "value": [member(&ann)]}])).await;
        let is_enabled = || company.log.state().partners.accounts().values().any(|row| row.enabled);
        assert!(!is_enabled() && company.log.state().administrators.values().all(|row| !row.enabled));
        let enable = PutAccount { enabled: Some(true), ..PutAccount::new(ANN.parse().unwrap(), 1) };
        company.log.apply(Command::Partners(PutAccount(enable)));
        assert_eq!(company.log_in(next_subject, ANN, true).await, ANN);
        assert!(is_enabled());
    }
}

#[tokio::test]
async fn only_a_mail_address_is_the_same_name_id_in_another_case() {
    let company = Company::new();
    for (id, name, expected) in [("a@b.org", "ann", Some("a@b.org")), ("bob", "bob", None), ("x7", "eve", Some("X7"))] {
        company.log_in(id, name, false).await;
        let login = Person {
            dn: String::new(),
            id: id.to_uppercase(),
            name: name.to_owned(),
            groups: Vec::new(),
            public_keys: Vec::new(),
            refusal: None,
        };
        assert_eq!(company.provider().known_name_id(&company.log.state(), &login).await.ok().as_deref(), expected);
    }
    assert_eq!(company.provider().with_reusable_ids(&company.log.state()), ["ann", "bob"]);
}

#[tokio::test]
async fn a_reused_name_id_opens_neither_the_account_nor_a_role() {
    let mut company = Company::new();
    assert_eq!(company.log_in("ann@example.org", "ann", false).await, "ann");
    company.settings.id_claim = Some("oid".to_owned());
    assert_eq!(company.provider().with_reusable_ids(&company.log.state()), ["ann"]);
    let person = Person {
        dn: String::new(),
        id: "ann@example.org".to_owned(),
        name: "ann".to_owned(),
        groups: vec!["partners".to_owned(), "7f-ops".to_owned()],
        public_keys: Vec::new(),
        refusal: None,
    };
    for (side, value, is_admitted) in [
        (Side::Partners, "1", true),
        (Side::Partners, "2", false),
        (Side::Administrators, "2", false),
        (Side::Partners, "1", true),
    ] {
        let id = StableId { claim: "oid".to_owned(), value: value.to_owned() };
        let admitted = company.provider().sign_on(&company.log, side, &person, Some(id), false).await;
        assert_eq!(admitted.is_ok(), is_admitted, "{side:?} with {value}");
    }
    assert!(company.log.state().administrators.is_empty());
    assert!(company.provider().with_reusable_ids(&company.log.state()).is_empty());
}

fn company_that_requires_sign_ons() -> Company {
    let company = Company::new();
    let change = flotilla_model::ParameterChange {
        name: flotilla_model::parameter_names::SIGN_ON_DAYS.to_owned(),
        node: None,
        value: Some("30".to_owned()),
        expected_version: None,
    };
    company.log.apply(Command::set_parameter(change, String::new(), 1));
    company
}

#[tokio::test]
async fn a_returning_user_whose_login_has_no_groups_loses_the_former_ones() {
    for (subject, refusal) in [("x-ann", "push its groups again"), ("ann", "an administrator must check")] {
        let company = company_that_requires_sign_ons();
        let ann = company.create("Users", json!({"userName": "ann", "externalId": subject})).await;
        let group = json!({"displayName": "Partners", "externalId": "7f-ops", "members": [member(&ann)]});
        let group = company.create("Groups", group).await;
        let login = Person {
            dn: String::new(),
            id: subject.to_owned(),
            name: "ann".to_owned(),
            groups: Vec::new(),
            public_keys: Vec::new(),
            refusal: None,
        };
        let log_in = async || company.provider().sign_on(&company.log, Side::Partners, &login, None, true).await;
        log_in().await.unwrap();
        for is_active in [false, true] {
            company.patch(&ann, json!([{"op": "replace", "path": "active", "value": is_active}])).await;
        }
        assert!(log_in().await.unwrap_err().to_string().contains(refusal));
        assert!(log_in().await.is_err());
        let is_open =
            || company.log.state().partners.accounts().values().any(|row| row.enabled && !row.password.is_gone());
        assert!(!is_open());
        assert!(company.log.state().administrators.values().all(|row| !row.enabled));

        company.patch(&group, json!([{"op": "add", "path": "members", "value": [member(&ann)]}])).await;
        log_in().await.unwrap();
        assert_eq!(is_open(), subject == "x-ann", "a reusable id also needs an administrator");
    }
}

#[tokio::test]
async fn an_activated_leavers_keys_wait_for_a_sign_on() {
    let company = company_that_requires_sign_ons();
    let ann = company.user("ann").await;
    company.create("Groups", json!({"displayName": "Partners", "members": [member(&ann)]})).await;
    let login = LoginName::Partner("ann".parse().unwrap());
    let waits = || needs_sign_on(&company.log.state(), &login, company.log.state().clock_ms());
    assert!(!waits());
    for is_active in [false, true] {
        company.patch(&ann, json!([{"op": "replace", "path": "active", "value": is_active}])).await;
    }
    let former = company.create("Groups", json!({"displayName": "7f-ops", "members": [member(&ann)]})).await;
    assert!(company.log_in("x-ann", "ann", true).await.contains("push its groups again"));
    company.patch(&former, json!([{"op": "replace", "path": "members", "value": []}])).await;
    assert!(waits());
    assert_eq!(company.log_in("x-ann", "ann", true).await, "ann");
    assert!(!waits());
}
