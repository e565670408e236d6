//! Stops the old cluster after its reserve has been promoted, or a restore has continued it.
//!
//! The new cluster sends each old address a notice that is sealed under the old cluster's secret. A node that receives the notice stops for
//! good. This is no fence: a cluster that is cut off from the new one receives nothing, and keeps running.
//!
//! | file | subject |
//! |---|---|
//! | `proofs` | what makes an inquiry, a notice and a receipt credible |
//! | `old_site` | how a node learns that it was replaced, and stops |
//! | `new_site` | sends the notices and records the receipts |
//! | `announcement` | how a restored cluster announces itself to the old one |
//! | `continued` | how the nodes of that cluster stop |
//! | `rivals` | the nodes of a second cluster that keep running |

mod announcement;
mod continued;
mod new_site;
mod old_site;
mod proofs;
mod rivals;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use flotilla_consensus::{Consensus, Role};
use flotilla_mesh::{PlainAnswer, PlainRequest, TcpNetwork, plain_call};
use flotilla_model::{NodeId, recovery};
use flotilla_pki::SecretHandle;
use flotilla_tcp::Dialler;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::ReserveProgress;
use crate::data_dir::DataDir;

pub(crate) use announcement::{prepare_announcement, seal_announcement};
pub(crate) use continued::{Continuation, Continuations};
pub(crate) use old_site::Superseded;
pub(crate) use proofs::Proofs;
pub(crate) use rivals::Rivals;

/// Shorter than the time for which the other cluster waits for the answer.
const PRIMARY_TIMEOUT: Duration = Duration::from_secs(1);

/// This node's part in a promotion, as a member of either cluster.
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
    pub(crate) continuations: Continuations,
    pub(crate) rivals: Arc<Rivals>,
}

/// Sends a request to a cluster port.
pub(crate) async fn ask(
    dialler: &Dialler,
    address: &str,
    request: &PlainRequest,
    limit: Duration,
) -> io::Result<PlainAnswer> {
    plain_call(&TcpNetwork::new(dialler.clone()), address, request, limit).await
}

impl Succession {
    /// Answers a request, which anybody may have sent.
    pub(crate) async fn answer(&self, request: PlainRequest) -> PlainAnswer {
        match request {
            PlainRequest::Inquiry { proofs } => self.answer_inquiry(&proofs).await,
            PlainRequest::Notice { sealed } => self.accept(sealed),
            PlainRequest::Announcement { sealed } => self.answer_announcement(&sealed).await,
            PlainRequest::Receipt { receipts } => {
                if self.record_receipts(&receipts).await {
                    PlainAnswer::Noted
                } else {
                    PlainAnswer::Refused
                }
            }
        }
    }

    fn proofs(&self) -> Proofs {
        Proofs::new(&self.secrets.current(), &self.cluster)
    }

    async fn answer_inquiry(&self, shown: &[String]) -> PlainAnswer {
        if !self.proofs().is_inquiry_for(self.node, shown) {
            let mut notices = recovery::promotion_notices(&self.consensus.view().state).into_iter();
            let found = notices.find(|notice| proofs::is_among(&notice.inquiry_hashes, shown));
            return found.map_or(PlainAnswer::Refused, |notice| PlainAnswer::Replaced { sealed: notice.sealed });
        }
        let sealed = self.superseded.borrow().as_ref().map(|record| record.sealed.clone());
        if let Some(sealed) = sealed {
            return PlainAnswer::Replaced { sealed };
        }
        // Nodes that start together must not take each other for a working cluster.
        let has_primary = !self.continuations.is_starting() && self.has_primary().await;
        // Only a reserve has this file.
        if !has_primary && let Ok(Some(progress)) = ReserveProgress::read(&self.dir) {
            return PlainAnswer::Reserve { complete_ms: progress.complete_ms };
        }
        PlainAnswer::Member { has_primary, is_closed: self.consensus.view().state.members.is_handed_over() }
    }

    /// Whether this node is the primary, or is in contact with one.
    async fn has_primary(&self) -> bool {
        self.consensus.status().role == Role::Primary
            || matches!(timeout(PRIMARY_TIMEOUT, self.consensus.linearizable_view()).await, Ok(Ok(_)))
    }
}
