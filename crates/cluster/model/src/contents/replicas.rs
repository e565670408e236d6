//! How many synced copies an acknowledgement stands for. Every exception to `Files.replicas` is made here, and is named here.

use super::copies::is_written_enough;
use super::placement::needed_zones;
use super::store_faults::{store_fault, takes_copies};
use super::zones::keepers;
use crate::files::{Entry, FileRecord, Walk};
use crate::ids::NodeId;
use crate::members::Member;
use crate::parameter_names;
use crate::parameters::Parameters;
use crate::state::State;

const REPLICAS_DEFAULT: u64 = 2;
/// The most copies that the log may stand for. The voters change without the state's knowledge, and every majority of two or more voters
/// has this size.
const COPIES_IN_LOG_MAX: usize = 2;

impl Parameters {
    /// The value of `Files.replicas`.
    pub(super) fn wanted_replicas(&self) -> usize {
        self.number(parameter_names::REPLICAS, REPLICAS_DEFAULT) as usize
    }
}

impl State {
    /// How many synced copies a new file currently needs: `Files.replicas`, or one for each member if these are fewer. These members do
    /// not count:
    ///
    /// - A member that has joined but never run. Otherwise no upload could be accepted until its first start.
    /// - A member that is down or [steps aside](State::steps_aside), if the cluster has a witness and is therefore meant to run on one of
    ///   two full nodes. Its copies are made when it returns.
    /// - A member that is about to be removed.
    ///
    /// Each [needed zone](crate::contents::needed_zones) takes a copy, even if `Files.replicas` is 1.
    pub fn needed_replicas(&self) -> usize {
        let has_witness = has_witness(self);
        let counts = |member: &&Member| member.has_run() && (!has_witness || takes_copies(self, member));
        let members = keepers(self).filter(counts).count();
        self.parameters.wanted_replicas().clamp(1, members.max(1)).max(needed_zones(self))
    }

    /// While new files need fewer copies than `Files.replicas`, a sentence that says so and gives the reason.
    pub fn replica_shortfall(&self) -> Option<String> {
        let needed = self.needed_replicas();
        let wanted = self.parameters.wanted_replicas();
        if needed >= wanted {
            return None;
        }
        let (copies, nodes) = if needed == 1 { ("copy", "node") } else { ("copies", "nodes") };
        let members = keepers(self).filter(|member| member.has_run()).count();
        let reason = if members > needed {
            format!("the cluster has a witness, and only {needed} of its {members} full nodes can store files")
        } else {
            format!("the cluster has only {needed} full {nodes}")
        };
        Some(format!(
            "uploads are acknowledged with {needed} {copies} although Files.replicas is {wanted}, because {reason}"
        ))
    }
}

/// Whether the log of a majority may stand for the copies of a small file. The caller also checks that there are enough voters.
pub fn may_carry_contents(state: &State) -> bool {
    // A witness must not store files.
    let is_layout_fit = !has_witness(state)
        && (!state.members.spans_zones() || has_zone_for_each_member(state))
        && state.needed_replicas() <= COPIES_IN_LOG_MAX;
    // The log goes to every node and is never refused, so files in it would use up the space that a full node keeps for it.
    is_layout_fit && state.members.values().all(|member| !member.is_up() || store_fault(state, member.id).is_none())
}

/// Whether a file, or any file below a folder, has fewer synced copies than a new file needs. That happens after `Files.replicas` was
/// raised or a copy was lost, until the repair is done. Contents in an object store need no copies.
/// Zones count only if `Files.zoneLoss` is `refuse`.
pub fn lacks_copies(state: &State, entry: &Entry) -> bool {
    let needed = state.needed_replicas();
    let zones = if state.parameters.refuses_single_zone() { needed_zones(state) } else { 0 };
    let is_short = |holders: &[NodeId]| {
        let copies = holders.iter().filter(|node| state.members.may_hold_contents(**node)).count();
        let lacks_zone = zones > 1 && state.members.zones_among(holders) < zones;
        !holders.is_empty() && (copies < needed || lacks_zone)
    };
    let is_log_short = !state.contents.carried().is_empty() && !may_carry_contents(state);
    let lacks = |file: &FileRecord| {
        let blob = state.contents.blob_of(file.blob);
        state.contents.get(&blob).is_some_and(|row| is_short(&row.holders))
            || (is_log_short && state.contents.carried().contains(&blob) && !is_written_enough(state, blob))
    };
    match entry {
        Entry::File(file) => lacks(file),
        // A folder is only searched while some contents in the cluster are short.
        Entry::Folder(folder) => {
            (is_log_short || state.contents.count(is_short) > 0) && Walk::of(folder).filter_map(Entry::file).any(lacks)
        }
    }
}

/// Whether any two voters are in different zones, whichever members vote. A reserve never does.
fn has_zone_for_each_member(state: &State) -> bool {
    let members = || state.members.values().filter(|member| !member.is_reserve());
    members().all(|one| one.zone.is_some() && members().all(|other| other.id == one.id || other.zone != one.zone))
}

fn has_witness(state: &State) -> bool {
    state.members.values().any(Member::is_witness)
}
