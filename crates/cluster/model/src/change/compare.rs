//! Finds the fields in which two subjects differ. Lists are compared by their contents, so an inserted entry is one change.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::secrets::{NEW_SECRET, POSSIBLY_NEW_SECRET, SECRET};
use super::values::{is_partly_secret, is_secret};
use super::{FieldChange, FieldChangeKind, Fields};

/// In these lists the position of an entry has a meaning, so they are shown whole.
const ORDERED_LISTS: [&str; 4] = ["arguments", "groups", "identities", "urls"];

/// The fields that differ between two objects. `text` writes a value.
pub fn compare_fields(
    old: &Map<String, Value>,
    new: &Map<String, Value>,
    text: &dyn Fn(&Value) -> String,
) -> Vec<FieldChange> {
    let mut comparison = Comparison { text, step: None, changes: Vec::new() };
    comparison.objects("", old, new);
    comparison.changes
}

/// Aligns two short lists along their longest common subsequence. Each pair has the positions of an entry in the old and the new list.
pub fn aligned<T: PartialEq>(old: &[T], new: &[T]) -> Vec<(Option<usize>, Option<usize>)> {
    let mut common = vec![vec![0_usize; new.len() + 1]; old.len() + 1];
    for (left, one) in old.iter().enumerate().rev() {
        for (right, other) in new.iter().enumerate().rev() {
            let without_one = common[left + 1][right].max(common[left][right + 1]);
            common[left][right] = if one == other { common[left + 1][right + 1] + 1 } else { without_one };
        }
    }
    let mut left = 0;
    let mut right = 0;
    let mut pairs = Vec::new();
    loop {
        let pair = match (old.get(left), new.get(right)) {
            (Some(one), Some(other)) if one == other => (Some(left), Some(right)),
            (Some(_), Some(_)) if common[left + 1][right] >= common[left][right + 1] => (Some(left), None),
            (Some(_), None) => (Some(left), None),
            (_, Some(_)) => (None, Some(right)),
            (None, None) => return pairs,
        };
        left += usize::from(pair.0.is_some());
        right += usize::from(pair.1.is_some());
        pairs.push(pair);
    }
}

/// The entries that leave a list and those that join it. `None` if that would hide a new order or a repetition.
fn changed_entries(old: &[Value], new: &[Value]) -> Option<[Vec<Value>; 2]> {
    let split = |list: &[Value], other: &[Value]| -> (Vec<Value>, Vec<Value>) {
        let other: BTreeSet<String> = other.iter().map(Value::to_string).collect();
        list.iter().cloned().partition(|entry| other.contains(&entry.to_string()))
    };
    let (kept, left) = split(old, new);
    let (also_kept, joined) = split(new, old);
    (kept == also_kept).then_some([left, joined])
}

fn type_of(step: &Value) -> Option<String> {
    step.get("type")?.as_str().map(str::to_owned)
}

fn list_of(value: Option<&Value>) -> Option<&[Value]> {
    value.map_or(Some(&[][..]), |value| value.as_array().map(Vec::as_slice))
}

struct Comparison<'a> {
    text: &'a dyn Fn(&Value) -> String,
    /// The type of the step that is being compared.
    step: Option<String>,
    changes: Vec<FieldChange>,
}

