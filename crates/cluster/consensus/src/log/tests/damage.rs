//! A damaged log is rejected with an error that names the file and the offset.

use std::sync::Arc;

use openraft::storage::RaftLogStorage;

use super::{SETTINGS, append, append_range, entries, entry, last, open, sized_entry, vote};
use crate::disk::{BLOCK_BYTES, Disk, read_all};
use crate::log::LogError;
use crate::log::frame::FrameHeader;
use crate::log::segment::{MANIFEST_NAME, SegmentHeader, segment_name, segment_number};
use crate::sim::{DiskFaults, SimDisk};
use crate::types::log_id;

fn segments(disk: &SimDisk) -> Vec<String> {
    disk.list().unwrap().into_iter().filter(|name| segment_number(name).is_some()).collect()
}

fn used_bytes(disk: &SimDisk, name: &str) -> usize {
    let bytes = read_all(disk.open(name).unwrap().as_ref()).unwrap();
    bytes.iter().rposition(|byte| *byte != 0).unwrap()
}

async fn filled(disk: &Arc<SimDisk>, count: u64) {
    let mut log = open(disk).unwrap();
    log.save_vote(&vote(1)).await.unwrap();
    append_range(&mut log, 1, 0..count).await;
    log.close().await.unwrap();
}

fn refuses_each_flipped_bit(disk: &Arc<SimDisk>, name: &str, positions: impl Iterator<Item = usize>) {
    for position in positions {
        disk.damage(name, |bytes| bytes[position] ^= 0x10).unwrap();
        match open(disk).map(|_| ()) {
            Err(LogError::Corrupt { file, offset, .. }) => {
                assert_eq!(file, name);
                assert!(offset as usize <= position, "offset {offset}, damage at {position}");
            }
            other => panic!("damage at {position}: {other:?}"),
        }
        disk.damage(name, |bytes| bytes[position] ^= 0x10).unwrap();
    }
}

#[tokio::test]
async fn a_flipped_bit_in_the_middle_of_the_log_is_rejected() {
    let disk = Arc::new(SimDisk::new());
    filled(&disk, 20).await;
    let name = segment_name(1);
    let used = used_bytes(&disk, &name);
    refuses_each_flipped_bit(&disk, &name, (0..used).step_by(41));
    assert_eq!(entries(&open(&disk).unwrap()).await.len(), 20);
}

/// Creates a log whose newest segment reuses an old file, and returns that segment's name and header.
pub(super) async fn filled_over_used(disk: &Arc<SimDisk>) -> (String, SegmentHeader) {
    let mut log = open(disk).unwrap();
    append_range(&mut log, 1, 0..300).await;
    log.purge(log_id(1, 290)).await.unwrap();
    // Advance by two segments, because the next one was prepared before any could be reused.
    let mut next = 300;
    let found = loop {
        append_range(&mut log, 1, next..next + 1).await;
        next += 1;
        let name = segments(disk).pop().unwrap();
        let bytes = read_all(disk.open(&name).unwrap().as_ref()).unwrap();
        let header = SegmentHeader::decode(&bytes, &name).unwrap();
        if header.sectors > 0 {
            break (name, header);
        }
    };
    append_range(&mut log, 1, next..next + 10).await;
    log.close().await.unwrap();
    found
}

#[tokio::test]
async fn a_flipped_bit_in_a_reused_segment_is_rejected() {
    let disk = Arc::new(SimDisk::new());
    let (name, header) = filled_over_used(&disk).await;
    let log = open(&disk).unwrap();
    let kept = entries(&log).await;
    log.close().await.unwrap();
    let end = {
        let bytes = bytes::Bytes::from(read_all(disk.open(&name).unwrap().as_ref()).unwrap());
        let mut end = header.frames_start();
        while let Some(frame) = FrameHeader::decode(&bytes, end, header.salt) {
            end = frame.end(end);
        }
        end
    };
    assert!(end > header.frames_start() + 1000);
    refuses_each_flipped_bit(&disk, &name, (0..end).step_by(7));
    // Leftover bytes of the file's previous segment are ignored.
    disk.damage(&name, |bytes| bytes[end.next_multiple_of(BLOCK_BYTES)..].fill(0x10)).unwrap();
    assert_eq!(entries(&open(&disk).unwrap()).await, kept);
}

