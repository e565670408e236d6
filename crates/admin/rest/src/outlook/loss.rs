//! The cluster without one zone: majority, contents and uploads.

use std::collections::BTreeSet;

use flotilla_api::{LossOutlook, Prediction, UploadOutlook};
use flotilla_model::NodeId;

use super::room::Repair;
use super::{HeldContents, SituatedNode, Situation, counted_files, named};

/// The nodes that would still run.
pub(super) struct Remainder<'a> {
    situation: &'a Situation,
    running: Vec<&'a SituatedNode>,
}

impl<'a> Remainder<'a> {
    pub(super) fn without(situation: &'a Situation, lost: &BTreeSet<NodeId>) -> Self {
        let running = situation.nodes.iter().filter(|node| node.is_running && !lost.contains(&node.id)).collect();
        Self { situation, running }
    }

    pub(super) fn outlook(&self) -> LossOutlook {
        self.outlook_with(self.doubt())
    }

    /// `doubt` is the reason why no answer can be a certain yes.
    pub(super) fn outlook_with(&self, doubt: Option<String>) -> LossOutlook {
        let is_available = |holding: &&HeldContents| self.running.iter().any(|node| holding.holders.contains(&node.id));
        let (available, unavailable): (Vec<&HeldContents>, Vec<&HeldContents>) =
            self.situation.holdings.iter().partition(is_available);
        let unavailable_contents: u64 = unavailable.iter().map(|holding| holding.contents).sum();
        let repair = Repair::plan(self.situation, self.stores(), &available);
        let has_room = repair.has_room();

        let mut reasons = Vec::new();
        if !self.has_majority() {
            let left = self.votes();
            let needed = self.situation.majority_votes();
            reasons.push(format!("no majority would remain (votes: {left} left, {needed} needed)"));
        } else if !self.has_nodes_for_copies() {
            reasons.push("too few nodes with free space would remain for the copies of an upload".to_owned());
        }
        if unavailable_contents > 0 {
            reasons.push(format!("{} would be unavailable", counted_files(unavailable_contents)));
        }
        if has_room == Prediction::No && repair.bytes() > 0 {
            let needed = repair.bytes().div_ceil(1 << 20);
            reasons.push(format!("the nodes that must take {needed} MiB of new copies have no room for them"));
        }
        let is_survived = Prediction::of(reasons.is_empty());
        if has_room == Prediction::Unknown {
            reasons.push(format!("the free disk space of {} is unknown", named(&repair.unknown_disks())));
        }
        let at_best = if doubt.is_some() { Prediction::Unknown } else { Prediction::Yes };
        reasons.extend(doubt);
        // More lost nodes only make things worse, but outdated facts can be wrong in both directions.
        let hedged =
            |answer: Prediction| if self.situation.is_current { answer.min(at_best) } else { Prediction::Unknown };
        let uploads = self.uploads();
        let is_uncertain = at_best == Prediction::Unknown && uploads != UploadOutlook::Refused;
        LossOutlook {
            survives: hedged(is_survived.min(has_room)),
            has_majority: hedged(Prediction::of(self.has_majority())),
            votes_left: self.votes() as u64,
            unavailable_contents,
            unavailable_bytes: unavailable.iter().map(|holding| holding.bytes).fold(0, u64::saturating_add),
            uploads: if is_uncertain { UploadOutlook::Unknown } else { uploads },
            has_room: hedged(has_room),
            repair_bytes: repair.bytes(),
            free_bytes: repair.free_bytes(),
            reasons,
        }
    }

    pub(super) fn uploads(&self) -> UploadOutlook {
        let zones: BTreeSet<_> = self.writable().map(|node| &node.zone).collect();
        if !self.situation.is_current {
            UploadOutlook::Unknown
        } else if !self.has_majority() || !self.has_nodes_for_copies() {
            UploadOutlook::Refused
        } else if !self.situation.spans_zones {
            UploadOutlook::OneZone
        } else if zones.len() > 1 {
            UploadOutlook::TwoZones
        } else if self.situation.refuses_uploads_in_one_zone()
            || self.relied_on().iter().any(|node| !zones.contains(&node.zone))
        {
            // Uploads need a copy in a full zone until its nodes have stepped aside.
            UploadOutlook::Refused
        } else {
            UploadOutlook::OneZone
        }
    }

    /// Why no answer can be a certain yes.
    fn doubt(&self) -> Option<String> {
        let unplaced = self.situation.unplaced();
        if !self.situation.is_current {
            Some(format!("node {} has no contact with a majority", self.situation.answered_by))
        } else if unplaced.is_empty() {
            None
        } else {
            Some(format!("the zone of {} is unknown", named(&unplaced)))
        }
    }

    fn votes(&self) -> usize {
        self.running.iter().filter(|node| node.is_voter && !node.is_restored).count()
    }

    fn has_majority(&self) -> bool {
        self.votes() >= self.situation.majority_votes()
    }

    /// The running nodes that may get new copies.
    fn stores(&self) -> Vec<&'a SituatedNode> {
        self.running.iter().copied().filter(|node| node.stores_files()).collect()
    }

    /// The stores that do not step aside. Follows `State::steps_aside`.
    fn relied_on(&self) -> Vec<&'a SituatedNode> {
        let mut stores = self.stores();
        if stores.iter().any(|node| !node.has_store_fault) {
            stores.retain(|node| !node.has_store_fault);
        }
        stores
    }

    fn writable(&self) -> impl Iterator<Item = &'a SituatedNode> {
        self.relied_on().into_iter().filter(|node| node.free_bytes != Some(0))
    }

    /// Follows `State::needed_replicas`: only a cluster with a witness accepts fewer copies while nodes are down or full.
    fn has_nodes_for_copies(&self) -> bool {
        let nodes = &self.situation.nodes;
        let counted = if nodes.iter().any(|node| node.is_witness) {
            self.relied_on().len()
        } else {
            nodes.iter().filter(|node| node.stores_files() && node.has_run).count()
        };
        self.writable().count() >= self.situation.replicas.min(counted).max(1)
    }
}
