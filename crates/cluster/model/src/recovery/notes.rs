//! The records of a cluster's origin. They are parameters outside the catalogue, so that every release can store them.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::parameters;
use crate::state::State;

const AUTHOR: &str = "restore";

pub(super) fn read_note<T: DeserializeOwned>(state: &State, name: &str) -> Option<T> {
    serde_json::from_str(&state.parameters.effective(name, None)?.value).ok()
}

pub(super) fn write_note(state: &mut State, name: &str, value: &impl Serialize) {
    // Encoding cannot fail: the notes have only numbers and texts.
    let text = serde_json::to_string(value).unwrap_or_default();
    parameters::set_without_history(state, name, text, AUTHOR, state.header.clock_ms);
}

/// Appends a word to a note.
pub(super) fn append_restore_note(state: &mut State, name: &str, note: &str) {
    let earlier = state.parameters.effective(name, None).map(|row| row.value.clone()).unwrap_or_default();
    let value = format!("{earlier} {note}").trim_start().to_owned();
    parameters::set_without_history(state, name, value, AUTHOR, state.header.clock_ms);
}
