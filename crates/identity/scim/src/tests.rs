//! The requests of Entra ID and Okta, and their effect on accounts, administrators and logins.

use flotilla_config::SignOnSettings;
use flotilla_ldap::{Person, Side};
use flotilla_model::reviews::{LoginName, StableId, needs_sign_on};
use flotilla_model::{
    AccountName, Command, CreateCluster, Integration, IntegrationName, Password, PutAccount, PutAdministrator,
    PutIntegration, Release, RemoveAdministrator, State,
};
use flotilla_replicated_log::{MemoryLog, View};
use futures::FutureExt;
use serde_json::{Value, json};

use crate::{Provisioner, ScimAnswer, ScimRequest};

struct Company {
    log: MemoryLog,
    name: IntegrationName,
    settings: SignOnSettings,
}

impl Company {
    fn new() -> Self {
        let log = MemoryLog::new(View::default());
        log.apply(Command::Members(CreateCluster { id: 1, name: "x".to_owned(), parameters: vec![], now_ms: 1 }));
        log.apply(log.state().use_formats(Release::newest(), "test", 1));
        for name in ["corp", "other"] {
            let integration = Integration { kind: Integration::SIGN_ON.to_owned(), ..Integration::default() };
            log.apply(Command::from(PutIntegration {
                name: name.parse().unwrap(),
                integration,
                expected_version: None,
                now_ms: 1,
            }));
        }
        let partners = vec!["Partners".parse().unwrap()];
        let roles = vec!["operator => 7f-ops".parse().unwrap()];
        Self {
            log,
            name: "corp".parse().unwrap(),
            settings: SignOnSettings { partners, roles, ..SignOnSettings::default() },
        }
    }

    fn provider(&self) -> Provisioner<'_> {
        Provisioner::new(&self.name, &self.settings)
    }

    async fn call(&self, method: &str, target: &str, body: Value) -> (u16, Value) {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let body = body.to_string();
        let request =
            ScimRequest { method, base: "", path, query, body: body.as_bytes(), group_turn: &Default::default() };
        let answer = self.provider().answer(&self.log, &request).await.unwrap_or_else(ScimAnswer::from);
        (answer.status, answer.body.and_then(|body| serde_json::from_str(&body).ok()).unwrap_or_default())
    }

    /// Returns the path of the new resource.
    async fn create(&self, collection: &str, body: Value) -> String {
        let (status, body) = self.call("POST", collection, body).await;
        assert_eq!(status, 201, "{body}");
        body["meta"]["location"].as_str().unwrap().to_owned()
    }

    async fn user(&self, name: &str) -> String {
        self.create("Users", json!({"userName": name, "externalId": format!("x-{name}"), "active": true})).await
    }

    async fn patch(&self, path: &str, operations: Value) -> Value {
        let (status, body) = self.call("PATCH", path, json!({"Operations": operations})).await;
        assert!(status < 300, "{body}");
        body
    }

    fn partners(&self) -> Vec<String> {
        self.log
            .state()
            .partners
            .accounts()
            .values()
            .filter(|row| !row.password.is_gone())
            .map(|row| row.name.to_string())
            .collect()
    }

    /// Returns the account's name, or the refusal.
    async fn log_in(&self, subject: &str, name: &str, has_scim: bool) -> String {
        let id = subject.to_owned();
        let name = name.to_owned();
        let groups = vec!["partners".to_owned()];
        let person = Person { dn: String::new(), id, name, groups, public_keys: Vec::new(), refusal: None };
        let admitted = self.provider().sign_on(&self.log, Side::Partners, &person, None, has_scim).await;
        admitted.map_or_else(|error| error.to_string(), |name| name.to_string())
    }
}

fn member(path: &str) -> Value {
    json!({"value": path.rsplit('/').next(), "$ref": null, "display": "someone"})
}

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

/// Returns the paths of the user and the group.
async fn operator_who_has_left(company: &Company) -> (String, String) {
    let ann = company.user("ann").await;
    let operators = json!({"displayName": "Operators", "externalId": "7f-ops", "members": [member(&ann)]});
    let group = company.create("Groups", operators).await;
    let (status, leaver) = company.call("PUT", &ann, json!({"userName": "ann", "active": false})).await;
    assert_eq!((status, &leaver["externalId"]), (200, &json!("x-ann")));
    (ann, group)
}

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
    assert_eq!(company.call("PUT", &group, json!({"displayName": 7, "members": [both[0]]})).await.0, 400);
    assert!(company.partners().is_empty(), "the last member has left, and nobody has joined");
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
        assert_eq!(company.provider().known_name_id(&company.log.state(), &login).ok().as_deref(), expected);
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

#[tokio::test]
async fn an_activated_leavers_keys_wait_for_a_sign_on() {
    let company = Company::new();
    let change = flotilla_model::ParameterChange {
        name: flotilla_model::parameter_names::SIGN_ON_DAYS.to_owned(),
        node: None,
        value: Some("30".to_owned()),
        expected_version: None,
    };
    company.log.apply(Command::set_parameter(change, String::new(), 1));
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

/// The turn for large trees belongs to the process, so the tests that need it run one after the other.
static LARGE_REQUESTS: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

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
