//! Repeated deliveries to shared folders. The first copy needs no fact, because no route shows in advance that it is owed.

use super::addressee::Addressee;
use super::fact::{FactKind, Handover, Occasion};
use super::plans::owed;
use super::recording::{is_recording, record};
use crate::ids::{Sha256, TransferId};
use crate::queue::EventRecord;
use crate::state::State;
use crate::transfers::DeliveryId;

/// Records that the step has put `file` into a shared folder that has had `earlier`, which is a twin or the file itself.
pub(crate) fn note_shared_repetition(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    file: TransferId,
    earlier: TransferId,
) {
    if !is_recording(state) {
        return;
    }
    let handover = Handover {
        run: event.id,
        id: DeliveryId { event: event.id, step, position: 0 },
        destination: Addressee::Mailbox,
        name: None,
        // The row supplies the checksum.
        sha256: Sha256([0; 32]),
        parts: 1,
        source: 0,
        twin: (earlier != file).then_some(earlier),
        is_fallback: false,
        may_be_known: false,
    };
    let plan = owed(event, Occasion::Selection, vec![(step, Addressee::Mailbox)]);
    record(state, vec![(vec![file], plan), (vec![file], FactKind::Arrived(Box::new(handover)))]);
}
