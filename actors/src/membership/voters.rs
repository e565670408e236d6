//! Chooses the members that should vote. Pure.
//!
//! There are at most five voters: each additional one makes every commit wait for more disks, and a transfer cluster does not need the
//! extra fault tolerance. The count is odd, because an even count tolerates no more failures than the odd count below it. The exception is
//! two nodes, where a single voter would acknowledge data that is on only one disk.

use std::collections::BTreeSet;

use flotilla_model::NodeId;

const VOTERS_MAX: usize = 5;

/// The number of voters in a cluster of `members` nodes.
pub(crate) fn voter_count(members: usize) -> usize {
    match members {
        0..=2 => members,
        _ => (members - (1 - members % 2)).min(VOTERS_MAX),
    }
}

/// The facts that decide whether a member should vote.
#[derive(Debug, Clone, Copy)]
pub(crate) struct VoterFacts {
    pub(crate) node: NodeId,
    pub(crate) votes: bool,
    /// The member is up and has replicated almost the whole log.
    pub(crate) caught_up: bool,
    /// The member has been down for so long that another should vote in its place.
    pub(crate) long_gone: bool,
}

/// The desired voters, given the members in promotion order. `keep` (the primary) remains a voter.
pub(crate) fn desired_voters(members: &[VoterFacts], keep: NodeId) -> BTreeSet<NodeId> {
    let wanted = voter_count(members.len());
    let spare = members.iter().filter(|other| !other.votes && other.caught_up).count();
    let gone = members.iter().filter(|other| other.votes && other.long_gone).count();
    // An absent voter loses its vote only if a running member can replace it.
    let mut replaced = gone.min(spare);
    let mut remaining_voters = Vec::new();
    for facts in members.iter().rev().filter(|facts| facts.votes) {
        if replaced > 0 && facts.long_gone {
            replaced -= 1;
        } else {
            remaining_voters.push(facts.node);
        }
    }
    // If there are too many voters, the last in promotion order lose their vote first.
    let surplus = remaining_voters.len().saturating_sub(wanted);
    let mut dropped = 0;
    remaining_voters.retain(|node| {
        let drop = dropped < surplus && *node != keep;
        dropped += usize::from(drop);
        !drop
    });
    let before = remaining_voters.len();
    let mut voters: BTreeSet<_> = remaining_voters.into_iter().collect();
    let fresh: Vec<_> =
        members.iter().filter(|other| !other.votes && other.caught_up).map(|other| other.node).collect();
    for node in fresh {
        if voters.len() < wanted {
            voters.insert(node);
        }
    }
    // Go from three voters to five without stopping at four: wait until both new members are ready.
    if voters.len() > before && voters.len() > 2 && voters.len() % 2 == 0 && before % 2 == 1 {
        let newest = members.iter().rev().find(|other| !other.votes && voters.contains(&other.node));
        if let Some(newest) = newest {
            voters.remove(&newest.node);
        }
    }
    voters
}

#[cfg(test)]
mod tests {
    use super::*;

    fn facts(text: &str) -> Vec<VoterFacts> {
        // One letter per member: `V` is a voter, `v` a long-absent voter, `C` a learner that has caught up, and `c` one that has not.
        let one = |(index, letter): (usize, char)| VoterFacts {
            node: NodeId(index as u64 + 1),
            votes: letter.eq_ignore_ascii_case(&'v'),
            caught_up: letter == 'C',
            long_gone: letter == 'v',
        };
        text.chars().enumerate().map(one).collect()
    }

    #[test]
    fn the_voters_are_chosen_from_the_members() {
        for (members, expected) in [
            ("V", vec![1]),
            ("Vc", vec![1]),
            ("VC", vec![1, 2]),
            ("VVc", vec![1, 2]),
            ("VVC", vec![1, 2, 3]),
            ("VCC", vec![1, 2, 3]),
            ("VVVC", vec![1, 2, 3]),
            ("VVVCc", vec![1, 2, 3]),
            ("VVVCC", vec![1, 2, 3, 4, 5]),
            ("VVVVVCC", vec![1, 2, 3, 4, 5]),
            ("CCVVVVV", vec![3, 4, 5, 6, 7]),
            ("VVVV", vec![1, 2, 3]),
            ("CVVV", vec![2, 3, 4]),
            ("VvV", vec![1, 2, 3]),
            ("VvVC", vec![1, 3, 4]),
            ("VvVc", vec![1, 2, 3]),
            ("VvvC", vec![1, 2, 4]),
            ("VVVVVc", vec![1, 2, 3, 4, 5]),
        ] {
            let voters: Vec<_> = desired_voters(&facts(members), NodeId(1)).into_iter().map(|node| node.0).collect();
            assert_eq!(voters, expected, "{members}");
        }
    }

    #[test]
    fn the_primary_keeps_its_vote() {
        let voters = desired_voters(&facts("VVVV"), NodeId(4));
        assert_eq!(voters, [1, 2, 4].map(NodeId).into());
    }

    #[test]
    fn the_voter_count_is_odd_and_at_most_five() {
        let counts: Vec<_> = (0..9).map(voter_count).collect();
        assert_eq!(counts, [0, 1, 2, 3, 3, 5, 5, 5, 5]);
    }
}
