//! Mistakes in a configuration file or its values that must not pass in silence.

use flotilla_api::{ConfigurationReport, ConfigurationRequest};
use serde_json::{Value, json};

use crate::configuration::{GOLDEN, configured, request};
use crate::partner_settings::document;

fn with_values(text: &str, values: &Value) -> ConfigurationRequest {
    document(json!({"text": format!("version = 1\n{text}"), "values": values, "dry_run": true}))
}

#[actix_web::test]
async fn a_refusal_names_the_mistake_and_its_remedy() {
    let harness = configured().await;
    let password = "[accounts.ann]\npassword = '${secret:P}'";
    let webhook = "[routes.ann.x]\nsteps = [{ type = 'webhook', url = 'https://127.0.0.1:1/', key = '${secret:P}' }]";
    let exposed = format!("{password}\nnetworks = ['${{value:P}}']");
    for (text, secret, expected) in [
        (password, json!(123_456_789), ":3: accounts.ann.password: the secret P is not a text"),
        (password, json!("a hidden one\n"), ":3: accounts.ann.password: the secret has a line break"),
        (webhook, json!("a hidden one\r\n"), "steps[0].key: the secret has a line break"),
        (exposed.as_str(), json!("a hidden one"), ":4: accounts.ann.networks[0]: P is also used as a secret"),
        ("[accounts.a.b]", Value::Null, "put the whole name in quotes"),
        ("[routes.ann.x]\nsteps = [\n'checksum']", Value::Null, ":4: routes.ann.x.steps[0]: a step is a table"),
        ("[accounts.new]", Value::Null, "needs password, password_hash or is_keys_only"),
        ("[groups.g]\nsessions_max = 0", Value::Null, "to remove the limit, delete the key"),
        ("[groups.g]\nexpires_at = '01/02/2030'", Value::Null, ":3: groups.g.expires_at: \"01/02/2030\" is ambiguous"),
        ("[expectations.ann.e]\nby = '06:00'\nwarn_before_s = '3M'", Value::Null, "minutes or months"),
        ("[groups.g]\nhold_until_scanned = 'av'", Value::Null, "add it to the file"),
        ("[groups.g]\nquota_bytes = '1.000'", Value::Null, "is not a size; write a number of bytes"),
        ("[groups.g]\nquota_files = 'many'", Value::Null, "expected a whole number"),
        ("[groups.g]\nrights = ['in=uplod']", Value::Null, "uplod"),
        ("[shared_routes.s]\nsteps = [{ type = 'checksum' }]", Value::Null, "at least one group or account"),
    ] {
        let refusal = harness.local().apply_configuration(&with_values(text, &json!({"P": secret}))).await;
        let refusal = refusal.unwrap_err().to_string();
        assert!(refusal.contains(expected) && !refusal.contains("a hidden one"), "{text}: {refusal}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_surprising_result_gets_a_warning() {
    let harness = configured().await;
    let client = harness.local();
    let values =
        json!({"PASSWORD": "a new password", "BCRYPT": "$2y$04$abcdefghijklmnopqrstuujydOTSfIH/d5oUHpsygqV5X9xJLQc6e"});
    let own_route = "version = 1\n[routes.ann.'file.received']\nsteps = [{ type = 'send', site = '{partner.site}' }]";
    client.apply_configuration(&request(own_route)).await.unwrap();
    let misspelt = "[accounts.ann]\npassword = '${secret:PASWORD}'";
    let moved = "[routes.ann.'order.*']\nsteps = [{ type = 'webhook', url = 'https://127.0.0.1:2/' }]";
    let colliding =
        "[shared_routes.s]\ngroups = ['banks']\nsteps = [{ type = 'publish', account = 'ann', replaces = true }]";
    for (text, expected) in [
        (misspelt, "not given, so the stored secrets stay: PASWORD"),
        (misspelt, "given, but not used by the file: BCRYPT, PASSWORD"),
        (
            "[accounts.ann]\npassword_hash = '${secret:BCRYPT}'",
            "accounts.ann.password_hash: it replaces an Argon2 hash",
        ),
        ("[accounts.ann]", "routes.ann.\"file.received\": runs will fail for ann"),
        (moved, "steps[0].key: requests are not signed"),
        (colliding, "shared_routes.s: step 1 can replace one partner's file"),
    ] {
        let report = client.apply_configuration(&with_values(text, &values)).await.unwrap();
        assert!(report.warnings.iter().any(|warning| warning.contains(expected)), "{text}: {:?}", report.warnings);
        assert!(!json!(report.changes).to_string().contains("${secret:"), "{:?}", report.changes);
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_shared_route_without_partners_survives_the_export() {
    let harness = configured().await;
    let client = harness.local();
    let route = "\n[shared_routes.top]\naccounts = []\nsteps = [\n  { type = \"copy\", name = \"c{name}\" },\n]\n";
    let report = client.apply_configuration(&request(&format!("{GOLDEN}{route}"))).await.unwrap();
    assert_eq!(report.changes.len(), 1);
    assert!(report.warnings.iter().any(|warning| warning == "shared_routes.top: it applies to no account"));
    let text = client.export_configuration().await.unwrap().text;
    assert!(text.contains(route), "{text}");
    assert!(!client.apply_configuration(&request(&text)).await.unwrap().is_applied);
    harness.stop().await;
}

#[actix_web::test]
async fn a_list_can_come_from_the_environment_as_a_text() {
    let harness = configured().await;
    let file = with_values("[groups.g]\nnetworks = '${value:N}'", &json!({"N": r#"["192.0.2.7", "::1"]"#}));
    let report = harness.local().apply_configuration(&file).await.unwrap();
    assert_eq!(report.changes[0].keys[0].new.as_deref(), Some(r#"["192.0.2.7", "::1"]"#));
    harness.stop().await;
}

#[actix_web::test]
async fn sizes_and_rights_can_be_written_as_on_the_command_line() {
    let harness = configured().await;
    let text = "[groups.g]\nquota_bytes = '10 GB'\nrights = ['in=write', { folder = 'out', rights = ['read'] }]";
    let report = harness.local().apply_configuration(&with_values(text, &json!({}))).await.unwrap();
    let new: Vec<_> = report.changes[0].keys.iter().filter_map(|key| key.new.as_deref()).collect();
    let rights = r#"[{ folder = "in", rights = ["write"] }, { folder = "out", rights = ["read"] }]"#;
    assert_eq!(new, ["10000000000", rights]);
    harness.stop().await;
}

#[actix_web::test]
async fn several_files_are_one_configuration() {
    let harness = configured().await;
    let with = |other: &str| ConfigurationRequest {
        more_files: vec![document(json!({"file_name": "b.toml", "text": format!("version = 1\n{other}")}))],
        ..request("version = 1\n[accounts.cy]\ngroups = ['new']")
    };
    let refusal = harness.local().apply_configuration(&with("[groups.new]\n[accounts.cy]")).await.unwrap_err();
    assert!(refusal.to_string().contains("b.toml:3: accounts.cy: it is also set in line 2 of a.toml"), "{refusal}");
    let apart = format!("[accounts.di]{}[groups.new]\n[accounts.di.variables]", "\n".repeat(200_001));
    let refusal = harness.local().apply_configuration(&with(&apart)).await.unwrap_err();
    assert!(refusal.to_string().contains("keep all tables of an item together"), "{refusal}");
    let report = harness.local().apply_configuration(&with("[groups.new]\nis_keys_only = true")).await.unwrap();
    assert_eq!(report.changes.len(), 2);
    harness.stop().await;
}

#[actix_web::test]
async fn a_file_past_a_limit_is_refused_before_it_takes_much_memory() {
    let harness = configured().await;
    let notes = |value: &str| format!("[groups.g]\nnotes = {value}");
    let many_groups: String = (0..600).map(|number| format!("[groups.g{number}]\nnotes = '${{value:A}}'\n")).collect();
    let late_error = format!("{}[groups.h]\nnotes = 1.5", "\n".repeat(250_000));
    let values = json!({"A": "x".repeat(100_000)});
    for (text, expected) in [
        (notes(&format!("'{}'", "${value:A}".repeat(20_000))), ":3: groups.g.notes: one item can have at most 1 MiB"),
        (many_groups, "a configuration can have at most 48 MiB"),
        (format!("[groups.g]\n{} = [1]", "k".repeat(100_000)), "a key can have at most 256 bytes"),
        (notes(&format!("[{}]", "1,".repeat(30_001))), "at most 30000 values"),
        (notes(&format!("[{}]", "{},".repeat(150_001))), "too many values precede this line"),
        (notes(&"[".repeat(100)), "more than 10 brackets are open"),
        (notes(&format!("\"{}\"", "\\q".repeat(1 << 20))), "a text, a key or a comment can have at most 1 MiB"),
        (notes(&format!("\"{}\"", "\\q".repeat(100_000))), "because of 1 error"),
        (format!("[groups{}]", ".a".repeat(100)), ":2: a key can have at most 16 dots"),
        (late_error, ":250003: groups.h.notes: write a whole number"),
    ] {
        let refusal = harness.local().apply_configuration(&with_values(&text, &values)).await.unwrap_err();
        assert!(
            refusal.problem().unwrap().status == 400 && refusal.to_string().contains(expected),
            "{expected}: {refusal:.300}"
        );
    }
    let tiny_values = with_values("", &json!({"A": vec![json!({}); 150_001]}));
    assert_eq!(crate::harness::code(harness.local().apply_configuration(&tiny_values).await), "invalid-body");
    harness.stop().await;
}

#[actix_web::test]
async fn typed_values_are_read_and_a_relative_expiry_is_never_extended() {
    const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";
    let harness = configured().await;
    let client = harness.local();
    let apply = async |expiry: &str| {
        let text = format!(
            "version = 1\n[groups.g]\nexpires_at = {expiry}\nbytes_per_second = '5 MB/s'\n\
             [accounts.typed]\nis_keys_only = true\nexpires_at = {expiry}\n\
             ssh_keys = [{{ public_key = '{KEY}', expires_at = {expiry} }}]\n\
             [routes.typed.x]\nsteps = [{{ type = 'webhook', url = 'https://127.0.0.1:1/', timeout_ms = '1.5s' }}]\n\
             [expectations.typed.e]\nby = '06:00'\nwarn_before_s = '30m'\nmin_bytes = '10 kB'"
        );
        let report = client.apply_configuration(&request(&text)).await.unwrap();
        let group = client.group("g").await.unwrap();
        let account = client.account("typed").await.unwrap();
        (report, [group.expires_at, account.expires_at, client.ssh_keys("typed").await.unwrap()[0].expires_at])
    };
    let (report, first) = apply("'30d'").await;
    let count =
        |report: &ConfigurationReport, text: &str| report.warnings.iter().filter(|one| one.contains(text)).count();
    assert_eq!(count(&report, "expires_at = \"30d\": the expiry becomes"), 3, "{:?}", report.warnings);
    let exported = client.export_configuration().await.unwrap().text.replace('_', "");
    for line in ["bytespersecond = 5000000", "timeoutms = 1500", "warnbefores = 1800", "minbytes = 10000"] {
        assert!(exported.contains(line), "{line}: {exported}");
    }
    let (report, second) = apply("'90d'").await;
    assert_eq!((report.changes.len(), count(&report, "the expiry stays"), second), (0, 3, first));
    let (_, shortened) = apply("'tomorrow'").await;
    assert!(shortened.iter().zip(first).all(|(new, old)| new.is_some() && *new < old), "{shortened:?}");
    for (expiry, end) in [("2099-12-31", "2100-01-01T00:00:00Z"), ("2099-12-31 18:00:00", "2099-12-31T18:00:00Z")] {
        assert_eq!(apply(expiry).await.1, [end.parse().ok(); 3], "{expiry}");
    }
    harness.stop().await;
}

/// A route that publishes the folder `in` to that of the receiver.
fn publishing(account: &str, receiver: &str, starts_route: bool) -> String {
    format!(
        "[routes.{account}.'file.received']\nsteps = [{{ type = 'when', folder = 'in' }}, \
         {{ type = 'publish', account = '{receiver}', folder = 'in', starts_route = {starts_route} }}]\n"
    )
}

#[actix_web::test]
async fn routes_that_publish_to_each_other_are_judged_together() {
    let harness = crate::scenes::upgraded().await;
    let client = harness.local();
    let accounts = "version = 1\n[accounts.one]\nis_keys_only = true\n[accounts.two]\nis_keys_only = true\n";
    let file = |first_starts: bool, second_starts: bool| {
        let first = publishing("one", "two", first_starts);
        let second = publishing("two", "one", second_starts);
        request(&format!("{accounts}{first}{second}"))
    };
    for first_starts in [false, true] {
        let report = client.apply_configuration(&file(first_starts, !first_starts)).await.unwrap();
        let idle = report.warnings.iter().filter(|text| text.contains("does not start the receiver's route"));
        assert_eq!(idle.count(), 1, "{:?}", report.warnings);
    }
    let refusal = client.apply_configuration(&file(true, true)).await.unwrap_err().to_string();
    assert!(refusal.contains("steps[1].starts_route"), "{refusal}");
    harness.stop().await;
}
