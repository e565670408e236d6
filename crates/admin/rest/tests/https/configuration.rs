//! The configuration as one file: the round trip, secrets, errors, removals and roles.

use flotilla_api::{ConfigurationRequest, ItemAction};
use serde_json::json;

use crate::harness::{Harness, PASSWORD, code};
use crate::partner_settings::document;
use crate::scenes::upgraded;

/// Every release must read this file, so it never changes.
pub(crate) const GOLDEN: &str = include_str!("../golden/configuration-v1.toml");

pub(crate) fn request(text: &str) -> ConfigurationRequest {
    document(json!({"text": text, "file_name": "a.toml"}))
}

pub(crate) fn with_secrets(text: &str, secret: &str) -> ConfigurationRequest {
    let names = text.split("${secret:").skip(1).map(|rest| rest.split_once('}').unwrap().0);
    ConfigurationRequest { values: names.map(|name| (name.to_owned(), json!(secret))).collect(), ..request(text) }
}

pub(crate) async fn configured() -> Harness {
    let harness = upgraded().await;
    assert!(harness.local().apply_configuration(&with_secrets(GOLDEN, PASSWORD)).await.unwrap().is_applied);
    harness
}

#[actix_web::test]
async fn a_file_is_exported_as_it_was_applied_and_a_second_apply_changes_nothing() {
    let harness = configured().await;
    let client = harness.local();
    assert_eq!(client.export_configuration().await.unwrap().text, GOLDEN);
    // The audit log has recorded the export.
    let index = harness.log.index();
    let windows = format!("\u{feff}{}", GOLDEN.replace('\n', "\r\n"));
    let defaults = GOLDEN.replace("kind = \"arrive\"", "count = 1").replace(", timeout_ms = 10000", "");
    for again in [request(GOLDEN), with_secrets(&windows, PASSWORD), request(&defaults)] {
        let report = client.apply_configuration(&again).await.unwrap();
        assert_eq!((report.changes, report.kept, report.unchanged), (vec![], vec![], 11));
        assert!(
            report.warnings[0].starts_with("shared_routes.payments: runs will fail for bob"),
            "{:?}",
            report.warnings
        );
    }
    assert_eq!(harness.log.index(), index);
    let report = client.apply_configuration(&with_secrets(GOLDEN, "another long secret")).await.unwrap();
    assert_eq!(report.changes.len(), 3);
    assert!(!json!(report).to_string().contains("another"));
    let operator = harness.with_password("operator", PASSWORD);
    operator.export_configuration().await.unwrap();
    assert_eq!(code(operator.apply_configuration(&request(GOLDEN)).await), "forbidden");
    harness.stop().await;
}

#[actix_web::test]
async fn a_dry_run_shows_old_and_new_values() {
    let harness = configured().await;
    let client = harness.local();
    let index = harness.log.index();
    let text = GOLDEN.replace("= 500", "= \"${value:FILES}\"").replace("\nsite = \"ann-sftp\"", "");
    let dry = document(json!({"text": text, "values": {"FILES": "9"}, "dry_run": true}));
    let report = client.apply_configuration(&dry).await.unwrap();
    let expected = json!([
        {"item": "groups.banks", "action": "change", "keys": [{"key": "quota_files", "old": "500", "new": "9"}]},
        {"item": "accounts.ann", "action": "change", "keys": [{"key": "site", "old": "\"ann-sftp\"", "new": null}]},
    ]);
    assert_eq!((json!(report.changes), report.is_applied, harness.log.index()), (expected, false, index));
    harness.stop().await;
}

