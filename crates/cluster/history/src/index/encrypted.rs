//! redb's storage. A database is built in memory and written once, so no clear byte reaches the disk and no nonce is used twice.
//!
//! A file has the encrypted pages, an encrypted table of their lengths, a salt, and the length of that table. Zeros at the end of a page
//! are left out, because redb rounds its allocations and its files up to powers of two.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;

use flotilla_model::BlobId;
use parking_lot::Mutex;
use redb::{BackendError, StorageBackend};
use ring::aead::{Aad, LessSafeKey, Nonce};

use super::key::{IndexKey, random};

const PAGE_BYTES: usize = 4096;
const TAG_BYTES: usize = 16;
const SALT_BYTES: usize = 16;
const TRAILER_BYTES: usize = SALT_BYTES + size_of::<u32>();
/// Takes the place of a page's number in the nonce of the table.
const TABLE_NUMBER: usize = usize::MAX;
/// Enough for a database of 2 GiB.
const TABLE_BYTES_MAX: usize = 1 << 20;

fn damaged() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the file is damaged, or has another key")
}

fn nonce(number: usize) -> Nonce {
    let mut bytes = [0; 12];
    bytes[..8].copy_from_slice(&(number as u64).to_le_bytes());
    Nonce::assume_unique_for_key(bytes)
}

/// Fills `out` with the bytes at `offset`. `copy_page` gets a page's number, an offset in the page, and the zeroed part of `out` for it.
fn read_pages(
    offset: u64,
    mut out: &mut [u8],
    mut copy_page: impl FnMut(usize, usize, &mut [u8]) -> io::Result<()>,
) -> io::Result<()> {
    out.fill(0);
    let mut offset = offset as usize;
    while !out.is_empty() {
        let length = out.len().min(PAGE_BYTES - offset % PAGE_BYTES);
        let (part, rest) = std::mem::take(&mut out).split_at_mut(length);
        copy_page(offset / PAGE_BYTES, offset % PAGE_BYTES, part)?;
        (out, offset) = (rest, offset + length);
    }
    Ok(())
}

fn copy_from(page: &[u8], offset: usize, out: &mut [u8]) {
    let bytes = page.get(offset..).unwrap_or_default();
    let length = bytes.len().min(out.len());
    out[..length].copy_from_slice(&bytes[..length]);
}

/// A database in memory. Clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct Image(Arc<Mutex<ImagePages>>);

#[derive(Debug, Default)]
struct ImagePages {
    length: u64,
    /// Without the zeros at their ends.
    pages: Vec<Vec<u8>>,
}

impl StorageBackend for Image {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.lock().length)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let image = self.0.lock();
        Ok(read_pages(offset, out, |number, within, part| {
            copy_from(image.pages.get(number).ok_or(io::ErrorKind::UnexpectedEof)?, within, part);
            Ok(())
        })?)
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let mut image = self.0.lock();
        image.length = length;
        image.pages.resize((length as usize).div_ceil(PAGE_BYTES), Vec::new());
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, mut data: &[u8]) -> Result<(), BackendError> {
        let mut image = self.0.lock();
        let mut offset = offset as usize;
        while !data.is_empty() {
            let within = offset % PAGE_BYTES;
            let (part, rest) = data.split_at(data.len().min(PAGE_BYTES - within));
            let page = image.pages.get_mut(offset / PAGE_BYTES).ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?;
            let mut whole = [0; PAGE_BYTES];
            copy_from(page, 0, &mut whole);
            whole[within..within + part.len()].copy_from_slice(part);
            let used = whole.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
            *page = whole[..used].to_vec();
            (data, offset) = (rest, offset + part.len());
        }
        Ok(())
    }
}

