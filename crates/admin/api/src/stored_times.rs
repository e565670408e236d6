//! Durations in the stored settings of steps and services. Release 0.8 reads `3M` as three minutes, and cannot read months or years.

use flotilla_config::has_months;
use flotilla_model::{Feature, Release};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::settings::SettingError;

/// All duration settings of release 0.8.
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

/// Refuses months and years until the upgrade to 0.9 is finished.
pub fn check_months(pairs: &[(String, String)], formats: Release) -> Result<(), SettingError> {
    match pairs.iter().find(|(name, text)| TIMES.contains(&name.as_str()) && has_months(text)) {
        Some((name, _)) if !formats.has(Feature::ServiceSettings) => {
            Err(SettingError::new(name, "months and years are new in 0.9; use days, or finish the upgrade first"))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Action, Service};

    #[test]
    fn stored_capital_m_still_means_minutes_but_is_refused_as_input() {
        let json = r#"{"type": "select", "folder": "3M", "older_than": "3M"}"#;
        assert_eq!(read_stored::<Action>(json).unwrap().in_words(), "folder=3M older_than=3m");
        assert!(serde_json::from_str::<Action>(json).unwrap_err().to_string().contains("ambiguous"));
        let store = read_stored(r#"{"store": {"site": "s3", "keep_local": "5 M"}}"#);
        let Some(Service::Store(store)) = store else { panic!("{store:?}") };
        assert_eq!(store.keep_local.unwrap().milliseconds(), 300_000);
    }
}
