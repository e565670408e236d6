//! Findings about events that wait for an operator.

use flotilla_api::Finding;
use flotilla_model::{NodeId, State};

use super::manual_pages::explained_in;
use super::warning;

pub(crate) fn dead_letters(state: &State, node: NodeId) -> Vec<Finding> {
    let queue = state.queue_statistics();
    let kinds = [
        (
            queue.dead,
            "failed events",
            "run 'flotilla queue causes', fix the causes, and retry or discard the events",
            "/manual/runbooks/dead-letters.html",
        ),
        (
            queue.outcome_unknown,
            "events with an unknown outcome",
            "ask the receivers, then run 'flotilla queue resolve'",
            "/manual/runbooks/outcome-unknown.html",
        ),
        (
            queue.held,
            "held events",
            "run 'flotilla transfer list --state held', and release or reject each file",
            "/manual/runbooks/files-held.html",
        ),
    ];
    let found = kinds.into_iter().filter(|(count, ..)| *count > 0);
    found
        .map(|(count, what, remedy, page)| {
            explained_in(page, warning(node, "queue", format!("{what}: {count}"), Some(remedy)))
        })
        .collect()
}
