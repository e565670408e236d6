//! Steps in JSON. `StepChange::serialize` and `StepChange::deserialize` are the derived functions, on which the traits build.

use flotilla_settings::without_defaults;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};

use crate::{StepChange, StepKind, StepView, WebhookStep, settings_of_kind};

impl StepChange {
    /// Builds a step from its `type` and its settings. The basic kinds ignore unknown fields.
    pub(crate) fn from_fields(fields: Map<String, Value>) -> serde_json::Result<Self> {
        Self::deserialize(Value::from(fields))
    }

    /// The `type` and the settings, including those that are empty.
    pub(crate) fn all_fields(&self) -> Value {
        Self::serialize(self, serde_json::value::Serializer).unwrap_or_default()
    }
}

impl Serialize for StepChange {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if StepKind::named(self.kind()).is_basic {
            Self::serialize(self, serializer)
        } else {
            without_defaults(&self.all_fields()).serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for StepChange {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fields = deserializer.deserialize_map(StepFields)?;
        refuse_unknown::<D::Error>(&fields)?;
        Self::from_fields(fields).map_err(D::Error::custom)
    }
}

/// A webhook in a response.
#[derive(Serialize)]
struct WebhookView {
    #[serde(flatten)]
    step: StepChange,
    has_key: bool,
}

impl Serialize for StepView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Some(webhook) = self.0.webhook() else { return Serialize::serialize(&self.0, serializer) };
        let step = StepChange::Webhook(WebhookStep { keep_key: false, ..webhook.clone() });
        WebhookView { step, has_key: webhook.keep_key }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for StepView {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut fields = deserializer.deserialize_map(StepFields)?;
        if let Some(has_key) = fields.remove("has_key") {
            fields.insert("keep_key".to_owned(), has_key);
        }
        StepChange::from_fields(fields).map(Self::from).map_err(D::Error::custom)
    }
}

fn kind_of(fields: &Map<String, Value>) -> Option<&str> {
    fields.get("type")?.as_str()
}

/// Refuses unknown fields of the basic kinds, in the words that serde uses for the others.
fn refuse_unknown<E: Error>(fields: &Map<String, Value>) -> Result<(), E> {
    let basic_kind = kind_of(fields).filter(|kind| StepKind::named(kind).is_basic);
    let Some(settings) = basic_kind.and_then(settings_of_kind) else { return Ok(()) };
    let known = settings.names();
    match fields.keys().find(|name| *name != "type" && !known.contains(&name.as_str())) {
        Some(name) => Err(E::custom(format!("unknown field `{name}`, expected one of `{}`", known.join("`, `")))),
        None => Ok(()),
    }
}

/// The `type` of a step. It is validated during parsing, so that an error names this field.
struct KnownKind(String);

impl<'de> Deserialize<'de> for KnownKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let kind = String::deserialize(deserializer)?;
        let known = StepChange::kinds();
        if known.contains(&kind.as_str()) {
            return Ok(Self(kind));
        }
        Err(D::Error::custom(format!("unknown variant `{kind}`, expected one of {}", known.join(", "))))
    }
}

struct StepFields;

impl<'de> Visitor<'de> for StepFields {
    type Value = Map<String, Value>;

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("a step")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields = Map::new();
        while let Some(name) = map.next_key::<String>()? {
            let value =
                if name == "type" { Value::String(map.next_value::<KnownKind>()?.0) } else { map.next_value()? };
            if fields.insert(name.clone(), value).is_some() {
                return Err(A::Error::custom(format!("duplicate field `{name}`")));
            }
        }
        Ok(fields)
    }
}
