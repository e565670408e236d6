//! The key by which a receiver recognises a repeated request.
//!
//! The key is a quoted string, as draft-ietf-httpapi-idempotency-key-header requires. Earlier versions sent the same value unquoted. A
//! receiver that compares the raw header would treat the two forms as different requests, so all attempts for one event use the same form.
//! An event that was published before all nodes ran this version keeps the unquoted key.

use flotilla_model::{EventId, State, parameter_names};

/// The header's value.
pub(super) fn header(state: &State, event: EventId, key: String) -> String {
    if quoted_from(state).is_some_and(|first| event >= first) { format!("\"{key}\"") } else { key }
}

/// The first event whose key is quoted, if that has been decided.
fn quoted_from(state: &State) -> Option<EventId> {
    state.parameters.effective(parameter_names::QUOTED_KEYS_FROM, None)?.value.parse().ok().map(EventId)
}

#[cfg(test)]
mod tests {
    use flotilla_model::{Command, CreateCluster};

    use super::*;

    #[test]
    fn an_event_from_an_earlier_version_keeps_the_unquoted_key() {
        let mut state = State::default();
        let header = |state: &State, event| header(state, EventId(event), "7-1-0".to_owned());
        assert_eq!(header(&state, 1), "7-1-0");
        let parameters = vec![(parameter_names::QUOTED_KEYS_FROM.to_owned(), "5".to_owned())];
        state.apply(&Command::Members(CreateCluster { id: 1, name: "x".to_owned(), parameters, now_ms: 1 })).unwrap();
        assert_eq!(header(&state, 4), "7-1-0");
        assert_eq!(header(&state, 5), "\"7-1-0\"");
    }
}
