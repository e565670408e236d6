//! Segments: the files of the log.
//!
//! Before a segment is used, it is either zeroed and synced, or its head records the file's previous contents (`spare_segment`, `sectors`). Either
//! way a torn write can be recognized. The manifest names the newest segment that may hold acknowledged records, so that its loss is
//! detected.

use std::io;

use super::LogError;
use super::record::{read_u32, read_u64};
use super::sectors::{SECTOR_BYTES, Sectors};
use crate::disk::{BLOCK_BYTES, Disk, read_all, replace_file};

pub(super) const SEGMENT_HEADER_BYTES: usize = 64;
/// The name of the file that is being prepared as the next segment.
pub(super) const SPARE_NAME: &str = "log-spare";
const USED_PREFIX: &str = "log-used-";
pub(super) const MANIFEST_NAME: &str = "log-manifest";
const END_NAME: &str = "log-end";
const MAGIC: [u8; 8] = *b"FLTLLOG\0";
const VERSION: u16 = 2;

pub(super) fn segment_name(number: u64) -> String {
    format!("log-{number:016x}")
}

pub(super) fn segment_number(name: &str) -> Option<u64> {
    let digits = name.strip_prefix("log-")?;
    if digits.len() == 16 { u64::from_str_radix(digits, 16).ok() } else { None }
}

/// A segment's header: magic, version u16, 2 unused bytes, salt u32, number u64, first frame u64, sector count u32, file length u64, unused
/// bytes, crc32 u32. It is followed by the checksums of the sectors' previous contents, and then by the frames.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct SegmentHeader {
    pub(super) number: u64,
    pub(super) salt: u32,
    pub(super) first_frame: u64,
    /// The number of sector checksums; 0 if the file was zeroed.
    pub(super) sectors: u32,
    /// The file's length, which is fixed before the segment is used. 0 in files from early builds, which did not record the length and let
    /// segments grow.
    pub(super) file_bytes: u64,
}

impl SegmentHeader {
    pub(super) fn encode(&self) -> [u8; SEGMENT_HEADER_BYTES] {
        let mut bytes = [0; SEGMENT_HEADER_BYTES];
        bytes[0..8].copy_from_slice(&MAGIC);
        bytes[8..10].copy_from_slice(&VERSION.to_le_bytes());
        bytes[12..16].copy_from_slice(&self.salt.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.number.to_le_bytes());
        bytes[24..32].copy_from_slice(&self.first_frame.to_le_bytes());
        bytes[32..36].copy_from_slice(&self.sectors.to_le_bytes());
        bytes[36..44].copy_from_slice(&self.file_bytes.to_le_bytes());
        let checksum = crc32fast::hash(&bytes[..60]);
        bytes[60..64].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    pub(super) fn decode(bytes: &[u8], file: &str) -> Result<Self, LogError> {
        let corrupt = |reason| LogError::Corrupt { file: file.to_owned(), offset: 0, reason };
        let bytes = bytes.get(..SEGMENT_HEADER_BYTES).ok_or_else(|| corrupt("shorter than a header"))?;
        if bytes[..8] != MAGIC || crc32fast::hash(&bytes[..60]) != read_u32(bytes, 60) {
            return Err(corrupt("bad header"));
        }
        let found = u16::from_le_bytes([bytes[8], bytes[9]]);
        if found != VERSION {
            return Err(LogError::UnknownVersion { file: file.to_owned(), found, known: VERSION });
        }
        Ok(Self {
            salt: read_u32(bytes, 12),
            number: read_u64(bytes, 16),
            first_frame: read_u64(bytes, 24),
            sectors: read_u32(bytes, 32),
            file_bytes: read_u64(bytes, 36),
        })
    }

    /// Rejects a file whose length has changed since its creation, because the lost part may have been acknowledged. `shortest` is the
    /// minimum length of a new segment.
    pub(super) fn check_length(&self, found: u64, shortest: u64, file: &str) -> Result<(), LogError> {
        let is_whole = match self.file_bytes {
            0 => {
                let expected = shortest.max(u64::from(self.sectors) * SECTOR_BYTES as u64);
                found >= expected && found.is_multiple_of(BLOCK_BYTES as u64)
            }
            expected => found == expected,
        };
        let reason = "the file's length has changed since it was created";
        if is_whole { Ok(()) } else { Err(LogError::Corrupt { file: file.to_owned(), offset: found, reason }) }
    }

    /// Where the first frame begins.
    pub(super) fn frames_start(&self) -> usize {
        SEGMENT_HEADER_BYTES + Sectors::stored_bytes(self.sectors)
    }

    /// The sector checksums of this segment's file before it was reused; `None` if the file held zeros.
    pub(super) fn before(&self, bytes: &[u8], file: &str) -> Result<Option<Sectors>, LogError> {
        if self.sectors == 0 {
            return Ok(None);
        }
        let stored = bytes.get(SEGMENT_HEADER_BYTES..self.frames_start()).and_then(Sectors::decode);
        let corrupt = || LogError::Corrupt {
            file: file.to_owned(),
            offset: SEGMENT_HEADER_BYTES as u64,
            reason: "bad checksums of the file's previous contents",
        };
        stored.map(Some).ok_or_else(corrupt)
    }
}

/// The file name of an old segment that is kept for reuse.
pub(super) fn used_name(number: u64) -> String {
    format!("{USED_PREFIX}{number:016x}")
}

/// Whether a file is an old segment that is kept for reuse.
pub(super) fn is_used(name: &str) -> bool {
    name.starts_with(USED_PREFIX)
}

/// Metadata about the log, stored outside its segments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Manifest {
    /// The newest segment that may hold acknowledged records.
    pub(super) newest: u64,
    /// The number of durable frames when the log was closed with this segment as the newest; 0 if unknown.
    pub(super) frames: u64,
}

