//! Routes: the processing steps for an account's files and application events.

use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use utoipa::{IntoParams, ToSchema};

use super::Action;
use crate::settings::without_defaults;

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
    /// For `If-Match`.
    pub version: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(remote = "Self", tag = "type", rename_all = "lowercase")]
pub enum StepView {
    Checksum {
        /// Whether the file is read again.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        reads_file: bool,
    },
    Publish {
        account: String,
        folder: String,
        /// Whether a file of the same name is replaced if its receiver has not fetched it. Otherwise both are kept.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        replaces: bool,
    },
    Webhook {
        url: String,
        /// Whether requests are signed; the key itself is never shown.
        has_key: bool,
        timeout_ms: u64,
        idempotent: bool,
        /// Certificates in PEM that are trusted for this receiver, in addition to the CAs of the cluster and of the nodes' systems.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ca_pem: Option<String>,
    },
    Command {
        program: String,
        arguments: Vec<String>,
        timeout_ms: u64,
        idempotent: bool,
        /// The files that the program writes to the folder `$FLOTILLA_OUTPUT` are the step's results. Implies `idempotent`.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        returns_files: bool,
    },
    Log {
        message: String,
    },
    #[serde(skip)]
    Action(Box<Action>),
}

impl StepView {
    /// The step in one line: its kind, and the object that it works on.
    pub fn summary(&self) -> (&'static str, String) {
        match self {
            Self::Checksum { .. } => ("checksum", String::new()),
            Self::Publish { account, folder, .. } => ("publish", format!("{account}/{folder}")),
            Self::Webhook { url, .. } => ("webhook", url.clone()),
            Self::Command { program, arguments, .. } => ("command", format!("{program} {}", arguments.join(" "))),
            Self::Log { message } => ("log", message.clone()),
            Self::Action(action) => (action.kind(), action.in_words()),
        }
    }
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

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(remote = "Self", tag = "type", rename_all = "lowercase", deny_unknown_fields)]
pub enum StepChange {
    /// Reports the SHA-256 that was computed during the upload.
    Checksum {
        /// Read the file again, and compare its SHA-256 with the one from the upload.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        reads_file: bool,
    },
    /// Gives the file to another account, without copying bytes.
    Publish {
        account: String,
        /// Empty for the account's top folder.
        #[serde(default)]
        folder: String,
        /// Replace a file of the same name that its receiver has not fetched. Otherwise a number is added to the new file's name.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        replaces: bool,
    },
    /// Sends an HTTP POST.
    Webhook {
        url: String,
        /// Key of the HMAC signature.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        key: Option<String>,
        /// Instead of sending `key`, keep the key that the saved route has for this URL.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        keep_key: bool,
        #[serde(default = "default_timeout_ms")]
        timeout_ms: u64,
        /// The receiver honours the idempotency key, so a delivery with an unknown outcome may be repeated.
        #[serde(default)]
        idempotent: bool,
        /// CA certificates in PEM, or the receiver's own certificate. This step trusts them in addition to the CAs of the cluster and of
        /// the nodes' systems. For HTTPS only.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ca_pem: Option<String>,
    },
    /// Runs a program from the node's command folder.
    Command {
        /// The name of a file in that folder.
        program: String,
        #[serde(default)]
        arguments: Vec<String>,
        #[serde(default = "default_command_timeout_ms")]
        timeout_ms: u64,
        /// Running the program twice is harmless, so a run with an unknown outcome may be repeated.
        #[serde(default)]
        idempotent: bool,
        /// The files that the program writes to the folder `$FLOTILLA_OUTPUT` are the step's results. Implies `idempotent`.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        returns_files: bool,
    },
    /// Writes a line to the node's log.
    Log { message: String },
    #[serde(skip)]
    Action(Box<Action>),
}

/// The `type` of a step. It is validated during parsing, so that an error names this field.
struct KnownKind(String);

impl<'de> Deserialize<'de> for KnownKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (kind, known) = (String::deserialize(deserializer)?, [&StepChange::BASIC_KINDS, Action::KINDS].concat());
        if known.contains(&kind.as_str()) {
            return Ok(Self(kind));
        }
        Err(D::Error::custom(format!("unknown variant `{kind}`, expected one of {}", known.join(", "))))
    }
}

