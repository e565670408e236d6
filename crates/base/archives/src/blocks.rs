//! A buffer that survives seeks. The zip library seeks several times for each entry, mostly by a few bytes, and a seek
//! of the real input can mean a new request to another node.

use std::{
    cell::Cell,
    io::{self, Read, Seek, SeekFrom},
};

pub trait ReadSeek: Read + Seek {}

impl<T: Read + Seek + ?Sized> ReadSeek for T {}

const BLOCK_BYTES: u64 = 256 << 10;

pub(crate) struct Blocks<'a> {
    input: &'a mut dyn ReadSeek,
    /// Unknown after an error.
    input_position: Option<u64>,
    pub length: u64,
    /// The number of bytes that may still be read. Shared, so that the limit can be lifted while the library owns the reader.
    pub allowance: &'a Cell<u64>,
    position: u64,
    block_start: u64,
    block: Vec<u8>,
}

impl<'a> Blocks<'a> {
    pub(crate) fn new(input: &'a mut dyn ReadSeek, allowance: &'a Cell<u64>) -> io::Result<Self> {
        let length = input.seek(SeekFrom::End(0))?;
        Ok(Self {
            input,
            input_position: Some(length),
            length,
            allowance,
            position: 0,
            block_start: 0,
            block: Vec::new(),
        })
    }

    /// Returns fewer bytes at the end of the input.
    pub(crate) fn bytes_at(&mut self, position: u64, length: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.position = position;
        self.take(length).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn load(&mut self) -> io::Result<()> {
        let mut block = std::mem::take(&mut self.block);
        self.block_start = self.position - self.position % BLOCK_BYTES;
        if self.input_position.take() != Some(self.block_start) {
            self.input.seek(SeekFrom::Start(self.block_start))?;
        }
        let length = BLOCK_BYTES.min(self.length - self.block_start);
        block.resize(length as usize, 0);
        self.input.read_exact(&mut block)?;
        (self.block, self.input_position) = (block, Some(self.block_start + length));
        Ok(())
    }
}

impl Read for Blocks<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.allowance.get() == 0 {
            return Err(io::Error::other("the directory is too large"));
        }
        if self.position >= self.length {
            return Ok(0);
        }
        if !(self.block_start..self.block_start + self.block.len() as u64).contains(&self.position) {
            self.load()?;
        }
        let length = (&self.block[(self.position - self.block_start) as usize..]).read(buffer)?;
        self.position += length as u64;
        self.allowance.set(self.allowance.get().saturating_sub(length as u64));
        Ok(length)
    }
}

impl Seek for Blocks<'_> {
    fn seek(&mut self, target: SeekFrom) -> io::Result<u64> {
        let position = match target {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::End(distance) => self.length.checked_add_signed(distance),
            SeekFrom::Current(distance) => self.position.checked_add_signed(distance),
        };
        self.position = position.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}
