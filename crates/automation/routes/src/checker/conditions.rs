//! Finds conditions of `when` that no file can meet, although each of their texts is well formed.

use flotilla_model::{Protocol, State, files, matches_pattern};
use flotilla_settings::SettingError;
use serde_json::Value;

use crate::StepChange;

/// The protocols that transfers record. WebDAV counts as HTTPS, and SCP as SFTP.
const PROTOCOLS: [Protocol; 10] = [
    Protocol::Https,
    Protocol::Sftp,
    Protocol::Ftps,
    Protocol::Ftp,
    Protocol::As2,
    Protocol::Fetch,
    Protocol::Publish,
    Protocol::Link,
    Protocol::Admin,
    Protocol::PassOn,
];

fn problem_of(key: &str, value: &str) -> Option<String> {
    let lower = key.to_ascii_lowercase();
    let is_range = value.split_once('-').is_some_and(|(first, _)| first.trim().parse::<std::net::IpAddr>().is_ok());
    if lower != key && ["protocol", "source"].contains(&lower.as_str()) {
        Some(format!("{key} would be the name of a WebDAV property: write {lower}"))
    } else if key == "protocol" && !PROTOCOLS.iter().any(|protocol| matches_pattern(value, protocol.name())) {
        let known = PROTOCOLS.map(Protocol::name).join(", ");
        Some(format!("no file has the protocol {value:?}: use one of {known}. WebDAV counts as https, and SCP as sftp"))
    } else if key == "source" && is_range {
        Some(format!("{value:?} is a range, but the value is a pattern: write source=192.0.2.? or source=192.0.2.*"))
    } else {
        None
    }
}

/// Without a state, temporary names are not recognised.
pub(super) fn unmeetable(state: Option<&State>, settings: &Value) -> Vec<SettingError> {
    let Ok(StepChange::When(step)) = serde_json::from_value(settings.clone()) else { return Vec::new() };
    let mut errors = Vec::new();
    for name in step.names.iter().filter(|name| state.is_some_and(|state| files::temporary_names(state).contain(name)))
    {
        let message = format!("{name:?} is a temporary name (Files.temporaryNames), and such files start no route");
        errors.push(SettingError::new("names", message));
    }
    if step.min_size.zip(step.max_size).is_some_and(|(least, most)| least.bytes() > most.bytes()) {
        errors.push(SettingError::new("max_size", "the maximum size is below the minimum"));
    }
    let pairs = step.metadata.iter().filter_map(|text| text.split_once('='));
    let pairs: Vec<_> = pairs.map(|(key, value)| (key.trim(), value.trim())).collect();
    for (position, (key, value)) in pairs.iter().enumerate() {
        let excludes = |(other_key, other): &(&str, &str)| {
            other_key == key && !other.contains(['*', '?']) && !matches_pattern(value, other)
        };
        let twice = pairs[..position].iter().any(excludes).then(|| {
            format!("{key} has two values, but all conditions must match: use one pattern, or one route for each value")
        });
        errors.extend(problem_of(key, value).or(twice).map(|message| SettingError::new("metadata", message)));
    }
    errors
}
