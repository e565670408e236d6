//! Chooses between a partner's own routes and those that pass its files on to the old server. One setting switches both, so each file
//! takes exactly one of the two ways.

use serde::Deserialize;

use super::{ActionKind, Route, Step, file_routes};
use crate::names::AccountName;
use crate::partners::Flow;
use crate::protocol::Protocol;
use crate::state::State;

#[derive(Default, Deserialize)]
#[serde(default)]
struct ScheduleSettings {
    passes_on: bool,
    paused: bool,
}

impl Route {
    pub(crate) fn has_paused_schedule(&self) -> bool {
        let Some(Step::Action { kind: ActionKind::Schedule, settings }) = self.steps.first() else { return false };
        serde_json::from_str::<ScheduleSettings>(settings).unwrap_or_default().paused
    }

    /// Whether the route works in folders in which a partner could make links, as a user who can reach all homes.
    pub fn enters_old_home(&self) -> bool {
        let names_home =
            |step: &Step| matches!(step, Step::Action { settings, .. } if settings.contains("partner.old_home"));
        self.passes_on() || self.steps.iter().any(names_home)
    }

    /// Whether the route or schedule carries files between a partner and the old server.
    pub fn passes_on(&self) -> bool {
        match self.steps.first() {
            Some(Step::When { selector, .. }) => selector.passes_on,
            Some(Step::Action { kind: ActionKind::Schedule, settings }) => {
                serde_json::from_str::<ScheduleSettings>(settings).unwrap_or_default().passes_on
            }
            _ => false,
        }
    }
}

pub fn is_flow_old(state: &State, account: &AccountName) -> bool {
    state.settings_of(account).flow() == Some(Flow::Old)
}

/// Whether a schedule skips its runs, because the old server still does its work. A schedule that passes files on also runs after the
/// move, so that it collects what the old server has made last.
pub fn rests(state: &State, account: &AccountName, schedule: &Route) -> bool {
    is_flow_old(state, account) && !schedule.passes_on()
}

/// A fetched file may have come from the old server, and would go round in a circle.
pub(crate) fn may_pass_on(protocol: Protocol) -> bool {
    !matches!(protocol, Protocol::Fetch | Protocol::PassOn)
}

/// Why an upload reaches neither server, if the account has no route that passes files on.
pub(crate) fn why_not_passed_on(state: &State, account: &AccountName) -> Option<String> {
    (is_flow_old(state, account) && file_routes(state, account).next().is_none())
        .then(|| "the flow is on the old server, but no route has passes_on".to_owned())
}
