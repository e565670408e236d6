//! Checks that every acknowledged file survives the loss of any one zone, and that no zone holds a majority of the votes.
//!
//! A file may be in one zone only if no second zone counted when it was recorded. A zone does not count if all its members are leaving, or,
//! with `Files.zoneLoss = accept`, leaving or declared lost. The oracle works this out from the layout, not with the model's zone rules.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_consensus::View;
use flotilla_model::{AccountName, FilePath, NodeId, State};
use parking_lot::Mutex;

use super::{ACCOUNT, Key};
use crate::layout::Layout;

/// The members that keep their zone counting. With `accept`, each has the time since which it is running, which reveals a short loss.
type Present = BTreeSet<(NodeId, u64)>;

#[derive(Default)]
pub(crate) struct ZoneCopies {
    /// For each index at which a view was seen. Views may skip indices.
    present: Mutex<BTreeMap<u64, Present>>,
    /// The acknowledged changes, with their indices.
    acknowledged: Mutex<Vec<(Key, u64)>>,
}

impl ZoneCopies {
    pub(crate) fn view(&self, layout: &Layout, view: &View) {
        let staying = view.state.members.values().filter(|member| member.leaving.is_none());
        let present = staying.filter_map(|member| {
            if layout.refuses_one_zone {
                Some((member.id, 0))
            } else {
                member.is_up().then_some((member.id, member.changed_ms))
            }
        });
        self.present.lock().insert(view.index, present.collect());
    }

    pub(crate) fn acknowledged(&self, key: Key, index: u64) {
        self.acknowledged.lock().push((key, index));
    }

    /// The zones that counted without interruption from just before index `first` until index `last`.
    fn steady_zones(&self, layout: &Layout, first: u64, last: u64) -> BTreeSet<char> {
        let present = self.present.lock();
        let Some((before, members)) = present.range(..first).next_back() else { return BTreeSet::new() };
        let after = present.range(last..).next().map_or(u64::MAX, |(index, _)| *index);
        let is_steady = |member: &&(NodeId, u64)| present.range(*before..=after).all(|(_, all)| all.contains(*member));
        members.iter().filter(is_steady).filter_map(|(node, _)| layout.zone_of(*node)).collect()
    }

    /// Checks the holders of all acknowledged files, and returns how many had to be in two zones.
    pub(crate) fn check_files(&self, layout: &Layout, state: &State) -> Result<usize, String> {
        let account = AccountName::parse(ACCOUNT).unwrap();
        let mut protected = 0;
        for (key, index) in self.acknowledged.lock().iter() {
            let (path, placed_index) = match key {
                Key::File(path) => (path, *index),
                // The holders of a small file are final only when its contents leave the state, at any later index.
                Key::SmallFile(path) => (path, u64::MAX),
                Key::Parameter(_) | Key::Event(_) => continue,
            };
            // Another oracle reports a missing file. Carried contents are as safe as the log.
            let Some(file) = state.file(&account, &FilePath::parse(path).unwrap()) else { continue };
            if state.contents.carried().contains(&file.blob)
                || self.steady_zones(layout, *index, placed_index).len() < 2
            {
                continue;
            }
            let holders = state.contents.get(&file.blob).map_or_else(Vec::new, |row| row.holders.clone());
            let zones: BTreeSet<char> = holders.iter().filter_map(|node| layout.zone_of(*node)).collect();
            if zones.len() < 2 {
                return Err(format!("{path} was acknowledged, and would be lost with zone {zones:?} of {holders:?}"));
            }
            protected += 1;
        }
        Ok(protected)
    }
}

/// Checks the voters of a cluster that has settled.
pub(crate) fn check_voters(layout: &Layout, voters: &BTreeSet<NodeId>) -> Result<(), String> {
    if voters.len() != layout.voters {
        return Err(format!("{voters:?} vote instead of {} members", layout.voters));
    }
    if let Some(witness) = layout.nodes().into_iter().find(|node| layout.is_witness(*node) && !voters.contains(node)) {
        return Err(format!("the witness {witness} is not among the voters {voters:?}"));
    }
    let votes = |zone: char| voters.iter().filter(|node| layout.zone_of(**node) == Some(zone)).count();
    match layout.zones().into_iter().find(|zone| votes(*zone) * 2 > voters.len()) {
        Some(zone) => Err(format!("zone {zone} holds a majority of the voters {voters:?}")),
        None => Ok(()),
    }
}