/// Encoding: newest segment u64, crc32 u32. The first release reads this file too.
pub(super) fn write_manifest(disk: &dyn Disk, newest: u64) -> io::Result<()> {
    replace_file(disk, MANIFEST_NAME, &with_checksum(newest.to_le_bytes().to_vec()))
}

/// Records where a closed log ends, in a separate file that the first release ignores. Encoding: newest segment u64, frame count u64, crc32
/// u32.
pub(super) fn write_end(disk: &dyn Disk, end: Manifest) -> io::Result<()> {
    replace_file(disk, END_NAME, &with_checksum([end.newest, end.frames].map(u64::to_le_bytes).concat()))
}

fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    let checksum = crc32fast::hash(&bytes);
    bytes.extend_from_slice(&checksum.to_le_bytes());
    bytes
}

/// Returns `None` if no log was ever created.
pub(super) fn read_manifest(disk: &dyn Disk) -> Result<Option<Manifest>, LogError> {
    let Some(manifest) = read_known(disk, MANIFEST_NAME)? else { return Ok(None) };
    // Ignore the end marker if newer segments have since been started by a release that does not write it.
    let end = read_known(disk, END_NAME)?.filter(|end| end.newest == manifest.newest);
    Ok(Some(Manifest { frames: end.map_or(0, |end| end.frames).max(manifest.frames), ..manifest }))
}

/// Reads either encoding, because early builds of 0.2 wrote the longer one into the manifest.
fn read_known(disk: &dyn Disk, name: &str) -> Result<Option<Manifest>, LogError> {
    let file = match disk.open(name) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(LogError::io("open", name)(error)),
    };
    let bytes = read_all(file.as_ref()).map_err(LogError::io("read", name))?;
    let fields = bytes.len().saturating_sub(4);
    if ![8, 16].contains(&fields) || crc32fast::hash(&bytes[..fields]) != read_u32(&bytes, fields) {
        return Err(LogError::Corrupt { file: name.to_owned(), offset: 0, reason: "bad checksum" });
    }
    let frames = if fields == 16 { read_u64(&bytes, 8) } else { 0 };
    Ok(Some(Manifest { newest: read_u64(&bytes, 0), frames }))
}
