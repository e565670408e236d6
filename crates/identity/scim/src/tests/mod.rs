//! The requests of Entra ID and Okta, and their effect on accounts, administrators and logins.

mod groups;
mod namesakes;
mod removals;
mod users;
mod withdrawals;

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

/// The turn for large trees belongs to the process, so the tests that need it run one after the other.
static LARGE_REQUESTS: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// Returns the paths of the user and the group.
async fn operator_who_has_left(company: &Company) -> (String, String) {
    let ann = company.user("ann").await;
    let operators = json!({"displayName": "Operators", "externalId": "7f-ops", "members": [member(&ann)]});
    let group = company.create("Groups", operators).await;
    let (status, leaver) = company.call("PUT", &ann, json!({"userName": "ann", "active": false})).await;
    assert_eq!((status, &leaver["externalId"]), (200, &json!("x-ann")));
    (ann, group)
}
