//! Zip archives: the whole directory is checked first, then the files are read in one pass from front to back.

use std::io::Read;

use zip::{
    CompressionMethod, ZipArchive,
    read::{ArchiveOffset, Config},
};

use crate::{ArchiveError, blocks::Blocks, names::Names};

/// Each zip64 locator costs a read. An archive has one, and so has each zip64 archive that is stored near its end.
const LOCATORS_MAX: usize = 1000;
/// The library keeps the directory in memory. Its limit is a base and an average for each permitted file.
const DIRECTORY_BASE_BYTES: u64 = 1 << 20;
const DIRECTORY_FILE_BYTES: u64 = 512;
const DIRECTORY_ENTRY_BYTES_MIN: u64 = 46;
const LOCAL_HEADER_BYTES_MIN: u64 = 30;
const UNIX_TYPE_MASK: u32 = 0o170_000;
/// No type, a regular file, and a pipe, which `zip` records for its standard input.
const UNIX_FILE_TYPES: [u32; 3] = [0, 0o100_000, 0o010_000];

type Deliver<'a> = dyn FnMut(&str, &mut dyn Read) -> Result<(), ArchiveError> + 'a;

struct ListedFile {
    index: usize,
    path: String,
    start: u64,
    end_min: u64,
}

pub(crate) fn unzip(input: Blocks<'_>, files_max: u32, deliver: &mut Deliver<'_>) -> Result<(), ArchiveError> {
    let mut archive = open(input, files_max)?;
    for file in list(&archive, files_max)? {
        deliver(&file.path, &mut archive.by_index(file.index).map_err(ArchiveError::damaged)?)?;
    }
    Ok(())
}

fn open(mut input: Blocks<'_>, files_max: u32) -> Result<ZipArchive<Blocks<'_>>, ArchiveError> {
    let directory_bytes_max = DIRECTORY_BASE_BYTES + DIRECTORY_FILE_BYTES * u64::from(files_max);
    if announced_zip64_entries(&mut input, directory_bytes_max)? > directory_bytes_max / DIRECTORY_ENTRY_BYTES_MIN {
        return Err(ArchiveError::TooManyFiles(files_max));
    }
    let allowance = input.allowance;
    allowance.set(directory_bytes_max);
    let archive = ZipArchive::with_config(Config { archive_offset: ArchiveOffset::Known(0) }, input);
    if allowance.replace(u64::MAX) == 0 {
        return Err(ArchiveError::TooManyFiles(files_max));
    }
    let archive = archive.map_err(ArchiveError::damaged)?;
    // In a truncated archive, the library can find the end record of another archive that is stored inside.
    if archive.offset() != 0 {
        return Err(ArchiveError::damaged("its directory is missing"));
    }
    Ok(archive)
}

/// The library reserves memory for the announced number before it reads an entry (APPNOTE 4.3.14 and 4.3.15). It looks for the end record in as many
/// bytes as it may read.
fn announced_zip64_entries(input: &mut Blocks<'_>, tail_bytes: u64) -> Result<u64, ArchiveError> {
    let number = |bytes: &[u8], at: usize| {
        bytes.get(at..).and_then(<[u8]>::first_chunk).map_or(0, |bytes| u64::from_le_bytes(*bytes))
    };
    let tail = input.bytes_at(input.length.saturating_sub(tail_bytes), tail_bytes)?;
    let mut entries = 0;
    let locators = tail.windows(24).filter(|bytes| bytes.starts_with(b"PK\x06\x07") && bytes.ends_with(b"PK\x05\x06"));
    for (count, locator) in locators.enumerate() {
        if count == LOCATORS_MAX {
            return Err(ArchiveError::damaged("it has too many end records"));
        }
        let record = input.bytes_at(number(locator, 8), 40)?;
        if record.starts_with(b"PK\x06\x06") {
            entries = entries.max(number(&record, 32));
        }
    }
    Ok(entries)
}

fn list(archive: &ZipArchive<Blocks<'_>>, files_max: u32) -> Result<Vec<ListedFile>, ArchiveError> {
    if archive.has_duplicate_names() {
        return Err(ArchiveError::damaged("two entries have the same name"));
    }
    let (directory, mut names, mut files) = (archive.metadata(), Names::default(), Vec::new());
    for index in 0..directory.len() {
        let entry = directory.entry(index).map_err(ArchiveError::damaged)?;
        if entry.is_dir() {
            continue;
        }
        if files.len() == files_max as usize {
            return Err(ArchiveError::TooManyFiles(files_max));
        }
        let path = names.add(&entry.name().map_err(ArchiveError::damaged)?)?;
        if entry.unix_mode().is_some_and(|mode| !UNIX_FILE_TYPES.contains(&(mode & UNIX_TYPE_MASK))) {
            return Err(ArchiveError::NotAFile(path));
        }
        if entry.encrypted() {
            return Err(ArchiveError::Encrypted);
        }
        if !matches!(entry.compression(), CompressionMethod::Stored | CompressionMethod::Deflated) {
            return Err(ArchiveError::UnsupportedMethod(path));
        }
        let start = entry.header_start();
        let end_min = start.saturating_add(LOCAL_HEADER_BYTES_MIN).saturating_add(entry.compressed_size());
        files.push(ListedFile { index, path, start, end_min });
    }
    files.sort_unstable_by_key(|file| file.start);
    if files.windows(2).any(|pair| pair[0].end_min > pair[1].start) {
        return Err(ArchiveError::damaged("its entries overlap"));
    }
    Ok(files)
}
