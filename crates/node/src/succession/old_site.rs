//! A node whose cluster was replaced by its reserve stops, records why, and changes nothing else in its folder.

use std::fmt;
use std::time::Duration;

use flotilla_api::from_ms;
use flotilla_model::PromotionNotice;
use flotilla_tcp::Dialler;
use futures::future::join_all;
use serde::{Deserialize, Serialize};

use super::{Answer, Request, Succession, ask, proofs};
use crate::data_dir::{DataDir, DataDirError};

/// An unreachable reserve delays each start of a node by this long. It allows two round trips over any distance.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Contents of `superseded.json`, and the error with which the node ends.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Superseded {
    pub(crate) notice: PromotionNotice,
    receipts: Vec<String>,
    /// The cluster ports of the other old nodes.
    peers: Vec<String>,
}

impl fmt::Display for Superseded {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("this site was replaced by its reserve")?;
        if let Some(promotion) = self.notice.promotion() {
            write!(formatter, " {} at {:.0}", promotion.mesh_address, from_ms(promotion.promoted_ms))?;
        }
        formatter.write_str(
            ", so this node has stopped for good and keeps its data: list the files that the new site lacks with 'flotilla reserve \
             late-files'; to use the host again, run 'flotilla join' with an empty folder",
        )
    }
}

impl std::error::Error for Superseded {}

impl Superseded {
    pub(crate) fn read(dir: &DataDir) -> Result<Option<Self>, DataDirError> {
        dir.read_json(&dir.superseded_file())
    }

    /// Passes the notice to the other old nodes, and confirms it to the new site. Each refused start tries again.
    pub(crate) async fn spread(&self, dialler: &Dialler) {
        let notice = Request::Notice { notice: self.notice.clone() };
        let receipt = Request::Receipt { receipts: self.receipts.clone() };
        let new_site = self.notice.promotion().map(|promotion| promotion.mesh_address);
        let requests = self.peers.iter().map(|peer| (peer, &notice)).chain(new_site.iter().map(|site| (site, &receipt)));
        join_all(requests.map(|(address, request)| ask(dialler, address, request, ANSWER_TIMEOUT))).await;
    }
}

impl Succession {
    /// Stops this node if the notice names its cluster and is proven.
    pub(super) fn accept(&self, notice: PromotionNotice) -> Answer {
        let Some(promotion) = notice.promotion().filter(|promotion| promotion.former_cluster == self.cluster) else {
            return Answer::Stranger;
        };
        let secrets = self.secrets.current();
        if !proofs::is_proven(&notice, &secrets) {
            return Answer::Unproven;
        }
        let state = self.consensus.view().state.clone();
        let others = state.members.values().filter(|member| member.id != self.node);
        let peers = others.map(|member| member.mesh_address.clone()).filter(|peer| *peer != promotion.mesh_address);
        let receipts = proofs::receipts(&secrets, &self.cluster, self.node);
        let mut record = Superseded { notice, receipts, peers: peers.collect() };
        let mut receipts = Vec::new();
        // The file is written under the channel's lock, so that two notices do not write it at the same time.
        self.superseded.send_modify(|superseded| {
            if superseded.is_none()
                && let Err(error) = self.dir.write_json(&self.dir.superseded_file(), &record)
            {
                tracing::error!(%error, "the promotion of the reserve cannot be recorded: do not start this node again");
                // Without a receipt, the new site keeps sending its notice.
                record.receipts.clear();
            }
            receipts.clone_from(&superseded.get_or_insert(record).receipts);
        });
        Answer::Stopping { receipts }
    }

    /// Asks the reserves whether they were promoted. A site that returns after an outage thus stops before it runs any step.
    pub(crate) async fn ask_reserves(&self) -> Result<(), Superseded> {
        let (state, inquiry) = (self.consensus.view().state.clone(), Request::Inquiry { cluster: self.cluster.clone() });
        let reserves = state.reserves().filter(|member| member.id != self.node);
        let asking: Vec<_> =
            reserves.map(|member| ask(&self.dialler, &member.mesh_address, &inquiry, ANSWER_TIMEOUT)).collect();
        for answer in join_all(asking).await {
            if let Ok(Answer::Replaced { notice }) = answer
                && matches!(self.accept(notice), Answer::Unproven)
            {
                tracing::error!("a reserve reports its promotion, but this node's cluster secret does not prove it");
            }
        }
        self.superseded.borrow().clone().map_or(Ok(()), Err)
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
