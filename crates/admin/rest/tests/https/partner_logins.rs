//! Further logins over REST and in the configuration file.

use flotilla_api::{ConfigurationRequest, LoginState};
use flotilla_client::{Client, ClientError};
use serde_json::{Value, json};

use crate::configuration::{request, with_secrets};
use crate::harness::{PASSWORD, code};
use crate::partner_settings::document;
use crate::scenes::{scene, upgraded};

const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";

async fn put(client: &Client, account: &str, login: &str, change: Value) -> Result<(), ClientError> {
    client.put_partner_login(account, login, &document(change), None).await.map(drop)
}

async fn states(client: &Client, account: &str) -> Vec<LoginState> {
    client.partner_logins(account).await.unwrap().iter().map(|login| login.state).collect()
}

#[actix_web::test]
async fn a_login_is_changed_only_through_its_account_and_within_the_callers_scope() {
    let (harness, dora) = scene().await;
    let root = harness.local();
    let program = json!({"kind": "program"});
    put(&root, "ann", "erp@ann", program.clone()).await.unwrap();
    put(&root, "bob", "erp@bob", program.clone()).await.unwrap();
    let password = json!({"password": "violet tractor marmalade"});
    for (client, account, login, change, expected) in [
        (&root, "ann", "erp@bob", &program, "name-taken"),
        (&root, "ann", "BOB", &program, "name-taken"),
        (&root, "ann", "typo", &password, "not-found"),
        (&root, "nobody", "erp", &program, "not-found"),
        (&root, "ann", "ann", &json!({"networks": ["192.0.2.7"]}), "invalid-value"),
        (&dora, "ann", "erp@bob", &password, "not-found"),
        (&dora, "bob", "erp@bob", &password, "forbidden"),
        (&dora, "ann", "new", &program, "forbidden"),
        (&dora, "ann", "erp@ann", &json!({"rights": []}), "forbidden"),
    ] {
        assert_eq!(code(put(client, account, login, change.clone()).await), expected, "{account} {login} {change}");
    }
    assert_eq!(code(root.put_account("erp@ann", &document(password.clone()), None).await), "name-taken");
    assert_eq!(code(dora.delete_partner_login("ann", "erp@ann").await), "forbidden");
    assert_eq!(code(dora.add_ssh_keys("erp@bob", &document(json!({"public_keys": KEY}))).await), "forbidden");
    dora.add_ssh_keys("erp@ann", &document(json!({"public_keys": KEY}))).await.unwrap();
    put(&dora, "ann", "erp@ann", password).await.unwrap();
    assert_eq!(dora.partner_login("ann", "erp@ann").await.unwrap().credentials_in_words(), "password, 1 SSH key");

    put(&root, "ann", "ann", json!({"is_enabled": false})).await.unwrap();
    assert_eq!(states(&root, "ann").await, [LoginState::Disabled, LoginState::Enabled]);
    assert!(root.account("ann").await.unwrap().is_enabled);
    root.delete_partner_login("ann", "erp@ann").await.unwrap();
    assert_eq!(states(&root, "ann").await, [LoginState::Disabled]);
    harness.stop().await;
}

#[actix_web::test]
async fn a_file_describes_logins_and_undoes_no_lock_out_of_one() {
    let harness = upgraded().await;
    let root = harness.with_password("root", PASSWORD);
    let account = "version = 1\n[accounts.ann]\nis_logins_only = true\nnetworks = [\"192.0.2.0/24\"]\n";
    let file = format!(
        "{account}[logins.ann.\"erp@ann\"]\nkind = \"program\"\nnetworks = [\"10.0.0.7\"]\nssh_keys = [\"{KEY}\"]\n\
         [logins.ann.clerk]\nkind = \"person\"\nrights = [\"/=download-only\"]\npassword = \"${{secret:CLERK}}\"\n"
    );
    let report = root.apply_configuration(&with_secrets(&file, PASSWORD)).await.unwrap();
    let warning = "logins.ann.\"erp@ann\": 10.0.0.7 is not within the account's networks";
    assert!(report.warnings.iter().any(|text| text.starts_with(warning)), "{:?}", report.warnings);
    assert_eq!(states(&root, "ann").await, [LoginState::Disabled, LoginState::Enabled, LoginState::Enabled]);
    let exported = root.export_configuration().await.unwrap().text;
    assert!(exported.contains("[logins.ann.clerk]") && exported.contains(KEY), "{exported}");
    assert_eq!(root.apply_configuration(&request(&exported)).await.unwrap().changes, []);

    put(&root, "ann", "clerk", json!({"is_enabled": false})).await.unwrap();
    root.delete_partner_login("ann", "erp@ann").await.unwrap();
    let refusal = root.apply_configuration(&request(&exported)).await.unwrap_err().to_string();
    for part in ["logins.ann.clerk: it was disabled by root", "logins.ann.\"erp@ann\": it was removed by root"] {
        assert!(refusal.contains(part), "{refusal}");
    }
    for (faulty, message) in
        [("[logins.ann.x]", "a login needs kind"), ("[logins.bob.x]\nkind = \"person\"", "no account")]
    {
        let refusal =
            root.apply_configuration(&request(&format!("{account}{faulty}\n"))).await.unwrap_err().to_string();
        assert!(refusal.contains(message), "{refusal}");
    }
    assert_eq!(root.apply_configuration(&request(account)).await.unwrap().kept, ["logins.ann.clerk"]);
    root.apply_configuration(&ConfigurationRequest { prune: true, ..request(account) }).await.unwrap();
    assert_eq!(states(&root, "ann").await, [LoginState::Disabled]);
    harness.stop().await;
}

