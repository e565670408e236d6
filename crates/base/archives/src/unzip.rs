//! Zip archives: the whole directory is checked first, then the files are read in one pass from front to back.

use std::{collections::BTreeSet, io::Read};

use zip::{
    CompressionMethod::{Bzip2, Deflate64, Deflated, Stored},
    ZipArchive,
    read::{ArchiveOffset, Config},
};

use crate::{
    ArchiveError,
    blocks::Blocks,
    code_page::decode_name,
    names::Names,
    unlisted_bytes::{ZipLayout, number},
};

/// Each zip64 locator costs a read. An archive has one, plus one for each nested zip64 archive stored near its end.
const LOCATORS_MAX: usize = 1000;
/// The library keeps the directory in memory. Its size limit is a fixed base plus an allowance per permitted file.
const DIRECTORY_BASE_BYTES: u64 = 1 << 20;
const DIRECTORY_FILE_BYTES: u64 = 512;
const DIRECTORY_ENTRY_BYTES_MIN: u64 = 46;
const LOCAL_HEADER_BYTES_MIN: u64 = 30;
const DATA_DESCRIPTOR_BYTES_MAX: u64 = 24;
const UNIX_TYPE_MASK: u32 = 0o170_000;
const UNIX_FOLDER: u32 = 0o040_000;
/// The accepted file types: unspecified, regular file, and pipe, which `zip` records for its standard input.
const UNIX_FILE_TYPES: [u32; 3] = [0, 0o100_000, 0o010_000];
/// The first bytes of a file `._NAME`, in which macOS keeps the attributes of NAME.
const APPLE_DOUBLE: &[u8] = b"\0\x05\x16\x07";
/// How many entries of each kind the result lists by name. The rest are only counted.
const NAMED_MAX: usize = 3;

type Deliver<'a> = dyn FnMut(&str, &mut dyn Read) -> Result<(), ArchiveError> + 'a;

#[derive(Clone, Copy, PartialEq)]
enum EntryKind {
    File,
    Folder,
    MacMetadata,
}

struct ListedEntry {
    index: usize,
    kind: EntryKind,
    path: String,
    start: u64,
    compressed_bytes: u64,
    has_descriptor: bool,
    /// The position of the entry's header in the directory.
    record: u64,
}

/// Returns a description of each kind of item that was left out.
pub(crate) fn unzip(
    input: Blocks<'_>,
    files_max: u32,
    code_page: u32,
    deliver: &mut Deliver<'_>,
) -> Result<Vec<String>, ArchiveError> {
    let mut archive = open(input, files_max)?;
    let mut entries = list(&archive, files_max, code_page)?;
    let directory_start = archive.central_directory_start();
    let mut gaps = Vec::new();
    let mut covered = 0;
    let mut descriptor_bytes = 0;
    for entry in &mut entries {
        gaps.extend((entry.start > descriptor_bytes + covered).then_some(covered..entry.start));
        let data_start = archive.by_index_raw(entry.index).map_err(ArchiveError::damaged)?.data_start();
        covered = data_start.unwrap_or(entry.start).saturating_add(entry.compressed_bytes).min(directory_start);
        descriptor_bytes = if entry.has_descriptor { DATA_DESCRIPTOR_BYTES_MAX } else { 0 };
        if entry.kind != EntryKind::File {
            continue;
        }
        let mut contents = archive.by_index(entry.index).map_err(ArchiveError::damaged)?;
        let mut start = Vec::new();
        if file_name(&entry.path).starts_with("._") {
            contents.by_ref().take(4).read_to_end(&mut start).map_err(ArchiveError::damaged)?;
        }
        if start == APPLE_DOUBLE {
            entry.kind = EntryKind::MacMetadata;
        } else {
            deliver(&entry.path, &mut start.as_slice().chain(contents))?;
        }
    }
    gaps.extend((directory_start > descriptor_bytes + covered).then_some(covered..directory_start));
    let last_record = entries.iter().map(|entry| entry.record).max().unwrap_or(directory_start);
    let layout = ZipLayout { gaps, last_record, counts_prefix: archive.offset() == 0 };
    Ok([skipped_entries(&entries), layout.check(&mut archive.into_inner())?].concat())
}

