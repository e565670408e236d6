//! The bytes of a snapshot: its head, counts, and rows. A row is its length followed by its bytes.

use std::io::{self, Read, Write};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{OLDEST_VERSION, PlacePayload, SnapshotError, VERSION};
use crate::payload::Payload;
use crate::state::State;

const MAGIC: &[u8; 8] = b"FLOTSNAP";
const SHORT_ROW_BYTES: u32 = 4096;

pub(crate) struct Writer<'a, 'p> {
    sink: &'a mut dyn Write,
    place: &'a mut PlacePayload<'p>,
    buffer: Vec<u8>,
    pub(crate) version: u32,
}

impl<'a, 'p> Writer<'a, 'p> {
    pub(super) fn begin(
        sink: &'a mut dyn Write,
        version: u32,
        place: &'a mut PlacePayload<'p>,
    ) -> Result<Self, SnapshotError> {
        sink.write_all(MAGIC)?;
        sink.write_all(&version.to_le_bytes())?;
        Ok(Self { sink, place, buffer: Vec::new(), version })
    }

    pub(crate) fn count(&mut self, count: u64) -> Result<(), SnapshotError> {
        Ok(self.sink.write_all(&count.to_le_bytes())?)
    }

    pub(crate) fn row(&mut self, row: &impl Serialize) -> Result<(), SnapshotError> {
        self.buffer.clear();
        self.buffer = postcard::serialize_with_flavor(row, std::mem::take(&mut self.buffer))
            .map_err(SnapshotError::UnwritableRow)?;
        let length = u32::try_from(self.buffer.len()).map_err(|_| SnapshotError::RowTooLong(self.buffer.len()))?;
        self.sink.write_all(&length.to_le_bytes())?;
        Ok(self.sink.write_all(&self.buffer)?)
    }

    /// Writes a row that contains event data, and reports the data's location.
    pub(crate) fn row_with<T: Serialize>(
        &mut self,
        data: &Payload,
        with_data: impl FnOnce(Payload) -> T,
    ) -> Result<(), SnapshotError> {
        let bytes = data.read()?;
        self.row(&with_data(Payload::from(bytes.clone()).under_key(data.data_key())))?;
        if let Some(at) = Payload::find(&self.buffer, &bytes) {
            (self.place)(data, self.buffer.len() - at);
        }
        Ok(())
    }
}

pub(crate) struct Reader<'a, 'p> {
    source: &'a mut dyn Read,
    place: &'a mut PlacePayload<'p>,
    buffer: Vec<u8>,
    pub(crate) version: u32,
    /// If `false`, the rows of the current part are only added to the digest and not kept.
    pub(crate) keeps_rows: bool,
    /// The state with which the large tables share their unchanged rows. Empty, unless a node replaces its state.
    pub(crate) earlier: Box<State>,
}

impl<'a, 'p> Reader<'a, 'p> {
    pub(super) fn begin(source: &'a mut dyn Read, place: &'a mut PlacePayload<'p>) -> Result<Self, SnapshotError> {
        let mut reader =
            Self { source, place, buffer: Vec::new(), version: 0, keeps_rows: true, earlier: Box::default() };
        if &reader.bytes()? != MAGIC {
            return Err(SnapshotError::NoSnapshot);
        }
        reader.version = u32::from_le_bytes(reader.bytes()?);
        if !(OLDEST_VERSION..=VERSION).contains(&reader.version) {
            return Err(SnapshotError::Version(reader.version));
        }
        Ok(reader)
    }

    fn bytes<const LENGTH: usize>(&mut self) -> io::Result<[u8; LENGTH]> {
        let mut bytes = [0; LENGTH];
        self.source.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    pub(crate) fn count(&mut self) -> Result<u64, SnapshotError> {
        Ok(u64::from_le_bytes(self.bytes()?))
    }

    /// Reads a row of any length that can be written.
    pub(crate) fn row<T: DeserializeOwned>(&mut self) -> Result<T, SnapshotError> {
        let length = u32::from_le_bytes(self.bytes()?);
        self.buffer.clear();
        // For a long row, the buffer grows with the data actually read, so that a corrupt length cannot cause a huge allocation.
        if length <= SHORT_ROW_BYTES {
            self.buffer.resize(length as usize, 0);
            self.source.read_exact(&mut self.buffer)?;
        } else if (&mut *self.source).take(u64::from(length)).read_to_end(&mut self.buffer)? < length as usize {
            return Err(SnapshotError::Io(io::ErrorKind::UnexpectedEof.into()));
        }
        postcard::from_bytes(&self.buffer).map_err(SnapshotError::Row)
    }

    /// Reports the location of the data in the most recent row.
    pub(crate) fn place(&mut self, data: &Payload) -> Result<(), SnapshotError> {
        if let Some(at) = Payload::find(&self.buffer, &data.read()?) {
            (self.place)(data, self.buffer.len() - at);
        }
        Ok(())
    }
}
