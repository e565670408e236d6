//! Chooses the voters of a cluster that spans zones, so that no zone holds a majority. Pure.
//!
//! A *place* is a zone, or a witness without one. The places determine how many members vote, and how many of them may share a place.
//! Voters that are down count like all others, so a lost zone's votes can never add up to a majority elsewhere.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{NodeId, ZoneName};

use super::voters::{VoterFacts, voter_count};

/// The possible numbers of voters, best first. With five or three, the loss of any place leaves a majority. Four suit two places: the
/// cluster then stops without either of them, but every commit is stored in both.
const COUNTS: [usize; 3] = [5, 3, 4];
/// The votes that witnesses leave to full members.
const FULL_VOTERS_MIN: usize = 2;

/// The facts that decide whether a member of a cluster with zones should vote.
#[derive(Debug, Clone, Copy)]
pub(super) struct ZonedMember<'a> {
    pub(super) facts: VoterFacts,
    pub(super) zone: Option<&'a ZoneName>,
    pub(super) is_witness: bool,
    pub(super) is_up: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum VotingPlace<'a> {
    Zone(&'a ZoneName),
    Alone(NodeId),
}

impl<'a> ZonedMember<'a> {
    fn place(&self) -> VotingPlace<'a> {
        self.zone.map_or(VotingPlace::Alone(self.facts.node), VotingPlace::Zone)
    }
}