/// Truncates each segment to each of these lengths. Negative lengths count from the end.
fn refuses_other_lengths(disk: &Arc<SimDisk>, lengths: &[i64]) {
    for name in segments(disk) {
        let whole = read_all(disk.open(&name).unwrap().as_ref()).unwrap();
        let used = used_bytes(disk, &name) as i64 + 1;
        for length in
            lengths.iter().copied().chain([used, used - 100, (used as usize).next_multiple_of(BLOCK_BYTES) as i64])
        {
            let length = if length < 0 { whole.len() as i64 + length } else { length };
            if length == whole.len() as i64 {
                continue;
            }
            disk.damage(&name, |bytes| bytes.resize(length as usize, 0)).unwrap();
            match open(disk).map(|_| ()) {
                Err(LogError::Corrupt { file, .. }) => assert_eq!(file, name, "cut to {length}"),
                other => panic!("{name} cut to {length} of {}: {other:?}", whole.len()),
            }
            disk.damage(&name, |bytes| bytes.clone_from(&whole)).unwrap();
        }
    }
    open(disk).unwrap();
}

#[tokio::test]
async fn a_segment_whose_length_has_changed_is_rejected() {
    let lengths = [0, 30, 64, 500, 4096, -4096, -1, 9 << 10];
    let disk = Arc::new(SimDisk::new());
    filled(&disk, 200).await;
    refuses_other_lengths(&disk, &lengths);
    let disk = Arc::new(SimDisk::new());
    filled_over_used(&disk).await;
    refuses_other_lengths(&disk, &lengths);
}

#[tokio::test]
async fn an_oversized_frame_gets_a_longer_segment() {
    let disk = Arc::new(SimDisk::new());
    let mut log = open(&disk).unwrap();
    append_range(&mut log, 1, 0..3).await;
    append(&mut log, vec![sized_entry(1, 3, 50_000)]).await.unwrap();
    append_range(&mut log, 1, 4..200).await;
    log.purge(log_id(1, 150)).await.unwrap();
    append_range(&mut log, 1, 200..300).await;
    append(&mut log, vec![sized_entry(1, 300, 50_000)]).await.unwrap();
    append_range(&mut log, 1, 301..303).await;
    log.close().await.unwrap();
    refuses_other_lengths(&disk, &[-1, 8192]);
    assert_eq!(entries(&open(&disk).unwrap()).await.len(), 152);
}

#[tokio::test]
async fn missing_records_are_reported_as_damage_after_a_clean_close() {
    let disk = Arc::new(SimDisk::new());
    filled(&disk, 20).await;
    let name = segment_name(1);
    let used = used_bytes(&disk, &name);
    // This looks like a torn write, but there was no crash.
    disk.damage(&name, |bytes| bytes[used - 100..].fill(0)).unwrap();
    assert!(matches!(open(&disk), Err(LogError::Corrupt { file, .. }) if file == name));
}

#[tokio::test]
async fn a_missing_manifest_is_refused() {
    let disk = Arc::new(SimDisk::new());
    filled(&disk, 200).await;
    disk.remove(MANIFEST_NAME).unwrap();
    assert!(matches!(open(&disk), Err(LogError::MissingSegment { file }) if file == MANIFEST_NAME));
}

#[tokio::test]
async fn a_flipped_bit_in_an_earlier_segment_is_refused() {
    let disk = Arc::new(SimDisk::new());
    filled(&disk, 200).await;
    assert!(segments(&disk).len() > 2);
    let name = segment_name(1);
    let used = used_bytes(&disk, &name);
    disk.damage(&name, |bytes| bytes[used - 3] ^= 1).unwrap();
    assert!(matches!(open(&disk), Err(LogError::Corrupt { file, .. }) if file == name));
}

#[tokio::test]
async fn any_missing_segment_is_refused() {
    let disk = Arc::new(SimDisk::new());
    filled(&disk, 200).await;
    let names = segments(&disk);
    assert!(names.len() > 3);
    for name in &names {
        let copy = read_all(disk.open(name).unwrap().as_ref()).unwrap();
        disk.remove(name).unwrap();
        match open(&disk).map(|_| ()) {
            Err(LogError::MissingSegment { file }) => assert_eq!(file, *name),
            Err(LogError::MissingEntries { expected: 0, found }) => assert!(found > 0 && *name == names[0]),
            other => panic!("{name} missing: {other:?}"),
        }
        disk.create(name).unwrap().write_at(0, &copy).unwrap();
    }
    for name in &names {
        disk.remove(name).unwrap();
    }
    assert!(matches!(open(&disk), Err(LogError::MissingSegment { .. })), "all segments missing");
}

