//! The words for states that people read. JSON keeps its older values, because programs depend on them.

use flotilla_model::TransferState;

/// The values of event states that people read under another word.
const EVENT_STATES: [(&str, &str); 3] =
    [("dead", "failed"), ("leased", "in progress"), ("outcome-unknown", "outcome unknown")];
const OUTCOME_UNKNOWN: &str = "Outcome unknown";
pub(crate) const REJECTED: &str = "Rejected";

/// Ignores case, and lets `-` and `_` stand for a space.
fn is_spelling_of(word: &str, typed: &str) -> bool {
    word.eq_ignore_ascii_case(&typed.replace(['-', '_'], " "))
}

/// The word for an event's `state`.
pub fn event_state(value: &str) -> &str {
    EVENT_STATES.iter().find(|(known, _)| *known == value).map_or(value, |(_, word)| word)
}

/// The value of an event state that somebody has typed as a word. Any other text is returned unchanged.
pub fn event_state_value(typed: &str) -> &str {
    EVENT_STATES.iter().find(|(_, word)| is_spelling_of(word, typed)).map_or(typed, |(value, _)| value)
}

/// The word for a transfer's `state`.
pub fn transfer_state(value: &str) -> &str {
    if value == TransferState::FailedSubtransmission.name() {
        TransferState::Failed.name()
    } else if value == TransferState::Paused.name() {
        OUTCOME_UNKNOWN
    } else {
        value
    }
}

/// The value of a transfer state that somebody has typed as a word. Any other text is returned unchanged.
pub fn transfer_state_value(typed: &str) -> &str {
    if is_spelling_of(OUTCOME_UNKNOWN, typed) { TransferState::Paused.name() } else { typed }
}

#[cfg(test)]
mod tests {
    use flotilla_model::EventState;

    use super::*;

    #[test]
    fn an_event_state_can_be_typed_as_it_is_shown_and_as_its_value() {
        let words = EventState::NAMES.map(event_state);
        assert_eq!(words, ["ready", "waiting", "blocked", "in progress", "held", "failed", "outcome unknown"]);
        assert_eq!(words.map(event_state_value), EventState::NAMES);
        assert_eq!(EventState::NAMES.map(event_state_value), EventState::NAMES);
        assert_eq!(["in-progress", "Failed", "done"].map(event_state_value), ["leased", "dead", "done"]);
    }

    #[test]
    fn a_transfer_fails_under_the_same_words_as_its_event() {
        let words = TransferState::ALL.map(TransferState::name).map(transfer_state);
        assert_eq!(words, ["In progress", "Processed", "Failed", "Failed", "Outcome unknown", "Held"]);
        assert_eq!(["outcome-unknown", "paused", "failed"].map(transfer_state_value), ["Paused", "paused", "failed"]);
    }
}