/// The desired voters, given the members in promotion order. `keep` (the primary) remains a voter.
pub(super) fn desired_zoned_voters(members: &[ZonedMember<'_>], keep: NodeId) -> BTreeSet<NodeId> {
    let eligible: Vec<_> = members.iter().copied().filter(|it| it.facts.votes || it.facts.caught_up).collect();
    let chosen = choose(&eligible, keep);
    // Raft cannot complete a change unless a majority of the new voters is running.
    if chosen.iter().filter(|member| member.is_up).count() * 2 <= chosen.len() {
        return members.iter().filter(|member| member.facts.votes).map(|member| member.facts.node).collect();
    }
    chosen.iter().map(|member| member.facts.node).collect()
}

/// The number of voters, and the most that one place may have.
fn quota(members: &[ZonedMember<'_>]) -> (usize, usize) {
    let mut sizes = BTreeMap::new();
    for member in members {
        *sizes.entry(member.place()).or_insert(0_usize) += 1;
    }
    let is_balanced = |count: &usize| sizes.values().map(|size| (*size).min(count / 2)).sum::<usize>() >= *count;
    let balanced: Vec<usize> = COUNTS.into_iter().filter(is_balanced).collect();
    let witnesses = members.iter().filter(|member| member.is_witness).count();
    match balanced.iter().find(|count| **count >= witnesses + FULL_VOTERS_MIN).or(balanced.first()) {
        Some(&count) => (count, count / 2),
        // One vote for each of two zones would be balanced too, but then the failure of a single node would stop the cluster.
        None => (voter_count(members.len()), usize::MAX),
    }
}

/// Assigns the votes one by one, each to the best member whose place has room for it.
fn choose<'a>(members: &[ZonedMember<'a>], keep: NodeId) -> Vec<ZonedMember<'a>> {
    let (count, place_max) = quota(members);
    let mut chosen: Vec<ZonedMember<'a>> = Vec::new();
    while chosen.len() < count {
        let neighbours = |member: &ZonedMember<'a>| chosen.iter().filter(|it| it.place() == member.place()).count();
        let is_chosen = |member: &ZonedMember<'a>| chosen.iter().any(|it| it.facts.node == member.facts.node);
        let wants_witness = chosen.iter().filter(|it| it.is_witness).count() + FULL_VOTERS_MIN < count;
        let open = members.iter().filter(|member| !is_chosen(member) && neighbours(member) < place_max);
        // The promotion order breaks ties, because `min_by_key` returns the first of equal members.
        let best = open.min_by_key(|member| {
            let VoterFacts { node, votes, long_gone, .. } = member.facts;
            (node != keep, member.is_witness != wants_witness, long_gone, neighbours(member), !votes, !member.is_up)
        });
        let Some(best) = best.copied() else { break };
        chosen.push(best);
    }
    chosen
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    fn zones() -> Vec<ZoneName> {
        ["a", "b", "c", "d"].map(|name| ZoneName::parse(name).unwrap()).into()
    }

    /// `places` has one letter per member: its zone, `w` for a witness without a zone, or `A` for a witness in zone `a`. In `states`, `V` is
    /// a voter, `d` a voter that is down, `v` a long-absent voter, `C` a learner that has caught up, and `c` one that is down.
    fn members<'a>(zones: &'a [ZoneName], places: &str, states: &str) -> Vec<ZonedMember<'a>> {
        assert_eq!(places.len(), states.len());
        let one = |(index, (place, state)): (usize, (u8, u8))| ZonedMember {
            facts: VoterFacts {
                node: NodeId(index as u64),
                votes: b"Vdv".contains(&state),
                caught_up: b"VC".contains(&state),
                long_gone: b"vc".contains(&state),
            },
            zone: zones.get(usize::from(place.to_ascii_lowercase() - b'a')),
            is_witness: b"wA".contains(&place),
            is_up: b"VC".contains(&state),
        };
        places.bytes().zip(states.bytes()).enumerate().map(one).collect()
    }

    /// The states after the voters were changed. The first running voter is the primary.
    fn after(places: &str, states: &str) -> String {
        let primary = NodeId(states.find('V').unwrap() as u64);
        let voters = desired_zoned_voters(&members(&zones(), places, states), primary);
        let state = |(index, state): (usize, char)| match (voters.contains(&NodeId(index as u64)), state) {
            (true, 'C') => 'V',
            (true, other) => other,
            (false, 'V' | 'C') => 'C',
            (false, _) => 'c',
        };
        states.chars().enumerate().map(state).collect()
    }

    fn check(cases: &[(&str, &str, &str, &str)]) {
        for (places, before, expected, why) in cases {
            assert_eq!(after(places, before), *expected, "{places} {before}: {why}");
        }
    }

    #[test]
    fn the_votes_are_spread_over_the_zones() {
        check(&[
            ("ab", "VC", "VV", "two nodes"),
            ("abw", "VCC", "VVV", "1 + 1 + witness"),
            ("aabbw", "VCCCC", "VVVVV", "2 + 2 + witness"),
            ("aaabbbw", "VCCCCCC", "VVCVVCV", "3 + 3 + witness"),
            ("aabw", "VCCC", "VCVV", "2 + 1 + witness"),
            ("aaabw", "VCCCC", "VCCVV", "five voters would give one zone three"),
            ("abc", "VCC", "VVV", "1 + 1 + 1"),
            ("aabbcc", "VCCCCC", "VVVVVC", "2 + 2 + 2"),
            ("abcw", "VCCC", "VVCV", "the witness comes before a third zone"),
            ("abww", "VCCC", "VVVV", "both witnesses vote"),
            ("aabb", "VCCC", "VVVV", "without a third place, every commit needs both zones"),
            ("aaabbb", "VCCCCC", "VVCVVC", "the same with more nodes"),
            ("aabbA", "VCCCC", "VCVVV", "a witness within a zone is one of its votes"),
            ("aaab", "VCCC", "VVCV", "a majority cannot be avoided"),
            ("aabbw", "VVVCc", "VVVVc", "the witness has not started yet"),
        ]);
    }

    #[test]
    fn votes_move_when_zones_are_set_or_changed() {
        check(&[
            ("aaabbbw", "VVVVVCC", "VVCVVCV", "the first five had voted"),
            ("aaabw", "VVVVV", "VCCVV", "a node of 2 + 2 + witness has changed its zone"),
            ("aabw", "VVVC", "VCVV", "the witness had no vote"),
            ("aaabbbw", "CCVVVVV", "VCVVVCV", "voters keep their votes if they can"),
            ("bbaaaw", "VVdVVC", "VVcVVV", "a voter that is down is the first to lose its vote"),
            ("aaabw", "VVVdd", "VVVdd", "the new voters would have no majority"),
        ]);
    }

    #[test]
    fn a_lost_zone_gives_no_other_zone_a_majority() {
        check(&[
            ("aaabbbw", "vvcVVCV", "vvcVVCV", "the spare node of the other zone gets no vote"),
            ("aaabw", "VCCvV", "VCCvV", "nor with three voters"),
            ("aaabbb", "VVCVvc", "VVCVvc", "nor with four"),
            ("aaabbbw", "VVCVVCv", "VVCVVCv", "a lost witness keeps its vote"),
            ("aaabbbw", "VdCVVCV", "VdCVVCV", "a short absence changes nothing"),
            ("aaabbbw", "VvCVVCV", "VcVVVCV", "a vote moves within its zone"),
            ("aabbcc", "vvVVVC", "vcVVVV", "a third zone has room for one vote"),
            ("aabbccw", "vvVCVCV", "ccVVVVV", "two other zones have room for both"),
            ("aabbccw", "CCVVVVV", "VCVVVCV", "the zone gets a vote when it returns"),
            ("aabbbccw", "ccVvCVVV", "ccVcVVVV", "a second failure while a zone is away"),
            ("aaab", "VVVC", "VVCV", "a vote returns even if a majority cannot be avoided"),
        ]);
    }

    fn largest_share(members: &[ZonedMember<'_>], voters: &BTreeSet<NodeId>) -> usize {
        let voting = || members.iter().filter(|member| voters.contains(&member.facts.node));
        voting().map(|member| voting().filter(|other| other.place() == member.place()).count()).max().unwrap()
    }

    /// Whether any three to five of the members could vote without a majority in one place. Tries every subset.
    fn can_be_balanced(members: &[ZonedMember<'_>]) -> bool {
        (0..1_u32 << members.len()).filter(|bits| (3..=5).contains(&bits.count_ones())).any(|bits| {
            let voters: BTreeSet<_> =
                (0..members.len() as u64).filter(|at| bits & (1 << at) != 0).map(NodeId).collect();
            largest_share(members, &voters) * 2 <= voters.len()
        })
    }

    #[test]
    fn random_layouts_stay_balanced_while_nodes_fail_and_return() {
        let zones = zones();
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..400 {
            let mut places = "ab".to_owned();
            places.extend((0..random.random_range(0..6)).map(|_| char::from(b"aaabbcd"[random.random_range(0..7)])));
            places.push_str(["", "w", "w", "ww"][random.random_range(0..4)]);
            let first = (1..places.len()).map(|_| if random.random_bool(0.5) { 'V' } else { 'C' });
            let mut states = after(&places, &std::iter::once('V').chain(first).collect::<String>());
            let is_possible = can_be_balanced(&members(&zones, &places, &states));
            for _ in 0..10 {
                let all = members(&zones, &places, &states);
                let voters: BTreeSet<_> = all.iter().filter(|it| it.facts.votes).map(|it| it.facts.node).collect();
                let case = format!("{places} {states}");
                assert!((places.len().min(3)..=5).contains(&voters.len()), "{case}: the number of voters");
                assert!(!is_possible || largest_share(&all, &voters) * 2 <= voters.len(), "{case}: a majority");
                assert!(all.iter().all(|it| !it.is_witness || it.facts.votes), "{case}: a witness has no vote");
                for primary in all.iter().filter(|it| it.facts.votes && it.is_up) {
                    assert_eq!(desired_zoned_voters(&all, primary.facts.node), voters, "{case}: not stable");
                }
                let change = |state: char| match ("Vdv".contains(state), random.random_range(0..5)) {
                    (true, 0) => 'v',
                    (true, 1) => 'd',
                    (true, _) => 'V',
                    (false, 0 | 1) => 'c',
                    (false, _) => 'C',
                };
                let next: String = states.chars().map(change).collect();
                // Without a majority there is no primary that could change the voters.
                if next.matches('V').count() * 2 > voters.len() {
                    states = after(&places, &next);
                }
            }
        }
    }
}
