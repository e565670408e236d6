//! The pure core of rebalancing: selects this node's next batch. Copies and drops take turns, and moves wait for both.
//!
//! Whether there is any work follows from the sets of holders, of which there are few. The table of blobs is searched only if there is.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use flotilla_api::RebalancingStatus;
use flotilla_config::parameters::RebalanceMode;
use flotilla_model::{BlobId, BlobRecord, NodeId, State};

use super::shares::{Gap, Shares};
use crate::passes::{BatchLimit, BlobScan, PassKind, Passes, Pick};
use crate::replication::layout::{Layout, Need, rank};
use crate::replication::search_copies;

/// Other work waits for repair, unless that has not advanced for this long. One file that cannot be repaired must not stop it for good.
pub(super) const REPAIR_PATIENCE: Duration = Duration::from_secs(300);
/// A node takes no more while its last moves are unfinished, because the donors still look as full as before. Less than this is negligible.
const UNFINISHED_BYTES_MAX: u64 = 1 << 20;
const BATCH_BLOBS: usize = 1024;
/// The passes for copies, drops and moves. Moving a node's share at `Files.rebalanceRate` can take weeks.
const KINDS: [&str; 3] = ["zone-copies", "surplus", "moves"];
const OVERDUE_AFTER: Duration = Duration::from_secs(30 * 24 * 3600);

const NO_ROOM: &str = "the disk has no room for more copies above Files.diskHeadroom: free some space, or add a node";

