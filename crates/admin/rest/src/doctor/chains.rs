//! Checks that the nodes accept each other's certificates. An established link does not prove that the next handshake will succeed.

use std::collections::BTreeMap;

use flotilla_api::Finding;
use flotilla_model::NodeId;

use super::{NodeExamination, failed};
use flotilla_api::nodes::MemberCertificate;

/// The nodes that accept one member's certificate, and those that refuse it.
#[derive(Default)]
struct ChainAcceptance<'a> {
    accepting: usize,
    refusing: Vec<(NodeId, &'a MemberCertificate, &'a str)>,
}

pub(super) fn judge(nodes: &[NodeExamination], findings: &mut Vec<Finding>) {
    let seers: Vec<_> = nodes.iter().filter_map(|one| Some((one, one.found.as_ref().ok()?))).collect();
    let mut members: BTreeMap<NodeId, ChainAcceptance<'_>> = BTreeMap::new();
    for (one, found) in &seers {
        for member in &found.members {
            let acceptance = members.entry(member.node).or_default();
            match &member.refusal {
                Some(reason) => acceptance.refusing.push((one.node, member, reason)),
                None => acceptance.accepting += 1,
            }
        }
    }
    for (node, ChainAcceptance { accepting, refusing }) in members {
        // The node already reports the expiry of its own certificate.
        let has_ended =
            seers.iter().any(|(one, found)| one.node == node && found.certificate.not_after_ms <= one.asked_ms);
        let Some((_, first, reason)) = refusing.first().filter(|_| !has_ended) else { continue };
        if accepting == 0 {
            let alias = &first.alias;
            let detail =
                format!("presents the certificate {alias}, which none of the examined nodes accepts: {reason}");
            let remedy = format!("flotilla cert renew --node {node} --alias {alias}");
            findings.push(failed(node, "certificates", detail, Some(&remedy)));
            continue;
        }
        for (seer, member, reason) in refusing {
            let detail = format!("does not accept the certificate {} of node {node}: {reason}", member.alias);
            findings.push(failed(
                seer,
                "certificates",
                detail,
                Some("flotilla ca list; the node's log shows why it trusts different CAs"),
            ));
        }
    }
}
