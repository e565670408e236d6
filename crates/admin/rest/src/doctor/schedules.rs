//! Finds ambiguous cron lines that an earlier release stored. Different schedulers interpret such lines differently.

use flotilla_api::Finding;
use flotilla_model::{NodeId, State};

use super::warning;

pub(crate) fn ambiguous_schedules(state: &State, node: NodeId) -> Vec<Finding> {
    let findings = state.routes.kind_routes().iter().filter_map(|((account, kind), route)| {
        let name = kind.schedule_name()?;
        let problem = flotilla_routes::cron_warning(&route.steps)?;
        let remedy = "save the schedule with an unambiguous cron line";
        Some(warning(node, "schedules", format!("schedule {name} of {account}: {problem}"), Some(remedy)))
    });
    findings.collect()
}
