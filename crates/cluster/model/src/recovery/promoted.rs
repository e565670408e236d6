//! Turns the state of a reserve node into the state of a new main site.
//!
//! As with a restore, this happens before the new cluster has a log. Unlike a restored node, the reserve keeps its id and its CA, and the
//! new cluster takes over the objects. After a planned switch the old site has done nothing that the reserve lacks, so nothing is held.

use std::collections::BTreeSet;

use super::notes::append_restore_note;
use super::promotion::{OldNode, Promotion, PromotionNotice, old_nodes, promotion_notices, write_list};
use super::report::{Effect, Way, latest_report};
use super::restored::leave_behind;
use super::routine::{Gap, Waivers, audit_recovery, continue_from_the_past};
use crate::ids::{BlobId, NodeId};
use crate::members::{self, Member};
use crate::outcome::Rejection;
use crate::state::State;

use crate::trust::Authority;
use crate::{encryption, parameter_names};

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
    pub waivers: Waivers,
}

impl State {
    /// Turns this into the state of a new cluster whose only member is the former reserve.
    pub fn promote(&mut self, site: &NewMainSite) -> Result<(), Rejection> {
        let promotion = &site.notice.promotion;
        let Promotion { node, is_forced, promoted_ms: now_ms, .. } = *promotion;
        self.members.check_member(node)?;
        let cluster_id = u128::from_str_radix(&promotion.cluster, 16).map_err(|_| Rejection::ConditionFailed)?;
        let way = if is_forced { Way::ForcedPromotion } else { Way::PlannedSwitch };

        self.members.forget_reserves();
        continue_from_the_past(self, &Gap { way, waivers: site.waivers, now_ms }, |state| {
            keep_only(state, node, now_ms);
            state.header.cluster.id = cluster_id;
            let notices = [promotion_notices(state), vec![site.notice.clone()]].concat();
            write_list(state, parameter_names::PROMOTIONS, &notices);
            let old_nodes = [old_nodes(state), site.old_nodes.clone()].concat();
            write_list(state, parameter_names::OLD_NODES, &old_nodes);
            state.contents.take_over(node, is_forced);
            Ok(node)
        })?;

        self.give_up_contents(&site.absent);
        encryption::settle_erasure(self);
        audit_promotion(self, site)
    }

    /// Records that nothing holds these blobs, unless an object store does. Their files stay listed as unavailable. This may only be called
    /// before the new cluster has a log.
    pub fn give_up_contents(&mut self, absent: &BTreeSet<BlobId>) {
        for blob in absent {
            self.contents.change_holders(*blob, Vec::clear);
        }
        let is_lost = |blob: &&BlobId| self.contents.has_contents(**blob) && !self.contents.objects().contains(blob);
        let lost = absent.iter().filter(is_lost).count();
        if lost > 0 {
            append_restore_note(self, parameter_names::LOST_CONTENTS, &lost.to_string());
            if let Some(mut report) = latest_report(self) {
                report.add(Effect::Lost, "contents", lost, "contents of files", "flotilla file list --unavailable");
                report.store(self);
            }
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
        leave_behind(state, member);
    }
    state.trust.keep_trusting(issuers);
    members::make_only_server(state, node, now_ms);
}

fn audit_promotion(state: &mut State, site: &NewMainSite) -> Result<(), Rejection> {
    let promotion = &site.notice.promotion;
    let operation = if promotion.is_forced { "reserve.promote-forced" } else { "reserve.promote" };
    let before = format!("cluster {}", promotion.former_cluster);
    let after = format!("cluster {}; {}", promotion.cluster, site.summary);
    audit_recovery(state, &site.operator, "folder", operation, promotion.node, [Some(before), Some(after)])
}