#[actix_web::test]
async fn all_errors_come_at_once_with_line_and_key() {
    let harness = upgraded().await;
    let client = harness.local();
    let index = harness.log.index();
    let text = r#"version = 1
[sites.far]
urls = ["sftp://${value:HOST}"]
usr = "us"
[accounts.ann]
password = "written here"
networks = ["10.0.0.0/33"]
[accounts.bob]
is_keys_only = true
site = "far"
[routes.ann."file.received"]
steps = [
  { type = "send", site = "nowhere" },
  { type = "checksum", reads_file = 3 },
]
[acounts.cid]
"#;
    let refusal = client.apply_configuration(&request(text)).await.unwrap_err().to_string();
    for part in [
        "7 errors",
        "a.toml:3: sites.far.urls[0]: HOST is not given",
        "a.toml:4: sites.far.usr: unknown field",
        "a.toml:6: accounts.ann.password:",
        "a.toml:7: accounts.ann.networks:",
        "a.toml:13: routes.ann.\"file.received\".steps[0].site:",
        "a.toml:14: routes.ann.\"file.received\".steps[1].reads_file:",
        "a.toml:16: acounts: unknown section",
    ] {
        assert!(refusal.contains(part) && !refusal.contains("written here"), "{part}: {refusal}");
    }
    for wrong in ["", "version = 2", "version = 1\n[accounts", GOLDEN] {
        assert_eq!(code(client.apply_configuration(&request(wrong)).await), "invalid-value", "{wrong}");
    }
    assert_eq!(harness.log.index(), index);
    harness.stop().await;
}

#[actix_web::test]
async fn absent_items_are_kept_unless_they_are_pruned() {
    let harness = configured().await;
    let client = harness.local();
    let report = client.apply_configuration(&request("version = 1")).await.unwrap();
    assert_eq!((report.kept.len(), report.is_applied), (11, false));
    let pruning = |text: &str| ConfigurationRequest { prune: true, ..request(text) };
    let orphan = pruning("version = 1\n[expectations.ann.daily]\nby = \"06:00\"");
    let refusal = client.apply_configuration(&orphan).await.unwrap_err().to_string();
    assert!(refusal.contains("expectations.ann.daily needs it"), "{refusal}");
    let report = client.apply_configuration(&pruning("version = 1")).await.unwrap();
    assert_eq!(report.changes.iter().filter(|change| change.action == ItemAction::Remove).count(), 10);
    assert!(client.export_configuration().await.unwrap().text.ends_with("version = 1\n"));
    harness.stop().await;
}

#[actix_web::test]
async fn a_stricter_value_is_offered_until_one_is_chosen_and_the_choice_is_exported_and_never_pruned() {
    let harness = upgraded().await;
    let client = harness.local();
    let is_offered = async || {
        client
            .examine(None)
            .await
            .unwrap()
            .items
            .iter()
            .any(|one| one.check == "defaults" && one.detail.contains("whenInDoubt"))
    };
    assert!(is_offered().await);
    for value in ["ask", "deliver"] {
        let line = format!("\"Delivery.whenInDoubt\" = \"{value}\"");
        client.apply_configuration(&request(&format!("version = 1\n[parameters]\n{line}\n"))).await.unwrap();
        let pruning = ConfigurationRequest { prune: true, ..request("version = 1\n[groups.banks]\n") };
        client.apply_configuration(&pruning).await.unwrap();
        assert!(client.export_configuration().await.unwrap().text.contains(&line));
        assert!(!is_offered().await);
    }
    client.set_parameter("Delivery.whenInDoubt", None, None).await.unwrap();
    assert!(is_offered().await, "a reset is not a choice");
    harness.stop().await;
}

