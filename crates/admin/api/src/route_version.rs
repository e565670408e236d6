//! The saved versions of routes and schedules, and the difference between two of them.

use std::collections::BTreeSet;

use flotilla_model::aligned;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::StepView;

/// Query of `routeVersions`, which selects the route.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct RouteVersionsQuery {
    /// The route's account. Leave it out for a shared route.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// The route's `kind`. Default: `file.received`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RouteVersionView {
    pub version: u64,
    /// False for all versions of a removed route.
    pub is_in_use: bool,
    /// `null` if the route was saved before the cluster kept versions.
    pub saved_at: Option<Timestamp>,
    pub saved_by: Option<String>,
    /// Empty unless the route is shared.
    pub groups: Vec<String>,
    /// Empty unless the route is shared.
    pub accounts: Vec<String>,
    pub lane: Option<String>,
    pub priority: Option<u8>,
    pub steps: Vec<StepView>,
}

impl RouteVersionView {
    /// Lines that begin with `-` for what only this version has, and with `+` for what only `other` has. Unchanged steps begin with a
    /// space. Webhook keys are not compared.
    pub fn difference(&self, other: &Self) -> Vec<String> {
        let old = self.settings();
        let new = other.settings();
        let removed = old.difference(&new).map(|line| format!("- {line}"));
        let added = new.difference(&old).map(|line| format!("+ {line}"));
        removed.chain(added).chain(step_lines(&self.steps, &other.steps)).collect()
    }

    fn settings(&self) -> BTreeSet<String> {
        let groups = self.groups.iter().map(|name| format!("group {name}"));
        let accounts = self.accounts.iter().map(|name| format!("account {name}"));
        let lane = self.lane.iter().map(|lane| format!("lane {lane}"));
        groups.chain(accounts).chain(lane).chain(self.priority.map(|value| format!("priority {value}"))).collect()
    }
}

fn step_lines(old: &[StepView], new: &[StepView]) -> Vec<String> {
    let line = |pair: (Option<usize>, Option<usize>)| {
        let (mark, step): (char, &StepView) = match pair {
            (Some(at), Some(_)) => (' ', &old[at]),
            (Some(at), None) => ('-', &old[at]),
            (None, at) => ('+', &new[at?]),
        };
        Some(format!("{mark} {} {}", step.as_change().kind(), step.in_words()).trim_end().to_owned())
    };
    aligned(old, new).into_iter().filter_map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LogStep, StepChange};

    fn version(group: &str, messages: &str) -> RouteVersionView {
        let step = |message: &str| StepChange::Log(LogStep { message: message.to_owned() }).into();
        let steps = messages.split(' ').map(step).collect();
        RouteVersionView { groups: vec![group.to_owned()], steps, ..RouteVersionView::default() }
    }

    #[test]
    fn an_inserted_step_does_not_mark_the_later_ones_as_changed() {
        let lines = version("old", "a b c").difference(&version("new", "x a b y"));
        assert_eq!(lines, ["- group old", "+ group new", "+ log x", "  log a", "  log b", "- log c", "+ log y"]);
    }
}
