//! The reports of the reserves, and how much would be lost if a reserve had to take over now.
//!
//! A reserve is no holder in the rows of blobs, because that would cost a command for each file. It reports one moment instead: it has
//! everything that was acknowledged before. The age of that moment is the *possible loss*.

use std::ops::Bound;

use serde::{Deserialize, Serialize};

use super::Members;
use super::hand_over::{ReserveAnswer, begin_hand_over, take_hand_over_answer};
use super::member::Member;
use crate::NotReserve;
use crate::ids::{BlobId, NodeId};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::table::Table;
use crate::text::shortened;

/// A reserve that has had no contact with a primary for this long counts as out of contact. It reports three times as often.
pub const RESERVE_SILENCE_MS: u64 = 15_000;

/// A conversion to another key pauses while a reserve lacks more than this.
const CONVERSION_LEAD_FILES: u64 = 1000;
const CONVERSION_LEAD_BYTES: u64 = 256 << 20;

/// See [`crate::MemberCommand::ChangeReserve`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReserveChange {
    /// Closes the main site, so that this reserve can take over without loss.
    BeginHandOver {
        reserve: NodeId,
    },
    /// Asks the reserve to confirm that it stays a reserve. The main site opens when it has.
    CancelHandOver,
    Report {
        node: NodeId,
        report: ReserveReport,
        answer: Option<ReserveAnswer>,
    },
}

/// The result of comparing a reserve's disk with a state that a primary has confirmed as current. Times are the reserve's cluster time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReserveReport {
    /// When the reserve asked the primary.
    pub contact_ms: u64,
    /// The log index of the state.
    pub applied_index: u64,
    /// The reserve has everything that was acknowledged before this moment, including the contents.
    pub complete_ms: u64,
    /// The blobs of that state which the reserve lacks, and their size.
    pub missing_files: u64,
    pub missing_bytes: u64,
    /// Why contents cannot be fetched, such as a full disk.
    pub obstacle: Option<String>,
    /// The [`data_digest`] of that state.
    pub data_digest: u64,
    /// The highest blob id of that state. The reserve has not seen blobs with higher ids.
    pub newest_blob: Option<BlobId>,
}

impl ReserveReport {
    pub fn is_in_contact(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.contact_ms) <= RESERVE_SILENCE_MS
    }

    /// The period whose changes may be lost if the reserve takes over now. `state` is the latest known state. The result is 0 only while
    /// the reserve is in contact, lacks nothing, and no data has changed since the report.
    pub fn possible_loss_ms(&self, state: &State, now_ms: u64) -> u64 {
        let has_everything = self.missing_files == 0 && self.data_digest == data_digest(state);
        if has_everything && self.is_in_contact(now_ms) { 0 } else { now_ms.saturating_sub(self.complete_ms).max(1) }
    }

    /// The number and size of the blobs that the reserve lacks: the reported ones and those that are newer. Ids are assigned when an upload
    /// begins, so an upload that was already running at the time of the report may be left out.
    pub fn missing(&self, state: &State) -> (u64, u64) {
        let after = self.newest_blob.map_or(Bound::Unbounded, Bound::Excluded);
        let newer = state.contents.range((after, Bound::Unbounded));
        newer.fold((self.missing_files, self.missing_bytes), |(files, bytes), (_, row)| {
            (files.saturating_add(1), bytes.saturating_add(row.length))
        })
    }
}

impl Members {
    pub fn reserves(&self) -> impl Iterator<Item = &Member> {
        self.rows.values().filter(|member| member.is_reserve())
    }

    pub fn is_reserve(&self, node: NodeId) -> bool {
        self.rows.get(&node).is_some_and(Member::is_reserve)
    }

    pub fn reserve_report(&self, node: NodeId) -> Option<&ReserveReport> {
        self.rows.get(&node)?.reserve_report.as_ref()
    }

    fn reserve_reports(&self) -> impl Iterator<Item = (NodeId, &ReserveReport)> {
        self.rows.values().filter_map(|member| Some((member.id, member.reserve_report.as_ref()?)))
    }

    pub(super) fn check_reserve(&self, node: NodeId) -> Result<(), Rejection> {
        self.check_member(node)?;
        if self.is_reserve(node) { Ok(()) } else { Err(NotReserve { node }.into()) }
    }

    /// A reserve is never a holder. Otherwise its copy would allow the removal of the last copy on the main site.
    pub(crate) fn may_hold_contents(&self, node: NodeId) -> bool {
        self.rows.get(&node).is_some_and(|member| !member.is_reserve())
    }

    pub(crate) fn check_may_hold_contents(&self, node: NodeId) -> Result<(), Rejection> {
        self.check_member(node)?;
        if self.may_hold_contents(node) { Ok(()) } else { Err(Rejection::ConditionFailed) }
    }

    /// Removing a reserve also ends a hand-over to it.
    pub(crate) fn forget_reserve(&mut self, node: NodeId) {
        if self.hand_over().is_some_and(|row| row.reserve == node) {
            self.hand_overs.remove(&());
        }
    }

    /// A new cluster is open for changes and has no reserve.
    pub(crate) fn forget_reserves(&mut self) {
        for node in self.reserve_reports().map(|(node, _)| node).collect::<Vec<_>>() {
            self.rows.update(&node, |row| row.reserve_report = None);
        }
        self.hand_overs = Table::default();
    }

    pub(crate) fn reserve_violation(&self) -> Option<String> {
        let named = self.reserve_reports().map(|(node, _)| node);
        let mut named = named.chain(self.hand_over().map(|row| row.reserve));
        named.find(|node| !self.is_reserve(*node)).map(|node| format!("node {node} is treated as a reserve"))
    }
}

/// A reserve that a conversion to another key has to wait for. Converting a file makes the reserve's copy useless, so a conversion
/// that is faster than the link would put old files at risk. So would any conversion while the reserve has no contact.
pub fn reserve_delaying_conversion(state: &State, now_ms: u64) -> Option<NodeId> {
    let is_behind = |report: &ReserveReport| {
        let (files, bytes) = report.missing(state);
        files > CONVERSION_LEAD_FILES || bytes > CONVERSION_LEAD_BYTES
    };
    state
        .members
        .reserve_reports()
        .find(|(_, report)| !report.is_in_contact(now_ms) || is_behind(report))
        .map(|(node, _)| node)
}

/// A digest of everything that a reserve can lose: the whole state except its time, the reserves' reports and the hand-over.
pub fn data_digest(state: &State) -> u64 {
    let mut data = state.clone();
    data.header.clock_ms = 0;
    data.members.forget_reserves();
    data.digest()
}

pub(crate) fn change_reserve(state: &mut State, change: &ReserveChange, now_ms: u64) -> Result<Outcome, Rejection> {
    match change {
        ReserveChange::BeginHandOver { reserve } => begin_hand_over(state, *reserve, now_ms),
        ReserveChange::CancelHandOver => state.members.cancel_hand_over(),
        ReserveChange::Report { node, report, answer } => {
            state.members.check_reserve(*node)?;
            // A report whose proposal timed out can arrive after the next one.
            if state.members.reserve_report(*node).is_some_and(|last| last.applied_index > report.applied_index) {
                return Err(Rejection::ConditionFailed);
            }
            let obstacle = report.obstacle.clone().map(shortened);
            state
                .members
                .rows
                .update(node, |row| row.reserve_report = Some(ReserveReport { obstacle, ..report.clone() }));
            take_hand_over_answer(state, *node, *answer);
            Ok(Outcome::Done)
        }
    }
}
