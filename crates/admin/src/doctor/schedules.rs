//! Schedules whose cron lines an earlier release stored, although schedulers read them in different ways.

use flotilla_client::api::Finding;
use flotilla_model::{NodeId, State};

use super::warning;

pub(crate) fn ambiguous_schedules(state: &State, node: NodeId) -> Vec<Finding> {
    let findings = state.kind_routes.iter().filter_map(|((account, kind), route)| {
        let (name, problem) = (kind.schedule_name()?, flotilla_routes::cron_warning(&route.steps)?);
        let remedy = "save the schedule with the line that you mean";
        Some(warning(node, "schedules", format!("schedule {name} of {account}: {problem}"), Some(remedy)))
    });
    findings.collect()
}
