//! Opening a route in the editor and saving it loses no setting.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_api::{IntegrationRequest, Service, StepChange};
use flotilla_routes::settings_of_kind;
use serde_json::{Value, json};

use crate::harness::authority;
use crate::route_editor::{EDITOR, fields_of, press, put, save, start, stored};

/// Routes in which every setting of every kind of step differs from its default. Settings that exclude each other have a step each.
const ROUTES: &str = r#"{
"file.received.checks": [
  {"type": "when", "names": ["*.a", "*.b"], "folder": "in", "days": ["mon", "sun"], "hours": "08:00-17:30", "time_zone": "Europe/Berlin",
    "min_size": "1kB", "max_size": "5MB", "metadata": ["protocol=sftp", "source=10.*"]},
  {"type": "checksum", "reads_file": true},
  {"type": "scan", "scanner": "av"},
  {"type": "wait-for", "names": ["{stem}.done", "b"], "folder": "marks", "timeout": "90min", "include": true, "stays": true},
  {"type": "publish", "account": "ann", "folder": "out", "replaces": true},
  {"type": "publish", "variable": "number={part:2}", "group": "banks", "folder": "{receiver.branch}", "name": "p{name}", "starts_route": true},
  {"type": "webhook", "url": "https://a.example/?a=1&b=2", "ca_pem": "CA", "timeout_ms": 1234, "idempotent": true},
  {"type": "command", "program": "a.sh", "arguments": ["-a", "b, c"], "timeout_ms": 61001, "idempotent": true, "returns_files": true},
  {"type": "copy", "account": "ann", "folder": "/", "name": "{name}.c", "replaces": true},
  {"type": "move", "account": "ann", "folder": "m", "name": "m{name}", "replaces": true},
  {"type": "rename", "account": "ann", "folder": "r", "name": "r{name}", "replaces": true},
  {"type": "send", "site": "{partner.site}", "folder": "f", "name": "s{name}", "replaces": true},
  {"type": "delete"},
  {"type": "on-failure"},
  {"type": "log", "message": "<b>\"a\" & 'b'</b>"},
  {"type": "notify", "mail": "{partner.relay}", "to": ["a@example.org", "{partner.contact}"], "subject": "{name}", "body": "a\n</textarea>",
    "audience": "partners", "partner_subject": "Your file {name}", "partner_body": "b\n{reason}"}
],
"file.received.contents": [
  {"type": "decrypt", "keys": ["{partner.old}", "{partner.new}"], "name": "d", "signed_by": ["{partner.key}"], "accepts_unprotected": true,
    "deletes_original": true, "unix_line_ends": true},
  {"type": "verify", "signed_by": ["{partner.key}"], "signature": "{name}.sig"},
  {"type": "verify", "signed_by": ["{partner.key}"], "deletes_original": true, "unix_line_ends": true},
  {"type": "decompress", "code_page": 850, "folder": "u", "max_files": 5, "max_ratio": 7, "max_size": "1MiB", "deletes_original": true},
  {"type": "convert", "from": "IBM037", "from_record_length": 80, "trims_padding": true, "to": "UTF-16LE", "line_endings": "crlf",
    "writes_bom": true, "folder": "c", "name": "{name}.txt", "deletes_original": true},
  {"type": "convert", "from": "UTF-16LE", "to": "IBM1141", "to_record_length": 80, "skips_checks": true},
  {"type": "compress", "format": "zstd", "name": "{name}.z", "deletes_original": true},
  {"type": "sign", "key": "{partner.new}", "armor": true, "deletes_original": true},
  {"type": "encrypt", "to": ["{partner.key}"], "name": "e", "sign_with": "{partner.new}", "armor": true, "deletes_original": true},
  {"type": "sign", "key": "{partner.new}", "detached": true}
],
"file.received.values": [
  {"type": "when", "regex": "PAY_\\d{2,4}\\.csv", "passes_on": true},
  {"type": "read", "from": "name", "regex": "PAY_(?<number>\\d{2,4}).*"},
  {"type": "read", "from": "csv", "values": ["sum=sum(Amount[Type=D])", "rows=count()"], "delimiter": ";", "has_header": true,
    "decimal_comma": true, "charset": "Windows-1252"},
  {"type": "when", "values": ["sum>100", "rows=={value.number}"]},
  {"type": "read", "from": "records", "values": ["id=1-4[first]|number"], "record_length": 80},
  {"type": "when"},
  {"type": "move", "folder": "{value.number|slice:1:2}", "name": "{date-1wd(closed)}.csv"}
],
"file.received.payments": [
  {"type": "guard", "same": ["contents", "name"], "id": "{stem}", "within": "90d", "memory": "payments", "holds_empty": true, "size_factor": 5,
    "sequence": "{part:2}", "series": "{part:1}", "first_number": 2, "last_number": 99, "cut_off": "16:00", "days": ["mon", "fri"],
    "calendar": "closed", "time_zone": "Europe/Berlin", "equal": ["{part:3}={size}"]},
  {"type": "hold", "reason": "check {name}"},
  {"type": "send", "site": "{partner.site}", "before": ["SITE LRECL=80", "SITE SBDATACONN=(IBM-1141,ISO8859-1)"], "after": ["DELE a"],
    "as_text": true, "trigger": "{name}.ok", "trigger_lines": ["{name},{size}", "END"], "trigger_line_endings": "crlf",
    "before_trigger": ["SITE LRECL=8"]},
  {"type": "send", "site": "{partner.site}", "sites": ["{partner.other}"], "accounts": ["ann"], "folders": ["ann=out"],
    "names": ["ann=a{name}"], "extras_for": ["{partner.site}"], "trigger": "READY", "trigger_lines": ["GO"], "trigger_charset": "IBM1141",
    "trigger_record_length": 80, "main": "{partner.site}"},
  {"type": "share", "to": ["a@example.org", "{partner.contact}"], "expires_in": "12h", "uses": 2, "note": "{name}", "language": "de"},
  {"type": "fail", "reason": "{name} is not wanted"},
  {"type": "on-failure"},
  {"type": "notify", "mail": "{partner.relay}", "to": ["a@example.org"], "on": "both"}
],
"file.received.status": [
  {"type": "answer", "lines": ["name,status", "{name},{outcome}"], "format": "csv", "on": ["held", "rejected"], "folder": "out",
    "name": "{stem}-{outcome}.csv"}
],
"file.received.members": [
  {"type": "when", "names": ["*.zip"]},
  {"type": "decompress"},
  {"type": "publish", "as_members": true, "folder": "in"},
  {"type": "afterwards", "original": "delete"}
],
"file.received.work": [
  {"type": "decompress"},
  {"type": "afterwards", "original": "delete", "results": "keep", "folder": "done", "for": "30d", "max_size": "1GB"}
],
"file.scheduled.fetch": [
  {"type": "schedule", "cron": "0 6 * * mon-fri", "time_zone": "Australia/Sydney", "calendar": "closed", "missed": "skip", "paused": true,
    "passes_on": true},
  {"type": "fetch", "site": "{partner.site}", "folder": "f", "into": "i", "marker": "{name}.ok", "move_to": "done", "names": ["*.a", "*.b"],
    "stable_for": "30s", "exclude": ["*.bak", "old"], "skip_second_read": true, "recursive": true, "required": true},
  {"type": "fetch", "site": "{partner.site}", "deletes": true, "before": ["SITE RDW"], "as_text": true}
],
"file.scheduled.close": [
  {"type": "schedule", "every": "2h"},
  {"type": "reconcile", "format": "csv", "period": "yesterday", "audience": "operators", "group": "banks", "destination": "account:ann"},
  {"type": "afterwards", "results": "keep"}
],
"file.scheduled.select": [
  {"type": "schedule", "every": "2h"},
  {"type": "select", "folder": "old", "names": ["*.a"], "older_than": "36h", "fetched_before": "1h", "recursive": true, "required": true,
    "imported": true, "repeats": true, "archives": true},
  {"type": "move", "folder": "older"}
]}"#;

