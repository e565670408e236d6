//! Trace ids, derived from the replicated state so that all nodes compute the same ids without communicating.

use std::fmt;

use flotilla_model::{BlobId, EventId};
use opentelemetry::{SpanId, TraceId};
use ring::digest::{Context, SHA256};

/// Domain separators for the id derivation. Changing them would split a file's trace between nodes with different versions.
const EVENT_CONTEXT: &[u8] = b"flotilla trace of an event 1";
const ROOT_CONTEXT: &[u8] = b"flotilla root span of a trace 1";

/// The trace of a file or an event. Its ids are computed on demand, so no hashing is done when tracing is off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Trace(Subject);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Subject {
    File(BlobId),
    Event { cluster_id: u128, event: EventId },
    Given { trace: u128, event: EventId },
}

impl Trace {
    /// The trace of a file, identified by its blob id. The node that accepts the upload generates that id.
    pub fn of_file(blob: BlobId) -> Self {
        Self(Subject::File(blob))
    }

    /// The trace of an event that an application has published. The cluster's id keeps the traces of different clusters distinct.
    pub fn of_event(cluster_id: u128, event: EventId) -> Self {
        Self(Subject::Event { cluster_id, event })
    }

    /// A trace that the publisher specified, in which this event may be one of many.
    pub fn given(trace: u128, event: EventId) -> Self {
        Self(Subject::Given { trace, event })
    }

    pub(crate) fn id(self) -> TraceId {
        match self.0 {
            Subject::File(blob) => TraceId::from(blob.0),
            Subject::Given { trace, .. } => TraceId::from(trace),
            Subject::Event { cluster_id, event } => {
                let digest = digest(EVENT_CONTEXT, &[&cluster_id.to_be_bytes(), &event.0.to_be_bytes()]);
                let mut id = [0; 16];
                id.copy_from_slice(&digest[..16]);
                TraceId::from_bytes(id)
            }
        }
    }

    /// The id of the root span, which is the ancestor of all other spans of the file or event.
    pub(crate) fn root(self) -> SpanId {
        let trace = self.id().to_bytes();
        let digest = match self.0 {
            Subject::Given { event, .. } => digest(ROOT_CONTEXT, &[&trace, &event.0.to_be_bytes()]),
            Subject::File(_) | Subject::Event { .. } => digest(ROOT_CONTEXT, &[&trace]),
        };
        let mut root = [0; 8];
        root.copy_from_slice(&digest[..8]);
        SpanId::from_bytes(root)
    }
}

/// Formats the id as 32 hexadecimal digits, as trace receivers show it.
impl fmt::Display for Trace {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.id().fmt(formatter)
    }
}

fn digest(context: &[u8], parts: &[&[u8]]) -> [u8; 32] {
    let mut hasher = Context::new(&SHA256);
    hasher.update(context);
    parts.iter().for_each(|part| hasher.update(part));
    let mut bytes = [0; 32];
    bytes.copy_from_slice(hasher.finish().as_ref());
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOB: BlobId = BlobId(0x0192_f3a4_b5c6_d7e8_f900_1122_3344_5566);

    #[test]
    fn the_trace_id_of_a_file_is_its_blob_id() {
        assert_eq!(Trace::of_file(BLOB).to_string(), "0192f3a4b5c6d7e8f900112233445566");
    }

    /// Nodes with different versions work in one cluster, so the derived ids must never change.
    #[test]
    fn derived_ids_are_stable() {
        assert_eq!(Trace::of_file(BLOB).root().to_string(), "1ffae447f45633d1");
        let event = Trace::of_event(7, EventId(42));
        assert_eq!(event.to_string(), "196436e28d11aa808eed7554fbf943f8");
        assert_eq!(event.root().to_string(), "04b4f6bb8c514647");
    }

    #[test]
    fn events_in_a_shared_trace_have_distinct_spans() {
        let [first, second] = [1, 2].map(|event| Trace::given(7, EventId(event)));
        assert_eq!(first.id(), second.id());
        assert_ne!(first.root(), second.root());
    }

    #[test]
    fn different_clusters_and_events_have_distinct_traces() {
        let ids = |cluster| (0..10).map(move |event| Trace::of_event(cluster, EventId(event)).id());
        let traces: std::collections::HashSet<_> = (0..10).flat_map(ids).collect();
        assert_eq!(traces.len(), 100);
    }
}