impl Comparison<'_> {
    fn objects(&mut self, prefix: &str, old: &Fields, new: &Fields) {
        let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
        for name in names.into_iter().filter(|name| old.get(*name) != new.get(*name)) {
            self.values(format!("{prefix}{name}"), name, [old.get(name), new.get(name)]);
        }
    }

    fn values(&mut self, field: String, name: &str, sides: [Option<&Value>; 2]) {
        if sides.into_iter().flatten().any(is_secret) {
            return self.push(field, FieldChangeKind::Secret, sides);
        }
        if sides.into_iter().flatten().any(is_partly_secret) {
            return self.push(field, FieldChangeKind::Value, sides);
        }
        let none = Fields::new();
        if let [Some(old), Some(new)] = sides.map(|side| side.map_or(Some(&none), Value::as_object)) {
            return self.objects(&format!("{field}."), old, new);
        }
        if let [Some(old), Some(new)] = sides.map(list_of) {
            if name == "steps" {
                return self.steps(&field, old, new);
            }
            let is_set = !old.is_empty() && !new.is_empty() && !ORDERED_LISTS.contains(&name);
            if let Some(entries) = is_set.then(|| changed_entries(old, new)).flatten() {
                let [left, joined] = entries.map(|list| (!list.is_empty()).then_some(Value::Array(list)));
                return self.push(field, FieldChangeKind::Entries, [left.as_ref(), joined.as_ref()]);
            }
        }
        self.push(field, FieldChangeKind::Value, sides);
    }

    /// Between two unchanged steps, a removed and an added step of the same type are one step with other settings.
    fn steps(&mut self, field: &str, old: &[Value], new: &[Value]) {
        let pairs = aligned(old, new);
        for run in pairs.split(|pair| pair.0.is_some() && pair.1.is_some()) {
            let removed: Vec<usize> = run.iter().filter_map(|pair| pair.0).collect();
            let added: Vec<usize> = run.iter().filter_map(|pair| pair.1).collect();
            let old_types: Vec<_> = removed.iter().map(|at| type_of(&old[*at])).collect();
            let new_types: Vec<_> = added.iter().map(|at| type_of(&new[*at])).collect();
            for (left, right) in aligned(&old_types, &new_types) {
                let left = left.map(|at| removed[at]);
                let right = right.map(|at| added[at]);
                let sides = [left.map(|at| &old[at]), right.map(|at| &new[at])];
                let field = format!("{field}[{}]", right.or(left).unwrap_or_default());
                self.step = sides.into_iter().flatten().find_map(type_of);
                match sides {
                    [Some(Value::Object(old)), Some(Value::Object(new))] => {
                        self.objects(&format!("{field}."), old, new)
                    }
                    _ => self.push(field, FieldChangeKind::Value, sides),
                }
            }
        }
        self.step = None;
    }

    fn push(&mut self, field: String, kind: FieldChangeKind, sides: [Option<&Value>; 2]) {
        let [old, new] = sides.map(|side| side.map(self.text));
        // Different values have the same text only if the difference lies in a hidden part.
        let kind = if old == new { FieldChangeKind::Secret } else { kind };
        // A text with several hidden parts does not show which of them is new.
        let mark = |text: &str| if text.matches(SECRET).count() > 1 { POSSIBLY_NEW_SECRET } else { NEW_SECRET };
        let new =
            new.map(|text| if kind == FieldChangeKind::Secret { text.replace(SECRET, mark(&text)) } else { text });
        self.changes.push(FieldChange { field, kind, step: self.step.clone(), old, new });
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::values::{secret, text};
    use super::*;

    fn sentences(old: &Value, new: &Value) -> Vec<String> {
        let changes = compare_fields(old.as_object().unwrap(), new.as_object().unwrap(), &text);
        changes.iter().map(FieldChange::sentence).collect()
    }

    #[test]
    fn an_inserted_step_does_not_mark_the_later_ones_as_changed() {
        let scan = json!({"type": "scan"});
        let log = json!({"type": "log", "message": "done"});
        let send = |site: &str| json!({"type": "send", "site": site, "folder": "in"});
        let old = json!({"steps": [send("bank"), log]});
        let new = json!({"steps": [scan, send("other"), log]});
        assert_eq!(
            sentences(&old, &new),
            ["Step 1 is added: scan.", "Step 2 (send): site changes from bank to other."]
        );
        let swapped = json!({"steps": [log, send("bank")]});
        assert_eq!(
            sentences(&old, &swapped),
            ["The former step 1 is removed: send folder=in site=bank.", "Step 2 is added: send folder=in site=bank."]
        );
    }

    #[test]
    fn lists_are_compared_by_their_entries_unless_that_hides_something() {
        let cases = [
            ("networks", json!(["a", "b", "c"]), json!(["x", "a", "c"]), "networks gains x, and loses b."),
            ("networks", json!(["a", "b"]), json!(["b", "a"]), r#"networks changes from "a, b" to "b, a"."#),
            ("networks", json!(["a"]), json!(["a", "a"]), r#"networks changes from a to "a, a"."#),
            ("groups", json!(["a"]), json!(["x", "a"]), r#"groups changes from a to "x, a"."#),
        ];
        for (name, old, new, expected) in cases {
            assert_eq!(sentences(&json!({ name: old }), &json!({ name: new })), [expected]);
        }
    }

    #[test]
    fn a_changed_secret_is_named_but_not_shown() {
        let subject = |key: &str| json!({"key": secret(key), "url": format!("https://a.example/?sig={key}")});
        assert_eq!(
            sentences(&subject("first"), &subject("second")),
            ["key is changed.", "A secret in url is changed: https://a.example/?sig=(new secret)."]
        );
    }
}