impl Image {
    /// Returns the size of the file. The file is not synced: what a crash leaves fails its authentication, and is rebuilt.
    pub(super) fn save(self, path: &Path, key: &IndexKey, segment: BlobId) -> io::Result<u64> {
        let ImagePages { length, pages } = std::mem::take(&mut *self.0.lock());
        let salt = random::<SALT_BYTES>()?;
        let key = key.of_file(segment, &salt)?;
        let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
        let mut file = BufWriter::with_capacity(1 << 20, file);
        let mut write = |number: usize, mut bytes: Vec<u8>| {
            key.seal_in_place_append_tag(nonce(number), Aad::empty(), &mut bytes).map_err(|_| damaged())?;
            file.write_all(&bytes).map(|()| bytes.len())
        };
        let mut table = length.to_le_bytes().to_vec();
        let mut size = 0;
        for (number, page) in pages.into_iter().enumerate() {
            let stored = if page.is_empty() { 0 } else { write(number, page)? };
            table.extend((stored as u16).to_le_bytes());
            size += stored;
        }
        let table_bytes = write(TABLE_NUMBER, table)?;
        file.write_all(&salt)?;
        file.write_all(&(table_bytes as u32).to_le_bytes())?;
        file.flush()?;
        Ok((size + table_bytes + TRAILER_BYTES) as u64)
    }
}

/// A saved database, which can only be read.
#[derive(Debug)]
pub(super) struct EncryptedFile {
    file: File,
    key: LessSafeKey,
    /// The length of the database.
    length: u64,
    /// Where each page begins in the file, and where the last one ends.
    offsets: Vec<u64>,
    pub(super) size_bytes: u64,
}

impl EncryptedFile {
    pub(super) fn open(file: File, key: &IndexKey, segment: BlobId) -> io::Result<Self> {
        let size_bytes = file.metadata()?.len();
        let mut trailer = [0; TRAILER_BYTES];
        let trailer_at = size_bytes.checked_sub(TRAILER_BYTES as u64).ok_or_else(damaged)?;
        file.read_exact_at(&mut trailer, trailer_at)?;
        let (salt, table_bytes) = trailer.split_last_chunk::<4>().ok_or_else(damaged)?;
        let key = key.of_file(segment, salt)?;
        let table_bytes = u32::from_le_bytes(*table_bytes) as usize;
        let table_at = trailer_at.checked_sub(table_bytes as u64).filter(|_| table_bytes <= TABLE_BYTES_MAX);
        let table_at = table_at.ok_or_else(damaged)?;
        let mut table = vec![0; table_bytes];
        file.read_exact_at(&mut table, table_at)?;
        let table = key.open_in_place(nonce(TABLE_NUMBER), Aad::empty(), &mut table).map_err(|_| damaged())?;
        let (length, lengths) = table.split_first_chunk::<8>().ok_or_else(damaged)?;
        let mut offsets = Vec::with_capacity(lengths.len() / 2 + 1);
        let mut end = 0;
        offsets.push(0);
        for stored in lengths.as_chunks::<2>().0 {
            end += u64::from(u16::from_le_bytes(*stored));
            offsets.push(end);
        }
        if end != table_at {
            return Err(damaged());
        }
        Ok(Self { file, length: u64::from_le_bytes(*length), key, offsets, size_bytes })
    }
}

impl StorageBackend for EncryptedFile {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.length)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let mut buffer = [0; PAGE_BYTES + TAG_BYTES];
        Ok(read_pages(offset, out, |number, within, part| {
            let Some(&[start, end]) = self.offsets.get(number..number + 2) else { return Err(damaged()) };
            let stored = buffer.get_mut(..(end - start) as usize).ok_or_else(damaged)?;
            if !stored.is_empty() {
                self.file.read_exact_at(stored, start)?;
                let page = self.key.open_in_place(nonce(number), Aad::empty(), stored).map_err(|_| damaged())?;
                copy_from(page, within, part);
            }
            Ok(())
        })?)
    }

    fn set_len(&self, _: u64) -> Result<(), BackendError> {
        Err(BackendError::Unsupported)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Err(BackendError::Unsupported)
    }

    fn write(&self, _: u64, _: &[u8]) -> Result<(), BackendError> {
        Err(BackendError::Unsupported)
    }
}
