//! The commands that concern routes and schedules, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::changes::put_kind_route;
use super::schedules::fire_schedule;
use super::shared_route::change_shared_routes;
use crate::{
    AccountName, Firing, KindPattern, LaneName, NodeId, Outcome, Priority, Rejection, SharedRouteChange, State, Step,
};

/// A command that concerns routes and schedules.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum RouteCommand {
    /// Sets the route for an account's events of one kind, including `file.received`. An empty list of steps removes the route.
    PutKindRoute {
        account: AccountName,
        kind: KindPattern,
        steps: Vec<Step>,
        lane: Option<LaneName>,
        priority: Option<Priority>,
        expected_version: Option<u64>,
    },
    /// Starts a run of a schedule's route. `node` may claim the event first.
    FireSchedule { account: AccountName, kind: KindPattern, firing: Firing, node: NodeId, now_ms: u64 },
    /// Always written with named fields.
    ChangeSharedRoutes { change: SharedRouteChange, now_ms: u64 },
}

impl RouteCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::ChangeSharedRoutes { change, now_ms } => change_shared_routes(state, change, *now_ms),
            Self::PutKindRoute { account, kind, steps, lane, priority, expected_version } => {
                put_kind_route(state, account, kind, steps, lane.as_ref(), *priority, *expected_version)
            }
            Self::FireSchedule { account, kind, firing, node, now_ms } => {
                fire_schedule(state, (account.clone(), kind.clone()), *firing, *node, *now_ms)
            }
        }
    }
}
