//! Keeps a serialised state in an unnamed temporary file. Event data stays in the file, because it may not fit in memory.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use flotilla_model::{Payload, PayloadFile, SnapshotError, State};

use crate::ArchiveError;
use crate::format::STATE;

const BUFFER_BYTES: usize = 1 << 20;

/// A serialised state together with its decoded form.
pub struct StateFile {
    pub state: State,
    file: File,
    length: u64,
}

struct ScratchFile(File);

impl PayloadFile for ScratchFile {
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.0.read_exact_at(buffer, offset)
    }

    fn hold(&self, _bytes: u32) {}

    fn release(&self, _bytes: u32) {}
}

struct CountingReader<'a, R> {
    inner: R,
    bytes: &'a Cell<u64>,
}

impl<R: Read> Read for CountingReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        self.bytes.set(self.bytes.get() + count as u64);
        Ok(count)
    }
}

impl StateFile {
    /// Reads a serialised state from `from` until end of input. The folder `scratch` must have enough space for it.
    pub fn read(from: &mut dyn Read, scratch: &Path) -> Result<Self, ArchiveError> {
        let written = |source| ArchiveError::Write { path: scratch.to_owned(), source };
        let mut file = tempfile::tempfile_in(scratch).map_err(written)?;
        let mut buffer = vec![0; BUFFER_BYTES];
        let mut length = 0;
        loop {
            let count = from.read(&mut buffer)?;
            if count == 0 {
                break;
            }
            file.write_all(&buffer[..count]).map_err(written)?;
            length += count as u64;
        }
        file.seek(SeekFrom::Start(0))?;
        let shelf: Arc<dyn PayloadFile> = Arc::new(ScratchFile(file.try_clone()?));
        let position = Cell::new(0);
        let mut reader = CountingReader { inner: BufReader::with_capacity(BUFFER_BYTES, &file), bytes: &position };
        let mut place = |data: &Payload, behind| data.move_to(&shelf, position.get() - behind as u64);
        let state = State::decode_snapshot_placing(&mut reader, &mut place).map_err(unreadable)?;
        Ok(Self { state, file, length })
    }

    pub fn length(&self) -> u64 {
        self.length
    }

    /// Reads the serialised state from the beginning.
    pub(crate) fn bytes(&self) -> io::Result<impl Read + '_> {
        let mut file = &self.file;
        file.seek(SeekFrom::Start(0))?;
        Ok(file.take(self.length))
    }
}

fn unreadable(error: SnapshotError) -> ArchiveError {
    match error {
        SnapshotError::Io(source) if source.kind() == io::ErrorKind::UnexpectedEof => {
            ArchiveError::damaged(STATE, "it ends prematurely")
        }
        SnapshotError::Version(_) => ArchiveError::damaged(STATE, format!("{error}: use another version of Flotilla")),
        other => ArchiveError::damaged(STATE, other),
    }
}
