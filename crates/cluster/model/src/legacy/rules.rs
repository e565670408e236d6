//! The rules that changed between releases 0.1 and 0.10. An old log must replay to the state that its own release built, so `apply` asks
//! these questions. Every answer is `true` in a cluster that serves, and no proposer asks. The exception is [`has_gate`], of release 0.11.
//!
//! Old logs need no check of their commands: every release refused a command of later formats before it reached the log.

use std::cmp::Ordering;

use crate::formats::{Feature, Release};
use crate::parameter_names::FORMATS;
use crate::state::State;

const TENTH: Release = Release::new(0, 10);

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
    let row = state.parameters.effective(FORMATS, None)?;
    (state.formats() == Release::new(0, 9)).then_some(row.changed_ms)
}

/// Whether transfers record their receivers, and files that nothing delivers.
pub(crate) fn has_arrivals(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether audit rows list every changed field, and reads of data have rows.
pub(crate) fn describes_changes(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether approvals compare the people who may hold a credential, instead of only names.
pub(crate) fn compares_keyholders(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether a request for approval has an outline.
pub(crate) fn has_request_outlines(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether a removal is refused while something refers to the item.
pub(crate) fn checks_references(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether changes by hand are told apart from those of a configuration file.
pub(crate) fn records_manual_changes(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether the names and values that an account loses are remembered.
pub(crate) fn records_vacancies(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether rights and declarations imply folders.
pub(crate) fn has_implied_folders(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether the cluster mails invitations, and partners can send test files.
pub(crate) fn has_grants(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether the last use of each login is recorded.
pub(crate) fn records_login_uses(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether the removal of a partner's second factor ends the partner's sessions.
pub(crate) fn ends_sessions_with_factor(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether the mails of expectations have a text for partners.
pub(crate) fn has_partner_texts(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether the reason of a run that is given up names the file.
pub(crate) fn names_abandoned_files(state: &State) -> bool {
    state.formats() >= TENTH
}

/// Whether `send` also reports the states of its trigger files and commands.
pub(crate) fn has_send_follow_ups(state: &State) -> bool {
    state.formats() >= TENTH
}

/// When the cluster began to mark undelivered files and changes by hand: the time of its switch to the formats of release 0.10.
pub(crate) fn marks_since_ms(state: &State) -> u64 {
    let switched_ms = state.parameters.effective(FORMATS, None).map_or(0, |row| row.changed_ms);
    match state.formats().cmp(&TENTH) {
        Ordering::Less => u64::MAX,
        Ordering::Equal => switched_ms,
        // The next switch can follow within minutes, and must not hide the earlier rows. A younger cluster has no such switch.
        Ordering::Greater => {
            let mut switches = state.parameters.history().values().filter(|row| row.name == FORMATS);
            let tenth = switches.find(|row| row.value.as_deref().and_then(Release::parse) == Some(TENTH));
            // A correction of the clock does not change the times in the history.
            tenth.map_or(0, |row| row.changed_ms.min(switched_ms))
        }
    }
}

/// Whether the cluster has finished its upgrade to a release with the gate.
pub(crate) fn has_gate(state: &State) -> bool {
    !state.bypasses_gate && state.formats().has(Feature::DeliveryGate)
}
