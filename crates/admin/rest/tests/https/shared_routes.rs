//! Shared routes: the report on saving, what they keep from being removed, versions, and delegates.

use flotilla_api::{PartnerProblem, RouteVersionsQuery};
use flotilla_model::Release;
use serde_json::json;

use crate::harness::{NOW_MS, PASSWORD, code};
use crate::partner_settings::document;
use crate::scenes::{scene, upgraded};

const KIND: &str = "file.received.all";

fn names(problems: &[PartnerProblem]) -> Vec<&str> {
    problems.iter().map(|row| row.account.as_str()).collect()
}

#[actix_web::test]
async fn saving_names_the_partners_for_whom_the_route_does_not_work() {
    let harness = upgraded().await;
    let client = harness.local();
    client.put_group("banks", &document(json!({})), None).await.unwrap();
    for name in ["first", "second"] {
        let site = json!({"urls": ["sftp://127.0.0.1:1"], "service": {"site": {"user": "us"}}, "password": "hush"});
        client.put_integration(name, &document(site)).await.unwrap();
    }
    for (name, site, variables) in [
        ("ann", Some("first"), vec!["copy=second"]),
        ("bob", None, vec!["copy=second"]),
        ("cid", Some("first"), vec!["copy=nowhere"]),
        ("dan", None, vec![]),
    ] {
        let account = json!({"password": PASSWORD, "groups": ["banks"], "site": site, "variables": variables});
        client.put_account(name, &document(account), None).await.unwrap();
    }
    assert_eq!(code(client.put_account("dan", &document(json!({"site": "nowhere"})), None).await), "invalid-value");
    client.put_route("dan", None, &document(json!({"steps": [{"type": "checksum"}]})), None).await.unwrap();
    let steps = json!([{"type": "send", "site": "{partner.site}"}, {"type": "send", "site": "{partner.copy}"}]);
    let saved =
        client.put_shared_route(KIND, &document(json!({"groups": ["banks"], "steps": steps})), None).await.unwrap();
    assert_eq!((saved.reach.accounts_total, names(&saved.reach.lacking)), (4, vec!["bob", "cid"]));
    assert_eq!(names(&saved.reach.hidden), ["dan"]);
    assert_eq!(client.shared_route(KIND).await.unwrap().reach, Some(saved.reach));

    let plan = client.dry_run_route("ann", &document(json!({"path": "a.csv"}))).await.unwrap();
    assert!(plan.is_shared && plan.steps[1].does.ends_with("to second"), "{plan:?}");
    let plan = client.dry_run_route("bob", &document(json!({"path": "a.csv"}))).await.unwrap();
    assert!(plan.steps[0].problem.as_ref().unwrap().contains("bob has no value for {partner.site}"), "{plan:?}");
    for name in ["first", "second"] {
        assert_eq!(code(client.delete_integration(name).await), "wrong-state", "{name}");
    }
    for wrong in [
        json!({"steps": steps}),
        json!({"accounts": ["eve"], "steps": steps}),
        json!({"groups": ["banks"], "steps": [{"type": "log", "message": "{partner.site}"}]}),
    ] {
        assert_eq!(code(client.put_shared_route(KIND, &document(wrong), None).await), "invalid-value");
    }
    client.delete_shared_route(KIND).await.unwrap();
    client.delete_integration("second").await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn a_restored_version_has_its_key_and_leaves_out_removed_accounts() {
    let harness = upgraded().await;
    let client = harness.local();
    for name in ["ann", "bob"] {
        client.put_account(name, &document(json!({"password": PASSWORD})), None).await.unwrap();
    }
    let steps = json!([{"type": "webhook", "url": "https://127.0.0.1:1/", "key": "hush hush"}]);
    let first = document(json!({"accounts": ["ann", "bob"], "steps": steps}));
    let first = client.put_shared_route(KIND, &first, None).await.unwrap().version;
    let stored = || harness.log.state().routes.shared_routes().values().next().unwrap().route.steps.clone();
    let signed = stored();
    let second = document(json!({"accounts": ["ann"], "steps": [{"type": "checksum"}]}));
    client.put_shared_route(KIND, &second, Some(first)).await.unwrap();
    assert_eq!(code(client.put_shared_route(KIND, &second, Some(first)).await), "version-conflict");
    client.delete_account("bob").await.unwrap();
    let route = RouteVersionsQuery { account: None, kind: Some(KIND.to_owned()) };
    assert_eq!(client.restore_route(&route, first).await.unwrap().left_out, ["account bob"]);
    assert_eq!(stored(), signed);
    let versions = client.route_versions(&route).await.unwrap();
    assert_eq!(versions.iter().map(|row| row.is_in_use).collect::<Vec<_>>(), [true, false, false]);
    assert!(!json!(versions).to_string().contains("hush"));
    assert_eq!(code(client.restore_route(&route, first + 1000).await), "not-found");
    harness.stop().await;
}

#[actix_web::test]
async fn a_delegate_only_reads_the_shared_routes_of_their_accounts() {
    let (harness, dora) = scene().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    let request = |accounts: &[&str]| document(json!({"accounts": accounts, "steps": [{"type": "checksum"}]}));
    harness.local().put_shared_route(KIND, &request(&["ann", "bob"]), None).await.unwrap();
    harness.local().put_shared_route("file.received.other", &request(&["bob"]), None).await.unwrap();
    assert_eq!(dora.shared_routes(None).await.unwrap().len(), 1);
    assert!(!json!(dora.shared_route(KIND).await.unwrap()).to_string().contains("bob"));
    assert_eq!(code(dora.shared_route("file.received.other").await), "not-found");
    assert_eq!(code(dora.shared_routes(Some("bob")).await), "forbidden");
    assert_eq!(code(dora.put_shared_route(KIND, &request(&["ann"]), None).await), "forbidden");
    assert_eq!(code(dora.put_account("ann", &document(json!({"variables": ["a=1"]})), None).await), "forbidden");
    harness.stop().await;
}

#[actix_web::test]
async fn saving_warns_of_hidden_routes_replaced_files_and_repeated_runs() {
    let harness = upgraded().await;
    let client = harness.local();
    for name in ["ann", "bob"] {
        client.put_account(name, &document(json!({"password": PASSWORD})), None).await.unwrap();
    }
    let save = async |kind: &str, steps: serde_json::Value| {
        let request = document(json!({"accounts": ["ann", "bob"], "steps": steps}));
        client.put_shared_route(kind, &request, None).await.unwrap().reach
    };
    let steps = json!([{"type": "when", "folder": "out"}, {"type": "checksum"}]);
    assert!(save("file.received.b", steps.clone()).await.warnings.is_empty());
    assert_eq!(names(&save("file.received.c", steps.clone()).await.hidden), ["ann", "bob"]);
    let first = save("file.received.a", steps).await;
    assert_eq!(first.warnings.len(), 2, "{first:?}");
    assert!(first.warnings[0].ends_with("all files of the shared route b, for 2 accounts"), "{first:?}");

    let copy = json!({"type": "copy", "account": "ann", "folder": "all", "replaces": true});
    let schedule =
        save("file.scheduled.d", json!([{"type": "schedule", "every": "1h"}, {"type": "select"}, copy])).await;
    assert!(schedule.warnings[0].starts_with("step 3 can replace"), "{schedule:?}");
    assert!(schedule.warnings[1].ends_with("selects them again"), "{schedule:?}");
    harness.stop().await;
}

#[actix_web::test]
async fn saving_names_the_partners_whose_values_keep_files_in_the_selection() {
    let harness = upgraded().await;
    let client = harness.local();
    for (name, variable) in [("ann", "dir=in"), ("bob", "dir=out")] {
        let account = json!({"password": PASSWORD, "variables": [variable]});
        client.put_account(name, &document(account), None).await.unwrap();
    }
    let steps = json!([
        {"type": "schedule", "every": "1h"},
        {"type": "select", "folder": "{partner.dir}", "recursive": true},
        {"type": "afterwards", "folder": "in/done"},
    ]);
    let request = document(json!({"accounts": ["ann", "bob"], "steps": steps}));
    let saved = client.put_shared_route("file.scheduled.a", &request, None).await.unwrap();
    assert_eq!(names(&saved.reach.lacking), ["ann"]);
    let plan = client.dry_run_route("ann", &document(json!({"schedule": "a"}))).await.unwrap();
    assert!(plan.steps[1].problem.as_ref().unwrap().contains("select finds them again"), "{plan:?}");
    harness.stop().await;
}

#[actix_web::test]
async fn a_route_that_would_delete_an_undelivered_file_is_refused() {
    let harness = upgraded().await;
    let client = harness.local();
    client.put_account("ann", &document(json!({"password": PASSWORD})), None).await.unwrap();
    let select = json!({"type": "select", "folder": "a"});
    let copy = json!({"type": "copy", "folder": "b"});
    let program = json!({"type": "command", "program": "p", "timeout_ms": 1000, "returns_files": true});
    let delete = json!({"type": "afterwards", "original": "delete"});
    for (steps, is_refused) in [
        (json!([select, copy, delete]), true),
        (json!([{"type": "when", "names": ["*.go"]}, select, copy, delete]), false),
        (json!([program, delete]), true),
        (json!([program, copy, delete]), false),
    ] {
        let saved = client.put_route("ann", None, &document(json!({"steps": steps})), None).await;
        assert_eq!(saved.is_err(), is_refused, "{steps}: {saved:?}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn restoring_an_own_route_warns_of_the_shared_route_that_it_hides() {
    let harness = upgraded().await;
    let client = harness.local();
    client.put_account("ann", &document(json!({"password": PASSWORD})), None).await.unwrap();
    let steps = json!([{"type": "checksum"}]);
    client.put_shared_route(KIND, &document(json!({"accounts": ["ann"], "steps": steps})), None).await.unwrap();
    let own = client.put_route("ann", None, &document(json!({"steps": steps})), None).await.unwrap();
    let route = RouteVersionsQuery { account: Some("ann".to_owned()), kind: None };
    let warnings = client.restore_route(&route, own.version.unwrap()).await.unwrap().reach.warnings;
    assert_eq!(warnings, ["this route comes first and takes all files of the shared route all for this account"]);
    harness.stop().await;
}

#[actix_web::test]
async fn a_restore_names_the_accounts_and_keys_that_it_changes() {
    let harness = upgraded().await;
    let client = harness.local();
    for name in ["ann", "bob"] {
        client.put_account(name, &document(json!({"password": PASSWORD})), None).await.unwrap();
    }
    let steps = json!([{"type": "webhook", "url": "https://127.0.0.1:1/", "key": "hush hush"}]);
    let first = document(json!({"accounts": ["ann"], "steps": steps}));
    let first = client.put_shared_route(KIND, &first, None).await.unwrap().version;
    let second = document(json!({"accounts": ["bob"], "steps": [{"type": "checksum"}]}));
    client.put_shared_route(KIND, &second, Some(first)).await.unwrap();
    let route = RouteVersionsQuery { account: None, kind: Some(KIND.to_owned()) };
    for is_a_change in [true, false] {
        let warnings = client.restore_route(&route, first).await.unwrap().reach.warnings.concat();
        for text in ["applies again to account ann", "no longer names account bob", "step 1 signs"] {
            assert_eq!(warnings.contains(text), is_a_change, "{warnings}");
        }
    }
    harness.stop().await;
}
