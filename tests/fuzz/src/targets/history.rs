//! Fuzzes the segments of the history. An input begins with a byte that selects the stream and the mode, and the number of records.

use flotilla_history::segment::{SegmentWriter, fuzzing};
use flotilla_model::{Record, Stream};

const GOLDEN: &str = include_str!("../../../../crates/cluster/history/tests/golden/segments-v1.txt");
/// The rest of the input is one block before compression, and not a whole segment.
const IS_BLOCK: u8 = 4;

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let of_line = |(stream, line): (Stream, &str)| {
        let segment = hex::decode(line).expect("the sample is hexadecimal");
        let records = fuzzing::read(stream, 1, segment.clone()).expect("the sample is a segment");
        let block = postcard::to_vec(&records[0]).expect("a record can be encoded");
        [[vec![stream as u8, 1], segment].concat(), [vec![stream as u8 | IS_BLOCK, 2], block.clone(), block].concat()]
    };
    Stream::ALL.into_iter().zip(GOLDEN.lines()).flat_map(of_line).collect()
}

/// Checks that accepted records are sorted, belong to the stream, and survive a round trip.
pub(super) fn check(input: &[u8]) -> bool {
    let [mode, count, rest @ ..] = input else { return false };
    let stream = Stream::ALL[usize::from(mode % IS_BLOCK)];
    let bytes = if mode & IS_BLOCK == 0 { Ok(rest.to_vec()) } else { fuzzing::with_block(stream, *count, rest) };
    let Ok(records) = bytes.and_then(|bytes| fuzzing::read(stream, *count, bytes)) else { return false };
    assert!(records.is_sorted_by_key(Record::key) && records.iter().all(|record| record.stream() == stream));
    let mut writer = SegmentWriter::new(stream);
    records.iter().for_each(|record| writer.push(record));
    let written = writer.finish().expect("accepted records can be written");
    assert_eq!(fuzzing::read(stream, *count, written.bytes).ok(), Some(records));
    true
}
