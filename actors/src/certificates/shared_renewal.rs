//! Renewal of a certificate that several nodes share: one node issues it and the others adopt it. Partners trust the CA that issued the
//! shared certificate. If each node issued its own, partners would encounter a different CA on each node.

use flotilla_model::{CertificateRecord, NodeId, State};

use super::expiry::ValidityPeriod;
use crate::ports::StoredCertificate;

/// This node's role in the renewal of a shared certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RenewalRole {
    /// This node issues the certificate.
    Issue,
    /// Another node has a newer certificate, which this node adopts.
    Adopt(NodeId),
    /// Another node is about to issue the certificate.
    Wait,
}

/// Decides this node's role in renewing a certificate that is due. `has_failed` is true if the last attempt failed.
pub(super) fn turn(state: &State, node: NodeId, own: &StoredCertificate, now_ms: u64, has_failed: bool) -> RenewalRole {
    if !own.is_shared {
        return RenewalRole::Issue;
    }
    let life = ValidityPeriod { from_ms: own.record.not_before_ms, to_ms: own.ends_ms };
    let is_late = life.is_late(now_ms);
    let rows = || state.trust.certificates().iter().filter(|((_, alias), _)| *alias == own.record.alias);
    let is_successor = |row: &CertificateRecord| {
        let life = ValidityPeriod { from_ms: row.not_before_ms, to_ms: row.not_after_ms };
        row.subject == own.record.subject
            && row.not_before_ms > own.record.not_before_ms
            && !life.is_renewal_due(now_ms)
            && !state.trust.revocations().contains(&row.serial)
    };
    if let Some(((from, _), _)) = rows().find(|((other, _), row)| *other != node && is_successor(row))
        && !(is_late && has_failed)
    {
        return RenewalRole::Adopt(*from);
    }
    let mut holders: Vec<NodeId> =
        rows().filter(|(_, row)| row.fingerprint == own.record.fingerprint).map(|((holder, _), _)| *holder).collect();
    holders.push(node);
    let issuer = own.record.authority.as_ref().and_then(|authority| state.trust.authorities().get(authority)?.node);
    let chosen = issuer.filter(|issuer| holders.contains(issuer)).or_else(|| holders.into_iter().min());
    // The chosen node may be down, and it is better for this node to issue its own certificate than to have none.
    if chosen == Some(node) || is_late { RenewalRole::Issue } else { RenewalRole::Wait }
}
