//! Reads an archive in a single pass, treating all of it as untrusted input.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use flotilla_model::{BlobHash, BlobId, HashAlgorithm, State, contents};
use serde::de::DeserializeOwned;
use zeroize::Zeroizing;

use crate::folder::{ContentFolder, newest_archive};
use crate::format::{
    BEGINNING, Beginning, CONTENTS, ContentName, DISCARDED, Discard, END, End, FORMAT_VERSION,
    FORMAT_VERSION_WITH_DISCARDS, PartSummary, SECRETS, STATE,
};
use crate::sealing::{MAGIC, Password, SealedReader};
use crate::write::{HashingReader, VerifyingReader};
use crate::{ArchiveError, StateFile};

const BUFFER_BYTES: usize = 1 << 20;
/// Far larger than any real document.
const DOCUMENT_BYTES_MAX: u64 = 16 << 20;
/// The end document lists the missing blobs; this limit leaves room for seven million.
const END_BYTES_MAX: u64 = 256 << 20;

/// The input from which an archive is read.
pub struct Source {
    reader: Box<dyn Read + Send>,
    beside: Option<ContentFolder>,
    /// The size of the archive in bytes, if known; contents in the folder beside it are not counted.
    pub length: Option<u64>,
    /// `None` for a stream.
    pub path: Option<PathBuf>,
    /// Contents that are absent or damaged are added to [`End::missing`], and do not fail the reading.
    pub allows_missing: bool,
}

impl Source {
    /// Opens an archive, or the newest archive in a folder.
    pub fn open(path: &Path) -> Result<Self, ArchiveError> {
        let path: PathBuf = if path.is_dir() { newest_archive(path)? } else { path.to_owned() };
        let wrong = |source| ArchiveError::Open { path: path.clone(), source };
        let file = File::open(&path).map_err(wrong)?;
        let length = Some(file.metadata().map_err(wrong)?.len());
        let beside = path.parent().map(ContentFolder::beside);
        Ok(Self { reader: Box::new(file), beside, length, path: Some(path), allows_missing: false })
    }

    pub fn stream(reader: Box<dyn Read + Send>) -> Self {
        Self { reader, beside: None, length: None, path: None, allows_missing: false }
    }
}

/// A destination for the contents that are read from an archive.
pub trait ContentSink {
    /// Stores the contents of one blob. `bytes` ends with an error if the data does not match the hash in the name.
    fn take(&mut self, name: &ContentName, length: u64, bytes: &mut dyn Read) -> Result<(), ArchiveError>;
}

/// Progress counters for reading or writing.
#[derive(Debug, Default)]
pub struct Meter {
    pub contents: AtomicU64,
    /// The content bytes processed so far, including those of unfinished parts.
    pub bytes: AtomicU64,
}

struct Metered<'a> {
    inner: &'a mut dyn Read,
    meter: &'a Meter,
}

impl Read for Metered<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        self.meter.bytes.fetch_add(count as u64, Ordering::Relaxed);
        Ok(count)
    }
}

/// Everything in an archive except the file contents. All parts have been verified against their checksums. Every blob that the state
/// refers to was present, except those that the end document lists as missing.
pub struct Restorable {
    pub beginning: Beginning,
    pub end: End,
    /// The contents of the secret files, starting with the current secret.
    pub secrets: Vec<Zeroizing<String>>,
    pub state: StateFile,
}

/// Reads the whole archive. `scratch` is a folder with room for the state.
pub fn read(
    source: Source,
    password: Option<&Password>,
    scratch: &Path,
    contents: &mut dyn ContentSink,
    meter: &Meter,
) -> Result<Restorable, ArchiveError> {
    let mut reading = ArchiveReader {
        scratch,
        contents,
        meter,
        seen: HashMap::new(),
        parts: Vec::new(),
        unsound: None,
        allows_missing: source.allows_missing,
        found: ArchiveParts::default(),
    };
    let layer = open_layer(source.reader, password)?;
    let rest = each_part(layer, |part, length, bytes| reading.part(part, length, bytes))?;
    // An encrypted stream has its own end marker, so read to the end to verify it.
    io::copy(&mut { rest }, &mut io::sink())?;
    reading.finish(source.beside.as_ref(), password)
}

/// Reads a tar stream that consists only of content parts.
pub fn read_parts(
    reader: impl Read,
    mut take: impl FnMut(&ContentName, u64, &mut dyn Read) -> Result<(), ArchiveError>,
) -> Result<(), ArchiveError> {
    let content = |part: &str, length, bytes: &mut dyn Read| {
        let name = ContentName::of_part(part).ok_or_else(|| ArchiveError::damaged(part, "it is not a content part"))?;
        take(&name, length, bytes)
    };
    each_part(reader, content).map(drop)
}

