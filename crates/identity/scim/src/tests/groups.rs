//! Groups, their members, and the access that their mappings give.

use super::*;

#[tokio::test]
async fn a_provider_reaches_only_its_own_users_and_follows_its_mappings() {
    let mut company = Company::new();
    let local =
        PutAccount { password: Some(Password::Hash("x".to_owned())), ..PutAccount::new("acme".parse().unwrap(), 1) };
    company.log.apply(Command::Partners(PutAccount(local)));
    assert_eq!(company.call("POST", "Users", json!({"userName": "ACME"})).await.0, 409);
    let ann = company.user("ann").await;
    let eve = company.user("eve").await;
    company.patch(&eve, json!([{"op": "replace", "path": "userName", "value": "acme"}])).await;
    company.create("Groups", json!({"displayName": "Partners", "members": [member(&ann), member(&eve)]})).await;
    assert!(company.provider().unaligned(&company.log.state()).concat().contains("acme is in use"));
    assert_eq!(company.partners(), ["acme", "ann"]);
    assert!(company.provider().pending_changes(&company.log.state()).is_empty());
    company.settings.partners.clear();
    assert_eq!(company.provider().pending_changes(&company.log.state()), ["the account ann will be disabled"]);
    company.provider().align_all(&company.log).await.unwrap();
    assert_eq!(company.partners(), ["acme"]);

    company.name = "other".parse().unwrap();
    assert_eq!(company.call("DELETE", &ann, Value::Null).await.0, 404);
    assert_eq!(company.call("GET", "Users", Value::Null).await.1["totalResults"], 0);
    assert_eq!(company.call("POST", "Users", json!({"userName": "ann"})).await.0, 409);
    assert_eq!(company.call("POST", "Groups", json!({"displayName": "g", "members": [member(&ann)]})).await.0, 400);
}

#[tokio::test]
async fn a_group_cannot_take_the_name_or_the_id_of_a_mapped_one() {
    const UNSENT: &str = "0b7e5c1a-91d2-4c6f-8a3e-5d2f7c9b1e40";
    let mut company = Company::new();
    company.settings.roles.push(format!("auditor => {UNSENT}").parse().unwrap());
    company.create("Groups", json!({"displayName": "Partners", "externalId": "7f-ops"})).await;
    let members = [member(&company.user("eve").await)];
    let own = company.create("Groups", json!({"displayName": "Lunch", "externalId": "3c", "members": members})).await;
    for (name, status) in [("7F-ops ", 204), (UNSENT, 204), ("Partners ", 409)] {
        let rename = json!({"Operations": [{"op": "replace", "path": "displayName", "value": name}]});
        assert_eq!(company.call("PATCH", &own, rename).await.0, status, "{name}");
        assert_eq!((company.partners().len(), company.log.state().administrators.values().count()), (0, 0), "{name}");
    }
}

#[tokio::test]
async fn an_earlier_account_outside_all_mapped_groups_is_reported() {
    let company = Company::new();
    company.log_in("s-ann", "ann", false).await;
    company.user("ann").await;
    assert!(company.provider().unaligned(&company.log.state()).is_empty(), "groups arrive later than users");
    company.create("Groups", json!({"displayName": "Partners", "externalId": "7f-ops"})).await;
    assert!(company.provider().unaligned(&company.log.state()).concat().starts_with("ann (is in no mapped group"));
}

#[tokio::test]
async fn only_the_groups_of_a_login_confirm_a_role() {
    let company = Company::new();
    let (ann, _) = operator_who_has_left(&company).await;
    company.patch(&ann, json!([{"op": "replace", "path": "active", "value": true}])).await;
    for (group, confirmed) in [("staff", Value::Null), ("7f-ops", json!("operator")), ("staff", Value::Null)] {
        let login = Person {
            dn: String::new(),
            id: "x-ann".to_owned(),
            name: "ann".to_owned(),
            groups: vec![group.to_owned()],
            public_keys: Vec::new(),
            refusal: None,
        };
        company.provider().admit(&company.log, Side::Administrators, &login, true).await.unwrap();
        let state = company.log.state();
        let (_, _, user) = company.provider().user(&state, flotilla_model::ProvisionedKey::Users).unwrap();
        assert_eq!(json!(user)["confirmed_role"], confirmed);
    }
}

#[tokio::test]
async fn a_nested_group_is_read_back_and_reported_but_gives_no_access() {
    let company = Company::new();
    let members = [member(&company.user("bob").await)];
    let inner = company.create("Groups", json!({"displayName": "Inner", "members": members})).await;
    let members = [member(&company.user("ann").await), member(&inner)];
    let outer = company.create("Groups", json!({"displayName": "Partners", "members": members})).await;
    assert_eq!(company.partners(), ["ann"]);
    assert_eq!(company.call("GET", &outer, Value::Null).await.1["members"][1]["type"], "Group");
    assert_eq!(company.provider().nested_groups(&company.log.state()), ["inner in partners"]);
    company.patch(&outer, json!([{"op": "remove", "path": "members", "value": [member(&inner)]}])).await;
    assert!(company.provider().nested_groups(&company.log.state()).is_empty());
}

#[tokio::test]
async fn operations_on_members_apply_in_their_order() {
    let company = Company::new();
    let ann = member(&company.user("ann").await);
    let bob = member(&company.user("bob").await);
    let group = company.create("Groups", json!({"displayName": "Partners"})).await;
    let add = |user: &Value| json!({"op": "add", "path": "members", "value": user});
    let remove = |path: &str| json!({"op": "remove", "path": path});
    let only = |user: &Value| format!("members[value eq {}]", user["value"]);
    for (operations, expected) in [
        (json!([add(&bob), remove(&only(&bob))]), "ann"),
        (json!([remove(&only(&ann)), add(&ann), add(&bob)]), "ann bob"),
        (json!([remove("members"), add(&bob)]), "bob"),
        (json!([add(&bob), remove("members[type eq \"Group\"]")]), "ann bob"),
        (json!([remove("members[type eq \"User\"]")]), ""),
        (json!([remove(&format!("{}.type", only(&ann)))]), "ann"),
        (json!([{"op": "replace", "path": only(&ann), "value": bob}]), "bob"),
    ] {
        company.patch(&group, json!([{"op": "replace", "path": "members", "value": [ann]}])).await;
        company.patch(&group, operations.clone()).await;
        assert_eq!(company.partners().join(" "), expected, "{operations}");
        for filter in [only(&bob), format!("members eq {}", bob["value"])] {
            let target = format!("Groups?excludedAttributes=members&filter={filter}");
            let (_, list) = company.call("GET", &target, Value::Null).await;
            assert_eq!(list["totalResults"], u64::from(expected.contains("bob")), "{operations}");
        }
    }
}
