//! Nothing that a peer sends can stop a node.

use bytes::Bytes;
use flotilla_consensus::{TrafficClass, random_below, random_u64, seed_randomness};
use flotilla_model::NodeId;

use crate::forged;
use crate::harness::{Cluster, set, snapshot_of, wait_until};

#[tokio::test(start_paused = true)]
async fn garbage_from_a_peer_changes_nothing() {
    let cluster = Cluster::formed(|_| ()).await;
    let before = cluster.node(1).view();
    seed_randomness(7);
    for round in 0..3000_u64 {
        let length = random_below(80) as usize;
        let mut bytes: Vec<_> = (0..length).map(|_| random_u64() as u8).collect();
        if let [version, kind, ..] = &mut bytes[..] {
            *version = 1;
            *kind = [1, 2, 3, 4, 5, 16, 17, 99][(round % 8) as usize];
        }
        for class in [TrafficClass::Raft, TrafficClass::Control] {
            let answer = cluster.node(1).handle(NodeId(2), class, Bytes::from(bytes.clone())).await;
            assert_eq!(answer.first(), Some(&1), "every answer has a version");
        }
    }
    assert_eq!(cluster.node(1).view().digest, before.digest);
    cluster.node(2).propose(set("still alive", 1)).await.unwrap();
    cluster.wait_converged().await;
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_batch_never_reaches_the_log() {
    let cluster = Cluster::formed(|_| ()).await;
    let last = cluster.node(1).status().last_log_index;
    for body in [&[1, 16][..], &[1, 16, 1, 1, 0xff], &[1, 16, 9, 0], &[1, 16, 1, 0xff, 0xff, 0xff, 0x7f]] {
        let answer = cluster.node(1).handle(NodeId(2), TrafficClass::Control, Bytes::from_static(body)).await;
        assert_eq!(answer[..2], [1, 1], "refused");
    }
    assert_eq!(cluster.node(1).status().last_log_index, last);
}

#[tokio::test(start_paused = true)]
async fn a_peer_cannot_exhaust_the_terms() {
    for term in [u64::MAX, u64::MAX / 2, 1 << 40] {
        let cluster = Cluster::formed(|_| ()).await;
        let before = cluster.node(1).status().term;
        for message in [
            forged::append(term, 2, &[]),
            forged::candidacy(2, term, 2),
            forged::candidacy(3, term, 2),
            forged::snapshot_piece(term, 2, 5, 0, b"piece"),
        ] {
            let answer = cluster.node(1).handle(NodeId(2), TrafficClass::Raft, message).await;
            assert_eq!(answer[..2], [1, 1], "refused");
        }
        cluster.node(1).propose(set("still alive", 1)).await.unwrap();
        assert_eq!(cluster.node(1).status().term, before);
    }
}

#[tokio::test(start_paused = true)]
async fn followers_reject_a_malformed_batch() {
    let mut cluster = Cluster::begin(|_| ()).await;
    cluster.start(NodeId(3)).await;
    for (batch, status) in [(&b"garbage"[..], 1), (&[], 1), (&[9, 0], 1), (&[1, 0xff, 0xff, 3], 1), (&[1, 0], 0)] {
        let answer = cluster.node(3).handle(NodeId(1), TrafficClass::Raft, forged::append(1, 1, &[batch])).await;
        assert_eq!(answer[..2], [1, status], "{batch:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_impossible_snapshot_is_rejected() {
    let cluster = Cluster::formed(|_| ()).await;
    cluster.node(1).transfer_leadership(NodeId(2)).await.unwrap();
    wait_until("node 2 leads", || cluster.primary() == Some(NodeId(2))).await;
    cluster.node(2).propose(set("later", 1)).await.unwrap();
    let snapshot = snapshot_of(&cluster, NodeId(2)).await;
    let term = cluster.node(2).status().term;

    let mut fresh = Cluster::begin(|_| ()).await;
    fresh.start(NodeId(3)).await;
    for (term, status) in [(term - 1, 1), (term, 0)] {
        let piece = forged::snapshot_piece(term, 1, snapshot.len(), 0, &snapshot);
        let answer = fresh.node(3).handle(NodeId(1), TrafficClass::Raft, piece).await;
        assert_eq!(answer[..2], [1, status], "term {term}");
    }
    assert_eq!(fresh.node(3).view().digest, cluster.node(2).view().digest);

    // The snapshot also cannot end before this node's commit position.
    let longer = Cluster::formed(|_| ()).await;
    for number in 0..20 {
        longer.node(1).propose(set("longer", number)).await.unwrap();
    }
    longer.wait_converged().await;
    let piece = forged::snapshot_piece(term, 2, snapshot.len(), 0, &snapshot);
    let answer = longer.node(3).handle(NodeId(2), TrafficClass::Raft, piece).await;
    assert_eq!(answer[..2], [1, 1]);
    longer.node(1).propose(set("still alive", 1)).await.unwrap();
    longer.wait_converged().await;
}
