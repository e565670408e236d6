//! The log on disk: segments with their frames and records, and the batches of commands in entries.
//!
//! The layouts are those of `segment.rs`, `frame.rs` and `record.rs` in `crates/cluster/consensus/src/log`.

use std::path::Path;

use flotilla_consensus::disk::Disk;
use flotilla_consensus::fuzzing::{decode_batch, encode_batch, open_log};
use flotilla_consensus::sim::SimDisk;

use super::mesh::MEMBERSHIP;
use crate::read_folder;

const GOLDEN_LOG: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../crates/cluster/consensus/tests/golden/log-v2");
const GOLDEN_COMMANDS: &str = include_str!("../../../../crates/cluster/model/tests/golden/commands-v1.txt");

const SEGMENT_HEADER_BYTES: usize = 64;
const FRAME_HEADER_BYTES: usize = 24;
const FRAME_MAGIC: [u8; 4] = 0x4652_4d31_u32.to_le_bytes();
const BLOCK_BYTES: usize = 4096;

/// A flag in the input's first byte. Unless it is set, checksums are recomputed after the mutation.
const KEEP_CHECKSUMS: u8 = 1;
const NO_MANIFEST: u8 = 2;

pub(super) fn segments() -> Vec<Vec<u8>> {
    let record = |kind: u8, term: u64, index: u64, payload: &[u8]| {
        let length = (17 + payload.len() as u32).to_le_bytes();
        [&length[..], &[0; 4], &[kind], &term.to_le_bytes(), &index.to_le_bytes(), payload].concat()
    };
    let frame = |number: u64, records: &[Vec<u8>]| {
        let [length, count] = [records.concat().len(), records.len()].map(|number| (number as u32).to_le_bytes());
        [&FRAME_MAGIC[..], &length, &number.to_le_bytes(), &count, &[0; 4], &records.concat()].concat()
    };
    let mut header = b"FLTLLOG\0\x02".to_vec();
    header.resize(SEGMENT_HEADER_BYTES, 0);
    let open = [
        header,
        frame(0, &[record(21, 1, 4, &[]), record(17, 2, 1, &[]), record(20, 1, 4, &[])]),
        frame(1, &[record(1, 2, 5, &[]), record(2, 2, 6, &[1, 1, 0, 7]), record(3, 2, 7, MEMBERSHIP)]),
        frame(2, &[record(18, 2, 6, &[]), record(19, 2, 6, &[]), record(16, 3, 2, &[]), record(1, 3, 7, &[])]),
    ]
    .concat();
    let sealed = [open.clone(), frame(3, &[record(20, 2, 6, &[]), record(22, 0, 0, &[])])].concat();
    let torn = [&open[..], &frame(3, &[record(2, 3, 8, &[7; 2000])])[..100]].concat();
    // Only the golden log's oldest segment is a complete log on its own.
    let (_, golden) = read_folder(Path::new(GOLDEN_LOG)).remove(0);
    [open, sealed, torn, golden].map(|segment| [vec![0], segment].concat()).into()
}

/// If the log opens, checks that each entry is at its index, and that reopening yields the same entries and truncates nothing more.
pub(super) fn check_segment(input: &[u8]) -> bool {
    let Some((mode, segment)) = input.split_first() else { return false };
    let mut segment = segment.to_vec();
    let written_bytes = segment.len();
    segment.resize(written_bytes.max(1).next_multiple_of(BLOCK_BYTES), 0);
    let number = 1_u64.to_le_bytes();
    if mode & KEEP_CHECKSUMS == 0 {
        segment[16..24].copy_from_slice(&number);
        repair_checksums(&mut segment[..written_bytes]);
    }
    let disk = SimDisk::new();
    write_file(&disk, "log-0000000000000001", &segment);
    if mode & NO_MANIFEST == 0 {
        write_file(&disk, "log-manifest", &[&number[..], &crc32fast::hash(&number).to_le_bytes()].concat());
    }
    let Some(log) = open_log(&disk) else { return false };
    assert_eq!(log.stored, log.held.clone().map(Some).collect::<Vec<_>>(), "an entry is held under another index");
    let again = open_log(&disk).expect("a recovered log opens again");
    assert_eq!((again.held, again.cut_bytes), (log.held, 0));
    true
}

pub(super) fn write_file(disk: &SimDisk, name: &str, bytes: &[u8]) {
    disk.create(name).and_then(|file| file.write_at(0, bytes)).expect("a disk without faults can be written");
}

/// Repairs the checksums of the header, the sector list, and the frames and their records, as far as the length fields allow.
fn repair_checksums(segment: &mut [u8]) -> Option<()> {
    let number = |bytes: &[u8], at: usize| Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?));
    let repair = |bytes: &mut [u8], covered: std::ops::Range<usize>, at: usize, salt: u32| {
        let mut hasher = crc32fast::Hasher::new_with_initial(salt);
        hasher.update(bytes.get(covered)?);
        *bytes.get_mut(at..)?.first_chunk_mut()? = hasher.finalize().to_le_bytes();
        Some(())
    };
    repair(segment, 0..60, 60, 0)?;
    let salt = number(segment, 12)?;
    let sectors = number(segment, 32)? as usize;
    let mut at = SEGMENT_HEADER_BYTES;
    if sectors > 0 {
        repair(segment, at..at + 4 * sectors, at + 4 * sectors, 0)?;
        at += 4 * sectors + 4;
    }
    while segment.get(at..)?.starts_with(&FRAME_MAGIC) {
        repair(segment, at..at + 20, at + 20, salt)?;
        let end = at + FRAME_HEADER_BYTES + number(segment, at + 4)? as usize;
        at += FRAME_HEADER_BYTES;
        while at < end {
            let record_end = at + 8 + number(segment, at)? as usize;
            repair(segment, at + 8..record_end, at + 4, 0)?;
            at = record_end;
        }
        at = end;
    }
    Some(())
}

/// A batch for each golden command that is not withdrawn, and a batch of several commands.
pub(super) fn batches() -> Vec<Vec<u8>> {
    let batch = |line: &str| {
        let command = line.split(' ').nth(1).and_then(|digits| hex::decode(digits).ok());
        [vec![1, 1], command.expect("a line has a name and a command")].concat()
    };
    let mut batches: Vec<_> =
        GOLDEN_COMMANDS.lines().map(batch).filter(|batch| decode_batch(batch).is_some()).collect();
    let several: Vec<_> = batches[..5].iter().filter_map(|batch| decode_batch(batch)).flatten().collect();
    batches.extend(encode_batch(&several));
    batches
}

/// Checks that accepted commands survive a round trip.
pub(super) fn check_batch(input: &[u8]) -> bool {
    let Some(commands) = decode_batch(input) else { return false };
    let encoded = encode_batch(&commands).expect("accepted commands can be written");
    assert_eq!(decode_batch(&encoded), Some(commands));
    true
}
