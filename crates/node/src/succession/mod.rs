//! Stops the old site after its reserve has been promoted.
//!
//! The new site sends each old address a notice that is proven by the old cluster's secret. A node that receives the notice stops for good.
//! This is no fence: a site that is cut off from the new one receives nothing, and keeps running.
//!
//! | file | subject |
//! |---|---|
//! | `messages` | requests and answers between the two sites |
//! | `proofs` | what makes a notice and a receipt credible |
//! | `old_site` | how a node learns that it was replaced, and stops |
//! | `new_site` | sends the notices and records the receipts |

mod messages;
mod new_site;
mod old_site;
mod proofs;

use std::time::Duration;

use flotilla_consensus::{Consensus, Role};
use flotilla_model::NodeId;
use flotilla_pki::SecretHandle;
use flotilla_tcp::Dialler;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::data_dir::DataDir;

pub(crate) use messages::{Answer, Request, ask};
pub(crate) use old_site::Superseded;
pub(crate) use proofs::{notice_of, old_node};

/// Shorter than the time for which the other site waits for the answer.
const PRIMARY_TIMEOUT: Duration = Duration::from_secs(1);

/// This node's part in a promotion, as a member of either site.
pub(crate) struct Succession {
    pub(crate) node: NodeId,
    /// 32 hexadecimal digits.
    pub(crate) cluster: String,
    pub(crate) dir: DataDir,
    pub(crate) secrets: SecretHandle,
    pub(crate) consensus: Consensus,
    pub(crate) dialler: Dialler,
    /// Set when this node has accepted a notice.
    pub(crate) superseded: watch::Sender<Option<Superseded>>,
}

impl Succession {
    /// Answers a request, which anybody may have sent.
    pub(crate) async fn answer(&self, request: Request) -> Answer {
        match request {
            Request::Inquiry { cluster } if cluster == self.cluster => {
                let notice = self.superseded.borrow().as_ref().map(|record| record.notice.clone());
                match notice {
                    Some(notice) => Answer::Replaced { notice },
                    None => {
                        let has_primary = self.has_primary().await;
                        Answer::Member { has_primary, is_closed: self.consensus.view().state.is_handed_over() }
                    }
                }
            }
            Request::Inquiry { cluster } => {
                let mut notices = self.consensus.view().state.promotion_notices().into_iter();
                let found = notices.find(|notice| notice.promotion().is_some_and(|one| one.former_cluster == cluster));
                found.map_or(Answer::Stranger, |notice| Answer::Replaced { notice })
            }
            Request::Notice { notice } => self.accept(notice),
            Request::Receipt { receipts } => {
                self.record_receipts(&receipts).await;
                Answer::Noted
            }
        }
    }

    /// Whether this node is the primary, or is in contact with one.
    async fn has_primary(&self) -> bool {
        self.consensus.status().role == Role::Primary
            || matches!(timeout(PRIMARY_TIMEOUT, self.consensus.linearizable_view()).await, Ok(Ok(_)))
    }
}
