//! The attributes of users and groups. Providers compare what they read back, so all that they send by default are kept.

use serde_json::{Map, Value, json};

use crate::ScimError;

pub(crate) const ENTERPRISE: &str = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";
/// Attributes that the server owns, and the password that Okta always sends. They are dropped without a warning.
pub(crate) const NOT_STORED: [&str; 7] = ["schemas", "id", "meta", "groups", "password", "display", "$ref"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResourceKind {
    User,
    Group,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Shape {
    Text,
    Switch,
    Object(&'static [Attribute]),
    List(&'static [Attribute]),
}

pub(crate) type Attribute = (&'static str, Shape);

use Shape::{List, Object, Switch, Text};

const ENTRIES: Shape = List(&[("value", Text), ("display", Text), ("type", Text), ("primary", Switch)]);
const NAME: &[Attribute] = &[
    ("formatted", Text),
    ("familyName", Text),
    ("givenName", Text),
    ("middleName", Text),
    ("honorificPrefix", Text),
    ("honorificSuffix", Text),
];
const ADDRESS: &[Attribute] = &[
    ("formatted", Text),
    ("streetAddress", Text),
    ("locality", Text),
    ("region", Text),
    ("postalCode", Text),
    ("country", Text),
    ("type", Text),
    ("primary", Switch),
];
pub(crate) const OF_ENTERPRISE: &[Attribute] = &[
    ("employeeNumber", Text),
    ("costCenter", Text),
    ("organization", Text),
    ("division", Text),
    ("department", Text),
    ("manager", Object(&[("value", Text), ("displayName", Text)])),
];
const OF_USER: &[Attribute] = &[
    ("userName", Text),
    ("externalId", Text),
    ("active", Switch),
    ("name", Object(NAME)),
    ("displayName", Text),
    ("nickName", Text),
    ("profileUrl", Text),
    ("title", Text),
    ("userType", Text),
    ("preferredLanguage", Text),
    ("locale", Text),
    ("timezone", Text),
    ("emails", ENTRIES),
    ("phoneNumbers", ENTRIES),
    ("roles", ENTRIES),
    ("addresses", List(ADDRESS)),
    (ENTERPRISE, Object(OF_ENTERPRISE)),
];
const OF_GROUP: &[Attribute] = &[
    ("displayName", Text),
    ("externalId", Text),
    ("members", List(&[("value", Text), ("type", Text), ("$ref", Text)])),
];

impl ResourceKind {
    pub(crate) const ALL: [Self; 2] = [Self::User, Self::Group];

    pub(crate) fn name(self) -> &'static str {
        if self == Self::User { "User" } else { "Group" }
    }

    pub(crate) fn urn(self) -> String {
        format!("urn:ietf:params:scim:schemas:core:2.0:{}", self.name())
    }

    pub(crate) fn attributes(self) -> &'static [Attribute] {
        if self == Self::User { OF_USER } else { OF_GROUP }
    }

    /// The attribute that is required and unique.
    pub(crate) fn name_attribute(self) -> &'static str {
        self.attributes()[0].0
    }
}

/// Names of attributes ignore case.
pub(crate) fn find(attributes: &[Attribute], name: &str) -> Option<Attribute> {
    attributes.iter().copied().find(|(known, _)| known.eq_ignore_ascii_case(name))
}

/// A member of a message, in any case.
pub(crate) fn field<'a>(message: &'a Value, name: &str) -> &'a Value {
    let found = message.as_object().into_iter().flatten().find(|(key, _)| key.eq_ignore_ascii_case(name));
    found.map_or(&Value::Null, |(_, value)| value)
}

/// Gives a value its stored form, in which everything empty is `null`. Adds the names of unknown attributes to `ignored`.
pub(crate) fn normalised(attribute: Attribute, value: &Value, ignored: &mut Vec<String>) -> Result<Value, ScimError> {
    let (name, shape) = attribute;
    Ok(match (shape, value) {
        (_, Value::Null) | (Text, Value::String(_)) | (Switch, Value::Bool(_)) => value.clone(),
        // Entra ID sends "False", and a manager as a bare id.
        (Switch, Value::String(text)) if ["true", "false"].contains(&text.to_lowercase().as_str()) => {
            text.eq_ignore_ascii_case("true").into()
        }
        (Object(_), Value::String(_)) if name == "manager" => json!({"value": value}),
        (Object(_), Value::Array(items)) if name == "manager" && items.len() == 1 => {
            normalised(attribute, &items[0], ignored)?
        }
        (Object(known), Value::Object(given)) => {
            let mut object = Map::new();
            for (key, value) in given {
                match find(known, key) {
                    Some(inner) => drop(object.insert(inner.0.to_owned(), normalised(inner, value, ignored)?)),
                    None if NOT_STORED.contains(&key.as_str()) => {}
                    None => ignored.push(key.clone()),
                }
            }
            object.retain(|_, value| !value.is_null());
            if object.is_empty() { Value::Null } else { object.into() }
        }
        (List(_), Value::Object(_)) => normalised(attribute, &json!([value]), ignored)?,
        (List(known), Value::Array(given)) => {
            let mut items = given
                .iter()
                .map(|item| normalised((name, Object(known)), item, ignored))
                .collect::<Result<Vec<_>, _>>()?;
            if name == "members" && items.iter().any(|item| item["value"].is_null()) {
                return Err(ScimError::value("each member needs a value: the id of a user"));
            }
            items.retain(|item| !item.is_null());
            if items.is_empty() { Value::Null } else { items.into() }
        }
        (Text, _) => return Err(ScimError::value(format!("{name} must be a string"))),
        (Switch, _) => return Err(ScimError::value(format!("{name} must be true or false"))),
        (Object(_), _) => return Err(ScimError::value(format!("{name} must be an object"))),
        (List(_), _) => return Err(ScimError::value(format!("{name} must be a list of objects"))),
    })
}