/// The first part of an archive, unverified.
pub fn beginning_of(path: &Path, password: Option<&Password>) -> Option<Beginning> {
    let mut archive = tar::Archive::new(open_layer(Box::new(File::open(path).ok()?), password).ok()?);
    let mut first = archive.entries().ok()?.raw(true).next()?.ok()?;
    let length = first.size();
    document(BEGINNING, length, &mut first).ok()
}

/// Decrypts the input if it is encrypted.
pub(crate) fn open_layer(
    mut reader: Box<dyn Read>,
    password: Option<&Password>,
) -> Result<Box<dyn Read>, ArchiveError> {
    let mut first = Vec::new();
    reader.by_ref().take(MAGIC.len() as u64).read_to_end(&mut first)?;
    let is_sealed = first == MAGIC;
    let whole = BufReader::with_capacity(BUFFER_BYTES, io::Cursor::new(first).chain(reader));
    match (is_sealed, password) {
        (false, _) => Ok(Box::new(whole)),
        (true, Some(password)) => Ok(Box::new(SealedReader::new(whole, password)?)),
        (true, None) => Err(ArchiveError::PasswordNeeded),
    }
}

/// Visits each part, and returns the reader positioned after the last one.
fn each_part<R: Read>(
    reader: R,
    mut take: impl FnMut(&str, u64, &mut dyn Read) -> Result<(), ArchiveError>,
) -> Result<R, ArchiveError> {
    let mut archive = tar::Archive::new(reader);
    // Read raw entries. Our archives have no long names or sparse files, which the library would assemble in memory.
    for entry in archive.entries()?.raw(true) {
        let mut entry = entry.map_err(cut_off)?;
        let part = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        if !entry.header().entry_type().is_file() {
            return Err(ArchiveError::damaged(&part, "it is not a file"));
        }
        let length = entry.header().entry_size()?;
        take(&part, length, &mut entry)?;
    }
    Ok(archive.into_inner())
}

/// The library reports truncation within a header only through its error text.
fn cut_off(error: io::Error) -> ArchiveError {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => ArchiveError::CutOff,
        _ if error.to_string().contains("failed to read entire block") => ArchiveError::CutOff,
        _ => error.into(),
    }
}

#[derive(Default)]
struct ArchiveParts {
    beginning: Option<Beginning>,
    secrets: Option<Vec<Zeroizing<String>>>,
    state: Option<StateFile>,
    end: Option<End>,
}

struct ArchiveReader<'a> {
    scratch: &'a Path,
    contents: &'a mut dyn ContentSink,
    meter: &'a Meter,
    /// The blobs read so far.
    seen: HashMap<BlobId, BlobHash>,
    parts: Vec<(String, PartSummary)>,
    /// The previous part, if its checksum is wrong. The next part must discard it.
    unsound: Option<ContentName>,
    allows_missing: bool,
    found: ArchiveParts,
}

