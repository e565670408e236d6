use flotilla_model::{ActionKind, Reference};
use flotilla_settings::{Field, FieldKind, Password};
use serde_json::json;
use utoipa::PartialSchema;

use super::*;
use crate::CommandStep;

/// Text that sets the field to something other than its default.
fn sample(field: &Field) -> &str {
    match &field.kind {
        FieldKind::Switch | FieldKind::KeepSecret(_) => "true",
        FieldKind::Number | FieldKind::Milliseconds => "7",
        FieldKind::Choice(choices) => &choices[1],
        FieldKind::List => "a,b c",
        FieldKind::Arguments => " a, 'b' \n\"\"\n\"two\\nlines\"",
        FieldKind::Pem => "one\ntwo",
        FieldKind::Secret => "",
        FieldKind::Text if field.name.ends_with("size") => "7MB",
        FieldKind::Text | FieldKind::Account => "7s",
    }
}

fn pairs(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    pairs.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
}

#[test]
fn every_setting_of_every_kind_round_trips_through_pairs_and_json() {
    for kind in StepChange::kinds() {
        let fields = settings_of_kind(kind).unwrap().fields;
        let mut given: Vec<_> = fields.iter().map(|field| (field.name.clone(), sample(field).to_owned())).collect();
        let step = StepChange::from_pairs(kind, &given).unwrap();
        let view = StepView::from(step.clone());
        given.retain(|(_, text)| !text.is_empty());
        assert_eq!((step.kind(), view.pairs()), (kind, given));
        assert_eq!(serde_json::from_str::<StepChange>(&json!(step).to_string()).unwrap(), step);
        assert_eq!(serde_json::from_str::<StepView>(&json!(view).to_string()).unwrap(), view);
    }
}

#[test]
fn every_kind_can_be_stored_and_declares_only_its_own_settings() {
    for kind in StepChange::kinds() {
        let declared = StepKind::named(kind);
        let settings = settings_of_kind(kind).unwrap();
        let has_own_variant =
            (declared.is_basic && kind != "publish") || ["when", "scan", "on-failure"].contains(&kind);
        assert_eq!(ActionKind::named(kind).is_none(), has_own_variant, "{kind} needs a row in the model");
        for key in declared.private_keys {
            assert_eq!(Reference::all_in(kind, &json!({*key: "a"})).len(), 1, "{kind} {key}");
        }
        // The editor splits a cron line into fields of its own.
        for name in declared.usual_settings.iter().filter(|_| kind != "schedule") {
            assert!(settings.names().contains(name), "{kind} has no {name}");
        }
    }
}

#[test]
fn both_schemas_list_every_kind() {
    for schema in [json!(StepChange::schema()), json!(StepView::schema())] {
        let kinds = schema["oneOf"].as_array().unwrap().iter().map(|one| &one["properties"]["type"]["enum"][0]);
        assert_eq!(json!(kinds.collect::<Vec<_>>()), json!(StepChange::kinds()));
    }
}

#[test]
fn a_view_never_contains_the_key() {
    let webhook = WebhookStep { key: Some(Password::new("hush")), ..WebhookStep::new("http://a/") };
    let view = StepView::from(StepChange::Webhook(webhook));
    let shown = format!("{view:?} {} {:?} {}", json!(view), view.pairs(), view.in_words());
    assert!(shown.contains(r#""has_key":true"#) && !shown.contains("hush"), "{shown}");
}

#[test]
fn keys_are_not_trimmed_and_timeouts_may_have_a_unit() {
    for (key, timeout, timeout_ms) in [(" hush ", " 250 ", 250), (" ", "1 min", 60_000), ("hush", "", 10_000)] {
        let given = pairs(&[("url", " http://a/ "), ("key", key), ("timeout_ms", timeout), ("ca_pem", "\r\n")]);
        let expected = WebhookStep { key: Some(Password::new(key)), timeout_ms, ..WebhookStep::new("http://a/") };
        assert_eq!(StepChange::from_pairs("webhook", &given), Ok(StepChange::Webhook(expected)));
    }
}

#[test]
fn an_error_in_a_basic_step_names_its_setting() {
    for (kind, given, field) in [
        ("log", &[("message", " ")][..], "message"),
        ("webhook", &[("timeout_ms", "soon"), ("url", "http://a/")], "timeout_ms"),
        ("webhook", &[("url", "http://a/"), ("program", "a")], "program"),
        ("command", &[("program", "a"), ("arguments", "\"open")], "arguments"),
        ("site", &[], "type"),
        ("nonsense", &[], "type"),
    ] {
        assert_eq!(StepChange::from_pairs(kind, &pairs(given)).unwrap_err().field, field, "{kind} {given:?}");
    }
}

#[test]
fn descriptions_quote_each_argument_and_leave_out_certificates() {
    let words = |step| StepView::from(step).in_words();
    let arguments = ["--deep", "a b", "", "\t"].map(str::to_owned).to_vec();
    assert_eq!(
        words(StepChange::Command(CommandStep { arguments, ..CommandStep::new("scan") })),
        r#"scan "--deep" "a b" "" "\t", 60000 ms, not idempotent"#
    );
    let webhook = WebhookStep { keep_key: true, ca_pem: Some("a\nb".to_owned()), ..WebhookStep::new("https://a/") };
    assert_eq!(words(StepChange::Webhook(webhook)), "https://a/, signed, 10000 ms, not idempotent, with its own CA");
}
