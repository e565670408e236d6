//! Keeps encrypted event data out of step results, which are stored and logged in clear.
//!
//! Receivers often quote a request in their error, and programs print their input. Only literal repetitions can be recognised.

use std::collections::HashMap;

use bytes::Bytes;
use flotilla_model::Payload;

use crate::plain_text::one_line;

/// The shortest repetition that is removed. Shorter ones are mostly common words and numbers that match by chance.
const RUN_BYTES: usize = 8;
const MARK: &str = "[event data]";

/// The data that a step has handed out, if it must not come back in clear.
#[derive(Default)]
pub(super) struct EchoFilter(Option<Bytes>);

impl EchoFilter {
    pub(super) fn of(stored: &Payload, clear: &Bytes) -> Self {
        Self(stored.data_key().map(|_| clear.clone()))
    }

    /// Replaces each repetition of the data in `text`, which is a short result of [`one_line`].
    pub(super) fn apply(&self, text: String) -> String {
        let Some(data) = self.0.as_ref().filter(|_| text.len() >= RUN_BYTES) else { return text };
        let data = one_line(data);
        let mut runs: HashMap<&[u8], bool> = text.as_bytes().windows(RUN_BYTES).map(|run| (run, false)).collect();
        // A field's name alone stays, because an error needs it to be understood.
        let is_name = field_names(data.as_bytes());
        for (run, is_name) in data.as_bytes().windows(RUN_BYTES).zip(is_name.windows(RUN_BYTES)) {
            if let Some(is_repeated) = runs.get_mut(run) {
                *is_repeated |= is_name.contains(&false);
            }
        }
        let mut is_hidden = vec![false; text.len()];
        for (at, _) in text.as_bytes().windows(RUN_BYTES).enumerate().filter(|(_, run)| runs[run]) {
            is_hidden[at..at + RUN_BYTES].fill(true);
        }
        let mut shown = String::new();
        let mut was_hidden = false;
        for (at, character) in text.char_indices() {
            let hides = is_hidden[at..at + character.len_utf8()].contains(&true);
            match (hides, was_hidden) {
                (false, _) => shown.push(character),
                (true, false) => shown.push_str(MARK),
                (true, true) => {}
            }
            was_hidden = hides;
        }
        shown
    }
}

/// Marks the bytes of JSON that belong to a field's name, including its quotes.
fn field_names(json: &[u8]) -> Vec<bool> {
    let mut is_name = vec![false; json.len()];
    let mut start = None;
    let mut is_escaped = false;
    for (at, byte) in json.iter().enumerate() {
        match (start, byte) {
            (Some(_), _) if is_escaped => is_escaped = false,
            (Some(_), b'\\') => is_escaped = true,
            (Some(first), b'"') => {
                is_name[first..=at].fill(json[at + 1..].trim_ascii_start().starts_with(b":"));
                start = None;
            }
            (None, b'"') => start = Some(at),
            _ => {}
        }
    }
    is_name
}

#[cfg(test)]
mod tests {
    use super::*;

    const DATA: &str =
        "{\"card_number\": \"4111111111111111\",\n  \"cvv\": 123, \"note\": \"a \\\"quoted text\\\": Übergröße\"}";

    #[test]
    fn repetitions_of_the_data_are_replaced_and_the_rest_stays() {
        let filter = EchoFilter(Some(Bytes::from_static(DATA.as_bytes())));
        for (text, expected) in [
            ("card_number 4111111111111111 is blocked", "card_number [event data] is blocked"),
            ("cut off: 41111111", "cut off: [event data]"),
            ("bad request (\"cvv\": 123, \"note\")", "bad request ([event data])"),
            ("(quoted text)", "([event data])"),
            ("(Übergrößé)", "([event data]é)"),
            ("the service is closed", "the service is closed"),
            ("", ""),
        ] {
            assert_eq!(filter.apply(text.to_owned()), expected);
        }
        let whole = filter.apply(one_line(DATA.as_bytes()));
        assert_eq!(whole, MARK);
    }

    #[test]
    fn clear_data_is_not_filtered() {
        let filter = EchoFilter::of(&Payload::new(DATA.as_bytes()), &Bytes::from_static(DATA.as_bytes()));
        assert_eq!(filter.apply("4111111111111111".to_owned()), "4111111111111111");
    }
}
