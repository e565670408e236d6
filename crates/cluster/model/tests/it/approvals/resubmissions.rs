//! A request to resubmit an old transfer carries its row, which must not replace a later version.

use flotilla_model::*;

use super::{approve, guarded, held};
use crate::automation::apply;
use crate::common::{CREATED_MS, claimed, ended, set, stored};
use crate::history::{begin, segment};

#[test]
fn a_request_is_stale_if_any_segment_may_have_a_later_version_of_its_transfer() {
    for (touched_ms, is_current) in [(CREATED_MS, true), (CREATED_MS + 20_000, false)] {
        let mut state = guarded(&[ChangeKind::Resubmissions]);
        apply(&mut state, [begin(), set(parameter_names::MAX_TRANSFERS, 1)]);
        for blob in 1..6 {
            apply(&mut state, [stored("a", &blob.to_string(), blob, 1)]);
            let event = claimed(&mut state, 1, 1)[0];
            ended(&mut state, event, WorkEnd::Done);
        }
        let transfer = TransferId(2);
        let archived = Vec::new();
        let node = NodeId(1);
        let recorded = Some(Box::new(state.history.unwritten_transfer(transfer).unwrap().clone()));
        let resubmit = Command::Queue(ResubmitTransfer { transfer, archived, recorded, node, now_ms: CREATED_MS });
        let request = held(&mut state, "olga", &resubmit);
        for (number, at_ms) in [(1, CREATED_MS), (2, touched_ms), (3, CREATED_MS)] {
            apply(&mut state, [segment(Stream::Transfers, number, 90 + u128::from(number), SegmentStep::Whole, at_ms)]);
        }
        let decision = approve(&mut state, "bob", request);
        assert_eq!(state.queue.events().len(), usize::from(is_current), "{decision:?}");
    }
}
