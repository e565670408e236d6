//! References to values and secrets outside the file: `${value:NAME}` and `${secret:NAME}`. Any other text is literal, so the
//! placeholders of steps need no escaping.

use std::collections::BTreeSet;

use flotilla_model::Sha256;
use serde_json::{Value, json};

use super::errors::ValueError;
use super::item::Fields;
use super::limits::ITEM_MAX;

const VALUE: &str = "${value:";
const SECRET: &str = "${secret:";
/// The only key of the object that stands for a reference to a secret. The secret itself is never part of an item's fields.
const SECRET_KEY: &str = "$secret";

pub(super) fn secret(name: &str) -> Value {
    json!({ SECRET_KEY: name })
}

pub(super) fn secret_name(value: &Value) -> Option<&str> {
    value.get(SECRET_KEY)?.as_str()
}

pub(super) fn secret_text(name: &str) -> String {
    format!("{SECRET}{name}}}")
}

/// A reference whose name is valid in the environment. A hash keeps names apart that would otherwise become the same.
pub(super) fn exported_secret(prefix: &str, owner: &str) -> Value {
    let prefix = prefix.replace('-', "_");
    let readable = owner.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let readable = readable.collect::<Vec<_>>().join("_");
    if readable.replace('_', "-").to_ascii_lowercase() == owner {
        return secret(&format!("{prefix}_{readable}").to_ascii_uppercase());
    }
    let mut hash = [0; 32];
    hash.copy_from_slice(ring::digest::digest(&ring::digest::SHA256, owner.as_bytes()).as_ref());
    let hash: String = Sha256(hash).to_string().chars().take(8).collect();
    secret(&format!("{prefix}_{readable}__{hash}").to_ascii_uppercase())
}

/// Protects literal text from being read as a reference.
pub(super) fn escaped(text: &str) -> String {
    text.replace(VALUE, &format!("${VALUE}")).replace(SECRET, &format!("${SECRET}"))
}

/// The text of a string, a number or a switch.
pub(super) fn scalar_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

/// Replaces the references in a string, and adds the names of their values to `used`. A string that is one reference gets the type of its
/// value. Values are not searched again. A result that is too long for an item is returned unfinished, for the caller to refuse.
pub(super) fn resolve<'t>(text: &'t str, values: &Fields, used: &mut BTreeSet<&'t str>) -> Result<Value, ValueError> {
    let mut resolved = String::new();
    let mut rest = text;
    while let Some(start) = rest.find("${").filter(|_| resolved.len() <= ITEM_MAX.bytes) {
        let (before, from) = rest.split_at(start);
        let marker = [VALUE, SECRET].into_iter().find(|marker| from.starts_with(marker));
        let Some(marker) = marker.filter(|_| !before.ends_with('$')) else {
            resolved += before;
            resolved += if marker.is_some() { "{" } else { "${" };
            rest = &from[2..];
            continue;
        };
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        let found = from[marker.len()..].split_once('}');
        let found = found.filter(|(name, _)| !name.is_empty() && name.bytes().all(is_allowed));
        let (name, after) = found.ok_or(ValueError::MalformedReference(marker))?;
        let is_whole = from.len() == text.len() && after.is_empty();
        if marker == SECRET {
            return if is_whole { Ok(secret(name)) } else { Err(ValueError::SecretInText) };
        }
        let value =
            values.get(name).filter(|value| !value.is_null()).ok_or_else(|| ValueError::NotGiven(name.to_owned()))?;
        used.insert(name);
        if is_whole {
            return Ok(value.clone());
        }
        resolved += before;
        resolved += &scalar_text(value).ok_or_else(|| ValueError::NotScalar(name.to_owned()))?;
        rest = after;
    }
    Ok(Value::String(resolved + rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_references_are_replaced() {
        let values = serde_json::from_value(json!({"A": "${value:N}", "N": 5, "L": ["x"]})).unwrap();
        for (text, expected) in [
            ("{name}-${name}-${HOME}", json!("{name}-${name}-${HOME}")),
            ("a${value:N}${value:A}", json!("a5${value:N}")),
            ("${value:L}", json!(["x"])),
            ("${secret:NONE}", secret("NONE")),
        ] {
            assert_eq!(resolve(text, &values, &mut BTreeSet::new()), Ok(expected));
        }
        for text in ["${value:NONE}", "${value:N", "${value:}", "a${value:L}", "a${secret:A}"] {
            assert!(resolve(text, &values, &mut BTreeSet::new()).is_err(), "{text}");
            assert_eq!(
                resolve(&escaped(&format!("${text}")), &values, &mut BTreeSet::new()),
                Ok(json!(format!("${text}")))
            );
        }
    }

    #[test]
    fn similar_names_get_different_secrets() {
        let names = ["a-b", "a_b", "a.b", "A-b", "a--b"].map(|name| exported_secret("password", name).to_string());
        assert_eq!(names[0], secret("PASSWORD_A_B").to_string());
        assert_eq!(names.iter().collect::<std::collections::BTreeSet<_>>().len(), 5);
    }
}