/// Everything that a decision depends on.
pub(super) struct PlanInputs<'a> {
    pub(super) state: &'a State,
    pub(super) layout: &'a Layout,
    pub(super) mode: RebalanceMode,
    pub(super) disk_sizes: &'a BTreeMap<NodeId, u64>,
    /// The free bytes of this node's disk above `Files.diskHeadroom`.
    pub(super) room_bytes: u64,
    pub(super) batch_bytes: u64,
    /// A monotonic time, and the cluster's time.
    pub(super) now: Duration,
    pub(super) now_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BatchKind {
    /// Copies that replace those of a lost zone, or that reach a second zone.
    Copy,
    Drop,
    /// Copies that make a fuller node's copies surplus.
    Move,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Planned {
    /// An empty batch means that the search continues.
    Batch(BatchKind, Vec<BlobId>),
    ReportFilled,
    Nothing,
}

/// Whether the cluster drops and moves copies at all, unless `Files.rebalance` is `off`. A site that has handed over accepts no drops.
pub(super) fn is_called_for(state: &State, mode: RebalanceMode) -> bool {
    let has_reason =
        mode == RebalanceMode::Always || state.members.spans_zones() || state.members.filling_members().count() > 0;
    has_reason && !state.members.is_handed_over()
}

pub(super) struct Planner {
    node: NodeId,
    copies: BlobScan,
    drops: BlobScan,
    moves: BlobScan,
    /// This node has begun to take copies, and continues until the smaller gap is closed.
    is_taking: bool,
    /// The last batch made copies. Drops go next, so that setting zones does not need room for all new copies besides the old ones.
    has_copied: bool,
    /// The contents whose surplus copy was this node's at the last look.
    own_surplus: u64,
    /// The first blob of the last batch of drops. Other nodes copy in the order of the ids, so the next surplus follows it closely.
    recent_drop: Option<BlobId>,
    /// The contents that have lost a copy, and those that need a copy for any reason.
    missing: Repairs,
    repairs: Repairs,
}

/// A number of contents that await repair, and since when it has been unchanged.
#[derive(Default)]
struct Repairs {
    contents: u64,
    since: Duration,
}

impl Repairs {
    fn count(&mut self, contents: u64, now: Duration) {
        if contents != self.contents {
            *self = Self { contents, since: now };
        }
    }

    fn has_priority(&self, now: Duration) -> bool {
        self.contents > 0 && now < self.since + REPAIR_PATIENCE
    }
}

impl Planner {
    pub(super) fn new(node: NodeId, passes: &Passes) -> Self {
        let [copies, drops, moves] =
            KINDS.map(|name| passes.resume(PassKind { name, overdue_after: OVERDUE_AFTER, ..PassKind::ON_DEMAND }));
        let (missing, repairs) = Default::default();
        Self {
            node,
            copies,
            drops,
            moves,
            is_taking: false,
            has_copied: false,
            own_surplus: 0,
            recent_drop: None,
            missing,
            repairs,
        }
    }

    /// The backlog of moves is an estimate, from the mean size of a blob.
    pub(super) fn publish(&self, passes: &Passes, state: &State, status: &RebalancingStatus) {
        let held = state.contents.holding(|holders| !holders.is_empty());
        let mean_bytes = held.bytes.checked_div(held.contents).unwrap_or(0).max(1);
        passes.publish(&self.copies, status.contents_to_copy);
        passes.publish(&self.drops, status.contents_with_surplus);
        passes.publish(&self.moves, status.bytes_to_move.div_ceil(mean_bytes));
    }

    /// Records the result of a batch that was not empty.
    pub(super) fn note(&mut self, kind: BatchKind, has_advanced: bool, obstacle: Option<String>) {
        self.has_copied = kind == BatchKind::Copy;
        let scan = match kind {
            BatchKind::Copy => &mut self.copies,
            BatchKind::Drop => &mut self.drops,
            BatchKind::Move => &mut self.moves,
        };
        scan.note(has_advanced, obstacle);
    }

    /// Returns the next work, and the status without its totals.
    pub(super) fn plan(&mut self, inputs: &PlanInputs<'_>) -> (Planned, RebalancingStatus) {
        let mut status = RebalancingStatus::default();
        let sets = self.count_copies(inputs, &mut status);
        let planned = match self.active_shares(inputs, &mut status) {
            Some(shares) => {
                let first = if self.has_copied { self.plan_drops(inputs, &shares) } else { None };
                first
                    .or_else(|| self.plan_copies(inputs, &sets, &mut status))
                    .or_else(|| self.plan_drops(inputs, &shares))
                    .or_else(|| self.plan_moves(inputs, &shares, &mut status))
            }
            None => {
                self.drops.idle(inputs.now_ms);
                self.moves.idle(inputs.now_ms);
                self.plan_copies(inputs, &sets, &mut status)
            }
        };
        let obstacles = [&self.copies, &self.drops, &self.moves].map(|scan| scan.obstacle.clone());
        status.obstacle = obstacles.into_iter().flatten().next();
        (planned.unwrap_or(Planned::Nothing), status)
    }

    /// The loads of the nodes, if this node drops and moves copies now.
    fn active_shares<'a>(&self, inputs: &PlanInputs<'a>, status: &mut RebalancingStatus) -> Option<Shares<'a>> {
        if !is_called_for(inputs.state, inputs.mode) {
            return None;
        }
        let shares = Shares::of(inputs.state, inputs.disk_sizes)
            .inspect_err(|node| status.waits.push(format!("node {node} has not reported the size of its disk")))
            .ok()?;
        self.count_work(inputs, &shares, status);
        (inputs.mode != RebalanceMode::Off && shares.contains(self.node)).then_some(shares)
    }

    /// Counts the contents that need a copy, and returns the sets of holders whose blobs this node may have to copy.
    fn count_copies<'a>(&mut self, inputs: &PlanInputs<'a>, status: &mut RebalancingStatus) -> BTreeSet<&'a [NodeId]> {
        let (state, layout, node) = (inputs.state, inputs.layout, self.node);
        let mut sets: BTreeSet<&[NodeId]> = BTreeSet::new();
        let (mut repairs, mut awaited, mut missing) = (0, 0, 0);
        for (holders, held) in state.contents.by_holders().filter(|(holders, _)| layout.has_source(holders)) {
            let needs = layout.needs(holders);
            repairs += if needs.is_empty() { 0 } else { held.contents };
            awaited += if layout.awaits_zone(holders) { held.contents } else { 0 };
            missing += if needs.contains(&Need::Missing) { held.contents } else { 0 };
            if needs.iter().any(|need| *need != Need::Missing) {
                status.contents_to_copy += held.contents;
                sets.extend((!holders.contains(&node)).then_some(holders));
            }
        }
        self.missing.count(missing, inputs.now);
        self.repairs.count(repairs, inputs.now);
        for (zone, until_ms) in layout.awaited_zones().filter(|_| awaited > 0) {
            let left_s = until_ms.saturating_sub(inputs.now_ms).div_ceil(1000);
            status.waits.push(format!("zone {zone} is lost; unless it returns, its copies are rebuilt in {left_s} s"));
        }
        sets
    }

    fn plan_copies(
        &mut self,
        inputs: &PlanInputs<'_>,
        sets: &BTreeSet<&[NodeId]>,
        status: &mut RebalancingStatus,
    ) -> Option<Planned> {
        let (layout, node) = (inputs.layout, self.node);
        if sets.is_empty() || !layout.is_present(node) {
            self.copies.idle(inputs.now_ms);
            return None;
        }
        if self.missing.has_priority(inputs.now) {
            status.waits.push("missing copies are replaced first".to_owned());
            return None;
        }
        let mut room_bytes = inputs.room_bytes;
        let pick = |blob: BlobId, record: &BlobRecord| {
            let is_meant = sets.contains(record.holders.as_slice());
            match is_meant.then(|| layout.need_of(node, blob, &record.holders)).flatten() {
                None | Some(Need::Missing) => Pick::Skip,
                // The second zone is worth the headroom. The store still keeps its reserve.
                Some(Need::SecondZone) => Pick::Take { bytes: record.length },
                Some(Need::ZoneLost) => take_within(&mut room_bytes, record),
            }
        };
        let batch = search(&mut self.copies, node, inputs, pick)?;
        Some(Planned::Batch(BatchKind::Copy, batch))
    }

    fn count_work(&self, inputs: &PlanInputs<'_>, shares: &Shares<'_>, status: &mut RebalancingStatus) {
        let state = inputs.state;
        status.contents_with_surplus = state.contents.holding(|holders| shares.leaver(holders).is_some()).contents;
        let mut receivers: BTreeSet<NodeId> = state.members.filling_members().collect();
        receivers.extend(self.is_taking.then_some(self.node));
        status.bytes_to_move =
            receivers.into_iter().map(|node| shares.bytes_to_level(node, &shares.donors(node, Gap::END))).sum();
        if inputs.mode == RebalanceMode::Off && (status.contents_with_surplus > 0 || status.bytes_to_move > 0) {
            status.waits.push("Files.rebalance is off".to_owned());
        }
    }

    fn plan_drops(&mut self, inputs: &PlanInputs<'_>, shares: &Shares<'_>) -> Option<Planned> {
        let node = self.node;
        let sets = inputs.state.contents.by_holders().map(|(holders, _)| holders);
        let sets: BTreeSet<&[NodeId]> = sets.filter(|holders| shares.leaver(holders).is_some()).collect();
        // The node that takes copies waits for these drops, so new ones end a rest.
        let own_surplus = inputs.state.contents.holding(|holders| shares.leaver(holders) == Some(node)).contents;
        if own_surplus > std::mem::replace(&mut self.own_surplus, own_surplus) && self.drops.obstacle.is_none() {
            self.drops.begin_after(self.recent_drop.take());
        }
        if !sets.iter().any(|holders| holders.contains(&node) && shares.suffice_without(node, holders)) {
            self.drops.idle(inputs.now_ms);
            return None;
        }
        // The other nodes' drops are counted too, so that equally full holders share a surplus instead of taking turns.
        let mut shares = shares.clone();
        let pick = |_: BlobId, record: &BlobRecord| {
            let is_meant = sets.contains(record.holders.as_slice());
            let Some(leaver) = is_meant.then(|| shares.leaver(&record.holders)).flatten() else { return Pick::Skip };
            shares.add(leaver, -(record.length as f64));
            if leaver == node { Pick::Take { bytes: record.length } } else { Pick::Skip }
        };
        let batch = search(&mut self.drops, node, inputs, pick)?;
        self.recent_drop = batch.first().copied().or(self.recent_drop);
        Some(Planned::Batch(BatchKind::Drop, batch))
    }

    fn plan_moves(
        &mut self,
        inputs: &PlanInputs<'_>,
        shares: &Shares<'_>,
        status: &mut RebalancingStatus,
    ) -> Option<Planned> {
        let (state, node) = (inputs.state, self.node);
        let is_new = state.members.filling_members().any(|member| member == node);
        let unfinished = state.contents.holding(|holders| holders.contains(&node) && shares.leaver(holders).is_some());
        if unfinished.bytes > UNFINISHED_BYTES_MAX {
            return None;
        }
        let may_take = is_new || state.members.spans_zones() || inputs.mode == RebalanceMode::Always;
        let awaits_repair = self.repairs.has_priority(inputs.now);
        if !may_take || shares.donors(node, if self.is_taking { Gap::END } else { Gap::BEGIN }).is_empty() {
            self.moves.idle(inputs.now_ms);
        } else if awaits_repair {
            status.waits.push("files move once all contents have their copies".to_owned());
            return None;
        } else if let Some(batch) = self.search_moves(inputs, shares.clone()) {
            self.is_taking |= !batch.is_empty();
            return Some(Planned::Batch(BatchKind::Move, batch));
        } else if !self.moves.is_exhausted {
            return None;
        }
        self.is_taking = false;
        // A member that is down may be the one that has too much.
        let mut members =
            state.members.values().filter(|member| member.is_full() && state.members.keeps_contents(member.id));
        let is_complete = members.all(|member| member.is_up() || !member.has_run());
        (is_new && is_complete && unfinished.contents == 0 && !awaits_repair).then_some(Planned::ReportFilled)
    }

    fn search_moves(&mut self, inputs: &PlanInputs<'_>, mut shares: Shares<'_>) -> Option<Vec<BlobId>> {
        let (node, mut room_bytes) = (self.node, inputs.room_bytes);
        let sets = inputs.state.contents.by_holders().map(|(holders, _)| holders);
        let sets: BTreeSet<&[NodeId]> =
            sets.filter(|holders| shares.donor(node, holders, Gap::END).is_some()).collect();
        let pick = |_: BlobId, record: &BlobRecord| {
            let (is_meant, bytes) =
                (record.length > 0 && sets.contains(record.holders.as_slice()), record.length as f64);
            let donor = is_meant.then(|| shares.donor(node, &record.holders, Gap::END)).flatten();
            let Some(donor) = donor.filter(|donor| shares.fits(node, *donor, bytes)) else { return Pick::Skip };
            let pick = take_within(&mut room_bytes, record);
            if matches!(pick, Pick::Take { .. }) {
                shares.add(node, bytes);
                shares.add(donor, -bytes);
            }
            pick
        };
        search(&mut self.moves, node, inputs, pick)
    }
}

fn take_within(room_bytes: &mut u64, record: &BlobRecord) -> Pick {
    let Some(left_bytes) = room_bytes.checked_sub(record.length) else { return Pick::Blocked(NO_ROOM) };
    *room_bytes = left_bytes;
    Pick::Take { bytes: record.length }
}

fn search(
    scan: &mut BlobScan,
    node: NodeId,
    inputs: &PlanInputs<'_>,
    pick: impl FnMut(BlobId, &BlobRecord) -> Pick,
) -> Option<Vec<BlobId>> {
    scan.start_at(|| starting_point(inputs.state, node));
    search_copies(scan, inputs.state, inputs.now_ms, BatchLimit { blobs: BATCH_BLOBS, bytes: inputs.batch_bytes }, pick)
}

/// Each node begins somewhere else in the table, so that two new nodes rarely take the same blobs.
fn starting_point(state: &State, node: NodeId) -> BlobId {
    let Some(((first, _), (last, _))) = state.contents.first().zip(state.contents.last()) else { return BlobId(0) };
    let part = rank(BlobId(0), node) as f64 / u64::MAX as f64;
    BlobId(first.0.saturating_add(((last.0 - first.0) as f64 * part) as u128))
}
