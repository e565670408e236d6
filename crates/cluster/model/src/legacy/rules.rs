//! The rules that changed between releases 0.1 and 0.9. An old log must replay to the state that its own release built, so `apply` asks
//! these questions. Every answer is `true` in a cluster that serves, and no proposer asks.
//!
//! Old logs need no check of their commands: every release refused a command of later formats before it reached the log.

use crate::formats::Release;
use crate::state::State;

/// Whether folders exist in their own right, with times, locks and routes that wait for the final name.
pub(crate) fn has_folders(state: &State) -> bool {
    state.formats() >= Release::new(0, 3)
}

/// Whether the names of two accounts must differ in more than case.
pub(crate) fn refuses_similar_accounts(state: &State) -> bool {
    state.formats() >= Release::new(0, 6)
}

/// Whether the feed exists, and steps are counted from 1.
pub(crate) fn has_automation(state: &State) -> bool {
    state.formats() >= Release::new(0, 8)
}

/// Whether the [limits](crate::Limits) apply, and large work is spread over several commands.
pub(crate) fn has_limits(state: &State) -> bool {
    state.formats() >= Release::new(0, 9)
}

/// Whether the state keeps the records that came with the limits: attempts of uploads, notes of transfers, versions of routes, monthly
/// figures, former passwords, due erasures, filling members and the evidence of the audit log.
pub(crate) fn has_full_records(state: &State) -> bool {
    has_limits(state)
}

/// When the cluster began to record attempts. `None` after a further upgrade, because the parameter then has the time of that one.
pub(crate) fn attempts_since_ms(state: &State) -> Option<u64> {
    let row = state.parameters.effective(crate::parameter_names::FORMATS, None)?;
    (state.formats() == Release::new(0, 9)).then_some(row.changed_ms)
}
