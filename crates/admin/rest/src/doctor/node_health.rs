//! Findings about a node's own clock, disk and certificates.

use flotilla_api::{ClockView, Finding, FindingLevel, from_ms};
use flotilla_model::NodeId;

use super::{NodeExamination, failed, fine, warning};
use flotilla_api::nodes::{CertificateFacts, DiskFacts, Examination, PortFacts};

const DAY_MS: u64 = 86_400_000;
/// Retries, expiry and leases use the primary's clock. A skew of a few seconds is harmless, but a skew of minutes confuses users.
const SKEW_WARNING_MS: u64 = 2_000;
const SKEW_FAILED_MS: u64 = 60_000;
/// Each acknowledged change waits for a sync.
const SYNC_WARNING_US: u64 = 50_000;
const FREE_WARNING_BYTES: u64 = 2 << 30;
const EXPIRY_WARNING_DAYS: u64 = 14;

pub(super) fn judge(one: &NodeExamination, found: &Examination, findings: &mut Vec<Finding>) {
    findings.push(clock(one, found));
    findings.push(disk(one.node, &found.disk));
    if found.is_restored {
        let detail = "the node started from a copy of its data and has no vote until it has caught up with a primary";
        findings.push(warning(one.node, "vote", detail.to_owned(), Some("start the other nodes; see flotilla status")));
    }
    // Another check reports certificates that the node's own TLS refuses. Reporting them as valid here would be misleading.
    let is_refused = found.members.iter().any(|member| member.node == one.node && member.refusal.is_some());
    findings.extend(Some(certificate(one, found)).filter(|found| found.level != FindingLevel::Ok || !is_refused));
    findings.extend(found.ports.iter().filter_map(|port| port_certificate(one, found, port)));
    findings.extend(found.authorities.iter().filter_map(|authority| expiring(one, "CA", authority)));
}

fn clock(one: &NodeExamination, found: &Examination) -> Finding {
    // Half the round trip is subtracted, so that network delay does not count as clock skew.
    let skew_ms = found.now_ms.abs_diff(one.asked_ms).saturating_sub(one.round_trip_ms / 2);
    let detail = format!("the clock is {skew_ms} ms off");
    let remedy = Some("run chrony or another NTP client on the host");
    match skew_ms {
        SKEW_FAILED_MS.. => failed(one.node, "clock", detail, remedy),
        SKEW_WARNING_MS.. => warning(one.node, "clock", detail, remedy),
        _ => fine(one.node, "clock", "the clock is in sync".to_owned()),
    }
}

pub(crate) fn cluster_time(clock: &ClockView, node: NodeId) -> Option<Finding> {
    Some(failed(node, "cluster time", clock.problem()?, Some(ClockView::REMEDY)))
}

/// The part of the check `disk` that is mailed. A small volume, such as a witness's, may never have had that much space.
pub(crate) fn low_space(node: NodeId, free_bytes: u64, size_bytes: u64) -> Option<Finding> {
    let detail = format!("{} of {} MiB are free", free_bytes >> 20, size_bytes >> 20);
    (free_bytes < FREE_WARNING_BYTES.min(size_bytes / 4))
        .then(|| warning(node, "disk", detail, Some("free up space, or add a disk")))
}

fn disk(node: NodeId, disk: &DiskFacts) -> Finding {
    let free = disk.free_bytes;
    let Some(sync_us) = disk.sync_us else {
        let reason = disk.failure.as_deref().unwrap_or("reason unknown");
        return failed(node, "disk", format!("the disk is not writable: {reason}"), Some("see the host's kernel log"));
    };
    let detail = format!("{} MiB free, a sync takes {:.1} ms", free >> 20, sync_us as f64 / 1000.0);
    if free < flotilla_api::FilesStatus::KEPT_FREE_BYTES {
        failed(node, "disk", detail, Some("free up space: this node stores no new files"))
    } else if free < FREE_WARNING_BYTES {
        warning(node, "disk", detail, Some("free up space, or add a disk"))
    } else if sync_us >= SYNC_WARNING_US {
        warning(node, "disk", detail, Some("check what else writes to the disk; each change waits for a sync"))
    } else {
        fine(node, "disk", detail)
    }
}

fn certificate(one: &NodeExamination, found: &Examination) -> Finding {
    let certificate = &found.certificate;
    if certificate.alias != found.alias {
        let detail =
            format!("presents the certificate {:?}, but Cluster.Crypto.Alias is {:?}", certificate.alias, found.alias);
        return failed(
            one.node,
            "certificates",
            detail,
            Some("flotilla cert list; import or generate one under that alias"),
        );
    }
    expiring(one, "certificate", certificate).unwrap_or_else(|| {
        let until = from_ms(certificate.not_after_ms);
        fine(one.node, "certificates", format!("{} is valid until {until}", certificate.alias))
    })
}

/// Checks the certificate of the admin or partner port. If the cluster port uses it too, its expiry is reported elsewhere.
fn port_certificate(one: &NodeExamination, found: &Examination, port: &PortFacts) -> Option<Finding> {
    let name = &port.port;
    let shown = &port.certificate.alias;
    if *shown != port.alias && port.alias != found.alias {
        let detail =
            format!("the port for {name} presents the certificate {shown:?}, but {:?} is configured", port.alias);
        let remedy = Some("flotilla cert list; import or generate one under that alias");
        return Some(failed(one.node, "certificates", detail, remedy));
    }
    if !port.is_for_browsers {
        let detail = format!(
            "browsers do not support the key or a signature (Ed25519) of {shown}, which the port for {name} presents"
        );
        let remedy = Some("run flotilla cert generate with another key type, and switch the alias");
        return Some(warning(one.node, "certificates", detail, remedy));
    }
    // Another check reports failed orders.
    let is_renewed = one.renewed_aliases.contains(shown) && port.certificate.not_after_ms > one.asked_ms;
    if port.alias == found.alias || is_renewed {
        None
    } else {
        expiring(one, &format!("certificate for {name}"), &port.certificate)
    }
}

fn expiring(one: &NodeExamination, what: &str, certificate: &CertificateFacts) -> Option<Finding> {
    let left_ms = certificate.not_after_ms.saturating_sub(one.asked_ms);
    let subject = &certificate.subject;
    let until = from_ms(certificate.not_after_ms);
    let remedy = Some(match what {
        "CA" => "flotilla ca renew",
        "certificate" => "flotilla cert renew",
        _ => "flotilla cert renew; for an external CA: flotilla cert csr, or cert import --replace",
    });
    if left_ms == 0 {
        let detail = format!("the {what} {subject} expired at {until}");
        return Some(failed(one.node, "certificates", detail, remedy));
    }
    let days = left_ms / DAY_MS;
    (days < EXPIRY_WARNING_DAYS).then(|| {
        warning(one.node, "certificates", format!("the {what} {subject} expires in {days} days, at {until}"), remedy)
    })
}
