//! Encoding of heartbeats: [`Heartbeat`] in postcard, followed by the fields that its serialization skips. Readers ignore trailing bytes.

use bytes::Bytes;
use flotilla_actors::ports::{Checkpoint, Heartbeat};
use flotilla_mesh::Refusal;

/// First byte of a heartbeat.
const FORMAT_VERSION: u8 = 1;
const CODE_MALFORMED: u16 = 400;

/// Worker stall, round-trip time to the majority, and clock.
type Further = (u64, Option<u64>, Option<u64>);
/// The age of the contact with a former primary, and whether the sender lacks a majority.
type Contacts = (Option<u64>, bool);

pub(super) fn encode(heartbeat: &Heartbeat) -> Result<Bytes, flotilla_model::PositionalWriteError> {
    let further: Further = (heartbeat.fitness.work_stalled_ms, heartbeat.majority_round_trip_us, heartbeat.unix_ms);
    let contacts: Contacts = (heartbeat.former_primary_age_ms, heartbeat.lacks_majority);
    postcard::serialize_with_flavor(&(heartbeat, further, heartbeat.current, contacts), vec![FORMAT_VERSION])
        .map(Bytes::from)
}

/// Decodes a heartbeat received on the liveness connection.
pub fn decode(bytes: &[u8]) -> Result<Heartbeat, Refusal> {
    let malformed = || Refusal::new(CODE_MALFORMED, "the heartbeat cannot be read");
    let Some((&FORMAT_VERSION, body)) = bytes.split_first() else { return Err(malformed()) };
    let ((mut heartbeat, further, current, contacts), _newer): ((Heartbeat, Further, Option<Checkpoint>, Contacts), _) =
        postcard::take_from_bytes(body).map_err(|_| malformed())?;
    (heartbeat.fitness.work_stalled_ms, heartbeat.majority_round_trip_us, heartbeat.unix_ms) = further;
    heartbeat.current = current;
    (heartbeat.former_primary_age_ms, heartbeat.lacks_majority) = contacts;
    Ok(heartbeat)
}

#[cfg(test)]
mod tests {
    use flotilla_actors::ports::Fitness;
    use flotilla_model::{NodeId, SessionId};

    use super::*;

    #[test]
    fn heartbeats_keep_their_encoding_and_may_grow() {
        let heartbeat = Heartbeat {
            node: NodeId(2),
            session: SessionId(7),
            term: 5,
            hears_primary: Some(NodeId(1)),
            last_log_index: 300,
            applied_index: 299,
            fitness: Fitness { disk_stalled_ms: 1, apply_lag: 2, draining: true, work_stalled_ms: 400 },
            checkpoint: None,
            parameters_index: 9,
            majority_round_trip_us: Some(300),
            unix_ms: Some(1_700_000_000_000),
            current: Some(Checkpoint { index: 299, digest: 7 }),
            former_primary_age_ms: Some(90),
            lacks_majority: true,
        };
        let mut bytes = encode(&heartbeat).unwrap().to_vec();
        // Fields: version, node, session, term, primary, last and applied index, stall, lag, draining, no checkpoint, parameters.
        let own_fields = [1, 2, 7, 5, 1, 1, 0xac, 2, 0xab, 2, 1, 2, 1, 0, 9];
        // Worker stall, round-trip time, clock.
        let further = [0x90, 3, 1, 0xac, 2, 1, 0x80, 0xd0, 0x95, 0xff, 0xbc, 0x31];
        let current = [1, 0xab, 2, 7];
        let contacts = [1, 90, 1];
        assert_eq!(bytes, [&own_fields[..], &further, &current, &contacts].concat());
        assert_eq!(decode(&bytes).unwrap(), heartbeat);
        bytes.extend_from_slice(b"of the future");
        assert_eq!(decode(&bytes).unwrap(), heartbeat);
        assert!(decode(&bytes[..9]).is_err());
        assert!(decode(&[]).is_err());
    }
}
