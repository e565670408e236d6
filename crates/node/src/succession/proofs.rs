//! Proofs by the old cluster's secret. The reserve computes everything at its promotion, so the new cluster may rotate its secret afterwards.
//!
//! Every proof covers the old cluster's id, so it is worthless in another cluster with the same secret: a restored copy, a rehearsal, or
//! the new cluster itself.

use flotilla_mesh::PlainRequest;
use flotilla_model::{Member, NodeId, OldNode, Promotion, PromotionNotice};
use flotilla_pki::{Key, Purpose, SecretSet, constant_time_eq};
use ring::digest::{SHA256, digest};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Continuation;

/// Makes and verifies the proofs of one cluster. There is one for each secret, because the clusters may be at different steps of a rotation.
pub(crate) struct Proofs {
    cluster: String,
    mac_keys: Vec<Key>,
    sealing_keys: Vec<Key>,
}

impl Proofs {
    pub(crate) fn new(secrets: &SecretSet, cluster: &str) -> Self {
        let mac_keys = secrets.keys(Purpose::Promotion);
        let sealing_keys = secrets.keys(Purpose::PromotionNotice);
        Self { cluster: cluster.to_owned(), mac_keys, sealing_keys }
    }

    fn macs(&self, kind: &str, node: NodeId) -> Vec<String> {
        let parts = [kind.as_bytes(), self.cluster.as_bytes(), &node.0.to_be_bytes()];
        self.mac_keys.iter().map(|key| hex::encode(key.mac(&parts))).collect()
    }

    /// An inquiry is valid for one receiver, so a stranger who has taken over its address cannot use it elsewhere.
    pub(crate) fn inquiry_for(&self, receiver: NodeId) -> PlainRequest {
        PlainRequest::Inquiry { proofs: self.macs("inquiry", receiver) }
    }

    pub(super) fn is_inquiry_for(&self, receiver: NodeId, shown: &[String]) -> bool {
        let is_shown = |own: &String| shown.iter().any(|one| constant_time_eq(own.as_bytes(), one.as_bytes()));
        self.macs("inquiry", receiver).iter().any(is_shown)
    }

    /// The values that a node reveals only once it has stopped for good.
    pub(super) fn receipts(&self, node: NodeId) -> Vec<String> {
        self.macs("receipt", node)
    }

    pub(crate) fn notice_of(&self, promotion: &Promotion) -> anyhow::Result<PromotionNotice> {
        Ok(PromotionNotice {
            promotion: promotion.clone(),
            sealed: self.seal(self.cluster.as_bytes(), promotion)?,
            inquiry_hashes: hashes(&self.macs("inquiry", promotion.node)),
        })
    }

    /// The promotion that has replaced this cluster, if the notice proves one.
    pub(crate) fn open_notice(&self, sealed: &[String]) -> Option<Promotion> {
        self.open(self.cluster.as_bytes(), sealed)
    }

    /// Differs from the context of a notice, so that neither passes for the other.
    fn context_of_announcement(&self) -> Vec<u8> {
        format!("announcement {}", self.cluster).into_bytes()
    }

    pub(super) fn announcement_of(&self, continuation: &Continuation) -> anyhow::Result<Vec<String>> {
        self.seal(&self.context_of_announcement(), continuation)
    }

    pub(super) fn open_announcement(&self, sealed: &[String]) -> Option<Continuation> {
        self.open(&self.context_of_announcement(), sealed)
    }

    fn seal(&self, context: &[u8], statement: &impl Serialize) -> anyhow::Result<Vec<String>> {
        let statement = serde_json::to_vec(statement)?;
        let seal = |key: &Key| key.seal(context, &statement).map(hex::encode);
        Ok(self.sealing_keys.iter().map(seal).collect::<Result<_, _>>()?)
    }

    fn open<T: DeserializeOwned>(&self, context: &[u8], sealed: &[String]) -> Option<T> {
        let open = |copy: Vec<u8>| self.sealing_keys.iter().find_map(|key| key.open(context, &copy).ok());
        let statement = sealed.iter().filter_map(|copy| hex::decode(copy).ok()).find_map(open)?;
        serde_json::from_slice(statement.as_slice()).ok()
    }

    /// The record of a member that has yet to confirm the notice.
    pub(crate) fn old_node(&self, member: &Member) -> OldNode {
        OldNode {
            former_cluster: self.cluster.clone(),
            node: member.id,
            name: member.name.clone(),
            mesh_address: member.mesh_address.clone(),
            receipt_hashes: hashes(&self.receipts(member.id)),
        }
    }
}

