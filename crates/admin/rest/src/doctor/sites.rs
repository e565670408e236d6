//! Findings about sites whose last use failed. A port check is not enough: the port accepts connections even if the site rejects the login.

use flotilla_api::{Finding, IntegrationProblem};
use flotilla_model::{Integration, NodeId};

use super::warning;

pub(crate) fn site_problems(node: NodeId, problems: &[IntegrationProblem]) -> Vec<Finding> {
    let of_sites = problems.iter().filter(|row| row.kind == Integration::SITE);
    of_sites.map(|row| warning(node, "site", format!("{}: {}", row.name, row.problem), None)).collect()
}
