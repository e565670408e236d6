//! The loss of access, also by requests that are refused.

use super::*;

#[tokio::test]
async fn every_form_of_a_removal_removes_only_the_named_person() {
    let company = Company::new();
    let ann = company.user("ann").await;
    let bob = company.user("bob").await;
    let group = company.create("Groups", json!({"displayName": "Partners", "externalId": "7f-ops"})).await;
    for (path, operation) in [
        (&ann, json!({"op": "Replace", "path": "active", "value": "False"})),
        (&ann, json!({"op": "replace", "value": {"active": false, "shoeSize": 7}})),
        (&group, json!({"op": "Remove", "path": "members", "value": [member(&ann)]})),
        (&group, json!({"op": "remove", "path": format!("members[value eq {}]", member(&ann)["value"])})),
        (&group, json!({"op": "replace", "path": "members", "value": [member(&bob)]})),
    ] {
        company.patch(&ann, json!([{"op": "Add", "path": "active", "value": "True"}])).await;
        company.patch(&group, json!([{"op": "Add", "path": "members", "value": [member(&ann), member(&bob)]}])).await;
        let operators = || company.log.state().administrators.values().filter(|row| row.enabled).count();
        assert_eq!((company.partners().len(), operators()), (2, 2));
        company.patch(path, json!([operation])).await;
        assert_eq!((company.partners(), operators()), (vec!["bob".to_owned()], 1), "{operation}");
        assert_ne!(company.log_in("s-ann", "ann", true).await, "ann", "the groups of a login bring nobody back");
    }
    company.patch(&group, json!([{"op": "remove", "path": "members", "value": []}])).await;
    assert_eq!(company.partners(), ["bob"]);
    company.patch(&group, json!([{"op": "replace", "path": "members", "value": []}])).await;
    assert!(company.partners().is_empty());
}

#[tokio::test]
async fn a_login_that_shows_the_loss_of_a_group_withdraws_the_access() {
    let company = Company::new();
    let has_access =
        || [company.partners().len(), company.log.state().administrators.values().filter(|row| row.enabled).count()];
    let mapped = ["partners", "7f-ops"];
    for (groups, expected) in [(&mapped[..], 1), (&[], 1), (&["staff"], 0), (&mapped, 1)] {
        let groups = groups.iter().map(ToString::to_string).collect();
        let name = "ann".to_owned();
        let person =
            Person { dn: String::new(), id: "s-ann".to_owned(), name, groups, public_keys: Vec::new(), refusal: None };
        for side in [Side::Partners, Side::Administrators] {
            let admitted = company.provider().sign_on(&company.log, side, &person, None, false).await;
            assert_eq!(admitted.is_ok(), person.groups == mapped, "{admitted:?}");
        }
        assert_eq!(has_access(), [expected; 2], "{:?}", person.groups);
    }
}

#[tokio::test]
async fn a_leaver_loses_an_earlier_account() {
    let company = Company::new();
    for name in ["ann", "bob"] {
        company.log_in(&format!("s-{name}"), name, false).await;
    }
    let ann = company.user("a.lee").await;
    let bob = company.user("b.ray").await;
    let group =
        company.create("Groups", json!({"displayName": "Partners", "members": [member(&ann), member(&bob)]})).await;
    assert_eq!(company.provider().missing_groups(&company.log.state()), ["7f-ops"]);
    company.patch(&ann, json!([{"op": "replace", "path": "userName", "value": "ann"}])).await;
    assert_eq!(company.log_in("s-bob", "b.ray", true).await, "bob");
    assert_eq!(company.partners(), ["ann", "bob"]);
    company.patch(&bob, json!([{"op": "replace", "path": "userName", "value": "ray"}])).await;
    assert_eq!(company.call("POST", "Users", json!({"userName": "b.ray"})).await.0, 409, "the surplus account");
    company.patch(&bob, json!([{"op": "replace", "path": "userName", "value": "b.ray"}])).await;

    // Both requests are refused, and still take access away.
    assert_eq!(company.call("PUT", &ann, json!({"userName": "b.ray", "active": false})).await.0, 409);
    let members = [member(&ann), member("0000000000000007")];
    assert_eq!(company.call("PUT", &group, json!({"displayName": "Partners", "members": members})).await.0, 400);
    assert!(company.partners().is_empty());
}

#[tokio::test]
async fn a_leavers_token_only_withdraws_access() {
    let mut company = Company::new();
    company.settings.roles.push("administrator => Admins".parse().unwrap());
    let ada = company.user("ada").await;
    let bob = company.user("bob").await;
    let eve = company.user("eve").await;
    let group =
        company.create("Groups", json!({"displayName": "Admins", "members": [member(&ada), member(&bob)]})).await;
    let set_token = |who: &str| {
        let scim_holders = flotilla_model::approvals::ScimHolders::of_new_token(&company.log.state());
        let integration = Integration { kind: Integration::SIGN_ON.to_owned(), scim_holders, ..Integration::default() };
        let put = Command::from(PutIntegration {
            name: company.name.clone(),
            integration,
            expected_version: None,
            now_ms: 1,
        });
        let origin = flotilla_model::Origin { who: who.to_owned(), remote: String::new() };
        let command = flotilla_model::EncodedCommand::new(&put);
        company.log.apply(Command::Attributed { origin, credential: "password".to_owned(), command, now_ms: 1 });
    };
    set_token("ada");
    company.patch(&ada, json!([{"op": "replace", "path": "active", "value": false}])).await;
    assert_eq!(company.call("POST", "Users", json!({"userName": "amy"})).await.0, 400);
    for (path, field, value) in
        [(&ada, "active", json!(true)), (&bob, "userName", json!("amy")), (&group, "members", json!([member(&eve)]))]
    {
        let body = json!({"Operations": [{"op": "add", "path": field, "value": value}]});
        assert_eq!(company.call("PATCH", path, body).await.0, 400, "{field}");
    }
    company.patch(&group, json!([{"op": "replace", "path": "members", "value": []}])).await;
    assert!(company.log.state().administrators.values().all(|row| !row.enabled));
    set_token("local");
    company.user("amy").await;
}

