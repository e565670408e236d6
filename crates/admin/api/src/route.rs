//! Routes: the processing steps for an account's files and application events.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{StepChange, StepView};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RouteView {
    pub account: String,
    /// `file.received`, an additional route `file.received.NAME`, a schedule `file.scheduled.NAME`, an application's own kind, or a prefix
    /// such as `order.*`.
    #[serde(default)]
    pub kind: String,
    /// The lane for the route's events. Default: the account's lane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lane: Option<String>,
    /// The priority of events that do not set their own, from 0 to 9; 9 is the highest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
    pub steps: Vec<StepView>,
    /// Why a `share`, `guard` or `publish` step may not work as intended with the present settings. Lists leave it out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// For `If-Match`.
    pub version: u64,
}

/// Query of `GET routes`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct RoutesQuery {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// Only routes of accounts after this name. Pass the last name of a page to get the next page. There is no cursor; an empty page marks
    /// the end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
    /// The page size; unlimited if absent. A page always includes all routes of its last account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
}

/// Query of `routes/ACCOUNT`, which selects one of the account's routes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct RouteQuery {
    /// The route's `kind`. Default: `file.received`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
}

/// Body of `PUT routes/ACCOUNT`: the whole route.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RouteChange {
    pub steps: Vec<StepChange>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lane: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
}

/// Body of `PATCH routes/ACCOUNT`. Omitted fields stay unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RoutePatch {
    /// Replaces all existing steps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steps: Option<Vec<StepChange>>,
    /// `null` selects the account's own lane.
    #[schema(value_type = Option<String>)]
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    pub lane: Option<Option<String>>,
    /// `null` selects the default priority.
    #[schema(value_type = Option<u8>)]
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    pub priority: Option<Option<u8>>,
}

#[cfg(test)]
mod tests {
    use flotilla_settings::without_defaults;
    use serde::de::DeserializeOwned;
    use serde_json::{Value, json};
    use utoipa::PartialSchema;

    use crate::{StepChange, StepView};

    fn rewritten<T: serde::Serialize + DeserializeOwned>(step: &Value) -> Value {
        json!(serde_json::from_value::<T>(step.clone()).unwrap())
    }

    /// The basic steps with only their required fields, and with the defaults that are always written.
    fn shortest() -> [(Value, Value); 5] {
        [
            (json!({"type": "checksum"}), json!({"type": "checksum"})),
            (json!({"type": "publish"}), json!({"type": "publish", "account": "", "folder": ""})),
            (
                json!({"type": "webhook", "url": "http://a/"}),
                json!({"type": "webhook", "url": "http://a/", "timeout_ms": 10_000, "idempotent": false}),
            ),
            (
                json!({"type": "command", "program": "a"}),
                json!({"type": "command", "program": "a", "arguments": [], "timeout_ms": 60_000, "idempotent": false}),
            ),
            (json!({"type": "log", "message": "a"}), json!({"type": "log", "message": "a"})),
        ]
    }

    /// The basic steps with all fields of a request.
    fn longest() -> [Value; 5] {
        [
            json!({"type": "checksum", "reads_file": true}),
            json!({
                "type": "publish", "account": "bob", "folder": "in", "replaces": true, "group": "g", "variable": "a=1", "name": "a",
                "starts_route": true, "as_members": true
            }),
            json!({
                "type": "webhook", "url": "https://a/", "key": "hush", "keep_key": true, "timeout_ms": 5, "idempotent": true,
                "ca_pem": "PEM"
            }),
            json!({
                "type": "command", "program": "a", "arguments": ["", "b"], "timeout_ms": 5, "idempotent": true,
                "returns_files": true
            }),
            json!({"type": "log", "message": "a"}),
        ]
    }

    fn as_response(mut step: Value, has_key: bool) -> Value {
        if step["type"] == "webhook" {
            step.as_object_mut().unwrap().retain(|name, _| name != "key" && name != "keep_key");
            step["has_key"] = has_key.into();
        }
        step
    }

    fn with(mut step: Value, name: &str) -> Value {
        step[name] = true.into();
        step
    }

    fn refusal(step: Value) -> String {
        serde_json::from_value::<StepChange>(step).unwrap_err().to_string()
    }

    #[test]
    fn requests_with_basic_steps_keep_their_json() {
        for (given, written) in shortest() {
            assert_eq!(rewritten::<StepChange>(&given), written);
        }
        for step in longest() {
            assert_eq!(rewritten::<StepChange>(&step), step);
        }
    }

    #[test]
    fn responses_with_basic_steps_keep_their_json() {
        let shortest = shortest().map(|(_, step)| as_response(step, false));
        for step in shortest.into_iter().chain(longest().map(|step| as_response(step, true))) {
            assert_eq!(rewritten::<StepView>(&step), step);
            assert_eq!(rewritten::<StepView>(&with(step.clone(), "of_a_later_release")), step);
        }
    }

    #[test]
    fn requests_with_unknown_or_missing_fields_are_refused() {
        for (step, _) in shortest() {
            for name in ["colour", "has_key", "keep-key"] {
                assert!(refusal(with(step.clone(), name)).starts_with(&format!("unknown field `{name}`")), "{step}");
            }
        }
        for (kind, name) in [("webhook", "url"), ("command", "program"), ("log", "message")] {
            assert_eq!(refusal(json!({"type": kind})), format!("missing field `{name}`"));
        }
        assert_eq!(refusal(json!({})), "missing field `type`");
        assert!(refusal(json!({"type": "action"})).starts_with("unknown variant `action`, expected one of checksum, "));
        assert!(refusal(json!({"type": "webhook", "url": "a", "timeout_ms": "5s"})).starts_with("invalid type"));
    }

    #[test]
    fn an_exported_webhook_keeps_its_key_without_containing_it() {
        let [_, _, (_, webhook), ..] = shortest();
        let exported = |has_key| {
            let view: StepView = serde_json::from_value(as_response(webhook.clone(), has_key)).unwrap();
            without_defaults(&StepChange::from(view))
        };
        let unsigned = json!({"type": "webhook", "url": "http://a/", "timeout_ms": 10_000});
        assert_eq!(exported(false), unsigned);
        assert_eq!(exported(true), with(unsigned, "keep_key"));
    }

    #[test]
    fn debug_output_hides_the_key() {
        let [_, _, webhook, ..] = longest();
        let shown = format!("{:?}", serde_json::from_value::<StepChange>(webhook).unwrap());
        assert!(shown.contains("https://a/") && !shown.contains("hush"), "{shown}");
    }

    #[test]
    fn schemas_describe_the_json_of_basic_steps() {
        let names = |object: &Value| object.as_object().unwrap().keys().cloned().collect::<Vec<_>>();
        let check = |schema: &Value, required: &Value, all: &Value| {
            let mut listed: Vec<String> = serde_json::from_value(schema["required"].clone()).unwrap();
            listed.sort();
            assert_eq!((listed, names(&schema["properties"])), (names(required), names(all)));
            assert_eq!(schema["properties"]["type"]["enum"], json!([all["type"]]));
        };
        let requests = json!(StepChange::schema());
        let responses = json!(StepView::schema());
        for (index, ((given, written), all)) in shortest().into_iter().zip(longest()).enumerate() {
            check(&requests["oneOf"][index], &given, &all);
            check(&responses["oneOf"][index], &as_response(written, false), &as_response(all, true));
            assert_eq!(responses["oneOf"][index].get("additionalProperties"), None);
        }
    }
}
