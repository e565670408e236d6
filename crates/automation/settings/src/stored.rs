//! The JSON form in which the state stores the settings of steps and services.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// The durations that stored settings may spell with a capital `M` for minutes, which is refused as input.
const TIMES: [&str; 6] = ["every", "fetched_before", "keep_local", "older_than", "stable_for", "timeout"];

/// Reads settings from the state. A stored `3M` is converted to `3m`, so that it keeps its meaning and can be saved again.
pub fn read_stored<T: DeserializeOwned>(json: &str) -> Option<T> {
    fn lower_times(value: &mut Value) {
        for (name, value) in value.as_object_mut().into_iter().flatten() {
            match value {
                Value::String(time) if TIMES.contains(&name.as_str()) => time.make_ascii_lowercase(),
                _ => lower_times(value),
            }
        }
    }
    serde_json::from_str(json).ok().or_else(|| {
        let mut value = serde_json::from_str(json).ok()?;
        lower_times(&mut value);
        serde_json::from_value(value).ok()
    })
}

/// JSON without the fields that are unset, off or empty.
pub fn without_defaults(value: &impl Serialize) -> Value {
    fn prune(value: &mut Value) {
        match value {
            Value::Array(values) => values.iter_mut().for_each(prune),
            Value::Object(fields) => {
                fields.retain(|_, value| ![Value::Null, json!(false), json!(""), json!([])].contains(value));
                fields.values_mut().for_each(prune);
            }
            _ => {}
        }
    }
    let mut value = json!(value);
    prune(&mut value);
    value
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Service;

    #[test]
    fn stored_capital_m_still_means_minutes_but_is_refused_as_input() {
        let json = r#"{"store": {"site": "3M", "keep_local": "5 M"}}"#;
        let Some(Service::Store(store)) = read_stored(json) else { panic!("{json}") };
        assert_eq!((store.site.as_str(), store.keep_local.unwrap().milliseconds()), ("3M", 300_000));
        assert!(serde_json::from_str::<Service>(json).unwrap_err().to_string().contains("ambiguous"));
    }
}
