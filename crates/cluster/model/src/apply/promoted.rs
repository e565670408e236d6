//! Turns the state of a reserve node into the state of a new main site.
//!
//! As with a restore, this happens before the new cluster has a log. Unlike a restored node, the reserve keeps its id and its CA, and the
//! new cluster takes over the objects. After a planned switch the old site has done nothing that the reserve lacks, so nothing is held.

use std::collections::BTreeSet;

use crate::audit::Origin;
use crate::command::{Command, EncodedCommand};
use crate::former_cluster::FormerCluster;
use crate::ids::{BlobId, EventId, NodeId};
use crate::member::{Authority, Member, MemberRole};
use crate::outcome::Rejection;
use crate::parameter_names;
use crate::promotion::{OldNode, Promotion, PromotionNotice};
use crate::state::State;
use crate::table::Table;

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
        self.check_member(node)?;
        let cluster_id = u128::from_str_radix(&promotion.cluster, 16).map_err(|_| Rejection::ConditionFailed)?;
        let former = FormerCluster {
            id: self.header.cluster.id,
            last_event: EventId(self.header.last_event),
            left_ms: self.header.clock_ms,
            holds_steps: is_forced,
        };
        self.forget_reserves();
        self.note_restore_point(now_ms);
        self.keep_only(node, now_ms);
        self.join_tokens = Table::default();
        if is_forced {
            self.forget_outdated_rows();
            self.late.restored = Table::default();
        }
        self.header.skip_ids(now_ms);
        self.header.cluster.id = cluster_id;
        self.note_former_cluster(&former);
        let notices = [self.promotion_notices(), vec![site.notice.clone()]].concat();
        self.write_list(parameter_names::PROMOTIONS, &notices);
        let old_nodes = [self.old_nodes(), site.old_nodes.clone()].concat();
        self.write_list(parameter_names::OLD_NODES, &old_nodes);
        self.take_over_contents(node, is_forced);
        self.give_up_contents(&site.absent);
        self.apply(&Command::Tick { now_ms })?;
        if is_forced {
            self.hold_pending_work(node, former.left_ms);
        }
        self.settle_erasure();
        self.audit_promotion(site)
    }

    /// Records that nothing holds these blobs, unless an object store does. Their files stay listed as unavailable. This may only be called
    /// before the new cluster has a log.
    pub fn give_up_contents(&mut self, absent: &BTreeSet<BlobId>) {
        for blob in absent {
            self.blobs.change_holders(*blob, Vec::clear);
        }
        let lost = absent.iter().filter(|blob| !self.objects.contains(blob)).count();
        if lost > 0 {
            self.append_restore_note(parameter_names::LOST_CONTENTS, &lost.to_string());
        }
    }

    /// Removes all other members, and makes `node` a full member that has yet to start.
    fn keep_only(&mut self, node: NodeId, now_ms: u64) {
        // A certificate that all nodes share may come from the CA of an old node.
        let own = self.certificates.iter().filter(|((owner, _), _)| *owner == node);
        let issuers: Vec<Authority> =
            own.filter_map(|(_, record)| self.authorities.get(record.authority.as_ref()?).cloned()).collect();
        let others: Vec<Member> = self.members.values().filter(|member| member.id != node).cloned().collect();
        for member in &others {
            self.leave_behind(member, "the step had begun when the reserve last heard from the old site");
        }
        for issuer in issuers {
            if !self.authorities.contains(&issuer.fingerprint) {
                self.authorities.insert(issuer.fingerprint.clone(), Authority { node: None, ..issuer });
            }
        }
        self.members.update(&node, |member| {
            (member.role, member.session, member.changed_ms) = (MemberRole::Full, None, now_ms);
            member.leaving = None;
        });
        self.header.servers = vec![node];
    }

    fn take_over_contents(&mut self, node: NodeId, is_forced: bool) {
        self.blobs.drop_all_carried();
        // After a forced promotion, the old site may have deleted an object. The node keeps its copy until the object is verified again.
        let stays_evicted =
            |id: &BlobId, holders: &[NodeId]| !is_forced && holders.is_empty() && self.objects.contains(id);
        let held: Vec<BlobId> =
            self.blobs.iter().filter(|(id, row)| !stays_evicted(id, &row.holders)).map(|(id, _)| *id).collect();
        for blob in held {
            self.blobs.change_holders(blob, |holders| *holders = vec![node]);
        }
    }

    fn audit_promotion(&mut self, site: &NewMainSite) -> Result<(), Rejection> {
        let promotion = &site.notice.promotion;
        let operation = if promotion.is_forced { "reserve.promote-forced" } else { "reserve.promote" };
        let noted = Command::RecordOperation {
            operation: operation.to_owned(),
            subject: self.members.get(&promotion.node).map(|member| member.name.clone()).unwrap_or_default(),
            before: Some(format!("cluster {}", promotion.former_cluster)),
            after: Some(format!("cluster {}; {}", promotion.cluster, site.summary)),
        };
        let attributed = Command::Attributed {
            origin: Origin { who: site.operator.clone(), remote: String::new() },
            credential: "folder".to_owned(),
            command: EncodedCommand::new(&noted),
            now_ms: promotion.promoted_ms,
        };
        self.apply(&attributed).map(drop)
    }
}