#[actix_web::test]
async fn an_importers_file_gives_no_account_to_another_user() {
    let harness = upgraded().await;
    let client = harness.local();
    for (group, alias, home, is_refused) in
        [("old", "Z 1", "a", false), ("old", "Z 2", "b", true), ("other", "Z 1", "a", true), ("old", "Z 1", "b", false)]
    {
        let text = format!(
            "version = 1\n[groups.{group}]\nflow = 'old'\n[accounts.zoe]\nis_keys_only = true\n\
             groups = ['{group}']\naliases = ['{alias}']\nvariables = ['old_home=/{home}']\n"
        );
        assert_eq!(client.apply_configuration(&request(&text)).await.is_err(), is_refused, "{text}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn equal_logins_of_two_servers_do_not_share_an_account() {
    let harness = upgraded().await;
    let client = harness.local();
    for (server, is_refused) in [("ftp1", false), ("ftp2", true), ("ftp1", false)] {
        let text = format!(
            "version = 1\n[groups.old]\nflow = 'old'\n[accounts.zoe]\nis_keys_only = true\n\
             groups = ['old']\nvariables = ['old_home=/home/zoe', 'old_server={server}']\n"
        );
        assert_eq!(client.apply_configuration(&request(&text)).await.is_err(), is_refused, "{text}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn only_a_strict_cluster_refuses_unread_rules_and_unnamed_copies() {
    let harness = upgraded().await;
    let client = harness.local();
    for (trust, name, server, is_refused) in [
        ("true", "zoe", "_monday", false),
        ("true", "zoe", "_tuesday", false),
        ("false", "zoe", "_tuesday", false),
        ("false", "zoe", "_friday", true),
        ("false", "yan", "_tuesday", true),
    ] {
        client.set_parameter("Access.trustOldServers", Some(trust), None).await.unwrap();
        let text = format!(
            "version = 1\n[groups.old]\nflow = 'old'\n[accounts.{name}]\nis_keys_only = true\ngroups = ['old']\n\
             variables = ['old_home=/home/{name}', 'old_rules=unread', 'old_server={server}']\n"
        );
        assert_eq!(client.apply_configuration(&request(&text)).await.is_err(), is_refused, "{text}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_later_import_names_the_enabled_accounts_that_it_lacks() {
    let harness = upgraded().await;
    let client = harness.local();
    let account = |name: &str, more: &str| {
        format!("[accounts.{name}]\nis_keys_only = true\ngroups = ['old']\nvariables = ['old_home=/{name}']\n{more}\n")
    };
    let later = format!("version = 1\n[groups.old]\nflow = 'old'\n{}", account("stays", ""));
    let others = [account("gone", ""), account("locked", "is_enabled = false"), account("moved", "flow = 'moved'")];
    let first = format!("{later}{}", others.concat());
    assert!(client.apply_configuration(&request(&first)).await.unwrap().left_over_accounts.is_empty());
    assert_eq!(client.apply_configuration(&request(&later)).await.unwrap().left_over_accounts, ["gone"]);
    harness.stop().await;
}

#[actix_web::test]
async fn an_importers_file_moves_no_wave_back() {
    let harness = upgraded().await;
    let client = harness.local();
    let imported = "version = 1\n[groups.old]\nflow = 'old'\n[accounts.acme]\nis_keys_only = true\ngroups = ['old']\n";
    let finished = ConfigurationRequest { by_hand: true, ..request("version = 1\n[groups.old]\nflow = 'moved'\n") };
    client.apply_configuration(&request(imported)).await.unwrap();
    client.apply_configuration(&finished).await.unwrap();
    assert_eq!(code(client.apply_configuration(&request(imported)).await), "undoes-emergency");
    let wave = imported.replace("['old']", "['wave', 'old']") + "[groups.wave]\nflow = 'moved'\n";
    client.apply_configuration(&request(&wave)).await.unwrap();
    assert!(client.apply_configuration(&request(imported)).await.unwrap().changes.is_empty());

    let job = |paused: bool, guard: &str| {
        let schedule = format!("{{type = 'schedule', every = '1h', paused = {paused}}}");
        format!("[schedules.acme.nightly]\nsteps = [{schedule}, {{type = 'select'}}, {guard} {{type = 'delete'}}]\n")
    };
    let guard = "{type = 'guard', same = ['contents']},";
    client.apply_configuration(&request(&(wave + &job(false, guard)))).await.unwrap();
    let again = client.apply_configuration(&request(&format!("{imported}{}", job(true, guard)))).await.unwrap();
    assert!(again.changes.is_empty(), "{again:?}");
    let refused = client.apply_configuration(&request(&format!("{imported}{}", job(true, "")))).await.unwrap_err();
    assert!(format!("{refused:?}").contains("would lose its guard"), "{refused:?}");
    harness.stop().await;
}
