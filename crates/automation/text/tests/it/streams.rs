//! The result does not depend on how the input arrives, and the converter keeps little of it.

use std::cell::Cell;
use std::io::{self, Read, Write};

use flotilla_text::{Conversion, LineEnding, convert};
use proptest::prelude::*;
use proptest::sample::select;

use crate::{between, converted};

struct Pieces<'a>(&'a [u8], usize);

impl Read for Pieces<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(&mut buffer[..self.1])
    }
}

proptest! {
    #[test]
    fn the_size_of_chunks_changes_neither_results_nor_errors(
        text in "[a ä€😀\r\n\u{85}\u{1A}\u{FEFF}]{0,24}",
        from in select(vec!["utf8", "utf16", "utf16be"]),
        to in select(vec!["utf8", "utf16le", "1141"]),
        layout in 0..4,
        chunk_bytes in 1..6_usize,
    ) {
        let input = converted(between("utf8", from), text.as_bytes()).unwrap();
        let conversion = Conversion {
            line_endings: (layout == 1).then_some(LineEnding::CrLf),
            from_record_length: (layout == 2).then_some(4),
            to_record_length: (layout == 3).then_some(16),
            trims_padding: layout == 2,
            ..between(from, to)
        };
        let run = |chunk_bytes| {
            let mut output = Vec::new();
            let remarks = convert(&conversion, &mut Pieces(&input, chunk_bytes), &mut output);
            (remarks.map_err(|error| error.to_string()), output)
        };
        prop_assert_eq!(run(chunk_bytes), run(1000));
    }

    #[test]
    fn lines_survive_a_round_trip_through_records(text in "(([a ä€]{0,7}[aä€])?\n){0,9}") {
        let there = Conversion { to_record_length: Some(8), ..between("utf8", "1141") };
        let records = converted(there, text.as_bytes()).unwrap();
        prop_assert_eq!(records.len(), 8 * text.lines().count());
        let back = Conversion { from_record_length: Some(8), trims_padding: true, ..between("1141", "utf8") };
        prop_assert_eq!(converted(back, &records).unwrap(), text.into_bytes());
    }
}

/// Counts the bytes that are written, and checks that they arrive in small pieces.
struct Counter<'a>(&'a Cell<usize>);

impl Write for Counter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        assert!(bytes.len() < 128 << 10, "the converter has collected {} bytes", bytes.len());
        self.0.set(self.0.get() + bytes.len());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn neither_a_long_line_nor_much_padding_is_collected() {
    let one_line = Conversion { line_endings: Some(LineEnding::Nl), ..between("utf8", "037") };
    let padded = Conversion { to_record_length: Some(1 << 15), ..between("utf8", "037") };
    for (conversion, byte, count) in [(one_line, b'a', 1 << 20), (padded, b'\n', 32)] {
        let written = Cell::new(0);
        convert(&conversion, &mut io::repeat(byte).take(count), &mut Counter(&written)).unwrap();
        assert_eq!(written.get(), 1 << 20);
    }
}
