//! Checks of host names and ports, from one node's point of view.

use std::net::IpAddr;

use flotilla_api::Finding;
use flotilla_model::NodeId;

use super::{failed, fine, warning};
use flotilla_api::nodes::{TargetFacts, TargetKind};

pub(super) fn judge(node: NodeId, targets: &[TargetFacts], findings: &mut Vec<Finding>) {
    let mut names = 0;
    let mut ports = 0;
    let before = findings.len();
    // All ports of a stopped node are closed, so one finding is enough.
    let is_away = |target: &&TargetFacts| target.kind == TargetKind::Cluster && target.connected.is_err();
    let away: Vec<NodeId> = targets.iter().filter(is_away).filter_map(|target| target.node).collect();
    for target in targets {
        let is_away = target.node.is_some_and(|node| away.contains(&node));
        if is_away && target.kind != TargetKind::Cluster && target.addresses.is_ok() {
            continue;
        }
        let name = name_of(target);
        match &target.addresses {
            Err(reason) => {
                let detail = match (&target.proxy, target.node) {
                    (Some(proxy), _) => format!("the proxy {proxy} of {name} does not resolve: {reason}"),
                    (None, Some(_)) => format!("{} of {name} does not resolve: {reason}", target.host),
                    (None, None) => format!("the name of {name} does not resolve: {reason}"),
                };
                let remedy = Some("add the name to DNS, or to /etc/hosts of this node");
                // A node does not need to resolve its own name, but the same fault may soon affect other nodes.
                let judged = if target.node == Some(node) { warning } else { failed };
                findings.push(judged(node, "names", detail, remedy));
                continue;
            }
            Ok(_) => names += 1,
        }
        findings.extend(back(node, target));
        match &target.connected {
            Err(reason) => findings.push(unreached(node, target, &name, reason)),
            Ok(_) => ports += 1,
        }
    }
    if findings.len() == before {
        findings.push(fine(node, "names", format!("{names} names resolve")));
        findings.push(fine(node, "ports", format!("{ports} ports answer")));
    }
    findings.extend(targets.iter().filter_map(|target| back_of_integration(node, target)));
}

/// This is never a warning, because the reverse lookup of a service behind an alias or a load balancer rarely returns the service's name.
fn back_of_integration(node: NodeId, target: &TargetFacts) -> Option<Finding> {
    let is_named =
        target.kind == TargetKind::Integration && target.proxy.is_none() && target.host.parse::<IpAddr>().is_err();
    let address = target.addresses.as_ref().ok()?.first().filter(|_| is_named)?;
    let back =
        target.reverse.as_ref().map_or_else(|_| "which has no name".to_owned(), |name| format!("and back to {name}"));
    Some(fine(node, "names", format!("{} resolves to {address}, {back}", target.host)))
}

fn name_of(target: &TargetFacts) -> String {
    match target.node {
        Some(node) => format!("node {node}"),
        None => format!("the integration {}:{}", target.host, target.port),
    }
}

/// Checks the reverse lookup. A literal IP address needs no name, but a member's address that resolves to another name indicates a DNS
/// error.
fn back(node: NodeId, target: &TargetFacts) -> Option<Finding> {
    if target.host.parse::<IpAddr>().is_ok() || target.kind != TargetKind::Cluster {
        return None;
    }
    let remedy = Some("add a PTR record, or a line to /etc/hosts");
    match &target.reverse {
        Ok(name) if same_host(name, &target.host) => None,
        Ok(name) => Some(warning(node, "names", format!("{} resolves back to {name}", target.host), remedy)),
        Err(reason) => Some(warning(node, "names", format!("{} does not resolve back: {reason}", target.host), remedy)),
    }
}

/// Treats `ft1` and `ft1.example.org` as the same host.
fn same_host(left: &str, right: &str) -> bool {
    let left = left.trim_end_matches('.').to_lowercase();
    let right = right.trim_end_matches('.').to_lowercase();
    let short = |name: &str| name.split('.').next().unwrap_or_default().to_owned();
    left == right || ((!left.contains('.') || !right.contains('.')) && short(&left) == short(&right))
}

fn unreached(node: NodeId, target: &TargetFacts, name: &str, reason: &str) -> Finding {
    let detail = match (target.kind, &target.proxy) {
        (TargetKind::Integration, _) if target.refused_certificate => {
            format!("{name} answers, but its certificate is refused: {reason}")
        }
        (TargetKind::Integration, Some(proxy)) => format!("{name} does not answer through the proxy {proxy}: {reason}"),
        (TargetKind::Integration, None) => format!("{name} does not answer: {reason}"),
        (kind, _) => format!("the {} {}:{} of {name} does not answer: {reason}", kind.name(), target.host, target.port),
    };
    match target.kind {
        // Some networks do not route a host's own public address back to it.
        _ if target.node == Some(node) => warning(
            node,
            "ports",
            detail,
            Some("check the address in its node file; this is harmless if the other nodes can reach it"),
        ),
        TargetKind::Cluster => {
            failed(node, "ports", detail, Some("start the node, or open the port between the nodes in the firewall"))
        }
        // The cluster works without these ports, but users and commands run on other nodes may need them.
        TargetKind::Administration | TargetKind::Partners => {
            warning(node, "ports", detail, Some("start the node, or open the port in the firewall"))
        }
        TargetKind::Integration if target.refused_certificate => {
            let remedy = "trust its CA with 'flotilla ca import FILE' or, for one route, --webhook-ca FILE; or renew the certificate";
            failed(node, "ports", detail, Some(remedy))
        }
        TargetKind::Integration if target.proxy.is_some() => {
            let remedy =
                "start the receiver, allow it in the proxy, or add its host to NO_PROXY in the node's environment";
            failed(node, "ports", detail, Some(remedy))
        }
        TargetKind::Integration => failed(
            node,
            "ports",
            detail,
            Some("start the server, or correct its address: flotilla route list, flotilla integration list"),
        ),
    }
}
