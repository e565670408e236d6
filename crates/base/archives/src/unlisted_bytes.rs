//! The bytes of a zip archive that belong to no listed entry. They are reported, and must not hide a file.
//!
//! Zip is read from its end, so a library sees only one of two joined archives, or an archive inside a truncated one.

use std::ops::Range;

use crate::{ArchiveError, blocks::Blocks};

const LOCAL_HEADER_BYTES: usize = 30;
const SCAN_BYTES: u64 = 64 << 10;
/// If splitting was enabled but the archive fits in one part, it begins with one of these markers (APPNOTE 8.5.3 and 8.5.4).
const SPLIT_MARKERS: [&[u8]; 2] = [b"PK\x07\x08", b"PK00"];
/// Self-extracting archives for Windows, Linux, shells and macOS.
const PROGRAMS: [&[u8]; 5] = [b"MZ", b"\x7fELF", b"#!", b"\xcf\xfa\xed\xfe", b"\xca\xfe\xba\xbe"];
const OTHER_ARCHIVES: [&[u8]; 3] = [b"\x1f\x8b\x08", b"\x28\xb5\x2f\xfd", b"BZh"];

/// Whether the byte is one that record padding or a text-mode transfer appends. 0x1a is the DOS end-of-file marker.
pub(crate) fn is_padding(byte: u8) -> bool {
    matches!(byte, 0 | 0x1a | b' ' | b'\t' | b'\r' | b'\n')
}

/// The positions of the parts of an archive.
pub(crate) struct ZipLayout {
    /// The ranges before the directory that no entry covers.
    pub gaps: Vec<Range<u64>>,
    /// The last header of the directory, or the end record of an empty archive.
    pub last_record: u64,
    /// Whether the directory's offsets are relative to the start of the file, as after `zip -A`.
    pub counts_prefix: bool,
}

impl ZipLayout {
    /// Returns a description of each kind of leftover bytes.
    pub(crate) fn check(self, input: &mut Blocks<'_>) -> Result<Vec<String>, ArchiveError> {
        let mut left_out = Vec::new();
        let mut unused_bytes = 0;
        for gap in self.gaps {
            let length = gap.end - gap.start;
            let is_blank = scan(input, &gap)?;
            if gap.start > 0 {
                unused_bytes += length;
                continue;
            }
            let start = input.bytes_at(0, length.min(4))?;
            if PROGRAMS.iter().any(|magic| start.starts_with(magic)) {
                left_out.push(format!("a program of {length} bytes before the archive"));
            } else if length == 4 && SPLIT_MARKERS.contains(&start.as_slice()) {
                continue;
            } else if is_blank || self.counts_prefix || start == "\u{feff}".as_bytes() {
                left_out.push(format!("{length} bytes before the archive"));
            } else {
                // This happens with a tar file or an email that ends with a zip archive.
                return Err(ArchiveError::LeadingData(length));
            }
        }
        left_out.extend((unused_bytes > 0).then(|| format!("{unused_bytes} unused bytes between the files")));
        let comment = comment(input, self.last_record)?;
        left_out.extend((!comment.is_empty()).then(|| "the comment of the archive".to_owned()));
        let tail = comment.end..input.length;
        if !tail.is_empty() {
            let kind = if scan(input, &tail)? { "of padding" } else { "after the archive" };
            left_out.push(format!("{} bytes {kind}", tail.end - tail.start));
        }
        Ok(left_out)
    }
}

/// A little-endian number; 0 beyond the end of `bytes`.
pub(crate) fn number(bytes: &[u8], at: usize, length: usize) -> u64 {
    let field = bytes.get(at..at + length).unwrap_or_default();
    field.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// Follows the records from the last directory header to the comment at the end of the archive (APPNOTE 4.3.12 to 4.3.16).
fn comment(input: &mut Blocks<'_>, mut position: u64) -> Result<Range<u64>, ArchiveError> {
    for magic in [b"PK\x01\x02", b"PK\x05\x05", b"PK\x06\x06", b"PK\x06\x07"] {
        let record = input.bytes_at(position, 46)?;
        let length = match magic[3] {
            _ if !record.starts_with(magic) => 0,
            2 => 46 + number(&record, 28, 2) + number(&record, 30, 2) + number(&record, 32, 2),
            5 => 6 + number(&record, 4, 2),
            6 => number(&record, 4, 8).saturating_add(12),
            _ => 20,
        };
        position = position.saturating_add(length);
    }
    let record = input.bytes_at(position, 22)?;
    if !record.starts_with(b"PK\x05\x06") {
        return Err(ArchiveError::damaged("its directory does not end where it should"));
    }
    Ok(position + 22..position + 22 + number(&record, 20, 2))
}

/// Returns whether the range is only padding. Fails if it contains a file.
fn scan(input: &mut Blocks<'_>, range: &Range<u64>) -> Result<bool, ArchiveError> {
    let mut is_blank = true;
    for start in range.clone().step_by(SCAN_BYTES as usize) {
        let bytes = input.bytes_at(start, (range.end - start).min(SCAN_BYTES + LOCAL_HEADER_BYTES as u64))?;
        let is_archive = start == range.start && OTHER_ARCHIVES.iter().any(|magic| bytes.starts_with(magic));
        if is_archive || bytes.windows(LOCAL_HEADER_BYTES).any(is_local_header) {
            return Err(ArchiveError::damaged("it has files that its directory does not list, as joined archives do"));
        }
        is_blank &= bytes.iter().all(|byte| is_padding(*byte));
    }
    Ok(is_blank)
}

/// The signature alone is not enough, because a self-extractor's code contains it too.
fn is_local_header(bytes: &[u8]) -> bool {
    bytes.starts_with(b"PK\x03\x04")
        && bytes[4] <= 63
        && number(bytes, 8, 2) <= 99
        && (1..=4096).contains(&number(bytes, 26, 2))
}
