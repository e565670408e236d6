//! Findings about zones: the problems of the prediction, and each zone whose loss the cluster would survive.

use flotilla_api::{Finding, Prediction, ZonesView};
use flotilla_model::NodeId;

use super::{finding, fine};

const CHECK: &str = "zones";

pub(crate) fn zone_findings(view: &ZonesView, node: NodeId) -> Vec<Finding> {
    let problems = view.problems.iter();
    let mut findings: Vec<Finding> =
        problems.map(|row| finding(node, CHECK, row.level, row.detail.clone(), Some(&row.remedy))).collect();
    let survived =
        view.zones.iter().filter(|zone| zone.if_lost.survives == Prediction::Yes && !zone.running_nodes.is_empty());
    for zone in survived.filter(|_| view.spans_zones) {
        let place = zone.in_words();
        let uploads = zone.if_lost.uploads.in_words();
        let effect = "a majority and all files remain, and the repair has room";
        findings.push(fine(node, CHECK, format!("if {place} is lost now: {effect}; uploads are {uploads}")));
    }
    findings
}
