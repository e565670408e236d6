//! Steps in JSON. Actions appear beside the basic kinds; an untagged variant could do that too, but would lose the details of parse errors.

use flotilla_settings::without_defaults;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};

use super::{StepChange, StepView, WebhookStep};
use crate::{Action, settings_of_kind};

impl StepChange {
    /// Builds a step from its `type` and its settings. The basic kinds ignore unknown fields.
    pub(crate) fn from_fields(fields: Map<String, Value>) -> serde_json::Result<Self> {
        if kind_of(&fields).is_some_and(|kind| Action::KINDS.contains(&kind)) {
            serde_json::from_value(fields.into()).map(Self::Action)
        } else {
            Self::deserialize(Value::from(fields))
        }
    }
}

impl Serialize for StepChange {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Action(action) => without_defaults(action).serialize(serializer),
            basic => Self::serialize(basic, serializer),
        }
    }
}

impl<'de> Deserialize<'de> for StepChange {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fields = deserializer.deserialize_map(StepFields)?;
        refuse_unknown(&fields).map_err(D::Error::custom)?;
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

/// Refuses unknown fields of the basic kinds, in the words that serde uses for actions.
fn refuse_unknown(fields: &Map<String, Value>) -> Result<(), String> {
    let basic_kind = kind_of(fields).filter(|kind| StepChange::BASIC_KINDS.contains(kind));
    let Some(settings) = basic_kind.and_then(settings_of_kind) else { return Ok(()) };
    let known = settings.names();
    match fields.keys().find(|name| *name != "type" && !known.contains(&name.as_str())) {
        Some(name) => Err(format!("unknown field `{name}`, expected one of `{}`", known.join("`, `"))),
        None => Ok(()),
    }
}

/// The `type` of a step. It is validated during parsing, so that an error names this field.
struct KnownKind(String);

impl<'de> Deserialize<'de> for KnownKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (kind, known) = (String::deserialize(deserializer)?, StepChange::kinds());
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
