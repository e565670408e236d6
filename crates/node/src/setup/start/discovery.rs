//! Decides from the answers of its peers whether an empty node joins, creates the cluster or waits. Pure.
//!
//! The answers of one round are from different moments, and a peer may join a cluster after it has answered. So the first peer creates the
//! cluster only after two consecutive rounds in which all others were empty with the same epochs. Between those rounds there was a moment
//! at which no peer had a node.

use std::collections::BTreeMap;

use flotilla_api::join_token::PeerState;
use flotilla_config::HostPort;

/// The result of asking one peer.
#[derive(Clone, Debug)]
pub(super) enum Reply {
    State(PeerState),
    /// The peer may have a node. The text names the peer and the cause.
    Unknown(String),
}

impl Reply {
    pub(super) fn into_reason(self) -> Option<String> {
        match self {
            Self::State(_) => None,
            Self::Unknown(reason) => Some(reason),
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum NextStep {
    /// Join through one of these members. Each comes with the fingerprint to pin.
    Join(Vec<(HostPort, String)>),
    Create,
    /// Ask again without a pause.
    Confirm,
    /// Ask again later, for these reasons.
    Wait(Vec<String>),
}

pub(super) struct Discovery {
    own: HostPort,
    peers: Vec<HostPort>,
    /// The epochs of the previous round, if all peers were empty in it.
    epochs: Option<Vec<u64>>,
}

impl Discovery {
    pub(super) fn new(own: HostPort, peers: Vec<HostPort>) -> Self {
        Self { own, peers, epochs: None }
    }

    pub(super) fn others(&self) -> impl Iterator<Item = &HostPort> {
        self.peers.iter().filter(|peer| **peer != self.own)
    }

    /// This node's own answer while it waits.
    pub(super) fn empty(&self, epoch: u64) -> PeerState {
        PeerState::Empty { epoch, peers: self.list() }
    }

    fn list(&self) -> Vec<String> {
        self.peers.iter().map(ToString::to_string).collect()
    }

    /// Takes one reply for each of [`Self::others`]. The round must have begun after the previous one had ended.
    pub(super) fn decide(&mut self, replies: &[Reply]) -> NextStep {
        assert_eq!(replies.len(), self.others().count(), "each peer was asked");
        let previous = self.epochs.take();
        let mut members = vec![];
        let mut clusters = BTreeMap::<_, Vec<_>>::new();
        let mut epochs = vec![];
        let mut reasons = vec![];
        for (peer, reply) in self.others().zip(replies) {
            match reply {
                Reply::State(PeerState::Member { cluster_id, authority }) => {
                    members.push((peer.clone(), authority.clone()));
                    clusters.entry(cluster_id).or_default().push(peer.to_string());
                }
                Reply::State(PeerState::Empty { epoch, peers }) if *peers == self.list() => epochs.push(*epoch),
                // With another list, that peer may be the first one in its own eyes.
                Reply::State(PeerState::Empty { peers, .. }) => reasons.push(format!(
                    "{peer} has other peers ({}): give all nodes the same list, in the same order",
                    peers.join(", ")
                )),
                Reply::State(PeerState::Joining) => reasons
                    .push(format!("{peer} is joining or creating a cluster, or has joined one and waits for its log")),
                Reply::Unknown(reason) => reasons.push(reason.clone()),
            }
        }
        if clusters.len() > 1 {
            let lists = clusters.iter().map(|(id, peers)| format!("{} to {id}", peers.join(", ")));
            let lists = lists.collect::<Vec<_>>().join("; ");
            return NextStep::Wait(vec![format!(
                "the peers belong to different clusters ({lists}): stop the wrong one"
            )]);
        }
        if !members.is_empty() {
            return NextStep::Join(members);
        }
        if !reasons.is_empty() {
            return NextStep::Wait(reasons);
        }
        if let Some(first) = self.peers.first().filter(|first| **first != self.own) {
            return NextStep::Wait(vec![format!("all peers are empty, and {first} creates the cluster")]);
        }
        if previous.as_ref() == Some(&epochs) {
            return NextStep::Create;
        }
        self.epochs = Some(epochs);
        NextStep::Confirm
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One letter for each other peer: a digit is an empty peer's epoch, `x` is empty with another list, `j` joins, `?` is silent, and `A`
    /// and `B` are members of two clusters.
    fn steps(own: usize, rounds: &str) -> String {
        let peers = flotilla_config::parse_peers("ft0 ft1 ft2", 1).unwrap();
        let mut discovery = Discovery::new(peers[own].clone(), peers);
        let decide = |round: &str| {
            let reply = |letter: char| match letter {
                '?' => Reply::Unknown("silent".to_owned()),
                'j' => Reply::State(PeerState::Joining),
                'x' => Reply::State(PeerState::Empty { epoch: 1, peers: Vec::new() }),
                'A' | 'B' => Reply::State(PeerState::Member { cluster_id: letter.into(), authority: String::new() }),
                digit => Reply::State(discovery.empty(digit.into())),
            };
            let replies: Vec<_> = round.chars().map(reply).collect();
            match discovery.decide(&replies) {
                NextStep::Join(members) => format!("join-{}", members[0].0.host),
                NextStep::Create => "create".to_owned(),
                NextStep::Confirm => "confirm".to_owned(),
                NextStep::Wait(_) => "wait".to_owned(),
            }
        };
        rounds.split(' ').map(decide).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn only_the_first_peer_creates_and_only_after_two_equal_rounds() {
        for (own, rounds, expected) in [
            (0, "12 12", "confirm create"),
            (0, "12 13 13", "confirm confirm create"),
            (0, "12 1? 12", "confirm wait confirm"),
            (0, "1j 1j", "wait wait"),
            (0, "1x 1x", "wait wait"),
            (1, "12 12", "wait wait"),
            (0, "12 ?A", "confirm join-ft2"),
            (2, "Ax", "join-ft0"),
            (0, "AB", "wait"),
        ] {
            assert_eq!(steps(own, rounds), expected, "peer {own} after {rounds}");
        }
    }
}
