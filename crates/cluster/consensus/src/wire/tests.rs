//! Valid messages round-trip; anything else is rejected without a panic.

use bytes::Bytes;
use flotilla_model::NodeId;
use openraft::raft::{AppendEntriesRequest, TransferLeaderError, TransferLeaderRequest, VoteRequest, VoteResponse};
use proptest::prelude::*;

use super::*;
use crate::types::{
    Entry, EntryPayload, LeaderId, Payload, PeerAddress, RaftMembership, SnapshotMeta, StoredMembership, TypeConfig,
    Vote, log_id,
};

const LEADER: NodeId = NodeId(3);

fn vote(term: u64) -> Vote {
    Vote { leader_id: LeaderId { term, voted_for: LEADER.0 }, committed: true }
}

fn sample() -> AppendEntriesRequest<TypeConfig> {
    let payload = |byte| EntryPayload::Normal(Payload(Bytes::from(vec![byte; 40]).into()));
    AppendEntriesRequest {
        vote: vote(5),
        prev_log_id: Some(log_id(4, 9)),
        leader_commit: Some(log_id(4, 8)),
        entries: vec![
            Entry { log_id: log_id(4, 10), payload: payload(1) },
            Entry { log_id: log_id(5, 11), payload: EntryPayload::Blank },
            Entry { log_id: log_id(5, 12), payload: EntryPayload::Membership(Default::default()) },
        ],
    }
}

fn encode(request: &AppendEntriesRequest<TypeConfig>) -> Bytes {
    encode_append(request).unwrap().concat().into()
}

fn decode(message: &Bytes) -> Result<AppendEntriesRequest<TypeConfig>, WireError> {
    let (kind, body) = accept_request(message)?;
    assert_eq!(kind, RequestKind::AppendEntries);
    decode_append(LEADER, body)
}

#[test]
fn append_entries_round_trips() {
    let request = sample();
    let decoded = decode(&encode(&request)).unwrap();
    assert_eq!(format!("{decoded:?}"), format!("{request:?}"));
    assert_eq!(decoded.entries, request.entries);
}

#[test]
fn only_small_payloads_are_copied_when_received() {
    for (length, is_copied) in [(40, true), (40_000, false)] {
        let mut request = sample();
        request.entries[0].payload = EntryPayload::Normal(Payload(Bytes::from(vec![1; length]).into()));
        let message = encode(&request);
        let decoded = decode(&message).unwrap();
        let EntryPayload::Normal(payload) = &decoded.entries[0].payload else { panic!("not a batch") };
        assert_eq!(!message.as_ptr_range().contains(&payload.0.joined().as_ptr()), is_copied, "{length}");
    }
}

#[test]
fn large_payloads_are_not_copied_when_sent() {
    let large = Bytes::from(vec![1; 40_000]);
    let mut request = sample();
    request.entries[0].payload = EntryPayload::Normal(Payload(large.clone().into()));
    let message = encode_append(&request).unwrap();
    assert!(message.iter().any(|piece| piece.as_ptr() == large.as_ptr()));
    assert_eq!(decode(&message.concat().into()).unwrap().entries, request.entries);
}

#[test]
fn a_truncated_message_is_rejected_at_any_length() {
    let message = encode(&sample());
    for length in 0..message.len() {
        assert!(decode(&message.slice(..length)).is_err(), "{length} bytes");
    }
    let longer = [&message[..], &[0]].concat().into();
    assert!(matches!(decode(&longer), Err(WireError::TrailingBytes { count: 1 })));
}

#[test]
fn messages_that_no_leader_would_send_are_rejected() {
    let refused = |change: fn(&mut AppendEntriesRequest<TypeConfig>)| {
        let mut request = sample();
        change(&mut request);
        decode(&encode(&request)).is_err()
    };
    assert!(!refused(|_| ()));
    assert!(refused(|request| request.vote.committed = false), "not elected");
    assert!(refused(|request| request.vote.leader_id.voted_for = 2), "in another's name");
    assert!(refused(|request| drop(request.entries.remove(1))), "a gap");
    assert!(refused(|request| request.entries[0].log_id = log_id(3, 10)), "a term that goes back");
    assert!(refused(|request| request.entries[2].log_id = log_id(6, 12)), "a term of the future");
    assert!(refused(|request| request.prev_log_id = None), "a gap at the head");
    assert!(refused(|request| request.prev_log_id = Some(log_id(4, u64::MAX))), "an index that overflows");
}

#[test]
fn snapshot_pieces_round_trip_and_bad_ones_are_rejected() {
    let piece =
        SnapshotPiece { vote: vote(2), id: 7, length: 100, offset: 90, bytes: Bytes::from_static(b"0123456789") };
    let decode = |bytes: Bytes| SnapshotPiece::decode(LEADER, accept_request(&bytes).unwrap().1);
    assert_eq!(decode(piece.encode()).unwrap(), piece);
    assert!(decode(SnapshotPiece { offset: 91, ..piece.clone() }.encode()).is_err());
    assert!(decode(SnapshotPiece { offset: u64::MAX, ..piece.clone() }.encode()).is_err());
    let mut flipped = piece.encode().to_vec();
    *flipped.last_mut().unwrap() ^= 1;
    assert!(matches!(decode(flipped.into()), Err(WireError::InvalidField { field: "checksum" })));
}

