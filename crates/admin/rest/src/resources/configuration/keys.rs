//! Reads the keys of an item into the types of the REST API, and its secrets.

use flotilla_api::account_settings::{ValueKind, parse_bandwidth};
use flotilla_config::{parse_milliseconds, parse_seconds, parse_size};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::errors::{KeyError, ValueError};
use super::item::Fields;
use super::plan::Planner;
use super::reader::Entry;
use super::references::secret_name;

/// A longer text from the environment is not read as a list.
const LIST_BYTES_MAX: usize = 128 << 10;

/// The content of a key that holds a secret.
pub(super) enum Secret {
    /// The stored secret, if any, stays.
    Kept,
    Given(String),
    Removed,
}

pub(super) fn parse<T: DeserializeOwned>(fields: Fields) -> Result<T, KeyError> {
    Ok(serde_json::from_value(Value::Object(fields))?)
}

/// The environment has only text, and a values file may have a number where a text is needed.
fn with_other_type(value: &Value) -> Option<Value> {
    match value {
        Value::String(text) if text.len() > LIST_BYTES_MAX => None,
        Value::String(text) if text.starts_with('[') => serde_json::from_str(text).ok(),
        Value::String(text) => text.parse::<u64>().map(Value::from).ok().or(text.parse().map(Value::Bool).ok()),
        Value::Number(number) => Some(Value::String(number.to_string())),
        _ => None,
    }
}

/// Reads a size, a duration, rights or shares as the command line writes them. `None` if the value has no such spelling.
fn from_shorthand(key: &str, value: &Value) -> Option<Result<Value, KeyError>> {
    let kind = match (key, value) {
        (_, Value::String(text)) => {
            // The name of a number ends in its unit.
            let number = match key.rsplit('_').next()? {
                "bytes" => parse_size(text),
                "second" => parse_bandwidth(text),
                "s" | "seconds" => parse_seconds(text),
                "ms" => parse_milliseconds(text),
                _ => return None,
            };
            return Some(number.map(Value::from).map_err(KeyError::from));
        }
        ("rights", Value::Array(_)) => ValueKind::Rights,
        ("folders", Value::Array(_)) => ValueKind::Folders,
        ("shared_folders", Value::Array(_)) => ValueKind::Shares,
        _ => return None,
    };
    let entries = value.as_array().filter(|entries| entries.iter().any(Value::is_string))?;
    let read = entries.iter().map(|entry| match entry {
        Value::String(text) => kind.parse(text).map(|list| list.as_array().cloned().unwrap_or_default()),
        table => Ok(vec![table.clone()]),
    });
    let lists = read.collect::<Result<Vec<_>, _>>().map_err(|error| KeyError::Refused(error.to_string()));
    Some(lists.map(|lists| Value::Array(lists.concat())))
}

impl Planner<'_> {
    /// Reads the keys of a table, whose paths begin with `prefix`. Serde stops at its first error, so each key is also tried alone.
    pub(super) fn typed<T>(
        &mut self,
        entry: &Entry,
        prefix: &str,
        mut fields: Fields,
        read: impl Fn(Fields) -> Result<T, KeyError>,
    ) -> Option<T> {
        if let Ok(value) = read(fields.clone()) {
            return Some(value);
        }
        let kind: Fields = fields.clone().into_iter().filter(|(key, _)| key == "type").collect();
        let error_of = |key: &str, value: Value| {
            let alone = kind.clone().into_iter().chain([(key.to_owned(), value)]).collect();
            read(alone).err().map(|error| error.to_string()).filter(|message| !message.starts_with("missing field"))
        };
        if let Some(message) = kind.get("type").and_then(|value| error_of("type", value.clone())) {
            return self.fail(entry, &format!("{prefix}type"), message);
        }
        let mut is_valid = true;
        for (key, value) in &mut fields {
            let Some(mut message) = error_of(key, value.clone()) else { continue };
            let mut other = with_other_type(value).filter(|other| error_of(key, other.clone()).is_none());
            if other.is_none() && !message.starts_with("unknown field") {
                match from_shorthand(key, with_other_type(value).as_ref().unwrap_or(value)) {
                    Some(Ok(long)) => match error_of(key, long.clone()) {
                        Some(own) => message = own,
                        None => other = Some(long),
                    },
                    Some(Err(own)) => message = own.to_string(),
                    None => {}
                }
            }
            if let Some(other) = other {
                *value = other;
                continue;
            }
            let is_secret = secret_name(value).is_some() && !message.starts_with("unknown field");
            let message =
                if is_secret { "this key is not stored as a secret: use ${value:NAME}".to_owned() } else { message };
            self.fail::<()>(entry, &format!("{prefix}{key}"), message);
            is_valid = false;
        }
        match read(fields) {
            Ok(value) => Some(value),
            Err(error) if is_valid => self.fail(entry, prefix.trim_end_matches('.'), error.to_string()),
            Err(_) => None,
        }
    }

    /// Reads the value of a key that holds a secret. `is_stored` tells whether there is a secret to keep.
    pub(super) fn secret(
        &mut self,
        entry: &Entry,
        path: &str,
        value: Option<Value>,
        is_stored: bool,
    ) -> Option<Secret> {
        let Some(value) = value else { return Some(Secret::Kept) };
        if value == Value::Bool(false) {
            return Some(Secret::Removed);
        }
        let Some(name) = secret_name(&value) else {
            return self.fail(entry, path, "a secret does not belong in the file: write \"${secret:NAME}\"");
        };
        match self.request.values.get(name) {
            Some(Value::String(text)) if text.is_empty() => {
                self.fail(entry, path, format!("the secret {name} is empty"))
            }
            Some(Value::String(text)) => Some(Secret::Given(text.clone())),
            // A number has lost its spelling: 1_000 and +1000 would both become the password 1000.
            Some(_) => self.fail(entry, path, format!("the secret {name} is not a text: put it in quotes")),
            None if is_stored => Some(Secret::Kept),
            None => {
                let not_given = ValueError::NotGiven(name.to_owned());
                self.fail(entry, path, format!("the cluster has no secret to keep, and {not_given}"))
            }
        }
    }

    /// Like [`Self::secret`], for a secret that a partner has to enter. A line break at its end is a leftover of the file that it came from.
    pub(super) fn one_line_secret(
        &mut self,
        entry: &Entry,
        path: &str,
        value: Option<Value>,
        is_stored: bool,
    ) -> Option<Secret> {
        match self.secret(entry, path, value, is_stored)? {
            Secret::Given(text) if text.contains(['\n', '\r']) => {
                self.fail(entry, path, "the secret has a line break, perhaps at its end: remove it")
            }
            secret => Some(secret),
        }
    }
}
