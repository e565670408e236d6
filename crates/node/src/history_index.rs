//! Keeps this node's index of the history in line with the segments. The loop runs beside the node's start, and never delays it.

use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::Member;
use tokio::time::{Instant, sleep};

use crate::facts::Facts;

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// After each segment, the loop rests for a share of the time that it took, so that a rebuild leaves room for transfers.
const REST_DIVISOR: u32 = 2;

/// Runs until the node aborts it.
pub(crate) async fn keep(facts: &Facts) {
    loop {
        let started = Instant::now();
        sleep(if update(facts).await { (started.elapsed() / REST_DIVISOR).min(LOOK_EVERY * 4) } else { LOOK_EVERY })
            .await;
    }
}

/// Returns whether more may be left to do now.
async fn update(facts: &Facts) -> bool {
    let state = Arc::clone(&facts.consensus.view().state);
    // Until the log records this process, the state may be old and lack segments whose index files are still needed.
    let keeps_index = |member: &Member| member.session == Some(facts.session) && !member.is_witness();
    if !state.history.is_begun() || !state.members.get(&facts.node).is_some_and(keeps_index) {
        return false;
    }
    let records = facts.records.clone();
    let store = facts.store.clone();
    let work = move || records.update_index(&state, store.room().map_or(0, |(bytes, _)| bytes));
    match tokio::task::spawn_blocking(work).await {
        Ok(has_more) => has_more,
        Err(error) => error.try_into_panic().is_ok_and(|panic| resume_unwind(panic)),
    }
}