#[test]
fn impossible_follower_responses_are_rejected() {
    use AppendAnswer::{Conflict, PartialSuccess, Success};
    let id = |index| Some(log_id(3, index));
    for (answer, before, last, is_possible) in [
        (Success, None, id(7), true),
        (Conflict, id(5), id(7), true),
        (Conflict, None, id(7), false),
        (PartialSuccess(id(6)), id(5), id(7), true),
        (PartialSuccess(id(8)), id(5), id(7), false),
        (PartialSuccess(id(4)), id(5), id(7), false),
    ] {
        assert_eq!(answer.result(before, last).is_ok(), is_possible, "{answer:?} {before:?} {last:?}");
    }
}

/// Several bodies contain openraft's types, whose encoding a new version of the library may change.
#[test]
fn messages_keep_the_bytes_of_release_0_9() {
    fn check(body: impl serde::Serialize + std::fmt::Debug, expected: &[u8]) {
        assert_eq!(postcard::to_vec(&body).unwrap(), expected, "{body:?}");
    }
    let last = Some(log_id(4, 9));
    let candidate = Vote { committed: false, ..vote(5) };
    let candidacy = |leadership_transfer_from| {
        Candidacy::from(VoteRequest { vote: candidate, last_log_id: last, leadership_transfer_from })
    };
    check(candidacy(None), &[5, 1, 3, 0, 1, 4, 9, 0]);
    check(candidacy(Some(vote(4))), &[5, 1, 3, 0, 1, 4, 9, 1]);
    check(VoteResponse::<TypeConfig>::new(candidate, last, true), &[5, 1, 3, 0, 1, 1, 4, 9]);
    check(AppendAnswer::Success, &[0]);
    check(AppendAnswer::PartialSuccess(last), &[1, 1, 4, 9]);
    check(AppendAnswer::Conflict, &[2]);
    check(AppendAnswer::HigherVote(vote(5)), &[3, 5, 1, 3, 1]);
    check(SnapshotPieceAnswer::Finished(vote(5)), &[1, 5, 1, 3, 1]);
    check(TransferLeaderRequest::<TypeConfig>::new(vote(5), 2, last), &[5, 1, 3, 1, 2, 1, 4, 9]);
    let changed = TransferLeaderError::<TypeConfig>::VoteChanged { expected: vote(5), actual: vote(6) };
    check(changed, &[0, 5, 1, 3, 1, 6, 1, 3, 1]);
    check(TransferLeaderError::<TypeConfig>::LogNotFlushed { expected: last, actual: None }, &[1, 1, 4, 9, 0]);

    let address = PeerAddress { name: "n".to_owned(), address: "a".to_owned() };
    let membership = RaftMembership::new(vec![[2].into()], std::collections::BTreeMap::from([(2, address)])).unwrap();
    check(&membership, &[1, 1, 2, 1, 2, 1, b'n', 1, b'a']);
    let meta =
        SnapshotMeta { last_log_id: last, last_membership: StoredMembership::new(Some(log_id(1, 7)), membership) };
    check(meta, &[1, 4, 9, 1, 1, 7, 1, 1, 2, 1, 2, 1, b'n', 1, b'a', 0]);
}

#[test]
fn responses_are_distinguished_from_refusals() {
    let answered = answer(&7_u64).unwrap_or_else(refuse);
    assert_eq!(accept_answer::<u64>(&answered).unwrap(), 7);
    let refused = refuse(Refusal("not today".to_owned()));
    assert!(matches!(accept_answer::<u64>(&refused), Err(WireError::Refused { message }) if message == "not today"));
    let newer = Bytes::from_static(&[2, 0, 7]);
    assert!(matches!(accept_answer::<u64>(&newer), Err(WireError::UnknownVersion { found: 2 })));
    assert!(matches!(accept_request(&Bytes::from_static(&[1, 99])), Err(WireError::UnknownKind { found: 99 })));
    let long = Bytes::from(vec![1; MESSAGE_BYTES_MAX + 1]);
    assert!(matches!(accept_request(&long), Err(WireError::TooLong { .. })));
}

proptest! {
    #[test]
    fn garbage_never_causes_a_panic(bytes in proptest::collection::vec(any::<u8>(), 0..300), flip in any::<usize>()) {
        let garbage = Bytes::from(bytes);
        let _ = decode_append(LEADER, garbage.clone());
        let _ = SnapshotPiece::decode(LEADER, garbage.clone());
        let _ = accept_answer::<SnapshotPieceAnswer>(&garbage);
        let mut damaged = encode(&sample()).to_vec();
        let position = 2 + flip % (damaged.len() - 2);
        damaged[position] ^= 1 << (flip % 8);
        let _ = decode(&damaged.into());
    }
}
