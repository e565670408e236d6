//! The named encoding, which lets rows gain fields: JSON with a version. See `docs/design/stored-rows.md`.
//!
//! A field with its default value is omitted, so adding a field changes no existing bytes. An unknown field is an error, so a node never
//! drops what a later release has stored.

use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Deserializer, Serialize};

/// Incremented only when an existing field changes its meaning or type.
const VERSION: u32 = 1;

/// Why a row in the named encoding could not be written or read.
#[derive(Debug, thiserror::Error)]
pub enum NamedError {
    #[error("the row has version {0}, but this program reads version {VERSION}")]
    Version(u32),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Versioned<T> {
    version: u32,
    value: T,
}

pub(crate) fn encode<T: Serialize>(value: &T) -> Result<String, NamedError> {
    Ok(serde_json::to_string(&Versioned { version: VERSION, value })?)
}

pub(crate) fn decode<T: DeserializeOwned>(json: &str) -> Result<T, NamedError> {
    match serde_json::from_str::<Versioned<IgnoredAny>>(json)?.version {
        VERSION => Ok(serde_json::from_str::<Versioned<T>>(json)?.value),
        other => Err(NamedError::Version(other)),
    }
}

/// For `skip_serializing_if`.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// For `deserialize_with` on an `Option<Option<T>>`, where `null` removes a value and an absent field keeps it.
pub(crate) fn present<'de, T: Deserialize<'de>, D: Deserializer<'de>>(deserializer: D) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}

/// For `with` on a field of a row that is also stored by position. The field takes no bytes there, and is read as its default.
pub(crate) mod only {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<T: Serialize, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() { value.serialize(serializer) } else { serializer.serialize_unit() }
    }

    pub(crate) fn deserialize<'de, T: Default + Deserialize<'de>, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<T, D::Error> {
        if deserializer.is_human_readable() { T::deserialize(deserializer) } else { Ok(T::default()) }
    }
}
