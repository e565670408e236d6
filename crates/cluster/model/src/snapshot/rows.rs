//! The encoding of rows and tables. A row is its length followed by its bytes; a table is its row count followed by the rows.

use std::hash::Hash;
use std::io::{self, Read, Write};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{OLDEST_VERSION, PlacePayload, SnapshotError, VERSION};
use crate::payload::Payload;
use crate::table::Table;

const MAGIC: &[u8; 8] = b"FLOTSNAP";

pub(super) struct Writer<'a, 'p> {
    sink: &'a mut dyn Write,
    place: &'a mut PlacePayload<'p>,
    buffer: Vec<u8>,
    pub(super) version: u32,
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

    pub(super) fn count(&mut self, count: u64) -> Result<(), SnapshotError> {
        Ok(self.sink.write_all(&count.to_le_bytes())?)
    }

    pub(super) fn row(&mut self, row: &impl Serialize) -> Result<(), SnapshotError> {
        self.buffer.clear();
        // `to_extend` would copy event data byte by byte.
        postcard::to_io(row, &mut self.buffer).map_err(SnapshotError::Row)?;
        let length = u32::try_from(self.buffer.len()).map_err(|_| SnapshotError::RowTooLong(self.buffer.len()))?;
        self.sink.write_all(&length.to_le_bytes())?;
        Ok(self.sink.write_all(&self.buffer)?)
    }

    /// Writes a row that contains event data, and reports the data's location.
    pub(super) fn row_with<T: Serialize>(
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

    pub(super) fn table<K: Ord + Clone + Serialize, V: Serialize>(
        &mut self,
        table: &Table<K, V>,
    ) -> Result<(), SnapshotError> {
        self.count(table.len() as u64)?;
        table.iter().try_for_each(|row| self.row(&row))
    }
}

pub(super) struct Reader<'a, 'p> {
    source: &'a mut dyn Read,
    place: &'a mut PlacePayload<'p>,
    buffer: Vec<u8>,
    pub(super) version: u32,
    /// If `false`, the rows of large tables are only added to the digest and not kept.
    pub(super) keeps_all: bool,
}

impl<'a, 'p> Reader<'a, 'p> {
    pub(super) fn begin(
        source: &'a mut dyn Read,
        place: &'a mut PlacePayload<'p>,
        keeps_all: bool,
    ) -> Result<Self, SnapshotError> {
        let mut reader = Self { source, place, buffer: Vec::new(), version: 0, keeps_all };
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

    pub(super) fn count(&mut self) -> Result<u64, SnapshotError> {
        Ok(u64::from_le_bytes(self.bytes()?))
    }

    /// Reads a row of any length that can be written.
    pub(super) fn row<T: DeserializeOwned>(&mut self) -> Result<T, SnapshotError> {
        let length = u32::from_le_bytes(self.bytes()?);
        self.buffer.clear();
        // The buffer grows with the data actually read, so that a corrupt length cannot cause a huge allocation.
        if (&mut *self.source).take(u64::from(length)).read_to_end(&mut self.buffer)? < length as usize {
            return Err(SnapshotError::Io(io::ErrorKind::UnexpectedEof.into()));
        }
        postcard::from_bytes(&self.buffer).map_err(SnapshotError::Row)
    }

    /// Reports the location of the data in the most recent row.
    pub(super) fn place(&mut self, data: &Payload) -> Result<(), SnapshotError> {
        if let Some(at) = Payload::find(&self.buffer, &data.read()?) {
            (self.place)(data, self.buffer.len() - at);
        }
        Ok(())
    }

    pub(super) fn table<K, V>(&mut self) -> Result<Table<K, V>, SnapshotError>
    where
        K: Ord + Clone + Hash + DeserializeOwned,
        V: Clone + Hash + DeserializeOwned,
    {
        self.rows(self.keeps_all, Self::row)
    }

    /// Reads a table whose rows must be kept even if only the state's digest is wanted.
    pub(super) fn whole_table<K, V>(&mut self) -> Result<Table<K, V>, SnapshotError>
    where
        K: Ord + Clone + Hash + DeserializeOwned,
        V: Clone + Hash + DeserializeOwned,
    {
        self.rows(true, Self::row)
    }

    pub(super) fn rows<K: Ord + Clone + Hash, V: Clone + Hash>(
        &mut self,
        keeps: bool,
        read: impl Fn(&mut Self) -> Result<(K, V), SnapshotError>,
    ) -> Result<Table<K, V>, SnapshotError> {
        let mut table = Table::default();
        for _ in 0..self.count()? {
            let (key, row) = read(self)?;
            if keeps {
                table.insert(key, row);
            } else {
                table.count_in(&key, &row);
            }
        }
        Ok(table)
    }
}