impl ArchiveReader<'_> {
    fn part(&mut self, part: &str, length: u64, bytes: &mut dyn Read) -> Result<(), ArchiveError> {
        if self.found.beginning.is_none() && part != BEGINNING {
            return Err(ArchiveError::NoArchive);
        }
        if let Some(name) = self.unsound.take() {
            let reason =
                "its checksum is wrong; copy the archive again, use another one, or use 'restore --allow-missing'";
            if part == DISCARDED {
                return check_discard(length, bytes);
            } else if !self.allows_missing {
                return Err(ArchiveError::damaged(&name.part(), reason));
            }
        }
        if let Some(name) = ContentName::of_part(part) {
            let taken = self.content(&name, length, bytes);
            return if self.unsound.is_some() { Ok(()) } else { taken };
        }
        let mut summed = HashingReader::new(bytes, HashAlgorithm::Sha256);
        match part {
            BEGINNING => {
                let beginning: Beginning = document(part, length, &mut summed)?;
                if beginning.format_version > FORMAT_VERSION {
                    return Err(ArchiveError::Newer { found: beginning.format_version, known: FORMAT_VERSION });
                }
                self.found.beginning = Some(beginning);
            }
            SECRETS => {
                let secrets: Vec<String> = document(part, length, &mut summed)?;
                self.found.secrets = Some(secrets.into_iter().map(Zeroizing::new).collect());
            }
            STATE => {
                let state = StateFile::read(&mut summed, self.scratch);
                if summed.length < length {
                    return Err(ArchiveError::CutOff);
                }
                self.found.state = Some(state?);
            }
            END => self.found.end = Some(document(part, length, &mut summed)?),
            _ => return Err(ArchiveError::damaged(part, "this is not part of a backup")),
        }
        if summed.length != length {
            return Err(ArchiveError::CutOff);
        }
        let summary = PartSummary { length, sha256: summed.finish().to_string() };
        self.parts.push((part.to_owned(), summary));
        Ok(())
    }

    fn content(&mut self, name: &ContentName, length: u64, bytes: &mut dyn Read) -> Result<(), ArchiveError> {
        let metered = Metered { inner: bytes, meter: self.meter };
        let mut checked = VerifyingReader::new(metered, name.hash, length, name.part());
        let taken = self.contents.take(name, length, &mut checked);
        // The checksum is verified at the end of the data, which the consumer may not have reached.
        let taken = taken.and_then(|()| io::copy(&mut checked, &mut io::sink()).map_err(ArchiveError::Io));
        if checked.has_wrong_hash {
            self.unsound = Some(*name);
            self.meter.bytes.fetch_sub(length, Ordering::Relaxed);
        }
        taken?;
        self.meter.contents.fetch_add(1, Ordering::Relaxed);
        self.seen.insert(name.id, name.hash);
        Ok(())
    }

    fn finish(
        mut self,
        beside: Option<&ContentFolder>,
        password: Option<&Password>,
    ) -> Result<Restorable, ArchiveError> {
        let found = std::mem::take(&mut self.found);
        let beginning = found.beginning.ok_or(ArchiveError::NoArchive)?;
        let mut end = found.end.ok_or(ArchiveError::CutOff)?;
        for (part, summary) in self.parts.iter().filter(|(part, _)| part != END) {
            if end.parts.get(part) != Some(summary) {
                return Err(ArchiveError::damaged(part, "its checksum is wrong"));
            }
        }
        let secrets = found.secrets.ok_or_else(|| ArchiveError::damaged(SECRETS, "it is missing"))?;
        let state = found.state.ok_or_else(|| ArchiveError::damaged(STATE, "it is missing"))?;
        self.check_contents(&state, &mut end, beside, password)?;
        Ok(Restorable { beginning, end, secrets, state })
    }

    /// Checks that every blob that the state refers to is in the archive or next to it.
    fn check_contents(
        &mut self,
        state: &StateFile,
        end: &mut End,
        beside: Option<&ContentFolder>,
        password: Option<&Password>,
    ) -> Result<(), ArchiveError> {
        let mut missing = 0;
        let mut first = String::new();
        let known_missing = end.missing_contents();
        for (id, row) in state.state.contents.iter() {
            let name = ContentName { id: *id, hash: row.hash };
            if self.seen.get(id) == Some(&row.hash) {
                continue;
            }
            // A damaged file stays in the folder if the backup had no copy to replace it with.
            let is_left_out = known_missing.contains(id);
            let is_unusable = || beside.is_none_or(|folder| folder.verify(&name, row.length, password).is_err());
            if (is_left_out || self.allows_missing) && is_unusable() {
                end.missing.extend((!is_left_out).then(|| id.to_string()));
                continue;
            }
            let Some(folder) = beside.filter(|folder| folder.path(&name).exists()) else {
                missing += 1;
                if first.is_empty() {
                    first = format!("{CONTENTS}/{name}, of {}", holder_of(&state.state, *id));
                }
                continue;
            };
            let file = folder.open(&name, row.length, password);
            if let Err(error) = file.and_then(|mut file| self.content(&name, row.length, &mut file)) {
                // A second reading tells a damaged file from a failure of the destination.
                return Err(match folder.verify(&name, row.length, password) {
                    Ok(()) | Err(ArchiveError::Open { .. }) => error,
                    Err(damage) => ArchiveError::DamagedContents {
                        path: folder.path(&name),
                        holder: holder_of(&state.state, *id),
                        reason: damage.to_string(),
                    },
                });
            }
        }
        if missing == 0 { Ok(()) } else { Err(ArchiveError::ContentsMissing { count: missing, first }) }
    }
}

fn check_discard(length: u64, bytes: &mut dyn Read) -> Result<(), ArchiveError> {
    let Discard { format_version } = document::<Discard>(DISCARDED, length, bytes)?;
    if format_version > FORMAT_VERSION_WITH_DISCARDS {
        return Err(ArchiveError::Newer { found: format_version, known: FORMAT_VERSION_WITH_DISCARDS });
    }
    Ok(())
}

/// Names the first holder of a blob, such as a partner's file.
fn holder_of(state: &State, blob: BlobId) -> String {
    let first = contents::references(state).find(|reference| state.contents.blob_of(reference.blob) == blob);
    first.map_or_else(|| "a deleted file".to_owned(), |reference| reference.to_string())
}

fn document<T: DeserializeOwned>(part: &str, length: u64, bytes: &mut dyn Read) -> Result<T, ArchiveError> {
    let length_max = if part == END { END_BYTES_MAX } else { DOCUMENT_BYTES_MAX };
    if length > length_max {
        return Err(ArchiveError::damaged(part, "it exceeds the size limit"));
    }
    let mut text = Zeroizing::new(Vec::new());
    bytes.read_to_end(&mut text)?;
    if (text.len() as u64) < length {
        return Err(ArchiveError::CutOff);
    }
    serde_json::from_slice(&text).map_err(|error| ArchiveError::damaged(part, error))
}