fn open(mut input: Blocks<'_>, files_max: u32) -> Result<ZipArchive<Blocks<'_>>, ArchiveError> {
    let directory_bytes_max = DIRECTORY_BASE_BYTES + DIRECTORY_FILE_BYTES * u64::from(files_max);
    if announced_zip64_entries(&mut input, directory_bytes_max)? > directory_bytes_max / DIRECTORY_ENTRY_BYTES_MIN {
        return Err(ArchiveError::TooManyFiles(files_max));
    }
    let start = input.bytes_at(0, 4)?;
    let allowance = input.allowance;
    let archive_offset = if start == b"PK\x03\x04" { ArchiveOffset::Known(0) } else { ArchiveOffset::Detect };
    allowance.set(directory_bytes_max);
    let archive = ZipArchive::with_config(Config { archive_offset }, input);
    if allowance.replace(u64::MAX) == 0 {
        return Err(ArchiveError::TooManyFiles(files_max));
    }
    archive.map_err(|error| match start[..] {
        // The library reports this error only as text.
        _ if error.to_string().contains("ulti-disk") => ArchiveError::Split,
        [b'P', b'K', 7, 8] => ArchiveError::Split,
        [b'P', b'K', 3, 4] | [b'P', b'K', 5, 6] => ArchiveError::damaged(error),
        _ => ArchiveError::UnknownFormat,
    })
}

/// The library allocates memory for the declared number of entries before it reads any (APPNOTE 4.3.14 and 4.3.15). It searches for the end
/// record as far as its read allowance permits.
fn announced_zip64_entries(input: &mut Blocks<'_>, tail_bytes: u64) -> Result<u64, ArchiveError> {
    let tail = input.bytes_at(input.length.saturating_sub(tail_bytes), tail_bytes)?;
    let announced = |record: &[u8]| if record.starts_with(b"PK\x06\x06") { number(record, 32, 8) } else { 0 };
    let mut entries = 0;
    let is_locator = |(_, bytes): &(usize, &[u8])| bytes.starts_with(b"PK\x06\x07") && bytes.ends_with(b"PK\x05\x06");
    for (count, (at, locator)) in tail.windows(24).enumerate().filter(is_locator).enumerate() {
        if count == LOCATORS_MAX {
            return Err(ArchiveError::damaged("it has too many end records"));
        }
        // If the archive has a prefix, the record is directly before the locator rather than where the locator points.
        let before = announced(&tail[at.saturating_sub(56)..at]);
        entries = entries.max(before).max(announced(&input.bytes_at(number(locator, 8, 8), 40)?));
    }
    Ok(entries)
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Returns the entries in the order in which their contents are stored.
fn list(archive: &ZipArchive<Blocks<'_>>, files_max: u32, code_page: u32) -> Result<Vec<ListedEntry>, ArchiveError> {
    if archive.has_duplicate_names() {
        return Err(ArchiveError::damaged("two entries have the same name"));
    }
    let directory = archive.metadata();
    let mut names = Names::default();
    let mut entries = Vec::new();
    let mut files = 0;
    for index in 0..directory.len() {
        let entry = directory.entry(index).map_err(ArchiveError::damaged)?;
        let name = decode_name(entry.name_raw(), code_page)?;
        let mut path = name.replace('\\', "/");
        let unix_type = entry.unix_mode().unwrap_or(0) & UNIX_TYPE_MASK;
        let is_in_mac_folder = path.split('/').any(|part| part == "__MACOSX");
        let kind = match file_name(&path) {
            "" if entry.size() > 0 => return Err(ArchiveError::damaged("a folder has contents of its own")),
            "" => EntryKind::Folder,
            _ if unix_type == UNIX_FOLDER && entry.size() == 0 => EntryKind::Folder,
            ".DS_Store" => EntryKind::MacMetadata,
            name if is_in_mac_folder && name.starts_with("._") => EntryKind::MacMetadata,
            _ => EntryKind::File,
        };
        if kind == EntryKind::File {
            if files == files_max {
                return Err(ArchiveError::TooManyFiles(files_max));
            }
            (files, path) = (files + 1, names.add(&name)?);
            if !UNIX_FILE_TYPES.contains(&unix_type) {
                return Err(ArchiveError::NotAFile(path));
            }
            if entry.encrypted() {
                return Err(ArchiveError::Encrypted);
            }
            if !matches!(entry.compression(), Stored | Deflated | Deflate64 | Bzip2) {
                return Err(ArchiveError::UnsupportedMethod(path));
            }
        }
        entries.push(ListedEntry {
            index,
            kind,
            path,
            start: entry.header_start(),
            compressed_bytes: entry.compressed_size(),
            has_descriptor: entry.flags().is_using_data_descriptor(),
            record: entry.central_header_start(),
        });
    }
    entries.sort_unstable_by_key(|entry| entry.start);
    let end_min =
        |entry: &ListedEntry| entry.start.saturating_add(LOCAL_HEADER_BYTES_MIN).saturating_add(entry.compressed_bytes);
    if entries.windows(2).any(|pair| end_min(&pair[0]) > pair[1].start) {
        return Err(ArchiveError::damaged("its entries overlap"));
    }
    Ok(entries)
}

fn skipped_entries(entries: &[ListedEntry]) -> Vec<String> {
    let paths: BTreeSet<&str> = entries.iter().map(|entry| entry.path.trim_start_matches("./")).collect();
    let is_empty = |folder: &&str| {
        let inside = format!("{}/", folder.trim_start_matches("./").trim_end_matches('/'));
        let mut below = paths.range(inside.as_str()..).take_while(|path| path.starts_with(&inside));
        inside != "/" && below.all(|path| *path == inside)
    };
    let of_kind = |kind| entries.iter().filter(move |entry| entry.kind == kind).map(|entry| entry.path.as_str());
    let kinds: [(&str, Vec<&str>); 2] = [
        ("macOS metadata", of_kind(EntryKind::MacMetadata).collect()),
        ("empty folders", of_kind(EntryKind::Folder).filter(is_empty).collect()),
    ];
    let phrase = |(kind, paths): (&str, Vec<&str>)| {
        let printable = |path: &&str| path.chars().filter(|letter| !letter.is_control()).take(100).collect::<String>();
        let named: Vec<_> = paths.iter().take(NAMED_MAX).map(printable).collect();
        let more =
            if paths.len() > NAMED_MAX { format!(" and {} more", paths.len() - NAMED_MAX) } else { String::new() };
        format!("{kind} ({}{more})", named.join(", "))
    };
    kinds.into_iter().filter(|(_, paths)| !paths.is_empty()).map(phrase).collect()
}
