//! Judges from the running peers whether a node with outdated data, or with none yet, may start its log.

use std::collections::BTreeSet;

use flotilla_model::{NodeId, Release};

/// A peer that has accepted this node's connection.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RunningPeer {
    pub(super) node: NodeId,
    pub(super) address: String,
    pub(super) version: String,
    /// Whether the peer writes its state in a version from before the previous release. `None` if it has sent no state.
    pub(super) is_outdated: Option<bool>,
}

impl RunningPeer {
    /// Whether the peer has current formats, or has started its log with this release and is about to raise them.
    fn has_decided(&self) -> bool {
        self.is_outdated.is_some_and(|is_outdated| !is_outdated || !self.runs_before(Release::newest()))
    }

    fn runs_before(&self, release: Release) -> bool {
        Release::parse(&self.version).is_some_and(|own| own < release)
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    TakePart,
    /// Too few nodes are running, or too little is known about them.
    Wait,
    Refuse(OlderPeers),
}

/// Running nodes use formats in which this release cannot run.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "this node runs {}, and cannot take part while the cluster uses formats from before {}: {}. Nothing was changed. Either stop all \
     nodes, install this release on each and start them; or {}",
    env!("CARGO_PKG_VERSION"),
    Release::PREVIOUS,
    self.listed(),
    self.rolling_way()
)]
pub(crate) struct OlderPeers(Vec<RunningPeer>);

impl OlderPeers {
    fn listed(&self) -> String {
        let named = |peer: &RunningPeer| format!("node {} at {} runs {}", peer.node, peer.address, peer.version);
        self.0.iter().map(named).collect::<Vec<_>>().join(", ")
    }

    fn rolling_way(&self) -> String {
        let previous = Release::PREVIOUS;
        let upgrade = if self.0.iter().any(|peer| peer.runs_before(previous)) {
            format!(
                "start the cluster's release on this node, upgrade one node at a time through each release up to {previous}"
            )
        } else {
            format!("start release {previous} on this node")
        };
        format!("{upgrade}, run 'flotilla upgrade finish', and then install this release again")
    }
}

/// A closed site accepts no change of its formats, so its nodes would never open their ports.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a hand-over has closed this cluster, so its data cannot be upgraded. Nothing was changed. Start the cluster's earlier release on all \
     nodes, and complete or cancel the hand-over. If it is already cancelled, start this node when the others are serving, or let it \
     catch up with the earlier release first"
)]
pub(crate) struct ClosedSite;

/// For a node whose outdated data shows a hand-over. Only a peer with current formats proves that the site has opened again:
/// any other may have missed the hand-over.
pub(super) fn judge_closed_site(running: &[RunningPeer]) -> Result<(), ClosedSite> {
    if running.iter().any(|peer| peer.is_outdated == Some(false)) { Ok(()) } else { Err(ClosedSite) }
}

/// `voter_sets` is empty for a node without data.
pub(super) fn judge(node: NodeId, voter_sets: &[BTreeSet<NodeId>], running: Vec<RunningPeer>) -> Verdict {
    // Any older peer is left behind too.
    if running.iter().any(RunningPeer::has_decided) {
        return Verdict::TakePart;
    }
    let is_older = |peer: &RunningPeer| peer.runs_before(Release::PREVIOUS) || peer.is_outdated == Some(true);
    let (older, others): (Vec<_>, Vec<_>) = running.into_iter().partition(is_older);
    if !older.is_empty() {
        return Verdict::Refuse(OlderPeers(older));
    }
    // A starting node of the previous release has not shown its formats yet.
    if others.iter().any(|peer| peer.runs_before(Release::newest())) {
        return Verdict::Wait;
    }
    let upgraded: BTreeSet<_> = others.iter().map(|peer| peer.node).chain([node]).collect();
    let has_majority = |voters: &BTreeSet<NodeId>| voters.intersection(&upgraded).count() > voters.len() / 2;
    if voter_sets.iter().all(has_majority) { Verdict::TakePart } else { Verdict::Wait }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: &str = env!("CARGO_PKG_VERSION");

    /// The verdict of node 1. The peers are nodes 2 and up.
    fn verdict(voter_sets: &[&[u64]], peers: &[(&str, Option<bool>)]) -> Verdict {
        let voter_sets: Vec<BTreeSet<_>> =
            voter_sets.iter().map(|set| set.iter().copied().map(NodeId).collect()).collect();
        let running = (2..).zip(peers).map(|(node, (version, is_outdated))| RunningPeer {
            node: NodeId(node),
            address: format!("n{node}:1"),
            version: (*version).to_owned(),
            is_outdated: *is_outdated,
        });
        judge(NodeId(1), &voter_sets, running.collect())
    }

    #[test]
    fn a_node_waits_for_a_majority_of_this_release() {
        assert_eq!(verdict(&[&[1]], &[]), Verdict::TakePart);
        assert_eq!(verdict(&[], &[]), Verdict::TakePart, "a node without data has nothing to protect");
        assert_eq!(verdict(&[&[1, 2, 3]], &[]), Verdict::Wait);
        assert_eq!(verdict(&[&[1, 2, 3]], &[(OWN, None)]), Verdict::TakePart);
        assert_eq!(verdict(&[&[2, 3, 4]], &[(OWN, None)]), Verdict::Wait, "a learner does not count");
        assert_eq!(verdict(&[&[1, 2, 3], &[1, 3, 4]], &[(OWN, None)]), Verdict::Wait);
        assert_eq!(verdict(&[&[1, 2, 3]], &[(OWN, None), ("0.10.0", None)]), Verdict::Wait);
    }

    #[test]
    fn a_node_that_was_left_behind_follows_the_cluster() {
        for version in [OWN, "0.10.0"] {
            let peers = [("0.8.0", Some(true)), (version, Some(false))];
            assert_eq!(verdict(&[&[1, 2, 3, 4, 5]], &peers), Verdict::TakePart);
        }
    }

    #[test]
    fn a_peer_of_this_release_that_has_yet_to_raise_its_formats_is_followed() {
        assert_eq!(verdict(&[&[1, 2, 3, 4, 5]], &[(OWN, Some(true))]), Verdict::TakePart);
    }

    #[test]
    fn a_node_of_a_closed_site_starts_only_if_the_cluster_has_continued() {
        let peer =
            |is_outdated| RunningPeer { node: NodeId(2), address: String::new(), version: OWN.to_owned(), is_outdated };
        assert_eq!(judge_closed_site(&[]), Err(ClosedSite));
        assert_eq!(judge_closed_site(&[peer(None)]), Err(ClosedSite));
        assert_eq!(judge_closed_site(&[peer(Some(true))]), Err(ClosedSite));
        assert_eq!(judge_closed_site(&[peer(Some(false))]), Ok(()));
    }

    #[test]
    fn one_running_node_with_older_formats_stops_even_a_majority() {
        for (peer, remedy) in [
            (("0.1.0", None), "through each release up to 0.10, run 'flotilla upgrade finish'"),
            (("0.10.2", Some(true)), "start release 0.10 on this node, run 'flotilla upgrade finish'"),
        ] {
            let Verdict::Refuse(older) = verdict(&[&[1, 2, 3]], &[(OWN, None), peer]) else { panic!("{peer:?}") };
            let text = older.to_string();
            assert!(text.contains(&format!(": node 3 at n3:1 runs {}. ", peer.0)) && text.contains(remedy), "{text}");
        }
    }
}
