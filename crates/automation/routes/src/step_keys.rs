//! The keys by which receivers recognise a step. The workers send them, and operators are shown the same ones.

use flotilla_model::{EventId, FileSubject, State, recovery};

/// A key that is unique to one step of one event, and stays the same across attempts and recoveries.
pub fn idempotency_key(state: &State, event: EventId, step: u32, file: Option<&FileSubject>) -> String {
    let cluster =
        recovery::former_cluster_of(state, event).map_or_else(|| recovery::lineage(state), |former| former.id);
    let key = format!("{cluster:032x}-{event}-{step}");
    // A step runs once for each file in a run.
    match state.runs.files().get(&event).and_then(|files| files.iter().position(|one| Some(&one.file) == file)) {
        Some(position) => format!("{key}-{position}"),
        None => key,
    }
}

/// Identifies the file at `position` of the `send` step that has this key.
pub fn delivery_key(step_key: &str, position: u32) -> String {
    format!("{step_key}-{position}")
}
