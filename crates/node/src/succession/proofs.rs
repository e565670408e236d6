//! Proofs by the old cluster's secret. The reserve computes everything at its promotion, so the new site may rotate its secret afterwards.

use flotilla_model::{Member, NodeId, OldNode, Promotion, PromotionNotice, Sha256};
use flotilla_pki::{Purpose, SecretSet, constant_time_eq};
use ring::digest::{SHA256, digest};

/// One MAC for each secret, because the two sites may be at different steps of a rotation.
fn macs(secrets: &SecretSet, parts: &[&[u8]]) -> Vec<String> {
    secrets.keys(Purpose::Promotion).iter().map(|key| Sha256(key.mac(parts)).to_string()).collect()
}

fn proofs(secrets: &SecretSet, statement: &str) -> Vec<String> {
    macs(secrets, &[b"notice", statement.as_bytes()])
}

pub(crate) fn notice_of(promotion: &Promotion, secrets: &SecretSet) -> serde_json::Result<PromotionNotice> {
    let statement = serde_json::to_string(promotion)?;
    Ok(PromotionNotice { proofs: proofs(secrets, &statement), statement })
}

pub(super) fn is_proven(notice: &PromotionNotice, secrets: &SecretSet) -> bool {
    let is_shown = |own: &String| notice.proofs.iter().any(|shown| constant_time_eq(own.as_bytes(), shown.as_bytes()));
    proofs(secrets, &notice.statement).iter().any(is_shown)
}

/// The values that a node reveals only once it has stopped for good.
pub(super) fn receipts(secrets: &SecretSet, cluster: &str, node: NodeId) -> Vec<String> {
    macs(secrets, &[b"receipt", cluster.as_bytes(), &node.0.to_be_bytes()])
}

fn hash(receipt: &str) -> String {
    digest(&SHA256, receipt.as_bytes()).as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The record of a member of `cluster` that has yet to confirm the notice.
pub(crate) fn old_node(secrets: &SecretSet, cluster: &str, member: &Member) -> OldNode {
    OldNode {
        former_cluster: cluster.to_owned(),
        node: member.id,
        name: member.name.clone(),
        mesh_address: member.mesh_address.clone(),
        receipt_hashes: receipts(secrets, cluster, member.id).iter().map(|receipt| hash(receipt)).collect(),
    }
}

pub(super) fn is_confirmed(old: &OldNode, receipts: &[String]) -> bool {
    receipts.iter().any(|receipt| old.receipt_hashes.contains(&hash(receipt)))
}

#[cfg(test)]
mod tests {
    use flotilla_model::TransferId;
    use flotilla_pki::ClusterSecret;

    use super::*;

    fn secrets() -> SecretSet {
        SecretSet::new(ClusterSecret::generate().unwrap())
    }

    #[test]
    fn a_notice_needs_a_common_secret_and_cannot_be_altered() {
        let promotion = Promotion {
            former_cluster: "aa".to_owned(),
            cluster: "bb".to_owned(),
            mesh_address: "reserve:44431".to_owned(),
            is_forced: true,
            left_ms: 1,
            promoted_ms: 2,
            last_transfer: TransferId(3),
            missing_since_ms: None,
        };
        let own = secrets();
        let notice = notice_of(&promotion, &own).unwrap();
        assert!(is_proven(&notice, &own) && is_proven(&notice, &secrets().accepting(own.current().clone())));
        assert!(!is_proven(&notice, &secrets()));
        assert!(!is_proven(&PromotionNotice { proofs: Vec::new(), ..notice.clone() }, &own));
        assert!(!is_proven(&PromotionNotice { statement: notice.statement.replace("aa", "cc"), ..notice }, &own));
    }

    #[test]
    fn a_receipt_confirms_one_node_of_one_cluster() {
        let own = secrets();
        let old = OldNode {
            former_cluster: "aa".to_owned(),
            node: NodeId(1),
            name: String::new(),
            mesh_address: String::new(),
            receipt_hashes: receipts(&own, "aa", NodeId(1)).iter().map(|receipt| hash(receipt)).collect(),
        };
        for (cluster, node, expected) in [("aa", 1, true), ("aa", 2, false), ("bb", 1, false)] {
            assert_eq!(is_confirmed(&old, &receipts(&own, cluster, NodeId(node))), expected, "{cluster} {node}");
        }
        assert!(!is_confirmed(&old, &old.receipt_hashes), "the state holds no receipt");
    }
}