/// The new cluster keeps only hashes, so its state proves nothing to an old node.
fn hashes(proofs: &[String]) -> Vec<String> {
    proofs.iter().map(|proof| hex::encode(digest(&SHA256, proof.as_bytes()))).collect()
}

/// Whether one of the proofs has one of the known hashes.
pub(super) fn is_among(known_hashes: &[String], proofs: &[String]) -> bool {
    hashes(proofs).iter().any(|hash| known_hashes.contains(hash))
}

#[cfg(test)]
mod tests {
    use flotilla_model::TransferId;
    use flotilla_pki::ClusterSecret;

    use super::*;

    fn secret(byte: u8) -> ClusterSecret {
        ClusterSecret::from_bytes(vec![byte; 32].into()).unwrap()
    }

    fn proofs(secret_byte: u8, cluster: &str) -> Proofs {
        Proofs::new(&SecretSet::new(secret(secret_byte)), cluster)
    }

    fn promotion() -> Promotion {
        Promotion {
            former_cluster: "aa".to_owned(),
            cluster: "bb".to_owned(),
            node: NodeId(4),
            mesh_address: "reserve:44431".to_owned(),
            is_forced: true,
            left_ms: 1,
            promoted_ms: 2,
            last_transfer: TransferId(3),
            missing_since_ms: None,
            last_index: None,
        }
    }

    #[test]
    fn a_notice_needs_a_common_secret_and_cannot_be_altered() {
        let sealed = proofs(1, "aa").notice_of(&promotion()).unwrap().sealed;
        let rotating = Proofs::new(&SecretSet::new(secret(2)).accepting(secret(1)), "aa");
        assert_eq!(proofs(1, "aa").open_notice(&sealed), Some(promotion()));
        assert_eq!(rotating.open_notice(&sealed), Some(promotion()));
        assert!(proofs(1, "aa").open_notice(&rotating.notice_of(&promotion()).unwrap().sealed).is_some());
        assert_eq!(proofs(2, "aa").open_notice(&sealed), None);
        assert_eq!(rotating.open_notice(&[]), None);
        for position in 0..sealed[0].len() / 2 {
            let mut altered = hex::decode(&sealed[0]).unwrap();
            altered[position] ^= 1;
            assert_eq!(rotating.open_notice(&[hex::encode(altered)]), None, "byte {position}");
        }
    }

    #[test]
    fn a_notice_is_unreadable_and_stops_no_other_cluster_with_the_same_secret() {
        let sealed = proofs(1, "aa").notice_of(&promotion()).unwrap().sealed;
        assert!(!sealed[0].contains(&hex::encode("reserve")));
        assert_eq!(proofs(1, "bb").open_notice(&sealed), None);
    }

    #[test]
    fn the_largest_notice_fits_into_a_request() {
        let cluster = "f".repeat(32);
        let secrets = SecretSet::new(secret(1)).accepting(secret(2)).accepting(secret(3));
        let promotion = Promotion {
            former_cluster: cluster.clone(),
            cluster: cluster.clone(),
            node: NodeId(u64::MAX),
            mesh_address: format!("{}:65535", "n".repeat(253)),
            is_forced: false,
            left_ms: u64::MAX,
            promoted_ms: u64::MAX,
            last_transfer: TransferId(u64::MAX),
            missing_since_ms: Some(u64::MAX),
            last_index: Some(u64::MAX),
        };
        let sealed = Proofs::new(&secrets, &cluster).notice_of(&promotion).unwrap().sealed;
        assert!(sealed.len() == 3 && sealed.concat().len() < 4000, "{}", sealed.concat().len());
    }

    #[test]
    fn inquiries_and_receipts_are_valid_for_one_node_of_one_cluster() {
        let own = proofs(1, "aa");
        let node = NodeId(4);
        let inquiry_hashes = own.notice_of(&promotion()).unwrap().inquiry_hashes;
        let receipt_hashes = hashes(&own.receipts(node));
        for (secret, cluster, id, is_valid) in
            [(1, "aa", 4, true), (1, "aa", 2, false), (1, "bb", 4, false), (2, "aa", 4, false)]
        {
            let sender = proofs(secret, cluster);
            let inquiry = sender.macs("inquiry", NodeId(id));
            assert_eq!((own.is_inquiry_for(node, &inquiry), is_among(&inquiry_hashes, &inquiry)), (is_valid, is_valid));
            assert_eq!(is_among(&receipt_hashes, &sender.receipts(NodeId(id))), is_valid);
            assert!(!is_among(&receipt_hashes, &inquiry), "an inquiry is no receipt");
        }
        assert!(!is_among(&receipt_hashes, &receipt_hashes), "the state holds no receipt");
    }
}
