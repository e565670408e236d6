//! Snapshots: the encoded state, and the file around it.

use std::path::Path;
use std::sync::Arc;

use flotilla_consensus::fuzzing::read_snapshot_file;
use flotilla_consensus::sim::SimDisk;
use flotilla_model::{SnapshotError, State};

use super::log::write_file;
use super::mesh::MEMBERSHIP;
use crate::read_folder;

const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../crates/cluster/model/tests/golden");
/// Larger samples would slow down each run of `snapshot-file`, and the `snapshot` target already covers them.
const SMALL_BYTES: usize = 8 << 10;

/// The golden sample of each version.
pub(super) fn states() -> Vec<Vec<u8>> {
    let is_snapshot =
        |path: &Path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("snapshot-"));
    read_folder(Path::new(GOLDEN)).into_iter().filter(|(path, _)| is_snapshot(path)).map(|(_, bytes)| bytes).collect()
}

/// Checks that an accepted state survives a round trip with the same digest.
pub(super) fn check_state(input: &[u8]) -> bool {
    let Some((_, state)) = decode_with_repaired_digest(input) else { return false };
    let again = State::decode_snapshot(&mut encode(&state).as_slice()).expect("an accepted state can be read again");
    assert_eq!(again.digest(), state.digest());
    true
}

/// Returns the decoded state, and the input with its digest corrected to match.
fn decode_with_repaired_digest(input: &[u8]) -> Option<(Vec<u8>, State)> {
    let mut rest = input;
    match State::decode_snapshot(&mut rest) {
        Ok(state) => Some((input.to_vec(), state)),
        Err(SnapshotError::Digest { actual, .. }) => {
            let repaired = [&input[..input.len() - rest.len() - 8], &actual.to_le_bytes()].concat();
            let state = State::decode_snapshot(&mut repaired.as_slice());
            assert!(!matches!(state, Err(SnapshotError::Digest { .. })), "the same rows have two digests");
            Some((repaired, state.ok()?))
        }
        Err(_) => None,
    }
}

fn encode(state: &State) -> Vec<u8> {
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).expect("an accepted state can be written");
    bytes
}

/// Files without their checksum, which the check adds.
pub(super) fn files() -> Vec<Vec<u8>> {
    // The last log entry, the membership's log entry, the membership, and an empty id.
    let meta = [&[1, 2, 9, 1, 1, 3][..], MEMBERSHIP, &[0]].concat();
    let head = [&b"FLTLSNP\0\x01\0"[..], &(meta.len() as u32).to_le_bytes(), &meta].concat();
    states()
        .into_iter()
        .filter(|state| state.len() <= SMALL_BYTES)
        .map(|state| [head.clone(), state].concat())
        .collect()
}

/// Checks that the state is the same whether its event data stays in the file or is read into memory, and that a wrong checksum is
/// rejected.
pub(super) fn check_file(input: &[u8]) -> bool {
    let meta_bytes = input.get(10..).and_then(<[u8]>::first_chunk).map_or(0, |length| u32::from_le_bytes(*length));
    let (head, rest) = input.split_at(input.len().min(14 + meta_bytes as usize));
    let in_memory = decode_with_repaired_digest(rest);
    let contents = [head, in_memory.as_ref().map_or(rest, |(repaired, _)| repaired)].concat();
    let read = |checksum: u32| {
        let disk = SimDisk::new();
        write_file(&disk, "snapshot", &[&contents[..], &checksum.to_le_bytes()].concat());
        read_snapshot_file(Arc::new(disk), "snapshot")
    };
    let checksum = crc32fast::hash(&contents);
    let Some(from_file) = read(checksum) else { return false };
    let (_, in_memory) = in_memory.expect("a state that is accepted in a file is accepted in memory");
    assert!(encode(&from_file) == encode(&in_memory), "the state from the file differs");
    assert!(read(!checksum).is_none(), "a wrong checksum is accepted");
    true
}
