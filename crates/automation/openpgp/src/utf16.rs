//! UTF-16 as a stream of UTF-8. PowerShell saves the output of `gpg --armor` in UTF-16.

use std::io::{self, BufRead, Cursor, Read};

const CHUNK_BYTES: u64 = 8 << 10;

pub(crate) struct Utf16<R> {
    input: R,
    unit: fn([u8; 2]) -> u16,
    /// The first half of a surrogate pair, if a chunk has ended with one.
    pending: Option<u16>,
    decoded: Cursor<Vec<u8>>,
}

impl<R> Utf16<R> {
    pub(crate) fn new(input: R, unit: fn([u8; 2]) -> u16) -> Self {
        Self { input, unit, pending: None, decoded: Cursor::default() }
    }
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.decoded.fill_buf()?.is_empty() {
            let mut bytes = Vec::new();
            let is_full = self.input.by_ref().take(CHUNK_BYTES).read_to_end(&mut bytes)? as u64 == CHUNK_BYTES;
            let (pairs, []) = bytes.as_chunks() else { return Err(io::ErrorKind::InvalidData.into()) };
            let mut units: Vec<_> = self.pending.into_iter().chain(pairs.iter().copied().map(self.unit)).collect();
            self.pending = units.pop_if(|unit| is_full && (0xd800..0xdc00).contains(unit));
            self.decoded = Cursor::new(String::from_utf16(&units).map_err(io::Error::other)?.into_bytes());
        }
        self.decoded.read(buffer)
    }
}