#[tokio::test]
async fn a_torn_tail_is_truncated_and_writing_continues() {
    let disk = Arc::new(SimDisk::new());
    filled(&disk, 5).await;
    let name = segment_name(1);
    let before = used_bytes(&disk, &name);
    let mut log = open(&disk).unwrap();
    append(&mut log, vec![sized_entry(1, 5, 3000)]).await.unwrap();
    disk.crash();
    drop(log);
    disk.damage(&name, |bytes| bytes[before + 1500..].fill(0)).unwrap();

    let (mut log, cut_bytes) = super::LogStore::open(Arc::clone(&disk) as Arc<dyn Disk>, SETTINGS).unwrap();
    assert!((1000..2000).contains(&cut_bytes), "{cut_bytes}");
    assert_eq!(entries(&log).await.len(), 5);
    append_range(&mut log, 2, 5..9).await;
    log.close().await.unwrap();
    let log = open(&disk).unwrap();
    assert_eq!(entries(&log).await[5..], [entry(2, 5), entry(2, 6), entry(2, 7), entry(2, 8)]);
}

#[tokio::test]
async fn entries_are_not_committed_if_the_first_write_to_a_segment_is_torn() {
    let disk = Arc::new(SimDisk::new());
    let mut log = open(&disk).unwrap();
    let mut manifest = Vec::new();
    for index in 0..3 {
        manifest = if index > 0 { read_all(disk.open(MANIFEST_NAME).unwrap().as_ref()).unwrap() } else { manifest };
        // The other nodes have committed the entry by the time it is written here.
        log.save_committed(Some(log_id(1, index))).await.unwrap();
        append(&mut log, vec![sized_entry(1, index, 3000)]).await.unwrap();
    }
    // Simulate a crash during the third write.
    disk.crash();
    drop(log);
    disk.damage(MANIFEST_NAME, |bytes| *bytes = manifest).unwrap();
    let name = segment_name(2);
    let used = used_bytes(&disk, &name);
    disk.damage(&name, |bytes| bytes[used - 1500..].fill(0)).unwrap();

    let mut log = open(&disk).unwrap();
    assert_eq!(last(&mut log).await, Some(log_id(1, 1)));
    assert_eq!(log.read_committed().await.unwrap(), Some(log_id(1, 1)));
}

#[tokio::test]
async fn writes_fail_on_a_full_disk_without_losing_data() {
    let disk = Arc::new(SimDisk::new());
    let mut log = open(&disk).unwrap();
    append_range(&mut log, 1, 0..10).await;
    disk.set_faults(DiskFaults { capacity_bytes: Some(20 << 10), ..DiskFaults::default() });
    let mut acknowledged = 10;
    let error = loop {
        match append(&mut log, vec![entry(1, acknowledged)]).await {
            Ok(()) => acknowledged += 1,
            Err(error) => break error,
        }
    };
    assert!(error.to_string().contains("cannot be written"), "{error}");
    assert!(log.failure().is_some());
    disk.set_faults(DiskFaults::default());
    append(&mut log, vec![entry(1, acknowledged + 1)]).await.unwrap_err();
    assert!(log.close().await.is_err(), "a log that failed stays failed");

    let log = open(&disk).unwrap();
    let kept = entries(&log).await;
    assert_eq!(kept.len() as u64, acknowledged);
    assert!(kept.iter().enumerate().all(|(index, kept)| *kept == entry(1, index as u64)));
}

#[tokio::test]
async fn nothing_is_acknowledged_after_a_failed_sync() {
    let disk = Arc::new(SimDisk::new());
    let mut log = open(&disk).unwrap();
    append_range(&mut log, 1, 0..3).await;
    disk.set_faults(DiskFaults { fail_syncs: true, ..DiskFaults::default() });
    append(&mut log, vec![entry(1, 3)]).await.unwrap_err();
    log.save_vote(&vote(9)).await.unwrap_err();
}
