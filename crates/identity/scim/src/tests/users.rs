//! The attributes of a user, and its ties to an account and a login.

use super::*;

#[tokio::test]
async fn an_account_stays_with_its_person() {
    let company = Company::new();
    assert_eq!(company.log_in("s-ann", "ann", false).await, "ann");
    assert_eq!(company.provider().uncovered(&company.log.state()), ["ann"]);
    let ann = company.user("Ann").await;
    assert!(company.provider().uncovered(&company.log.state()).is_empty());
    assert_eq!(company.partners(), ["ann"], "groups arrive later than users");
    company.patch(&ann, json!([{"op": "replace", "path": "userName", "value": "ann.lee"}])).await;
    assert_eq!(company.log_in("s-ann", "ann.lee", true).await, "ann");
    assert!(company.log_in("s-eve", "ann.lee", true).await.contains("another person"));
    assert!(company.log_in("s-eve", "eve", true).await.contains("has not sent"));

    assert_eq!(company.call("DELETE", &ann, Value::Null).await.0, 204);
    assert_eq!(company.call("GET", &ann, Value::Null).await.0, 404);
    assert!(company.partners().is_empty() && company.log_in("s-ann", "ann", true).await.contains("deactivated"));
    assert_eq!(company.call("POST", "Users", json!({"userName": "ann", "externalId": "namesake"})).await.0, 409);
    assert_eq!(company.user("Ann").await, ann);
    assert_eq!(company.log_in("s-ann", "ann", true).await, "ann");
}

#[tokio::test]
async fn attributes_are_read_back_and_bad_requests_change_nothing() {
    let company = Company::new();
    let ann = company.user("ann").await;
    let _ = company.user("bob").await;
    company.patch(&ann, json!([{"op": "add", "path": "profileUrl", "value": "https://b.org/a"}])).await;
    let mail = json!({"op": "Replace", "path": "emails[type eq \"work\"].value", "value": "a@b.org"});
    let user = company
        .patch(&ann, json!([mail, {"op": "add", "value": {"name.givenName": "Ann", "password": "secret"}}]))
        .await;
    assert_eq!(
        json!([user["emails"], user["name"], user["password"]]),
        json!([[{"type": "work", "value": "a@b.org"}], {"givenName": "Ann"}, null])
    );
    for (query, total, shown) in [
        ("filter=USERNAME eq \"Ann\"", 1, 1),
        ("filter=externalId eq \"x-ann\" and active eq false", 0, 0),
        ("filter=emails[type eq \"work\"].value eq \"a@b.org\"", 1, 1),
        ("startIndex=2&count=5", 2, 1),
        ("count=-1", 2, 0),
        ("filter=meta.lastModified gt \"2020-01-01T00:00:00Z\" and profileUrl eq \"https://b.org/a\"", 1, 1),
        ("filter=meta.lastModified lt \"2020-01-01T00:00:00Z\"", 0, 0),
    ] {
        let (_, list) = company.call("GET", &format!("Users?{query}"), Value::Null).await;
        assert_eq!(json!([list["totalResults"], list["itemsPerPage"]]), json!([total, shown]), "{query}");
    }
    assert_eq!(company.call("GET", "Users?filter=userName co \"a\"", Value::Null).await.1["scimType"], "invalidFilter");
    for (operation, refusal) in [
        (json!({"op": "replace", "path": "active", "value": "no"}), "invalidValue"),
        (json!({"op": "replace", "path": "userName", "value": "BOB"}), "uniqueness"),
        (json!({"op": "replace", "path": "title", "value": "x".repeat(9000)}), "invalidValue"),
        (json!({"op": "remove", "path": "userName"}), "invalidValue"),
        (json!({"op": "remove", "path": "emails[type eq"}), "invalidPath"),
        (json!({"op": "remove"}), "noTarget"),
    ] {
        let operations = json!({"Operations": [{"op": "remove", "path": "name"}, operation]});
        assert_eq!(company.call("PATCH", &ann, operations).await.1["scimType"], refusal);
        assert_eq!(company.call("GET", &ann, Value::Null).await.1, user);
    }
}

#[tokio::test]
async fn a_changed_subject_is_tied_again_after_a_rename_or_a_new_creation() {
    let company = Company::new();
    company.log_in("ann", "ann", false).await;
    let ann = company.user("ann").await;
    company.patch(&ann, json!([{"op": "replace", "path": "userName", "value": "lee"}])).await;
    assert!(company.log_in("ann", "ann", true).await.contains("another person"), "the name's next holder is first");
    assert_eq!(company.log_in("lee", "lee", true).await, "ann");
    assert!(company.log_in("ann", "ann", true).await.contains("another person"));
    company.call("DELETE", &ann, Value::Null).await;
    company.user("ann").await;
    assert_eq!(company.log_in("by-open-id", "ann", true).await, "ann");
}

#[tokio::test]
async fn no_password_takes_a_user_away_from_its_provider() {
    let company = Company::new();
    let members = [member(&company.user("ann").await)];
    company.create("Groups", json!({"displayName": "Partners", "externalId": "7f-ops", "members": members})).await;
    let name = "ann".parse::<AccountName>().unwrap();
    let password = Some(Password::Hash("x".to_owned()));
    for command in [
        Command::Partners(PutAccount(PutAccount { password: password.clone(), ..PutAccount::new(name.clone(), 1) })),
        Command::from(PutAdministrator {
            name,
            password,
            role: None,
            accounts: None,
            groups: Vec::new(),
            must_change_password: false,
            handles_files: None,
            now_ms: 1,
        }),
    ] {
        let refusal = State::clone(&company.log.state()).apply(&command).unwrap_err();
        assert!(refusal.to_string().starts_with("corp manages ann by SCIM"), "{refusal}");
    }
}
