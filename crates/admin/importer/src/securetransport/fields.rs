//! Reads the fields of an object, and keeps those that nothing has read. A field of a later release thus appears in the report.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::Value;

use crate::report::{Finding, Obstacle, undecided};
use crate::wildcards;

const SHOWN_CHARACTERS_MAX: usize = 120;
/// The report never shows the value of a field whose name has one of these words.
const CONFIDENTIAL: [&str; 9] =
    ["password", "passphrase", "secret", "token", "key", "attributes", "properties", "command", "script"];
/// The ends of the names of choices, in which `default` and `none` mean that nothing is set.
const CHOICES: [&str; 7] = ["policy", "mode", "method", "type", "template", "verification", "dmz"];

pub(super) fn text_of<'a>(object: &'a Value, key: &str) -> &'a str {
    object[key].as_str().unwrap_or_default()
}

pub(super) fn list_of<'a>(object: &'a Value, key: &str) -> &'a [Value] {
    object[key].as_array().map_or(&[], Vec::as_slice)
}

/// Reads the forms in which the API writes times: milliseconds or seconds since 1970, RFC 3339 and RFC 2822.
pub(super) fn time_of(value: &Value) -> Option<Timestamp> {
    const SECONDS_MAX: i64 = 100_000_000_000;
    let text = plain(value);
    match text.parse::<i64>() {
        Ok(seconds) if seconds < SECONDS_MAX => Timestamp::from_second(seconds).ok(),
        Ok(milliseconds) => Timestamp::from_millisecond(milliseconds).ok(),
        Err(_) => text.parse().ok().or_else(|| Some(jiff::fmt::rfc2822::parse(&text).ok()?.timestamp())),
    }
}

fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

pub(super) fn abridged(text: &str) -> String {
    let shown: String = text.chars().take(SHOWN_CHARACTERS_MAX).collect();
    if shown.len() < text.len() { shown + "…" } else { shown }
}

fn shown(path: &str, value: &Value) -> String {
    let name = path.to_ascii_lowercase();
    let is_confidential = CONFIDENTIAL.iter().any(|word| name.contains(word)) && !value.is_boolean();
    if is_confidential || value.is_array() { abridged(path) } else { abridged(&format!("{path} = {}", plain(value))) }
}

fn is_unset(path: &str, value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Number(number) => number.as_i64() == Some(0),
        Value::Array(items) => items.is_empty(),
        Value::String(text) if matches!(&text.to_ascii_lowercase()[..], "default" | "none") => {
            CHOICES.iter().any(|end| path.to_ascii_lowercase().ends_with(end))
        }
        Value::String(text) => text.is_empty() || text == "false",
        Value::Bool(true) | Value::Object(_) => false,
    }
}

/// The fields by their paths, such as `user.locked`. Reading a field removes it; one of another type stays.
pub(super) struct Fields<'a> {
    unread: BTreeMap<String, &'a Value>,
    unusual: Vec<String>,
}

impl<'a> Fields<'a> {
    pub(super) fn of(object: &'a Value) -> Self {
        let mut fields = Self { unread: BTreeMap::new(), unusual: Vec::new() };
        fields.flatten("", object);
        fields.ignore("id metadata.* description managedByCG");
        fields
    }

    /// JSON's parser has limited the depth.
    fn flatten(&mut self, prefix: &str, object: &'a Value) {
        for (key, value) in object.as_object().into_iter().flatten() {
            let path = format!("{prefix}{}", abridged(key));
            match value {
                Value::Object(_) => self.flatten(&format!("{}.", abridged(&path)), value),
                Value::Null => {}
                _ => drop(self.unread.insert(path, value)),
            }
        }
    }

    fn take<T>(&mut self, path: &str, read: impl FnOnce(&'a Value) -> Option<T>) -> Option<T> {
        let value = read(self.unread.get(path)?)?;
        self.unread.remove(path);
        Some(value)
    }

    pub(super) fn text(&mut self, path: &str) -> &'a str {
        self.take(path, Value::as_str).unwrap_or_default()
    }

    /// Some releases write switches and numbers as text.
    pub(super) fn flag(&mut self, path: &str) -> bool {
        self.take(path, |value| plain(value).parse().ok()).unwrap_or_default()
    }

    pub(super) fn number(&mut self, path: &str) -> Option<u32> {
        self.take(path, |value| plain(value).parse().ok())
    }

    pub(super) fn time(&mut self, path: &str) -> Option<Timestamp> {
        self.take(path, time_of)
    }

    pub(super) fn list(&mut self, path: &str) -> &'a [Value] {
        self.take(path, Value::as_array).map_or(&[], Vec::as_slice)
    }

    /// Drops fields that change no behaviour. `patterns` are separated by blanks.
    pub(super) fn ignore(&mut self, patterns: &str) {
        self.unread.retain(|path, _| !patterns.split_whitespace().any(|pattern| wildcards::matches(pattern, path)));
    }

    /// Accepts the values that need no translation. Any other value is reported, even a zero.
    pub(super) fn expect(&mut self, path: &str, usual: &[&str]) {
        let Some(value) = self.unread.remove(path) else { return };
        let text = plain(value);
        if !text.is_empty() && !usual.iter().any(|usual| usual.eq_ignore_ascii_case(&text)) {
            self.unusual.push(shown(path, value));
        }
    }

    /// Moves the unread fields that match one of the `patterns` into an object of their own.
    pub(super) fn split_off(&mut self, patterns: &str) -> Self {
        let matches = |path: &str| patterns.split_whitespace().any(|pattern| wildcards::matches(pattern, path));
        let (taken, kept) = std::mem::take(&mut self.unread).into_iter().partition(|(path, _)| matches(path));
        self.unread = kept;
        Self { unread: taken, unusual: Vec::new() }
    }

    /// Fails if a field is set that nothing has read.
    pub(super) fn finish(mut self) -> Result<(), Obstacle> {
        let set = self.unread.iter().filter(|(path, value)| !is_unset(path, value));
        self.unusual.extend(set.map(|(path, value)| shown(path, value)));
        if self.unusual.is_empty() { Ok(()) } else { undecided(format!("not translated: {}", self.unusual.join(", "))) }
    }

    /// Like [`Self::finish`], for fields that do not keep the object out of the file.
    pub(super) fn report(self, finding: &mut Finding) {
        if let Err(obstacle) = self.finish() {
            finding.add(&obstacle);
        }
    }
}
