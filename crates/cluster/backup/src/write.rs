//! Writes an archive, part by part.

use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::Arc;

use flotilla_model::{BlobHash, BlobHasher, HashAlgorithm};
use serde::Serialize;
use zeroize::Zeroizing;

use crate::folder::{ContentFolder, SavedContent};
use crate::format::{
    BEGINNING, Beginning, ContentName, DISCARDED, Discard, END, End, FORMAT_VERSION_WITH_DISCARDS, PartSummary,
    SECRETS, SMALL_PART_BYTES, STATE, header,
};
use crate::sealing::{Password, SealedWriter};
use crate::{ArchiveError, StateFile};

/// If the writer is dropped before [`ArchiveWriter::finish`], the archive is incomplete.
pub struct ArchiveWriter<W: Write> {
    archive: tar::Builder<Layer<W>>,
    beside: Option<ContentFolder>,
    has_discards: bool,
    password: Option<Arc<Password>>,
    end: End,
}

enum Layer<W: Write> {
    Plain(W),
    Sealed(Box<SealedWriter<W>>),
}

impl<W: Write> Write for Layer<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(inner) => inner.write(bytes),
            Self::Sealed(sealed) => sealed.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(inner) => inner.flush(),
            Self::Sealed(sealed) => sealed.flush(),
        }
    }
}

impl<W: Write> ArchiveWriter<W> {
    /// Starts an archive. If a folder is given, contents are stored as files next to the archive.
    pub fn begin(
        inner: W,
        password: Option<Arc<Password>>,
        folder: Option<&Path>,
        beginning: &Beginning,
    ) -> Result<Self, ArchiveError> {
        let layer = match &password {
            Some(password) => Layer::Sealed(Box::new(SealedWriter::new(inner, password)?)),
            None => Layer::Plain(inner),
        };
        let beside = folder.map(ContentFolder::beside);
        let mut this =
            Self { has_discards: false, archive: tar::Builder::new(layer), beside, password, end: End::default() };
        this.document(BEGINNING, beginning)?;
        Ok(this)
    }

    /// Verifies what earlier backups into the same folder have written of these contents.
    pub fn saved(&self, name: &ContentName, length: u64) -> Result<SavedContent, ArchiveError> {
        let Some(folder) = &self.beside else { return Ok(SavedContent::Absent) };
        folder.examine(name, length, self.password.as_deref())
    }

    /// Writes a content part and verifies it against the hash in its name. After any error but [`ArchiveError::UnsoundCopy`], the archive
    /// is unusable.
    pub fn content(&mut self, name: &ContentName, length: u64, bytes: &mut dyn Read) -> Result<(), ArchiveError> {
        let mut padded = PaddingReader { inner: bytes, is_cut_off: false }.take(length);
        if self.write_copy(name, length, &mut padded)? {
            return Ok(());
        }
        Err(ArchiveError::UnsoundCopy { part: name.part(), is_cut_off: padded.get_ref().is_cut_off })
    }

    /// Whether the archive has a discarded part, which releases before 0.11 cannot read.
    pub fn has_discards(&self) -> bool {
        self.has_discards
    }

    /// Returns whether the copy was sound.
    fn write_copy(&mut self, name: &ContentName, length: u64, bytes: &mut dyn Read) -> Result<bool, ArchiveError> {
        if let Some(folder) = &self.beside {
            let mut checked = VerifyingReader::new(bytes, name.hash, length, name.part());
            let written = folder.write(name, &mut checked, self.password.as_deref());
            return if checked.has_wrong_hash { Ok(false) } else { written.map(|()| true) };
        }
        let mut summed = HashingReader::new(bytes, name.hash.algorithm());
        if length <= SMALL_PART_BYTES {
            let mut whole = Vec::new();
            summed.read_to_end(&mut whole)?;
            if summed.finish() != name.hash {
                return Ok(false);
            }
            return self.part(&name.part(), length, &mut whole.as_slice()).map(|()| true);
        }
        self.part(&name.part(), length, &mut summed)?;
        if summed.finish() == name.hash {
            return Ok(true);
        }
        // A stream cannot take bytes back.
        let discard = Discard { format_version: FORMAT_VERSION_WITH_DISCARDS };
        let text = serde_json::to_vec(&discard).map_err(io::Error::other)?;
        self.has_discards = true;
        self.part(DISCARDED, text.len() as u64, &mut text.as_slice()).map(|()| false)
    }