fn routes() -> BTreeMap<String, Vec<Value>> {
    let text = ROUTES.replace("\"CA\"", &json!(authority("receiver").certificate_pem().trim()).to_string());
    serde_json::from_str(&text).unwrap()
}

#[test]
fn the_routes_have_every_setting_of_every_kind() {
    let steps: Vec<_> = routes().into_values().flatten().collect();
    let mut lacking = BTreeSet::new();
    for kind in StepChange::kinds() {
        let fields = settings_of_kind(kind).unwrap().fields.into_iter().map(|field| field.name);
        for name in fields.chain(["type".to_owned()]) {
            if !steps.iter().any(|step| step["type"] == kind && step.get(&name).is_some()) {
                lacking.insert(format!("{kind} {name}"));
            }
        }
    }
    // A stored key never reaches the form. The last test of this file has signed webhooks.
    assert_eq!(Vec::from_iter(lacking), ["webhook keep_key", "webhook key"]);
}

#[actix_web::test]
async fn the_form_alone_carries_every_setting() {
    let (harness, root) = start().await;
    harness.local().put_group("banks", &flotilla_api::GroupChange::default(), None).await.unwrap();
    for (name, urls, kind, pair) in [
        ("av", vec!["clamd://127.0.0.1:1".to_owned()], "scanner", ("timeout", "1s")),
        ("closed", Vec::new(), "calendar", ("holidays", "2090-01-01")),
    ] {
        let service = Service::from_pairs(kind, &[(pair.0.to_owned(), pair.1.to_owned())]).unwrap();
        let request = IntegrationRequest { urls, service: Some(service), ..Default::default() };
        harness.local().put_integration(name, &request).await.unwrap();
    }
    for (kind, steps) in routes() {
        put(&harness, &kind, json!({"steps": steps})).await;
        let before = stored(&harness, Some("ann"), &kind).route;
        let page = root.read(&format!("{EDITOR}?account=ann&kind={kind}")).await;
        assert!(fields_of(&page).iter().any(|(name, _)| name == "origin_version"));
        // Without its origin, the draft cannot fall back on the saved values.
        save(&root, &page, &[("origin_version", "0"), ("priority", "1")]).await;
        let after = stored(&harness, Some("ann"), &kind).route;
        assert_eq!(after.steps, before.steps, "{kind}");
        assert_ne!(after.priority, before.priority);
    }
    harness.stop().await;
}