#[actix_web::test]
async fn a_login_that_a_leaver_closes_is_reported_until_an_administrator_decides() {
    let harness = upgraded().await;
    let root = harness.local();
    let reported = async || {
        let findings = root.examine(None).await.unwrap().items;
        findings.into_iter().find(|finding| finding.check == "former staff").map(|finding| finding.detail)
    };
    root.set_parameter("Access.refuseLeaverCredentials", Some("true"), None).await.unwrap();
    root.put_account("ann", &document(json!({"password": PASSWORD})), None).await.unwrap();
    let delegate = json!({"password": PASSWORD, "role": "delegate", "accounts": ["ann"]});
    root.put_administrator("dora", &document(delegate)).await.unwrap();
    let dora = harness.with_password("dora", PASSWORD);
    dora.put_account("ann", &document(json!({"password": "violet tractor marmalade"})), None).await.unwrap();
    assert_eq!(states(&root, "ann").await, [LoginState::Enabled]);
    assert!(root.administrator("dora").await.unwrap().if_disabled.concat().contains("password of ann"));

    let demotion = root.put_administrator("dora", &document(json!({"role": "auditor"}))).await.unwrap();
    let removal = root.delete_administrator("dora").await.unwrap();
    for done in [demotion, removal] {
        assert!(done.still_valid.is_empty() && done.remedies.concat().contains("password of ann"), "{done:?}");
    }
    let repeated = root.put_account("ann", &document(json!({"password": "violet tractor marmalade"})), None).await;
    assert!(repeated.unwrap_err().to_string().contains("is the current one"));
    let account = root.account("ann").await.unwrap();
    assert_eq!(account.login_state(), LoginState::Closed);
    assert!(account.login_refusals.concat().starts_with("ann cannot log in"));
    assert!(reported().await.unwrap().ends_with(": ann"));

    root.set_parameter("Access.keepLeaverCredentials", Some("administrator:dora"), None).await.unwrap();
    assert_eq!(states(&root, "ann").await, [LoginState::Enabled]);
    assert_eq!(reported().await, None);
    harness.stop().await;
}

#[actix_web::test]
async fn a_colleagues_hash_can_be_replaced_with_a_new_one_until_the_colleague_leaves() {
    let harness = upgraded().await;
    let root = harness.local();
    root.set_parameter("Access.refuseLeaverCredentials", Some("true"), None).await.unwrap();
    root.put_administrator("dora", &document(json!({"password": PASSWORD, "role": "administrator"}))).await.unwrap();
    let [first, second, third]: [flotilla_api::AccountChange; 3] = std::array::from_fn(|_| {
        let password = flotilla_credentials::random_password().unwrap();
        document(json!({"password_hash": flotilla_credentials::hash_generated_password(&password).unwrap()}))
    });
    harness.with_password("dora", PASSWORD).put_account("ann", &first, None).await.unwrap();

    root.put_account("ann", &second, None).await.unwrap();
    assert!(root.put_account("ann", &first, None).await.unwrap_err().to_string().contains("another administrator"));

    root.delete_administrator("dora").await.unwrap();
    root.put_account("ann", &second, None).await.unwrap();
    assert!(root.put_account("ann", &third, None).await.unwrap_err().to_string().contains("before leaving"));
    harness.stop().await;
}

#[actix_web::test]
async fn a_token_that_a_leaver_may_hold_is_announced_and_then_marked() {
    let harness = upgraded().await;
    let root = harness.local();
    for parameter in ["Access.refuseLeaverCredentials", "Access.keepPasswordAuthors"] {
        root.set_parameter(parameter, Some("true"), None).await.unwrap();
    }
    let person = document(json!({"password": PASSWORD, "role": "administrator"}));
    root.put_administrator("dora", &person).await.unwrap();
    root.put_administrator("erin", &person).await.unwrap();
    harness.with_password("dora", PASSWORD).put_administrator("finn", &person).await.unwrap();
    let token = document(json!({"name": "robot", "role": "auditor"}));
    harness.with_password("finn", PASSWORD).create_api_token(&token).await.unwrap();

    let announced = root.administrator("dora").await.unwrap().if_disabled;
    assert!(announced.concat().contains("API token robot"), "{announced:?}");
    assert!(!root.api_tokens().await.unwrap()[0].is_refused);

    assert_eq!(root.set_administrator_enabled("dora", false).await.unwrap().remedies, announced);
    assert!(root.api_tokens().await.unwrap()[0].is_refused);
    harness.stop().await;
}

#[actix_web::test]
async fn a_demotion_lists_what_stays_valid() {
    let harness = upgraded().await;
    let root = harness.local();
    root.set_parameter("Access.refuseLeaverCredentials", Some("false"), None).await.unwrap();
    root.put_administrator("dora", &document(json!({"password": PASSWORD, "role": "administrator"}))).await.unwrap();
    let dora = harness.with_password("dora", PASSWORD);
    dora.put_account("ann", &document(json!({"password": PASSWORD})), None).await.unwrap();
    root.put_administrator("erin", &document(json!({"password": PASSWORD, "role": "administrator"}))).await.unwrap();

    let demotion = root.put_administrator("dora", &document(json!({"role": "auditor"}))).await.unwrap();
    assert_eq!(demotion.still_valid, ["password of ann"]);
    harness.stop().await;
}
