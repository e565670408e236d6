//! The state as bytes: a version, then the header and each table, row by row, each with its length.
//!
//! Each version has the tables of the one before, and further ones at the end. Version 17 also names a folder by its depth instead of its path,
//! and an event's route by a number.

mod folders;
mod read;
mod rows;
mod write;

use std::io::{self, Read, Write};

use crate::payload::Payload;
use crate::state::State;
use rows::{Reader, Writer};

/// Raised when the form changes; the forms from the oldest version on stay readable.
const VERSION: u32 = 18;
const OLDEST_VERSION: u32 = 9;
/// Programs that write versions 11 to 16 cannot read deeper trees.
const FORMER_DEPTH_MAX: u32 = 501;

/// Why a snapshot could not be written or read.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    #[error("read or write of the snapshot failed")]
    Io(#[from] io::Error),
    #[error("this is not a snapshot of a Flotilla state")]
    NoSnapshot,
    #[error("the snapshot has version {0}, this program reads {OLDEST_VERSION} to {VERSION}")]
    Version(u32),
    #[error("a row of {0} bytes is too long for a snapshot")]
    RowTooLong(usize),
    #[error("a row could not be read: the snapshot is damaged")]
    Row(#[source] postcard::Error),
    #[error("a row refers to {0} that the snapshot does not have: it is damaged")]
    Reference(&'static str),
    #[error("the digest is {actual:016x}, the snapshot says {expected:016x}: it is damaged")]
    Digest { expected: u64, actual: u64 },
}

/// Receives the data of each event and carried content whose row was just written or read, and the distance from the beginning of the data to
/// the end of what was written or read.
pub type PlacePayload<'a> = dyn FnMut(&Payload, usize) + 'a;

impl State {
    /// The form that all nodes can read, unless the state has rows that it has no place for.
    fn snapshot_version(&self) -> u32 {
        match self.formats().snapshot_version() {
            11.. if !self.files.is_within_depth(FORMER_DEPTH_MAX) => VERSION,
            9 if !self.acme_certificates.is_empty() => 10,
            version => version,
        }
    }

    /// Writes the whole state. Works on a clone while the original goes on.
    pub fn encode_snapshot(&self, writer: &mut dyn Write) -> Result<(), SnapshotError> {
        self.encode_snapshot_placing(writer, &mut |_, _| ())
    }

    /// The same; `place` hears where the data of events lies.
    pub fn encode_snapshot_placing(
        &self,
        writer: &mut dyn Write,
        place: &mut PlacePayload<'_>,
    ) -> Result<(), SnapshotError> {
        Writer::begin(writer, self.snapshot_version(), place)?.state(self)
    }

    /// Reads what [`State::encode_snapshot`] wrote, and checks its digest. For tests: programs place the data of events.
    pub fn decode_snapshot(reader: &mut dyn Read) -> Result<Self, SnapshotError> {
        Self::decode_snapshot_placing(reader, &mut |_, _| ())
    }

    /// The same; `place` hears where the data of events lies.
    pub fn decode_snapshot_placing(reader: &mut dyn Read, place: &mut PlacePayload<'_>) -> Result<Self, SnapshotError> {
        let mut reader = Reader::begin(reader, place, true)?;
        let mut state = reader.state()?;
        let (expected, actual) = (reader.count()?, state.digest());
        match reader.version {
            // Version 9 may come from a release that counted other tables; the file has a checksum of its own.
            9 => {}
            _ if expected == actual => {}
            // The rows of a folder from below depth 500 look like any others, so nested folders are all that can be required.
            11..=16 if !state.files.is_within_depth(1) => state.is_repaired = true,
            _ => return Err(SnapshotError::Digest { expected, actual }),
        }
        state.rebuild_indexes();
        Ok(state)
    }

    /// Decodes every row of a snapshot as a starting node would, and returns the digest of its state. The rows of large tables are not kept,
    /// so that the check does not double the node's memory.
    pub fn check_snapshot(reader: &mut dyn Read) -> Result<u64, SnapshotError> {
        let mut nowhere = |_: &Payload, _| ();
        let mut reader = Reader::begin(reader, &mut nowhere, false)?;
        let actual = reader.state()?.digest();
        let expected = reader.count()?;
        if expected == actual { Ok(actual) } else { Err(SnapshotError::Digest { expected, actual }) }
    }

    /// Whether the state was read from a snapshot of release 0.3 to 0.8 whose digest did not match. Those releases kept names below depth 500
    /// as one name with slashes, which reading turns into folders. Only the checksum of the file vouches for such a snapshot.
    pub fn was_read_with_repairs(&self) -> bool {
        self.is_repaired
    }
}