#[tokio::test]
async fn no_fault_in_a_request_keeps_a_leaver_in() {
    let company = Company::new();
    let ann = company.user("ann").await;
    let both = [member(&ann), member(&company.user("bob").await)];
    let group = company.create("Groups", json!({"displayName": "Partners"})).await;
    let id = &both[0]["value"];
    let off = json!({"op": "Replace", "path": "active", "value": "False"});
    let either = format!("members[value eq {id} or value eq \"x\"]");
    for (path, operations, status) in [
        (&ann, json!([off, {"op": "Add", "path": "roles", "value": "Reader"}]), 400),
        (&ann, json!([{"op": "remove", "path": "emails[type ne \"work\"]"}, 7, off]), 400),
        (&ann, json!(vec![&off; 1001]), 400),
        (&ann, json!({"op": "replace", "value": {"active": 0, "title": 7}}), 400),
        (&group, json!([{"op": "remove", "path": either}]), 400),
        (&group, json!([{"op": "remove", "path": "members", "value": [{}, id]}]), 400),
        (&group, json!([{"op": "replace", "value": {"externalId": 7, "members": [both[1]]}}]), 400),
        (&group, json!([{"op": "remove", "path": "members", "value": [{"value": "x-ann"}]}]), 204),
    ] {
        company.patch(&ann, json!([{"op": "add", "path": "active", "value": true}])).await;
        company.patch(&group, json!([{"op": "add", "path": "members", "value": both}])).await;
        assert_eq!(company.partners(), ["ann", "bob"]);
        assert_eq!(company.call("PATCH", path, json!({"Operations": operations})).await.0, status, "{operations}");
        assert_eq!(company.partners(), ["bob"], "{operations}");
    }
    company.patch(&group, json!([{"op": "add", "path": "members", "value": both}])).await;
    company.call("PATCH", &group, json!({"members": [{"value": id, "operation": "delete"}]})).await;
    assert_eq!(company.partners(), ["bob"]);
    assert_eq!(company.call("PUT", &group, json!({"displayName": 7, "members": [both[0]]})).await.0, 400);
    assert!(company.partners().is_empty(), "the last member has left, and nobody has joined");
}

#[tokio::test(start_paused = true)]
async fn a_large_request_behind_an_apply_withdraws_access_and_gives_none_by_old_settings() {
    let _alone = LARGE_REQUESTS.lock().await;
    let company = Company::new();
    let ann = member(&company.user("ann").await);
    let bob = member(&company.user("bob").await);
    let group = company.create("Groups", json!({"displayName": "Partners", "members": [ann]})).await;
    let large = json!({"displayName": "Partners", "members": [bob], "padding": vec![json!({}); 15_000]});

    let turn = flotilla_body_memory::large_tree_turn().await;
    assert_eq!(company.call("PUT", &group, large.clone()).await.0, 503);
    assert!(company.partners().is_empty());

    let mut waiting = Box::pin(company.call("PUT", &group, large.clone()));
    assert!(waiting.as_mut().now_or_never().is_none());
    let stored = company.log.state().integrations.get(&company.name).unwrap().clone();
    company.log.apply(Command::from(PutIntegration {
        name: company.name.clone(),
        expected_version: Some(stored.version),
        integration: Integration { settings: "{}".to_owned(), ..stored },
        now_ms: 2,
    }));
    drop(turn);
    assert_eq!(waiting.await.0, 503);
    assert!(company.partners().is_empty());

    assert_eq!(company.call("PUT", &group, large).await.0, 200);
    assert_eq!(company.partners(), ["bob"]);
}

#[tokio::test]
async fn a_request_that_needs_too_much_memory_still_withdraws_access() {
    let _alone = LARGE_REQUESTS.lock().await;
    let company = Company::new();
    let ann = company.user("ann").await;
    let both = [member(&ann), member(&company.user("bob").await)];
    let group = company.create("Groups", json!({"displayName": "Partners", "members": both})).await;
    let many_objects = json!([
        {"op": "add", "path": "members", "value": vec![json!({}); 101_000]},
        {"op": "remove", "path": "members", "value": [both[1]]},
    ]);
    let many_copies = json!([
        {"op": "add", "path": "emails", "value": vec![json!({"type": "work"}); 100]},
        {"op": "replace", "path": "emails.value", "value": "x".repeat(100)},
        {"op": "replace", "path": "active", "value": false},
    ]);
    for (path, operations, reason, left) in
        [(&group, many_objects, "101000 objects", 1), (&ann, many_copies, "emails", 0)]
    {
        let (status, body) = company.call("PATCH", path, json!({"Operations": operations})).await;
        assert!(status == 400 && body.to_string().contains(reason), "{body}");
        assert_eq!(company.partners().len(), left);
    }
}
