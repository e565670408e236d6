//! Unwrapping a message: encryption and compression.
//!
//! The library streams contents, but collects all other packets in memory, and compression can hide gigabytes of those.
//! So each layer is parsed here as a message of its own, through a reader that limits the bytes read without output.

use std::{
    fmt,
    io::{self, BufReader, Read, Write},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use pgp::composed::Message;

use crate::{PgpError, decompression::decompressed};

/// The read allowance of the innermost layer, which covers session keys and signatures. Enough for hundreds of recipients.
const PACKETS_BYTES_MAX: usize = 256 << 10;
/// The allowance of outer layers, which are read in blocks: at most two AEAD chunks of 4 MiB.
const BLOCK_BYTES_MAX: usize = 12 << 20;
/// Enough for the file, its encryption and two layers of compression.
const LAYERS_MAX: usize = 4;
/// Each signature requires one pass over the contents.
pub(crate) const SIGNATURES_MAX: usize = 16;

/// The remaining allowance of each layer, outermost first.
#[derive(Default)]
pub(crate) struct Layers(Vec<Arc<AtomicUsize>>);

impl Layers {
    /// Parses the start of the next layer.
    pub(crate) fn enter<'a>(&mut self, source: impl Read + Send + 'a) -> Result<Message<'a>, PgpError> {
        if self.0.len() == LAYERS_MAX {
            return Err(PgpError::Unsupported("is nested too deeply"));
        }
        let allowance = Arc::new(AtomicUsize::new(0));
        self.0.push(allowance.clone());
        self.renew();
        let source = BufReader::new(Metered { source: Box::new(source), allowance, ended: false });
        Message::from_bytes(source)
            .map_err(|_| if self.0.len() == 1 { PgpError::NotAMessage } else { PgpError::Damaged })
    }

    pub(crate) fn decompress<'a>(&mut self, mut message: Message<'a>) -> Result<Message<'a>, PgpError> {
        while matches!(message, Message::Compressed { .. }) {
            message = self.enter(decompressed(message).map_err(|_| PgpError::Damaged)?)?;
        }
        Ok(message)
    }

    /// Writes the contents, and reads every layer to its end, where its integrity is checked.
    pub(crate) fn copy(
        &self,
        message: &mut Message<'_>,
        output: &mut dyn Write,
        bytes_max: u64,
    ) -> Result<(), PgpError> {
        if !matches!(message.literal_data_header(), Ok(Some(_))) {
            return Err(PgpError::Unsupported("nests encryption, compression and signatures in an unusual order"));
        }
        if let Message::Signed { reader, .. } = message
            && reader.num_signatures().is_ok_and(|count| count > SIGNATURES_MAX)
        {
            return Err(PgpError::Unsupported("has more than 16 signatures"));
        }
        let mut buffer = vec![0; 64 << 10];
        let mut left = bytes_max;
        loop {
            self.renew();
            let length = message.read(&mut buffer).map_err(|_| PgpError::Damaged)?;
            if length == 0 {
                return Ok(());
            }
            left = left.checked_sub(length as u64).ok_or(PgpError::TooLarge(bytes_max))?;
            output.write_all(&buffer[..length]).map_err(PgpError::Output)?;
        }
    }

    fn renew(&self) {
        for (depth, allowance) in self.0.iter().rev().enumerate() {
            allowance.store(if depth == 0 { PACKETS_BYTES_MAX } else { BLOCK_BYTES_MAX }, Relaxed);
        }
    }
}

struct Metered<'a> {
    source: Box<dyn Read + Send + 'a>,
    allowance: Arc<AtomicUsize>,
    ended: bool,
}

impl Read for Metered<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.ended || buffer.is_empty() {
            return Ok(0);
        }
        // Hide the error kind, because the library treats an unexpected EOF between packets as a normal end of input.
        let length = self.source.read(buffer).map_err(io::Error::other)?;
        let left = self.allowance.load(Relaxed).checked_sub(length);
        self.allowance.store(left.ok_or_else(|| io::Error::other("too many bytes without contents"))?, Relaxed);
        self.ended = length == 0;
        Ok(length)
    }
}

impl fmt::Debug for Metered<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Metered")
    }
}