#[actix_web::test]
async fn values_that_a_form_cannot_express_survive_too() {
    let (harness, root) = start().await;
    let of_files = json!([
        {"type": "when", "names": ["a,b*", "*.pgp"], "days": ["fri-mon"], "hours": "08:00-17:30", "time_zone": "CET", "min_size": "1kB"},
        {"type": "decrypt", "keys": ["{partner.old}", "{partner.new}"], "signed_by": ["{partner.key}"], "unix_line_ends": true},
        {"type": "decompress", "code_page": 850, "max_files": 7},
        {"type": "convert", "from": "IBM037", "line_endings": "crlf"},
        {"type": "compress", "format": "zip", "name": "{stem} <&>.zip"},
        {"type": "command", "program": "a.sh", "arguments": ["", "two\nlines", "\"quoted\" & <plain>"], "timeout_ms": 5},
        {"type": "webhook", "url": "https://a.example/", "key": "first"},
        {"type": "webhook", "url": "https://a.example/", "key": "second", "idempotent": true},
        {"type": "send", "site": "{partner.site}", "replaces": true},
        {"type": "afterwards", "original": "keep", "folder": "done", "for": "30d"},
        {"type": "on-failure"},
        {"type": "notify", "mail": "{partner.relay}", "to": ["a@example.org", "{partner.contact}"], "body": "\n{reason}\r\n "},
    ]);
    let at =
        |cron: &str| json!([{"type": "schedule", "cron": cron, "missed": "once"}, {"type": "log", "message": " a "}]);
    for (kind, steps) in [
        ("file.received", of_files),
        ("file.received.empty", json!([{"type": "when"}, {"type": "checksum"}])),
        ("file.received.plain", json!([{"type": "publish", "account": "ann", "folder": "in"}])),
        ("file.scheduled.weekly", at("00 06 * * MON-FRI")),
        ("file.scheduled.monthly", at("30 6 L * *")),
        ("order.*", json!([{"type": "log", "message": "a"}])),
    ] {
        put(&harness, kind, json!({"steps": steps, "lane": "fast", "priority": 0})).await;
        let before = stored(&harness, Some("ann"), kind).route;
        let page = root.read(&format!("{EDITOR}?account=ann&kind={kind}")).await;
        assert!(!page.contains(" data-changed") && !page.contains("\"second\""), "{kind}");
        let (_, again) = press(&root, &page, "stay", &[]).await;
        save(&root, &again, &[("priority", "1")]).await;
        let after = stored(&harness, Some("ann"), kind).route;
        assert_eq!((&after.steps, &after.lane), (&before.steps, &before.lane), "{kind}");
        assert_ne!(after.priority, before.priority);
    }
    harness.stop().await;
}