    /// Writes the secrets, the state and the end document, and fills in the part summaries of `end`.
    pub fn finish(mut self, secrets: &[Zeroizing<String>], state: &StateFile, end: End) -> Result<W, ArchiveError> {
        if let Some(folder) = &self.beside {
            folder.sync()?;
        }
        self.end = End { parts: self.end.parts, ..end };
        let secrets: Vec<&str> = secrets.iter().map(|secret| secret.as_str()).collect();
        self.document(SECRETS, &secrets)?;
        self.summed(STATE, state.length(), &mut state.bytes()?)?;
        let end = self.end.clone();
        self.document(END, &end)?;
        match self.archive.into_inner()? {
            Layer::Plain(inner) => Ok(inner),
            Layer::Sealed(sealed) => Ok(sealed.finish()?),
        }
    }

    fn document(&mut self, part: &str, document: &impl Serialize) -> Result<(), ArchiveError> {
        let text = Zeroizing::new(serde_json::to_vec_pretty(document).map_err(io::Error::other)?);
        self.summed(part, text.len() as u64, &mut text.as_slice())
    }

    fn summed(&mut self, part: &str, length: u64, bytes: &mut dyn Read) -> Result<(), ArchiveError> {
        let mut summed = HashingReader::new(bytes, HashAlgorithm::Sha256);
        self.part(part, length, &mut summed)?;
        let sha256 = summed.finish().to_string();
        self.end.parts.insert(part.to_owned(), PartSummary { length, sha256 });
        Ok(())
    }

    fn part(&mut self, part: &str, length: u64, bytes: &mut dyn Read) -> Result<(), ArchiveError> {
        Ok(self.archive.append(&header(part, length)?, bytes)?)
    }
}

/// Continues with zeros when its source fails or ends, because a part must have the length that its header has announced.
struct PaddingReader<R> {
    inner: R,
    is_cut_off: bool,
}

impl<R: Read> Read for PaddingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if !self.is_cut_off && !buffer.is_empty() {
            match self.inner.read(buffer) {
                Ok(0) | Err(_) => self.is_cut_off = true,
                Ok(count) => return Ok(count),
            }
        }
        buffer.fill(0);
        Ok(buffer.len())
    }
}

/// Computes a checksum of the data read through it.
pub(crate) struct HashingReader<R> {
    inner: R,
    hasher: BlobHasher,
    pub(crate) length: u64,
}

impl<R> HashingReader<R> {
    pub(crate) fn new(inner: R, algorithm: HashAlgorithm) -> Self {
        Self { inner, hasher: BlobHasher::new(algorithm), length: 0 }
    }

    pub(crate) fn finish(self) -> BlobHash {
        self.hasher.finish()
    }
}

impl<R: Read> Read for HashingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        self.hasher.update(&buffer[..count]);
        self.length += count as u64;
        Ok(count)
    }
}

/// A reader that fails at the end of the data if the length or checksum is wrong, so that copying bad data never succeeds.
pub(crate) struct VerifyingReader<R> {
    summed: Option<HashingReader<R>>,
    hash: BlobHash,
    length: u64,
    part: String,
    pub(crate) has_wrong_hash: bool,
}

impl<R: Read> VerifyingReader<R> {
    pub(crate) fn new(inner: R, hash: BlobHash, length: u64, part: String) -> Self {
        Self { summed: Some(HashingReader::new(inner, hash.algorithm())), hash, length, part, has_wrong_hash: false }
    }
}

impl<R: Read> Read for VerifyingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(summed) = &mut self.summed else { return Ok(0) };
        let count = summed.read(buffer)?;
        if count > 0 || buffer.is_empty() {
            return Ok(count);
        }
        let length = summed.length;
        let hash = self.summed.take().map(HashingReader::finish);
        if length != self.length {
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, format!("{}: it is cut off", self.part)));
        }
        if hash != Some(self.hash) {
            self.has_wrong_hash = true;
            let text = format!("{}: its checksum is wrong: the archive or the copy is damaged", self.part);
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        Ok(0)
    }
}
