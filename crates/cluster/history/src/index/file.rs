//! The index of one segment: a redb table from terms to the positions of records.
//!
//! Most terms, such as checksums, belong to one record. An entry of the table for each would be several times as large as its contents, so
//! a value holds a page of terms, and its key is the last of them.

use std::io;
use std::ops::RangeInclusive;

use redb::{Builder, ReadOnlyDatabase, ReadOnlyTable, ReadableDatabase, ReadableTable, TableDefinition};
use roaring::{RoaringBitmap, RoaringTreemap};

use super::encrypted::{EncryptedFile, Image};
use super::terms;
use crate::Order;

const TERMS: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("terms");
/// The key of the set of a segment's transfer ids, which a search keeps in memory. All terms are higher.
const TRANSFER_IDS: u64 = 0;
/// Fills a page of redb, which has 4,096 bytes.
const PAGE_BYTES: usize = 4000;
/// The longest encoding of an entry's two numbers.
const HEAD_BYTES_MAX: usize = 15;
const CACHE_BYTES: usize = 4 << 20;

/// A key and a value of the table. Each entry of a value begins with the distance from the previous term, and a tag. An even tag is twice
/// the term's only position. An odd tag is twice the length of the set that follows, plus one.
pub(super) type Page = (u64, Vec<u8>);

/// Packs terms, which must be added in ascending order.
pub(super) struct PageWriter {
    full: Vec<Page>,
    open: Page,
}

impl PageWriter {
    pub(super) fn new(mut transfer_ids: RoaringTreemap) -> io::Result<Self> {
        let mut bytes = Vec::new();
        transfer_ids.optimize();
        transfer_ids.serialize_into(&mut bytes)?;
        Ok(Self { full: vec![(TRANSFER_IDS, bytes)], open: Page::default() })
    }

    pub(super) fn add_one(&mut self, term: u64, position: u32) -> io::Result<()> {
        self.add_head(term, position << 1, 0)
    }

    pub(super) fn add_set(&mut self, term: u64, mut positions: RoaringBitmap) -> io::Result<()> {
        if let Some(position) = positions.min().filter(|_| positions.len() == 1) {
            return self.add_one(term, position);
        }
        positions.optimize();
        let length = positions.serialized_size();
        self.add_head(term, ((length as u32) << 1) | 1, length)?;
        positions.serialize_into(&mut self.open.1)
    }

    fn add_head(&mut self, term: u64, tag: u32, set_bytes: usize) -> io::Result<()> {
        if !self.open.1.is_empty() && self.open.1.len() + HEAD_BYTES_MAX + set_bytes > PAGE_BYTES {
            self.full.push(std::mem::take(&mut self.open));
        }
        let mut buffer = [0; HEAD_BYTES_MAX];
        let head = postcard::to_slice(&(term - self.open.0, tag), &mut buffer).map_err(io::Error::other)?;
        self.open.1.extend_from_slice(head);
        self.open.0 = term;
        Ok(())
    }

    pub(super) fn finish(mut self) -> Vec<Page> {
        if !self.open.1.is_empty() {
            self.full.push(self.open);
        }
        self.full
    }
}

/// Makes a database in memory.
pub(super) fn database_of(pages: Vec<Page>) -> io::Result<Image> {
    let image = Image::default();
    let database = Builder::new().set_cache_size(CACHE_BYTES).create_with_backend(image.clone());
    let database = database.map_err(io::Error::other)?;
    let transaction = database.begin_write().map_err(io::Error::other)?;
    let mut table = transaction.open_table(TERMS).map_err(io::Error::other)?;
    for (key, value) in pages {
        table.insert(key, value.as_slice()).map_err(io::Error::other)?;
    }
    drop(table);
    transaction.commit().map_err(io::Error::other)?;
    database.close().map_err(io::Error::other)?;
    Ok(image)
}

/// An open index. redb trusts its files, and may panic on damage. Here it only gets bytes that have passed their authentication.
pub(super) struct IndexFile {
    table: ReadOnlyTable<u64, &'static [u8]>,
    _database: ReadOnlyDatabase,
}

impl IndexFile {
    pub(super) fn open(file: EncryptedFile) -> io::Result<Self> {
        let database = Builder::new().set_cache_size(CACHE_BYTES).open_read_only_with_backend(file);
        let database = database.map_err(io::Error::other)?;
        let table = database.begin_read().map_err(io::Error::other)?.open_table(TERMS).map_err(io::Error::other)?;
        Ok(Self { table, _database: database })
    }

    pub(super) fn transfer_ids(&self) -> io::Result<RoaringTreemap> {
        let value = self.table.get(TRANSFER_IDS).map_err(io::Error::other)?.ok_or(io::ErrorKind::InvalidData)?;
        RoaringTreemap::deserialize_from(value.value())
    }

    /// The records that have any of these terms.
    pub(super) fn positions(&self, terms: &RangeInclusive<u64>) -> io::Result<RoaringBitmap> {
        let mut positions = RoaringBitmap::new();
        self.scan(*terms.start(), |term, tag, set| {
            if terms.contains(&term) && set.is_empty() {
                positions.insert(tag >> 1);
            } else if terms.contains(&term) {
                positions |= RoaringBitmap::deserialize_unchecked_from(set)?;
            }
            Ok(term < *terms.end())
        })?;
        Ok(positions)
    }

    /// The first key of a record from `key` on, in this order.
    pub(super) fn key_from(&self, key: u64, order: Order) -> io::Result<Option<u64>> {
        let wanted = terms::of_key(key);
        let mut below = None;
        let mut not_below = None;
        self.scan(wanted, |term, _, _| {
            *(if term < wanted { &mut below } else { &mut not_below }) = Some(term);
            Ok(term < wanted)
        })?;
        if order == Order::OldestFirst || not_below == Some(wanted) {
            return Ok(not_below.and_then(terms::key_of));
        }
        if below.is_none() {
            let previous = self.table.range(..wanted).map_err(io::Error::other)?.next_back();
            below = previous.transpose().map_err(io::Error::other)?.map(|(last, _)| last.value());
        }
        Ok(below.and_then(terms::key_of))
    }

    /// Visits each entry's term, tag and set, beginning with the page that would have `from`, for as long as `visit` returns true.
    fn scan(&self, from: u64, mut visit: impl FnMut(u64, u32, &[u8]) -> io::Result<bool>) -> io::Result<()> {
        for page in self.table.range(from..).map_err(io::Error::other)? {
            let (_, value) = page.map_err(io::Error::other)?;
            let mut rest = value.value();
            let mut term = 0;
            while !rest.is_empty() {
                let ((distance, tag), body) =
                    postcard::take_from_bytes::<(u64, u32)>(rest).map_err(io::Error::other)?;
                let set_bytes = if tag & 1 == 1 { (tag >> 1) as usize } else { 0 };
                let (set, next) = body.split_at_checked(set_bytes).ok_or(io::ErrorKind::InvalidData)?;
                (rest, term) = (next, term + distance);
                if !visit(term, tag, set)? {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}
