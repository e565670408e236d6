//! Every way to save a setting uses the one checker, stored values block nothing, and a name in use is neither removed nor given again.

use flotilla_api::{ConfigurationRequest, RouteVersionsQuery};
use flotilla_model::{Command, KindPattern, PutKindRoute, Release, RemoveAccount, Step};
use serde_json::{Value, json};

use crate::configuration::request;
use crate::harness::{Harness, NOW_MS, PASSWORD, code};
use crate::partner_settings::document;
use crate::scenes::{scene, upgraded};

fn refusal<T: std::fmt::Debug>(result: Result<T, flotilla_client::ClientError>) -> String {
    result.unwrap_err().to_string()
}

fn route(steps: &[Value]) -> flotilla_api::RouteChange {
    document(json!({ "steps": steps }))
}

async fn with_ann_and_bob() -> Harness {
    let harness = upgraded().await;
    for name in ["ann", "bob"] {
        harness.local().put_account(name, &document(json!({"is_keys_only": true})), None).await.unwrap();
    }
    harness
}

/// Stores a route of ann unchecked, as an earlier release did.
fn store(harness: &Harness, steps: Vec<Step>) {
    let account = "ann".parse().unwrap();
    let kind = KindPattern::parse("file.received").unwrap();
    harness.log.apply(Command::Routes(PutKindRoute {
        account,
        kind,
        steps,
        lane: None,
        priority: None,
        expected_version: None,
    }));
}

async fn findings(harness: &Harness, check: &str) -> Vec<String> {
    let items = harness.local().examine(None).await.unwrap().items;
    items.into_iter().filter(|finding| finding.check == check).map(|finding| finding.detail).collect()
}

#[actix_web::test]
async fn every_way_to_save_refuses_a_variable_of_another_product() {
    let harness = with_ann_and_bob().await;
    let client = harness.local();
    let step = json!({"type": "publish", "account": "bob", "folder": "%DATE%"});
    let rights = json!({"is_keys_only": true, "rights": [{"folder": "%DATE%", "rights": []}]});
    let site = json!({"urls": ["sftp://127.0.0.1:1/%DATE%"], "service": {"site": {"user": "us"}}, "password": "hush"});
    let shared = json!({"accounts": ["ann"], "steps": [step]});
    let expectation = json!({"by": "06:00", "folder": "%DATE%"});
    let import = json!({"accounts": [{"name": "cy", "settings": rights}]});
    let mut refusals = vec![
        refusal(client.put_route("ann", None, &route(std::slice::from_ref(&step)), None).await),
        refusal(client.put_shared_route("file.received.all", &document(shared), None).await),
        refusal(
            client.put_expectation(&document(json!({"account": "ann"})), "daily", &document(expectation), None).await,
        ),
        refusal(client.put_account("ann", &document(rights.clone()), None).await),
        refusal(client.put_group("banks", &document(rights.clone()), None).await),
        refusal(client.import_accounts(&document(import)).await),
        refusal(client.put_integration("bank", &document(site)).await),
        refusal(
            client.set_parameters(vec![document(json!({"name": "Files.temporaryNames", "value": "*.%DATE%"}))]).await,
        ),
    ];
    for table in [
        "[accounts.ann]\nis_keys_only = true\nvariables = [\"day=%DATE%\"]",
        "[parameters]\n\"Files.temporaryNames\" = \"*.%DATE%\"",
    ] {
        refusals.push(refusal(client.apply_configuration(&request(&format!("version = 1\n{table}\n"))).await));
    }
    for text in refusals {
        assert!(text.contains("has %DATE%"), "{text}");
    }
    let calendar = json!({"service": {"calendar": {"holidays": ["\u{feff}12-25"]}}});
    client.put_integration("closed", &document(calendar)).await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn a_stored_value_is_listed_by_the_doctor_and_blocks_no_other_change() {
    let harness = with_ann_and_bob().await;
    let client = harness.local();
    store(
        &harness,
        vec![Step::Publish { account: "bob".parse().unwrap(), folder: "{date}".to_owned(), replaces: false }],
    );
    let found = findings(&harness, "settings").await;
    assert!(matches!(&found[..], [one] if one.starts_with("the route of ann, step 1: folder: ")), "{found:?}");
    let changed = json!({"type": "publish", "account": "ann", "folder": "{date}"});
    let saved = client.put_route("ann", None, &route(&[json!({"type": "checksum"}), changed]), None).await.unwrap();
    client.put_route("ann", None, &route(&[json!({"type": "checksum"})]), None).await.unwrap();
    assert_eq!(findings(&harness, "settings").await, [""; 0]);
    let versions = RouteVersionsQuery { account: Some("ann".to_owned()), kind: None };
    assert!(refusal(client.restore_route(&versions, saved.version.unwrap()).await).contains("fixed folder"));
    harness.stop().await;
}

#[actix_web::test]
async fn a_receiver_stays_while_it_is_named_and_no_version_brings_it_back() {
    let harness = with_ann_and_bob().await;
    let client = harness.local();
    let first =
        client.put_route("ann", None, &route(&[json!({"type": "copy", "account": "bob"})]), None).await.unwrap();
    assert!(refusal(client.delete_account("bob").await).contains("the route of ann puts files into it"));
    let exported = client.export_configuration().await.unwrap().text;
    let without_bob = exported.replace("[accounts.bob]\nis_keys_only = true\n", "");
    let prune = ConfigurationRequest { prune: true, ..request(&without_bob) };
    assert!(refusal(client.apply_configuration(&prune).await).contains("cannot be removed"));
    client.delete_route("ann", None).await.unwrap();
    client.delete_account("bob").await.unwrap();
    client.put_account("bob", &document(json!({"is_keys_only": true})), None).await.unwrap();
    let versions = RouteVersionsQuery { account: Some("ann".to_owned()), kind: None };
    assert!(refusal(client.restore_route(&versions, first.version.unwrap()).await).contains("a removed account bob"));
    harness.stop().await;
}

#[actix_web::test]
async fn a_name_that_an_earlier_release_left_in_a_route_is_not_given_again() {
    let (harness, _) = scene().await;
    let client = harness.local();
    let new = document(json!({"password": PASSWORD}));
    client.put_account("cy", &new, None).await.unwrap();
    store(&harness, vec![Step::Publish { account: "cy".parse().unwrap(), folder: String::new(), replaces: false }]);
    assert_eq!(code(client.delete_account("cy").await), "account-in-use");
    // Release 0.9 removed an account that a route named.
    harness.log.apply(harness.log.state().use_formats(Release::parse("0.9").unwrap(), "", NOW_MS));
    harness.log.apply(Command::Partners(RemoveAccount { name: "cy".parse().unwrap() }));
    harness.log.apply(harness.log.state().use_formats(Release::PREVIOUS, "", NOW_MS));
    assert_eq!(
        findings(&harness, "references").await,
        ["the account cy was removed, but the route of ann puts files into it"]
    );
    assert_eq!(code(client.put_account("cy", &new, None).await), "account-in-use");
    harness.stop().await;
}
