//! Changes each value of a sample in turn, and looks for the new value in the audit row.
//!
//! A sample is the JSON of a command's fields. Serde names the fields and variants of its type, so a sample that lacks a new one fails.

use flotilla_model::*;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::common::attributed;

/// Conditions and bookkeeping, and the selector, which is derived from the settings beside it.
const NOT_FIELDS: [&str; 5] = ["expected_version", "is_same_password", "now_ms", "selector", "version"];
/// Another value for each enum in the samples.
const OTHER_VARIANTS: [&str; 11] =
    ["sftp", "read", "refuse", "fetch", "missing", "routes", "TlsAlpn01", "collect", "administrator", "all", "moved"];
const SECRETS: [&str; 3] = ["hash", "key", "secret"];

/// The names that serde expects where it finds `?`.
fn expected_names<T: DeserializeOwned>(value: Value) -> Vec<String> {
    let error = serde_json::from_value::<T>(value).err().map(|error| error.to_string()).unwrap_or_default();
    let names = error.split_once("`?`, expected").map_or("", |(_, names)| names);
    names.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

pub(super) fn variants_of<T: DeserializeOwned>() -> Vec<String> {
    let variants = expected_names::<T>(json!("?"));
    assert!(variants.len() > 1);
    variants
}

/// Other values to try, each with the text that the row must then contain.
fn candidates(value: &Value) -> Vec<(Value, String)> {
    match value {
        Value::Bool(flag) => vec![(json!(!flag), String::new())],
        Value::Number(number) => {
            let next = number.as_u64().unwrap() + 1;
            // The large numbers are times.
            let text = if next > 100_000 { format!(".{:03}Z", next % 1000) } else { next.to_string() };
            vec![(json!(next), text)]
        }
        Value::String(text) if text.starts_with('{') => vec![(json!(text.replace("old", "new")), "new".to_owned())],
        Value::String(text) => {
            let others = std::iter::once(format!("{text}x")).chain(OTHER_VARIANTS.map(str::to_owned));
            // A variable's name is part of its field.
            others.map(|other| (json!(other), other.rsplit('=').next().unwrap().to_owned())).collect()
        }
        _ => Vec::new(),
    }
}

pub(super) struct Sample<'a> {
    state: &'a State,
    json: Value,
    /// The sample itself is applied before each variation.
    is_changed: bool,
    except: &'a [&'a str],
}

impl<'a> Sample<'a> {
    pub(super) fn changed(state: &'a State, json: Value) -> Self {
        Self { state, json, is_changed: true, except: &[] }
    }

    /// For a subject that can only be created.
    pub(super) fn added(state: &'a State, json: Value) -> Self {
        Self { is_changed: false, ..Self::changed(state, json) }
    }

    /// Leaves out these fields of the outermost object.
    pub(super) fn except(self, except: &'a [&'a str]) -> Self {
        Self { except, ..self }
    }

    #[track_caller]
    pub(super) fn check<T: DeserializeOwned>(self, make: impl Fn(T) -> Command) {
        let mut state = self.state.clone();
        if self.is_changed {
            super::row_of(&mut state, &make(serde_json::from_value(self.json.clone()).unwrap()));
        }
        let mut pointers = vec![String::new()];
        while let Some(pointer) = pointers.pop() {
            match self.json.pointer(&pointer).unwrap() {
                Value::Object(fields) => {
                    let mut probe = self.json.clone();
                    probe.pointer_mut(&pointer).unwrap()["?"] = json!(0);
                    for name in expected_names::<T>(probe) {
                        assert!(fields.contains_key(&name), "the sample lacks {pointer}/{name}");
                    }
                    let is_left_out =
                        |name: &str| NOT_FIELDS.contains(&name) || (pointer.is_empty() && self.except.contains(&name));
                    pointers.extend(
                        fields.keys().filter(|name| !is_left_out(name)).map(|name| format!("{pointer}/{name}")),
                    );
                }
                Value::Array(items) => pointers.extend((0..items.len()).map(|at| format!("{pointer}/{at}"))),
                Value::Null => {}
                // A step without settings has nothing to vary.
                value if value == "on_failure" => {}
                value => self.check_value(&state, &pointer, value, &make),
            }
        }
    }

    #[track_caller]
    fn check_value<T: DeserializeOwned>(
        &self,
        state: &State,
        pointer: &str,
        value: &Value,
        make: &impl Fn(T) -> Command,
    ) {
        let accepted = |(other, text): (Value, String)| {
            let mut json = self.json.clone();
            let mut state = state.clone();
            *json.pointer_mut(pointer).unwrap() = other;
            state.apply(&attributed("password", &make(serde_json::from_value(json).ok()?))).ok()?;
            Some((state.audit.last()?.1.clone(), text))
        };
        let found = candidates(value).into_iter().find_map(accepted);
        let (row, text) = found.unwrap_or_else(|| panic!("no other value of {pointer} in {} is accepted", self.json));
        let is_secret = pointer.split('/').any(|name| SECRETS.contains(&name));
        let shows = |field: &FieldChange| match field.new.as_deref().unwrap_or_default() {
            new if is_secret => new.contains("secret)") && (field.kind == FieldChangeKind::Secret || !self.is_changed),
            new => new.contains(&text),
        };
        assert!(
            row.changes.iter().flat_map(|change| &change.fields).any(shows),
            "{pointer} = {text:?} is not in {row:?}"
        );
        assert!(row.before != row.after && !format!("{row:?}").contains("argon2"), "{pointer}: {row:?}");
    }
}
