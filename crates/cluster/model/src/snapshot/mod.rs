//! The snapshot encoding of the state: a version, the header, each table row by row, and the digest.
//!
//! This program writes the version that belongs to the cluster's formats, and reads all versions since 9. See `docs/design/stored-rows.md`.
//!
//! | file | subject |
//! |---|---|
//! | `part` | the declaration of a table: how it is written, read, digested and checked |
//! | `order` | the list of all parts, and the digest over them |
//! | `tables` | the encodings of tables |
//! | `folders` | the encoding of the trees of files |
//! | `rows` | the bytes of rows |

mod folders;
mod order;
mod part;
mod rows;
mod tables;

use std::cmp::Ordering;
use std::io::{self, Read, Write};

use crate::formats::Release;
use crate::named::NamedError;
use crate::state::State;

use crate::payload::Payload;
pub(crate) use folders::TreeBuilder;
use order::PARTS;
pub(crate) use part::{Part, table_part};
pub(crate) use rows::{Reader, Writer};
use tables::NAMED_SINCE;
pub(crate) use tables::skip_past;

/// Incremented when the format changes. All formats back to the oldest version stay readable.
const VERSION: u32 = 43;
/// The version of the previous release.
const PREVIOUS_VERSION: u32 = 32;
/// The last version with outdated formats. A state keeps it until they are raised, because starting nodes judge by the version.
pub(crate) const OUTDATED_VERSION: u32 = 24;
const OLDEST_VERSION: u32 = 9;

/// Why a snapshot could not be written or read.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    #[error("reading or writing the snapshot failed")]
    Io(#[from] io::Error),
    #[error("this is not a snapshot of a Flotilla state")]
    NoSnapshot,
    #[error("the snapshot has version {0}, but this program reads versions {OLDEST_VERSION} to {VERSION}")]
    Version(u32),
    #[error("the snapshot has version {0}, but its cluster has earlier formats: it is damaged")]
    Formats(u32),
    #[error("a row of {0} bytes is too long for a snapshot")]
    RowTooLong(usize),
    #[error("a row could not be read: the snapshot is damaged")]
    Row(#[source] crate::PositionalReadError),
    #[error("a row could not be written")]
    UnwritableRow(#[source] crate::PositionalWriteError),
    #[error("a row with named fields could not be written or read")]
    Named(#[from] NamedError),
    #[error("a row refers to {0} that the snapshot does not contain: the snapshot is damaged")]
    Reference(&'static str),
    #[error("the digest is {actual:016x}, but the snapshot records {expected:016x}: it is damaged")]
    Digest { expected: u64, actual: u64 },
}

/// Called for each event's data and each carried blob right after its row is written or read. The second argument is the distance from the
/// start of the data to the current end of the stream.
pub type PlacePayload<'a> = dyn FnMut(&Payload, usize) + 'a;

impl State {
    /// Writes the whole state. Can run on a clone while the original keeps changing.
    pub fn encode_snapshot(&self, writer: &mut dyn Write) -> Result<(), SnapshotError> {
        self.encode_snapshot_placing(writer, &mut |_, _| ())
    }

    /// Like [`State::encode_snapshot`], but reports the location of event data to `place`.
    pub fn encode_snapshot_placing(
        &self,
        writer: &mut dyn Write,
        place: &mut PlacePayload<'_>,
    ) -> Result<(), SnapshotError> {
        let version = version_of(self.formats());
        let mut writer = Writer::begin(writer, version, place)?;
        if version < NAMED_SINCE {
            writer.row(&self.header)?;
        } else {
            writer.named_row(&(), &self.header)?;
        }
        parts_of(version).try_for_each(|part| (part.write)(self, &mut writer))?;
        writer.count(self.digest())
    }

    /// Reads what [`State::encode_snapshot`] wrote, and checks its digest. For tests: real nodes also need the location of event data.
    pub fn decode_snapshot(reader: &mut dyn Read) -> Result<Self, SnapshotError> {
        Self::decode_snapshot_placing(reader, &mut |_, _| ())
    }

    /// Like [`State::decode_snapshot`], but reports the location of event data to `place`.
    pub fn decode_snapshot_placing(reader: &mut dyn Read, place: &mut PlacePayload<'_>) -> Result<Self, SnapshotError> {
        Self::decode_snapshot_sharing(reader, place, &Self::default())
    }

    /// Like [`State::decode_snapshot_placing`], for a node that still has an `earlier` state. The result is the same, but files, blobs and
    /// objects that have not changed take no further memory.
    pub fn decode_snapshot_sharing(
        reader: &mut dyn Read,
        place: &mut PlacePayload<'_>,
        earlier: &Self,
    ) -> Result<Self, SnapshotError> {
        let mut reader = Reader::begin(reader, place)?;
        // Older versions may lack a part that would correct the earlier rows.
        if reader.version >= OUTDATED_VERSION {
            *reader.earlier = earlier.clone();
        }
        let mut state = read_parts(&mut reader, true)?;
        let expected = reader.count()?;
        let actual = state.digest();
        match reader.version {
            // Version 9 may come from a release whose digest covered different tables. The file has its own checksum.
            9 => {}
            _ if expected == actual => {}
            // The rows of a folder that was deeper than 500 levels look like any others, so we can only require that folders are nested.
            11..=16 if !state.files.is_within_depth(1) => state.is_repaired = true,
            _ => return Err(SnapshotError::Digest { expected, actual }),
        }
        // The next snapshot of such a state would lack the newer tables and fields.
        if reader.version > version_of(state.formats()) {
            return Err(SnapshotError::Formats(reader.version));
        }
        PARTS.iter().for_each(|(_, _, part)| (part.index)(&mut state));
        Ok(state)
    }

    /// Decodes every row of a snapshot as a starting node would, and returns the digest of its state. The rows of large tables are not kept,
    /// so that the check does not double the node's memory.
    pub fn check_snapshot(reader: &mut dyn Read) -> Result<u64, SnapshotError> {
        let mut nowhere = |_: &Payload, _| ();
        let mut reader = Reader::begin(reader, &mut nowhere)?;
        let actual = read_parts(&mut reader, false)?.digest();
        let expected = reader.count()?;
        if expected == actual { Ok(actual) } else { Err(SnapshotError::Digest { expected, actual }) }
    }

    /// Whether the state was read from a release 0.3 to 0.8 snapshot whose digest did not match. Those releases stored path components
    /// deeper than 500 levels as one name with slashes, which reading splits into folders. Only the file's checksum verifies such a
    /// snapshot.
    pub fn was_read_with_repairs(&self) -> bool {
        self.is_repaired
    }
}

/// The version in which a state with these formats is written.
fn version_of(formats: Release) -> u32 {
    match formats.cmp(&Release::PREVIOUS) {
        Ordering::Less => OUTDATED_VERSION,
        Ordering::Equal => PREVIOUS_VERSION,
        Ordering::Greater => VERSION,
    }
}

fn parts_of(version: u32) -> impl Iterator<Item = &'static Part> {
    PARTS.iter().filter(move |(versions, ..)| versions.contains(&version)).map(|(_, _, part)| part)
}

/// Reads everything except the final digest. The state's indexes are left empty.
fn read_parts(reader: &mut Reader<'_, '_>, keeps_all: bool) -> Result<State, SnapshotError> {
    let header = if reader.version < NAMED_SINCE { reader.row()? } else { reader.named_row::<(), _>()?.1 };
    let mut state = State { header, ..State::default() };
    for part in parts_of(reader.version) {
        reader.keeps_rows = keeps_all || part.is_kept;
        (part.read)(&mut state, reader)?;
    }
    Ok(state)
}
