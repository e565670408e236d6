//! Turns the state of a reserve node into the state of a new main site.
//!
//! As with a restore, this happens before the new cluster has a log. Unlike a restored node, the reserve keeps its id and its CA, and the
//! new cluster takes over the objects. After a planned switch the old site has done nothing that the reserve lacks, so nothing is held.

use std::collections::BTreeSet;

use super::former_cluster::{FormerCluster, append_restore_note, note_former_cluster};
use super::promotion::{OldNode, Promotion, PromotionNotice, old_nodes, promotion_notices, write_list};
use super::restore_point::note_restore_point;
use super::restored::{forget_outdated_rows, hold_pending_work, leave_behind};
use crate::audit::Origin;
use crate::command::{Command, EncodedCommand};
use crate::ids::{BlobId, EventId, NodeId};
use crate::members::{self, Member};
use crate::outcome::Rejection;
use crate::state::State;
use crate::table::Table;
use crate::trust::Authority;
use crate::{RecordOperation, encryption, parameter_names};

/// Describes the promotion of a reserve node.
#[derive(Clone, Debug)]
pub struct NewMainSite {
    pub notice: PromotionNotice,
    /// The other members, which have to be stopped.
    pub old_nodes: Vec<OldNode>,
    /// The blobs that the node's store lacks. The store has all others, including carried ones.
    pub absent: BTreeSet<BlobId>,
    /// The operating system's user who promotes the node.
    pub operator: String,
    /// The losses, for the audit log.
    pub summary: String,
}

impl State {
    /// Turns this into the state of a new cluster whose only member is the former reserve.
    pub fn promote(&mut self, site: &NewMainSite) -> Result<(), Rejection> {
        let promotion = &site.notice.promotion;
        let Promotion { node, is_forced, promoted_ms: now_ms, .. } = *promotion;
        self.members.check_member(node)?;
        let cluster_id = u128::from_str_radix(&promotion.cluster, 16).map_err(|_| Rejection::ConditionFailed)?;
        let former = FormerCluster {
            id: self.header.cluster.id,
            last_event: EventId(self.header.last_event),
            left_ms: self.header.clock_ms,
            holds_steps: is_forced,
        };
        self.members.forget_reserves();
        note_restore_point(self, now_ms);
        keep_only(self, node, now_ms);
        self.members.revoke_join_tokens();
        if is_forced {
            forget_outdated_rows(self);
            self.recovery.late.restored = Table::default();
        }
        self.header.skip_ids(now_ms);
        self.header.cluster.id = cluster_id;
        note_former_cluster(self, &former);
        let notices = [promotion_notices(self), vec![site.notice.clone()]].concat();
        write_list(self, parameter_names::PROMOTIONS, &notices);
        let old_nodes = [old_nodes(self), site.old_nodes.clone()].concat();
        write_list(self, parameter_names::OLD_NODES, &old_nodes);
        self.contents.take_over(node, is_forced);
        self.give_up_contents(&site.absent);
        self.apply(&Command::Tick { now_ms })?;
        if is_forced {
            hold_pending_work(self, node, former.left_ms);
        }
        encryption::settle_erasure(self);
        audit_promotion(self, site)
    }

    /// Records that nothing holds these blobs, unless an object store does. Their files stay listed as unavailable. This may only be called
    /// before the new cluster has a log.
    pub fn give_up_contents(&mut self, absent: &BTreeSet<BlobId>) {
        for blob in absent {
            self.contents.change_holders(*blob, Vec::clear);
        }
        let lost = absent.iter().filter(|blob| !self.contents.objects().contains(blob)).count();
        if lost > 0 {
            append_restore_note(self, parameter_names::LOST_CONTENTS, &lost.to_string());
        }
    }
}

/// Removes all other members, and makes `node` a full member that has yet to start.
fn keep_only(state: &mut State, node: NodeId, now_ms: u64) {
    // A certificate that all nodes share may come from the CA of an old node.
    let own = state.trust.certificates().iter().filter(|((owner, _), _)| *owner == node);
    let issuers: Vec<Authority> =
        own.filter_map(|(_, record)| state.trust.authorities().get(record.authority.as_ref()?).cloned()).collect();
    let others: Vec<Member> = state.members.values().filter(|member| member.id != node).cloned().collect();
    for member in &others {
        leave_behind(state, member, "the step had begun when the reserve last heard from the old site");
    }
    state.trust.keep_trusting(issuers);
    members::make_only_server(state, node, now_ms);
}

fn audit_promotion(state: &mut State, site: &NewMainSite) -> Result<(), Rejection> {
    let promotion = &site.notice.promotion;
    let operation = if promotion.is_forced { "reserve.promote-forced" } else { "reserve.promote" };
    let noted = Command::Audit(RecordOperation {
        operation: operation.to_owned(),
        subject: state.members.get(&promotion.node).map(|member| member.name.clone()).unwrap_or_default(),
        before: Some(format!("cluster {}", promotion.former_cluster)),
        after: Some(format!("cluster {}; {}", promotion.cluster, site.summary)),
    });
    let attributed = Command::Attributed {
        origin: Origin { who: site.operator.clone(), remote: String::new() },
        credential: "folder".to_owned(),
        command: EncodedCommand::new(&noted),
        now_ms: promotion.promoted_ms,
    };
    state.apply(&attributed).map(drop)
}
