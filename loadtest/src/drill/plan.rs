//! The nodes of the drill, and the fault of each round.

use std::time::Duration;

use flotilla_local_cluster::{Packets, Place};

pub(super) const WITNESS: u16 = 5;
pub(super) const RESERVE: u16 = 6;
/// The nodes that serve partners.
pub(super) const FULL_NODES: [u16; 4] = [1, 2, 3, 4];
pub(super) const VOTERS: [u16; 5] = [1, 2, 3, 4, WITNESS];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Zone {
    East,
    West,
}

impl Zone {
    pub(super) const BOTH: [Self; 2] = [Self::East, Self::West];

    pub(super) fn of(node: u16) -> Option<Self> {
        Self::BOTH.into_iter().find(|zone| zone.nodes().contains(&node))
    }

    pub(super) fn name(self) -> &'static str {
        Place::ZONES[self as usize]
    }

    pub(super) fn nodes(self) -> [u16; 2] {
        match self {
            Self::East => [1, 2],
            Self::West => [3, 4],
        }
    }

    pub(super) fn other(self) -> Self {
        match self {
            Self::East => Self::West,
            Self::West => Self::East,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Killed,
    /// The zone's packets to or from all other nodes are dropped. Its partners and the site still reach it.
    Cut(Packets),
    /// The zones do not reach each other, but both reach the witness. The cluster decides which zone continues.
    Split,
}

impl Fault {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Killed => "killed",
            Self::Cut(Packets::Both) => "cut off",
            Self::Cut(Packets::Outgoing) => "cut one way (outgoing)",
            Self::Cut(Packets::Incoming) => "cut one way (incoming)",
            Self::Split => "cut from the other zone",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RoundPlan {
    /// Numbered from 1.
    pub(super) number: u32,
    pub(super) fault: Fault,
    pub(super) zone: Zone,
    pub(super) holds_primary: bool,
}

impl RoundPlan {
    /// The faults take turns. Each has met both zones, with and without the primary, after 16 rounds, and both directions after 32.
    pub(super) fn of(number: u32) -> Self {
        let index = number - 1;
        let cycle = (number - 1) / 4;
        let one_way = if (cycle + cycle / 4).is_multiple_of(2) { Packets::Outgoing } else { Packets::Incoming };
        let faults = [Fault::Killed, Fault::Cut(Packets::Both), Fault::Cut(one_way), Fault::Split];
        let zone = if (index + cycle / 2).is_multiple_of(2) { Zone::East } else { Zone::West };
        Self { number, fault: faults[index as usize % 4], zone, holds_primary: (index + cycle).is_multiple_of(2) }
    }

    /// The zone in which the primary must be when the fault begins.
    pub(super) fn primary_zone(self) -> Zone {
        if self.holds_primary { self.zone } else { self.zone.other() }
    }
}

/// How long the reserve is cut off before the main site of this promotion is lost. Without a cut, it lags by the link's delay.
pub(super) fn reserve_cut_for(promotion: u32) -> Option<Duration> {
    [None, Some(Duration::ZERO), Some(Duration::from_secs(3))][promotion as usize % 3]
}

/// The names of the faults that do not occur in this number of rounds.
pub(super) fn missing_faults(rounds: u32) -> Vec<&'static str> {
    let occurs = |fault: &Fault| (1..=rounds).any(|number| RoundPlan::of(number).fault == *fault);
    let cuts = [Packets::Both, Packets::Outgoing, Packets::Incoming].map(Fault::Cut);
    let all = [Fault::Killed].into_iter().chain(cuts).chain([Fault::Split]);
    all.filter(|fault| !occurs(fault)).map(Fault::name).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_rounds_cover_every_fault_in_each_zone_with_and_without_the_primary() {
        let cases = |rounds: u32| {
            let plans = (1..=rounds).map(RoundPlan::of);
            plans.map(|plan| (plan.fault.name(), plan.zone, plan.holds_primary)).collect::<BTreeSet<_>>().len()
        };
        assert_eq!([4, 16, 32].map(cases), [4, 16, 5 * 2 * 2]);
        assert_eq!(missing_faults(4), ["cut one way (incoming)"]);
        assert!(missing_faults(7).is_empty());
    }
}
