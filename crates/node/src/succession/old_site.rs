//! A node whose cluster was replaced by its reserve stops, records why, and changes nothing else in its folder.

use std::time::{Duration, Instant};

use flotilla_api::from_ms;
use flotilla_mesh::{PlainAnswer, PlainRequest};
use flotilla_model::Promotion;
use flotilla_tcp::Dialler;
use futures::future::join_all;
use serde::{Deserialize, Serialize};

use super::{Succession, ask};
use crate::data_dir::{DataDir, DataDirError};

/// An unreachable reserve delays each start of a node by this long. It allows two round trips over any distance.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Contents of `superseded.json`, and the error with which the node ends.
#[derive(Clone, Debug, Serialize, Deserialize, thiserror::Error)]
#[error(
    "this cluster was replaced by its reserve {} at {:.0}, so this node has stopped for good and keeps its data: restore the files that the new \
     cluster lacks with 'flotilla reserve late-files --restore'; to use the host again, run 'flotilla join' with an empty folder",
    .promotion.mesh_address,
    from_ms(.promotion.promoted_ms)
)]
pub(crate) struct Superseded {
    pub(crate) promotion: Promotion,
    /// The notice as it was received.
    pub(super) sealed: Vec<String>,
    receipts: Vec<String>,
    /// The cluster ports of the other old nodes.
    peers: Vec<String>,
}

impl Superseded {
    const FORMAT_VERSION: u32 = 1;

    pub(crate) fn read(dir: &DataDir) -> Result<Option<Self>, DataDirError> {
        dir.read_versioned(&dir.superseded_file(), Self::FORMAT_VERSION)
    }

    fn write(&self, dir: &DataDir) -> Result<(), DataDirError> {
        dir.write_versioned(&dir.superseded_file(), Self::FORMAT_VERSION, self)
    }

    /// Passes the notice to the other old nodes, and confirms it to the new cluster. Each refused start tries again.
    pub(crate) async fn spread(&self, dialler: &Dialler) {
        let notice = PlainRequest::Notice { sealed: self.sealed.clone() };
        let receipt = PlainRequest::Receipt { receipts: self.receipts.clone() };
        let requests = self.peers.iter().map(|peer| (peer, &notice)).chain([(&self.promotion.mesh_address, &receipt)]);
        join_all(requests.map(|(address, request)| ask(dialler, address, request, ANSWER_TIMEOUT))).await;
    }
}

impl Succession {
    /// Stops this node if the notice proves that one of its cluster's reserves was promoted.
    pub(super) fn accept(&self, sealed: Vec<String>) -> PlainAnswer {
        let proofs = self.proofs();
        let state = self.consensus.view().state.clone();
        let Some(promotion) = proofs.open_notice(&sealed) else { return PlainAnswer::Refused };
        // Backups and removed nodes have the secret too. Without this check, they could stop any cluster.
        if !state.members.is_reserve(promotion.node) {
            let address = &promotion.mesh_address;
            if self.rivals.note(address, Instant::now()) {
                tracing::error!(
                    address,
                    "a node that is no reserve of this cluster reports its promotion: stop one of the two clusters"
                );
            }
            return PlainAnswer::Refused;
        }
        let others = state.members.values().filter(|member| member.id != self.node && member.id != promotion.node);
        let peers = others.map(|member| member.mesh_address.clone()).collect();
        let mut record = Superseded { promotion, sealed, receipts: proofs.receipts(self.node), peers };
        let mut receipts = Vec::new();
        // The file is written under the channel's lock, so that two notices do not write it at the same time.
        self.superseded.send_modify(|superseded| {
            if superseded.is_none()
                && let Err(error) = record.write(&self.dir)
            {
                tracing::error!(%error, "the promotion of the reserve cannot be recorded: do not start this node again");
                // Without a receipt, the new cluster keeps sending its notice.
                record.receipts.clear();
            }
            receipts.clone_from(&superseded.get_or_insert(record).receipts);
        });
        PlainAnswer::Stopping { receipts }
    }

    /// Asks the reserves whether they were promoted. A cluster that returns after an outage thus stops before it runs any step.
    pub(crate) async fn ask_reserves(&self) -> anyhow::Result<()> {
        let proofs = self.proofs();
        let state = self.consensus.view().state.clone();
        let reserves = state.members.reserves().filter(|member| member.id != self.node);
        let inquiries: Vec<_> = reserves.map(|member| (&member.mesh_address, proofs.inquiry_for(member.id))).collect();
        let asking: Vec<_> =
            inquiries.iter().map(|(address, inquiry)| ask(&self.dialler, address, inquiry, ANSWER_TIMEOUT)).collect();
        for answer in join_all(asking).await {
            if let Ok(PlainAnswer::Replaced { sealed }) = answer {
                self.accept(sealed);
            }
        }
        self.superseded.borrow().clone().map_or(Ok(()), |record| Err(record.into()))
    }

    /// Waits until this node has accepted a notice.
    pub(crate) async fn superseded(&self) -> Superseded {
        let mut changes = self.superseded.subscribe();
        loop {
            let record = changes.borrow_and_update().clone();
            if let Some(record) = record {
                return record;
            }
            // `self` owns the sender, so this never fails.
            let _ = changes.changed().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn the_first_format_version_can_be_read_and_a_later_one_is_refused() {
        let mut sample = json!({
            "format_version": 1,
            "promotion": {
                "former_cluster": "0a", "cluster": "0b", "node": 4, "mesh_address": "n4:1", "is_forced": true,
                "left_ms": 5, "promoted_ms": 6000, "last_transfer": 7, "missing_since_ms": null,
            },
            "sealed": ["c0"], "receipts": ["d0"], "peers": ["n2:1"],
        });
        let folder = tempfile::tempdir().unwrap();
        let dir = DataDir::new(folder.path());
        dir.write_json(&dir.superseded_file(), &sample).unwrap();
        let record = Superseded::read(&dir).unwrap().unwrap();
        assert!(record.to_string().contains("its reserve n4:1 at 1970-01-01T00:00:06Z,"), "{record}");
        record.write(&dir).unwrap();
        assert_eq!(dir.read_json::<Value>(&dir.superseded_file()).unwrap().as_ref(), Some(&sample));
        sample["format_version"] = 2.into();
        dir.write_json(&dir.superseded_file(), &sample).unwrap();
        assert!(matches!(Superseded::read(&dir), Err(DataDirError::UnknownVersion { version: 2, .. })));
    }
}