struct StepFields;

impl<'de> Visitor<'de> for StepFields {
    type Value = Value;

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("a step")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let mut fields = serde_json::Map::new();
        while let Some(name) = map.next_key::<String>()? {
            let value =
                if name == "type" { Value::String(map.next_value::<KnownKind>()?.0) } else { map.next_value()? };
            if fields.insert(name.clone(), value).is_some() {
                return Err(A::Error::custom(format!("duplicate field `{name}`")));
            }
        }
        Ok(Value::Object(fields))
    }
}

/// Serialises actions like the other variants. An untagged variant would lose the details of parse errors.
macro_rules! with_actions {
    ($($name:ident),*) => {$(
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                match self {
                    Self::Action(action) => without_defaults(action).serialize(serializer),
                    other => Self::serialize(other, serializer),
                }
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let value = deserializer.deserialize_map(StepFields)?;
                let read = match value["type"].as_str() {
                    Some(kind) if Action::KINDS.contains(&kind) => serde_json::from_value(value).map(Self::Action),
                    _ => Self::deserialize(value),
                };
                read.map_err(D::Error::custom)
            }
        }
    )*};
}

with_actions!(StepView, StepChange);

impl StepChange {
    /// The kinds that are not an [`Action`].
    pub const BASIC_KINDS: [&str; 5] = ["checksum", "publish", "webhook", "command", "log"];
}

/// Builds the change that saves a step unmodified.
impl From<StepView> for StepChange {
    fn from(view: StepView) -> Self {
        match view {
            StepView::Checksum { reads_file } => Self::Checksum { reads_file },
            StepView::Publish { account, folder, replaces } => Self::Publish { account, folder, replaces },
            StepView::Webhook { url, has_key, timeout_ms, idempotent, ca_pem } => {
                Self::Webhook { url, key: None, keep_key: has_key, timeout_ms, idempotent, ca_pem }
            }
            StepView::Command { program, arguments, timeout_ms, idempotent, returns_files } => {
                Self::Command { program, arguments, timeout_ms, idempotent, returns_files }
            }
            StepView::Log { message } => Self::Log { message },
            StepView::Action(action) => Self::Action(action),
        }
    }
}

fn default_timeout_ms() -> u64 {
    10_000
}

fn default_command_timeout_ms() -> u64 {
    60_000
}

impl std::fmt::Debug for StepChange {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Checksum { reads_file } => write!(formatter, "Checksum(reads_file: {reads_file})"),
            Self::Publish { account, folder, .. } => write!(formatter, "Publish({account:?}, {folder:?})"),
            Self::Webhook { url, key, .. } => write!(formatter, "Webhook({url:?}, has_key: {})", key.is_some()),
            Self::Command { program, arguments, .. } => write!(formatter, "Command({program:?}, {arguments:?})"),
            Self::Log { message } => write!(formatter, "Log({message:?})"),
            Self::Action(action) => action.fmt(formatter),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde::de::DeserializeOwned;
    use serde_json::{Value, json};
    use utoipa::PartialSchema;

    use crate::settings::without_defaults;
    use crate::{StepChange, StepView};

    fn rewritten<T: serde::Serialize + DeserializeOwned>(step: &Value) -> Value {
        json!(serde_json::from_value::<T>(step.clone()).unwrap())
    }

    /// The basic steps with only their required fields, and with the defaults that are always written.
    fn shortest() -> [(Value, Value); 5] {
        [
            (json!({"type": "checksum"}), json!({"type": "checksum"})),
            (json!({"type": "publish", "account": "bob"}), json!({"type": "publish", "account": "bob", "folder": ""})),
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
            json!({"type": "publish", "account": "bob", "folder": "in", "replaces": true}),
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
        for (kind, name) in [("publish", "account"), ("webhook", "url"), ("command", "program"), ("log", "message")] {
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
        let (requests, responses) = (json!(StepChange::schema()), json!(StepView::schema()));
        for (index, ((given, written), all)) in shortest().into_iter().zip(longest()).enumerate() {
            check(&requests["oneOf"][index], &given, &all);
            check(&responses["oneOf"][index], &as_response(written, false), &as_response(all, true));
            assert_eq!(responses["oneOf"][index].get("additionalProperties"), None);
        }
    }
}
